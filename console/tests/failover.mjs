// Ten tabs lose their node in three ways. `console.rs` compares the printed times with their target.

import assert from "node:assert/strict";
import { CONSOLE, Person, run } from "./browser.mjs";

const pids = Object.fromEntries(
  ["lon-1", "fra-1", "mil-1"].map((name, at) => [name, Number(process.env.NODE_PIDS.split(" ")[at])]),
);

await run(async () => {
  const ada = await Person.signIn("ada");
  const tabs = [ada];
  for (const address of [
    "queues",
    "agents",
    "cluster",
    "contacts",
    "rebalance",
    "reports",
    "wallboard",
    "center",
    "center",
  ]) {
    tabs.push(new Person(await ada.page.context().newPage()));
    await tabs.at(-1).page.goto(`${CONSOLE}/#/${address}`);
  }
  const allSee = (text) => Promise.all(tabs.map((tab) => tab.sees(text)));
  await allSee(/^Live, /);
  const nodeOf = async (tab) => (await tab.page.locator("#freshness").innerText()).replace("Live, ", "");

  /** Sends a signal to nodes, and says when the first tab has noticed. */
  const timed = async (what, signal, names) => {
    await ada.page.evaluate(() => {
      window.noticed = new Promise((resolve) => {
        const trouble = document.querySelector("#trouble");
        new MutationObserver(() => resolve(Date.now())).observe(trouble, {
          childList: true,
          subtree: true,
          characterData: true,
        });
      });
    });
    const began = Date.now();
    for (const name of names) process.kill(pids[name], signal);
    const noticed = await ada.page.waitForFunction(() => window.noticed);
    const tookMs = (await noticed.jsonValue()) - began;
    console.log(`${what}: the console said so after ${tookMs} ms`);
  };
  const isWhole = async () => {
    await ada.sees("Nobody is at work, and nobody waits.");
    await allSee(/^Live, /);
  };

  const own = await nodeOf(ada);
  const others = Object.keys(pids).filter((name) => name !== own);
  await timed("its node is cut off from the others", "SIGSTOP", others);
  await allSee("hear no majority");
  await ada.sees(/^As of /);
  assert.equal(await ada.page.locator(".not-live .tiles").count(), 1);
  for (const name of others) process.kill(pids[name], "SIGCONT");
  await isWhole();

  for (const [what, signal] of [
    ["its node is silent", "SIGSTOP"],
    ["its node is killed", "SIGKILL"],
  ]) {
    const lost = await nodeOf(ada);
    await timed(what, signal, [lost]);
    await ada.sees(`The connection to ${lost} was lost.`);
    await allSee(new RegExp(`^Live, (?!${lost})`));
    await ada.sees(`${lost} is down. Calls go on`);
    if (signal === "SIGKILL") break;
    process.kill(pids[lost], "SIGCONT");
    await isWhole();
  }

  await ada.open("configuration?kind=queue&new=yes");
  await ada.type("Name", "after-the-loss");
  await ada.page.keyboard.press("Enter");
  await ada.press("Apply 1 change");
  await tabs[1].sees("after-the-loss");
  assert.deepEqual(
    tabs.flatMap((tab) => tab.errors).filter((error) => !error.startsWith("Failed to load resource")),
    [],
  );
});

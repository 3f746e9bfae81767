// A visitor calls from a shop's site, and agents answer in their browsers. Tones show who hears whom.

import assert from "node:assert/strict";
import { browser, CONSOLE, Person, run, until } from "./browser.mjs";
import { beginShift, giveVoice, hasLines, hears, relaysOf } from "./voices.mjs";

const [nodes, relays] = ["NODE_PIDS", "RELAY_PIDS"].map((name) => process.env[name].split(" ").map(Number));
const SHOP = "https://shop.example.net";
const body = `<!doctype html><body><script src="${CONSOLE}/widget.js" data-number="8000"></script>`;

async function visit(site) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true, locale: "en-GB" });
  await giveVoice(context, "visitor");
  await context.route(`${site}/`, (route) => route.fulfill({ contentType: "text/html", body }));
  const { page } = new Person(await context.newPage());
  await page.goto(site);
  return (await page.locator("iframe").elementHandle()).contentFrame();
}

/** What the site's owner reads in the browser's console about this header. */
async function complaintsAbout(policy) {
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  const headers = { "Permissions-Policy": policy };
  await context.route(`${SHOP}/`, (route) => route.fulfill({ contentType: "text/html", headers, body }));
  const owner = new Person(await context.newPage());
  await owner.page.goto(SHOP);
  await context.close();
  return owner.errors.filter((text) => text.includes("forbids the microphone"));
}

await run(async () => {
  // Goal: a site whose header forbids the microphone is told which header allows it.
  const needed = `microphone=(self "${new URL(CONSOLE).origin}")`;
  for (const policy of ["microphone=()", "microphone=(self)"]) {
    assert((await complaintsAbout(policy))[0]?.includes(needed), policy);
  }
  assert.deepEqual(await complaintsAbout(needed), []);

  const amy = await beginShift("amy", { viewport: { width: 360, height: 740 } });
  await amy.checkPage();
  const visitor = await visit(SHOP);
  const talks = (agent, name) => Promise.all([hears(agent.page, "visitor"), hears(visitor, name)]);
  await visitor.getByRole("button", { name: "Call us" }).click();
  await amy.press("Answer");
  await talks(amy, "amy");
  await amy.checkPage();

  for (const [stop, resume] of [
    ["Mute", "Unmute"],
    ["Hold", "Resume"],
  ]) {
    await amy.press(stop);
    await hears(visitor);
    await amy.press(resume);
    await talks(amy, "amy");
  }

  const second = new Person(await amy.page.context().newPage());
  await second.page.goto(CONSOLE);
  await second.sees("Your phone is in another tab or browser.");
  await talks(amy, "amy");
  await second.page.close();
  await amy.page.reload();
  await talks(amy, "amy");

  await hasLines(amy);
  const [used, spare] = await relaysOf(amy);
  process.kill(relays[["lon-1", "fra-1", "mil-1"].indexOf(used)], "SIGKILL");
  await until("amy's call is on her spare line", async () => (await relaysOf(amy))[0] === spare);
  await talks(amy, "amy");

  const bob = await beginShift("bob");
  await amy.press("Consult or transfer");
  await amy.type("Colleague, queue or number", "bob");
  await amy.press("Consult: bob");
  await bob.press("Answer");
  await Promise.all([hears(amy.page, "bob"), hears(bob.page, "amy"), hears(visitor)]);
  await amy.press("Hand the caller over");
  await Promise.all([talks(bob, "bob"), hears(amy.page)]);
  await bob.checkPage();

  assert.equal((await relaysOf(bob))[0], "mil-1");
  for (const pid of [nodes[2], relays[2]]) process.kill(pid, "SIGKILL");
  await until("bob's call has left his city", async () => (await relaysOf(bob))[0] !== "mil-1");
  await talks(bob, "bob");
  await bob.press("Hang up", bob.page.locator(".phone"));
  await visitor.getByText("The call has ended.").waitFor();

  const stranger = await visit("https://other.example.net");
  await stranger.waitForLoadState();
  assert.equal(await stranger.getByRole("button", { name: "Call us" }).count(), 0);
});

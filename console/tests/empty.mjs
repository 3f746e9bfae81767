// A new cluster in the dark colours: every page has something to say, and the page is safe against other sites. After a
// sign-out, the identity provider is told to ask who is there.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { browser, CONSOLE, PAGES, Person, run } from "./browser.mjs";

await run(async () => {
  const ada = await Person.signIn("ada", { colorScheme: "dark" });
  await ada.sees("has no queue yet");
  await ada.sees("Get to your first call");
  const loaded = await ada.firstPageBytes();
  console.log(`the console has loaded with ${loaded} bytes`);
  assert(loaded > 20_000 && loaded <= 150_000);
  for (const address of [...PAGES, "nowhere"]) {
    await ada.open(address);
    await ada.checkPage();
  }

  // German words are long, and Russian has other letters. Each browser is signed in by this session.
  const storageState = await ada.page.context().storageState();
  for (const [locale, verdict] of [
    ["de-DE", "noch keine Warteschlange"],
    ["ru-RU", "очередей пока нет"],
  ]) {
    const context = await browser.newContext({
      ignoreHTTPSErrors: true,
      locale,
      storageState,
      viewport: { width: 1366, height: 768 },
    });
    const guest = new Person(await context.newPage());
    await guest.page.goto(CONSOLE);
    await guest.sees(verdict);
    for (const address of [
      "center",
      "cluster",
      "configuration?kind=queue&new=yes",
      "configuration?tab=flows&new=yes",
    ]) {
      await guest.open(address);
      await guest.checkPage();
    }
    await context.close();
  }

  const policy = (await ada.page.request.get(CONSOLE)).headers()["content-security-policy"];
  assert.match(policy, /^default-src 'none'; script-src 'self' 'sha256-[^']+'; .*frame-ancestors 'none'/);
  assert.doesNotMatch(policy, /unsafe|\*/);
  const tried = await ada.page.evaluate(() =>
    [
      () => document.body.insertAdjacentHTML("beforeend", "<b>x</b>"),
      () => Object.assign(document.createElement("script"), { text: "1" }),
    ].map((attempt) => {
      try {
        return attempt() && "taken";
      } catch (error) {
        return error.name;
      }
    }),
  );
  assert.deepEqual(tried, ["TypeError", "TypeError"]);
  assert.deepEqual(await ada.page.context().cookies(), []);
  const foreign = await ada.page.request.post(`${CONSOLE}/tandem.api.v1.Queues/List`, {
    data: {},
    headers: { origin: "https://other.example" },
  });
  assert.deepEqual([foreign.status(), foreign.headers()["access-control-allow-origin"]], [401, undefined]);

  const read = (path) => readFileSync(new URL(`../${path}`, import.meta.url), "utf8");
  for (const [name, folder] of Object.entries({ preact: "preact", hooks: "preact/hooks", htm: "htm" })) {
    assert(
      read(`web/vendor/${name}.mjs`) === read(`node_modules/${folder}/dist/${name}.mjs`),
      `${name} differs from its release`,
    );
  }

  // This cluster has no provider, so only the console's request is looked at.
  await ada.page.route("**/*.Sessions/ListWays", (route) => route.fulfill({ json: { sign_on: true } }));
  await ada.open("account");
  await ada.press("Sign out");
  const [begun] = await Promise.all([
    ada.page.waitForRequest("**/*.Sessions/BeginSignOn"),
    ada.press("Use single sign-on"),
  ]);
  assert.equal(begun.postDataJSON().asks_again, true);
});

// Two agents work through a script of ten pages by keyboard alone, while the page is reloaded, their node is killed, the
// call is transferred and the caller leaves.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { CONSOLE, Person, run, until } from "./browser.mjs";

const MARKUP = "<img src=x onerror=alert(1)>";
const FORMULA = "=1+1 <b>bold</b>";
const CARD = "4111 1111 1111 1111";
const [LONDON_PID] = process.env.NODE_PIDS.split(" ").map(Number);

/** The steps of the saves that a node has carried out. */
const saves = [];
const turnsMs = [];

async function seat(name, options) {
  const agent = await Person.signIn(name, options);
  agent.page.on("response", (response) => {
    const step = response.url().endsWith(".Scripts/Save") && response.ok() && response.request().postDataJSON()?.step;
    if (step && step !== "TRY") saves.push(step);
  });
  return Object.assign(agent, { script: agent.page.getByRole("region", { name: /^Script: / }) });
}

const isAt = (agent, title) => agent.script.getByRole("heading", { name: title, exact: true }).waitFor();
const answerIn = (agent, label) => agent.script.getByLabel(label, { exact: true }).inputValue();

async function keys(agent, ...names) {
  for (const name of names) await agent.page.keyboard.press(name);
}

/** Turns a page, and notes the time from the key until the next page has the focus. */
async function turn(agent, title, key = "Enter") {
  await agent.page.evaluate(() => {
    const before = document.querySelector(".script .filled").ariaLabel;
    globalThis.turned = new Promise((resolve) => {
      let pressedMs;
      const onKey = (event) => {
        if (event.key === "Enter") pressedMs = performance.now();
      };
      addEventListener("keydown", onKey, true);
      addEventListener("focusin", ({ target }) => {
        const now = target.closest(".filled")?.ariaLabel;
        if (now && now !== before) resolve(performance.now() - pressedMs);
      });
    });
  });
  await keys(agent, key);
  await isAt(agent, title);
  turnsMs.push(await agent.page.evaluate("turned"));
  await agent.sees(/^Saved$/, agent.script);
}

/** Chromium logs each request that fails, and a node is killed here. */
async function check(person) {
  person.errors = person.errors.filter((error) => !/^Failed to load resource: (net::|.* 503)/.test(error));
  await person.checkPage();
}

async function writesAnArticle(sam) {
  await sam.press("Articles");
  await sam.press("New article");
  await sam.type("Title", "Prices <b>2027</b>");
  await sam.type("Text", `The gold plan costs 30 a month.\n${MARKUP}`);
  await check(sam);
  await sam.press("Save");
  await sam.sees("The article is saved.");
  // The console has asked whether the name is free.
  sam.errors = sam.errors.filter((error) => !error.endsWith("Articles/Show"));
  await sam.sees("Prices <b>2027</b>", sam.page.getByRole("table"));
  await check(sam);
}

async function begins(amy) {
  await amy.press("Start shift");
  await isAt(amy, "Greeting");
  await amy.sees("Hello, this is amy.");
  assert.equal(await answerIn(amy, "Phone"), "+441632960001");
  assert.equal(await amy.page.locator(".problem").count(), 0);
  await keys(amy, "Enter");
  await amy.sees("This needs an answer.");
  await amy.page.keyboard.type(MARKUP);
  await amy.sees("Not saved yet");
  await check(amy);
  await turn(amy, "Interest");
  await amy.sees(`Thank you, ${MARKUP}.`);

  await keys(amy, "Space");
  await amy.sees("Heard of us from");
  await keys(amy, "Tab");
  // The node judges the page between these letters, and none of them is lost.
  await amy.page.keyboard.type("a good friend", { delay: 130 });
  await check(amy);
  await turn(amy, "Address");

  await amy.page.keyboard.type("1 High Street");
  await keys(amy, "Shift+Enter");
  await amy.page.keyboard.type("London");
  await amy.page.reload();
  await isAt(amy, "Address");
  await amy.sees("Not saved yet");
  assert.equal(await answerIn(amy, "Street"), "1 High Street\nLondon");
  await turn(amy, "Household", "Control+Enter");

  // Looking back saves nothing.
  await amy.press("Back");
  await isAt(amy, "Address");
  await keys(amy, "Enter");
  await isAt(amy, "Household");
  await amy.page.keyboard.type("44");
  await amy.page.waitForResponse("**/*.Scripts/Save");
  assert.equal(await amy.page.locator(".problem").count(), 0);
  await keys(amy, "Enter");
  await amy.sees("Must be at most 20.");
  amy.errors = amy.errors.filter((error) => !/ 400 .*Scripts\/Save$/.test(error));
  await keys(amy, "Backspace");
  await turn(amy, "Services");

  await amy.type("Search the articles", "gold");
  await amy.sees("The gold plan costs");
  await amy.reach(amy.page.locator(".article > summary"));
  await keys(amy, "Enter");
  await amy.sees(MARKUP, amy.page.locator(".article"));
  await check(amy);
  await amy.tick("phone");
  await amy.tick("television");
}

/** The node dies when the save is on its way. */
async function losesTheNode(amy) {
  await amy.page.route(`${CONSOLE}/*.Scripts/Save`, async (route) => {
    if (route.request().postDataJSON().step === "NEXT") process.kill(LONDON_PID, "SIGKILL");
    await route.continue();
  });
  await turn(amy, "First day");
  console.log(`the page whose node was killed has turned after ${Math.round(turnsMs.pop())} ms`);
  await amy.sees(/^Live, (?!lon)/);
  // Day and month are the same, because their order is the system's.
  await amy.page.keyboard.type("03032027");
  await turn(amy, "Wishes");
}

async function transfers(amy, bob) {
  await amy.page.keyboard.type(FORMULA);
  await keys(amy, "Tab");
  await amy.page.keyboard.type(CARD);
  await amy.press("Consult or transfer");
  await amy.press("Transfer: bob");
  await isAt(bob, "Wishes");
  // What the node refuses stays behind, and holds up neither the other answer nor the call.
  assert.deepEqual([await answerIn(bob, "Wishes of the caller"), await answerIn(bob, "Way to pay")], [FORMULA, ""]);
  await amy.press("Put away");
  await amy.script.waitFor({ state: "detached" });
  assert.doesNotMatch(await amy.page.evaluate("JSON.stringify(sessionStorage)"), /4111|High Street/);
}

async function finishes(bob) {
  await bob.choose("Outcome", "lost");
  await bob.reach(bob.script.getByText("Answers so far"));
  await keys(bob, "Enter");
  await bob.sees(MARKUP, bob.script);
  await check(bob);
  await bob.type("Way to pay", "by invoice");
  await turn(bob, "Order");
  await keys(bob, "ArrowDown");
  await turn(bob, "Goodbye");
  await bob.sees("Your plan gold begins on 2027-03-03.");
  // The script's outcome is the later one, and saving a note leaves it alone.
  assert.equal(await bob.page.getByRole("combobox", { name: "Outcome" }).inputValue(), "sold");
  await bob.type("Note", "went well");
  await bob.press("Save outcome");
  await bob.sees("The outcome is saved.");
  await bob.reach(bob.script.getByRole("button", { name: "Next" }));
  await turn(bob, "Afterwards");

  await keys(bob, "Space");
  await bob.press("Hang up");
  await bob.sees("Put away");
  await bob.sees(/^Saved$/, bob.script);
  await bob.page.reload();
  await isAt(bob, "Afterwards");
  await bob.type("Remark", "none");
  await turn(bob, "The script is finished");
  await check(bob);
  await bob.press("Done, ready");
  await bob.script.waitFor({ state: "detached" });
}

async function readsTheAnswers(sam) {
  let record;
  await until("the record has the last answer", async () => {
    const request = { caller_numbers: "CALLER_NUMBERS_SHOWN" };
    [record] = (await sam.call("Contacts/Search", request, sam.origin)).records;
    return record?.answers["sales.remark"];
  });
  const answers = {
    name: MARKUP,
    phone: "+441632960001",
    interested: "yes",
    heard: "a good friend",
    street: "1 High Street\nLondon",
    people: "4",
    services: "phone; television",
    start: "2027-03-03",
    wishes: FORMULA,
    card: "by invoice",
    plan: "gold",
    mood: "1",
    remark: "none",
  };
  const named = Object.entries(answers).map(([name, answer]) => [`sales.${name}`, answer]);
  assert.deepEqual([record.outcome, record.answers], ["sold", Object.fromEntries(named)]);

  await sam.open(`contacts?tab=ended&id=${record.id}`);
  await sam.sees(MARKUP, sam.page.locator(".answers"));
  await check(sam);
  await sam.open("forms");
  await sam.press("Report: Sales <b>call</b>");
  await sam.sees("100%", sam.row("Afterwards"));
  await check(sam);
  const [download] = await Promise.all([sam.page.waitForEvent("download"), sam.press("Export CSV")]);
  const sheet = readFileSync(await download.path(), "utf8");
  assert(sheet.includes(`,${MARKUP},'+441632960001,yes,`) && sheet.includes(`,'${FORMULA},`), sheet);
  await sam.press("Editor");
  await sam.sees("May I have your name?");
  await check(sam);
}

await run(async () => {
  const first = await Person.signIn("sam");
  const { web_urls } = await first.call("Sessions/WhoAmI");
  await first.page.context().close();
  // These two reload and call after London's node is gone.
  const origin = web_urls.find((url) => url !== CONSOLE);
  const sam = Object.assign(await Person.signIn("sam", { origin }), { origin });
  await writesAnArticle(sam);

  const amy = await seat("amy", { viewport: { width: 360, height: 740 } });
  await begins(amy);
  const bob = await seat("bob", { origin });
  await bob.press("Start shift");
  await losesTheNode(amy);
  await transfers(amy, bob);
  await finishes(bob);
  await readsTheAnswers(sam);

  // One was saved at the transfer, and one when the call ended.
  assert.deepEqual(saves.toSorted(), [...Array(10).fill("NEXT"), "STAY", "STAY"]);
  const median = turnsMs.toSorted((one, other) => one - other)[Math.floor(turnsMs.length / 2)];
  console.log(`a page has turned in ${Math.round(median)} ms, the median of ${turnsMs.length}`);
});

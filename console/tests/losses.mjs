// What a browser's call costs, and what becomes of it under floods and faults. Amy sits in London, her callers arrive in
// Frankfurt, and Milan leads.

import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { browser, CHROMIUM, CONSOLE, until } from "./browser.mjs";
import { ask, FRA, hire, LON, MIL, phonesOf, play, SipEnd, sleep, takesCall, tandem } from "./stage.mjs";
import { beginShift, hasLines, relaysOf } from "./voices.mjs";

const [AMYS, BOBS, SHOPS, OTHER_SHOPS] = ["8001", "8002", "8003", "8004"];
const CALLS_MAX = 3;
const GAP_MS_MAX = 100;
/** Longer than a relay keeps a silent line. */
const IDLE_MS = 12_000;

const logEntries = async () => (await tandem("cluster status", MIL)).as_of.index;

async function entriesDuring(act) {
  const before = await logEntries();
  await act();
  return (await logEntries()) - before;
}

/** Returns the times from the click until each end hears the other, and the log's entries meanwhile. */
async function answers(amy) {
  const caller = await SipEnd.calls(FRA, AMYS);
  const button = amy.page.getByRole("button", { name: "Answer" });
  await button.waitFor();
  // A person needs a moment, in which the microphone opens.
  await sleep(1_000);
  const took = {};
  const entries = await entriesDuring(async () => {
    const [clickedMs, heardMs] = await button.evaluate(async (element) => {
      const nowMs = Date.now();
      element.click();
      return [nowMs, await whenHeard("caller")];
    });
    await caller.hears("amy");
    const [spokenMs] = await caller.timesOf("amy", clickedMs);
    Object.assign(took, { amy: heardMs - clickedMs, "the caller": spokenMs - clickedMs });
  });
  await caller.leaves(amy);
  return { ...took, entries };
}

/** The call has kept its line, and neither end has lost more packets than fit into the longest gap that is allowed. */
async function goesOnWhole(what, amy, caller, act) {
  const inUse = async () => (await amy.page.evaluate("lines()")).find((line) => line.isSpeaking);
  const [before, lost, sinceMs] = [await inUse(), await caller.packetsLost(), Date.now()];
  await act();
  await caller.talksWith(amy);
  const after = await inUse();
  assert.equal(after.number, before.number, what);
  const losses = [after.lost - before.lost, (await caller.packetsLost()) - lost];
  console.log(`amy and the caller have lost ${losses.join(" and ")} packets ${what}`);
  assert(Math.max(...losses) <= GAP_MS_MAX / 20, what);
  await ask("pause", `the longest gap ${what}`, await caller.gapMs("amy", sinceMs), GAP_MS_MAX);
}

/** Runs in a visitor's page. Returns how each kind of request has ended, and how long the refusals took. */
async function flood({ number, callsMax, others }) {
  const { Line } = await import("/phone/line.js");
  const [ends, refusalsMs] = [{}, []];
  const post = async (what, name, request) => {
    const beganMs = performance.now();
    const options = { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(request) };
    const reply = await (await fetch(`/tandem.api.v1.${name}`, options)).json();
    if (reply.code) refusalsMs.push(performance.now() - beganMs);
    ends[what] ??= {};
    ends[what][reply.code ?? "done"] = (ends[what][reply.code ?? "done"] ?? 0) + 1;
    return reply;
  };
  const stranger = () => ({ number, secret: crypto.randomUUID() });
  // A silent caller would be hung up on, and make room for another.
  const [microphone] = (await navigator.mediaDevices.getUserMedia({ audio: { echoCancellation: false } })).getTracks();
  const visitors = [];
  while (visitors.length < 8) {
    const [line, own] = [new Line("lon-1", [], () => {}), stranger()];
    await line.open((offer) => post("lines", "Widgets/Open", { ...own, relay: "lon-1", offer }));
    if (visitors.length < callsMax) await line.speak(microphone);
    visitors.push({ line, request: { ...own, lines: [line.name] } });
  }
  const { line, request } = visitors.at(-1);
  for (const other of others) await post(`call to ${other}`, "Widgets/Call", { ...request, number: other });
  await post("call for help", "Lines/CallForHelp", { agent: "amy", number: "112", lines: request.lines });

  for (const visitor of visitors) await post("calls", "Widgets/Call", visitor.request);
  const offer = line.connection.localDescription.sdp;
  const insist = async () => {
    for (let count = 0; count < 100; count++) {
      await post("more calls", "Widgets/Call", request);
      await post("more lines", "Widgets/Open", { ...stranger(), relay: "lon-1", offer });
    }
  };
  await Promise.all(Array.from({ length: 5 }, insist));
  return { ends, refusalsMs: refusalsMs.sort((one, other) => one - other) };
}

async function isFlooded() {
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  await page.goto(`${CONSOLE}/call.html?number=${SHOPS}`);
  const { ends, refusalsMs } = await page.evaluate(flood, {
    number: SHOPS,
    callsMax: CALLS_MAX,
    others: [AMYS, "112", OTHER_SHOPS],
  });
  await page.close();
  const { "more lines": moreLines, ...exact } = ends;
  assert.deepEqual(exact, {
    lines: { done: 8 },
    [`call to ${AMYS}`]: { not_found: 1 },
    "call to 112": { not_found: 1 },
    [`call to ${OTHER_SHOPS}`]: { permission_denied: 1 },
    "call for help": { unauthenticated: 1 },
    calls: { done: CALLS_MAX, resource_exhausted: 8 - CALLS_MAX },
    "more calls": { resource_exhausted: 500 },
  });
  assert(moreLines.resource_exhausted > 250 && moreLines.resource_exhausted + moreLines.done === 500, moreLines);
  const p99Ms = Math.round(refusalsMs[Math.floor(refusalsMs.length * 0.99)]);
  await ask("target", `p99 of ${refusalsMs.length} refusals`, p99Ms, 100);
}

async function reloads(amy, caller) {
  const sinceMs = Date.now();
  await amy.page.reload();
  const heardMs = await amy.page.evaluate("whenHeard('caller')");
  await caller.talksWith(amy);
  await ask("target", "amy hears again after a reload", heardMs - sinceMs, 2_000);
  await ask("target", "the caller's gap at a reload", await caller.gapMs("amy", sinceMs), 2_000);
}

/** A page that has just lost a relay waits before it tries that one again. A new page does not. */
async function returnsToLondon(amy) {
  await ask("lead at", MIL);
  await amy.page.reload();
  await hasLines(amy);
  await until("amy's line is in London", async () => (await relaysOf(amy))[0] === "lon-1");
}

/** Amy and a colleague with a SIP phone talk in London when this is killed there. */
async function besideSip(amy, what, colleague, number) {
  await hire(colleague, LON, number);
  await SipEnd.seat(colleague, LON);
  const [caller, other] = [await takesCall(amy, FRA, AMYS), await SipEnd.calls(FRA, number)];
  await other.hears("colleague");
  const sinceMs = Date.now();
  await ask(`kill ${what}`, LON);
  await until("amy's call is on her spare line", async () => (await relaysOf(amy))[0] !== "lon-1");
  await Promise.all([caller.talksWith(amy), other.hears("colleague")]);
  const sipMs = await other.gapMs("colleague", sinceMs);
  console.log(`a SIP phone's gap when its ${what} is killed: ${sipMs} ms`);
  await ask("pause", `a browser's gap when its ${what} is killed`, await caller.gapMs("amy", sinceMs), sipMs + 100);
  await other.leaves();
  await caller.leaves(amy);
}

async function isKilled() {
  const server = await chromium.launchServer({ ...CHROMIUM, host: "127.0.0.1" });
  const phones = async () => (await phonesOf("bob")).length;
  let killedMs;
  try {
    await beginShift("bob", { browser: await chromium.connect(server.wsEndpoint()) });
    await until("bob has both lines in the log", async () => (await phones()) === 2);
  } finally {
    killedMs = Date.now();
    await server.kill();
  }
  await until("bob has no phone", async () => (await phones()) === 0);
  await ask("pause", "a killed browser has no line", Date.now() - killedMs, 12_000);
  const caller = await SipEnd.calls(FRA, BOBS);
  await caller.hears();
  const { state, offers } = (await tandem("contact list")).contacts.find(({ called }) => called === BOBS);
  assert.deepEqual({ state, offers }, { state: "queued", offers: 0 });
  await caller.leaves();
}

await play(async () => {
  await ask("lead at", MIL);
  await hire("amy", LON, AMYS);
  await hire("bob", FRA, BOBS);
  await tandem("queue put shop");
  for (const number of [SHOPS, OTHER_SHOPS]) {
    await tandem(`queue number ${number} --queue shop`);
    await tandem(`widget put ${number} --origin https://shop.example.net --calls-max ${CALLS_MAX}`);
  }
  const amy = await beginShift("amy");
  await until("amy has both lines in the log", async () => (await phonesOf("amy")).length === 2);
  // A busy machine may cause an election, which makes entries. Those of a line would come in every period.
  await until("the log stands still", async () => (await entriesDuring(() => sleep(IDLE_MS))) === 0);

  const answered = [];
  while (answered.length < 5) answered.push(await answers(amy));
  assert.equal(Math.min(...answered.map(({ entries }) => entries)), 1);
  for (const who of ["the caller", "amy"]) {
    const timesMs = answered.map((took) => took[who]).sort((one, other) => one - other);
    await ask("target", `from the click on Answer until ${who} hears, median of ${timesMs}`, timesMs[2], 150);
  }

  const caller = await takesCall(amy, FRA, AMYS);
  await goesOnWhole("under a flood", amy, caller, isFlooded);
  await reloads(amy, caller);
  await hasLines(amy);
  await goesOnWhole("when the node is killed", amy, caller, async () => {
    await ask("kill node", LON);
    await ask("bring back", LON);
  });
  await caller.leaves(amy);

  await returnsToLondon(amy);
  await besideSip(amy, "relay", "sam", "8005");
  await returnsToLondon(amy);
  await besideSip(amy, "site", "sue", "8006");
  await ask("bring back", LON);
  await amy.page.close();
  await isKilled();
});

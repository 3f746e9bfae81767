// The page of a widget: a visitor calls one number. It loads nothing of the console, so that it is small.

import { Phone } from "../phone/phone.js";
import { ofTab } from "../phone/storage.js";
import { TEXTS } from "../texts/widget.js";

/** @import { Calls, LinesState } from "../../api" */
/** @import { Port, Shown } from "../phone/phone.js" */

const ASK_EVERY_MS = 1_000;
const ANSWER_WITHIN_MS = 3_000;
const CALL_WITHIN_MS = 9_000;

const query = new URLSearchParams(location.search);
const number = query.get("number") ?? "";
const tags = [query.get("language") ?? "", ...navigator.languages].map((tag) => tag.split("-")[0] ?? "");
const language = /** @type {keyof typeof TEXTS} */ (tags.find((tag) => Object.hasOwn(TEXTS, tag)) ?? "en");
const t = TEXTS[language];
const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** The secret and the call outlast a reload, and the visitor's way to the site's next page. */
const KEY = `tandem.widget ${number}`;
const kept = { secret: "", call: "", ...JSON.parse(ofTab.getItem(KEY) ?? "{}") };
const keep = (/** @type {Partial<typeof kept>} */ change) =>
  ofTab.setItem(KEY, JSON.stringify(Object.assign(kept, change)));

let origins = [location.origin];
/** @type {Phone | undefined} */
let phone;

/**
 * A node that gives no answer, or cannot serve, is asked last from then on.
 * @template {Extract<keyof Calls, `Widgets.${string}`>} N
 * @param {N} name
 * @param {Partial<Calls[N][0]>} request
 * @returns {Promise<Calls[N][1]>}
 */
async function ask(name, request) {
  const origin = origins[0];
  const leave = () => origins[0] === origin && origins.push(...origins.splice(0, 1));
  const reply = await fetch(`${origin}/tandem.api.v1.${name.replace(".", "/")}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ ...request, number, secret: kept.secret }),
    credentials: "omit",
    keepalive: name === "Widgets.Close",
    signal: AbortSignal.timeout(name === "Widgets.Call" ? CALL_WITHIN_MS : ANSWER_WITHIN_MS),
  })
    .then(async (response) => ({ isDone: response.ok, body: await response.json() }))
    .catch(() => ({ isDone: false, body: { code: "unavailable", message: "no answer" } }));
  if (reply.isDone && !reply.body.cut_off) return reply.body;
  const code = reply.body.code ?? "unavailable";
  if (code === "unavailable") leave();
  throw Object.assign(new Error(reply.body.message), { code });
}

/**
 * A visitor whose claims are refused, perhaps because the page has been open for long, calls as a stranger.
 * @param {string[]} lines
 */
async function placeCall(lines) {
  const claims = location.hash.slice(1);
  const reply = await ask("Widgets.Call", { lines, claims }).catch((error) => {
    if (!claims || error.code !== "invalid_argument") throw error;
    console.warn(`The visitor calls as a stranger. ${error.message}`);
    return ask("Widgets.Call", { lines });
  });
  return reply.call;
}

/** @type {Port} */
const port = {
  listsLines: false,
  open: (relay, offer) => ask("Widgets.Open", { relay, offer }),
  close: (lines) => ask("Widgets.Close", { lines }),
  tell: (wish, call, lines) => ask(wish === "HangUp" ? "Widgets.HangUp" : "Widgets.Take", { call, lines }),
};

/** @type {(status: string, shown?: Shown) => void} */
function draw(status, shown) {
  element("status").textContent = status;
  element("call").hidden = !!shown;
  element("hang-up").hidden = !shown;
  element("mute").hidden = element("keys").hidden = !shown?.talking;
  element("mute").textContent = shown?.isMuted ? t.unmute : t.mute;
}

/** @param {string} status */
function finish(status) {
  phone?.stop();
  phone = undefined;
  keep({ call: "" });
  draw(status);
}

/** @param {unknown} error */
const reasonOf = (error) => t.refusals[/** @type {{ code?: string }} */ (error).code ?? ""] ?? t.failed;

function start() {
  let step = /** @type {"connecting" | "placing" | "talking"} */ (kept.call ? "placing" : "connecting");
  /** @type {LinesState | undefined} */
  let known;
  const own = new Phone(port, KEY, (shown) => {
    if (phone !== own) return;
    if (shown.talking) step = "talking";
    else if (step === "talking") return end(t.ended);
    if (!kept.call && shown.problem) return finish(t.problems[shown.problem] ?? t.failed);
    draw(t.problems[shown.problem] ?? (shown.talking ? t.connected : t.connecting), shown);
    if (step === "connecting" && shown.relays.length > 0) place();
  });
  /** The lines stay for a moment, in which the phone repeats a hang-up that was lost. @param {string} status */
  const end = (status) => {
    if (phone !== own) return;
    phone = undefined;
    setTimeout(() => own.stop(), ANSWER_WITHIN_MS);
    finish(status);
  };
  const place = async () => {
    step = "placing";
    for (let tries = 1; phone === own; tries++) {
      try {
        const id = await own.begin({ kind: "widget", party: "" }, placeCall);
        if (phone !== own) return await port.tell("HangUp", id, []);
        keep({ call: id });
        // The last state is from before the call. It would end the call if the next one were slow to come.
        return known && own.shown.talking && own.update({ ...known, calls: [own.shown.talking] });
      } catch (error) {
        const mayRepeat = /** @type {{ code?: string }} */ (error).code === "unavailable" && tries < origins.length;
        if (phone === own && !mayRepeat) finish(reasonOf(error));
      }
    }
  };
  const follow = async () => {
    for (let failures = 0; phone === own; ) {
      const call = kept.call;
      try {
        const state = await ask("Widgets.Get", { call });
        origins = [...new Set([...origins, ...state.web_urls])];
        failures = 0;
        // A node that lags may not have the call yet, and an answer from before the call says nothing about it.
        if (phone !== own || call !== kept.call || (state.calls.length === 0 && own.isSpokenTo)) continue;
        known = state;
        own.update(state);
        if (call && !own.shown.talking) end(t.ended);
      } catch (error) {
        // The widget was removed during the call, which is over now.
        if (call && /** @type {{ code?: string }} */ (error).code === "not_found" && !own.isSpokenTo) end(t.ended);
        if (phone === own && !call && ++failures >= origins.length) finish(reasonOf(error));
      } finally {
        await new Promise((resume) => setTimeout(resume, failures > 0 ? ASK_EVERY_MS / 4 : ASK_EVERY_MS));
      }
    }
  };
  phone = own;
  draw(t.connecting, own.shown);
  follow();
}

/** A copy of this tab has the same secret, and must not take the call. The page before a reload lets go within moments. */
function startAlone() {
  draw(t.connecting, { isMuted: false, relays: [], problem: "" });
  // The lock is held until the page is closed.
  const hold = () => new Promise(start);
  navigator.locks.request(kept.secret, { signal: AbortSignal.timeout(ANSWER_WITHIN_MS) }, hold).catch((error) => {
    // A frame that may keep no data has no locks, and no copies either.
    if (error.name === "SecurityError") start();
    else finish(t.invitation);
  });
}

document.documentElement.lang = language;
document.title = element("call").textContent = t.call;
element("hang-up").textContent = t.hangUp;
element("call").onclick = () => {
  keep({ secret: `${crypto.randomUUID()}${crypto.randomUUID()}`, call: "" });
  startAlone();
};
element("hang-up").onclick = () => (phone?.shown.talking ? phone.hangUp(phone.shown.talking) : finish(t.ended));
element("mute").onclick = () => phone?.setMuted(!phone.shown.isMuted);
for (const key of "1234567890*#")
  element("keys").append(
    Object.assign(document.createElement("button"), { textContent: key, onclick: () => phone?.press(key) }),
  );
addEventListener("click", () => phone?.allowSound());
addEventListener("pagehide", () => phone?.stop());
addEventListener("pageshow", (event) => event.persisted && location.reload());
if (kept.call) startAlone();
else draw(t.invitation);

// The phone's bar, which stands above every page while this browser is a phone.

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { button, closeDialog, openDialog } from "../../lib/controls.js";
import { agentName, queueName } from "../../lib/names.js";
import { campaignCall, setBrowserPhone, takeExpectedCall } from "../../lib/own-phone.js";
import { ownAgent } from "../../lib/session.js";
import { allowSounds, chime, useRinging } from "../../lib/sound.js";
import { useStore } from "../../lib/store.js";
import { badge, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { AgentsPhone } from "./agents-phone.js";
import { Devices } from "./devices.js";
import { Keypad } from "./keypad.js";

/** @import { LineCall } from "../../../api" */
/** @import { Whose } from "../../lib/own-phone.js" */
/** @import { Phone, Shown } from "../../phone/phone.js" */

const LOOK_EVERY_MS = 50;
const ENDED_LOOK_EVERY_MS = 1_000;

/** A phone whose session has ended during a call. It goes on until the call is over, or its user has signed in again. */
let kept = /** @type {{ whose: string, own: AgentsPhone, release: () => void } | undefined} */ (undefined);

/** @param {Whose} whose */
function begin(whose) {
  const before = kept;
  before?.release();
  if (before?.whose === JSON.stringify(whose)) return before.own;
  before?.own.stop();
  return new AgentsPhone(whose);
}

/** @type {(whose: Whose, own: AgentsPhone) => void} */
function end(whose, own) {
  if (!own.phone?.isSpokenTo) return own.stop();
  // The microphone is still open, so the sign-in page must say that.
  const place = document.body.insertBefore(document.createElement("aside"), document.body.firstChild);
  const release = () => {
    clearInterval(timer);
    place.remove();
    kept = undefined;
  };
  const stop = () => [release(), own.stop()];
  const timer = setInterval(() => own.phone?.isSpokenTo || stop(), ENDED_LOOK_EVERY_MS);
  render(notice(html`${t.phone.goesOn} ${button(t.phone.leave, stop, "small")}`, "warn"), place);
  kept = { whose: JSON.stringify(whose), own, release };
}

/** @param {LineCall} call */
function title({ kind, party, queue, contact }) {
  if (campaignCall.value?.contact === contact) return `${t.words.campaign} · ${campaignCall.value.campaign}`;
  const about = kind === "queue" ? queueName(queue) : t.phone.kinds[kind];
  return [about, ["queue", "emergency"].includes(kind) && (party === "withheld" ? t.desk.withheld : party)]
    .filter(Boolean)
    .join(" · ");
}

/**
 * Answers by itself if the queue or a campaign says so, or the user has just asked for the call. Otherwise it rings and notifies.
 * @param {Phone | undefined} phone
 * @param {LineCall | undefined} ringing
 */
function useAnswering(phone, ringing) {
  const [isManual, setManual] = useState(false);
  useEffect(() => {
    if (!phone || !ringing) return;
    if (ringing.auto_answer || takeExpectedCall(ringing.kind)) {
      // A predictive campaign has the person on the line already, and nothing else tells the agent to speak.
      if (ringing.auto_answer && ringing.kind === "own") chime();
      // A caller must not be connected with somebody who cannot speak.
      const timer = setInterval(
        () => (phone.canSpeak && !phone.shown.talking ? phone.answer() : setManual(true)),
        LOOK_EVERY_MS,
      );
      return () => [clearInterval(timer), setManual(false)];
    }
    setManual(true);
    // A dialog would cover the button Answer. One with a form may have something typed, and Alt+A works there.
    if (!document.querySelector("dialog[open] form")) closeDialog();
    // It names no caller, because others may see the screen. The desk's own has the same tag.
    const mayNotify = !document.hasFocus() && globalThis.Notification?.permission === "granted";
    if (!mayNotify) return () => setManual(false);
    const shown = new Notification(t.desk.alert(queueName(ringing.queue)), { tag: ringing.contact });
    shown.onclick = () => focus();
    return () => [shown.close(), setManual(false)];
  }, [phone, ringing?.id]);
  // After a reload nobody has clicked yet, so the tone has to wait for the microphone.
  const [isAudible, setAudible] = useState(false);
  useEffect(() => {
    if (!isManual) return;
    const timer = setInterval(() => {
      if (!phone?.canSpeak) return;
      clearInterval(timer);
      allowSounds();
      setAudible(true);
    }, LOOK_EVERY_MS);
    return () => [clearInterval(timer), setAudible(false)];
  }, [isManual]);
  useRinging(isAudible);
}

/** @param {Record<string, (() => void) | false | undefined>} actions By the letter that is pressed with Alt. */
function useShortcuts(actions) {
  useEffect(() => {
    const press = (/** @type {KeyboardEvent} */ event) => {
      // The code is the key's place, which is the same in every layout.
      const run =
        event.altKey && !event.ctrlKey && !event.metaKey && !event.repeat && actions[event.code.replace("Key", "")];
      if (!run) return;
      event.preventDefault();
      run();
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  });
}

/** @param {Shown} shown */
function standing({ ringing, talking, relays, problem, isMuted }) {
  if (ringing) return badge(t.phone.rings, "accent");
  if (talking) return isMuted ? badge(t.phone.muted, "warn") : badge(t.phone.inCall, "good");
  if (relays.length > 0) return badge(t.phone.ready, "good");
  return problem ? badge(t.phone.notReady, "warn") : badge(t.phone.connecting);
}

/** @param {{ whose: Whose }} props */
export function PhoneBar({ whose }) {
  const [own] = useState(() => begin(whose));
  useEffect(() => () => end(whose, own), [own]);
  const [seen, refusal, { phone }] = [useStore(own.shown), useStore(own.refusal), own];
  /** @type {Shown} */
  const shown = seen ?? { isMuted: false, relays: [], problem: seen === null ? "elsewhere" : "" };
  const { ringing, talking, isMuted, relays, problem } = shown;
  useAnswering(phone, ringing);
  useStore(campaignCall);

  const keypad = () =>
    openDialog(talking ? t.phone.keypad : t.phone.dial, html`<${Keypad} whose=${whose} phone=${talking && phone} />`);
  const actions = {
    A: ringing && (() => phone?.answer()),
    H: (ringing ?? talking) && (() => phone?.hangUp(ringing ?? talking)),
    M: talking && (() => phone?.setMuted(!isMuted)),
    K: !ringing && !!phone && keypad,
  };
  useShortcuts(actions);
  /** @type {(letter: keyof typeof actions, label: string, look?: "primary" | "danger") => unknown} */
  const key = (letter, label, look) => {
    const [run, keys] = [actions[letter], `Alt+${letter}`];
    // The second half of a double click would hit the button that has taken this one's place.
    return (
      run &&
      button(label, (event) => event.detail > 1 || run(), look, { key: label, title: keys, "aria-keyshortcuts": keys })
    );
  };
  const remedy =
    problem === "elsewhere"
      ? button(t.phone.useHere, () => own.claim(), "small")
      : ["noSound", "micDenied"].includes(problem) &&
        button(problem === "noSound" ? t.phone.hear : t.common.tryAgain, () => phone?.allowSound(), "small");
  const call = ringing ?? talking;
  const whom = ownAgent() ? "" : agentName(whose.agent);
  return html`
    <section class="phone ${ringing ? "ringing" : ""}" aria-label=${t.phone.title} data-relays=${relays.join(" ")}>
      <div class="row">
        <p class="row grow" role="status">${standing(shown)}${call ? html`<span class="strong">${title(call)}</span>` : html`<span class="muted">${[whom, relays.length > 0 && t.phone.through(relays[0] ?? "", relays[1] ?? "")].filter(Boolean).join(" · ")}</span>`}</p>
        <div class="row">
          ${key("A", t.phone.answer, "primary")}
          ${!ringing && key("M", isMuted ? t.phone.unmute : t.phone.mute)}
          ${key("K", talking ? t.phone.keypad : t.phone.dial)}
          ${!ringing && button(t.phone.headset, () => openDialog(t.phone.headset, html`<${Devices} />`))}
          ${key("H", ringing ? t.desk.decline : t.desk.hangUp, "danger")}
          ${!call && button(t.phone.switchOff, () => setBrowserPhone(""))}
        </div>
      </div>
      <div role="status">${(problem || refusal) && notice(html`${problem ? t.phone.problems[problem] : refusal} ${remedy}`, "warn")}</div>
    </section>`;
}

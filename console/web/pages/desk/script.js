// A contact's script on the desk, one page at a time.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { sentence } from "../../lib/advice.js";
import { change, failureOf } from "../../lib/api.js";
import { bar } from "../../lib/charts.js";
import { action, button } from "../../lib/controls.js";
import { answerList, answerOf, FilledPage, focusFirst, formTitle, useJudged } from "../../lib/filled.js";
import { tenant } from "../../lib/route.js";
import { useStore } from "../../lib/store.js";
import { badge, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Contact, FormPage } from "../../../api" */
/** @import { Answers } from "../../lib/filled.js" */
/** @import { ScriptWork } from "./script-work.js" */

/**
 * @param {string} flow
 * @param {Contact | undefined} contact
 */
function collecting(flow, contact) {
  if (contact?.channel !== "voice") return html`<p class="hint">${t.scripts.noCallToCollect}</p>`;
  if (contact.oversight?.collecting) return notice(t.scripts.collecting);
  const run = () => {
    // The button is gone while the caller types, and the keyboard stays in the script.
    focusFirst(document.activeElement?.closest(".script")?.querySelector(".filled"));
    return change("Conversations.Collect", { id: contact.id, flow, tenant: tenant() });
  };
  return html`<p class="row">${action(t.scripts.collect, run)}</p>`;
}

/**
 * @param {{ work: ScriptWork, saved: FormPage, contact?: Contact, tell: (notice: string) => void }} props
 */
function OpenPage({ work, saved, contact, tell }) {
  const { name } = saved;
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  // The node trims what it saves. A field keeps what was typed into it, so that it never changes under the agent's hands.
  const entered = useRef(/** @type {Answers} */ ({}));
  const isBusy = useRef(false);
  const [, redraw] = useState({});
  const [refusal, setRefusal] = useState({ times: 0, reason: "" });
  const typed = work.typedOn(name);
  const isTyped = Object.keys(typed).length > 0;
  const judged = useJudged(isTyped ? [typed, saved, refusal.times] : null, (signal) => work.judge(name, typed, signal));
  const page = judged.data ?? saved;
  const isJudged = !isTyped || (judged.isCurrent && !!judged.data);
  const hasFault = page.fields.some((field) => field.fault !== "");

  const shownRefusal = useRef(0);
  useEffect(() => {
    if (shownRefusal.current === refusal.times || !isJudged) return;
    shownRefusal.current = refusal.times;
    focusFirst(own.current?.querySelector(".wrong"));
  });

  const refuse = (reason = "") => setRefusal({ times: refusal.times + 1, reason });
  const next = async () => {
    if (isBusy.current) return;
    const now = work.typedOn(name);
    const isUnchanged = Object.keys(now).length === 0;
    const isKnown = isUnchanged ? !isTyped : isJudged && now === typed;
    const isMissing = page.fields.some((field) => field.required && answerOf(field, now).trim() === "");
    if (isKnown && (hasFault || isMissing)) return refuse();
    tell("");
    if (saved.saved && isUnchanged) return work.move(name, 1);
    isBusy.current = true;
    redraw({});
    try {
      tell(await work.turn(name));
    } catch (error) {
      refuse(failureOf(error).message);
    }
    isBusy.current = false;
    redraw({});
  };
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    if (event.key !== "Enter" || event.shiftKey || event.isComposing) return;
    const isOfButton = event.target instanceof Element && event.target.matches("button, a, summary");
    if (isOfButton && !event.ctrlKey && !event.metaKey) return;
    event.preventDefault();
    if (!event.repeat) next();
  };
  /** @type {(field: string, value: string) => void} */
  const set = (field, value) => {
    entered.current = { ...entered.current, [field]: value };
    work.type(name, { [field]: value });
    if (refusal.reason) setRefusal({ ...refusal, reason: "" });
  };
  const isFirst = work.script?.pages[0]?.name === name;
  // The second half of a double click would turn the next page unread.
  const press = (/** @type {MouseEvent} */ event) => event.detail > 1 || next();
  return html`
    <div class="stack" ref=${own} onKeyDown=${onKeyDown}>
      <${FilledPage} page=${page} typed=${{ ...entered.current, ...typed }} set=${set} showsFaults=${refusal.times > 0} />
      ${page.collect && collecting(page.collect, contact)}
      ${refusal.reason && !(isJudged && hasFault) && notice(t.scripts.notSavedBecause(sentence(refusal.reason)), "bad")}
      <div class="row nowrap turning">
        ${button(t.scripts.next, press, "primary", { "aria-busy": isBusy.current })}
        ${button(t.scripts.back, () => isBusy.current || work.move(name, -1), "", { disabled: isFirst })}
      </div>
      <p class="hint">${t.scripts.keys}</p>
    </div>`;
}

/** Whether a new script may take the focus: not from a field or a dialog in which the agent works. */
const isFocusFree = () => !document.activeElement?.closest("input, textarea, select, dialog, .script");

/**
 * `contact` is absent once it has left the desk.
 * @param {{ work: ScriptWork, whose: string, contact?: Contact, isSuperseded: boolean, dismiss: () => Promise<void> }} props
 */
export function Script({ work, whose, contact, isSuperseded, dismiss }) {
  useStore(work);
  const { script, page } = work;
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  const [told, tell] = useState("");
  const [isUnfolded, setUnfolded] = useState(false);
  // A script in which the agent is typing does not fold away when the next call comes.
  const hasFocus = own.current?.contains(document.activeElement) ?? false;
  const wasFolded = useRef(false);
  const isFolded = !contact && !isUnfolded && (wasFolded.current || (isSuperseded && !(hasFocus && work.hasTyped)));
  wasFolded.current = isFolded;
  const isNew = useRef(true);
  useLayoutEffect(() => {
    const shown = own.current?.querySelector(".filled");
    if (!shown) return;
    const mayTake = hasFocus || isFocusFree();
    if (mayTake) focusFirst(shown, { preventScroll: true });
    if (mayTake && !isNew.current) own.current?.scrollIntoView({ block: "nearest" });
    isNew.current = false;
  }, [script?.form, page?.name, isFolded]);
  if (!script) return null;

  const title = formTitle(script);
  const place = page ? script.pages.indexOf(page) : script.page_count;
  const hasSaved = script.pages.some((one) => one.saved) || work.hasSaved;
  const state = work.hasTyped ? badge(t.scripts.notSaved, "warn") : hasSaved && badge(t.scripts.saved, "good");
  const earlier = work.scripts.filter((one) => one !== script);
  const end = html`
    <div class="stack filled" role="group" tabindex="-1" aria-label=${t.scripts.finished}>
      <h3>${t.scripts.finished}</h3>
      ${script.outcome && html`<p>${t.contacts.outcome}: ${badge(script.outcome)}</p>`}
    </div>
    <p class="row">${button(t.scripts.back, () => work.move(undefined, -1))}</p>`;
  const soFar = { ...script, pages: script.pages.filter((one) => one.saved) };
  const body = html`<div class="body stack">
    <p class="meter">${bar(place, script.page_count, "accent")}<span class="muted">${page && t.scripts.page(place + 1)}</span></p>
    <div role="status" class="help">${told && notice(sentence(told), "warn")}</div>
    ${page ? html`<${OpenPage} key="${script.form} ${page.name}" work=${work} saved=${page} contact=${contact} tell=${tell} />` : end}
    ${soFar.pages.length > 0 && html`<details><summary>${t.scripts.soFar}</summary>${answerList(soFar)}</details>`}
    ${earlier.map((one) => html`<details key=${one.form}><summary>${t.scripts.answersOf(formTitle(one))}</summary>${answerList(one)}</details>`)}
  </div>`;
  return html`
    <section class="card script ${isFolded ? "folded" : ""}" ref=${own} aria-label=${t.scripts.named(title)}>
      <header>
        <div class="grow"><h2>${title}</h2>${whose && html`<span class="hint">${whose}</span>`}</div>
        <div class="row">
          <span role="status" class="saving">${state}</span>
          ${isFolded && button(t.scripts.goOn, () => setUnfolded(true), "small")}
          ${!contact && action(t.scripts.dismiss, dismiss, "small")}
        </div>
      </header>
      ${!isFolded && body}
    </section>`;
}

// An agent's desk, beside a SIP phone or with the browser as the phone. Each state has one main action.

import { useEffect, useRef, useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action, button, cancel, closeDialog, field, input, openDialog } from "../../lib/controls.js";
import { command, count, duration, isReserved, reasonWords, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { nameFrom } from "../../lib/naming.js";
import { browserPhone, phoneless, setBrowserPhone } from "../../lib/own-phone.js";
import { useCall } from "../../lib/reading.js";
import { ask, tenant } from "../../lib/route.js";
import { deskAgent, may, ownAgent } from "../../lib/session.js";
import { useRinging } from "../../lib/sound.js";
import { useStore } from "../../lib/store.js";
import { follow } from "../../lib/stream.js";
import { card, empty, html, loaded, loading, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { agentState } from "../agents/index.js";
import { canBePhone, PhoneOffer } from "../phone/offer.js";
import { Calling, failure } from "./calling.js";
import { contactCard } from "./contact.js";
import { LeadCard, useLead } from "./lead.js";
import { Day, Recent, useRecent, Voicemails } from "./lists.js";
import { Notes } from "./notes.js";
import { Articles, OwnReviews } from "./reading.js";
import { useScripts } from "./scripts.js";

/** @import { DeskChoices, DeskContact, DeskState } from "../../../api" */

const MORE_TIME_MS = 60_000;
/** The reason of the pause of an agent whose colleague has the call on their desk. */
const INTERNAL_CALL = "internal-call";

/** @param {{ take: (reason: string) => Promise<unknown>, reasons: string[] }} props */
function BreakReasons({ take, reasons }) {
  const choice = (/** @type {string} */ reason) => action(reasonWords(reason), () => take(reason).then(closeDialog));
  return html`<div class="choices">${reasons.map(choice)}</div><p>${cancel()}</p>`;
}

/** The click that begins a shift is the one moment at which a browser lets the desk ask for notifications. */
function askForNotifications() {
  if (globalThis.Notification?.permission === "default") Notification.requestPermission();
}

/** @param {{ desk: DeskState, choices?: DeskChoices }} props */
function State({ desk: { agent, wrap_up_left_ms, queues }, choices }) {
  const reasons = choices?.break_reasons ?? [];
  const isPhone = useStore(browserPhone)?.agent === agent?.name;
  const lacksPhone = !!agent?.capacity.voice && agent.device !== "registered" && !isPhone;
  const willBePhone = lacksPhone && !!ownAgent() && canBePhone(choices);
  useEffect(() => {
    phoneless.set(willBePhone ? agent.name : "");
    return () => phoneless.set("");
  }, [willBePhone]);
  const [reason, setReason] = useState("");
  if (!agent) return null;
  const who = { name: agent.name, tenant: tenant() };
  const isOut = agent.login === "logged-out";
  const isAway = !isOut && !isReserved(agent) && ["not-ready", "paused"].includes(agent.work);
  const ready = (/** @type {string} */ label) => action(label, () => change("Agents.SetReady", who), "primary");
  const take = (/** @type {string} */ reason) => change("Agents.SetNotReady", { ...who, reason });
  // A reason is one word of Latin letters in the center's figures. The break begins all the same.
  const takeTyped = async () => {
    const isUnspellable = reason.trim() !== "" && nameFrom(reason) === "";
    await take(isUnspellable ? "other" : nameFrom(reason));
    return isUnspellable ? t.desk.otherReason : undefined;
  };
  const pause =
    reasons.length > 0
      ? button(t.desk.takeBreak, () =>
          openDialog(t.desk.takeBreak, html`<${BreakReasons} take=${take} reasons=${reasons} />`),
        )
      : html`
        ${input(reason, setReason, { "aria-label": t.desk.reason, placeholder: t.desk.reason, class: "grow" })}
        ${action(t.desk.takeBreak, takeTyped)}`;
  const start = () => {
    askForNotifications();
    if (willBePhone) setBrowserPhone(agent.name);
    return change("Agents.LogIn", { ...who, ready: true });
  };
  const logOut = action(t.desk.logOut, () => change("Agents.LogOut", who), "small");
  const wrapUp = html`${ready(t.desk.done)}${action(t.desk.moreTime, () => change("Agents.ExtendWrapUp", { ...who, by_ms: MORE_TIME_MS }))}`;
  const actions = isOut
    ? action(t.desk.start, start, "primary")
    : isAway
      ? ready(t.desk.ready)
      : agent.then
        ? html`<span class="muted grow">${t.desk.afterwards(word(agent.then))}</span>${action(t.desk.goOn, () => change("Agents.LogIn", { ...who, ready: true }))}`
        : agent.work === "wrap-up"
          ? wrapUp
          : pause;
  return card(
    {},
    html`
    <div class="row state">
      <span class="grow">${agentState(agent)}</span>
      ${!isOut && html`<span class="timer">${wrap_up_left_ms === undefined ? duration(agent.in_state_ms) : t.desk.left(duration(wrap_up_left_ms))}</span>`}
    </div>
    ${lacksPhone && (isOut && willBePhone ? notice(t.phone.willBeBrowser) : notice(t.desk.noPhone, "warn"))}
      ${isPhone && choices && html`<p class="hint">${choices.emergency_address ? t.phone.address(choices.emergency_address) : t.phone.noAddress}</p>`}
    <div class="row nowrap">${agent.reason === INTERNAL_CALL ? html`<span class="muted">${t.calling.internal}</span>` : actions}</div>
    <div class="row nowrap">
      <p class="hint grow">${queues.length > 0 && `${t.desk.waitingIn} ${queues.map((queue) => `${queueName(queue.name)} ${count(queue.waiting)}`).join(" · ")}`}</p>
      ${!isOut && agent.then !== "logged-out" && logOut}
    </div>`,
  );
}

/**
 * Tells an agent who looks at another window that a contact has come. It names no caller: others may see the screen.
 * @param {string | undefined} id
 * @param {string} source Its queue or its campaign.
 */
function useAlert(id, source) {
  useEffect(() => {
    if (!id) return;
    const title = document.title;
    document.title = t.desk.alert(source);
    const shown =
      !document.hasFocus() &&
      globalThis.Notification?.permission === "granted" &&
      new Notification(t.desk.alert(source), { tag: id });
    return () => {
      document.title = title;
      if (shown) shown.close();
    };
  }, [id, source]);
}

/** @param {{ agent: string }} props */
function Desk({ agent }) {
  const [desk, setDesk] = useState(/** @type {DeskState | null} */ (null));
  const [, redraw] = useState({});
  const ofTenant = tenant();
  useEffect(() => {
    const stop = new AbortController();
    follow("Desk.Watch", { agent, tenant: ofTenant }, setDesk, stop.signal);
    return () => stop.abort();
  }, [agent, ofTenant]);
  const offered = desk?.contacts.find(({ contact }) => contact?.state === "offered")?.contact;
  const preview = desk?.lead?.stage === "preview" ? desk.lead : undefined;
  useAlert(offered?.id ?? preview?.contact, offered ? queueName(offered.queue) : (preview?.campaign ?? ""));
  // A call rings the phone, and nothing else does.
  useRinging(
    desk?.contacts.some(({ contact }) => contact?.state === "offered" && contact.channel !== "voice") ?? false,
  );
  const choices = useCall("Desk.Choices", may("Desk.Choices") ? { agent, tenant: ofTenant } : null, {
    everyMs: 60_000,
  }).data;
  // A call may fail before the desk has seen it, but its wrap-up is seen.
  const recent = useRecent(agent, [desk?.agent?.work, desk?.contacts.map((one) => one.contact?.id)].join());

  // A contact's form stays after its end, with what was typed, until it is saved or put away.
  const open = useRef(/** @type {Map<string, DeskContact>} */ (new Map())).current;
  const isLive = (/** @type {string} */ id) => desk?.contacts.some(({ contact }) => contact?.id === id) ?? false;
  const touched = useRef(/** @type {Map<string, "typed" | "saved">} */ (new Map())).current;
  for (const one of desk?.contacts ?? []) {
    if (one.contact?.state !== "connected" || one.review) continue;
    if (!open.has(one.contact.id)) for (const id of open.keys()) if (!isLive(id) && !touched.has(id)) open.delete(id);
    open.set(one.contact.id, one);
  }
  for (const id of open.keys()) if (!isLive(id) && touched.get(id) === "saved") open.delete(id);
  for (const id of touched.keys()) if (!open.has(id)) touched.delete(id);
  const lead = useLead(desk, (id) => open.has(id));
  const scripts = useScripts(desk, agent);
  if (!desk) return loading();

  const outcome = (/** @type {[string, DeskContact]} */ [id, shown]) => {
    const putAway = !isLive(id) && button(t.desk.later, () => redraw({ was: open.delete(id) }), "small");
    // The earlier contacts of the caller before would be taken for the new one's.
    const isSuperseded = !isLive(id) && desk.contacts.length > 0;
    const saved = () => redraw({ now: touched.set(id, "saved") });
    return html`<div key=${id} class="stack" onInput=${() => touched.set(id, "typed")}>
      <${Notes} shown=${shown} agent=${agent} isLive=${isLive(id)} isSuperseded=${isSuperseded} actions=${putAway} saved=${saved} />
    </div>`;
  };
  const isInCall =
    desk.agent?.reason === INTERNAL_CALL ||
    !!desk.lead ||
    desk.contacts.some((one) => one.contact?.channel === "voice");
  const mayAsk = globalThis.Notification?.permission === "default";
  return html`
    <div class="stack">
      <div class="stack live">
        ${lead && html`<${LeadCard} key="lead ${lead.contact}" shown=${lead} agent=${agent} />`}
        ${desk.contacts.map((one) => contactCard(one, agent, choices?.flows ?? []))}
        <${State} key="state" desk=${desk} choices=${choices} />
      </div>
      ${!isInCall && failure(recent.data?.records[0])}
      ${!!desk.agent?.capacity.voice && html`<div class="row"><${PhoneOffer} agent=${agent} /></div>`}
      <${Calling} agent=${agent} queues=${desk.queues} isInCall=${isInCall} />
    </div>
    <div class="stack at-hand">${scripts}${[...open].map(outcome)}</div>
    <div class="stack">
      <${Articles} agent=${agent} />
      <${Voicemails} agent=${agent} />
      <${OwnReviews} agent=${agent} />
      <${Day} agent=${agent} />
      <${Recent} agent=${agent} queues=${desk.queues} list=${recent} />
      ${mayAsk && html`<p>${button(t.desk.notify, () => Notification.requestPermission().then(() => redraw({})), "small")}</p>`}
    </div>`;
}

function ChooseAgent() {
  const [search, setSearch] = useState("");
  const found = useCall("Agents.List", { search, tenant: tenant(), page_size: 12 }, { afterMs: 150 });
  return card(
    { title: t.desk.whose, about: t.desk.whoseAbout },
    html`
    ${field(t.common.search, input(search, setSearch, { type: "search" }))}
    ${loaded(found, ({ agents }) => (agents.length === 0 ? empty(t.agents.none) : html`<div class="row">${agents.map(({ name }) => button(agentName(name), () => ask({ agent: name })))}</div>`))}`,
  );
}

export function DeskPage() {
  const agent = deskAgent();
  const head = {
    title: agent && !ownAgent() ? t.desk.of(agentName(agent)) : t.desk.title,
    command: agent && !ownAgent() ? command("agent show", { "": agent }) : "",
  };
  return html`<div class="desk">${page(head, agent ? html`<div class="desk-columns"><${Desk} key=${agent} agent=${agent} /></div>` : html`<${ChooseAgent} />`)}</div>`;
}

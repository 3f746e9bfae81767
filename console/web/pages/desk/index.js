// An agent's desk, beside any SIP phone. Each state has one main action.

import { useEffect, useRef, useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action, button, field, input } from "../../lib/controls.js";
import { command, count, duration, word } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { ownAgent } from "../../lib/session.js";
import { follow } from "../../lib/stream.js";
import { card, empty, html, loaded, loading, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { agentState } from "../agents.js";
import { OutcomeForm } from "../contacts/outcome.js";
import { Calling, failure } from "./calling.js";
import { contactCard } from "./contact.js";
import { Recent, useRecent, Voicemails } from "./lists.js";

/** @import { DeskContact, DeskState } from "../../../api" */

const MORE_TIME_MS = 60_000;
/** The reason of the pause of an agent whose colleague has the call on their desk. */
const INTERNAL_CALL = "internal-call";

/** A supervisor can open any agent's desk. */
export const deskAgent = () => ownAgent() || asked("agent");

/** @param {{ desk: DeskState }} props */
function State({ desk: { agent, wrap_up_left_ms, queues } }) {
  const [reason, setReason] = useState("");
  if (!agent) return null;
  const who = { name: agent.name, tenant: tenant() };
  const isOut = agent.login === "logged-out";
  const isAway = !isOut && ["not-ready", "paused"].includes(agent.work);
  const ready = (/** @type {string} */ label) => action(label, () => change("Agents.SetReady", who), "primary");
  // A reason is one word in the center's figures.
  const code = reason.trim().toLowerCase().replace(/\s+/g, "-");
  const pause = html`
    ${input(reason, setReason, { "aria-label": t.desk.reason, placeholder: t.desk.reason, class: "grow" })}
    ${action(t.desk.takeBreak, () => change("Agents.SetNotReady", { ...who, reason: code }))}`;
  const logOut = action(t.desk.logOut, () => change("Agents.LogOut", who), "small");
  const wrapUp = html`${ready(t.desk.done)}${action(t.desk.moreTime, () => change("Agents.ExtendWrapUp", { ...who, by_ms: MORE_TIME_MS }))}`;
  const actions = isOut
    ? action(t.desk.start, () => change("Agents.LogIn", { ...who, ready: true }), "primary")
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
    ${!!agent.capacity.voice && agent.device !== "registered" && notice(t.desk.noPhone, "warn")}
    <div class="row nowrap">${agent.reason === INTERNAL_CALL ? html`<span class="muted">${t.calling.internal}</span>` : actions}</div>
    <div class="row nowrap">
      <p class="hint grow">${queues.length > 0 && `${t.desk.waitingIn} ${queues.map((queue) => `${queue.name} ${count(queue.waiting)}`).join(" · ")}`}</p>
      ${!isOut && agent.then !== "logged-out" && logOut}
    </div>`,
  );
}

/**
 * Tells an agent who looks at another window that a contact has come. It names no caller: others may see the screen.
 * @param {DeskContact | undefined} offered
 */
function useAlert(offered) {
  const [id, queue] = [offered?.contact?.id, offered?.contact?.queue ?? ""];
  useEffect(() => {
    if (!id) return;
    const title = document.title;
    document.title = t.desk.alert(queue);
    const shown =
      !document.hasFocus() &&
      globalThis.Notification?.permission === "granted" &&
      new Notification(t.desk.alert(queue), { tag: id });
    return () => {
      document.title = title;
      if (shown) shown.close();
    };
  }, [id, queue]);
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
  useAlert(desk?.contacts.find(({ contact }) => contact?.state === "offered"));
  // A call may fail before the desk has seen it, but its wrap-up is seen.
  const recent = useRecent(agent, [desk?.agent?.work, desk?.contacts.map((one) => one.contact?.id)].join());

  // A contact's form stays after its end, with what was typed, until it is saved or put away.
  const open = useRef(/** @type {Map<string, DeskContact>} */ (new Map())).current;
  const isLive = (/** @type {string} */ id) => desk?.contacts.some(({ contact }) => contact?.id === id) ?? false;
  const touched = useRef(/** @type {Map<string, "typed" | "saved">} */ (new Map())).current;
  for (const one of desk?.contacts ?? []) {
    if (one.contact?.state !== "connected") continue;
    if (!open.has(one.contact.id)) for (const id of open.keys()) if (!isLive(id) && !touched.has(id)) open.delete(id);
    open.set(one.contact.id, one);
  }
  for (const id of open.keys()) if (!isLive(id) && touched.get(id) === "saved") open.delete(id);
  for (const id of touched.keys()) if (!open.has(id)) touched.delete(id);
  if (!desk) return loading();

  const outcome = (/** @type {[string, DeskContact]} */ [id, { contact, outcomes, outcome: code, has_note }]) => {
    const putAway = !isLive(id) && button(t.desk.later, () => redraw({ was: open.delete(id) }), "small");
    const saved = () => redraw({ now: touched.set(id, "saved") });
    return html`<div key=${id} onInput=${() => touched.set(id, "typed")}>${card(
      { title: t.desk.outcomeOf(contact?.caller || word(contact?.channel ?? "")), actions: putAway },
      html`<${OutcomeForm} id=${id} agent=${agent} codes=${outcomes} code=${code} note=${has_note ? undefined : ""} saved=${saved} />`,
    )}</div>`;
  };
  const isInCall =
    desk.agent?.reason === INTERNAL_CALL || desk.contacts.some((one) => one.contact?.channel === "voice");
  const mayAsk = globalThis.Notification?.permission === "default";
  return html`
    <div class="stack live"><${State} desk=${desk} />${desk.contacts.map((one) => contactCard(one, agent))}</div>
    ${!isInCall && failure(recent.data?.records[0])}
    ${[...open].map(outcome)}
    <${Calling} agent=${agent} queues=${desk.queues} isInCall=${isInCall} />
    <${Voicemails} agent=${agent} />
    <${Recent} agent=${agent} queues=${desk.queues} list=${recent} />
    ${mayAsk && html`<p>${button(t.desk.notify, () => Notification.requestPermission().then(() => redraw({})), "small")}</p>`}`;
}

function ChooseAgent() {
  const [search, setSearch] = useState("");
  const found = useCall("Agents.List", { search, tenant: tenant(), page_size: 12 }, { afterMs: 150 });
  return card(
    { title: t.desk.whose, about: t.desk.whoseAbout },
    html`
    ${field(t.common.search, input(search, setSearch, { type: "search" }))}
    ${loaded(found, ({ agents }) => (agents.length === 0 ? empty(t.agents.none) : html`<div class="row">${agents.map(({ name }) => button(name, () => ask({ agent: name })))}</div>`))}`,
  );
}

export function DeskPage() {
  const agent = deskAgent();
  const head = {
    title: agent && !ownAgent() ? t.desk.of(agent) : t.desk.title,
    command: agent && !ownAgent() ? command("agent show", { "": agent }) : "",
  };
  return html`<div class="desk">${page(head, agent ? html`<${Desk} key=${agent} agent=${agent} />` : html`<${ChooseAgent} />`)}</div>`;
}

// An agent's own calls: to anybody in the directory, back to a caller, and at a promised time.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import {
  action,
  button,
  cancel,
  closeDialog,
  dialogForm,
  field,
  input,
  openDialog,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { dateAndTime, daysAgo, duration, sortable, timeOfDay } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { expectOwnCall, forgetOwnCall, phoneForDialling } from "../../lib/own-phone.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Directory } from "./directory.js";

/** @import { ContactRecord, DeskQueue, RingingCall } from "../../../api" */
/** @import { Actions } from "./directory.js" */
/** @typedef {{ agent: string, queues: DeskQueue[] }} Own */

const FAILURE_SHOWN_MS = 60_000;

/** @param {string} caller Whole, or as the node shortens it. */
export const hasNumber = (caller) => !["", "withheld"].includes(caller);

/**
 * A phone in this browser calls an emergency number by itself. Every other call rings the agent's phone first.
 * @param {import("../../lib/api.js").Request<"Dialling.Call">} request
 */
export async function placeCall(request) {
  if (request.number && (await (await phoneForDialling())?.callForHelp(request.number))) return;
  expectOwnCall();
  await change("Dialling.Call", request);
}

/**
 * The node looks the number up, so the agent need not see it.
 * @param {string} contact
 * @param {string} agent
 * @param {"" | "small"} [look]
 */
export const callBack = (contact, agent, look = "small") =>
  action(t.contacts.callBack, () => placeCall({ agent, contact, tenant: tenant() }).finally(closeDialog), look);

/**
 * The queue decides which number is shown, and which numbers may be called.
 * @param {DeskQueue[]} queues
 */
function useQueue(queues) {
  const [queue, setQueue] = useState("");
  const options = optionsOf(
    queues.map(({ name }) => name),
    t.calling.usualQueue,
    queueName,
  );
  return { queue, choice: queues.length > 1 && field(t.calling.forQueue, select(queue, setQueue, options)) };
}

/** @param {Own} props */
function Dial({ agent, queues }) {
  const { queue, choice } = useQueue(queues);
  /** @type {Actions} */
  const actions = (name, { agent: to_agent, queue: to_queue, number }) =>
    action(
      t.calling.call,
      () => placeCall({ agent, number, to_agent, to_queue, queue, tenant: tenant() }).finally(closeDialog),
      "small",
      { "aria-label": `${t.calling.call}: ${name}` },
    );
  return html`<${Directory} agent=${agent} actions=${actions} />${choice}<p>${cancel()}</p>`;
}

/** @param {{ agent: string }} props */
function Abandoned({ agent }) {
  const list = useCall("Dialling.ListAbandoned", { agent, tenant: tenant() });
  /** @param {ContactRecord} record */
  const entry = ({ id, began_utc_ms, caller, queues, waited_ms }) => html`
    <li class="row nowrap" key=${id}>
      <span class="grow">${timeOfDay(began_utc_ms)} ${caller} <span class="muted">${queueName(queues.at(-1) ?? "")} · ${duration(waited_ms)}</span></span>
      ${callBack(id, agent)}
    </li>`;
  return html`
    ${list.data?.incomplete && notice(t.common.incomplete, "warn")}
    ${loaded(list, ({ records }) => (records.length === 0 ? empty(t.calling.noneAbandoned) : html`<ul class="list directory">${records.map(entry)}</ul>`))}
    <p>${button(t.common.close, closeDialog)}</p>`;
}

/** @param {{ agent: string }} props */
function Ringing({ agent }) {
  const list = useCall("Dialling.ListRinging", { agent, tenant: tenant() }, { everyMs: 1_000 });
  const pickUp = async (/** @type {string} */ from) => {
    expectOwnCall("pickup");
    await change("Dialling.PickUp", { agent, from, tenant: tenant() }).catch((error) => {
      forgetOwnCall();
      throw error;
    });
    closeDialog();
  };
  /** @param {RingingCall} call */
  const entry = ({ agent: from, caller, queue }) => html`
    <li class="row nowrap" key=${from}>
      <span class="grow">${agentName(from)} <span class="muted">${hasNumber(caller) ? caller : t.desk.withheld} · ${queueName(queue)}</span></span>
      ${action(t.calling.pickUp, () => pickUp(from), "small", { "aria-label": `${t.calling.pickUp}: ${agentName(from)}` })}
    </li>`;
  return html`
    ${loaded(list, ({ calls }) => (calls.length === 0 ? empty(t.calling.noneRinging) : html`<ul class="list directory">${calls.map(entry)}</ul>`))}
    <p>${button(t.common.close, closeDialog)}</p>`;
}

/** @param {Own & { contact?: string }} props */
function PromiseForm({ agent, queues, contact }) {
  const { queue, choice } = useQueue(queues);
  const [number, setNumber] = useState("");
  const [due, setDue] = useState(() => `${daysAgo(-1)}T${sortable(Date.now()).slice(11, 13)}:00`);
  const run = async () => {
    const due_utc_ms = new Date(due).getTime();
    const whom = contact ? { contact } : { number: number.trim() };
    await change("Dialling.Promise", { agent, ...whom, queue, due_utc_ms, tenant: tenant() });
    return t.calling.promised(dateAndTime(due_utc_ms));
  };
  return dialogForm(
    { submit: t.calling.promiseNow, run },
    html`
      ${!contact && field(t.calling.number, input(number, setNumber, { type: "tel", required: true }))}
      ${field(t.calling.when, input(due, setDue, { type: "datetime-local", required: true, min: `${daysAgo(0)}T00:00` }), t.calling.whenHint)}
      ${choice}`,
  );
}

/**
 * Without a contact, the form asks for a number.
 * @param {Own & { contact?: string }} props
 */
export const promise = (props) =>
  button(t.calling.promise, () => openDialog(t.calling.promise, html`<${PromiseForm} ...${props} />`));

/**
 * A call that fails takes its card with it, so its record says why.
 * @param {ContactRecord | undefined} latest
 */
export function failure(latest) {
  if (!latest || Date.now() - latest.ended_utc_ms > FAILURE_SHOWN_MS) return null;
  const why = t.calling.failures[latest.result];
  return why && html`<div role="status">${notice(why, "warn")}</div>`;
}

/** @param {Own & { isInCall: boolean }} props */
export function Calling({ agent, queues, isInCall }) {
  const list = useCall("Dialling.ListPromises", { agent, tenant: tenant() }, { everyMs: 15_000 });
  const promises = list.data?.promises.map(
    ({ id, due_utc_ms, number, queue }) => html`
    <li class="row nowrap" key=${id}>
      <span class="grow">${dateAndTime(due_utc_ms)} <span class="muted">${number} · ${queueName(queue)}</span></span>
      ${action(t.common.cancel, () => change("Dialling.CancelPromise", { id, agent, tenant: tenant() }), "small", { "aria-label": t.calling.cancelPromise(number) })}
    </li>`,
  );
  return html`
    ${
      !isInCall &&
      html`<div class="row">
        ${button(t.calling.call, () => openDialog(t.calling.call, html`<${Dial} agent=${agent} queues=${queues} />`))}
        ${may("Dialling.ListAbandoned") && button(t.calling.abandoned, () => openDialog(t.calling.abandoned, html`<${Abandoned} agent=${agent} />`))}
        ${may("Dialling.PickUp") && button(t.calling.ringing, () => openDialog(t.calling.ringing, html`<${Ringing} agent=${agent} />`))}
        ${promise({ agent, queues })}
      </div>`
    }
    ${!!promises?.length && card({ title: t.calling.promises }, html`<ul class="list directory">${promises}</ul>`)}`;
}

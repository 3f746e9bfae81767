// The desk's lists: voicemail that waits, the agent's day, and their latest contacts.

import { useMemo } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action, button, cancel, closeDialog, openDialog } from "../../lib/controls.js";
import { count, duration, timeOfDay, word } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { card, facts, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { OutcomeForm } from "../contacts/outcome.js";
import { callBack, hasNumber } from "./calling.js";

/** @import { ContactRecord, DeskQueue } from "../../../api" */
/** @import { Reading } from "../../lib/reading.js" */

const SHIFT_MS = 12 * 3_600_000;
const ROWS = 5;

/** @param {{ agent: string }} props */
export function Voicemails({ agent }) {
  const list = useCall(
    "Contacts.List",
    { voicemail_for: agent, tenant: tenant(), limit: 4 * ROWS },
    { everyMs: 15_000 },
  );
  const waiting = list.data?.contacts.filter((contact) => contact.state === "queued").slice(0, ROWS) ?? [];
  if (waiting.length === 0) return null;
  return card(
    { title: t.desk.voicemails },
    html`<ul class="list">${waiting.map(
      ({ id, queue, caller, waited_ms, visit }) => html`
    <li class="row nowrap" key=${id}>
      <span class="grow">${queueName(queue)} <span class="muted">${duration(visit?.voicemail_ms)} · ${t.common.ago(duration(waited_ms))}</span></span>
      ${hasNumber(caller) && callBack(id, agent)}
      ${action(t.desk.take, () => change("Contacts.Accept", { id, agent, tenant: tenant() }), "small")}
    </li>`,
    )}</ul>`,
  );
}

/**
 * @param {string} agent
 * @param {string} ended Changes whenever a contact comes or goes.
 */
export function useRecent(agent, ended) {
  // A new time asks again.
  const from_utc_ms = useMemo(() => Date.now() - SHIFT_MS, [ended]);
  return useCall("Contacts.Search", { agent, tenant: tenant(), from_utc_ms, page_size: ROWS }, { afterMs: 300 });
}

/** @param {{ agent: string }} props */
export function Day({ agent }) {
  const request = { agent, tenant: tenant(), from_utc_ms: new Date().setHours(0, 0, 0, 0) };
  const day = useCall("Desk.Day", may("Desk.Day") ? request : null, { everyMs: 30_000 }).data;
  if (!day) return null;
  const handled = day.answered > 0 ? duration((day.talk_ms + day.wrap_up_ms) / day.answered) : "";
  return card(
    { title: t.desk.day.title },
    facts([
      [t.desk.day.answered, count(day.answered)],
      [t.desk.day.missed, day.missed > 0 ? count(day.missed) : ""],
      [t.desk.day.talked, duration(day.talk_ms)],
      [t.desk.day.handling, handled],
      [t.desk.day.ready, duration(day.available_ms)],
      [t.desk.day.away, duration(day.not_ready_ms)],
    ]),
  );
}

/** @param {ContactRecord} record */
const summary = ({ channel, caller, direction, result, talked_ms }) =>
  [
    direction !== "incoming" && word(direction),
    channel === "voice" ? caller : word(channel),
    result === "" || result === "answered" ? duration(talked_ms) : t.results[result],
  ]
    .filter(Boolean)
    .join(" · ");

/**
 * The list is read without notes, because the audit records each reading of one.
 * @param {{ record: ContactRecord, agent: string, codes: string[] }} props
 */
function PastOutcome({ record: { id, began_utc_ms, outcome, has_note }, agent, codes }) {
  const request = { agent, tenant: tenant(), from_utc_ms: began_utc_ms, to_utc_ms: began_utc_ms + 1 };
  const shown = useCall(
    "Contacts.Search",
    has_note && seesNumbers() ? { ...request, caller_numbers: "CALLER_NUMBERS_SHOWN" } : null,
    { isAudited: true },
  );
  const note = has_note ? shown.data?.records.find((record) => record.id === id)?.note : "";
  return html`<${OutcomeForm} id=${id} agent=${agent} codes=${codes} code=${outcome} note=${note} saved=${closeDialog} />`;
}

/** @param {{ agent: string, queues: DeskQueue[], list: Reading<{ records: ContactRecord[] }> }} props */
export function Recent({ agent, queues, list }) {
  /** @param {ContactRecord} record */
  const judge = (record) => {
    const codes = queues.filter((queue) => record.queues.includes(queue.name)).flatMap((queue) => queue.outcomes);
    openDialog(
      t.contacts.outcome,
      html`<${PastOutcome} record=${record} agent=${agent} codes=${codes} /><p>${cancel()}</p>`,
    );
  };
  return card(
    { title: t.desk.recent },
    loaded(list, ({ records }) =>
      records.length === 0
        ? html`<p class="muted">${t.desk.noRecent}</p>`
        : html`<ul class="list">${records.map(
            (record) => html`
          <li class="row nowrap" key=${record.id}>
            <span class="grow">${timeOfDay(record.began_utc_ms)} <span class="muted">${summary(record)}</span></span>
            ${record.channel === "voice" && hasNumber(record.caller) && record.direction !== "internal" && callBack(record.id, agent)}
            ${button(record.outcome || t.desk.addOutcome, () => judge(record), "small")}
          </li>`,
          )}</ul>`,
    ),
  );
}

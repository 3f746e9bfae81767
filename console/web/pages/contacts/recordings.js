// The list of recordings. They are kept longer than the records of their contacts.

import { useState } from "preact/hooks";
import { pages } from "../../lib/api.js";
import { dateInput, field, input } from "../../lib/controls.js";
import { count, dateAndTime, daysAgo, duration, midnight, NONE } from "../../lib/format.js";
import { useReading } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { seesNumbers } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { contactLink } from "./live.js";
import { recordingState } from "./recording.js";

/** @import { Recording } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Column } from "../../lib/table.js" */

const RECORDINGS_READ = 200;

/** @type {Column<Recording>[]} */
const COLUMNS = [
  { title: t.contacts.contact, cell: (row) => contactLink(row.contact) },
  { title: t.contacts.began, cell: (row) => dateAndTime(row.began_utc_ms) },
  { title: t.contacts.caller, cell: (row) => row.caller || NONE },
  { title: t.common.queue, cell: (row) => row.queue },
  { title: t.agents.title, cell: (row) => row.agents.join(" → ") || NONE },
  figure(t.recordings.length, (row) => row.length_ms, duration),
  { title: t.common.state, cell: recordingState },
];

/**
 * @param {Request<"Recordings.List">} request
 * @param {AbortSignal} signal
 */
async function search(request, signal) {
  const found = { rows: /** @type {Recording[]} */ ([]), isIncomplete: false };
  /** @param {{ recordings: Recording[], incomplete: boolean }} page */
  const take = (page) => {
    found.rows.push(...page.recordings);
    found.isIncomplete ||= page.incomplete;
    return found.rows.length < RECORDINGS_READ;
  };
  const hasMore = await pages("Recordings.List", request, take, signal);
  return { ...found, hasMore };
}

export function Recordings() {
  // A caller's number stays out of the address, and so out of the browser's history.
  const [caller, setCaller] = useState("");
  const [from, to] = [asked("from") || daysAgo(0), asked("to") || daysAgo(0)];
  const request = {
    tenant: tenant(),
    from_utc_ms: midnight(from),
    to_utc_ms: midnight(to, 1),
    queue: asked("queue").trim(),
    agent: asked("agent").trim(),
    caller: caller.trim(),
  };
  const found = useReading(request, (signal) => search(request, signal), { afterMs: caller ? 800 : 200 });
  const filters = [
    field(
      t.common.from,
      dateInput(from, (from) => ask({ from })),
    ),
    field(
      t.common.to,
      dateInput(to, (to) => ask({ to })),
    ),
    field(
      t.common.queue,
      input(asked("queue"), (queue) => ask({ queue })),
    ),
    field(
      t.common.agent,
      input(asked("agent"), (agent) => ask({ agent })),
    ),
    seesNumbers() && field(t.contacts.caller, input(caller, setCaller)),
  ];
  const list = loaded(
    found,
    ({ rows, hasMore, isIncomplete }) => html`
    ${isIncomplete && notice(t.common.incomplete, "warn")}
    ${table({ label: t.recordings.title, columns: COLUMNS, rows, id: (row) => row.contact, none: empty(t.recordings.none), selected: asked("id") })}
    ${hasMore && html`<p class="more muted">${t.common.firstOnly(count(rows.length))}</p>`}`,
  );
  return html`<div class="filters">${filters}</div>${card({ isFlush: true }, list)}`;
}

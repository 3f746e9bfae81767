// The list of recordings. They are kept longer than the records of their contacts.

import { call, pages } from "../../lib/api.js";
import { count, dateAndTime, duration, NONE } from "../../lib/format.js";
import { firstByLength } from "../../lib/longest.js";
import { agentName, queueName } from "../../lib/names.js";
import { nameFilter } from "../../lib/pickers.js";
import { useReading } from "../../lib/reading.js";
import { asked } from "../../lib/route.js";
import { askedOrder, figure, table } from "../../lib/table.js";
import { narrowing } from "../../lib/teams.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { askedAtLeast, askedTime, dayFilters, secondsFilter, useCaller } from "./filters.js";
import { contactLink } from "./live.js";
import { recordingState } from "./recording.js";

/** @import { Recording } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Column } from "../../lib/table.js" */

const RECORDINGS_READ = 200;

/** @type {Column<Recording>[]} */
const COLUMNS = [
  { title: t.contacts.contact, cell: (row) => contactLink(row.contact, row) },
  { title: t.contacts.began, cell: (row) => dateAndTime(row.began_utc_ms) },
  { title: t.common.queue, cell: (row) => queueName(row.queue) },
  { title: t.agents.title, cell: (row) => row.agents.map(agentName).join(" → ") || NONE },
  { ...figure(t.recordings.length, (/** @type {Recording} */ row) => row.length_ms, duration), sortBy: "length" },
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

/**
 * @param {Request<"Recordings.List">} request
 * @param {boolean} descending
 * @param {AbortSignal} signal
 */
async function searchByLength(request, descending, signal) {
  let isIncomplete = false;
  const rows = await firstByLength({
    async readPage(length, page_token) {
      const page = await call("Recordings.List", { ...request, length, page_token }, signal);
      isIncomplete ||= page.incomplete;
      return { rows: page.recordings, next: page.next_page_token };
    },
    lengthMs: (row) => row.length_ms,
    range: askedAtLeast("length"),
    descending,
    most: RECORDINGS_READ,
  });
  return { rows, isIncomplete, hasMore: rows.length === RECORDINGS_READ };
}

export function Recordings() {
  const { caller, callerField } = useCaller();
  const request = {
    ...{ ...narrowing(), queue: asked("queue").trim(), agent: asked("agent").trim(), caller, ...askedTime() },
    match_last_digits: true,
    length: askedAtLeast("length"),
  };
  const order = askedOrder(COLUMNS);
  const read = (/** @type {AbortSignal} */ signal) =>
    order.sort_by ? searchByLength(request, order.descending, signal) : search(request, signal);
  const found = useReading([request, order], read, { afterMs: caller ? 800 : 200 });
  const filters = [
    dayFilters(),
    nameFilter("queue"),
    nameFilter("agent"),
    secondsFilter(t.recordings.lastedAtLeast, "length"),
    callerField,
  ];
  const list = loaded(
    found,
    ({ rows, hasMore, isIncomplete }) => html`
    ${isIncomplete && notice(t.common.incomplete, "warn")}
    ${table({ label: t.recordings.title, columns: COLUMNS, rows, id: (row) => row.contact, none: empty(t.recordings.none, caller && t.contacts.callerHint), selected: asked("id") })}
    ${hasMore && html`<p class="more muted">${t.common.firstOnly(count(rows.length))}</p>`}`,
  );
  return html`<div class="filters">${filters}</div>${card({ isFlush: true }, list)}`;
}

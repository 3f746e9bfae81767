// Breaks by their reason, and contacts by their outcome.

import { pages } from "../../lib/api.js";
import { saveCsv, wholeSeconds } from "../../lib/files.js";
import { count, duration, percent, reasonWords, sortable, word } from "../../lib/format.js";
import { displayName } from "../../lib/pickers.js";
import { useReading } from "../../lib/reading.js";
import { address, asked, here } from "../../lib/route.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { kindOf, ROWS_MAX, subjectName } from "./figures.js";

/** @import { ReasonInterval } from "../../../api" */
/** @typedef {import("../../lib/api.js").Request<"Statistics.Report">} Request */

export const REASONS = ["break", "outcome"];

/**
 * @param {Map<string, ReasonInterval>} sums
 * @param {ReasonInterval} row
 */
function addTo(sums, row) {
  const key = `${row.start_utc_ms}/${row.name}/${row.reason}`;
  const { contacts, time_ms } = sums.get(key) ?? { contacts: 0, time_ms: 0 };
  sums.set(key, { ...row, contacts: contacts + row.contacts, time_ms: time_ms + row.time_ms });
}

/**
 * Several pages may have a part of the same row.
 * @param {Request} request
 * @param {AbortSignal} [signal]
 */
async function read(request, signal) {
  const [sums, found] = [new Map(), { isIncomplete: false, keptFromMs: 0 }];
  const hasMore = await pages(
    "Statistics.Report",
    request,
    (page) => {
      for (const row of page.reasons) addTo(sums, row);
      found.isIncomplete ||= page.incomplete;
      found.keptFromMs = page.kept_from_utc_ms;
      return sums.size < ROWS_MAX;
    },
    signal,
  );
  if (hasMore) throw new Error(t.common.tooManyRows(count(ROWS_MAX)));
  return { ...found, rows: /** @type {ReasonInterval[]} */ ([...sums.values()]) };
}

/** @param {Request} request */
export async function exportReasons(request) {
  const { rows, isIncomplete } = await read(request);
  if (isIncomplete) throw new Error(t.common.incomplete);
  const isOfBreaks = request.subject === "break";
  const head = isOfBreaks ? ["agent", "reason", "not_ready_s"] : ["queue", "outcome", "contacts", "talk_s"];
  const cells = (/** @type {ReasonInterval} */ row) => [
    sortable(row.start_utc_ms, request.time_zone).slice(0, 16),
    row.name,
    row.reason,
    ...(isOfBreaks ? [] : [row.contacts]),
    wholeSeconds(row.time_ms),
    request.time_zone,
  ];
  const oldestFirst = rows.toSorted((one, other) => one.start_utc_ms - other.start_utc_ms);
  saveCsv("report.csv", [["began", ...head, "time_zone"], ...oldestFirst.map(cells)]);
}

/** @param {{ request: Request, from: string, to: string }} props The request, and its first and last day. */
export function Reasons({ request, from, to }) {
  const { subject = "", name = "", time_zone: zone = "" } = request;
  const [isOfBreaks, kind] = [subject === "break", kindOf(subject)];
  const report = useReading(request, (signal) => read({ ...request, by: "all" }, signal), { afterMs: 200 });
  const amountOf = (/** @type {ReasonInterval} */ row) => (isOfBreaks ? row.time_ms : row.contacts);
  /** @param {ReasonInterval} row */
  const reasonOf = (row) => {
    if (row.reason === "") return t.reports.noReason;
    if (isOfBreaks) return reasonWords(row.reason);
    const filters = { tab: "ended", from, to, zone, team: asked("team"), queue: row.name || name, outcome: row.reason };
    return html`<a href=${address("contacts", filters)}>${row.reason}</a>`;
  };
  return loaded(report, ({ rows, isIncomplete, keptFromMs }) => {
    const old =
      (request.from_utc_ms ?? 0) < keptFromMs && notice(t.reports.keptFrom(sortable(keptFromMs, zone).slice(0, 10)));
    if (rows.length === 0) return html`${old}${card({}, empty(t.reports.nothing, t.reports.nothingAdvice))}`;
    const totals = new Map();
    for (const row of rows) addTo(totals, { ...row, name: "" });
    const whole = rows.reduce((sum, row) => sum + amountOf(row), 0);
    const reason = {
      title: isOfBreaks ? t.reports.reason : t.contacts.outcome,
      cell: reasonOf,
      sort: (/** @type {ReasonInterval} */ row) => row.reason,
    };
    const named = {
      title: word(kind),
      cell: (/** @type {ReasonInterval} */ row) =>
        row.name && html`<a href=${here({ name: row.name })}>${displayName(kind, row.name)}</a>`,
      sort: (/** @type {ReasonInterval} */ row) => row.name,
    };
    const figures = [
      !isOfBreaks && figure(t.contacts.title, (/** @type {ReasonInterval} */ row) => row.contacts),
      figure(
        isOfBreaks ? t.figures.notReady : t.figures.talk,
        (/** @type {ReasonInterval} */ row) => row.time_ms,
        duration,
      ),
      figure(t.reports.share, (/** @type {ReasonInterval} */ row) => (amountOf(row) * 1e6) / whole, percent),
    ];
    /** @type {(title: string, first: (typeof reason)[], own: ReasonInterval[], about?: string) => unknown} */
    const part = (title, first, own, about) => {
      const largestFirst = own.toSorted((one, other) => amountOf(other) - amountOf(one));
      const id = (/** @type {ReasonInterval} */ row) => `${row.name}/${row.reason}`;
      return card(
        { title, about, isFlush: true },
        table({ label: title, columns: [...first, ...figures], rows: largestFirst, id, none: "" }),
      );
    };
    return html`
      ${isIncomplete && notice(t.common.incomplete, "warn")}
      ${old}
      ${part(subjectName(subject), [reason], [...totals.values()], isOfBreaks ? t.reports.ofBreaks : t.reports.ofOutcomes)}
      ${part(t.reports.byName(word(kind)), [named, reason], rows)}`;
  });
}

// Contacts: those who are there now, and the records of those who have ended.

import { useState } from "preact/hooks";
import { change, pages } from "../../lib/api.js";
import {
  action,
  button,
  checkbox,
  dateInput,
  dialogForm,
  field,
  input,
  openDialog,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { saveCsv, wholeSeconds } from "../../lib/files.js";
import { command, count, dateAndTime, daysAgo, duration, midnight, NONE, sortable, word } from "../../lib/format.js";
import { useReading } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { may, seesNumbers } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded, notice, page, panel, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { contactLink, LiveContacts } from "./live.js";
import { RecordingOf } from "./recording.js";
import { Recordings } from "./recordings.js";
import { Story } from "./story.js";

/** @import { ContactRecord } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Column } from "../../lib/table.js" */

const RECORDS_READ = 200;
const RECORDS_EXPORTED_MAX = 200_000;
const DIRECTIONS = ["incoming", "outgoing", "internal", "promised"];

/** @type {Column<ContactRecord>[]} */
const COLUMNS = [
  { title: t.contacts.contact, cell: (record) => contactLink(record.id) },
  { title: t.contacts.began, cell: (record) => dateAndTime(record.began_utc_ms) },
  { title: t.contacts.direction, cell: (record) => word(record.direction) },
  { title: t.contacts.caller, cell: (record) => record.caller || NONE },
  { title: t.queues.title, cell: (record) => record.queues.join(" → ") },
  { title: t.agents.title, cell: (record) => record.agents.join(" → ") || record.placed_by || NONE },
  figure(t.contacts.waited, (record) => record.waited_ms, duration),
  figure(t.contacts.talked, (record) => record.talked_ms || undefined, duration),
  {
    title: t.contacts.ended,
    cell: ({ result, end_reason }) => (result !== "answered" && t.results[result]) || word(end_reason),
  },
  { title: t.contacts.outcome, cell: (record) => record.outcome || NONE },
];

/**
 * Reads records until there are enough.
 * @param {Request<"Contacts.Search">} request
 * @param {number} most
 * @param {AbortSignal} [signal]
 */
async function search(request, most, signal) {
  const found = { records: /** @type {ContactRecord[]} */ ([]), isIncomplete: false };
  const hasMore = await pages(
    "Contacts.Search",
    { ...request, page_size: Math.min(most, 5_000) },
    (page) => {
      found.records.push(...page.records);
      found.isIncomplete ||= page.incomplete;
      return found.records.length < most;
    },
    signal,
  );
  return { ...found, hasMore };
}

/** @param {Request<"Contacts.Search">} request */
async function exportRecords(request) {
  const { records, hasMore, isIncomplete } = await search(request, RECORDS_EXPORTED_MAX);
  if (hasMore) throw new Error(t.common.tooManyRows(count(RECORDS_EXPORTED_MAX)));
  if (isIncomplete) throw new Error(t.common.incomplete);
  const head =
    "contact tenant began ended channel caller called site queues agents waited_s talked_s billable_s end outcome note direction result placed_by began_utc ended_utc";
  const rows = records.map((row) => [
    ...[
      row.id,
      row.tenant,
      sortable(row.began_utc_ms),
      sortable(row.ended_utc_ms),
      row.channel,
      row.caller,
      row.called,
      row.site,
    ],
    ...[
      row.queues.join(" > "),
      row.agents.join(" > "),
      wholeSeconds(row.waited_ms),
      wholeSeconds(row.talked_ms),
      row.billable_s,
    ],
    ...[row.end_reason, row.outcome, row.note, row.direction, row.result, row.placed_by],
    ...[row.began_utc_ms, row.ended_utc_ms].map((utcMs) => `${new Date(utcMs).toISOString().slice(0, 19)}Z`),
  ]);
  saveCsv("contacts.csv", [head.split(" "), ...rows]);
}

function Erase() {
  const [caller, setCaller] = useState("");
  const run = async () => {
    const reply = await change("Contacts.Erase", { caller, tenant: tenant() });
    if (reply.had_records === false) throw new Error(t.contacts.erasedNobody(reply.tenant));
    return t.contacts.erased(reply.lists);
  };
  return dialogForm(
    { submit: t.contacts.eraseNow, look: "danger", run },
    html`<p>${t.contacts.eraseAbout}</p>${field(t.contacts.caller, input(caller, setCaller, { required: true }))}`,
  );
}

const filterAsked = () => ({
  from: asked("from") || daysAgo(0),
  to: asked("to") || daysAgo(0),
  queue: asked("queue").trim(),
  agent: asked("agent").trim(),
  outcome: asked("outcome").trim(),
  direction: asked("direction"),
});

function Records() {
  // A caller's number stays out of the address, and so out of the browser's history.
  const [caller, setCaller] = useState("");
  const [isShown, setShown] = useState(false);
  const { from, to, ...names } = filterAsked();
  /** @type {Request<"Contacts.Search">} */
  const request = {
    ...names,
    tenant: tenant(),
    from_utc_ms: midnight(from),
    to_utc_ms: midnight(to, 1),
    caller: caller.trim(),
    caller_numbers: isShown ? "CALLER_NUMBERS_SHOWN" : "CALLER_NUMBERS_HIDDEN",
  };
  const found = useReading(request, (signal) => search(request, RECORDS_READ, signal), { afterMs: caller ? 800 : 200 });
  const list = loaded(
    found,
    ({ records, hasMore, isIncomplete }) => html`
    ${isIncomplete && notice(t.common.incomplete, "warn")}
    ${table({ label: t.contacts.records, columns: COLUMNS, rows: records, id: (record) => record.id, none: empty(t.contacts.noRecords), selected: asked("id") })}
    ${hasMore && html`<p class="more muted">${t.contacts.latestOnly(count(records.length))}</p>`}`,
  );
  return html`
    <div class="filters">
      ${field(
        t.common.from,
        dateInput(from, (from) => ask({ from })),
      )}
      ${field(
        t.common.to,
        dateInput(to, (to) => ask({ to })),
      )}
      ${field(
        t.common.queue,
        input(asked("queue"), (queue) => ask({ queue })),
      )}
      ${field(
        t.common.agent,
        input(asked("agent"), (agent) => ask({ agent })),
      )}
      ${field(
        t.contacts.outcome,
        input(asked("outcome"), (outcome) => ask({ outcome })),
      )}
      ${field(
        t.contacts.direction,
        select(names.direction, (direction) => ask({ direction }), optionsOf(DIRECTIONS, t.common.all, word)),
      )}
      ${seesNumbers() && field(t.contacts.caller, input(caller, setCaller))}
    </div>
    ${card(
      {
        title: t.contacts.records,
        isFlush: true,
        actions: html`${seesNumbers() && checkbox(t.contacts.showNumbers, isShown, setShown)}${action(t.common.exportCsv, () => exportRecords(request))}`,
      },
      list,
    )}`;
}

export function ContactsPage() {
  const [tab, id] = [asked("tab") || "live", asked("id")];
  const isRecordings = tab === "recordings";
  const { outcome, direction, ...filter } = filterAsked();
  const past = isRecordings
    ? command("recording list", filter)
    : command("contact search", { ...filter, outcome, direction });
  const same = tab === "live" ? command("contact list", { queue: asked("queue") }) : past;
  const live = html`
    <div class="filters">${field(
      t.common.queue,
      input(asked("queue"), (queue) => ask({ queue })),
    )}</div>
    ${card({ isFlush: true }, html`<${LiveContacts} queue=${asked("queue").trim()} selected=${id} />`)}`;
  return page(
    {
      title: t.contacts.title,
      command: id ? command(isRecordings ? "recording show" : "explain", { "": id }) : same,
      actions:
        may("Contacts.Erase") && button(t.contacts.erase, () => openDialog(t.contacts.erase, html`<${Erase} />`)),
    },
    html`
      ${tabs({ live: t.contacts.live, ended: t.contacts.records, recordings: t.recordings.title }, tab)}
      ${tab === "live" ? live : html`<${isRecordings ? Recordings : Records} />`}
      ${id && panel(id, "id", html`<${isRecordings ? RecordingOf : Story} id=${id} />`)}`,
  );
}

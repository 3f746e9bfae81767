// Who changed what, who read personal data, and who was refused.

import { pages } from "../../lib/api.js";
import { action, dateInput, field, input } from "../../lib/controls.js";
import { saveCsv } from "../../lib/files.js";
import { count, dateAndTime, daysAgo, midnight, NONE, sortable, word } from "../../lib/format.js";
import { useReading } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { table } from "../../lib/table.js";
import { badge, card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { AuditObject, AuditRecord } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const RECORDS_MAX = 20_000;
const OBJECTS_SHOWN = 3;

/** @param {AuditObject} object */
const changesOf = ({ fields }) =>
  fields
    .map(({ key, before, after }) => `${key}: ${before === undefined ? "" : `${before} → `}${after ?? NONE}`)
    .join(", ");

/** @param {AuditRecord} record */
const what = ({ outcome, reason, count: times, objects }) => html`
  ${outcome !== "done" && badge(`${word(outcome)}${times > 1 ? ` × ${times}` : ""}`, outcome === "refused" ? "warn" : "")} ${reason}
  ${objects.slice(0, OBJECTS_SHOWN).map((object) => html`<p class="clamp">${object.kind} <span class="strong">${object.name}</span> <span class="muted">${changesOf(object)}</span></p>`)}
  ${objects.length > OBJECTS_SHOWN && html`<p class="muted">${t.common.andMore(objects.length - OBJECTS_SHOWN)}</p>`}`;

/** @type {Column<AuditRecord>[]} */
const COLUMNS = [
  { title: t.access.time, cell: (record) => dateAndTime(record.utc_ms) },
  {
    title: t.access.author,
    cell: (record) => html`${record.author} <span class="muted">${record.author_tenant}</span>`,
  },
  { title: t.access.source, cell: (record) => record.source || NONE },
  { title: t.access.call, cell: (record) => record.call },
  { title: t.access.what, kind: "wide", cell: what },
];

/** @param {AuditRecord[]} records */
function save(records) {
  const rows = records.flatMap((record) => {
    const head = [
      sortable(record.utc_ms),
      record.author,
      record.source,
      record.call,
      record.tenant,
      record.outcome,
      record.reason,
    ];
    return record.objects.length === 0
      ? [head]
      : record.objects.map((object) => [...head, object.kind, object.name, object.action, changesOf(object)]);
  });
  saveCsv("audit.csv", ["time author source call tenant outcome reason kind name action changes".split(" "), ...rows]);
}

export function Audit() {
  const [from, to] = [asked("from") || daysAgo(0), asked("to") || daysAgo(0)];
  const request = {
    tenant: tenant(),
    from_utc_ms: midnight(from),
    to_utc_ms: midnight(to, 1),
    author: asked("author").trim(),
    object: asked("object").trim(),
  };
  const list = useReading(
    request,
    async (signal) => {
      const found = { records: /** @type {AuditRecord[]} */ ([]), isIncomplete: false };
      const hasMore = await pages(
        "Audit.List",
        request,
        (page) => {
          found.records.push(...page.records);
          found.isIncomplete ||= page.incomplete;
          return found.records.length < RECORDS_MAX;
        },
        signal,
      );
      return { ...found, hasMore };
    },
    { afterMs: 250 },
  );
  const whole = list.isCurrent && !list.data?.hasMore && list.data?.records;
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
        t.access.author,
        input(asked("author"), (author) => ask({ author })),
      )}
      ${field(
        t.access.object,
        input(asked("object"), (object) => ask({ object }), { placeholder: "queue/sales" }),
      )}
    </div>
    ${card(
      {
        title: t.access.audit,
        isFlush: true,
        actions: action(t.common.exportCsv, async () => whole && save(whole), "", { disabled: !whole }),
      },
      loaded(
        list,
        ({ records, hasMore, isIncomplete }) => html`
      ${isIncomplete && notice(t.common.incomplete, "warn")}
      ${hasMore && notice(t.access.oldestOnly(count(records.length)), "warn")}
      ${table({ label: t.access.audit, columns: COLUMNS, rows: records.toReversed(), id: (record) => record.id, none: empty(t.common.nothingFits) })}`,
      ),
    )}`;
}

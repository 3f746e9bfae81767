// What a forecast goes by besides the figures: imports, marks and settings.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import {
  button,
  confirmed,
  dateInput,
  dialogForm,
  field,
  form,
  input,
  openDialog,
  select,
} from "../../lib/controls.js";
import { count, daysAgo } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { picker } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, facts, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { clockOf } from "./asking.js";
import { ImportForm, zoneInput } from "./importing.js";

/** @import { PlanningImport, PlanningMark, PlanningOverview } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

export const useOverview = () => useCall("Planning.Get", { tenant: tenant(), consistency: "CONSISTENCY_LINEARIZABLE" });

/**
 * @param {number} id
 * @param {string} name
 */
const removal = (id, name) =>
  confirmed(
    t.common.remove,
    {
      title: t.common.removeThis(name),
      about: t.planning.removeAbout,
      run: () => change("Planning.Remove", { id, tenant: tenant() }),
    },
    "small danger",
  );

/**
 * @param {PlanningOverview} overview
 * @param {"history" | "shifts"} kind
 */
export function imports({ imports: all, time_zone }, kind) {
  const [clock, isHistory] = [clockOf(time_zone), kind === "history"];
  /** @type {(Column<PlanningImport> | false)[]} */
  const columns = [
    { title: t.planning.file, kind: "wide", cell: (row) => row.file },
    isHistory && { title: t.common.queue, cell: (row) => queueName(row.queue) },
    { title: t.common.from, cell: (row) => clock.date(row.from_utc_ms) },
    { title: t.common.to, cell: (row) => clock.date(row.to_utc_ms - 1) },
    figure(isHistory ? t.planning.offered : (t.planning.tabs.shifts ?? ""), (row) => row.count),
    may("Planning.Remove") && { title: t.common.actions, kind: "actions", cell: (row) => removal(row.id, row.file) },
  ];
  const [title, verb] = isHistory
    ? [t.planning.history, t.planning.importHistory]
    : [t.planning.rosters, t.planning.importShifts];
  const open = () => openDialog(verb, html`<${ImportForm} kind=${kind} zone=${time_zone} />`);
  const rows = all.filter((row) => (row.queue !== "") === isHistory).reverse();
  const none = empty(t.planning.noImports, isHistory ? t.planning.historyHint : t.planning.shiftsHint);
  return card(
    { title, actions: may("Planning.ImportHistory") && button(verb, open, isHistory ? "primary" : ""), isFlush: true },
    table({ label: title, columns, rows, id: (row) => `${row.id}`, none }),
  );
}

function MarkForm() {
  const tomorrow = daysAgo(-1);
  const [typed, setTyped] = useState({
    effect: "holiday",
    from: tomorrow,
    to: "",
    hours: "",
    queue: "",
    note: "",
    amount: "20",
  });
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const { effect } = typed;
  const mark = { ...typed, amount: Number(typed.amount), hours: effect === "holiday" ? "" : typed.hours };
  const hasAmount = effect === "percent" || effect === "contacts";
  return dialogForm(
    { submit: t.common.save, run: () => change("Planning.PutMark", { mark, tenant: tenant() }) },
    html`
      <div class="filters narrow">
        ${field(t.planning.effect, select(effect, set("effect"), Object.entries(t.planning.effects)))}
        ${hasAmount && field(effect === "percent" ? t.planning.percent : t.planning.contactsADay, input(typed.amount, set("amount"), { type: "number", required: true }))}
      </div>
      <div class="filters narrow">
        ${field(t.common.from, dateInput(typed.from, set("from")))}${field(t.common.to, dateInput(typed.to, set("to")))}
        ${effect !== "holiday" && field(t.planning.hours, input(typed.hours, set("hours"), { placeholder: "09:00-13:00" }))}
      </div>
      <div class="filters narrow">
        ${field(t.common.queue, picker("queue", typed.queue, set("queue"), { placeholder: t.common.all }))}
        ${field(t.planning.note, input(typed.note, set("note")))}
      </div>`,
  );
}

/** @param {PlanningOverview} overview */
function marks({ marks: all }) {
  const day = (/** @type {string} */ date) => clockOf("UTC").date(Date.parse(date));
  const effect = (/** @type {PlanningMark} */ { effect: own, amount }) =>
    own === "percent"
      ? `${amount > 0 ? "+" : ""}${t.units.percent(amount)}`
      : own === "contacts"
        ? `${t.planning.contactsADay}: +${count(amount)}`
        : t.planning.effects[own];
  /** @type {(Column<PlanningMark> | false)[]} */
  const columns = [
    {
      title: t.planning.day,
      cell: ({ from, to, hours }) => `${[...new Set([from, to])].map(day).join(" – ")} ${hours}`,
    },
    { title: t.planning.effect, cell: effect },
    { title: t.common.queue, cell: (row) => queueName(row.queue) || t.common.all },
    { title: t.planning.note, kind: "wide", cell: (row) => row.note },
    may("Planning.Remove") && {
      title: t.common.actions,
      kind: "actions",
      cell: (row) => removal(row.id, day(row.from)),
    },
  ];
  const add = button(t.planning.mark, () => openDialog(t.planning.mark, html`<${MarkForm} />`));
  const rows = all.toSorted((one, other) => other.from.localeCompare(one.from));
  return card(
    { title: t.planning.marks, actions: may("Planning.PutMark") && add, isFlush: true },
    table({
      label: t.planning.marks,
      columns,
      rows,
      id: (row) => `${row.id}`,
      none: empty(t.planning.noMarks, t.planning.marksAbout),
    }),
  );
}

/** @param {{ overview: PlanningOverview }} props */
function Settings({ overview }) {
  const [zone, setZone] = useState(overview.time_zone);
  const [absence, setAbsence] = useState(`${overview.absence_percent}`);
  const [grace, setGrace] = useState(`${overview.grace_ms / 60_000}`);
  const run = async () => {
    const request = {
      time_zone: zone || undefined,
      absence_percent: Number(absence),
      grace_ms: Number(grace) * 60_000,
    };
    await change("Planning.Set", { ...request, tenant: tenant() });
    return t.planning.saved;
  };
  const fields = html`<div class="filters">
    ${field(t.planning.zone, zoneInput(zone, setZone, "UTC"))}
    ${field(t.planning.absence, input(absence, setAbsence, { type: "number", min: 0, max: 90 }))}
    ${field(t.planning.grace, input(grace, setGrace, { type: "number", min: 0, max: 60 }))}
  </div>`;
  const shown = facts([
    [t.planning.zone, zone || "UTC"],
    [t.planning.absence, absence],
    [t.planning.grace, grace],
  ]);
  return card(
    { title: t.planning.settings, about: t.planning.settingsAbout },
    may("Planning.Set") ? form({ submit: t.common.save, run, look: "" }, fields) : shown,
  );
}

export const History = () =>
  loaded(
    useOverview(),
    (overview) =>
      html`${imports(overview, "history")}${marks(overview)}<${Settings} key=${overview.time_zone} overview=${overview} />`,
  );

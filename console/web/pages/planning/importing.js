// The dialog that imports a file of history or of shifts.

import { h } from "preact";
import { useState } from "preact/hooks";
import { forPeople, sentence } from "../../lib/advice.js";
import { asPairs } from "../../lib/answers.js";
import { call, change } from "../../lib/api.js";
import { cancel, checkbox, closeDialog, field, form, input, select } from "../../lib/controls.js";
import { count, OWN_ZONE } from "../../lib/format.js";
import { datesField, howToRead, Plan, usePlan } from "../../lib/import-plan.js";
import { picker } from "../../lib/pickers.js";
import { tenant } from "../../lib/route.js";
import { useTableFile } from "../../lib/table-file.js";
import { html, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { amount, clockOf, noteList } from "./asking.js";

/** @import { ImportReply } from "../../../api" */

const HOUR_MS = 3_600_000;
const CALLS = /** @type {const} */ ({
  history: { plan: "Planning.PlanHistory", real: "Planning.ImportHistory" },
  shifts: { plan: "Planning.PlanShifts", real: "Planning.ImportShifts" },
  addedShifts: { plan: "Planning.PlanAddedShifts", real: "Planning.AddShifts" },
});
const WORDS = {
  history: { roles: t.planning.historyRoles, meanings: {} },
  shifts: { roles: t.planning.shiftRoles, meanings: t.planning.meanings, valuesTitle: t.planning.valuesRead },
};

/**
 * @param {string} value
 * @param {(value: string) => void} set
 * @param {string} [placeholder]
 */
export const zoneInput = (value, set, placeholder = "") => html`
  ${input(value, set, { list: "zones", name: "time_zone", placeholder })}
  <datalist id="zones">${Intl.supportedValuesOf("timeZone").map((zone) => html`<option value=${zone} />`)}</datalist>`;

/** @param {string} note */
const told = (note) => sentence(forPeople(note));

/**
 * @param {ImportReply} plan
 * @param {"history" | "shifts"} kind
 */
function summaryOf({ import: planned, time_zone, added_ms, removed_ms, notes }, kind) {
  const { date } = clockOf(time_zone);
  const days = new Set(planned && [date(planned.from_utc_ms), date(planned.to_utc_ms - 1)]);
  const span = `${[...days].join(" – ")} (${time_zone})`;
  const would = (kind === "history" ? t.planning.wouldImportContacts : t.planning.wouldImportShifts)(
    count(planned?.count),
  );
  return html`
    ${verdict(would, removed_ms > 0 ? "warn" : "good", span)}
    ${kind === "shifts" && html`<p>${t.planning.hoursChanged(amount(added_ms / HOUR_MS), amount(removed_ms / HOUR_MS))}</p>`}
    ${noteList(notes)}`;
}

/** @param {{ kind: "history" | "shifts", zone: string }} props */
export function ImportForm({ kind, zone }) {
  const isHistory = kind === "history";
  const hint = isHistory ? t.planning.historyHint : t.planning.shiftsHint;
  const file = useTableFile({ kind, label: t.planning.file, hint, tooLarge: t.planning.fileTooLarge });
  const { answers, answer } = file;
  const [typed, setTyped] = useState({ queue: "", named: "", agent: "" });
  const [adds, setAdds] = useState(false);
  const [skip_unknown, setSkips] = useState(false);
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const { planned, review, drop } = usePlan(file, async (fields, file_name) => {
    const body = {
      ...fields,
      ...typed,
      file_name,
      skip_unknown,
      dates: answers.dates,
      time_zone: answers.time_zone,
      handling_unit: answers.handling_unit,
      columns: asPairs(answers.columns),
      values: asPairs(answers.values),
      own_time_zone: OWN_ZONE,
      tenant: tenant(),
    };
    const { plan, real } = isHistory ? CALLS.history : adds ? CALLS.addedShifts : CALLS.shifts;
    return { request: { body, real }, plan: await call(plan, body) };
  });
  const run = async () => {
    if (!planned) return undefined;
    // The plan has shown what is removed, so the button is the answer.
    const reply = await change(planned.request.real, { ...planned.request.body, yes: true });
    closeDialog();
    file.remember();
    const done = (isHistory ? t.planning.importedContacts : t.planning.importedShifts)(count(reply.import?.count));
    return [done, ...reply.notes.filter((note) => !planned.plan.notes.includes(note)).map(told)].join(" ");
  };

  const ofHistory = html`<div class="form">
    ${field(t.common.queue, picker("queue", typed.queue, set("queue"), { required: true }))}
    ${field(t.planning.named, input(typed.named, set("named"), { name: "named" }))}
  </div>`;
  const ofShifts = html`
    ${field(t.planning.onlyAgent, picker("agent", typed.agent, set("agent"), { name: "agent" }))}
    <div>
      ${checkbox(t.planning.skipUnknown, skip_unknown, setSkips, { name: "skip_unknown" })}
      ${checkbox(t.planning.addShifts, adds, setAdds)}
    </div>`;
  const unit = select(
    answers.handling_unit,
    (handling_unit) => answer({ handling_unit }),
    Object.entries(t.planning.handlingUnits),
    { name: "handling_unit" },
  );
  const own = html`
    ${field(
      t.planning.zone,
      zoneInput(answers.time_zone, (time_zone) => answer({ time_zone }), zone || OWN_ZONE),
    )}
    ${isHistory && field(t.planning.handlingUnit, unit)}
    ${datesField(file)}`;
  const words = WORDS[kind];
  const findings = planned?.plan.findings ?? [];
  const remarks =
    findings.length > 0 &&
    html`<div class="remarks"><ul>${findings.map((text) => html`<li>${told(text)}</li>`)}</ul></div>`;
  // The form is only hidden, because a field that is drawn anew has lost its file.
  return html`
    <div hidden=${!!planned}>
      ${form(
        { submit: t.files.review, run: review, beside: cancel() },
        html`${file.fields}${isHistory ? ofHistory : ofShifts}${howToRead(file, words, own)}`,
      )}
    </div>
    ${planned && h(Plan, { file, words, planned, summary: summaryOf(planned.plan, kind), remarks, review, run, back: drop })}`;
}

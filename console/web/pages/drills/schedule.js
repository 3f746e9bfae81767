// The dialog that makes a drill run by itself, within the hours of a calendar.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { dialogForm, field, input, optionsOf, select } from "../../lib/controls.js";
import { useCall } from "../../lib/reading.js";
import { address } from "../../lib/route.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { DrillKind } from "../../../api" */

const DAY_MS = 86_400_000;

/** @param {{ kinds: DrillKind[], taken: string[] }} props */
export function ScheduleForm({ kinds, taken }) {
  const [typed, setTyped] = useState({ name: "", kind: "site-loss", calendar: "", days: "7" });
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const calendars = useCall("Calendars.List", {}).data?.calendars.map(({ name }) => name) ?? [];
  const run = async () => {
    const { kind, calendar, days } = typed;
    const name = typed.name.trim();
    if (taken.includes(name)) throw new Error(t.configuration.exists(name));
    await change("Drills.PutSchedule", { name, steps: [{ kind }], calendar, every_ms: Number(days) * DAY_MS });
  };
  const making = html`${t.drills.calendarHint} <a href=${address("configuration", { tenant: "", kind: "calendar" })}>${t.hours.title}</a>`;
  return dialogForm(
    { submit: t.common.save, run },
    html`
      ${field(t.common.name, input(typed.name, set("name"), { required: true }))}
      ${field(t.drills.drill, select(typed.kind, set("kind"), optionsOf(kinds.map(({ name }) => name))), kinds.find(({ name }) => name === typed.kind)?.about)}
      ${field(t.rebalance.calendar, select(typed.calendar, set("calendar"), optionsOf(calendars, t.common.choose), { required: true }), making)}
      ${field(t.drills.everyDays, input(typed.days, set("days"), { type: "number", min: 1, required: true }))}`,
  );
}

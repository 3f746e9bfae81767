// Plans that were applied, with their progress, and those that go by a calendar.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { bar } from "../../lib/charts.js";
import { action, confirmed, dialogForm, field, input, optionsOf, select } from "../../lib/controls.js";
import { dateAndTime, duration, NONE, word } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { table } from "../../lib/table.js";
import { badge, card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Plan, PlanStatusReply, Schedule } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Reading } from "../../lib/reading.js" */
/** @import { Column } from "../../lib/table.js" */

/** @param {Plan} plan */
async function undo(plan) {
  const { left_sites, left_agents } = await change("Rebalance.Undo", { plan: plan.id, tenant: tenant() });
  return t.rebalance.undone([...left_sites, ...left_agents]);
}

/** @type {Column<Plan>[]} */
const PLANS = [
  { title: t.rebalance.began, cell: (plan) => t.common.ago(duration(plan.began_ago_ms)) },
  { title: t.common.state, cell: (plan) => badge(word(plan.state), plan.state.endsWith("ing") ? "accent" : "") },
  {
    title: t.rebalance.steps,
    cell: (plan) =>
      html`<p class="meter">${bar(plan.taken, plan.steps, "accent")}${t.rebalance.progress(plan.taken, plan.steps, plan.next_in_ms === undefined ? "" : duration(plan.next_in_ms))}</p>`,
  },
  {
    title: t.rebalance.changes,
    kind: "wide",
    cell: (plan) =>
      [
        ...plan.weights.map(({ site, from, to }) => `${site} ${from} → ${to}`),
        ...plan.agents.map(t.rebalance.move),
      ].join(", "),
  },
  {
    title: t.common.actions,
    kind: "actions",
    cell: (plan) => plan.state.startsWith("appl") && action(t.rebalance.undo, () => undo(plan), "small"),
  },
];

/** @param {Reading<PlanStatusReply>} status */
export const plansCard = (status) =>
  card(
    { title: t.rebalance.plans, isFlush: true },
    loaded(status, ({ plans }) =>
      table({
        label: t.rebalance.plans,
        columns: PLANS,
        rows: plans,
        id: (plan) => `${plan.id}`,
        none: empty(t.rebalance.noPlans),
      }),
    ),
  );

/** @type {Column<Schedule>[]} */
const SCHEDULES = [
  { title: t.common.name, cell: (row) => html`<span class="strong">${row.name}</span>` },
  { title: t.rebalance.calendar, cell: (row) => row.calendar },
  {
    title: t.common.state,
    cell: (row) => (row.obstacle ? badge(t.rebalance.waitsBecause(row.obstacle), "warn") : badge(word(row.state))),
  },
  { title: t.rebalance.nextTurn, cell: (row) => (row.next_turn_utc_ms ? dateAndTime(row.next_turn_utc_ms) : NONE) },
  {
    title: t.rebalance.changes,
    kind: "wide",
    cell: ({ plan }) =>
      [
        ...Object.entries(plan?.weights ?? {}).map(([site, weight]) => `${site} → ${weight}`),
        ...(plan?.agents ?? []).map(t.rebalance.move),
      ].join(", "),
  },
  {
    title: t.common.actions,
    kind: "actions",
    cell: ({ name }) =>
      confirmed(
        t.common.remove,
        {
          title: t.common.removeThis(name),
          about: t.rebalance.unscheduleAbout,
          run: () => change("Rebalance.RemoveSchedule", { name }),
        },
        "small danger",
      ),
  },
];

/** @param {Reading<PlanStatusReply>} status */
export function schedulesCard({ data }) {
  const rows = data?.schedules ?? [];
  return (
    rows.length > 0 &&
    card(
      { title: t.rebalance.schedules, isFlush: true },
      table({ label: t.rebalance.schedules, columns: SCHEDULES, rows, id: (row) => row.name, none: "" }),
    )
  );
}

/** @param {{ plan: Request<"Rebalance.Apply">, saved: () => void }} props */
export function ScheduleForm({ plan, saved }) {
  const [name, setName] = useState("");
  const [calendar, setCalendar] = useState("");
  const calendars = useCall("Calendars.List", { tenant: tenant() }).data?.calendars.map((row) => row.name);
  const run = async () => {
    await change("Rebalance.PutSchedule", { name: name.trim(), calendar, plan, tenant: tenant() });
    saved();
    return t.rebalance.scheduled;
  };
  return dialogForm(
    { submit: t.rebalance.scheduleNow, run },
    html`
      <p>${t.rebalance.scheduleAbout}</p>
      ${calendars?.length === 0 && notice(html`${t.rebalance.noCalendar} <a href=${address("configuration", { kind: "calendar" })}>${t.configuration.title}</a>`)}
      ${field(t.common.name, input(name, setName, { required: true }))}
      ${field(t.rebalance.calendar, select(calendar, setCalendar, optionsOf(calendars ?? [], t.common.choose), { required: true }))}`,
  );
}

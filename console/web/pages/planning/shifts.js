// Shift patterns, how many people each would need, and imported shifts.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { button, confirmed, dateInput, dialogForm, field, input, openDialog } from "../../lib/controls.js";
import { count, OWN_ZONE } from "../../lib/format.js";
import { agentName } from "../../lib/names.js";
import { nameFrom } from "../../lib/naming.js";
import { several, useNames } from "../../lib/pickers.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { amount, useWork } from "./asking.js";
import { imports, useOverview } from "./history.js";
import { zoneInput } from "./importing.js";

/** @import { PlanningOverview, ShiftPattern } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const NAMES_SHOWN = 4;

/** @param {{ pattern?: ShiftPattern, zone: string }} props */
function PatternForm({ pattern, zone }) {
  const [typed, setTyped] = useState({
    name: pattern?.name ?? "",
    hours: pattern?.hours ?? "mon-fri 08:00-16:00",
    time_zone: pattern?.time_zone ?? "",
    agents: pattern?.agents.join(", ") ?? "",
    from: "",
  });
  const [queues, setQueues] = useState(pattern?.queues ?? []);
  const [staff, setStaff] = useState(/** @type {Record<string, number | string>} */ ({ ...pattern?.staff }));
  const [otherSite, setOtherSite] = useState("");
  // Somebody who is limited to a tenant cannot list the sites, and types one.
  const listed = useNames("site");
  const sites = [...new Set([...(listed ?? []), ...Object.keys(staff)])];
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const people = Object.fromEntries(Object.entries(staff).map(([site, own]) => [site, Number(own)]));
  const hasStaff = Object.values(people).some((own) => own > 0);
  const run = () =>
    change("Planning.PutPattern", {
      pattern: {
        ...typed,
        name: pattern?.name ?? nameFrom(typed.name),
        agents: typed.agents.split(/[\s,;]+/).filter(Boolean),
        staff: people,
        queues: hasStaff ? queues : [],
      },
      own_time_zone: OWN_ZONE,
      tenant: tenant(),
    });
  const ofSite = (/** @type {string} */ site) =>
    field(
      site,
      input(`${staff[site] ?? ""}`, (own) => setStaff({ ...staff, [site]: own }), { type: "number", min: 0 }),
    );
  const addSite = () => {
    setStaff({ ...staff, ...(otherSite.trim() && { [otherSite.trim()]: 1 }) });
    setOtherSite("");
  };
  return dialogForm(
    { submit: t.common.save, run },
    html`
      <div class="filters narrow">
        ${!pattern && field(t.common.name, input(typed.name, set("name"), { required: true }))}
        ${field(t.planning.holdsFrom, dateInput(typed.from, set("from")))}
        ${field(t.planning.zone, zoneInput(typed.time_zone, set("time_zone"), zone || OWN_ZONE))}
      </div>
      ${field(t.planning.hours, input(typed.hours, set("hours"), { required: true }), t.planning.hoursHint)}
      ${field(t.planning.agents, input(typed.agents, set("agents")), t.planning.agentsHint)}
      <fieldset><legend>${t.planning.staff}</legend><div class="filters narrow">
        ${sites.map(ofSite)}
        ${!may("Sites.List") && html`${field(t.common.site, input(otherSite, setOtherSite))}${button(t.common.add, addSite)}`}
      </div></fieldset>
      ${hasStaff && several("queue", t.planning.staffQueues, queues, setQueues)}`,
  );
}

/** @param {ShiftPattern} pattern */
function peopleOf({ agents, staff }) {
  const named = agents.slice(0, NAMES_SHOWN).map(agentName).join(", ");
  const others = agents.length > NAMES_SHOWN ? ` ${t.common.andMore(agents.length - NAMES_SHOWN)}` : "";
  const nameless = Object.entries(staff).map(([site, people]) => t.planning.agentsAt(count(people), site));
  return [named + others, ...nameless].filter(Boolean).join(", ");
}

/** @param {{ overview: PlanningOverview }} props */
function Patterns({ overview: { patterns, time_zone: zone } }) {
  const [suggests, setSuggests] = useState(false);
  const week = useWork("Planning.Staffing", suggests ? { days: 7, need_only: true, tenant: tenant() } : null);
  const suggested = (/** @type {ShiftPattern} */ { name }) => week.data?.suggestion.find((row) => row.name === name);
  const edit = (/** @type {ShiftPattern} */ pattern) => html`
    ${button(t.common.edit, () => openDialog(pattern.name, html`<${PatternForm} pattern=${pattern} zone=${zone} />`), "small")}
    ${confirmed(t.planning.end, { title: `${t.planning.end}: ${pattern.name}`, about: t.planning.endAbout, run: () => change("Planning.EndPattern", { name: pattern.name, tenant: tenant() }) }, "small danger")}`;
  /** @type {(Column<ShiftPattern> | false)[]} */
  const columns = [
    { title: t.common.name, cell: (row) => row.name },
    {
      title: t.planning.hours,
      cell: (row) => (row.time_zone === zone ? row.hours : `${row.hours} (${row.time_zone})`),
    },
    { title: t.planning.agents, kind: "wide", cell: peopleOf },
    { title: t.planning.holdsFrom, cell: (row) => [row.from, row.until].filter(Boolean).join(" – ") },
    suggests && figure(t.planning.people, (row) => suggested(row)?.people),
    suggests && figure(t.planning.suggested, (row) => suggested(row)?.suggested),
    may("Planning.PutPattern") && { title: t.common.actions, kind: "actions", cell: edit },
  ];
  const add = () => openDialog(t.planning.addPattern, html`<${PatternForm} zone=${zone} />`);
  const actions = html`
    ${patterns.length > 0 && !suggests && button(t.planning.suggest, () => setSuggests(true))}
    ${may("Planning.PutPattern") && button(t.planning.addPattern, add, "primary")}`;
  const none = empty(t.planning.noPatterns, t.planning.patternsAbout);
  const unreached = week.data?.unreached_hours ?? 0;
  return html`
    ${week.failure && notice(week.failure.message, "warn")}
    ${unreached > 0 && notice(t.planning.unreached(amount(unreached)), "warn")}
    ${card(
      { title: t.planning.patterns, about: suggests ? t.planning.suggestAbout : "", actions, isFlush: true },
      table({ label: t.planning.patterns, columns, rows: patterns, id: (row) => `${row.name} ${row.from}`, none }),
    )}`;
}

export const Shifts = () =>
  loaded(useOverview(), (overview) => html`<${Patterns} overview=${overview} />${imports(overview, "shifts")}`);

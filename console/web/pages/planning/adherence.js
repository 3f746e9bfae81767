// Who is missing now, and how agents have kept their shifts.

import { button, dateInput, field } from "../../lib/controls.js";
import { saveCsv, wholeSeconds } from "../../lib/files.js";
import { daysAgo, duration, reasonWords } from "../../lib/format.js";
import { agentName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { figure, table } from "../../lib/table.js";
import { chosenTeam } from "../../lib/teams.js";
import { badge, card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { clockOf, level, noteList, useWork } from "./asking.js";

/** @import { AdherenceNowReply, AgentAdherence, AgentOnShift } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */
/** @import { Tone } from "../../lib/ui.js" */

const DAY_MS = 86_400_000;

/** @type {Record<string, Tone>} */
const TONES = { absent: "bad", "not-ready": "warn", working: "good" };

/** @param {AdherenceNowReply} reply */
function now({ agents, time_zone }) {
  const { time } = clockOf(time_zone);
  /** @type {Column<AgentOnShift>[]} */
  const columns = [
    { title: t.common.agent, cell: (row) => agentName(row.agent) },
    { title: t.common.site, cell: (row) => row.site },
    {
      title: t.planning.shift,
      cell: (row) => row.from_utc_ms > 0 && `${time(row.from_utc_ms)}–${time(row.to_utc_ms)}`,
    },
    {
      title: t.common.state,
      kind: "wide",
      cell: ({ state, reason }) =>
        html`${badge(t.planning.states[state] ?? state, TONES[state])} ${reasonWords(reason)}`,
    },
  ];
  return table({
    label: t.planning.now,
    columns,
    rows: agents,
    id: (row) => row.agent,
    none: empty(t.planning.nobodyNow),
  });
}

/** @param {AgentAdherence[]} agents */
function save(agents) {
  const row = (/** @type {AgentAdherence} */ own) => {
    const [scheduled, kept, excused, unplanned] = [own.scheduled_ms, own.kept_ms, own.excused_ms, own.unplanned_ms].map(
      wholeSeconds,
    );
    return [own.agent, own.site, scheduled, kept, own.adherence_percent, excused, unplanned];
  };
  const head = "agent site scheduled_s kept_s adherence_percent excused_s unplanned_s";
  saveCsv("adherence.csv", [head.split(" "), ...agents.map(row)]);
}

export function Adherence() {
  const whose = { team: chosenTeam(), tenant: tenant() };
  const [from, to] = [asked("from") || daysAgo(0), asked("to") || daysAgo(0)];
  const days = Math.max(1, Math.round((Date.parse(to) - Date.parse(from)) / DAY_MS) + 1) || 1;
  const report = useWork("Planning.Adherence", { ...whose, from, days });
  /** @type {Column<AgentAdherence>[]} */
  const columns = [
    { title: t.common.agent, cell: (row) => agentName(row.agent), sort: (row) => agentName(row.agent) },
    figure(t.planning.scheduled, (row) => row.scheduled_ms, duration),
    figure(t.planning.tabs.adherence ?? "", (row) => row.adherence_percent, level),
    {
      ...figure(t.planning.states.excused ?? "", (/** @type {AgentAdherence} */ row) => row.excused_ms, duration),
      about: t.planning.excusedAbout,
    },
    figure(t.planning.states.unplanned ?? "", (row) => row.unplanned_ms, duration),
  ];
  const actions = html`
    ${field(
      t.common.from,
      dateInput(from, (day) => ask({ from: day })),
    )}
    ${field(
      t.common.to,
      dateInput(to, (day) => ask({ to: day })),
    )}
    ${report.data && button(t.common.exportCsv, () => save(report.data?.agents ?? []))}`;
  const none = empty(t.planning.noShifts);
  return html`
    ${card({ title: t.planning.now, isFlush: true }, loaded(useCall("Planning.AdherenceNow", whose, { everyMs: 10_000 }), now))}
    <div class="filters">${actions}</div>
    ${noteList(report.data?.notes ?? [])}
    ${card(
      { title: t.planning.kept, about: t.planning.excusedAbout, isFlush: true },
      loaded(report, ({ agents }) =>
        table({ label: t.planning.kept, columns, rows: agents, id: (row) => row.agent, none }),
      ),
    )}`;
}

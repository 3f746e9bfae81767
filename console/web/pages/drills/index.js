// Drills: whether the loss of each site would be survived, the drill that runs, and those that have run.

import { h } from "preact";
import { forPeople } from "../../lib/advice.js";
import { call, change } from "../../lib/api.js";
import { action, button, confirmed, openDialog } from "../../lib/controls.js";
import { saveFile } from "../../lib/files.js";
import { count, dateAndTime, duration, word } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { may, personOf } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, card, empty, html, loaded, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { ClusterPicture } from "../cluster-picture.js";
import { latestDrill, toneOf } from "./latest.js";
import { RunForm } from "./run.js";
import { ScheduleForm } from "./schedule.js";

/** @import { Drill, DrillKind, DrillSchedule, ListDrillsReply, ReadinessReply, SiteReadiness } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

/** @param {SiteReadiness} site @param {SiteReadiness | undefined} waits */
const siteCard = ({ site, survived, checks }, waits) =>
  card(
    {
      title: t.drills.lossOf(site),
      actions: badge(survived ? t.drills.survived : t.drills.notSurvived, survived ? "good" : "bad"),
    },
    html`
      <dl class="checks">
        ${checks.map(({ topic, holds, text }) => html`<dt>${holds ? word(topic) : badge(word(topic), "bad")}</dt><dd>${text}</dd>`)}
        ${waits?.wait_ms !== undefined && html`<dt>${t.drills.waits}</dt><dd>${t.drills.wouldWait(duration(waits.wait_without_ms), duration(waits.wait_ms))}</dd>`}
      </dl>`,
  );

/** @param {ReadinessReply} readiness @param {ReadinessReply | undefined} forecast */
const readinessCards = ({ sites, warnings }, forecast) => html`
  ${warnings.map((text) => notice(forPeople(text), "bad"))}
  <div class="sites">${sites.map((site) =>
    siteCard(
      site,
      forecast?.sites.find((it) => it.site === site.site),
    ),
  )}</div>`;

/** @param {DrillKind[]} kinds @param {string} kind */
const ask = (kinds, kind) => openDialog(t.drills.run, h(RunForm, { kinds, first: kind }));

/** @param {DrillKind[]} kinds @returns {(Column<DrillKind> | false)[]} */
const kindColumns = (kinds) => [
  { title: t.drills.drill, cell: ({ name }) => html`<span class="strong">${name}</span>` },
  { title: t.drills.whatHappens, kind: "wide", cell: ({ about }) => about },
  {
    title: t.drills.lastPass,
    cell: ({ last_passes: [pass] }) =>
      pass
        ? [dateAndTime(pass.utc_ms), pass.site].filter(Boolean).join(", ")
        : html`<span class="muted">${t.drills.never}</span>`,
  },
  may("Drills.Run") && {
    title: t.common.actions,
    kind: "actions",
    cell: ({ name }) =>
      button(t.drills.runThis, () => ask(kinds, name), "small", { "aria-label": `${t.drills.runThis} ${name}` }),
  },
];

/** @param {number} id @param {"html" | "json"} form */
async function saveReport(id, form) {
  saveFile(
    `drill-${id}.${form}`,
    [(await call("Drills.Report", { id }))[form]],
    form === "html" ? "text/html" : "application/json",
  );
}

/** @type {Column<Drill>[]} */
const RUNS = [
  { title: t.drills.number, cell: ({ id }) => count(id) },
  { title: t.drills.began, cell: (drill) => dateAndTime(drill.began_utc_ms) },
  { title: t.drills.steps, kind: "wide", cell: ({ steps }) => steps.join(", ") },
  { title: t.drills.startedBy, cell: (drill) => personOf(drill.started_by) },
  {
    title: t.drills.verdict,
    cell: ({ verdict }) => badge(verdict ? word(verdict) : t.drills.running, toneOf(verdict)),
  },
  {
    title: t.drills.report,
    kind: "actions",
    cell: ({ id, verdict }) =>
      verdict &&
      html`${action(t.drills.report, () => saveReport(id, "html"), "small")} ${action(t.drills.data, () => saveReport(id, "json"), "small")}`,
  },
];

/** @returns {(Column<DrillSchedule> | false)[]} */
const scheduleColumns = () => [
  { title: t.common.name, cell: ({ name }) => html`<span class="strong">${name}</span>` },
  { title: t.drills.steps, kind: "wide", cell: ({ steps }) => steps.join(", ") },
  { title: t.rebalance.calendar, cell: (row) => row.calendar },
  {
    title: t.drills.next,
    cell: (row) => (row.next_utc_ms ? dateAndTime(row.next_utc_ms) : badge(row.obstacle, "warn")),
  },
  may("Drills.RemoveSchedule") && {
    title: t.common.actions,
    kind: "actions",
    cell: ({ name }) =>
      confirmed(
        t.common.remove,
        {
          title: t.common.removeThis(name),
          about: t.drills.unscheduleAbout,
          run: () => change("Drills.RemoveSchedule", { name }),
        },
        "small danger",
      ),
  },
];

/** @param {ListDrillsReply} list */
const listCards = ({ kinds, drills, schedules, test_calls, encrypted }) => html`
  ${card(
    {
      title: t.drills.title,
      about: `${test_calls?.on ? t.drills.testCallsOn : t.drills.testCallsOff} ${encrypted ? t.drills.areEncrypted : t.drills.areInClear}`,
      actions:
        may("Drills.SetEncryption") &&
        action(
          encrypted ? t.drills.stopEncrypting : t.drills.encrypt,
          () => change("Drills.SetEncryption", { on: !encrypted }),
          "small",
        ),
      isFlush: true,
    },
    table({ label: t.drills.title, columns: kindColumns(kinds), rows: kinds, id: ({ name }) => name, none: "" }),
  )}
  ${
    schedules.length > 0 &&
    card(
      { title: t.rebalance.schedules, isFlush: true },
      table({
        label: t.rebalance.schedules,
        columns: scheduleColumns(),
        rows: schedules,
        id: ({ name }) => name,
        none: "",
      }),
    )
  }
  ${card(
    { title: t.drills.runs, isFlush: true },
    table({ label: t.drills.runs, columns: RUNS, rows: drills, id: ({ id }) => `${id}`, none: empty(t.drills.noRuns) }),
  )}`;

export function DrillsPage() {
  const list = useCall("Drills.List", { consistency: "CONSISTENCY_LOCAL" }, { everyMs: 2_000 });
  const latest = useCall("Drills.Status", {}, { everyMs: 500 });
  const isRunning = latest.data?.drill?.verdict === "";
  // During a drill it would only describe the fault.
  const isAsked = may("Drills.Readiness") && latest.data !== undefined && !isRunning;
  const readiness = useCall("Drills.Readiness", isAsked ? {} : null, { everyMs: 10_000 });
  const forecast = useCall("Drills.Readiness", isAsked ? { with_waits: true } : null, { everyMs: 300_000 }).data;
  const kinds = list.data?.kinds;
  const taken = list.data?.schedules.map(({ name }) => name) ?? [];
  const actions =
    kinds &&
    html`
    ${may("Drills.PutSchedule") && button(t.drills.schedule, () => openDialog(t.drills.schedule, h(ScheduleForm, { kinds, taken })))}
    ${may("Drills.Run") && !isRunning && button(t.drills.run, () => ask(kinds, "site-loss"), "primary")}`;
  return page(
    { title: t.drills.title, about: t.drills.about, command: "tandem drill plan", actions },
    html`${loaded(latest, latestDrill)}${isRunning && may("Cluster.Links") && html`<${ClusterPicture} />`}${isAsked && loaded(readiness, (now) => readinessCards(now, forecast))}${loaded(list, listCards)}`,
  );
}

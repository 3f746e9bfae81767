// The drill that runs, or the result of the latest one.

import { change } from "../../lib/api.js";
import { action } from "../../lib/controls.js";
import { count, dateAndTime, duration, word } from "../../lib/format.js";
import { may, personOf } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, card, facts, html, notice, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { CallersNow, Drill, DrillMeasure, DrillStatusReply } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */
/** @import { Tone } from "../../lib/ui.js" */

const PHASES = ["check", "baseline", "fault", "hold", "return", "check-again"];

/** @param {string} result @returns {Tone} */
export const toneOf = (result) =>
  result === "passed" ? "good" : result === "failed" ? "bad" : result ? "warn" : "accent";

/** @param {CallersNow | undefined} callers */
const callersOf = (callers) => t.drills.callers(count(callers?.talking), count(callers?.waiting));

/** @param {Drill} drill @param {DrillStatusReply} status */
function running(drill, { test_callers, real_callers, nodes_down }) {
  const stop = async () => {
    await change("Drills.Stop", {});
    return t.drills.stopped;
  };
  const now = PHASES.indexOf(drill.phase);
  return card(
    {
      title: t.drills.isRunning(`${drill.id}`, drill.steps[drill.step_verdicts.length] ?? drill.name),
      about: t.drills.by(personOf(drill.started_by), dateAndTime(drill.began_utc_ms)),
      actions: drill.stopped_by
        ? badge(t.drills.stoppedBy(personOf(drill.stopped_by)), "warn")
        : may("Drills.Stop") && action(t.drills.stop, stop, "danger"),
    },
    html`
      <ol class="phases" aria-label=${t.drills.phases}>
        ${PHASES.map((phase, at) => html`<li class=${at < now ? "done" : ""} aria-current=${at === now ? "step" : undefined}>${word(phase)}</li>`)}
      </ol>
      ${facts([
        [t.drills.testCallers, callersOf(test_callers)],
        [t.drills.realCallers, callersOf(real_callers)],
        [t.drills.longestWait, duration(real_callers?.longest_wait_ms)],
        [t.drills.down, nodes_down.length > 0 ? badge(nodes_down.join(", "), "bad") : t.drills.none],
        [t.drills.endsIn, drill.fault_ends_in_ms === undefined ? "" : duration(drill.fault_ends_in_ms)],
      ])}`,
  );
}

/** @param {Drill} drill @returns {(Column<DrillMeasure> | false)[]} */
const measureColumns = ({ steps }) => [
  steps.length > 1 && { title: t.drills.step, cell: (row) => row.step },
  {
    title: t.drills.of,
    cell: (row) => ({ test: t.drills.testCallers, real: t.drills.realCallers })[row.of] ?? t.cluster.title,
  },
  { title: t.drills.measure, kind: "wide", cell: (row) => row.what },
  { title: t.drills.target, cell: (row) => row.target },
  {
    title: t.drills.measured,
    cell: (row) => (row.result === "missed" ? badge(t.drills.missed(row.measured), "bad") : row.measured),
  },
];

/** @param {DrillStatusReply} status */
export function latestDrill(status) {
  const { drill, findings, measures } = status;
  if (!drill) return null;
  if (!drill.verdict) return running(drill, status);
  const sentence = t.drills.ended(`${drill.id}`, word(drill.verdict).toLowerCase());
  const detail = `${drill.steps.join(", ")}. ${t.drills.by(personOf(drill.started_by), dateAndTime(drill.began_utc_ms))}`;
  return html`
    ${verdict(sentence, toneOf(drill.verdict), detail)}
    ${findings.map((text) => notice(text, toneOf(drill.verdict)))}
    ${measures.length > 0 && card({ isFlush: true }, table({ label: t.drills.measures, columns: measureColumns(drill), rows: measures, id: (row) => `${measures.indexOf(row)}`, none: "" }))}`;
}

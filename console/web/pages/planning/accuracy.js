// Past forecasts beside what came, and beside the plain average.

import { field, select } from "../../lib/controls.js";
import { count, NONE } from "../../lib/format.js";
import { nameFilter } from "../../lib/pickers.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { figure, table } from "../../lib/table.js";
import { card, html, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { amount, clockOf, forecasted, level, noteList, useWork } from "./asking.js";
import { picture } from "./picture.js";

/** @import { ForecastPeriod, ForecastReply } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const DAYS = 28;

/** @param {number | undefined} share */
const error = (share) => (share === undefined ? NONE : `${amount(share)}\u00a0%`);

/** @param {ForecastReply} reply */
function show({ days: all, total, notes, time_zone }) {
  // Days with too little history before them have no forecast.
  const [clock, days] = [clockOf(time_zone), all.filter((day) => day.came !== undefined)];
  /** @type {Column<ForecastPeriod>[]} */
  const columns = [
    { title: t.planning.day, cell: (day) => clock.day(day.start_utc_ms), sort: (day) => day.start_utc_ms },
    figure(t.planning.came, (day) => day.came),
    figure(t.planning.forecast, (day) => day.offered),
    { title: t.planning.range, kind: "number", cell: (day) => `${count(day.low)}–${count(day.high)}` },
    figure(t.planning.error, (day) => day.error_percent, error),
    figure(t.planning.average, (day) => day.average),
    figure(t.planning.averageError, (day) => day.average_error_percent, error),
  ];
  const totals = picture({
    label: t.planning.tabs.accuracy ?? "",
    days: days.map((day, first) => ({ title: clock.day(day.start_utc_ms), first })),
    layers: [
      { name: t.planning.range, look: "soft", values: days.map((day) => day.high), from: days.map((day) => day.low) },
      { name: t.planning.average, look: "warn", values: days.map((day) => day.average) },
      { name: t.planning.forecast, look: "accent", values: days.map((day) => day.offered) },
      { name: t.planning.came, look: "ink", values: days.map((day) => day.came) },
    ],
  });
  const sentence = t.planning.missedBy(error(total?.error_percent), error(total?.average_error_percent));
  const rows = days.toReversed();
  return html`
    ${noteList(notes)}
    ${card({}, html`${verdict(sentence, "", t.planning.errorAbout(level(total?.in_range_percent)))}${totals}`)}
    ${card({ isFlush: true }, table({ label: t.planning.day, columns, rows, id: (day) => `${day.start_utc_ms}`, none: "" }))}`;
}

export function Accuracy() {
  const ahead = asked("ahead") || "1";
  const request = { queue: asked("queue"), days: DAYS, ahead_days: Number(ahead) || 1, tenant: tenant() };
  return html`
    <div class="filters">
      ${nameFilter("queue")}
      ${field(
        t.planning.madeAhead,
        select(ahead, (days) => ask({ ahead: days }), Object.entries(t.planning.ahead)),
      )}
    </div>
    ${forecasted(useWork("Planning.Forecast", request), show)}`;
}

// What a plan would do: for each site who waits and how long, now and afterwards on one scale.

import { bar } from "../../lib/charts.js";
import { count, duration } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { figure, table } from "../../lib/table.js";
import { html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { PlacePreview, PlanForecast, PlanPreview, Site } from "../../../api" */
/** @import { Reading } from "../../lib/reading.js" */
/** @import { Column } from "../../lib/table.js" */
/** @typedef {(number | undefined)[]} Pair The figure without the plan and, if there is one, with it. */

/**
 * The words on the button that applies a plan.
 * @param {PlanPreview} preview
 */
export function effectOf({ moved, agents, sites }) {
  const gaining = sites.filter((site) => site.waiting_after > site.waiting_before).map((site) => site.site);
  if (agents > 0) return t.rebalance.moveAgents(agents, moved);
  return moved > 0 ? t.rebalance.moveCallers(moved, gaining) : t.rebalance.setWeights;
}

/** @param {PlanPreview} preview */
export const strandedNotice = ({ stranded, stranded_queues }) =>
  notice(
    t.rebalance.stranded(
      stranded,
      stranded_queues.map((row) => queueName(row.queue)),
    ),
    "bad",
  );

/**
 * @param {Pair} pair
 * @param {number} top
 * @param {(value: number | undefined) => string} show
 */
const bars = (pair, top, show) =>
  pair.map(
    (value, at) => html`
    <p class="meter">
      <span class="unseen">${at === 0 ? t.rebalance.without : t.rebalance.withPlan}</span>
      ${bar(value ?? 0, top, at === 0 ? "" : "accent")}<span class="number ${at === pair.length - 1 ? "strong" : "muted"}">${show(value)}</span>
    </p>`,
  );

/** @type {Column<PlacePreview>[]} */
const PLACES = [
  { title: t.common.queue, cell: (place) => queueName(place.queue) },
  { title: t.common.site, cell: (place) => place.site },
  {
    ...figure(t.figures.waiting, (/** @type {PlacePreview} */ place) => place.waiting_after),
    cell: (place) => `${count(place.waiting_before)} → ${count(place.waiting_after)}`,
  },
  {
    ...figure(t.figures.atWork, (/** @type {PlacePreview} */ place) => place.agents_after),
    cell: (place) => `${count(place.agents_before)} → ${count(place.agents_after)}`,
  },
];

/**
 * @param {Site[]} sites
 * @param {Reading<PlanPreview> | undefined} preview
 * @param {Reading<PlanForecast>} forecast
 */
export function comparison(sites, preview, forecast) {
  const cut = (/** @type {Pair} */ pair) => pair.slice(0, preview ? 2 : 1);
  const rows = sites.map(({ name, waiting }) => {
    const place = preview?.data?.sites.find((one) => one.site === name);
    const ahead = forecast.data?.sites.find((one) => one.site === name);
    return {
      name,
      waiting: cut(preview?.data ? [place?.waiting_before ?? 0, place?.waiting_after ?? 0] : [waiting, undefined]),
      wait: cut([ahead?.before?.mean_wait_ms, ahead?.after?.mean_wait_ms]),
    };
  });
  const top = (/** @type {"waiting" | "wait"} */ key) =>
    Math.max(...rows.flatMap((row) => row[key].map((value) => value ?? 0)));
  const { total, horizon_ms = 0, arrivals = 0, arrived_within_ms = 0 } = forecast.data ?? {};
  const both = (/** @type {Pair} */ pair, /** @type {typeof count} */ show) =>
    cut(pair)
      .map((value) => show(value))
      .join(" → ");
  const changed =
    preview?.data?.places.filter(
      (place) => place.waiting_before !== place.waiting_after || place.agents_before !== place.agents_after,
    ) ?? [];
  return html`
    <div class="totals" aria-busy=${!forecast.isCurrent}>
      <div><p class="name">${t.rebalance.meanWait}</p><p class="value">${both([total?.before?.mean_wait_ms, total?.after?.mean_wait_ms], duration)}</p></div>
      <div><p class="name">${t.rebalance.hangUps}</p><p class="value">${both([total?.before?.abandoned, total?.after?.abandoned], count)}</p></div>
      ${preview && html`<div aria-busy=${!preview.isCurrent}><p class="name">${t.rebalance.wouldMove}</p><p class="value" id="moved">${count(preview.data?.moved)}</p></div>`}
    </div>
    <table class="compare" aria-label=${t.rebalance.preview}>
      <thead><tr><th scope="col">${t.common.site}</th><th scope="col">${t.rebalance.waitingNow}</th><th scope="col">${t.rebalance.waitAhead}</th></tr></thead>
      <tbody>${rows.map(
        (row) => html`
        <tr key=${row.name}>
          <th scope="row">${row.name}</th>
          <td aria-busy=${!!preview && !preview.isCurrent}>${bars(row.waiting, top("waiting"), count)}</td>
          <td aria-busy=${!forecast.isCurrent}>${bars(row.wait, top("wait"), duration)}</td>
        </tr>`,
      )}
      </tbody>
    </table>
    <p class="hint">
      ${preview && html`<span class="key soft">${t.rebalance.without}</span><span class="key accent">${t.rebalance.withPlan}</span>`}
      ${forecast.data && (arrivals === 0 ? t.rebalance.basisNone : t.rebalance.basis(Math.round(horizon_ms / 60_000), count(arrivals), Math.round(arrived_within_ms / 60_000)))}
      ${Boolean(forecast.data?.expected_change) && t.rebalance.expectedChange(forecast.data?.expected_change ?? 0)}
    </p>
    ${forecast.isCurrent && forecast.failure && !preview?.failure && notice(forecast.failure.message, "warn")}
    ${changed.length > 0 && html`<details><summary>${t.rebalance.byQueue}</summary>${table({ label: t.rebalance.byQueue, columns: PLACES, rows: changed, id: (place) => `${place.queue} ${place.site}`, none: "" })}</details>`}`;
}

// Scores and callers' ratings of the center, its teams and its agents. An agent has their own.

import { chart } from "../lib/charts.js";
import { command, count, decimal } from "../lib/format.js";
import { meanTile, meanView } from "../lib/means.js";
import { agentName } from "../lib/names.js";
import { nameFilter } from "../lib/pickers.js";
import { useCall } from "../lib/reading.js";
import { address, asked, here } from "../lib/route.js";
import { ownAgent } from "../lib/session.js";
import { figure, table } from "../lib/table.js";
import { chosenTeam, narrowing, teamName } from "../lib/teams.js";
import { card, empty, facts, html, loaded, notice, page } from "../lib/ui.js";
import { t } from "../texts.js";
import { askedTime, dayFilters } from "./contacts/filters.js";
import { newScorecard, scorecardFilter, toDesk, useScorecards } from "./reviews/shared.js";

/** @import { QualityReply, QualitySums } from "../../api" */
/** @import { Unit } from "../lib/means.js" */
/** @import { Column } from "../lib/table.js" */
/** @typedef {"random" | "chosen" | "rating" | "csat" | "nps"} Measure */

const DAYS_BACK = 83;
const WEEK_MS = 7 * 86_400_000;

/** @type {[Measure, Unit, (amount: number) => string][]} */
const MEASURES = [
  ["random", "percent", t.quality.reviews],
  ["chosen", "percent", t.quality.reviews],
  ["rating", "rating", t.forms.answered],
  ["csat", "percent", t.forms.answered],
  ["nps", "number", t.forms.answered],
];

/** @param {number} utcMs */
const weekText = (utcMs) =>
  new Date(utcMs).toLocaleDateString(undefined, { timeZone: "UTC", month: "short", day: "numeric" });

/** @param {QualitySums[]} weeks */
function trends(weeks) {
  const [firstMs = 0, lastMs = 0] = [weeks[0]?.from_utc_ms, weeks.at(-1)?.from_utc_ms];
  // A week without figures keeps its place, and the line has a gap there.
  const starts = Array.from(
    { length: Math.round((lastMs - firstMs) / WEEK_MS) + 1 },
    (_, at) => firstMs + at * WEEK_MS,
  );
  const series = (/** @type {Measure} */ measure, /** @type {"accent" | "soft"} */ look) => ({
    name: t.quality.measures[measure],
    look,
    values: starts.map((startMs) => {
      const mean = weeks.find((week) => week.from_utc_ms === startMs)?.[measure];
      return mean?.count ? mean.mean : undefined;
    }),
  });
  const percent = { top: 100, show: (/** @type {number} */ value) => t.forms.percent(decimal(value)) };
  const charts = [
    { label: t.quality.scoreTrend, series: [series("random", "accent"), series("chosen", "soft")], ...percent },
    { label: t.quality.csatTrend, series: [series("csat", "accent")], ...percent },
    {
      label: t.quality.ratingTrend,
      series: [series("rating", "accent")],
      top: 5,
      show: (/** @type {number} */ value) => decimal(value, 2),
    },
  ];
  const drawn = charts.filter((one) => one.series.some(({ values }) => values.some((value) => value !== undefined)));
  return html`<div class="columns">${drawn.slice(0, 2).map((one) => card({ title: one.label }, chart({ ...one, periods: starts.map(weekText), asLines: true })))}</div>`;
}

/**
 * @param {string} title
 * @param {Column<QualitySums>} first
 * @param {QualitySums[]} rows
 */
function sums(title, first, rows) {
  /** @type {Column<QualitySums>[]} */
  const columns = [
    first,
    ...MEASURES.map(([measure, unit]) => ({
      title: t.quality.measures[measure],
      kind: /** @type {const} */ ("number"),
      cell: (/** @type {QualitySums} */ row) => meanView(row[measure], unit),
      sort: (/** @type {QualitySums} */ row) => (row[measure]?.count ? row[measure].mean : -Number.MAX_SAFE_INTEGER),
    })),
    figure(t.quality.fatal, (/** @type {QualitySums} */ row) => row.fatal),
  ];
  const id = (/** @type {QualitySums} */ row) => `${row.name} ${row.from_utc_ms}`;
  return rows.length > 0 && card({ title, isFlush: true }, table({ label: title, columns, rows, id, none: "" }));
}

/**
 * @param {QualityReply} reply
 * @param {boolean} lacksScorecard
 */
function figures({ all, weeks, teams, agents, agents_hidden, open, disputed, incomplete }, lacksScorecard) {
  const toReviews = (/** @type {Record<string, string>} */ query) =>
    address("reviews", { form: asked("form"), agent: asked("agent"), team: asked("team"), ...query });
  const waiting = html`<p class="row counts">
    ${open > 0 && html`<a href=${toReviews({ state: "open" })}>${t.quality.open(count(open))}</a>`}
    ${disputed > 0 && html`<a href=${toReviews({ state: "disputed" })}>${t.quality.disputed(count(disputed))}</a>`}
  </p>`;
  const head = html`${incomplete && notice(t.common.incomplete, "warn")}${open + disputed > 0 && notice(waiting, disputed > 0 ? "warn" : "")}`;
  if (weeks.length === 0) {
    const advice = !ownAgent() && html`${t.quality.noneAdvice}${lacksScorecard && html`<br /><br />${newScorecard()}`}`;
    return html`${head}${card({}, empty(t.quality.none, advice))}`;
  }
  /** @type {Column<QualitySums>} */
  const team = {
    title: t.words.team,
    cell: ({ name }) => (name ? html`<a href=${here({ team: name })}>${teamName(name)}</a>` : t.quality.noTeam),
    sort: ({ name }) => teamName(name),
  };
  /** @type {Column<QualitySums>} */
  const agent = {
    title: t.common.agent,
    cell: ({ name }) => html`<a href=${toReviews({ agent: name })}>${agentName(name)}</a>`,
    sort: ({ name }) => agentName(name),
  };
  /** @type {Column<QualitySums>} */
  const week = { title: t.quality.weekOf, cell: (row) => weekText(row.from_utc_ms), sort: (row) => row.from_utc_ms };
  const definitions = MEASURES.map(
    ([measure]) => /** @type {[string, string]} */ ([t.quality.measures[measure], t.quality.meanings[measure]]),
  );
  return html`
    ${head}
    <div class="tiles">${MEASURES.map(([measure, unit, counted]) => meanTile(t.quality.measures[measure], all?.[measure], unit, counted))}</div>
    <p class="hint">${t.quality.margins}</p>
    ${weeks.length > 1 && trends(weeks)}
    ${!ownAgent() && teams.some(({ name }) => name) && sums(t.quality.byTeam, team, teams)}
    ${!ownAgent() && (agents_hidden ? notice(t.quality.agentsHidden) : sums(t.quality.byAgent, agent, agents))}
    ${sums(t.quality.byWeek, week, weeks.toReversed())}
    ${card({ title: t.reports.definitions }, html`<div class="definitions">${facts(definitions)}</div>`)}`;
}

export function QualityPage() {
  const scorecards = useScorecards();
  const isOwn = ownAgent() !== "";
  const chosen = { agent: ownAgent() || asked("agent").trim(), queue: asked("queue").trim(), form: asked("form") };
  const reading = useCall("Reviews.Quality", { ...chosen, ...narrowing(), ...askedTime(DAYS_BACK) }, { afterMs: 150 });
  const actions = isOwn && html`<a class="button" href=${address("reviews")}>${t.reviews.own}</a>${toDesk()}`;
  return page(
    {
      title: isOwn ? t.quality.own : t.quality.title,
      actions,
      command: command("quality", { ...chosen, team: chosenTeam() }),
    },
    html`
      <div class="filters">
        ${dayFilters(DAYS_BACK)}
        ${!isOwn && html`${nameFilter("queue")}${!reading.data?.agents_hidden && nameFilter("agent")}${scorecardFilter(scorecards)}`}
      </div>
      ${loaded(reading, (reply) => figures(reply, scorecards?.length === 0))}`,
  );
}

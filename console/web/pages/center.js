// The center at a glance: a verdict, five figures, the sites, and the queues with the worst first.

import { forPeople } from "../lib/advice.js";
import { alerted, subjectOf, toneOf } from "../lib/alerts.js";
import { center, longestWaitMs, worstFirst } from "../lib/center.js";
import { bar, sparkline } from "../lib/charts.js";
import { count, dateAndTime, duration, NONE, percent, timeOfDay, word } from "../lib/format.js";
import { agentName, queueName } from "../lib/names.js";
import { useCall } from "../lib/reading.js";
import { address, tenant } from "../lib/route.js";
import { may, ownPurview } from "../lib/session.js";
import { useStore } from "../lib/store.js";
import { figure, table } from "../lib/table.js";
import { chosenQueues, chosenTeam } from "../lib/teams.js";
import { badge, card, empty, html, loading, page, verdict } from "../lib/ui.js";
import { t } from "../texts.js";
import { FirstRun } from "./first-run/index.js";

/** @import { AwaySite, EmergencyCall, Load, Site, TrendPoint } from "../../api" */
/** @import { Center } from "../lib/center.js" */
/** @import { Column } from "../lib/table.js" */
/** @import { Tone, View } from "../lib/ui.js" */

const QUEUES_SHOWN = 10;
const TRUNKS_NAMED = 3;
const EMERGENCIES_SHOWN_MS = 86_400_000;

/** @param {AwaySite} away */
export const awayText = ({ site, since_utc_ms, agents }) => t.alone.awaySince(site, dateAndTime(since_utc_ms), agents);

/**
 * Everything that somebody should act on, the most urgent first.
 * @param {Center} shown
 * @returns {[string, Tone][]}
 */
function troubles(shown) {
  const { totals, away, nowMs } = shown;
  // The banner has told of the lost majority, and a lone node does not know which of the others are up.
  const cluster = shown.loneNode ? undefined : shown.cluster;
  const [unstaffed, late] = ["unstaffed", "late"].map((trouble) =>
    worstFirst(shown).find((load) => load.trouble === trouble),
  );
  const down = cluster?.nodes.filter((node) => node.state !== "up").map((node) => node.name) ?? [];
  const withoutRelay =
    cluster?.nodes.filter((node) => node.takes_calls_why === "no-relay").map((node) => node.name) ?? [];
  const trunks = (shown.cluster?.failing_trunks ?? []).map(({ name, fault, since_ms }) =>
    t.center.trunkFails(name, fault, timeOfDay(Date.now() - Math.max(0, nowMs - since_ms), "short")),
  );
  const serves = (/** @type {Site} */ site) => site.state === "open" && site.weight > 0;
  const [alert] = shown.alerts;
  // The sentence about the late queue says the same, with the figure.
  const repeatsLate = alert?.measure === "longest-wait" && alert.queue === late?.queue;
  const withoutPhone = totals.agents_without_phone ?? 0;
  /** @type {([string, Tone] | undefined | false)[]} */
  const all = [
    cluster?.quorum?.cut_off && [t.center.noMajority, "bad"],
    shown.allTrunksFail && [trunks.slice(0, TRUNKS_NAMED).join(" ") || t.center.carriersFail, "bad"],
    cluster?.sites.some(serves) === false && [t.center.noSiteServes, "bad"],
    withoutRelay.length > 0 && [
      t.center.withoutRelay(withoutRelay),
      withoutRelay.length + down.length < (cluster?.nodes.length ?? 0) ? "warn" : "bad",
    ],
    unstaffed && [t.center.unstaffed(queueName(unstaffed.queue), totals.queues_unstaffed - 1), "bad"],
    away.length > 0 && [away.map(awayText).join(" "), "warn"],
    down.length > 0 && [t.center.nodesDown(down, cluster?.quorum?.spare ?? 0), "warn"],
    !shown.allTrunksFail && trunks.length > 0 && [trunks.slice(0, TRUNKS_NAMED).join(" "), "warn"],
    withoutPhone > 0 && [t.center.withoutPhone(withoutPhone), withoutPhone < totals.agents_logged_in ? "warn" : "bad"],
    late && [
      t.center.late(queueName(late.queue), duration(longestWaitMs(late, nowMs)), totals.queues_late - 1),
      repeatsLate ? toneOf(alert.level) : "warn",
    ],
    alert && !repeatsLate && [t.alerts.inVerdict[alert.measure]?.(subjectOf(alert)) ?? alert.rule, toneOf(alert.level)],
    shown.alertsTotal > 1 && [t.alerts.inVerdictMore(shown.alertsTotal - 1), "warn"],
    totals.queues > 0 && totals.agents_logged_in === 0 && [t.center.nobodyAtWork, ""],
  ];
  return all.filter((trouble) => !!trouble).sort((one, other) => Number(other[1] === "bad") - Number(one[1] === "bad"));
}

/** @param {Center} shown */
export function verdictOf(shown) {
  const [first, ...others] = troubles(shown);
  const { totals } = shown;
  const summary = t.center.summary(count(totals.talking), count(totals.agents_logged_in));
  if (first) return verdict(first[0], first[1], others.map(([text]) => text).join(" ") || summary);
  if (totals.queues === 0) return verdict(t.center.isNew, "", t.center.isNewAdvice);
  return verdict(totals.waiting > 0 ? t.center.inTime : t.center.nobodyWaits, "good", summary);
}

/** @param {Center} shown */
export function keyFigures({ totals, trend, nowMs }) {
  const longest = totals.waiting_since_ms === undefined ? undefined : longestWaitMs(totals, nowMs);
  const isNarrowed = chosenTeam() || chosenQueues() || ownPurview().isLimited;
  const where = isNarrowed ? t.center.inQueues(totals.queues) : t.center.inAllQueues;
  /** @type {[string, View, string, (point: TrendPoint) => number | undefined, number | undefined][]} */
  const tiles = [
    [
      t.figures.waiting,
      alerted(count(totals.waiting), { measure: "waiting" }),
      totals.callbacks > 0 ? t.center.withCallbacks(totals.callbacks) : where,
      (point) => point.waiting,
      totals.waiting,
    ],
    [
      t.figures.longestWait,
      alerted(duration(longest), { measure: "longest-wait" }),
      t.center.now,
      (point) => point.longest_wait_ms,
      longest ?? 0,
    ],
    [
      t.figures.serviceLevel,
      alerted(percent(totals.service_level_ppm), { measure: "service-level" }),
      t.center.lastHour,
      (point) => point.service_level_ppm,
      totals.service_level_ppm,
    ],
    [
      t.figures.freeAgents,
      count(totals.agents_ready),
      t.center.ofAtWork(count(totals.agents_logged_in)),
      (point) => point.agents_ready,
      totals.agents_ready,
    ],
    [
      t.figures.abandoned,
      count(totals.abandoned),
      t.center.ofOffered(count(totals.offered)),
      (point) => point.abandoned,
      totals.abandoned,
    ],
  ];
  return html`<div class="tiles live">${tiles.map(
    ([name, value, note, of, now]) => html`
      <div class="tile"><p class="name">${name}</p><p class="value">${value}</p><p class="muted">${note}</p>${sparkline([...trend.map(of), now])}</div>`,
  )}</div>`;
}

/** @param {Site} site */
export function siteState(site) {
  if (site.nodes.length === 0) return badge(t.center.noNode, "bad");
  return badge(word(site.state), site.state === "open" ? "" : "warn");
}

/**
 * @param {Site} site
 * @param {AwaySite[]} away
 */
function siteCard(site, away) {
  const isAway = away.some((one) => one.site === site.name);
  const busy = site.talking + site.ringing;
  return html`
    <section class="card site" key=${site.name}>
      <header><h2>${site.name} <span class="muted">${site.region !== site.name && site.region}</span></h2>${isAway ? badge(t.alone.away, "warn") : siteState(site)}</header>
      <div class="body">
        <dl class="figures">
          <div><dt>${t.figures.waiting}</dt><dd>${count(site.waiting)}</dd></div>
          <div><dt>${t.figures.talking}</dt><dd>${count(site.talking)}</dd></div>
          <div><dt>${t.figures.freeAgents}</dt><dd>${count(site.agents_ready)}</dd></div>
          <div><dt>${t.rebalance.weight}</dt><dd>${count(site.weight)}</dd></div>
        </dl>
        <p class="meter">${bar(busy, site.agents_logged_in, "accent")}<span class="muted">${t.center.busyOf(count(busy), count(site.agents_logged_in))}</span></p>
      </div>
    </section>`;
}

/** @param {Load} load */
export function queueState(load) {
  if (load.trouble) return badge(word(load.trouble), load.trouble === "unstaffed" ? "bad" : "warn");
  return html`<span class="muted">${word(load.state)}</span>`;
}

/** @type {(measure: string, column: Column<Load>) => Column<Load>} */
const watched = (measure, column) => ({
  ...column,
  cell: (load) => alerted(column.cell(load), { measure, queue: load.queue }),
});

/**
 * @param {number} nowMs
 * @returns {Column<Load>[]}
 */
export const queueColumns = (nowMs) => [
  {
    title: t.common.queue,
    cell: (load) => html`<a href=${address("queues", { queue: load.queue })}>${queueName(load.queue)}</a>`,
    sort: (load) => queueName(load.queue),
  },
  { title: t.common.state, cell: queueState },
  watched(
    "waiting",
    figure(t.figures.waiting, (load) => load.waiting),
  ),
  watched(
    "longest-wait",
    figure(
      t.figures.longestWait,
      (load) => (load.waiting_since_ms === undefined ? undefined : longestWaitMs(load, nowMs)),
      duration,
    ),
  ),
  figure(t.figures.talking, (load) => load.talking),
  figure(t.figures.freeAgents, (load) => load.agents_ready),
  figure(t.figures.atWork, (load) => load.agents_logged_in),
  {
    ...watched(
      "service-level",
      figure(t.figures.serviceLevel, (load) => load.service_level_ppm, percent),
    ),
    about: t.center.lastHour,
  },
  { ...figure(t.figures.offered, (/** @type {Load} */ load) => load.offered), about: t.center.lastHour },
  { ...figure(t.figures.abandoned, (/** @type {Load} */ load) => load.abandoned), about: t.center.lastHour },
];

export const noQueues = () =>
  empty(
    t.queues.none,
    may("Config.Apply") &&
      html`<a href=${address("configuration", { kind: "queue", new: "yes" })}>${t.queues.create}</a>`,
  );

/** @param {Center} shown */
function overview(shown) {
  const all =
    shown.totals.queues > QUEUES_SHOWN &&
    html`<a href=${address("queues")}>${t.center.allQueues(count(shown.totals.queues))}</a>`;
  const rows = worstFirst(shown).slice(0, QUEUES_SHOWN);
  const loneSite = shown.cluster?.nodes.find((node) => node.name === shown.loneNode)?.site;
  // Sites count all teams.
  const sites = chosenTeam() ? undefined : shown.cluster?.sites.filter((site) => !loneSite || site.name === loneSite);
  const atSites = sites?.reduce((sum, site) => sum + site.agents_logged_in, 0) ?? 0;
  const isShared = atSites > shown.totals.agents_logged_in;
  return html`
    <div class="live" data-index=${shown.index}>${verdictOf(shown)}</div>
    ${keyFigures(shown)}
    ${shown.loneNode && html`<p class="hint">${t.alone.thisSiteOnly}</p>`}
    ${isShared && html`<p class="hint">${t.center.sitesOfAll}</p>`}
    ${sites && html`<div class="sites live">${sites.map((site) => siteCard(site, shown.away))}</div>`}
    <div class="live">${card(
      { title: t.center.worstFirst, actions: all, isFlush: true },
      table({
        label: t.queues.title,
        columns: queueColumns(shown.nowMs),
        rows,
        id: (load) => load.queue,
        none: noQueues(),
      }),
    )}</div>`;
}

/** @type {Column<EmergencyCall>[]} */
const EMERGENCY_COLUMNS = [
  { title: t.contacts.began, cell: (call) => dateAndTime(call.began_utc_ms) },
  { title: t.contacts.called, cell: (call) => `${call.dialled} ${t.emergencies.kinds[call.kind] ?? ""}` },
  { title: t.common.state, cell: ({ state }) => badge(t.results[state] ?? state, state === "answered" ? "" : "bad") },
  { title: t.agents.phone, cell: (call) => call.phone },
  { title: t.common.agent, cell: (call) => agentName(call.agent) || NONE },
  { title: t.emergencies.where, kind: "wide", cell: (call) => [call.site, call.address].filter(Boolean).join(" · ") },
];

export function EmergencyCalls() {
  const list = useCall(
    "Dialling.ListEmergencyCalls",
    may("Dialling.ListEmergencyCalls") ? { tenant: tenant() } : null,
    { everyMs: 5_000 },
  );
  const rows = list.data?.calls.filter((call) => Date.now() - call.began_utc_ms < EMERGENCIES_SHOWN_MS) ?? [];
  const warnings = list.data?.warnings ?? [];
  const { title, outOfReach } = t.emergencies;
  const calls = table({ label: title, columns: EMERGENCY_COLUMNS, rows, id: (call) => call.id, none: "" });
  return html`${
    warnings.length > 0 &&
    html`<details class="notice warn"><summary>${outOfReach}</summary>${warnings.map((text) => html`<p>${forPeople(text)}</p>`)}</details>`
  }${rows.length > 0 && card({ title, isFlush: true }, calls)}`;
}

export const shortcuts = () => html`
  ${may("Contacts.Explain") && html`<a class="button" href=${address("contacts", { sort: "talked" })}>${t.center.longestCalls}</a>`}
  <a class="button" href=${address("wallboard")}>${t.center.wallboard}</a>`;

export function CenterPage() {
  const shown = useStore(center);
  return page(
    { title: t.center.title, command: may("Sites.List") ? "tandem top" : "tandem queue list", actions: shortcuts() },
    html`<${EmergencyCalls} />${shown && may("Config.Apply") && !chosenTeam() && html`<${FirstRun} totals=${shown.totals} />`}${shown ? overview(shown) : loading()}`,
  );
}

// The week: its forecast, need against shifts, and the service level with any sites switched off.

import { useState } from "preact/hooks";
import { button, checkbox, dateInput, field, optionsOf, select } from "../../lib/controls.js";
import { saveCsv } from "../../lib/files.js";
import { count, sortable } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { nameFilter } from "../../lib/pickers.js";
import { ask, asked, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, html, loaded, verdict } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { amount, clockOf, forecasted, level, lostSites, noteList, useWork } from "./asking.js";
import { picture } from "./picture.js";

/** @import { AgentsFor, Advice, ForecastReply, StaffingPeriod, StaffingReply } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const QUARTER_MS = 900_000;
/** So many points below the target, an hour is red. */
const FAR_BELOW = 20;
/** The service level of an hour with fewer callers is mostly chance. */
const CALLERS_MIN = 0.5;

/** @param {ForecastReply} forecast */
function daysOf({ days, time_zone }) {
  const [clock, begins] = [clockOf(time_zone), days[0]?.start_utc_ms ?? 0];
  return days.map(({ start_utc_ms: at }) => ({ title: clock.day(at), first: (at - begins) / QUARTER_MS }));
}

/** @param {StaffingPeriod} period */
const moreOf = (period) => Object.values(period.more_agents).reduce((sum, agents) => sum + agents, 0);

/** @param {StaffingPeriod} period */
const moreBySite = ({ more_agents }) =>
  Object.keys(more_agents)
    .sort()
    .map((site) => t.planning.agentsAt(count(more_agents[site]), site));

/** @param {StaffingPeriod} period */
const moreText = (period) => moreBySite(period).join(", ");

/**
 * A service level is judged as it is shown, in whole percent.
 * @param {number} share
 * @param {number} target
 */
const pointsBelow = (share, target) => Math.round(target) - Math.round(share);

const KINDS_SHOWN = 3;

/** @param {AgentsFor} kind */
const kindText = ({ agents, queues, skills }) => t.planning.agentsFor(count(agents), queues, skills);

/** @param {StaffingPeriod[]} periods */
const mostHelp = (periods) => periods.reduce((most, own) => (moreOf(own) > moreOf(most) ? own : most));

/** @param {StaffingReply} staffing */
function summary({ total, quarters, hours, target_percent: target, time_zone, more_agents_for: kinds }) {
  const { service_level: own, service_level_with_all: withAll, service_level_with_more: withMore } = total ?? {};
  const isLow = (/** @type {StaffingPeriod} */ hour) =>
    hour.offered >= CALLERS_MIN && pointsBelow(hour.service_level ?? 100, target) > 0;
  const low = hours.filter(isLow).length;
  const tone = own === undefined ? "" : pointsBelow(own, target) > 0 ? "bad" : low > 0 ? "warn" : "good";
  if (withAll === undefined) {
    const range = t.planning.between(level(total?.service_level_low), level(total?.service_level_high));
    return verdict(t.planning.expected(level(own), level(target)), tone, `${range} ${t.planning.hoursBelow(low)}`);
  }
  const worst = mostHelp(quarters);
  const help =
    moreOf(worst) > 0
      ? [
          t.planning.helpWould(level(withMore), clockOf(time_zone).moment(worst.start_utc_ms), moreBySite(worst)),
          ...kinds.slice(0, KINDS_SHOWN).map(kindText),
        ].join(" ")
      : tone === "good" && t.planning.noHelp;
  return verdict(t.planning.without(lostSites().join(", "), level(own), level(withAll)), tone, help);
}

/**
 * A row for each day, and a cell for each hour.
 * @param {StaffingReply} staffing
 */
function levels({ hours, quarters, target_percent: target, time_zone }) {
  const clock = clockOf(time_zone);
  const wall = (/** @type {StaffingPeriod} */ period) => sortable(period.start_utc_ms, time_zone);
  const dates = [...new Set(hours.map((hour) => wall(hour).slice(0, 10)))];
  const numbers = Array.from({ length: 24 }, (_, hour) => String(hour).padStart(2, "0"));
  const hasLoss = quarters.some((quarter) => quarter.service_level_with_all !== undefined);
  // Of an hour that the clocks repeat, the first stands for both.
  const byWall = new Map(hours.toReversed().map((hour) => [wall(hour).slice(0, 13), hour]));
  const cell = (/** @type {StaffingPeriod | undefined} */ hour) => {
    if (hour?.service_level === undefined || hour.offered < CALLERS_MIN) return html`<td />`;
    const below = pointsBelow(hour.service_level, target);
    const told = [
      clock.moment(hour.start_utc_ms),
      `${t.planning.offered}: ${amount(hour.offered)}`,
      `${t.planning.needed}: ${amount(hour.needed)}`,
      `${t.planning.scheduled}: ${amount(hour.scheduled)}`,
      t.planning.between(level(hour.service_level_low), level(hour.service_level_high)),
      ...(hour.service_level_came === undefined ? [] : [`${t.planning.came}: ${level(hour.service_level_came)}`]),
      moreText(hour),
    ];
    const look = below > FAR_BELOW ? "bad" : below > 0 ? "warn" : "";
    return html`<td class="hour ${look}" title=${told.join("\n").trim()}>${Math.round(hour.service_level)}</td>`;
  };
  const row = (/** @type {string} */ date) => {
    const own = hours.filter((hour) => wall(hour).startsWith(date));
    return html`<tr>
      <th scope="row">${clock.day(own[0]?.start_utc_ms)}</th>
      ${numbers.map((hour) => cell(byWall.get(`${date} ${hour}`)))}
      ${hasLoss && html`<td class="help">${moreText(mostHelp(own))}</td>`}
    </tr>`;
  };
  return html`
    <div class="scroll" tabindex="0" role="group" aria-label=${t.planning.byHour}>
      <table class="levels" aria-label=${t.planning.byHour}>
        <thead><tr><td />${numbers.map((hour) => html`<th scope="col" class="of-hour">${hour}</th>`)}${hasLoss && html`<th scope="col" class="help">${t.planning.more}</th>`}</tr></thead>
        <tbody>${dates.map(row)}</tbody>
      </table>
    </div>
    <p class="hint"><span class="key warn">${t.planning.belowTarget}</span><span class="key bad">${t.planning.farBelow}</span>${t.planning.levelAbout}</p>`;
}

/** @param {{ staffing: StaffingReply }} props */
function Parts({ staffing }) {
  const [by, setBy] = useState("skill");
  const rows = by === "skill" ? staffing.by_skill : by === "site" ? staffing.by_site : staffing.by_queue;
  /** @type {(Column<StaffingPeriod> | false)[]} */
  const columns = [
    { title: t.common.name, cell: (row) => (by === "queue" ? queueName(row.name) : row.name), sort: (row) => row.name },
    by !== "site" && figure(t.planning.offered, (row) => row.offered),
    figure(t.planning.neededHours, (row) => row.needed_hours),
    figure(t.planning.scheduledHours, (row) => row.scheduled_hours),
    figure(t.planning.lackingHours, (row) => row.lacking_hours),
    by !== "site" && figure(t.planning.serviceLevel, (row) => row.service_level, level),
  ];
  const choice = select(by, setBy, Object.entries(t.planning.by), { "aria-label": t.planning.parts });
  return card(
    { title: t.planning.parts, actions: choice, isFlush: true },
    table({ label: t.planning.parts, columns, rows, id: (row) => row.name, none: "" }),
  );
}

/** @param {Advice} advice */
function adviceOf({ hours, schedules, time_zone: zone }) {
  /** @type {Column<Advice["hours"][0]>[]} */
  const columns = [
    { title: t.planning.drill, cell: ({ site }) => (site ? t.planning.lossOf(site) : t.planning.otherDrills) },
    { title: t.planning.safestHour, cell: (hour) => clockOf(zone).moment(hour.start_utc_ms) },
    figure(t.planning.offered, (hour) => hour.offered, amount),
    figure(t.planning.late, (hour) => hour.late, amount),
  ];
  const commands = schedules.map(({ name, hours: open, weights }) => {
    const options = Object.entries(weights).map(([site, weight]) => `--weight ${site}=${weight}`);
    return `tandem calendar put ${name} --zone ${zone} --hours '${open}'\ntandem rebalance schedule ${name} --calendar ${name} ${options.join(" ")}`;
  });
  return html`
    ${table({ label: t.planning.advice, columns, rows: hours, id: (hour) => hour.site, none: "" })}
    <p class="muted">${commands.length > 0 ? t.planning.schedules : t.planning.noSchedules}</p>
    ${commands.length > 0 && html`<pre class="code">${commands.join("\n")}</pre>`}`;
}

function Advise() {
  const [isAsked, setAsked] = useState(false);
  const advice = useWork("Planning.Advise", isAsked ? {} : null);
  const actions = !isAsked && button(t.planning.advise, () => setAsked(true));
  return card(
    { title: t.planning.advice, about: t.planning.adviceAbout, actions, isFlush: !isAsked },
    isAsked && loaded(advice, adviceOf),
  );
}

/** @param {string[]} sites */
function switches(sites) {
  const lost = lostSites();
  const turn = (/** @type {string} */ site) => (/** @type {boolean} */ isOn) =>
    ask({
      lost: sites.filter((own) => (own === site ? !isOn : lost.includes(own))).join(","),
      at: asked("at") === site ? "" : asked("at"),
    });
  const left = sites.filter((site) => !lost.includes(site));
  return html`
    ${sites.length > 0 && html`<fieldset class="switches"><legend>${t.planning.sitesUp}</legend>${sites.map((site) => checkbox(site, !lost.includes(site), turn(site)))}</fieldset>`}
    ${
      lost.length > 0 &&
      field(
        t.planning.helpAt,
        select(asked("at"), (at) => ask({ at }), optionsOf(left, t.planning.anySite)),
      )
    }`;
}

/**
 * @param {ForecastReply} forecast
 * @param {StaffingReply | undefined} staffing
 */
function save({ quarters, time_zone }, staffing) {
  const rows = quarters.map(({ start_utc_ms, offered, low, high, handling_s }, at) => {
    const own = staffing?.quarters[at];
    const planned = [own?.needed, own?.scheduled, own?.service_level, own && moreOf(own)];
    return [sortable(start_utc_ms, time_zone), offered, low, high, handling_s, ...planned];
  });
  const head = "time offered low high handling_s needed scheduled service_level more_agents";
  saveCsv("planning.csv", [head.split(" "), ...rows]);
}

export function Week() {
  const week = { from: asked("from"), days: 7, queue: asked("queue"), tenant: tenant() };
  const forecast = useWork("Planning.Forecast", week);
  const mayStaff = may("Planning.Staffing") && forecast.isCurrent && forecast.data !== undefined;
  const loss = { lost_sites: lostSites(), help_at: lostSites().length > 0 ? asked("at") : "" };
  // The need is there long before the week is played.
  const need = useWork("Planning.Staffing", mayStaff ? { ...week, ...loss, need_only: true } : null);
  const played = useWork("Planning.Staffing", mayStaff ? { ...week, ...loss } : null);
  const sites = [...new Set([...(need.data?.by_site.map((site) => site.name) ?? []), ...lostSites()])];
  const first = forecast.data?.days[0]?.start_utc_ms;
  const from = asked("from") || (first ? sortable(first, forecast.data?.time_zone).slice(0, 10) : "");

  /** @param {ForecastReply} data */
  const show = (data) => {
    const [days, { quarters, total }] = [daysOf(data), data];
    const contacts = picture({
      label: t.planning.forecast,
      days,
      layers: [
        {
          name: t.planning.range,
          look: "soft",
          values: quarters.map((quarter) => quarter.high),
          from: quarters.map((quarter) => quarter.low),
        },
        { name: t.planning.came, look: "ink", values: quarters.map((quarter) => quarter.came) },
        { name: t.planning.forecast, look: "accent", values: quarters.map((quarter) => quarter.offered) },
      ],
    });
    /** @param {StaffingReply} staffing */
    const agents = ({ quarters: all }) => {
      const scheduled = all.map((quarter) => quarter.scheduled);
      return picture({
        label: t.planning.needAndShifts,
        days,
        layers: [
          { name: t.planning.scheduled, look: "soft", values: scheduled, from: all.map(() => 0) },
          {
            name: t.planning.lacking,
            look: "warn",
            values: all.map((quarter) => Math.max(quarter.needed, quarter.scheduled)),
            from: scheduled,
          },
          { name: t.planning.needed, look: "accent", values: all.map((quarter) => quarter.needed) },
        ],
      });
    };
    const about = t.planning.forecastAbout(
      count(total?.offered),
      count(total?.low),
      count(total?.high),
      data.time_zone,
    );
    const actions = button(t.common.exportCsv, () => save(data, played.isCurrent ? played.data : undefined));
    const current = played.isCurrent ? played : { ...played, data: undefined };
    return html`
      ${noteList([...data.notes, ...(need.data?.notes ?? [])])}
      ${
        mayStaff &&
        card(
          {},
          loaded(current, (staffing) => html`${summary(staffing)}${levels(staffing)}`),
        )
      }
      ${mayStaff && card({ title: t.planning.needAndShifts }, loaded(need, agents))}
      ${card({ title: t.planning.forecast, about, actions }, contacts)}
      ${current.data && html`<${Parts} staffing=${current.data} />`}
      ${may("Planning.Advise") && html`<${Advise} />`}`;
  };
  return html`
    <div class="filters">
      ${field(
        t.common.from,
        dateInput(from, (day) => ask({ from: day })),
      )}${nameFilter("queue")}${switches(sites)}
    </div>
    ${forecasted(forecast, show)}`;
}

// Figures for any time, as charts and tables.

import { useEffect } from "preact/hooks";
import { pages } from "../../lib/api.js";
import { chart } from "../../lib/charts.js";
import { action, button, dateInput, field, optionsOf, select } from "../../lib/controls.js";
import { saveCsv } from "../../lib/files.js";
import { askedZone, command, count, daysAgo, midnight, OWN_ZONE, percent, sortable, word } from "../../lib/format.js";
import { displayName, picker } from "../../lib/pickers.js";
import { useReading } from "../../lib/reading.js";
import { address, ask, asked, here } from "../../lib/route.js";
import { may, ownPurview } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { chosenTeam, narrowing, teamName, teams } from "../../lib/teams.js";
import { card, empty, facts, html, loaded, notice, page, tabs } from "../../lib/ui.js";
import { t } from "../../texts.js";
import {
  CONTACT_FILTERS,
  exported,
  kindOf,
  MISSED,
  nameOf,
  OF_CONTACTS,
  OF_OUTGOING,
  OF_STAFF,
  OUTGOING_FILTERS,
  REFUSED,
  ROWS_MAX,
  shown,
  subjectName,
} from "./figures.js";
import { periodBefore, usualPeriods } from "./periods.js";
import { exportReasons, REASONS, Reasons } from "./reasons.js";
import { openSaving, SavedReports } from "./saved.js";

/** @import { Request } from "../../lib/api.js" */
/** @import { Column } from "../../lib/table.js" */
/** @import { Field, Figure, Row } from "./figures.js" */

const PERIODS_MAX = 3_000;
const DAY_MS = 86_400_000;
const PERIODS = /** @type {Record<string, number>} */ ({
  quarter: 900_000,
  hour: 3_600_000,
  day: DAY_MS,
  week: 7 * DAY_MS,
  month: 30.44 * DAY_MS,
});
const OUTGOING = ["outgoing-queue", "outgoing-agent"];

/**
 * @param {Request<"Statistics.Report">} request
 * @param {AbortSignal} [signal]
 */
async function read(request, signal) {
  const found = { rows: /** @type {Row[]} */ ([]), isIncomplete: false };
  const hasMore = await pages(
    "Statistics.Report",
    request,
    (page) => {
      found.rows = found.rows.concat(
        page.queues,
        page.sites,
        request.subject === "team" ? page.agents.map((row) => ({ ...row, agent: row.team })) : page.agents,
        page.outgoing,
      );
      found.isIncomplete ||= page.incomplete;
      return found.rows.length < ROWS_MAX;
    },
    signal,
  );
  if (hasMore) throw new Error(t.common.tooManyRows(count(ROWS_MAX)));
  return found;
}

/** @param {Request<"Statistics.Report">} request */
async function exportReport(request) {
  const { rows, isIncomplete } = await read(request);
  if (isIncomplete) throw new Error(t.common.incomplete);
  const { head, cells } = exported(rows);
  saveCsv("report.csv", [
    ["began", kindOf(request.subject ?? ""), ...head, "time_zone"],
    ...rows.map((row) => [
      sortable(row.start_utc_ms, request.time_zone).slice(0, 16),
      nameOf(row),
      ...cells(row),
      request.time_zone,
    ]),
  ]);
}

/**
 * The rows with one more for each period between them in which nothing was counted, so that time runs evenly in a chart.
 * @param {Row[]} rows
 * @param {number} periodMs
 */
const withGaps = (rows, periodMs) =>
  rows.flatMap((row, at) => {
    const gapMs = (rows[at + 1] ?? row).start_utc_ms - row.start_utc_ms;
    const missing = Math.max(0, Math.round(gapMs / periodMs) - 1);
    // A little later, because days and months are not all equally long.
    const slackMs = periodMs >= DAY_MS ? periodMs / 12 : 0;
    return [
      row,
      ...Array.from({ length: missing }, (_, step) => ({
        start_utc_ms: row.start_utc_ms + (step + 1) * periodMs + slackMs,
      })),
    ];
  });

/**
 * @param {string} by
 * @param {boolean} isOneDay
 */
function periodNames(by, isOneDay) {
  /** @type {Intl.DateTimeFormatOptions} */
  const date =
    by === "month"
      ? { month: "short", year: "numeric" }
      : isOneDay && (PERIODS[by] ?? 0) < DAY_MS
        ? {}
        : { month: "short", day: "numeric" };
  const names = new Intl.DateTimeFormat(undefined, {
    ...date,
    timeZone: askedZone(),
    ...((PERIODS[by] ?? 0) < DAY_MS && { hour: "2-digit", minute: "2-digit", hourCycle: "h23" }),
  });
  return (/** @type {Row} */ row) => names.format(row.start_utc_ms);
}

/**
 * @param {Row[]} rows
 * @param {(row: Row) => string} periodOf
 * @param {boolean} isOfStaff
 * @param {boolean} isOutgoing
 */
function charts(rows, periodOf, isOfStaff, isOutgoing) {
  const periods = rows.map(periodOf);
  /** @type {(name: string, look: "accent" | "soft" | "warn", field: Field) => import("../../lib/charts.js").Series} */
  const series = (name, look, field) => ({ name, look, values: rows.map((row) => row[field]) });
  if (isOutgoing) {
    const label = t.figures.outsideCalls;
    const calls = [series(label, "soft", "calls"), series(t.figures.reached, "accent", "answered")];
    return html`<div class="columns">${card({ title: label }, chart({ label, periods, series: calls, show: count, asLines: periods.length > 100 }))}</div>`;
  }
  const answered = series(t.figures.answered, "accent", "answered");
  const volume = isOfStaff
    ? [answered]
    : [series(t.figures.offered, "soft", "offered"), answered, series(t.figures.abandoned, "warn", "abandoned")];
  const share = isOfStaff
    ? series(t.figures.occupancy, "accent", "occupancy_ppm")
    : series(t.figures.serviceLevel, "accent", "service_level_ppm");
  return html`<div class="columns">
    ${card({ title: t.contacts.title }, chart({ label: t.contacts.title, periods, series: volume, show: count, asLines: periods.length > 100 }))}
    ${card({ title: share.name }, chart({ label: share.name, periods, series: [share], show: percent, asLines: true, top: 1e6 }))}
  </div>`;
}

/** @typedef {(field: Field, name: string) => string} Link The address of the contacts behind a figure, if it has one. */

/** @type {(text: string, to: string | undefined) => import("../../lib/ui.js").View} */
const linked = (text, to) => (to ? html`<a href=${to}>${text}</a>` : text);

/**
 * How a figure compares with the period before. A difference that rounding hides is none.
 * @param {Field} field
 * @param {Row} now
 * @param {Row} before
 */
function comparison(field, now, before) {
  const earlier = shown(field)(before[field]);
  if (earlier === shown(field)(now[field])) return t.reports.unchanged;
  return t.reports.before((now[field] ?? 0) > (before[field] ?? 0) ? "↑" : "↓", earlier);
}

/**
 * @param {Figure[]} figures
 * @param {Link} [link]
 */
const columnsOf = (figures, link) =>
  figures.map(({ field, title, about }) => ({
    ...figure(title, (/** @type {Row} */ row) => row[field]),
    cell: (/** @type {Row} */ row) =>
      linked(shown(field)(row[field]), row[field] && nameOf(row) ? link?.(field, nameOf(row)) : ""),
    about,
  }));

/** Figures of numbers, sites and tenants cover all teams. Those of agents cover all queues. */
function subjectsOffered() {
  const purview = ownPurview();
  if (purview.isLimited && purview.teams.length === 0) return ["queue", "outgoing-queue", "outcome"];
  const ofAll = purview.isLimited || chosenTeam() ? [] : ["number", ...(may("Sites.List") ? ["site", "tenant"] : [])];
  return [
    "queue",
    "agent",
    ...(teams.value.length > 0 || asked("subject") === "team" ? ["team"] : []),
    ...ofAll,
    ...OUTGOING,
    ...REASONS,
  ];
}

/** @param {string} shown */
const views = (shown) =>
  may("SavedReports.List") && tabs({ figures: t.savedReports.figures, saved: t.savedReports.title }, shown);

export const ReportsPage = () =>
  asked("tab") === "saved"
    ? page({ title: t.reports.title, command: "tandem report list" }, html`${views("saved")}<${SavedReports} />`)
    : html`<${Figures} />`;

/** @param {{ request: Request<"Statistics.Report"> & Record<"subject" | "name" | "by" | "time_zone", string>, from: string, to: string, days: number }} props */
function Results({ request, from, to, days }) {
  const { name, time_zone: zone } = request;
  const report = useReading(
    request,
    async (signal) => {
      const earlier = periodBefore({ from, to });
      const parts = [{ together: true }, { by: "all", together: true }, { by: "all" }];
      const compared = earlier.to_utc_ms > earlier.from_utc_ms ? [{ ...earlier, by: "all", together: true }] : [];
      const [periods, total, names, before] = await Promise.all(
        [...parts, ...compared].map((part) => read({ ...request, ...part }, signal)),
      );
      return {
        periods: periods?.rows ?? [],
        total: total?.rows[0],
        before: before?.rows[0],
        earlier,
        names: names?.rows ?? [],
        isIncomplete: periods?.isIncomplete,
        request,
        days,
      };
    },
    { afterMs: 200, everyMs: days <= 1 ? 15_000 : undefined },
  );

  return loaded(report, ({ periods, total, before, earlier, names, isIncomplete, request: { subject, by }, days }) => {
    if (!total) return card({}, empty(t.reports.nothing, days < 1 ? t.reports.backwards : t.reports.nothingAdvice));
    const isOfStaff = ["site", "agent", "team"].includes(subject);
    const [isOutgoing, kind] = [OUTGOING.includes(subject), word(kindOf(subject))];
    const figures = isOutgoing
      ? OF_OUTGOING
      : isOfStaff
        ? [...OF_STAFF, subject === "site" ? REFUSED : MISSED]
        : OF_CONTACTS;
    const periodOf = periodNames(by, days <= 1);
    /** @type {Column<Row>} */
    const named = {
      title: kind,
      cell: (row) =>
        nameOf(row) === ""
          ? subject === "team"
            ? t.teams.none
            : t.reports.removed
          : subject === "tenant"
            ? nameOf(row)
            : html`<a href=${here({ name: nameOf(row) })}>${displayName(kindOf(subject), nameOf(row))}</a>`,
      sort: nameOf,
    };
    const teamColumn = subject === "agent" &&
      names.some((row) => row.team) && {
        title: t.words.team,
        cell: (/** @type {Row} */ row) => row.team?.split(" ").map(teamName).join(", "),
      };
    const began = { title: t.reports.period, cell: periodOf };
    const hasLinks = ["queue", "agent", "team", "tenant"].includes(kindOf(subject));
    /** @type {Link} */
    const link = (field, own) => {
      const filters = (isOutgoing ? OUTGOING_FILTERS : CONTACT_FILTERS)[field];
      if (!filters || !hasLinks) return "";
      return address("contacts", {
        tab: "ended",
        from,
        to,
        zone,
        team: asked("team"),
        ...filters,
        ...(subject === "tenant" || !own ? {} : { [kindOf(subject)]: own }),
      });
    };
    const since = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeZone: zone }).formatRange(
      earlier.from_utc_ms,
      Math.max(earlier.from_utc_ms, earlier.to_utc_ms - 1),
    );
    const tile = (/** @type {Figure} */ { field, title }) => html`
      <div class="tile">
        <p class="name">${title}</p>
        <p class="value">${linked(shown(field)(total[field]), link(field, name))}</p>
        ${before && html`<p class="muted">${comparison(field, total, before)}</p>`}
      </div>`;
    return html`
      ${isIncomplete && notice(t.common.incomplete, "warn")}
      <div class="tiles">${figures.slice(0, 5).map(tile)}</div>
      ${before && html`<p class="hint">${t.reports.comparedWith(since)}</p>`}
      ${charts(withGaps(periods, PERIODS[by] ?? DAY_MS), periodOf, isOfStaff, isOutgoing)}
      ${card({ title: t.reports.byName(kind), about: hasLinks ? t.reports.toContacts : "", isFlush: true }, table({ label: t.reports.byName(kind), columns: [named, teamColumn, ...columnsOf(figures, link)], rows: names, id: nameOf, none: "" }))}
      ${card({ title: t.reports.byPeriod, isFlush: true }, table({ label: t.reports.byPeriod, columns: [began, ...columnsOf(figures)], rows: periods, id: (row) => `${row.start_utc_ms}`, none: "" }))}
      ${card({ title: t.reports.definitions, about: subject === "number" ? t.reports.ofNumbers : "" }, html`<div class="definitions">${facts(figures.map(({ title, about }) => [title, about]))}</div>`)}`;
  });
}

function Figures() {
  const [subjects, zone] = [subjectsOffered(), askedZone()];
  // The zone stands in the link, so that a colleague in another city sees the same days.
  useEffect(() => {
    if (asked("zone") !== zone) ask({ zone });
  });
  const usual = Object.entries(usualPeriods());
  const named = usual.find(([key]) => key === asked("period"))?.[1];
  const [subject, from, to] = [
    subjects.find((own) => own === asked("subject")) ?? "queue",
    asked("from") || named?.from || daysAgo(0),
    asked("to") || named?.to || daysAgo(0),
  ];
  const name = subject === "tenant" ? "" : asked("name").trim();
  const [from_utc_ms, to_utc_ms] = [midnight(from), midnight(to, 1)];
  const days = Math.round((to_utc_ms - from_utc_ms) / DAY_MS);
  const fitting = Object.keys(PERIODS).filter((by) => (days * DAY_MS) / (PERIODS[by] ?? 1) <= PERIODS_MAX);
  const by = fitting.includes(asked("by"))
    ? asked("by")
    : days <= 1
      ? "quarter"
      : days <= 3
        ? "hour"
        : days <= 92
          ? "day"
          : "month";
  const request = { subject, name, from_utc_ms, to_utc_ms, by, time_zone: zone, ...narrowing() };
  const isOfReasons = REASONS.includes(subject);
  const zones = [...new Set([zone, OWN_ZONE, "UTC", ...Intl.supportedValuesOf("timeZone")])];
  const choosePeriod = (/** @type {string} */ chosen) => ask({ ...usual.find(([key]) => key === chosen)?.[1], by: "" });
  const period = usual.find(([, own]) => own.from === from && own.to === to)?.[0] ?? "";
  const periods = optionsOf(
    usual.map(([key]) => key),
    period ? undefined : t.reports.ownDays,
    (key) => t.reports.periods[key] ?? key,
  );
  const kind = kindOf(subject);
  const which =
    name && !["site", "team"].includes(subject)
      ? command("stats", { [kind]: name })
      : `tandem stats${["agent", "team", "number", "site", "tenant"].includes(kind) ? ` --${kind}s` : ""}`;
  return page(
    {
      title: t.reports.title,
      about: t.reports.about(zone),
      command:
        which +
        (OUTGOING.includes(subject) ? " --outgoing" : isOfReasons ? ` --${subject}s` : "") +
        command("", { team: subject === "team" ? name : chosenTeam(), from, to, by }).replace("tandem ", ""),
      actions: html`
        ${may("SavedReports.Put") && button(t.savedReports.save, () => openSaving({ subject, only: name, team: chosenTeam(), by, time_zone: zone }, period))}
        ${action(t.common.exportCsv, () => (isOfReasons ? exportReasons : exportReport)(request))}`,
    },
    html`
      ${views("figures")}
      <div class="filters tight">
        ${field(
          t.reports.subject,
          select(
            subject,
            (subject) => ask({ subject, name: "", sort: "" }),
            optionsOf(subjects, undefined, subjectName),
          ),
        )}
        ${
          subject !== "tenant" &&
          field(
            t.common.name,
            picker(kind, asked("name"), (name) => ask({ name }), { placeholder: t.common.all }),
          )
        }
        ${field(t.reports.period, select(period, choosePeriod, periods))}
        ${field(
          t.common.from,
          dateInput(from, (from) => ask({ from })),
        )}
        ${field(
          t.common.to,
          dateInput(to, (to) => ask({ to })),
        )}
        ${field(
          t.reports.by,
          select(by, (by) => ask({ by }), optionsOf(fitting, undefined, word)),
        )}
        ${field(
          t.hours.zone,
          select(zone, (zone) => ask({ zone }), optionsOf(zones)),
        )}
      </div>
      <${isOfReasons ? Reasons : Results} key=${isOfReasons && subject} request=${request} from=${from} to=${to} days=${days} />`,
  );
}

// Saved reports, and when and to whom they are sent.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import {
  action,
  button,
  confirmed,
  dialogForm,
  field,
  input,
  openDialog,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { dateAndTime, NONE, word } from "../../lib/format.js";
import { nameFrom, unusedName } from "../../lib/naming.js";
import { displayName, useNames } from "../../lib/pickers.js";
import { useCall } from "../../lib/reading.js";
import { address, tenant } from "../../lib/route.js";
import { table } from "../../lib/table.js";
import { teamName } from "../../lib/teams.js";
import { card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { kindOf, subjectName } from "./figures.js";
import { usualPeriods } from "./periods.js";

/** @import { ListSavedReportsReply, SavedReport } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */
/** @typedef {Pick<SavedReport, "subject" | "only" | "team" | "by" | "time_zone">} View */

/**
 * The periods that can be saved: the API's word for each, and the page's.
 * @type {Record<string, keyof ReturnType<typeof usualPeriods>>}
 */
const PERIODS = {
  yesterday: "yesterday",
  "last-week": "lastWeek",
  "last-month": "lastMonth",
  today: "today",
  "this-week": "thisWeek",
  "this-month": "thisMonth",
};

/** @param {string} period */
const periodName = (period) => t.reports.periods[PERIODS[period] ?? ""] ?? period;

/** @param {View} view */
const about = ({ subject, only, team }) =>
  [subjectName(subject), displayName(kindOf(subject), only), teamName(team)].filter(Boolean).join(" · ");

const useSaved = (everyMs = 0) =>
  useCall("SavedReports.List", { tenant: tenant(), consistency: "CONSISTENCY_LINEARIZABLE" }, { everyMs });

/** @param {{ report: View & Partial<SavedReport>, known: ListSavedReportsReply }} props */
function ReportForm({ report, known }) {
  const calendars = useNames("calendar") ?? [];
  const [typed, setTyped] = useState({
    title: report.title ?? "",
    period: report.period ?? "last-week",
    by: report.by,
    timing: report.calendar ? "calendar" : report.at ? "at" : "",
    at: report.at || "07:00",
    calendar: report.calendar ?? "",
    mailTo: report.mail_to?.join(", ") ?? "",
    webhook: report.webhook ?? "",
  });
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const { period, by, timing, webhook } = typed;
  const run = async () => {
    const { subject, only, team, time_zone } = report;
    const title = typed.title.trim();
    const name =
      report.name ??
      unusedName(
        nameFrom(title) || "report",
        known.reports.map((other) => other.name),
      );
    const [at, calendar] = [timing === "at" ? typed.at : "", timing === "calendar" ? typed.calendar : ""];
    const mail_to = typed.mailTo
      .split(/[,;]/)
      .map((one) => one.trim())
      .filter(Boolean);
    if (timing !== "" && mail_to.length === 0 && webhook === "") throw new Error(t.savedReports.needsReceiver);
    const saved = { name, title, subject, only, team, by, time_zone, period, at, calendar, mail_to, webhook };
    await change("SavedReports.Put", { report: saved, tenant: tenant() });
    return t.savedReports.saved(title);
  };
  const { never, rhythms, byCalendar } = t.savedReports;
  /** @type {[string, string][]} */
  const timings = [
    ["", never],
    ["at", rhythms[period] ?? rhythms.daily ?? ""],
  ];
  if (calendars.length > 0 || report.calendar) timings.push(["calendar", byCalendar]);
  return dialogForm(
    { submit: t.common.save, run },
    html`
      <p class="muted">${about(report)} · ${report.time_zone}</p>
      ${field(t.savedReports.ownTitle, input(typed.title, set("title"), { required: true, maxlength: 150 }))}
      <div class="filters narrow">
        ${field(t.reports.period, select(period, set("period"), optionsOf(Object.keys(PERIODS), undefined, periodName)))}
        ${field(
          t.reports.by,
          select(
            by,
            set("by"),
            optionsOf(["quarter", "hour", "day", "week", "month", "all"], undefined, (own) =>
              own === "all" ? t.common.all : word(own),
            ),
          ),
        )}
      </div>
      <div class="filters narrow">
        ${field(t.savedReports.send, select(timing, set("timing"), timings))}
        ${timing === "at" && field(t.savedReports.at, input(typed.at, set("at"), { type: "time", required: true }))}
        ${timing === "calendar" && field(t.words.calendar, select(typed.calendar, set("calendar"), optionsOf(calendars, t.common.choose), { required: true }))}
      </div>
      ${field(t.savedReports.mailTo, input(typed.mailTo, set("mailTo"), { placeholder: "amy@example.net" }), known.has_mail_server ? t.savedReports.mailToHint : t.savedReports.noServer)}
      ${(known.webhooks.length > 0 || webhook) && field(t.savedReports.webhook, select(webhook, set("webhook"), optionsOf(known.webhooks, t.common.none)))}`,
  );
}

/** @param {{ report: View & Partial<SavedReport> }} props */
const Saving = ({ report }) => loaded(useSaved(), (known) => html`<${ReportForm} report=${report} known=${known} />`);

/**
 * @param {View} view
 * @param {string} shownPeriod In the page's word.
 */
export function openSaving(view, shownPeriod) {
  const period = Object.keys(PERIODS).find((key) => PERIODS[key] === shownPeriod);
  openDialog(t.savedReports.save.replace("…", ""), html`<${Saving} report=${{ ...view, period }} />`);
}

/** @param {SavedReport} report */
function actions(report) {
  const which = { name: report.name, tenant: tenant() };
  const removal = {
    title: t.common.removeThis(report.title),
    about: t.savedReports.removeAbout,
    run: () => change("SavedReports.Remove", which),
  };
  const send = () => change("SavedReports.Send", which).then(() => t.savedReports.sent);
  return html`
    ${(report.mail_to.length > 0 || report.webhook) && action(t.savedReports.sendNow, send, "small")}
    ${button(t.common.edit, () => openDialog(report.title, html`<${Saving} report=${report} />`), "small")}
    ${confirmed(t.common.remove, removal, "small danger")}`;
}

/** @param {SavedReport} report */
const linkTo = ({ subject, only, team, by, time_zone, period }) =>
  address("reports", { subject, name: only, team, by, zone: time_zone, period: PERIODS[period] ?? "" });

/** @param {number} utcMs */
const timeIfAny = (utcMs) => (utcMs ? dateAndTime(utcMs) : NONE);

/** @type {Column<SavedReport>[]} */
const COLUMNS = [
  {
    title: t.savedReports.ownTitle,
    kind: "wide",
    cell: (report) =>
      html`<a href=${linkTo(report)}>${report.title}</a><p class="muted">${about(report)} · ${periodName(report.period)}</p>`,
  },
  {
    title: t.savedReports.receivers,
    kind: "wide",
    cell: ({ mail_to, webhook, failure }) =>
      html`${[...mail_to, webhook].filter(Boolean).join(", ") || NONE}${failure && html`<p class="problem">${failure}</p>`}`,
  },
  { title: t.savedReports.next, cell: (report) => timeIfAny(report.next_utc_ms) },
  { title: t.savedReports.last, cell: (report) => timeIfAny(report.last_sent_utc_ms) },
  { title: t.common.actions, kind: "actions", cell: actions },
];

export function SavedReports() {
  const none = empty(t.savedReports.none, html`<a href=${address("reports")}>${t.savedReports.noneAdvice}</a>`);
  const rows = loaded(useSaved(10_000), ({ reports }) =>
    table({ label: t.savedReports.title, columns: COLUMNS, rows: reports, id: (report) => report.name, none }),
  );
  return card({ isFlush: true }, rows);
}

// The alerts that fire, and their rules. A rule is written as a sentence.

import { useState } from "preact/hooks";
import { alertId, amountText, unitOf } from "../lib/alerts.js";
import { change } from "../lib/api.js";
import { button, confirmed, dialogForm, field, input, openDialog, optionsOf, select } from "../lib/controls.js";
import { count, duration } from "../lib/format.js";
import { queueName } from "../lib/names.js";
import { unusedName } from "../lib/naming.js";
import { useNames } from "../lib/pickers.js";
import { useCall } from "../lib/reading.js";
import { tenant } from "../lib/route.js";
import { may, ownPurview } from "../lib/session.js";
import { figure, table } from "../lib/table.js";
import { chosenTeam, teamName } from "../lib/teams.js";
import { badge, card, empty, html, loaded, page } from "../lib/ui.js";
import { t } from "../texts.js";
import { alertBadge, alertLink } from "./top-bar.js";

/** @import { Alert, AlertRule } from "../../api" */
/** @import { Column } from "../lib/table.js" */

/**
 * The amber and the red level with which a new rule begins.
 * @type {Record<string, [number, number]>}
 */
const USUAL_LEVELS = {
  "longest-wait": [60, 120],
  waiting: [5, 10],
  "service-level": [80, 60],
  talk: [600, 1_200],
  hold: [60, 180],
  "wrap-up": [60, 180],
  break: [900, 1_800],
};

/** More would push the rules out of sight. */
const FIRING_SHOWN = 8;

/** @param {AlertRule} rule */
function sentence({ measure, queue, team, amber, red, for_ms }) {
  const levels = Object.entries({ amber, red }).flatMap(([level, amount]) =>
    amount === undefined ? [] : `${amountText(measure, amount)} (${t.alerts.levels[level]})`,
  );
  return t.alerts.sentence({
    what: t.alerts.measures[measure] ?? measure,
    where: [queueName(queue), teamName(team)].filter(Boolean).join(", "),
    isLow: measure === "service-level",
    levels: levels.join(", "),
    lasts: for_ms > 0 ? duration(for_ms) : "",
  });
}

/** @param {{ rule?: AlertRule, taken: string[] }} props */
function RuleForm({ rule, taken }) {
  const [queues = [], teams = [], purview] = [useNames("queue"), useNames("team"), ownPurview()];
  const levelsOf = (/** @type {(number | undefined)[]} */ [amber, red] = []) => ({
    amber: `${amber ?? ""}`,
    red: `${red ?? ""}`,
  });
  const [typed, setTyped] = useState({
    measure: rule?.measure ?? "longest-wait",
    queue: rule?.queue ?? (purview.teams.length > 0 ? "" : (purview.queues[0] ?? "")),
    team: rule?.team ?? (chosenTeam() || (purview.teams[0] ?? "")),
    lasts: `${(rule?.for_ms ?? 0) / 1_000}`,
    ...levelsOf(rule ? [rule.amber, rule.red] : USUAL_LEVELS["longest-wait"]),
  });
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const { measure, team } = typed;
  const queue = measure === "break" ? "" : typed.queue;
  const isLow = measure === "service-level";
  const run = async () => {
    const [amber, red] = [typed.amber, typed.red].map((text) => (text === "" ? undefined : Number(text)));
    if (amber === undefined && red === undefined) throw new Error(t.alerts.needsLevel);
    if (amber !== undefined && red !== undefined) {
      if (isLow && red >= amber) throw new Error(t.alerts.needsLowerRed);
      if (!isLow && red <= amber) throw new Error(t.alerts.needsHigherRed);
    }
    const name = rule?.name ?? unusedName([measure, team, queue].filter(Boolean).join("-").slice(0, 59), taken);
    await change("Alerts.PutRule", {
      rule: { name, measure, queue, team, amber, red, for_ms: Number(typed.lasts) * 1_000 },
      tenant: tenant(),
    });
  };
  const level = (/** @type {"amber" | "red"} */ key) =>
    field(
      `${t.alerts.levels[key]} (${t.alerts.units[unitOf(measure)]})`,
      input(typed[key], set(key), { type: "number", min: 0, max: isLow ? 100 : 1e9 }),
    );
  const chooseMeasure = (/** @type {string} */ chosen) =>
    setTyped({ ...typed, measure: chosen, ...levelsOf(USUAL_LEVELS[chosen]) });
  const among = (/** @type {string[]} */ names, /** @type {string} */ own) =>
    [...new Set([...names, own])].filter(Boolean);
  return dialogForm(
    { submit: t.common.save, run },
    html`
      <div class="filters narrow">
        ${field(t.alerts.when, select(measure, chooseMeasure, Object.entries(t.alerts.measures)))}
        ${measure !== "break" && field(t.alerts.inQueue, select(queue, set("queue"), optionsOf(among(queues, queue), t.alerts.anyQueue, queueName)))}
        ${(teams.length > 0 || team) && field(t.alerts.ofTeam, select(team, set("team"), optionsOf(among(teams, team), purview.teams.length > 0 ? undefined : t.alerts.anyTeam, teamName)))}
      </div>
      <p class="strong">${isLow ? t.alerts.below : t.alerts.above}</p>
      <div class="filters narrow">
        ${level("amber")}${level("red")}
        ${field(t.alerts.lasts, input(typed.lasts, set("lasts"), { type: "number", min: 0, max: 86_400 }))}
      </div>`,
  );
}

/** @param {AlertRule} rule */
function actions(rule) {
  const removal = {
    title: t.common.removeThis(rule.name),
    about: t.alerts.removeAbout,
    run: () => change("Alerts.RemoveRule", { name: rule.name, tenant: tenant() }),
  };
  return html`
    ${button(t.common.edit, () => openDialog(rule.name, html`<${RuleForm} rule=${rule} taken=${[]} />`), "small")}
    ${confirmed(t.common.remove, removal, "small danger")}`;
}

function Rules() {
  const list = useCall("Alerts.ListRules", { tenant: tenant(), consistency: "CONSISTENCY_LINEARIZABLE" });
  const taken = list.data?.rules.map((rule) => rule.name) ?? [];
  /** @type {(Column<AlertRule> | false)[]} */
  const columns = [
    {
      title: t.alerts.when,
      kind: "wide",
      cell: (rule) => html`${sentence(rule)} ${rule.problem && badge(rule.problem, "warn")}`,
    },
    { title: t.common.name, cell: (rule) => html`<span class="muted">${rule.name}</span>` },
    may("Alerts.PutRule") && { title: t.common.actions, kind: "actions", cell: actions },
  ];
  const add =
    may("Alerts.PutRule") &&
    button(t.alerts.create, () => openDialog(t.alerts.create, html`<${RuleForm} taken=${taken} />`), "primary");
  const none = empty(t.alerts.noRules, t.alerts.noRulesAdvice);
  return card(
    {
      title: t.alerts.rules,
      about: ownPurview().isLimited ? t.alerts.ownOnly : t.alerts.about,
      actions: add,
      isFlush: true,
    },
    loaded(list, ({ rules }) => table({ label: t.alerts.rules, columns, rows: rules, id: (rule) => rule.name, none })),
  );
}

function Firing() {
  const [showsAll, setShowsAll] = useState(false);
  const rows = loaded(useCall("Alerts.List", { tenant: tenant() }, { everyMs: 2_000 }), ({ alerts, as_of }) => {
    /** @type {Column<Alert>[]} */
    const columns = [
      { title: t.alerts.level, cell: alertBadge },
      { title: t.alerts.where, cell: alertLink },
      { title: t.many.what, cell: (alert) => t.alerts.measures[alert.measure] },
      { title: t.alerts.rule, cell: (alert) => html`<span class="muted">${alert.rule}</span>` },
      { title: t.alerts.firedAt, kind: "number", cell: (alert) => amountText(alert.measure, alert.amount) },
      figure(t.agents.inState, (alert) => Math.max(0, (as_of?.cluster_time_ms ?? 0) - alert.since_ms), duration),
    ];
    const shown = showsAll ? alerts : alerts.slice(0, FIRING_SHOWN);
    const fold = showsAll ? t.alerts.showWorst : t.alerts.showAll(count(alerts.length));
    return html`<div>
      ${table({ label: t.alerts.firing, columns, rows: shown, id: alertId, none: empty(t.alerts.quiet) })}
      ${alerts.length > FIRING_SHOWN && html`<p class="more">${button(fold, () => setShowsAll(!showsAll), "small")}</p>`}
    </div>`;
  });
  return card({ title: t.alerts.firing, isFlush: true }, rows);
}

export const AlertsPage = () =>
  page({ title: t.alerts.title, command: "tandem alert list" }, html`<${Firing} /><${Rules} />`);

// Changes many agents at once.

import { useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import {
  action,
  button,
  cancel,
  confirmed,
  field,
  form,
  input,
  openDialog,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { count } from "../../lib/format.js";
import { agentName } from "../../lib/names.js";
import { displayName, useNames } from "../../lib/pickers.js";
import { address, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { documentOf, draftOf } from "../configuration/draft.js";
import { planDocument } from "../configuration/plan.js";
import { handedOver } from "../rebalance/edit.js";

/** @import { Agent } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */
/** @typedef {(chosen: string[]) => void} Choose */
/** @typedef {{ what: string, name: string, level: string }} Change */

/** The node's limit for one request. */
const STATES_AT_ONCE = 250;
const SETTINGS_AT_ONCE = 10;

/**
 * @param {string[]} chosen
 * @param {Choose} choose
 * @returns {Column<Agent>}
 */
export const selectColumn = (chosen, choose) => ({
  title: t.common.choose,
  kind: "actions",
  cell: ({ name, settings }) =>
    html`<input type="checkbox" class="select" aria-label=${t.many.choose(settings.display_name || name)} checked=${chosen.includes(name)}
      onChange=${() => choose(chosen.includes(name) ? chosen.filter((other) => other !== name) : [...chosen, name])} />`,
});

/**
 * @param {string[]} names
 * @param {string} change
 */
async function setStates(names, change) {
  /** @type {string[]} */
  const refusals = [];
  for (let at = 0; at < names.length; at += STATES_AT_ONCE) {
    const { results } = await call("Agents.SetStates", {
      names: names.slice(at, at + STATES_AT_ONCE),
      change,
      tenant: tenant(),
    });
    refusals.push(
      ...results.flatMap(({ refusal }, own) => (refusal ? `${agentName(names[at + own] ?? "")}: ${refusal}` : [])),
    );
  }
  const done = t.many.done(count(names.length - refusals.length));
  if (refusals[0]) throw new Error(`${done} ${t.many.refused(count(refusals.length), refusals[0])}`);
  return done;
}

/**
 * An agent's settings, as `Settings.Show` gives them, after a change.
 * @param {Record<string, any>} settings
 * @param {Change} change
 */
function changed(settings, { what, name, level }) {
  const without = (/** @type {object} */ table = {}) =>
    Object.fromEntries(Object.entries(table).filter(([key]) => key !== name));
  const others = (settings.queues ?? []).filter((/** @type {string} */ queue) => queue !== name);
  if (what === "team") return { ...settings, team: name };
  if (what === "skill")
    return {
      ...settings,
      skills: { ...without(settings.skills), ...(Number(level) > 0 && { [name]: Number(level) }) },
    };
  if (what === "join") return { ...settings, queues: [...others, name] };
  return { ...settings, queues: others, tiers: without(settings.tiers), reserve: without(settings.reserve) };
}

/**
 * @param {string[]} names
 * @param {Change} change
 */
export async function planSettings(names, change) {
  const definition = (await call("Settings.Describe", {})).kinds.find((kind) => kind.key === "agent");
  const documentFor = async (/** @type {string} */ name) => {
    const { json } = await call("Settings.Show", {
      kind: "agent",
      name,
      tenant: tenant(),
      consistency: "CONSISTENCY_LINEARIZABLE",
    });
    return definition ? documentOf(definition, draftOf(definition, changed(JSON.parse(json), change))) : "";
  };
  const documents = [];
  for (let at = 0; at < names.length; at += SETTINGS_AT_ONCE)
    documents.push(...(await Promise.all(names.slice(at, at + SETTINGS_AT_ONCE).map(documentFor))));
  await planDocument(documents.join("\n"), {});
}

/**
 * A supervisor may not change settings, and moves agents by a plan that can be undone.
 * @param {string[]} names
 * @param {Change} change
 */
async function planMoves(names, { what, name }) {
  handedOver.set(names.map((agent) => ({ agent, join: [], leave: [], [what]: [name] })));
  location.hash = address("rebalance");
}

/** @param {{ names: string[] }} props */
function ChangeForm({ names }) {
  const [change, setChange] = useState({ what: "join", name: "", level: "5" });
  const set = (/** @type {keyof Change} */ key) => (/** @type {string} */ value) =>
    setChange({ ...change, [key]: value });
  const kind = change.what === "team" ? "team" : "queue";
  const all = useNames(kind) ?? [];
  const [changes, plan] = may("Config.Apply")
    ? [Object.keys(t.many.changes), planSettings]
    : [["join", "leave"], planMoves];
  const choices = optionsOf(all, kind === "team" ? t.teams.none : t.common.choose, (name) => displayName(kind, name));
  const fields =
    change.what === "skill"
      ? html`${field(t.many.skill, input(change.name, set("name"), { required: true }))}
          ${field(t.many.level, input(change.level, set("level"), { type: "number", min: 0, required: true }), t.many.levelHint)}`
      : field(t.words[kind], select(change.name, set("name"), choices, { required: kind === "queue" }));
  const what = select(
    change.what,
    (what) => setChange({ ...change, what, name: "" }),
    optionsOf(changes, undefined, (key) => t.many.changes[key] ?? key),
  );
  return form(
    { submit: t.many.toPlan, run: () => plan(names, { ...change, name: change.name.trim() }), beside: cancel() },
    html`${field(t.many.what, what)}${fields}`,
  );
}

/**
 * Only agents who are in the list count, so that a filter never leaves unseen ones selected.
 * @param {Agent[]} listed
 * @param {string[]} chosen
 * @param {Choose} choose
 */
export function manyActions(listed, chosen, choose) {
  const all = listed.map((agent) => agent.name);
  const names = all.filter((name) => chosen.includes(name));
  const title = t.many.chosen(count(names.length));
  const ending = {
    title: t.agents.logOut,
    about: `${title}. ${t.agents.afterContact}`,
    run: () => setStates(names, "logout"),
  };
  const label = may("Config.Apply") ? t.many.change : may("Rebalance.Apply") && t.many.lend;
  const actions = html`
    <span class="strong">${title}</span>
    ${action(t.agents.logIn, () => setStates(names, "login"), "small")}
    ${action(t.agents.makeReady, () => setStates(names, "ready"), "small")}
    ${action(t.agents.makeNotReady, () => setStates(names, "not-ready"), "small")}
    ${confirmed(t.agents.logOut, ending, "small")}
    ${label && button(label, () => openDialog(title, html`<${ChangeForm} names=${names} />`), "small")}`;
  const isAll = names.length === all.length;
  return (
    all.length > 0 &&
    html`<div class="row selection">${button(isAll ? t.many.chooseNone : t.many.chooseAll, () => choose(isAll ? [] : all), "small")}${names.length > 0 && actions}</div>`
  );
}

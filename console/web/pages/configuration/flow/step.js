// The side panel of the flow editor: the fields of one step, or the choice of a new one.

import { useState } from "preact/hooks";
import { call } from "../../../lib/api.js";
import { button, field, input, openDialog, optionsOf, player, select } from "../../../lib/controls.js";
import { queueName } from "../../../lib/names.js";
import { isName, nameFrom, unusedName } from "../../../lib/naming.js";
import { displayName, useNames } from "../../../lib/pickers.js";
import { tenant } from "../../../lib/route.js";
import { may } from "../../../lib/session.js";
import { html, notice } from "../../../lib/ui.js";
import { t } from "../../../texts.js";
import { fieldsOf, itemsOf } from "../draft.js";
import { recordEditor, titleOf } from "../editor.js";
import { Upload } from "../prompts.js";
import { ACTIONS, actionOf, END, hasNext, newSteps, nextOf, redirected, renamed, SINGLE_WAYS } from "./steps.js";

/** @import { SettingDefinition as Definition } from "../../../../api" */
/** @import { View } from "../../../lib/ui.js" */
/** @import { Draft } from "../draft.js" */
/** @import { Step } from "./steps.js" */
/** @typedef {(steps: Step[], selected?: string) => void} Change */

const USUAL_ACTIONS = 6;
const FOLDED = ["tries", "timeout_ms", "no_input", "wrong_input"];
const KEYS = [..."1234567890*#"];

/** @param {(action: string) => void} choose */
export function actionCards(choose) {
  const choice = (/** @type {string} */ action) => html`
    <button type="button" key=${action} onClick=${() => choose(action)}>
      <span class="strong">${t.flow.actions[action]?.[0]}</span> <span class="muted">${t.flow.actions[action]?.[1]}</span>
    </button>`;
  const actions = Object.keys(ACTIONS);
  return html`
    <div class="cards">${actions.slice(0, USUAL_ACTIONS).map(choice)}</div>
    <details><summary>${t.flow.moreActions}</summary><div class="cards">${actions.slice(USUAL_ACTIONS).map(choice)}</div></details>`;
}

/**
 * A name that does not exist stays among the choices, so that the field shows what the problem speaks of.
 * @param {{ kind: string, value: string, set: (name: string) => void, label?: string }} props
 */
function Choice({ kind, value, set, label }) {
  const names = [...new Set([...(useNames(kind) ?? []), value])].filter(Boolean);
  return select(
    value,
    set,
    optionsOf(names, t.common.choose, (name) => displayName(kind, name)),
    { "aria-label": label },
  );
}

/**
 * @param {string} title
 * @param {Draft} draft
 * @param {(draft: Draft) => void} set
 */
function promptsField(title, draft, set) {
  const names = itemsOf(draft).map((name) => String(name ?? ""));
  const row = (/** @type {string} */ name, /** @type {number} */ at) => html`
    <div class="row">
      <${Choice} kind="prompt" value=${name} set=${(/** @type {string} */ own) => set(names.with(at, own))} label="${t.flow.prompt} ${at + 1}" />
      ${button("×", () => set(names.toSpliced(at, 1)), "", { "aria-label": t.common.removeThis(`${t.flow.prompt} ${at + 1}`) })}
      ${name && player(name, name, () => call("Prompts.Get", { name, tenant: tenant() }))}
    </div>`;
  const uploaded = (/** @type {string} */ name) => set([...names.filter((other) => other && other !== name), name]);
  return html`
    <fieldset class="stack part"><legend>${title}</legend>${names.map(row)}
      <p class="row">
        ${button(t.flow.addPrompt, () => set([...names, ""]), "small")}
        ${may("Prompts.Put") && button(t.flow.newPrompt, () => openDialog(t.configuration.upload, html`<${Upload} uploaded=${uploaded} />`), "small")}
      </p>
    </fieldset>`;
}

/**
 * Chooses where one way leads. Choosing a queue makes its step, unless the flow has one.
 * @param {{ steps: Step[], step: Step, way: { key: string, entry?: number }, to: string, none?: string, label?: string, change: Change }} props
 */
function Destination({ steps, step, way, to, none, label, change }) {
  const queues = useNames("queue")?.filter((queue) => !steps.some((other) => other.queue === queue)) ?? [];
  const choose = (/** @type {Event} */ event) => {
    const [sort, name = ""] = /** @type {HTMLSelectElement} */ (event.currentTarget).value.split(" ");
    if (sort === "step") return change(redirected(steps, step.name, way, name || END));
    if (sort === "queue")
      return change(
        redirected(steps, step.name, way, [
          {
            name: unusedName(
              name,
              steps.map((one) => one.name),
            ),
            queue: name,
          },
        ]),
      );
    const added = newSteps(name, END, steps);
    change(redirected(steps, step.name, way, added), added[0].name);
  };
  const option = (/** @type {string} */ value, /** @type {string | undefined} */ text) =>
    html`<option key=${value} value=${value}>${text}</option>`;
  const stepOption = (/** @type {Step} */ one) =>
    option(
      `step ${one.name}`,
      `${t.flow.actions[actionOf(one)]?.[0]}: ${one.queue ? queueName(String(one.queue)) : one.name}`,
    );
  return html`
    <select aria-label=${label} value="step ${to === END ? "" : to}" onChange=${choose}>
      ${option("step ", none ?? t.flow.end)}
      <optgroup label=${t.rebalance.steps}>${steps.map(stepOption)}</optgroup>
      <optgroup label=${t.queues.title}>${queues.map((name) => option(`queue ${name}`, queueName(name)))}</optgroup>
      <optgroup label=${t.flow.newStep}>${Object.keys(ACTIONS).map((action) => option(`new ${action}`, `${t.flow.actions[action]?.[0]}…`))}</optgroup>
    </select>`;
}

/**
 * A name is taken when the field is left, because each letter on the way would be a name too.
 * @param {{ steps: Step[], step: Step, change: Change }} props
 */
function StepName({ steps, step, change }) {
  const [typed, setTyped] = useState(step.name);
  const take = () => {
    const others = steps.filter((other) => other !== step).map((other) => other.name);
    const name = unusedName(isName(typed) ? typed : nameFrom(typed) || step.name, others);
    setTyped(name);
    if (name !== step.name) change(renamed(steps, step.name, name), name);
  };
  return html`<div onChange=${take}>${field(t.flow.stepName, input(typed, setTyped))}</div>`;
}

/** @param {{ fields: Definition[], steps: Step[], step: Step, problems: string[], change: Change }} props */
export function StepFields({ fields, steps, step, problems, change }) {
  const action = actionOf(step);
  const put = (/** @type {Draft} */ next) =>
    change(steps.with(steps.indexOf(step), { ...fieldsOf(next), name: step.name }));
  const shared = { steps, step, change };

  /** @type {(key: string, title: string) => View} */
  const table = (key, title) => {
    const pairs = itemsOf(step[key]).map(itemsOf);
    const set = (/** @type {Draft[]} */ next) => put({ ...step, [key]: next });
    const free = KEYS.filter((one) => !pairs.some(([when]) => when === one));
    const row = (/** @type {Draft[]} */ [when, to], /** @type {number} */ entry) => {
      const [text, say] = [String(when ?? ""), (/** @type {string} */ own) => set(pairs.with(entry, [own, to]))];
      const more = { "aria-label": `${title} ${entry + 1}`, class: "when" };
      return html`<div class="row nowrap">
        ${key === "keys" ? select(text, say, optionsOf(KEYS.filter((one) => one === text || free.includes(one))), more) : input(text, say, more)}
        <${Destination} ...${shared} way=${{ key, entry }} to=${String(to ?? "")} none=${t.common.choose} label=${t.flow.leadsTo(text)} />
        ${button("×", () => set(pairs.toSpliced(entry, 1)), "", { "aria-label": t.common.removeThis(text) })}
      </div>`;
    };
    const add = () => set([...pairs, [key === "keys" ? free[0] : "", ""]]);
    return html`<fieldset class="stack part"><legend>${title}</legend>${pairs.map(row)}
      ${free.length > 0 && html`<p>${button(t.common.add, add, "small", { "aria-label": t.configuration.addTo(title) })}</p>`}</fieldset>`;
  };

  /** @type {(key: string) => View} */
  const fieldOf = (key) => {
    const definition = fields.find((one) => one.key === key);
    if (!definition || key === "hang_up" || (key === "next" && !hasNext(step))) return null;
    const [title, set] = [
      t.settings.titles[`${action}.${key}`] ?? titleOf(definition),
      (/** @type {Draft} */ value) => put({ ...step, [key]: value }),
    ];
    if (definition.inner[0]?.kind === "prompt") return promptsField(title, step[key], set);
    if (key === "keys" || key === "answers") return table(key, title);
    if (definition.kind && key !== "transfer")
      return field(title, html`<${Choice} kind=${definition.kind} value=${step[key]} set=${set} />`);
    if (!SINGLE_WAYS.includes(key)) return recordEditor([definition], step, put);
    const to = key === "next" ? nextOf(steps, step) : String(step[key] ?? "");
    return field(
      title,
      html`<${Destination} ...${shared} way=${{ key }} to=${to} none=${key.endsWith("_input") ? t.flow.asOtherwise : undefined} />`,
    );
  };
  const keys = [action, ...(ACTIONS[action] ?? [])];
  return html`
    ${
      problems.length > 0 &&
      notice(
        problems.map((text) => html`<p>${text}</p>`),
        "warn",
      )
    }
    ${keys.filter((key) => !FOLDED.includes(key)).map(fieldOf)}
    <details><summary>${t.flow.moreSettings}</summary>
      <div class="stack"><${StepName} ...${shared} />${keys.filter((key) => FOLDED.includes(key)).map(fieldOf)}</div>
    </details>`;
}

// Makes a form of a setting's definition, so that a new setting needs no work here.

import { button, checkbox, field, input, optionsOf, select } from "../../lib/controls.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { fieldsOf, itemsOf } from "./draft.js";

/** @import { SettingDefinition as Definition } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */
/** @import { Draft } from "./draft.js" */
/** @typedef {(draft: Draft) => void} Set */

/** @param {Definition} definition */
function titleOf({ key, shape, inner }) {
  const words = key.replace(/_ms$/, "").replaceAll("_", " ");
  const title = words.charAt(0).toUpperCase() + words.slice(1);
  return shape === "millis" || inner[0]?.shape === "millis" ? t.configuration.inSeconds(title) : title;
}

/** @param {Definition} definition */
const isScalar = ({ shape }) => !["record", "list", "map"].includes(shape);

/**
 * The control of a single value.
 * @param {Definition} definition
 * @param {Draft} draft
 * @param {Set} set
 * @param {string} [label] For one without a label beside it.
 */
function control({ shape, words, min, max, preset, required }, draft, set, label) {
  const [text, more] = [String(draft ?? ""), { required, "aria-label": label }];
  if (shape === "one-of")
    return select(text, set, optionsOf(words, preset ? t.configuration.preset(preset) : t.common.none), more);
  if (shape === "hours") return input(text, set, { ...more, placeholder: t.configuration.hoursExample, rows: 4 });
  if (shape !== "whole" && shape !== "millis") return input(text, set, { ...more, placeholder: preset });
  const unit = shape === "millis" ? 1_000 : 1;
  const placeholder = /^\d+$/.test(preset) ? Number(preset) / unit : preset;
  return input(text, set, {
    ...more,
    type: "number",
    min: min / unit,
    max: max / unit,
    step: unit === 1 ? 1 : "any",
    placeholder,
  });
}

/**
 * The fields of a record. In a list, only those that are set are shown, and the others can be added.
 * @param {Definition[]} fields
 * @param {Draft} draft
 * @param {Set} set
 * @param {{ isSparse?: boolean }} [how]
 * @returns {View}
 */
export function recordEditor(fields, draft, set, { isSparse } = {}) {
  const values = fieldsOf(draft);
  const isShown = (/** @type {Definition} */ own) => !isSparse || own.required || values[own.key] !== undefined;
  const others = fields.filter((own) => !isShown(own));
  const add = (/** @type {string} */ key) =>
    set({ ...values, [key]: fields.find((own) => own.key === key)?.shape === "flag" ? true : "" });
  const addable = [["", t.configuration.addSetting], ...others.map((own) => [own.key, titleOf(own)])];
  return html`<div class="form">
    ${fields.filter(isShown).map((own) => html`<div key=${own.key} class=${isScalar(own) ? "" : "whole"}>${editor(own, values[own.key], (value) => set({ ...values, [own.key]: value }))}</div>`)}
    ${others.length > 0 && html`<div class="whole">${select("", add, /** @type {[string, string][]} */ (addable), { "aria-label": t.configuration.addSetting, class: "short" })}</div>`}
  </div>`;
}

/**
 * An item of a list, or a value of a table.
 * @param {Definition} definition
 * @param {Draft} draft
 * @param {Set} set
 * @param {string} label
 * @returns {View}
 */
function itemEditor(definition, draft, set, label) {
  if (definition.shape === "record")
    return html`<div class="item">${recordEditor(definition.inner, draft, set, { isSparse: definition.inner.length > 3 })}</div>`;
  return isScalar(definition)
    ? control(definition, draft, set, label)
    : html`<div class="item stack">${itemsEditor(definition, draft, set, label)}</div>`;
}

/**
 * @param {Definition} definition
 * @param {Draft} draft
 * @param {Set} set
 * @param {string} title
 */
function itemsEditor({ shape, inner: [first, second], max }, draft, set, title) {
  const items = itemsOf(draft);
  if (!first) return null;
  const row = (/** @type {Draft} */ item, /** @type {number} */ at) => {
    const [label, put] = [`${title} ${at + 1}`, (/** @type {Draft} */ value) => set(items.with(at, value))];
    const [key, value] = itemsOf(item);
    const parts = second
      ? html`${control(first, key, (own) => put([own, value]), label)}${itemEditor(second, value, (own) => put([key, own]), t.configuration.valueOf(label))}`
      : itemEditor(first, item, put, label);
    return html`<div class="row nowrap entry">${parts}${button("×", () => set(items.toSpliced(at, 1)), "", { "aria-label": t.common.removeThis(label) })}</div>`;
  };
  const add = () => set([...items, shape === "map" ? ["", undefined] : undefined]);
  return html`${items.map(row)}${items.length < max && html`<p>${button(t.common.add, add, "small", { "aria-label": t.configuration.addTo(title) })}</p>`}`;
}

/**
 * @param {Definition} definition
 * @param {Draft} draft
 * @param {Set} set
 * @returns {View}
 */
function editor(definition, draft, set) {
  const [title, { shape, help, inner }] = [titleOf(definition), definition];
  const hint = help.split("`").map((part, at) => (at % 2 === 1 ? html`<code>${part}</code>` : part));
  if (shape === "flag")
    return html`${checkbox(title, draft === true, (isOn) => set(isOn || undefined))}<p class="hint">${hint}</p>`;
  if (isScalar(definition)) return field(title, control(definition, draft, set), hint);
  const given =
    itemsOf(draft).length ||
    Object.values(fieldsOf(draft)).filter((value) => value !== undefined && value !== "").length;
  // The fields of a record that may be left out are needed only once it is begun.
  const fields = inner.map((own) => ({ ...own, required: false }));
  return html`
    <details class="group">
      <summary>${title} <span class="muted">${given > 0 ? t.configuration.given(given) : ""}</span></summary>
      <div class="stack"><p class="hint">${hint}</p>${shape === "record" ? recordEditor(fields, draft, set) : itemsEditor(definition, draft, set, title)}</div>
    </details>`;
}

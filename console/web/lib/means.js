// A mean is never shown without its count and its margin: a few calls say little.

import { t } from "../texts.js";
import { count, decimal, NONE } from "./format.js";
import { html } from "./ui.js";

/** @import { Mean } from "../../api" */
/** @typedef {"percent" | "rating" | "number"} Unit */

/** @type {(value: number, unit: Unit) => string} */
const digits = (value, unit) => decimal(value, unit === "rating" ? 2 : 1);

/** @type {(mean: Mean | undefined, unit: Unit) => string} */
function meanText(mean, unit) {
  if (!mean?.count) return NONE;
  return unit === "percent" ? t.forms.percent(digits(mean.mean, unit)) : digits(mean.mean, unit);
}

/** @type {(mean: Mean, unit: Unit) => string} */
const marginText = ({ margin }, unit) => (margin === undefined ? "" : `± ${digits(margin, unit)}`);

/**
 * For a table's cell.
 * @param {Mean | undefined} mean
 * @param {Unit} unit
 */
export const meanView = (mean, unit) =>
  html`${meanText(mean, unit)} ${!!mean?.count && html`<span class="hint">${marginText(mean, unit)} (${count(mean.count)})</span>`}`;

/**
 * @param {string} title
 * @param {Mean | undefined} mean
 * @param {Unit} unit
 * @param {(amount: number) => string} counted Says what was counted.
 */
export const meanTile = (title, mean, unit, counted) => html`
  <div class="tile">
    <p class="name">${title}</p>
    <p class="value">${meanText(mean, unit)}</p>
    <p class="muted">${[mean?.count && marginText(mean, unit), counted(mean?.count ?? 0)].filter(Boolean).join(" · ")}</p>
  </div>`;

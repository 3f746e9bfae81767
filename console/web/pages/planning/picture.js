// Some days as one wide picture, with a value for each quarter of an hour.

import { roundTop } from "../../lib/charts.js";
import { html } from "../../lib/ui.js";
import { amount } from "./asking.js";

/**
 * @typedef {object} Layer
 * @property {string} name
 * @property {"accent" | "soft" | "warn" | "ink"} look
 * @property {(number | undefined)[]} values
 * @property {number[]} [from] With this, it is the area between these and its values.
 */

const [WIDTH, HEIGHT, LEFT] = [1_100, 190, 44];
const BOTTOM = HEIGHT - 22;

/** @param {{ label: string, days: { title: string, first: number }[], layers: Layer[] }} picture */
export function picture({ label, days, layers }) {
  const count = Math.max(1, ...layers.map(({ values }) => values.length));
  const top = roundTop(Math.max(...layers.map(({ values }) => Math.max(0, ...values.map((value) => value ?? 0)))));
  const x = (/** @type {number} */ at) => (LEFT + ((WIDTH - LEFT) * at) / count).toFixed(1);
  const y = (/** @type {number} */ value) => (BOTTOM - ((BOTTOM - 8) * value) / top).toFixed(1);
  /** @param {Layer} layer */
  const draw = ({ look, values, from }) => {
    const step = (/** @type {number | undefined} */ value, /** @type {number} */ at) =>
      value === undefined ? "" : `${values[at - 1] === undefined ? `M${x(at)} ` : "V"}${y(value)}H${x(at + 1)}`;
    const upper = values.map(step).join("");
    if (!from) return html`<path class="line ${look}" d=${upper} />`;
    const lower = from.map((value, at) => `V${y(value)}H${x(at)}`).reverse();
    return html`<path class="area ${look}" d="${upper}${lower.join("")}z" />`;
  };
  const every = Math.ceil(days.length / 10);
  return html`
    <figure class="chart days">
      <figcaption>${layers.map(({ name, look }) => html`<span class="key ${look}">${name}</span>`)}</figcaption>
      <div class="scroll" tabindex="0" role="group" aria-label=${label}>
        <svg viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label=${label}>
          ${[0, 1, 2, 3, 4].map((part) => html`<path class="grid" d="M${LEFT} ${y((top * part) / 4)}H${WIDTH}" /><text x=${LEFT - 8} y=${Number(y((top * part) / 4)) + 4} text-anchor="end">${amount((top * part) / 4)}</text>`)}
          ${days.map(({ title, first }, at) => at % every === 0 && html`<path class="grid" d="M${x(first)} 0V${HEIGHT}" /><text x=${Number(x(first)) + 6} y=${HEIGHT - 6}>${title}</text>`)}
          ${layers.map(draw)}
        </svg>
      </div>
    </figure>`;
}

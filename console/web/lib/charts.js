// Small charts as SVG. Each stands beside the same figures as text.

import { html } from "./ui.js";

/** @import { Tone } from "./ui.js" */
/** @typedef {{ name: string, look: "accent" | "soft" | "warn", values: (number | undefined)[] }} Series */

/**
 * A line through the values that there are.
 * @param {(number | undefined)[]} values
 * @param {(at: number) => number} x
 * @param {(value: number) => number} y
 */
const line = (values, x, y) =>
  values
    .map((value, at) =>
      value === undefined
        ? ""
        : `${values[at - 1] === undefined ? "M" : "L"}${x(at).toFixed(1)} ${y(value).toFixed(1)}h0`,
    )
    .join("");

/**
 * A trend, on a scale that begins at zero.
 * @param {(number | undefined)[]} values
 */
export function sparkline(values) {
  const top = Math.max(1, ...values.map((value) => value ?? 0));
  const path = line(
    values,
    (at) => (100 * at) / Math.max(1, values.length - 1),
    (value) => 30 - (28 * value) / top,
  );
  return html`<svg class="spark" viewBox="0 0 100 32" preserveAspectRatio="none" aria-hidden="true">${values.length > 1 && html`<path d=${path} />`}</svg>`;
}

/**
 * @param {number} value
 * @param {number} top
 * @param {Tone} [tone]
 */
export const bar = (value, top, tone = "") =>
  html`<span class="bar ${tone}" aria-hidden="true"><i style=${{ width: `${Math.min(100, (100 * value) / (top || 1))}%` }} /></span>`;

/**
 * A scale's top that four lines divide into round numbers.
 * @param {number} most
 */
export function roundTop(most) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, most / 4)));
  return 4 * unit * ([1, 2, 3, 5, 10].find((step) => 4 * unit * step >= most) ?? 10);
}

/**
 * Series over periods, as columns or as lines.
 * @param {{ label: string, periods: string[], series: Series[], show: (value: number) => string, asLines?: boolean, top?: number, height?: number }} chart
 */
export function chart({ label, periods, series, show, asLines, top: given, height = 190 }) {
  const [width, left, bottom] = [560, 48, height - 24];
  const top =
    given ??
    roundTop(
      series.reduce((most, one) => one.values.reduce((own = 0, value) => Math.max(own, value ?? 0), most) ?? 0, 0),
    );
  const step = (width - left) / Math.max(1, periods.length);
  const thick = Math.min(18, (0.8 * step) / series.length);
  const x = (/** @type {number} */ at) => left + step * (at + 0.5);
  const y = (/** @type {number} */ value) => bottom - ((bottom - 10) * value) / top;
  const draw = (/** @type {Series} */ { look, values }, /** @type {number} */ place) => {
    if (asLines)
      return html`<path class="line ${look}" d=${line(values, x, y)} />${periods.length <= 40 && html`<path class="line dots ${look}" d=${line(values, x, y).replaceAll("L", "M")} />`}`;
    const columns = values.map(
      (value = 0, at) =>
        `M${(x(at) + thick * (place - series.length / 2)).toFixed(1)} ${bottom}V${y(value).toFixed(1)}h${(thick * 0.9).toFixed(2)}V${bottom}z`,
    );
    return html`<path class="area ${look}" d=${columns.join("")} />`;
  };
  const every = Math.ceil(periods.length / 6);
  const told = (/** @type {number} */ at) =>
    series.map(({ name, values }) => `\n${name}: ${values[at] === undefined ? "–" : show(values[at])}`).join("");
  return html`
    <figure class="chart">
      <figcaption>${series.map(({ name, look }) => html`<span class="key ${look}">${name}</span>`)}</figcaption>
      <svg viewBox="0 0 ${width} ${height}" role="img" aria-label=${label}>
        ${[0, 1, 2, 3, 4].map((part) => html`<path class="grid" d="M${left} ${y((top * part) / 4)}H${width}" /><text x=${left - 8} y=${y((top * part) / 4) + 4} text-anchor="end">${show((top * part) / 4)}</text>`)}
        ${series.map(draw)}
        ${periods.map((period, at) => at % every === 0 && x(at) < width - 24 && html`<text x=${x(at)} y=${height - 6} text-anchor="middle">${period}</text>`)}
        ${periods.length <= 400 && periods.map((period, at) => html`<rect class="hover" x=${x(at) - step / 2} y="0" width=${step} height=${bottom}><title>${period}${told(at)}</title></rect>`)}
      </svg>
    </figure>`;
}

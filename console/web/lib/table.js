// Tables that can be sorted, stay still under the pointer, and draw long lists bit by bit.

import { h } from "preact";
import { useRef, useState } from "preact/hooks";
import { t } from "../texts.js";
import { count } from "./format.js";
import { ask, asked } from "./route.js";
import { html } from "./ui.js";

/** @import { View } from "./ui.js" */
/**
 * @template T
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: T) => View} cell
 * @property {"number" | "actions" | "wide"} [kind]
 * @property {(row: T) => number | string} [sort] Numbers begin with the largest, texts with A.
 * @property {string} [sortBy] What the node calls this order, for a list that it sorts before it cuts it.
 * @property {string} [about] What the figure means.
 */
/**
 * @template T
 * @typedef {object} Props
 * @property {string} label
 * @property {(Column<T> | false)[]} columns
 * @property {T[]} rows
 * @property {(row: T) => string} id
 * @property {View} none What stands in place of no rows.
 * @property {string} [selected]
 */

const ROWS_DRAWN = 50;

/** @param {{ title: string, sortBy?: string }} column */
const keyOf = ({ title, sortBy }) => sortBy ?? title;

/**
 * @template T
 * @param {(Column<T> | false)[]} columns
 */
const sortedColumn = (columns) =>
  columns.filter((column) => column !== false).find((column) => keyOf(column) === asked("sort"));

/**
 * The order that the user has chosen, as a request to the node says it.
 * @template T
 * @param {(Column<T> | false)[]} columns
 */
export function askedOrder(columns, usual = "") {
  const column = sortedColumn(columns);
  if (!column?.sortBy) return { sort_by: usual, descending: false };
  return { sort_by: column.sortBy, descending: (column.kind === "number") !== (asked("order") === "reverse") };
}

/**
 * @template T
 * @param {T[]} rows
 * @param {Column<T>[]} columns
 */
function sorted(rows, columns) {
  const column = sortedColumn(columns);
  const by = column?.sort;
  if (!by || column.sortBy) return rows;
  const sign = asked("order") === "reverse" ? -1 : 1;
  return rows.toSorted((one, other) => {
    const [a, b] = [by(one), by(other)];
    return (
      sign *
      (typeof a === "number" && typeof b === "number"
        ? b - a
        : String(a).localeCompare(String(b), undefined, { numeric: true }))
    );
  });
}

/**
 * @template T
 * @param {Column<T>} column
 */
function heading(column) {
  const { title, kind, about } = column;
  const sort = column.sort ?? column.sortBy;
  const [isSorted, isReverse] = [asked("sort") === keyOf(column), asked("order") === "reverse"];
  const turn = () =>
    ask({ sort: isSorted && isReverse ? "" : keyOf(column), order: isSorted && !isReverse ? "reverse" : "" });
  const text = html`<span class=${kind === "actions" ? "unseen" : ""}>${title}</span>`;
  return html`
    <th scope="col" class=${kind} title=${about} aria-sort=${sort && isSorted ? (isReverse === (kind === "number") ? "ascending" : "descending") : undefined}>
      ${sort ? html`<button type="button" onClick=${turn}>${text}</button>` : text}
    </th>`;
}

/**
 * @template T
 * @param {Props<T>} props
 */
function Table({ label, columns: given, rows, id, none, selected }) {
  const columns = given.filter((column) => column !== false);
  const [drawn, setDrawn] = useState(ROWS_DRAWN);
  const [, redraw] = useState({});
  const body = useRef(/** @type {HTMLElement | null} */ (null));
  const before = useRef(/** @type {T[]} */ ([]));
  let shown = sorted(rows, columns).slice(0, drawn);
  const present = new Map(rows.map((row) => [id(row), row]));
  // Somebody is about to click, so every row keeps its place, also one that has gone.
  if (body.current?.matches(":hover, :has(:focus-visible)")) {
    const known = new Set(before.current.map(id));
    const kept = before.current.map((row) => present.get(id(row)) ?? row);
    shown = [...kept, ...shown.filter((row) => !known.has(id(row)))].slice(0, drawn);
  }
  before.current = shown;
  if (shown.length === 0) return none;
  const line = (/** @type {T} */ row) => html`
    <tr key=${id(row)} data-id=${id(row)} class=${present.has(id(row)) ? (id(row) === selected ? "selected" : "") : "gone"}>
      ${columns.map(({ cell, kind }) => html`<td class=${kind}>${cell(row)}</td>`)}
    </tr>`;
  return html`
    <div class="scroll" tabindex="0" role="group" aria-label=${label}>
      <table aria-label=${label}>
        <thead><tr>${columns.map(heading)}</tr></thead>
        <tbody ref=${body} onPointerLeave=${() => redraw({})} onfocusout=${() => redraw({})}>${shown.map(line)}</tbody>
      </table>
    </div>
    ${
      rows.length > drawn &&
      html`<p class="more">
        <span class="muted">${t.common.shownOf(count(drawn), count(rows.length))}</span>
        <button type="button" onClick=${() => setDrawn(drawn + 2 * ROWS_DRAWN)}>${t.common.showMore}</button>
      </p>`
    }`;
}

/**
 * @template T
 * @param {Props<T>} props
 * @returns {View}
 */
export const table = (props) => h(/** @type {typeof Table<T>} */ (Table), { key: props.label, ...props });

/**
 * A column of figures.
 * @template T
 * @param {string} title
 * @param {(row: T) => number | undefined} value
 * @param {(value: number | undefined) => View} [show]
 * @returns {Column<T>}
 */
export const figure = (title, value, show = count) => ({
  title,
  kind: "number",
  cell: (row) => show(value(row)),
  sort: (row) => value(row) ?? -1,
});

// A flow as boxes and arrows. Each box is a button, and so is the plus on each arrow.

import { count } from "../../../lib/format.js";
import { queueName } from "../../../lib/names.js";
import { html } from "../../../lib/ui.js";
import { t } from "../../../texts.js";
import { fieldsOf, itemsOf } from "../draft.js";
import { actionOf, END, START, waysOf } from "./steps.js";

/** @import { Arrow, Step, Way } from "./steps.js" */
/** @typedef {Arrow & { label: string }} Labelled */
/** @typedef {{ x: number, y: number }} Point */

const [BOX_WIDTH, BOX_HEIGHT, GAP, ROW, LANE, MARGIN] = [156, 56, 12, 124, 52, 8];
const PILL_HEIGHT = 32;

/**
 * @param {Step} step
 * @param {Way} way
 */
const wayWords = (step, { key, when }) => when ?? t.flow.ways[`${actionOf(step)}.${key}`] ?? t.flow.ways[key] ?? "";

/**
 * @param {Step[]} steps
 * @returns {Labelled[]}
 */
function arrowsOf(steps) {
  const names = new Set([END, ...steps.map((step) => step.name)]);
  const from = (/** @type {Step} */ step) => {
    const ways = waysOf(steps, step).filter((way) => names.has(way.to));
    const label = (/** @type {string} */ to) =>
      ways
        .filter((way) => way.to === to)
        .map((way) => wayWords(step, way))
        .filter(Boolean)
        .join(", ");
    return [...new Set(ways.map((way) => way.to))].map((to) => ({ from: step.name, to, label: label(to) }));
  };
  return [{ from: START, to: steps[0]?.name ?? END, label: "" }, ...steps.flatMap(from)];
}

/**
 * Each box stands one row below the lowest that leads to it, ways back not counted. An arrow that skips a row, or leads
 * back, gets a narrow lane in the rows between, so that it crosses no box.
 * @param {string[]} names
 * @param {Labelled[]} arrows
 */
function layOut(names, arrows) {
  const outOf = (/** @type {string} */ name) => arrows.filter((arrow) => arrow.from === name);
  const [seen, order] = [new Set(), /** @type {string[]} */ ([])];
  const visit = (/** @type {string} */ name) => {
    if (seen.has(name)) return;
    seen.add(name);
    for (const { to } of outOf(name).toReversed()) visit(to);
    order.unshift(name);
  };
  names.forEach(visit);
  const depths = new Map(order.map((name) => [name, name === START ? 0 : 1]));
  const depthOf = (/** @type {string} */ name) => depths.get(name) ?? 0;
  const leadsOn = (/** @type {Arrow} */ { from, to }) => order.indexOf(to) > order.indexOf(from);
  for (const arrow of order.flatMap(outOf).filter(leadsOn))
    depths.set(arrow.to, Math.max(depthOf(arrow.to), depthOf(arrow.from) + 1));

  /** @type {{ id: string, width: number }[][]} */
  const rows = Array.from({ length: Math.max(...depths.values()) + 1 }, () => []);
  const laneId = (/** @type {Arrow} */ arrow, /** @type {number} */ depth) => `${arrow.from} ${arrow.to} ${depth}`;
  /** The rows that an arrow passes, in its direction. One that leads back leaves its box below, and enters the other above. */
  const passed = (/** @type {Arrow} */ arrow) => {
    const [from, to] = [depthOf(arrow.from), depthOf(arrow.to)];
    return leadsOn(arrow)
      ? Array.from({ length: to - from - 1 }, (_, at) => from + 1 + at)
      : Array.from({ length: from - to + 1 }, (_, at) => from - at);
  };
  const behind = (/** @type {Arrow} */ arrow, /** @type {number} */ depth) =>
    depth === depthOf(arrow.from) ? arrow.from : laneId(arrow, depth);
  /** @type {Map<string, Point>} */
  const places = new Map();
  for (const name of names) rows[depthOf(name)]?.push({ id: name, width: BOX_WIDTH });
  for (const [depth, row] of rows.entries()) {
    // Each stands under the middle of what leads to it, and ways of one step stand in their own order.
    const pull = new Map(row.map(({ id }) => [id, /** @type {number[]} */ ([])]));
    for (const [nth, arrow] of arrows.entries()) {
      const x = (places.get(behind(arrow, depth - 1))?.x ?? 0) + nth / 100;
      if (leadsOn(arrow) && depthOf(arrow.to) === depth) pull.get(arrow.to)?.push(x);
      if (!passed(arrow).includes(depth)) continue;
      row.push({ id: laneId(arrow, depth), width: LANE });
      pull.set(laneId(arrow, depth), [leadsOn(arrow) ? x : -1e6 - nth]);
    }
    const middle = (/** @type {string} */ id) =>
      (pull.get(id) ?? []).reduce((sum, x, _, all) => sum + x / all.length, 0);
    row.sort((one, other) => middle(one.id) - middle(other.id));
    let x = -row.reduce((sum, { width }) => sum + width + GAP, -GAP) / 2;
    for (const { id, width } of row) {
      places.set(id, { x: x + width / 2, y: depth * ROW - (depth > 0 ? BOX_HEIGHT - PILL_HEIGHT : 0) });
      x += width + GAP;
    }
  }
  const width = Math.max(...rows.map((row) => row.reduce((sum, one) => sum + one.width + GAP, 0))) + 2 * MARGIN;
  const at = (/** @type {string} */ id) => ({
    x: (places.get(id)?.x ?? 0) + width / 2,
    y: (places.get(id)?.y ?? 0) + 4,
  });
  return {
    at,
    width,
    height: rows.length * ROW - ROW + BOX_HEIGHT + 4 * MARGIN,
    lanesOf: (/** @type {Arrow} */ arrow) => passed(arrow).map((depth) => at(laneId(arrow, depth))),
    leadsOn,
  };
}

/**
 * The line of an arrow, and the point on it for its plus and its label.
 * @param {Point} from The middle of the lower edge of its box.
 * @param {Point[]} lanes
 * @param {Point} to
 * @param {boolean} leadsOn
 */
function course(from, lanes, to, leadsOn) {
  const [first = to] = lanes;
  const down = (/** @type {Point} */ a, /** @type {Point} */ b) =>
    `C${a.x} ${(a.y + b.y) / 2} ${b.x} ${(a.y + b.y) / 2} ${b.x} ${b.y}`;
  const low = (/** @type {Point} */ { x, y }) => ({ x, y: y + BOX_HEIGHT });
  if (leadsOn) {
    const parts = [...lanes, to].map(
      (point, nth) =>
        `${down(nth === 0 ? from : low(lanes[nth - 1] ?? from), point)}${point === to ? "" : `v${BOX_HEIGHT}`}`,
    );
    return {
      line: `M${from.x} ${from.y}${parts.join("")}`,
      plus: { x: from.x + 0.72 * (first.x - from.x), y: from.y + 0.62 * (first.y - from.y) },
    };
  }
  const [last = first] = lanes.slice(-1);
  const up = lanes
    .map((lane, nth) => `${nth > 0 ? down(lanes[nth - 1] ?? lane, low(lane)) : ""}v${-BOX_HEIGHT}`)
    .join("");
  const [out, back] = [from.x - 40, to.x - 40];
  return {
    line: `M${out} ${from.y}C${out} ${from.y + 30} ${first.x} ${from.y + 30} ${first.x} ${from.y}${up}C${last.x} ${to.y - 30} ${back} ${to.y - 30} ${back} ${to.y}`,
    plus: { x: first.x, y: first.y + BOX_HEIGHT / 2 },
  };
}

/**
 * What a step plays, asks or chooses.
 * @param {Step} step
 */
function summary(step) {
  const [action, value] = [actionOf(step), step[actionOf(step)]];
  if (action === "queue" || action === "voicemail") return queueName(String(value));
  if (action === "hang_up") return "";
  if (action === "pause_ms") return t.units.seconds(String(value));
  const parts = Array.isArray(value) ? value : typeof value === "object" ? Object.values(fieldsOf(value)) : [value];
  return parts
    .map((part) =>
      Array.isArray(part)
        ? itemsOf(part)
            .map((pair) => itemsOf(pair)[0])
            .join(", ")
        : part,
    )
    .filter(Boolean)
    .join(", ");
}

/**
 * @param {object} shown
 * @param {Step[]} shown.steps
 * @param {string} shown.selected
 * @param {Record<string, string[]>} shown.problems By the names of their steps.
 * @param {string[]} shown.path The steps of the test call, in its order.
 * @param {(name: string) => { now: number, today: number } | undefined} shown.callersOf
 * @param {(name: string) => void} shown.select
 * @param {((arrow: Arrow) => void) | undefined} shown.insert
 */
export function graph({ steps, selected, problems, path, callersOf, select, insert }) {
  const arrows = arrowsOf(steps);
  const names = [START, ...steps.map((step) => step.name), ...(arrows.some(({ to }) => to === END) ? [END] : [])];
  const { at, width, height, lanesOf, leadsOn } = layOut(names, arrows);
  const courses = arrows.map((arrow) => {
    const from = at(arrow.from);
    const below = { ...from, y: from.y + (arrow.from === START ? PILL_HEIGHT : BOX_HEIGHT) };
    const isTaken = path.some((name, nth) => name === arrow.from && path[nth + 1] === arrow.to);
    return { arrow, isTaken, ...course(below, lanesOf(arrow), at(arrow.to), leadsOn(arrow)) };
  });
  const place = (/** @type {Point} */ { x, y }) => ({ left: `${x}px`, top: `${y}px` });
  const nameOf = (/** @type {string} */ name) => (name === START ? t.flow.start : name === END ? t.flow.end : name);
  const pluses = (/** @type {string} */ name) =>
    courses
      .filter(({ arrow }) => arrow.from === name)
      .map(
        ({ arrow, plus }) => html`
      <span class="way" style=${place(plus)} key="${arrow.from} ${arrow.to}">
        ${insert && html`<button type="button" aria-label=${t.flow.insertBetween(nameOf(arrow.from), nameOf(arrow.to))} onClick=${() => insert(arrow)}>+</button>`}
        ${arrow.label && html`<span title=${arrow.label}>${arrow.label}</span>`}
      </span>`,
      );
  const box = (/** @type {Step} */ step) => {
    const { name } = step;
    const callers = callersOf(name);
    const looks = [problems[name] && "wrong", path.includes(name) && "taken", !!callers?.now && "busy"]
      .filter(Boolean)
      .join(" ");
    return html`
      <button type="button" key=${name} class="box ${looks}" style=${place(at(name))} aria-pressed=${name === selected} title=${problems[name]?.join("\n")} onClick=${() => select(name)}>
        <span class="row nowrap"><span class="grow strong">${t.flow.actions[actionOf(step)]?.[0]} <span class="muted">${name !== actionOf(step) && name !== step.queue && name}</span></span>${problems[name] && html`<span class="sign" role="img" aria-label=${t.flow.hasProblem}>!</span>`}</span>
        <span class="row nowrap"><span class="grow">${summary(step)}</span>${!!callers?.today && html`<span class="muted" title=${t.flow.nowAndToday}>${callers.now > 0 && `${count(callers.now)} / `}${count(callers.today)}</span>`}</span>
      </button>${pluses(name)}`;
  };
  const pill = (/** @type {string} */ name) =>
    names.includes(name) &&
    html`<span class="pill ${path.includes(name) ? "taken" : ""}" style=${place(at(name))}>${nameOf(name)}</span>`;
  return html`
    <div class="scroll" tabindex="0" role="group" aria-label=${t.configuration.graph}>
      <div class="flow" style=${{ width: `${width}px`, height: `${height}px` }}>
        <svg width=${width} height=${height} aria-hidden="true">
          <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L8 4 0 8z" /></marker>
          <g class="ways">${courses.map(({ line, isTaken }) => html`<path d=${line} class=${isTaken ? "taken" : ""} />`)}</g>
        </svg>
        ${pill(START)}${pluses(START)}${steps.map(box)}${pill(END)}
      </div>
    </div>`;
}

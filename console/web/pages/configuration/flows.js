// A call flow as a graph with live counts, as a list, and as text to edit.

import { field, optionsOf, select } from "../../lib/controls.js";
import { count } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { address, ask, asked, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { figure, table } from "../../lib/table.js";
import { card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { TextEditor } from "./documents.js";
import { documentOf, draftOf } from "./draft.js";

/** @import { FlowStep, StepSums } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const [BOX_WIDTH, BOX_HEIGHT, COLUMN, ROW] = [150, 48, 170, 96];

/**
 * Where each step stands: one row below the lowest step that leads to it, ways back not counted.
 * @param {FlowStep[]} steps
 */
function layOut(steps) {
  const byName = new Map(steps.map((step) => [step.name, step]));
  const [seen, order] = [new Set(), /** @type {FlowStep[]} */ ([])];
  const visit = (/** @type {FlowStep | undefined} */ step) => {
    if (!step || seen.has(step)) return;
    seen.add(step);
    for (const way of step.ways.toReversed()) visit(byName.get(way.to));
    order.unshift(step);
  };
  steps.forEach(visit);
  const rank = new Map(order.map((step, at) => [step.name, at]));
  const depths = new Map(order.map((step) => [step.name, 0]));
  for (const { name, ways } of order) {
    for (const { to } of ways.filter((way) => (rank.get(way.to) ?? -1) > (rank.get(name) ?? 0))) {
      depths.set(to, Math.max(depths.get(to) ?? 0, (depths.get(name) ?? 0) + 1));
    }
  }
  const rows = Array.from({ length: Math.max(...depths.values()) + 1 }, (_, depth) =>
    order.filter((step) => depths.get(step.name) === depth),
  );
  const width = Math.max(...rows.map((row) => row.length)) * COLUMN + 80;
  const places = new Map(
    rows.flatMap((row, depth) =>
      row.map((step, at) => [step.name, { x: width / 2 + (at - (row.length - 1) / 2) * COLUMN, y: 10 + depth * ROW }]),
    ),
  );
  return { places, width, height: rows.length * ROW - 28 };
}

/**
 * @param {FlowStep[]} steps
 * @param {(step: FlowStep) => StepSums | undefined} sumsOf
 */
function graph(steps, sumsOf) {
  const { places, width, height } = layOut(steps);
  const cut = (/** @type {string} */ text, /** @type {number} */ most) =>
    text.length > most ? `${text.slice(0, most - 1)}…` : text;
  const ways = steps.flatMap((step) =>
    [...new Set(step.ways.map((way) => way.to))].map((name) => {
      const [from, to] = [places.get(step.name), places.get(name)];
      if (!from || !to) return null;
      const label = cut(
        step.ways
          .filter((way) => way.to === name && way.when !== "next")
          .map((way) => way.when)
          .join(", "),
        18,
      );
      if (to.y - from.y === ROW) {
        const [y, bend] = [from.y + BOX_HEIGHT, (ROW - BOX_HEIGHT) / 2];
        return html`<path d="M${from.x} ${y}C${from.x} ${y + bend} ${to.x} ${to.y - bend} ${to.x} ${to.y}" /><text x=${(from.x + 3 * to.x) / 4 + 6} y=${to.y - 14}>${label}</text>`;
      }
      // A way that skips rows goes round on the right, and one that leads back on the left.
      const side = to.y > from.y ? 1 : -1;
      const [x1, x2, y1, y2] = [
        from.x + (side * BOX_WIDTH) / 2,
        to.x + (side * BOX_WIDTH) / 2,
        from.y + BOX_HEIGHT / 2 + 6,
        to.y + BOX_HEIGHT / 2 - 6,
      ];
      const out = side * Math.max(side * x1, side * x2) + side * 56;
      return html`<path d="M${x1} ${y1}C${out} ${y1} ${out} ${y2} ${x2} ${y2}" /><text x=${x1 + side * 6} y=${y1 - 6} text-anchor=${side > 0 ? "start" : "end"}>${label}</text>`;
    }),
  );
  const boxes = steps.map((step) => {
    const { x = 0, y = 0 } = places.get(step.name) ?? {};
    return html`
      <g transform="translate(${x - BOX_WIDTH / 2} ${y})" class=${step.callers > 0 ? "busy" : ""}>
        <rect width=${BOX_WIDTH} height=${BOX_HEIGHT} rx="6" />
        <text class="name" x="10" y="20">${cut(step.name, 15)}</text>
        <text x="10" y="37">${step.does} · ${t.configuration.today(count(sumsOf(step)?.entered ?? 0))}</text>
        ${step.callers > 0 && html`<text class="now" x=${BOX_WIDTH - 10} y="20" text-anchor="end">${count(step.callers)}</text>`}
      </g>`;
  });
  return html`
    <div class="scroll" tabindex="0" role="group" aria-label=${t.configuration.graph}>
      <svg class="flow" width=${width} height=${height} role="img" aria-label=${t.configuration.graph}>
        <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7" orient="auto"><path d="M0 0L8 4 0 8z" /></marker>
        <g class="ways">${ways}</g>${boxes}
      </svg>
    </div>`;
}

/** @param {{ name: string }} props */
function Flow({ name }) {
  const live = useCall("Flows.List", { name, tenant: tenant() }, { everyMs: 1_000 });
  const sums = useCall(
    "Statistics.Steps",
    { flow: name, tenant: tenant(), from_utc_ms: new Date().setHours(0, 0, 0, 0) },
    { everyMs: 5_000 },
  );
  const settings = useCall("Settings.Show", { kind: "flow", name, tenant: tenant() });
  const definition = useCall("Settings.Describe", {}).data?.kinds.find((kind) => kind.key === "flow");
  const sumsOf = (/** @type {FlowStep} */ step) => sums.data?.steps.find((row) => row.step === step.name);
  /** @type {Column<FlowStep>[]} */
  const columns = [
    { title: t.configuration.step, cell: (step) => html`<span class="strong">${step.name}</span>` },
    { title: t.configuration.does, cell: (step) => step.does },
    {
      title: t.configuration.leadsTo,
      kind: "wide",
      cell: (step) => step.ways.map((way) => `${way.when} → ${way.to}`).join(", "),
    },
    figure(t.configuration.callersNow, (step) => step.callers),
    figure(t.configuration.enteredToday, (step) => sums.data && (sumsOf(step)?.entered ?? 0)),
    figure(t.configuration.hungUpToday, (step) => sums.data && (sumsOf(step)?.hung_up ?? 0)),
  ];
  return loaded(
    live,
    ({ flows: [flow] }) =>
      flow &&
      html`
    ${card({ title: t.configuration.graph, about: t.configuration.reachedBy([...flow.numbers, ...flow.exit_queues]) }, graph(flow.steps, sumsOf))}
    ${card({ title: t.rebalance.steps, isFlush: true }, table({ label: t.rebalance.steps, columns, rows: flow.steps, id: (step) => step.name, none: "" }))}
    ${card({ title: t.configuration.text }, definition && loaded(settings, ({ json }) => html`<${TextEditor} text=${documentOf(definition, draftOf(definition, JSON.parse(json)))} rows=${10} />`))}`,
  );
}

export function Flows() {
  const create =
    may("Config.Apply") &&
    html`<a href=${address("configuration", { kind: "flow", new: "yes" })}>${t.configuration.createFlow}</a>`;
  return loaded(useCall("Flows.List", { tenant: tenant() }), ({ flows }) => {
    const name = (flows.find((flow) => flow.name === asked("name")) ?? flows[0])?.name;
    if (!name) return card({}, empty(t.configuration.noFlows, create));
    return html`
      <div class="filters">${field(
        t.words.flow,
        select(name, (name) => ask({ name }), optionsOf(flows.map((flow) => flow.name))),
      )}</div>
      <${Flow} key=${name} name=${name} />`;
  });
}

// The settings of a question, of a page and of a scorecard's sample. Each purpose shows only those that it has.

import { button, checkbox, field, input, numberInput, optionsOf, select } from "../../lib/controls.js";
import { picker, several } from "../../lib/pickers.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { asKind, filledLines, kindOf, pointsOf } from "./model.js";

/** @import { Attributes } from "../../lib/controls.js" */
/** @import { Field, Jump, Page, Source } from "./model.js" */

/** @type {Record<string, string[]>} */
const KINDS = {
  scorecard: ["choice", "number", "text"],
  script: ["text", "choice", "choices", "number", "date"],
  survey: ["number", "choice"],
};
const PROSE = { spellcheck: true };

/**
 * Controls that each edit one key of a thing.
 * @template {object} T
 * @param {T} thing
 * @param {(thing: T) => void} put
 */
function controlsOf(thing, put) {
  /** @typedef {keyof T & string} Key */
  const set = (/** @type {Key} */ key) => (/** @type {unknown} */ value) => put({ ...thing, [key]: value });
  return {
    /** @type {(key: Key, label: string, hint?: string, more?: Attributes) => unknown} */
    text: (key, label, hint, more) => field(label, input(String(thing[key] ?? ""), set(key), more), hint),
    /** @type {(key: Key, label: string, hint?: string, unit?: number) => unknown} */
    number: (key, label, hint, unit = 1) =>
      field(
        label,
        input(
          thing[key] == null ? "" : `${Number(thing[key]) / unit}`,
          (typed) => set(key)(typed === "" ? undefined : Math.round(Number(typed) * unit)),
          { type: "number", min: 0 },
        ),
        hint,
      ),
    /** @type {(key: Key, label: string, hint?: string) => unknown} */
    flag: (key, label, hint) =>
      html`<div>${checkbox(label, thing[key] === true, set(key))}${hint && html`<p class="hint">${hint}</p>`}</div>`,
    /** @type {(key: Key, kind: string, label: string, hint?: string) => unknown} */
    named: (key, kind, label, hint) => field(label, picker(kind, String(thing[key] ?? ""), set(key)), hint),
  };
}

/**
 * @param {Field} own
 * @param {(field: Field) => void} put
 * @param {boolean} isScored
 */
function choices(own, put, isScored) {
  const setLines = (/** @type {string} */ typed) => {
    const next = { ...own, choices: typed.split("\n") };
    put({ ...next, points: own.points?.length ? pointsOf(next) : undefined });
  };
  const points = pointsOf(own);
  const earns = (/** @type {string} */ choice, /** @type {number} */ at) =>
    field(
      choice,
      numberInput(`${points[at]}`, (typed) => put({ ...own, points: points.with(at, Number(typed)) }), { min: 0 }),
    );
  return html`
    ${field(t.forms.choices, input(own.choices?.join("\n") ?? "", setLines, { rows: 3, ...PROSE }), isScored ? t.forms.choicesBestFirst : t.forms.choicesHint)}
    ${isScored && html`<fieldset><legend>${t.forms.points}</legend><div class="filters narrow points">${filledLines(own.choices).map(earns)}</div></fieldset>`}`;
}

/**
 * @param {Field} own
 * @param {(field: Field) => void} put
 */
function prompts(own, put) {
  const all = own.prompts?.length ? own.prompts : [""];
  const one = (/** @type {string} */ name, /** @type {number} */ at) =>
    picker("prompt", name, (typed) => put({ ...own, prompts: all.with(at, typed) }), {
      "aria-label": `${t.forms.prompts} ${at + 1}`,
    });
  const add = () => put({ ...own, prompts: [...all, ""] });
  return html`<fieldset>
    <legend>${t.forms.prompts}</legend>
    <div class="row">${all.map(one)}${button(t.common.add, add, "small", { "aria-label": t.configuration.addTo(t.forms.prompts) })}</div>
    <p class="hint">${t.forms.promptsHint}</p>
  </fieldset>`;
}

/** @param {{ own: Field, purpose: string, put: (field: Field) => void }} props */
export function FieldSettings({ own, purpose, put }) {
  const { text, number, flag } = controlsOf(own, put);
  const kind = kindOf(own);
  const isScored = purpose === "scorecard" && ["choice", "number"].includes(kind);
  const kinds = optionsOf(
    [...new Set([...(KINDS[purpose] ?? []), kind])],
    undefined,
    (one) => t.forms.kinds[one] ?? one,
  );
  const setMeasure = (/** @type {string} */ measure) =>
    put({ ...own, measure, ...(measure === "nps" ? { min: 0, max: 10 } : {}) });
  const measures = optionsOf(["csat", "nps"], t.common.none, (one) => one.toUpperCase());
  return html`
    ${text("label", t.forms.question, "", PROSE)}
    <div class="form">
      ${field(
        t.forms.kind,
        select(kind, (chosen) => put(asKind(own, chosen, purpose)), kinds),
      )}
      ${isScored && number("weight", t.forms.weight, t.forms.weightHint)}
      ${kind === "number" && [number("min", t.forms.min), number("max", t.forms.max)]}
      ${purpose === "survey" && kind === "number" && field(t.forms.measure, select(own.measure ?? "", setMeasure, measures), t.forms.measureHint)}
    </div>
    ${kind.startsWith("choice") && choices(own, put, isScored)}
    ${purpose === "survey" && prompts(own, put)}
    ${isScored && [flag("fatal", t.forms.fatal, t.forms.fatalHint), flag("not_applicable", t.forms.mayNotApply, t.forms.mayNotApplyHint)]}
    ${!isScored && purpose !== "survey" && flag("required", t.forms.required)}
    <details class="group">
      <summary>${t.forms.more} <span class="muted">${own.when}</span></summary>
      <div class="stack">
        ${purpose !== "survey" && text("help", t.forms.help, "", PROSE)}
        ${text("when", t.forms.when, t.forms.whenHint)}
        ${purpose === "script" && text("from", t.forms.from, t.forms.fromHint)}
        ${purpose === "script" && ["text", "number"].includes(kind) && flag("takes_card_like", t.forms.cardLike, t.forms.cardLikeHint)}
        ${text("name", t.common.name, t.forms.fieldNameHint)}
      </div>
    </details>`;
}

/**
 * @param {Page} own
 * @param {Page[]} later
 * @param {(page: Page) => void} put
 */
function jumps(own, later, put) {
  const all = own.go ?? [];
  const titleOf = (/** @type {string} */ name) => later.find((page) => page.name === name)?.title || name;
  const one = (/** @type {Jump} */ jump, /** @type {number} */ at) => {
    const set = (/** @type {Partial<Jump>} */ part) => put({ ...own, go: all.with(at, { ...jump, ...part }) });
    const targets = optionsOf([...new Set([...later.map(({ name }) => name), jump.to])], undefined, titleOf);
    const label = t.forms.jump(at + 1);
    return html`<div class="row nowrap jump">
      ${input(jump.when ?? "", (when) => set({ when }), { "aria-label": `${label}: ${t.forms.condition}`, placeholder: t.forms.always })}
      <span aria-hidden="true">→</span>
      ${select(jump.to, (to) => set({ to }), targets, { "aria-label": `${label}: ${t.forms.page}` })}
      ${button("×", () => put({ ...own, go: all.toSpliced(at, 1) }), "", { "aria-label": t.common.removeThis(label) })}
    </div>`;
  };
  const add = () => put({ ...own, go: [...all, { to: later.at(-1)?.name ?? "" }] });
  return (
    later.length + all.length > 0 &&
    html`<fieldset class="stack part">
      <legend>${t.forms.jumps}</legend>
      ${all.map(one)}
      ${later.length > 0 && html`<p>${button(t.forms.addJump, add, "small")}</p>`}
      <p class="hint">${t.forms.jumpsHint}</p>
    </fieldset>`
  );
}

/** @param {{ own: Page, later: Page[], purpose: string, put: (page: Page) => void }} props */
export function PageSettings({ own, later, purpose, put }) {
  const { text, flag, named } = controlsOf(own, put);
  const isScript = purpose === "script";
  const ways = html`${jumps(own, later, put)}${flag("end", t.forms.end)}`;
  return html`
    ${text("title", t.forms.pageTitle, "", PROSE)}
    ${purpose !== "survey" && text("text", t.forms.text, isScript ? t.forms.textHint : "", { rows: 3, ...PROSE })}
    ${isScript && [ways, text("outcome", t.contacts.outcome, t.forms.outcomeHint)]}
    <details class="group">
      <summary>${t.forms.more} <span class="muted">${own.when}</span></summary>
      <div class="stack">
        ${text("when", t.forms.when, t.forms.whenHint)}
        ${!isScript && ways}
        ${isScript && [text("ask", t.forms.ask, t.forms.askHint), named("collect", "flow", t.forms.collect, t.forms.collectHint)]}
        ${text("name", t.common.name)}
      </div>
    </details>`;
}

/** @param {{ own: Source, put: (source: Source) => void }} props */
export function SampleSettings({ own, put }) {
  const { number, named } = controlsOf(own, put);
  return html`
    <details class="group">
      <summary>${t.forms.sampling} <span class="muted">${own.sample_per_week ? t.forms.perWeek(own.sample_per_week) : ""}</span></summary>
      <div class="stack">
        <p class="hint">${t.forms.samplingAbout}</p>
        <div class="form">
          ${number("sample_per_week", t.forms.samplePerWeek)}
          ${number("sample_talk_min_ms", t.forms.sampleTalk, "", 1_000)}
          ${number("review_rating_max", t.forms.ratingMax)}
          ${number("review_hold_ms", t.forms.holdMin, "", 1_000)}
          ${named("task_queue", "queue", t.forms.taskQueue, t.forms.taskQueueHint)}
          ${number("sample_seed", t.forms.seed, t.forms.seedHint)}
        </div>
        ${several("queue", t.forms.reviewQueues, own.review_queues ?? [], (review_queues) => put({ ...own, review_queues }))}
      </div>
    </details>`;
}

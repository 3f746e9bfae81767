// Draws the pages of a script, a scorecard or a survey. The node judges every condition and every answer.

import { h } from "preact";
import { useId } from "preact/hooks";
import { t } from "../texts.js";
import { sentence } from "./advice.js";
import { button, checkbox, input, optionsOf, select } from "./controls.js";
import { decimal, NONE } from "./format.js";
import { useReading } from "./reading.js";
import { badge, html } from "./ui.js";

/** @import { FilledForm, FormField, FormPage, FormScore } from "../../api" */
/** @typedef {Record<string, string>} Answers By the names of their fields. */

const NOT_APPLICABLE = "n/a";
const BETWEEN_CHOICES = "; ";
/** More choices stand in a list, and a longer scale is typed. */
const BUTTONS_MAX = 11;
const JUDGED_AFTER_MS = 120;

/**
 * Asks the node what it makes of the answers, once the typing pauses. The last reply stays until the next one comes.
 * @template T
 * @param {unknown} question `null` asks nothing.
 * @param {(signal: AbortSignal) => Promise<T>} judge
 */
export const useJudged = (question, judge) =>
  useReading(question, judge, { afterMs: JUDGED_AFTER_MS, isAudited: true });

/**
 * What was typed goes before what the node has last seen.
 * @param {FormField} field
 * @param {Answers} typed
 */
export const answerOf = ({ name, answer }, typed) => (Object.hasOwn(typed, name) ? (typed[name] ?? "") : answer);

/** @param {FilledForm | undefined} filled */
export const fieldsIn = (filled) => filled?.pages.flatMap((page) => page.fields) ?? [];

/** @param {{ name: string, label: string }} field */
export const labelOf = ({ name, label }) => label || name;

/** @param {string} answer */
export const answerText = (answer) => (answer === NOT_APPLICABLE ? t.forms.notApplicable : answer || NONE);

/** @param {FormScore | undefined} score */
export const scoreText = (score) => (score ? t.forms.percent(decimal(score.hundredths / 100, 2)) : NONE);

/** @param {FormScore | undefined} score */
export const scoreView = (score) =>
  html`<span class="strong">${scoreText(score)}</span> ${score?.fatal && badge(t.forms.fatalAnswer, "bad")}`;

/**
 * Puts the focus on the first control in an element, or on the element if it has none.
 * @param {Element | null | undefined} within
 * @param {FocusOptions} [how]
 */
export function focusFirst(within, how) {
  const first = within?.querySelector(":is(input, select, textarea):enabled");
  const target = first?.closest("[role=radiogroup]")?.querySelector(":checked") ?? first ?? within;
  if (target instanceof HTMLElement) target.focus(how);
}

/**
 * The answers that a field offers; none for one that is typed.
 * @param {FormField} field
 */
function offered({ kind, choices, min, max }) {
  if (kind !== "number") return choices;
  if (min === undefined || max === undefined || max - min >= BUTTONS_MAX) return [];
  return Array.from({ length: max - min + 1 }, (_, at) => `${min + at}`);
}

/** @typedef {{ field: FormField, value: string, set: (value: string) => void, id: string }} ControlProps */

/** @param {ControlProps} props */
function buttons({ field, value, set, id }) {
  const isSeveral = field.kind === "choices";
  const chosen = isSeveral ? value.split(BETWEEN_CHOICES) : [value];
  const toggled = (/** @type {string} */ choice) =>
    field.choices.filter((one) => chosen.includes(one) !== (one === choice)).join(BETWEEN_CHOICES);
  const choose = (/** @type {string} */ choice) => {
    if (!isSeveral) set(choice);
    else if (choice === NOT_APPLICABLE) set(value === choice ? "" : choice);
    else set(toggled(choice));
  };
  const clear = (/** @type {MouseEvent} */ { target }) => {
    if (target instanceof Element) focusFirst(target.parentElement);
    set("");
  };
  return html`<div class="row options">
    ${[...offered(field), ...(field.not_applicable ? [NOT_APPLICABLE] : [])].map(
      (choice) => html`<label class="check" key=${choice}>
        <input type=${isSeveral ? "checkbox" : "radio"} name=${id} checked=${chosen.includes(choice)} onChange=${() => choose(choice)} />${answerText(choice)}
      </label>`,
    )}
    ${!isSeveral && !field.required && value !== "" && button(t.forms.clear, clear, "small", { "aria-label": `${t.forms.clear}: ${labelOf(field)}` })}
  </div>`;
}

/**
 * @param {ControlProps} props
 * @param {import("./controls.js").Attributes} more
 */
function typedControl({ field, value, set }, more) {
  const { kind, choices, min, max } = field;
  if (kind === "choice") return select(value, set, optionsOf(choices, t.common.choose), more);
  // The browser would empty a date that it cannot show at each drawing, also while one is typed.
  if (kind === "date") return input(/^\d{4,}-\d\d-\d\d$/.test(value) ? value : "", set, { ...more, type: "date" });
  if (kind !== "number") return input(value, set, { ...more, rows: 1, spellcheck: true });
  const placeholder = min === undefined || max === undefined ? "" : `${min}–${max}`;
  return input(value, set, { ...more, inputmode: "decimal", placeholder, class: "figure" });
}

/** @param {Omit<ControlProps, "id"> & { showsFault: boolean }} props */
function Question({ field, value, set, showsFault }) {
  const id = useId();
  const { kind, help, required, weight, fatal } = field;
  const isMissing = required && value.trim() === "";
  // The node's verdict is about the answer that it has seen, which may be an earlier one.
  const unfit = field.answer === "" || value === "" ? "" : field.fault;
  const fault = showsFault && (isMissing ? t.forms.isRequired : unfit && sentence(unfit));
  const marks = [weight > 0 ? t.forms.weightOf(weight) : required && t.forms.requiredMark, fatal && t.forms.fatalMark];
  const mark = html`<span class="hint" aria-hidden=${weight === 0}>${marks.filter(Boolean).join(" · ")}</span>`;
  const below = html`<div id="${id}-about">${help && html`<p class="hint lines">${help}</p>`}${fault && html`<p class="problem">${fault}</p>`}</div>`;
  const more = { "aria-describedby": `${id}-about`, "aria-labelledby": `${id}-label` };
  const state = { "aria-invalid": !!fault, "aria-required": required };
  const amount = offered(field).length;
  const look = `question ${fault ? "wrong" : ""}`;
  if (kind === "choices" || (amount > 0 && amount <= BUTTONS_MAX))
    return html`<div class=${look} ...${kind === "choices" ? { role: "group" } : { role: "radiogroup", ...state }} ...${more}>
      <p class="asked"><span id="${id}-label">${labelOf(field)}</span> ${mark}</p>${buttons({ field, value, set, id })}${below}
    </div>`;
  const isLeftOut = field.not_applicable && value === NOT_APPLICABLE;
  return html`<div class=${look}>
    <p class="asked"><label id="${id}-label" for=${id}>${labelOf(field)}</label> ${mark}</p>
    ${typedControl({ field, value: isLeftOut ? "" : value, set, id }, { ...more, ...state, id })}
    ${field.not_applicable && checkbox(t.forms.notApplicable, isLeftOut, (isOn) => set(isOn ? NOT_APPLICABLE : ""))}${below}
  </div>`;
}

/**
 * One page to fill in. Faults are shown only once the user has tried to go on.
 * @param {{ page: FormPage, typed: Answers, set: (name: string, value: string) => void, showsFaults: boolean }} props
 */
export function FilledPage({ page, typed, set, showsFaults }) {
  const id = useId();
  const question = (/** @type {FormField} */ field) =>
    h(Question, {
      key: field.name,
      field,
      value: answerOf(field, typed),
      set: (value) => set(field.name, value),
      showsFault: showsFaults,
    });
  return html`
    <div class="stack filled" role="group" tabindex="-1" aria-label=${page.title || page.name} aria-describedby=${id}>
      ${page.title && html`<h3>${page.title}</h3>`}
      ${page.text && html`<p class="lines said" id=${id}>${page.text}</p>`}
      ${page.fields.map(question)}
    </div>`;
}

/** @param {FormField} field */
function earned({ weight, points, points_max, fatal }) {
  if (weight === 0 && !fatal) return null;
  if (points === undefined) return html`<span class="muted">${NONE}</span>`;
  const text = t.forms.earned(decimal((weight * points) / (points_max || 1)), decimal(weight));
  if (fatal && points === 0) return badge(t.forms.fatalAnswer, "bad");
  return weight > 0 && badge(text, points < points_max ? "warn" : "");
}

/**
 * The answers of a form, to be read. What is only known of the caller, on a page that nobody has saved, is among them.
 * @param {FilledForm} filled
 */
export function answerList(filled) {
  const answered = fieldsIn(filled).filter((field) => field.answer !== "");
  if (answered.length === 0) return html`<p class="muted">${t.forms.noAnswers}</p>`;
  return html`<dl class="answers">${answered.map(
    (field) => html`<div key=${field.name}>
      <dt>${labelOf(field)}</dt><dd class="row nowrap"><span class="lines grow">${answerText(field.answer)}</span>${earned(field)}</dd>
    </div>`,
  )}</dl>`;
}

/** @param {{ title: string, form?: string, name?: string }} form */
export const formTitle = ({ title, form, name }) => title || form || name || "";

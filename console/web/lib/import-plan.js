// What all imports but that of agents share: naming columns and values, and the plan before the button.

import { useEffect, useRef, useState } from "preact/hooks";
import { t } from "../texts.js";
import { withWord, wordFor } from "./answers.js";
import { button, field, form, input, optionsOf, select } from "./controls.js";
import { count } from "./format.js";
import { html } from "./ui.js";

/** @import { ColumnValue, FileColumn, FileQuestion } from "../../api" */
/** @import { Answers, Named } from "./answers.js" */
/** @import { FileFields, TableFile } from "./table-file.js" */
/** @import { View } from "./ui.js" */
/**
 * The words of one kind of import, each with its title.
 * @typedef {object} Words
 * @property {Record<string, string>} roles What a column may hold.
 * @property {Record<string, string>} meanings What the user may say that a value means.
 * @property {Record<string, string>} [fixed] What else the node may say that a value means. The user does not overrule it here.
 * @property {string[][]} [kinds] The words for each kind of column, if kinds differ. A value has an answer for each.
 * @property {string} [valuesTitle]
 */

const COLUMNS_SHOWN = 200;

/** @param {ColumnValue} value */
export const isUnknown = ({ meaning }) => meaning === "unknown" || meaning === "unknown-mark";

/**
 * @param {Named[]} list
 * @param {(list: Named[]) => void} set
 * @param {Record<string, string>} titles Of the words.
 * @param {{ name: string, label: (place: number) => string, placeholder: string, add: string }} texts
 */
function namedRows(list, set, titles, { name, label, placeholder, add }) {
  const row = (/** @type {Named} */ one, /** @type {number} */ at) => {
    const put = (/** @type {Partial<Named>} */ part) => set(list.with(at, { ...one, ...part }));
    const own = label(at + 1);
    return html`<div class="row nowrap entry">
      ${input(one.text, (text) => put({ text }), { "aria-label": own, placeholder })}
      ${select(one.word, (word) => put({ word }), Object.entries(titles), { "aria-label": t.configuration.valueOf(own) })}
      ${button("×", () => set(list.toSpliced(at, 1)), "", { "aria-label": t.common.removeThis(own) })}
    </div>`;
  };
  const [word] = Object.keys(titles);
  return (
    word && html`${list.map(row)}<p>${button(add, () => set([...list, { text: "", word }]), "small", { name })}</p>`
  );
}

/**
 * How an answer names a column: by its title, or by its place if the title does not tell it from the others.
 * @param {string[]} titles
 * @param {number} at
 */
function nameOfColumn(titles, at) {
  const title = titles[at] ?? "";
  const isOwn = titles.filter((other) => other.toLowerCase() === title.toLowerCase()).length === 1;
  return isOwn && !/^\d*$/.test(title) ? title : `${at + 1}`;
}

/**
 * The fields that answer a question about a column or a value.
 * @param {TableFile} file
 * @param {FileQuestion} question
 * @param {Words} words
 */
function answerFields({ answers, answer }, { needs, column, value, choices, titles }, { roles, meanings }) {
  /** @type {(key: "columns" | "values", text: string, names: Record<string, string>) => View} */
  const one = (key, text, names) => {
    const set = (/** @type {string} */ word) => answer({ [key]: withWord(answers[key], text, word) });
    const options = optionsOf(choices, "", (word) => names[word] ?? word);
    return field(text, select(wordFor(answers[key], text) ?? "", set, options));
  };
  if (needs === "values") return one("values", value, meanings);
  if (needs !== "columns") return null;
  if (titles.length === 0) return column && one("columns", column, roles);
  // With titles, a column in doubt is one that the file lacks. The one that is chosen takes its place.
  const others = column ? withWord(answers.columns, column, "") : answers.columns;
  const options = optionsOf([...new Set([...choices, ...Object.keys(roles)])], "", (word) => roles[word] ?? word);
  const each = (/** @type {string} */ title, /** @type {number} */ at) => {
    const text = nameOfColumn(titles, at);
    const set = (/** @type {string} */ word) => answer({ columns: withWord(others, text, word) });
    return field(title || t.files.untitled(at + 1), select(wordFor(others, text) ?? "", set, options));
  };
  return html`<div class="form columns">${titles.map(each)}</div>`;
}

/** @param {TableFile} file */
export function datesField({ answers, answer }) {
  const orders = Object.entries(t.planning.dateOrders);
  return field(
    t.planning.dates,
    select(answers.dates, (dates) => answer({ dates }), orders, { name: "dates" }),
  );
}

/** @param {TableFile} file */
export function regionField({ answers, answer }) {
  const region = input(answers.dial_region, (dial_region) => answer({ dial_region }), {
    name: "dial_region",
    maxlength: 2,
  });
  return field(t.campaigns.region, region, t.campaigns.regionHint);
}

/**
 * The answers that few files need, and the node's question.
 * @param {TableFile} file
 * @param {Words} words
 * @param {View} own The fields that only this kind of import has.
 */
export function howToRead(file, words, own) {
  const { answers, answer, question } = file;
  const ofColumns = {
    name: "columns",
    label: t.files.column,
    placeholder: t.files.columnHint,
    add: t.files.nameColumn,
  };
  const ofValues = { name: "values", label: t.files.value, placeholder: t.files.valueHint, add: t.files.nameValue };
  return html`
    <details class="hints"><summary>${t.files.howToRead}</summary><div class="stack">
      ${own && html`<div class="form">${own}</div>`}
      ${namedRows(answers.columns, (columns) => answer({ columns }), words.roles, ofColumns)}
      ${namedRows(answers.values, (values) => answer({ values }), words.meanings, ofValues)}
    </div></details>
    ${question && html`<div class="stack question">${file.asked}${answerFields(file, question, words)}</div>`}`;
}

/**
 * A plan keeps its request, so that nothing else is imported than what it has shown.
 * @template R, P
 * @param {TableFile} file
 * @param {(fields: FileFields, name: string) => Promise<{ request: R, plan: P }>} ask
 */
export function usePlan(file, ask) {
  const [planned, setPlanned] = useState(
    /** @type {{ request: R, plan: P, answers: Answers } | undefined} */ (undefined),
  );
  const review = async () => {
    const made = await file.read(ask);
    setPlanned(made && { ...made, answers: file.answers });
  };
  return { planned, review, drop: () => setPlanned(undefined) };
}

/** The button that had the focus has gone with its form. */
export function useFocusAtFirst() {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  useEffect(() => own.current?.focus(), []);
  return own;
}

/**
 * @param {TableFile} file
 * @param {FileColumn[]} all
 * @param {Words} words
 */
function columnsRead({ answers, answer }, all, { roles }) {
  /** @type {string[]} */
  const titles = [];
  for (const { place, title } of all) titles[place - 1] = title;
  const nameOf = (/** @type {FileColumn} */ column) => nameOfColumn(titles, column.place - 1);
  const roleOf = (/** @type {FileColumn} */ column) => wordFor(answers.columns, nameOf(column)) ?? column.role;
  const choose = (/** @type {FileColumn} */ column, /** @type {string} */ role) => {
    // Once one column is named as telephone numbers, only named ones count as such.
    const kept = all.filter((other) => role === "number" && roleOf(other) === role);
    answer({ columns: [...kept, column].reduce((list, one) => withWord(list, nameOf(one), role), answers.columns) });
  };
  const each = (/** @type {FileColumn} */ column) =>
    field(
      column.title || t.files.untitled(column.place),
      select(roleOf(column), (role) => choose(column, role), Object.entries(roles)),
    );
  const open = all.filter(({ role }) => role !== "day");
  return html`
    <h3>${t.files.columnsRead}</h3>
    <div class="form columns">${open.slice(0, COLUMNS_SHOWN).map(each)}</div>
    ${open.length > COLUMNS_SHOWN && html`<p class="hint">${t.common.andMore(open.length - COLUMNS_SHOWN)}</p>`}
    ${open.length < all.length && html`<p>${t.files.dayColumns(count(all.length - open.length))}</p>`}`;
}

/**
 * @param {TableFile} file
 * @param {ColumnValue[]} all
 * @param {Words} words
 * @param {Named[]} planned The answers with which the plan was made.
 */
function valuesRead({ answers, answer }, all, { meanings, fixed = {}, kinds, valuesTitle }, planned) {
  const kindOf = (/** @type {string} */ meaning) => kinds?.find((kind) => kind.includes(meaning));
  const labelOf = (/** @type {ColumnValue} */ { title, text, count: times }) =>
    `${title && `${title}: `}${text} (${count(times)})`;
  // The node passes over an answer about a do-not-call word that it knows, so such an answer must not be shown.
  const isOpen = (/** @type {ColumnValue} */ { text, meaning }) =>
    Object.keys(meanings).length > 0 && (!fixed[meaning] || wordFor(planned, text, kindOf(meaning)) === meaning);
  const known = all
    .filter((value) => !isOpen(value))
    .map((value) => html`<p>${labelOf(value)}: <b>${fixed[value.meaning] ?? value.meaning}</b></p>`);
  const each = (/** @type {ColumnValue} */ value) => {
    const { text, meaning } = value;
    const kind = kindOf(meaning);
    const set = (/** @type {string} */ word) => answer({ values: withWord(answers.values, text, word, kind) });
    const chosen = wordFor(answers.values, text, kind) ?? (isUnknown(value) ? "" : meaning);
    const options = optionsOf(
      Object.keys(meanings).filter((word) => kind?.includes(word) ?? true),
      chosen ? undefined : t.files.unknown,
      (word) => meanings[word] ?? word,
    );
    return field(labelOf(value), select(chosen, set, options, { required: true }));
  };
  return html`
    <h3>${valuesTitle}</h3>
    ${known.length < all.length && html`<div class="form">${all.filter(isOpen).map(each)}</div>`}
    ${known.length > 0 && html`<div>${known}</div>`}`;
}

/**
 * How the file is read, and what an import would do. Its button imports only while nothing is open or has been changed.
 * @param {object} props
 * @param {TableFile} props.file
 * @param {Words} props.words
 * @param {{ plan: { columns: FileColumn[], values: ColumnValue[] }, answers: Answers }} props.planned
 * @param {View} props.summary
 * @param {View} props.remarks
 * @param {() => Promise<void>} props.review
 * @param {() => Promise<unknown>} props.run
 * @param {() => void} props.back
 */
export function Plan({ file, words, planned: { plan, answers }, summary, remarks, review, run, back }) {
  const own = useFocusAtFirst();
  const isOutdated = answers !== file.answers;
  const isReady = !isOutdated && !plan.values.some(isUnknown);
  const again = async () => {
    await review();
    own.current?.focus();
  };
  return form(
    {
      submit: isReady ? t.files.import : t.files.review,
      run: isReady ? run : again,
      beside: button(t.files.back, back),
    },
    html`
    <div class="stack report" ref=${own} tabindex="-1">
      ${summary}${file.remembered}
      ${plan.values.length > 0 && valuesRead(file, plan.values, words, answers.values)}
      ${plan.columns.length > 0 && columnsRead(file, plan.columns, words)}
      ${remarks}
    </div>`,
  );
}

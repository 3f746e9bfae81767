// What the user says about a file. The browser remembers it for tomorrow's export, and has no other cell of the file.

import { useState } from "preact/hooks";
import { t } from "../texts.js";
import { button } from "./controls.js";
import { tenant } from "./route.js";
import { ownName } from "./session.js";
import { html, notice } from "./ui.js";

/** @typedef {{ text: string, word: string }} Named A column's title with its role, or a value with its meaning. */

const NONE = {
  encoding: "",
  sheet: "",
  dates: "",
  dial_region: "",
  time_zone: "",
  handling_unit: "",
  columns: /** @type {Named[]} */ ([]),
  values: /** @type {Named[]} */ ([]),
};

/** @typedef {typeof NONE} Answers */

/**
 * @param {Named} one
 * @param {string} text
 * @param {string[]} [among]
 */
const isAbout = (one, text, among) =>
  one.text.toLowerCase() === text.toLowerCase() && (among?.includes(one.word) ?? true);

/**
 * @param {Named[]} list
 * @param {string} text
 * @param {string[]} [among] Only answers with these words count.
 */
export const wordFor = (list, text, among) => list.find((one) => isAbout(one, text, among))?.word;

/**
 * An empty word takes the answer back.
 * @param {Named[]} list
 * @param {string} text
 * @param {string} word
 * @param {string[]} [among] Only an answer with one of these words is replaced.
 */
export const withWord = (list, text, word, among) => [
  ...list.filter((one) => !isAbout(one, text, among)),
  ...(word ? [{ text, word }] : []),
];

/** @param {Named[]} list */
const filled = (list) => list.filter(({ text }) => text.trim());

/**
 * As a request has them.
 * @param {Named[]} list
 */
export const asPairs = (list) => filled(list).map(({ text, word }) => `${word}=${text}`);

/**
 * @param {string} kind Of the import.
 * @param {string} campaign
 */
export function useAnswers(kind, campaign) {
  const key = `tandem.reading ${tenant()} ${ownName()} ${kind} ${campaign}`;
  const [stored, setStored] = useState(() => localStorage.getItem(key));
  const [answers, setAnswers] = useState(() => /** @type {Answers} */ ({ ...NONE, ...JSON.parse(stored ?? "{}") }));
  const forget = () => {
    localStorage.removeItem(key);
    setStored(null);
    setAnswers(NONE);
  };
  return {
    answers,
    answer: (/** @type {Partial<Answers>} */ part) => setAnswers((before) => ({ ...before, ...part })),
    /** It is called after an import, so only answers that have worked are kept. */
    remember() {
      const text = JSON.stringify({ ...answers, columns: filled(answers.columns), values: filled(answers.values) });
      if (text === JSON.stringify(NONE)) localStorage.removeItem(key);
      else localStorage.setItem(key, text);
    },
    remembered:
      stored !== null &&
      notice(html`<div class="row">${t.files.remembered}${button(t.files.forget, forget, "small")}</div>`),
  };
}

// What a new form begins with, in the user's language. Each can be published as it is.

import { nameFrom, unusedName } from "../../lib/naming.js";
import { t } from "../../texts.js";
import { nameFor } from "./model.js";

/** @import { Field, Page, Source } from "./model.js" */

const words = t.templates;
const { yes, partly, no } = words;

/** @type {(label: string, more?: Partial<Field>) => Field} */
const question = (label, more) => ({ name: nameFor(label, "question", []), label, ...more });

/** @type {(title: string, field: Field[], more?: Partial<Page>) => Page} */
const page = (title, field, more) => ({ name: nameFor(title, "page", []), title, field, ...more });

/** @type {Record<string, () => Omit<Source, "name">>} */
const TEMPLATES = {
  scorecard: () => ({
    title: words.scorecard,
    page: [
      page(words.opening, [
        question(words.greeted, { choices: [yes, no], weight: 10 }),
        question(words.verified, { choices: [yes, no], weight: 20, fatal: true, not_applicable: true }),
      ]),
      page(words.conversation, [
        question(words.listened, { choices: [yes, partly, no], weight: 30 }),
        question(words.solved, { choices: [yes, partly, no], weight: 40 }),
      ]),
    ],
  }),
  script: () => ({
    title: words.script,
    page: [
      page(words.greeting, [question(words.hasTime, { name: "has_time", choices: [yes, no], required: true })], {
        text: words.greetingText,
        go: [{ when: `has_time = "${no}"`, to: nameFor(words.goodbye, "page", []) }],
      }),
      page(words.request, [question(words.callerName), question(words.concern, { required: true })]),
      page(words.goodbye, [], { text: words.goodbyeText }),
    ],
  }),
  survey: () => ({
    title: words.survey,
    page: [
      page(words.questions, [
        question(words.satisfied, { kind: "number", min: 1, max: 5, measure: "csat", prompts: ["rate"] }),
      ]),
    ],
  }),
};

/**
 * @param {string} purpose
 * @param {string[]} taken The names of the forms that exist.
 * @returns {Source}
 */
export function template(purpose, taken) {
  const form = TEMPLATES[purpose]?.() ?? {};
  return { name: unusedName(nameFrom(form.title ?? "") || purpose, taken), purpose, ...form };
}

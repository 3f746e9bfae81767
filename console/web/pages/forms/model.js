// A form as the configuration has it, and the changes that the editor makes to it. Keys that it does not know stay.

import { nameFrom, unusedName } from "../../lib/naming.js";
import { t } from "../../texts.js";

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {string} [label]
 * @property {string} [help]
 * @property {string} [kind]
 * @property {string[]} [choices]
 * @property {boolean} [required]
 * @property {number} [min]
 * @property {number} [max]
 * @property {string} [when]
 * @property {string} [from]
 * @property {boolean} [takes_card_like]
 * @property {number} [weight]
 * @property {number[]} [points]
 * @property {boolean} [fatal]
 * @property {boolean} [not_applicable]
 * @property {string[]} [prompts]
 * @property {string} [measure]
 */
/** @typedef {{ when?: string, to: string }} Jump */
/**
 * @typedef {object} Page
 * @property {string} name
 * @property {string} [title]
 * @property {string} [text]
 * @property {string} [when]
 * @property {Jump[]} [go]
 * @property {boolean} [end]
 * @property {string} [outcome]
 * @property {string} [ask]
 * @property {string} [collect]
 * @property {Field[]} [field]
 */
/**
 * @typedef {object} Source
 * @property {string} name
 * @property {string} [title]
 * @property {string} [purpose]
 * @property {Page[]} [page]
 * @property {number} [sample_per_week]
 * @property {number} [sample_seed]
 * @property {number} [sample_talk_min_ms]
 * @property {string[]} [review_queues]
 * @property {number} [review_rating_max]
 * @property {number} [review_hold_ms]
 * @property {string} [task_queue]
 */

export const PURPOSES = ["scorecard", "script", "survey"];
const NAME_LENGTH_MAX = 28;
/** Conditions read these as their own words. */
const RESERVED = ["and", "or", "not", "attribute"];

/** @param {Source} source */
export const purposeOf = (source) => source.purpose ?? "script";

/** @param {Field} field */
export const kindOf = ({ kind, choices, min, max }) =>
  kind ?? (choices?.length ? "choice" : (min ?? max) === undefined ? "text" : "number");

/** @param {Source} source */
export const fieldNames = (source) => source.page?.flatMap((page) => page.field?.map(({ name }) => name) ?? []) ?? [];

/** @param {Source} source */
export const pageNames = (source) => source.page?.map(({ name }) => name) ?? [];

/**
 * What a flaw says after the names of its page and its field.
 * @param {{ text: string }} flaw
 */
export const faultOf = ({ text }) => text.replace(/^page \S+(, field \S+)?: /, "");

/** @param {string[] | undefined} lines */
export const filledLines = (lines) => lines?.map((line) => line.trim()).filter(Boolean) ?? [];

/**
 * The form as the node takes it: without what is empty, and so without the empty lines of a list that is being typed.
 * @param {Source} source
 */
export const jsonOf = (source) =>
  JSON.stringify(source, (key, value) => {
    const own = ["choices", "prompts"].includes(key) ? filledLines(value) : value;
    return own === "" || own === false || own === null || own?.length === 0 ? undefined : own;
  });

/** @param {string} text */
const slug = (text) =>
  nameFrom(text.replace(/['’]/g, ""))
    .replace(/[.+]/g, "")
    .replace(/^[^a-z]+/, "")
    .slice(0, NAME_LENGTH_MAX)
    .replace(/-+$/, "");

/**
 * A new name for a page or a question with this title.
 * @param {string} title
 * @param {"page" | "question"} what
 * @param {string[]} taken
 */
export const nameFor = (title, what, taken) => unusedName(slug(title) || what, [...taken, ...RESERVED]);

/**
 * Whether a name was made of this title, and so may follow it. Conditions and texts that use it would not follow.
 * @param {string} name
 * @param {string} title
 * @param {"page" | "question"} what
 * @param {Source} source
 */
export function followsTitle(name, title, what, source) {
  const made = slug(title) || what;
  if (name !== made && name.replace(/-\d+$/, "") !== made) return false;
  const uses = (source.page ?? []).flatMap((page) => [
    ...[page, ...(page.go ?? []), ...(page.field ?? [])].map(({ when }) => when ?? ""),
    ...(JSON.stringify(page).match(/\{[\w.-]+\}/g) ?? []),
  ]);
  return !uses.some((text) => text.split(/[^\w-]+/).includes(name));
}

/**
 * Replaces a page. Jumps to it follow its name.
 * @param {Source} source
 * @param {number} at
 * @param {Page} page
 * @returns {Source}
 */
export function withPage(source, at, page) {
  const before = source.page?.[at]?.name;
  const follow = (/** @type {Jump} */ jump) => (jump.to === before ? { ...jump, to: page.name } : jump);
  return { ...source, page: source.page?.with(at, page).map((one) => ({ ...one, go: one.go?.map(follow) })) };
}

/**
 * @template T
 * @param {T[]} list
 * @param {number} at
 * @param {number} to
 */
export const moved = (list, at, to) => list.toSpliced(at, 1).toSpliced(to, 0, ...list.slice(at, at + 1));

/**
 * What each choice earns. Unless the form says otherwise, the first is the best and the last earns nothing.
 * @param {Field} field
 */
export const pointsOf = ({ choices, points }) =>
  filledLines(choices).map((_, at, all) => (points?.length ? (points[at] ?? 0) : all.length - 1 - at));

/**
 * A question of another kind, without the settings that only its former kind has.
 * @param {Field} field
 * @param {string} kind
 * @param {string} purpose
 * @returns {Field}
 */
export function asKind({ choices, points, min, max, measure, weight, fatal, takes_card_like, ...rest }, kind, purpose) {
  const scored = purpose === "scorecard" ? { weight: weight ?? 10, fatal } : {};
  const offered = choices?.length ? choices : [t.templates.yes, t.templates.no];
  if (kind === "choice") return { ...rest, kind, choices: offered, points, ...scored };
  if (kind === "choices") return { ...rest, kind, choices: offered };
  if (kind === "number") return { ...rest, kind, ...(purpose === "script" ? {} : { min: 1, max: 5 }), ...scored };
  return { ...rest, kind };
}

/**
 * @param {Source} source
 * @returns {Field}
 */
export function newField(source) {
  const purpose = purposeOf(source);
  const name = nameFor("", "question", fieldNames(source));
  return asKind({ name }, { scorecard: "choice", survey: "number" }[purpose] ?? "text", purpose);
}

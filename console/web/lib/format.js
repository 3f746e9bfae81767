// Numbers, times and commands as people read them.

import { t } from "../texts.js";

/** Stands for a figure that there is none of. Zero would be a lie. */
export const NONE = "–";

const whole = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });

/** @param {number | undefined} value */
export const count = (value) => (value === undefined ? NONE : whole.format(value));

/** @param {number | undefined} ppm */
export const percent = (ppm) => (ppm === undefined ? NONE : t.units.percent(Math.floor(ppm / 10_000)));

/**
 * As a stopwatch shows it: 0:42, 12:05, 1:02:03.
 * @param {number | undefined} ms
 */
export function duration(ms) {
  if (ms === undefined) return NONE;
  const s = Math.floor(ms / 1_000);
  const [minutes, seconds] = [Math.floor(s / 60) % 60, s % 60].map((part) => String(part).padStart(2, "0"));
  return s < 3_600 ? `${Math.floor(s / 60)}:${seconds}` : `${count(Math.floor(s / 3_600))}:${minutes}:${seconds}`;
}

/**
 * @param {number} utcMs
 * @param {"short" | "medium"} [timeStyle]
 */
export const timeOfDay = (utcMs, timeStyle = "medium") => new Date(utcMs).toLocaleTimeString(undefined, { timeStyle });

/** @param {number} utcMs */
export const dateAndTime = (utcMs) =>
  new Date(utcMs).toLocaleString(undefined, { dateStyle: "medium", timeStyle: "medium" });

/**
 * A moment on this computer's clock as `2026-12-24 09:00:00`, which spreadsheets read in every country.
 * @param {number} utcMs
 */
export const sortable = (utcMs) =>
  new Date(utcMs - new Date(utcMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 19).replace("T", " ");

/**
 * The date of some days ago, as `2026-12-24`.
 * @param {number} days
 */
export const daysAgo = (days) => sortable(midnight(sortable(Date.now()).slice(0, 10), -days)).slice(0, 10);

/**
 * The beginning of a date, or of one some days later, on this computer's clock. 0 for no date.
 * @param {string} date
 */
export function midnight(date, daysLater = 0) {
  const at = new Date(`${date}T12:00`);
  at.setDate(at.getDate() + daysLater);
  return Math.max(0, at.setHours(0, 0, 0, 0) || 0);
}

/**
 * A word of the API in the user's language.
 * @param {string} value
 */
export const word = (value) =>
  Object.hasOwn(t.words, value) ? t.words[/** @type {keyof typeof t.words} */ (value)] : value;

/**
 * The reason of a break, which is stored as one word.
 * @param {string} reason
 */
export const reasonWords = (reason) => (word(reason) === reason ? reason.replaceAll("-", " ") : word(reason));

/**
 * Whether a contact of this direction was begun by an agent, and so has waited for nobody.
 * @param {string} direction
 */
export const isPlaced = (direction) => ["outgoing", "internal"].includes(direction);

/**
 * A command for a shell. Options without a value are left out, and typed values stay one word.
 * @param {string} words
 * @param {Record<string, string | string[]>} [options] Under the empty name stand values without an option.
 */
export function command(words, options = {}) {
  /** @param {string} value */
  const quoted = (value) => (/^[\w+=.:@/][\w+=.:@/-]*$/.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`);
  const given = Object.entries(options).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => (value === "" ? [] : [`${name && `--${name} `}${quoted(value)}`])),
  );
  return ["tandem", words, ...given].join(" ");
}

// Numbers, times and commands as people read them.

import { t } from "../texts.js";
import { asked } from "./route.js";

/** Stands for a figure that there is none of. Zero would be a lie. */
export const NONE = "–";

const whole = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });

/** @param {number | undefined} value */
export const count = (value) => (value === undefined ? NONE : whole.format(value));

/** @param {number} value */
export const decimal = (value, digits = 1) => value.toLocaleString(undefined, { maximumFractionDigits: digits });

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

export const OWN_ZONE = Intl.DateTimeFormat().resolvedOptions().timeZone;
const DAY_MS = 86_400_000;

/** @type {Map<string, Intl.DateTimeFormat>} */
const clocks = new Map();

/**
 * Swedish writes dates as ISO 8601 does.
 * @param {string} timeZone
 */
function clockOf(timeZone) {
  const clock =
    clocks.get(timeZone) ?? new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short", timeStyle: "medium" });
  clocks.set(timeZone, clock);
  return clock;
}

/**
 * Whether the browser knows a time zone of this name.
 * @param {string} name
 */
export function isZone(name) {
  try {
    return name !== "" && !!clockOf(name);
  } catch {
    return false;
  }
}

/** The time zone that the address names. Without one that the browser knows, it is this computer's. */
export const askedZone = () => (isZone(asked("zone")) ? asked("zone") : OWN_ZONE);

/**
 * A moment as `2026-12-24 09:00:00`, which spreadsheets read in every country.
 * @param {number} utcMs
 */
export const sortable = (utcMs, zone = OWN_ZONE) => clockOf(zone).format(utcMs);

/**
 * A date some days later, as `2026-12-24`.
 * @param {string} date
 * @param {number} days
 */
export const later = (date, days) => new Date((Date.parse(date) || 0) + days * DAY_MS).toISOString().slice(0, 10);

/** @param {number} days */
export const daysAgo = (days) => later(sortable(Date.now(), askedZone()).slice(0, 10), -days);

/**
 * The beginning of a date, or of one some days later. 0 for no date.
 * @param {string} date
 */
export function midnight(date, daysLater = 0, zone = askedZone()) {
  const wallMs = Date.parse(date) + daysLater * DAY_MS;
  if (!(wallMs > DAY_MS)) return 0;
  const wallAt = (/** @type {number} */ utcMs) => Date.parse(`${sortable(utcMs, zone).replace(" ", "T")}Z`);
  // The clocks may be changed on that day, even at midnight, so the offsets of the days around it are both tried.
  const tried = [wallMs - DAY_MS, wallMs + DAY_MS].map((near) => wallMs - (wallAt(near) - near));
  return Math.min(...tried.filter((utcMs) => wallAt(utcMs) >= wallMs));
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
export function reasonWords(reason) {
  if (reason === "campaign") return t.campaigns.reserved;
  return word(reason) === reason ? reason.replaceAll("-", " ") : word(reason);
}

/**
 * Whether a campaign keeps this agent for a preview, or for a call that rings.
 * @param {{ work: string, reason: string }} agent
 */
export const isReserved = ({ work, reason }) => work === "paused" && reason === "campaign";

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

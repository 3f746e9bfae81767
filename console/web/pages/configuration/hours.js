// Opening hours as a week and its holidays, and the text of a calendar that says them.

export const DAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/**
 * @typedef {object} Hours
 * @property {string} zone
 * @property {string[]} days For each day from Monday, its times as `09:00-12:30, 13:30-17:30`. Empty on a closed day.
 * @property {string[]} holidays As `2026-12-24`, or as `12-25` for each year.
 * @property {string} rest The rules that are neither, as they were written.
 */

const TIMES = /^\d\d:\d\d-\d\d:\d\d(, ?\d\d:\d\d-\d\d:\d\d)*$/;

/**
 * The places in the week of `mon` or `mon-fri`; none for anything else.
 * @param {string} text
 */
function placesOf(text) {
  const ends = text.split("-").map((day) => DAYS.indexOf(day));
  const [first = -1, last = first] = ends;
  return first < 0 || last < first || ends.length > 2 ? [] : [...DAYS.keys()].slice(first, last + 1);
}

/**
 * `undefined` for a text in which the week cannot be told from the other rules. That one is edited as text.
 * @param {string} source
 * @returns {Hours | undefined}
 */
export function hoursOf(source) {
  /** @type {Hours} */
  const hours = { zone: "", days: DAYS.map(() => ""), holidays: [], rest: "" };
  for (const rule of source
    .split(source.includes("#") ? "\n" : /[\n;]/)
    .map((text) => text.trim())
    .filter(Boolean)) {
    const [, head = "", tail = ""] = /^(\S+) +(.*)$/.exec(rule) ?? [];
    const places = placesOf(head);
    if (head === "zone" && /^\S+$/.test(tail) && !hours.zone) hours.zone = tail;
    else if (places.length > 0 && TIMES.test(tail) && places.every((at) => !hours.days[at]))
      for (const at of places) hours.days[at] = tail;
    // Of two rules for one date the later one counts, so a holiday must not move above another rule.
    else if (/^(\d{4}-)?\d\d-\d\d$/.test(head) && tail === "closed" && !hours.rest) hours.holidays.push(head);
    else if (/^\d/.test(rule)) hours.rest += `${hours.rest && "\n"}${rule}`;
    else return undefined;
  }
  return hours;
}

/** @param {Hours} hours */
export function sourceOf({ zone, days, holidays, rest }) {
  const week = days.flatMap((times, at) => {
    if (!times || times === days[at - 1]) return [];
    const behind = [...days, ""].findIndex((other, place) => place > at && other !== times);
    return `${DAYS[at]}${behind > at + 1 ? `-${DAYS[behind - 1]}` : ""} ${times}`;
  });
  return [zone && `zone ${zone}`, ...week, ...holidays.filter(Boolean).map((date) => `${date} closed`), rest]
    .filter(Boolean)
    .join("\n");
}

/** @param {string} time */
export const minutesOf = (time) => 60 * Number(time.slice(0, 2)) + Number(time.slice(3, 5));

/**
 * The times of a day with an hour's break in their middle. Empty if they have a break, are too short for one, or pass
 * midnight, where the second half would belong to the next day.
 * @param {string} times
 */
export function withBreak(times) {
  const [from = "", to = "", ...more] = times.split("-");
  const length = minutesOf(to) - minutesOf(from);
  if (more.length > 0 || !(length >= 180)) return "";
  const hour = Math.round((minutesOf(from) + length / 2) / 60 - 0.75);
  const [begins, ends] = [hour, hour + 1].map((own) => `${String(own).padStart(2, "0")}:00`);
  return `${from}-${begins}, ${ends}-${to}`;
}

/** What a new calendar begins with. */
export const usualHours = () => `zone ${Intl.DateTimeFormat().resolvedOptions().timeZone}\nmon-fri 09:00-17:00`;

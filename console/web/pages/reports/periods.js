// The usual periods of a report, and the one before a period, with which it is compared.

import { daysAgo, later, midnight, sortable } from "../../lib/format.js";

const DAY_MS = 86_400_000;

/** @typedef {{ from: string, to: string }} Days Both belong to it. */

/**
 * The first day of the month that is so many months from a date's.
 * @param {string} date
 * @param {number} months
 */
const monthOf = (date, months) =>
  sortable(new Date(Number(date.slice(0, 4)), Number(date.slice(5, 7)) - 1 + months, 1, 12).getTime()).slice(0, 10);

/** Weeks begin on Monday, as those of the figures do. */
export function usualPeriods() {
  const [today, sinceMonday] = [daysAgo(0), (new Date(daysAgo(0)).getUTCDay() + 6) % 7];
  return {
    today: { from: today, to: today },
    yesterday: { from: daysAgo(1), to: daysAgo(1) },
    thisWeek: { from: daysAgo(sinceMonday), to: today },
    lastWeek: { from: daysAgo(sinceMonday + 7), to: daysAgo(sinceMonday + 1) },
    thisMonth: { from: monthOf(today, 0), to: today },
    lastMonth: { from: monthOf(today, -1), to: later(monthOf(today, 0), -1) },
    thirtyDays: { from: daysAgo(29), to: today },
    year: { from: daysAgo(364), to: today },
  };
}

/**
 * Whole months are compared with the months before, up to a week with the same days a week before, and anything else with
 * as many days before. Of a period that is not over, only as much counts as has passed.
 * @param {Days} days
 */
export function periodBefore({ from, to }) {
  const length = Math.round((midnight(to, 1) - midnight(from)) / DAY_MS);
  const isOfMonths = from.endsWith("-01") && (later(to, 1).endsWith("-01") || (to === daysAgo(0) && length > 7));
  const months =
    12 * (Number(to.slice(0, 4)) - Number(from.slice(0, 4))) + Number(to.slice(5, 7)) - Number(from.slice(5, 7)) + 1;
  const first = isOfMonths ? monthOf(from, -months) : later(from, -Math.max(7, length));
  const endMs = isOfMonths ? midnight(from) : midnight(first, length);
  const passedMs = Math.max(0, Date.now() - midnight(from));
  return {
    from_utc_ms: midnight(first),
    to_utc_ms: midnight(to, 1) > Date.now() ? Math.min(endMs, midnight(first) + passedMs) : endMs,
  };
}

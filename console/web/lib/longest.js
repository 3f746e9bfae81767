// The longest or shortest rows of a history that is too long to read whole.

/** @import { TimeRange } from "../../api" */

/**
 * Each page asks only for rows that beat the last of those that are kept, so the node sends few of them.
 * @template T
 * @param {object} how
 * @param {(range: TimeRange, page_token: string) => Promise<{ rows: T[], next: string }>} how.readPage
 * @param {(row: T) => number} how.lengthMs
 * @param {TimeRange} how.range What the user's filters allow.
 * @param {boolean} how.descending
 * @param {number} how.most
 */
export async function firstByLength({ readPage, lengthMs, range, descending, most }) {
  /** @type {T[]} */
  let rows = [];
  for (let token = "", wanted = range; ; ) {
    const page = await readPage(wanted, token);
    rows = [...rows, ...page.rows].sort((a, b) => (descending ? -1 : 1) * (lengthMs(a) - lengthMs(b))).slice(0, most);
    const last = rows[most - 1];
    token = page.next;
    // Nothing is shorter than no time, and a range that ends at 0 would have no end.
    if (token === "" || (last && !descending && lengthMs(last) === 0)) return rows;
    if (last) wanted = descending ? { ...range, from_ms: lengthMs(last) + 1 } : { ...range, below_ms: lengthMs(last) };
  }
}

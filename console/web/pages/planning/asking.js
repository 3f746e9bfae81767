// What the tabs of Planning share: work that takes several requests, and the words for its results.

import { forPeople, sentence } from "../../lib/advice.js";
import { call } from "../../lib/api.js";
import { NONE } from "../../lib/format.js";
import { useReading } from "../../lib/reading.js";
import { address, asked } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Calls } from "../../../api" */
/** @import { Request } from "../../lib/api.js" */
/** @import { Reading } from "../../lib/reading.js" */
/** @import { View } from "../../lib/ui.js" */

/**
 * Asks again for as long as the node is working on the answer.
 * @template {"Planning.Forecast" | "Planning.Staffing" | "Planning.Advise" | "Planning.Shifts" | "Planning.Adherence"} N
 * @param {N} name
 * @param {Request<N> | null} request
 * @returns {Reading<Calls[N][1]>}
 */
export const useWork = (name, request) =>
  useReading(request && [name, request], async (signal) => {
    for (let page_token = ""; ; ) {
      const reply = await call(name, /** @type {Request<N>} */ ({ ...request, page_token }), signal);
      page_token = reply.next_page_token;
      if (page_token === "") return reply;
    }
  });

/**
 * Shows what rests on a forecast, or how to get one.
 * @template T
 * @param {Reading<T>} reading
 * @param {(data: T) => View} show
 */
export function forecasted(reading, show) {
  if (!reading.isCurrent || reading.failure?.code !== "failed_precondition") return loaded(reading, show);
  const link = html`<a href=${address("planning", { tab: "history" })}>${t.planning.importHistory}</a>`;
  const [why] = reading.failure.message.split("; ");
  return empty(t.planning.noForecast, html`${sentence(why ?? "")} ${may("Planning.ImportHistory") && link}`);
}

/** @param {string[]} notes */
export const noteList = (notes) =>
  notes.length > 0 && notice([...new Set(notes)].map((note) => html`<p>${sentence(forPeople(note))}</p>`));

export const lostSites = () => asked("lost").split(",").filter(Boolean);

/** @param {number | undefined} share In percent. */
export const level = (share) => (share === undefined ? NONE : t.units.percent(Math.round(share)));

const tenths = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });

/** @param {number | undefined} value */
export const amount = (value) => (value === undefined ? NONE : tenths.format(value < 100 ? value : Math.round(value)));

/**
 * Shows moments as the clocks of a zone do.
 * @param {string} timeZone
 */
export function clockOf(timeZone) {
  const format = (/** @type {Intl.DateTimeFormatOptions} */ parts) =>
    new Intl.DateTimeFormat(undefined, { timeZone: timeZone || "UTC", ...parts }).format;
  const time = /** @type {const} */ ({ hour: "2-digit", minute: "2-digit" });
  return {
    day: format({ weekday: "short", day: "numeric", month: "short" }),
    date: format({ dateStyle: "medium" }),
    time: format(time),
    moment: format({ weekday: "long", day: "numeric", month: "short", ...time }),
  };
}

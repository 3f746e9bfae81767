// The form of opening hours: a row for each day, and the holidays.

import { useState } from "preact/hooks";
import { button, checkbox, field, input, optionsOf, select } from "../../lib/controls.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { hoursOf, minutesOf, sourceOf, withBreak } from "./hours.js";

/** @import { Hours } from "./hours.js" */

const USUAL_TIMES = "09:00-17:00";
const DAY_MINUTES = 24 * 60;

/** The first of January 2024 was a Monday. */
const dayName = (/** @type {number} */ at) =>
  new Date(2024, 0, 1 + at).toLocaleDateString(undefined, { weekday: "long" });

/** @param {string} date */
function holidayName(date) {
  const isYearly = date.length === 5;
  const day = new Date(`${isYearly ? "2024-" : ""}${date}T12:00`);
  const text = day.toLocaleDateString(undefined, {
    day: "numeric",
    month: "long",
    year: isYearly ? undefined : "numeric",
  });
  return isYearly ? t.hours.yearly(text) : text;
}

/**
 * @param {string} times
 * @param {number} at
 * @param {(times: string) => void} set
 */
function day(times, at, set) {
  const [name, spans] = [
    dayName(at),
    times
      .split(/, ?/)
      .filter(Boolean)
      .map((span) => span.split("-")),
  ];
  const put = (/** @type {string[][]} */ all) => set(all.map((span) => span.join("-")).join(", "));
  const ends = (/** @type {string[]} */ span, /** @type {number} */ nth) =>
    [t.hours.opens, t.hours.closes].map((label, end) =>
      // A field for a time has no 24:00.
      input(
        span[end]?.replace("24:00", "00:00") ?? "",
        (time) => time && put(spans.with(nth, span.with(end, end === 1 && time === "00:00" ? "24:00" : time))),
        { type: "time", "aria-label": label(name) },
      ),
    );
  const stretch = (/** @type {string[]} */ [from = "", to = ""]) => {
    const [begins, stops] = [minutesOf(from), minutesOf(to)];
    return html`<i style=${{ left: `${(100 * begins) / DAY_MINUTES}%`, width: `${(100 * ((stops > begins ? stops : DAY_MINUTES) - begins)) / DAY_MINUTES}%` }} />`;
  };
  return html`
    <li key=${at}>
      ${checkbox(name, spans.length > 0, (isOpen) => set(isOpen ? USUAL_TIMES : ""))}
      <span class="track" aria-hidden="true">${spans.map(stretch)}</span>
      <span class="row">
        ${spans.length === 0 ? html`<span class="muted">${t.words.closed}</span>` : spans.map(ends)}
        ${spans.length > 1 && button(t.hours.noBreak, () => put([[spans[0]?.[0] ?? "", spans.at(-1)?.[1] ?? ""]]), "small")}
        ${withBreak(times) && button(t.hours.addBreak, () => set(withBreak(times)), "small")}
      </span>
    </li>`;
}

/** @param {{ source: string, set: (source: string) => void }} props */
export function Week({ source, set }) {
  // The form keeps its own state, because a rule that is half typed may not be told from the week.
  const [typed, setTyped] = useState(/** @type {{ hours: Hours, source: string } | undefined} */ (undefined));
  const [isText, setText] = useState(() => hoursOf(source) === undefined);
  const [holiday, setHoliday] = useState({ date: "", isYearly: false });
  const hours = typed?.source === source ? typed.hours : hoursOf(source);
  if (isText || !hours) {
    return html`<div class="stack">
      ${field(t.hours.asText, input(source, set, { rows: 8, required: true, class: "code" }), t.hours.textHint)}
      ${hours && html`<p>${button(t.hours.showWeek, () => setText(false), "small")}</p>`}
    </div>`;
  }
  const change = (/** @type {Partial<Hours>} */ part) => {
    const next = { ...hours, ...part };
    setTyped({ hours: next, source: sourceOf(next) });
    set(sourceOf(next));
  };
  const addHoliday = () => {
    change({ holidays: [...new Set([...hours.holidays, holiday.date.slice(holiday.isYearly ? 5 : 0)])] });
    setHoliday({ ...holiday, date: "" });
  };
  const chip = (/** @type {string} */ date) => html`
    <li class="chip" key=${date}>${holidayName(date)}${button("×", () => change({ holidays: hours.holidays.filter((other) => other !== date) }), "", { "aria-label": t.common.removeThis(holidayName(date)) })}</li>`;
  const zones = [...new Set([hours.zone || "UTC", "UTC", ...Intl.supportedValuesOf("timeZone")])].sort();
  const first = hours.days.find(Boolean);
  return html`<div class="stack">
    <div class="filters wide">${field(
      t.hours.zone,
      select(hours.zone, (zone) => change({ zone }), optionsOf(zones)),
    )}</div>
    <ul class="week">${hours.days.map((times, at) => day(times, at, (own) => change({ days: hours.days.with(at, own) })))}</ul>
    ${hours.days.some((times) => times && times !== first) && html`<p>${button(t.hours.sameTimes, () => change({ days: hours.days.map((times) => times && (first ?? "")) }), "small")}</p>`}
    <div class="filters">
      ${field(
        t.hours.holiday,
        input(holiday.date, (date) => setHoliday({ ...holiday, date }), { type: "date" }),
      )}
      ${checkbox(t.hours.eachYear, holiday.isYearly, (isYearly) => setHoliday({ ...holiday, isYearly }))}
      ${button(t.hours.addHoliday, addHoliday, "", { disabled: holiday.date === "" })}
    </div>
    ${hours.holidays.length > 0 && html`<ul class="row">${hours.holidays.map(chip)}</ul>`}
    ${hours.rest && html`<pre class="code">${hours.rest}</pre>`}
    <p>${button(t.hours.showText, () => setText(true), "small")}</p>
  </div>`;
}

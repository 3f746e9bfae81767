// The filters that live contacts, records and recordings share.

import { useState } from "preact/hooks";
import { dateInput, field, filter, input } from "../../lib/controls.js";
import { daysAgo, midnight } from "../../lib/format.js";
import { ask, asked } from "../../lib/route.js";
import { seesNumbers } from "../../lib/session.js";
import { t } from "../../texts.js";

/** A caller's number stays out of the address, and so out of the browser's history. */
export function useCaller() {
  const [typed, setTyped] = useState("");
  const callerField =
    seesNumbers() && field(t.contacts.caller, input(typed, setTyped, { placeholder: t.contacts.callerPlaceholder }));
  return { caller: typed.trim(), callerField };
}

/** Unless the address says otherwise, they begin so many days before today. */
export const askedDays = (daysBack = 0) => ({
  from: asked("from") || daysAgo(daysBack),
  to: asked("to") || daysAgo(0),
});

export const askedTime = (daysBack = 0) => ({
  from_utc_ms: midnight(askedDays(daysBack).from),
  to_utc_ms: midnight(askedDays().to, 1),
});

export const dayFilters = (daysBack = 0) =>
  /** @type {const} */ (["from", "to"]).map((end) =>
    field(
      t.common[end],
      dateInput(askedDays(daysBack)[end], (day) => ask({ [end]: day })),
    ),
  );

/**
 * @param {string} label
 * @param {string} name
 */
export const secondsFilter = (label, name) =>
  filter(label, name, (value, set) => input(value, set, { type: "number", min: 0, step: "any" }));

/** @param {string} name */
export const askedAtLeast = (name) => ({
  from_ms: Math.max(0, Math.round(Number(asked(name)) * 1_000) || 0),
  below_ms: 0,
});

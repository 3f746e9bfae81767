// Decides whether Center shows the list for a new center. The list itself is loaded only then.

import { useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { useReading } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { html } from "../../lib/ui.js";

/** @import { Load } from "../../../api" */

/** A center that has had so many conversations without a call among them is not new either. */
const LOOKED_AT = 50;

/** @param {AbortSignal} signal */
async function hasAnsweredACall(signal) {
  const { records } = await call(
    "Contacts.Search",
    { tenant: tenant(), talked: { from_ms: 1 }, page_size: LOOKED_AT },
    signal,
  );
  if (records.length === LOOKED_AT || records.some((record) => record.channel === "voice")) return true;
  const { contacts } = await call(
    "Contacts.List",
    { tenant: tenant(), sort_by: "talked", descending: true, limit: LOOKED_AT },
    signal,
  );
  return contacts.some(({ channel, state }) => channel === "voice" && state === "connected");
}

/** @param {{ totals: Load }} props */
export function FirstRun({ totals }) {
  const key = `tandem.first-run ${tenant()}`;
  const [isHidden, setHidden] = useState(key in localStorage);
  const { data } = useReading(isHidden ? null : [key, totals.answered], async (signal) => {
    if (!(await hasAnsweredACall(signal))) return import("./list.js");
    setHidden(true);
  });
  const hide = () => {
    localStorage.setItem(key, "hidden");
    setHidden(true);
  };
  return data && html`<${data.List} hide=${hide} />`;
}

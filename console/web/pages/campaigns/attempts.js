// The export of a campaign's attempts, with the columns of `tandem campaign export`.

import { useState } from "preact/hooks";
import { pages } from "../../lib/api.js";
import { dateInput, dialogForm, field } from "../../lib/controls.js";
import { saveCsv } from "../../lib/files.js";
import { count, isZone, midnight, sortable } from "../../lib/format.js";
import { tenant } from "../../lib/route.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { CampaignAttempt } from "../../../api" */

/** The browser holds the whole file in its memory. */
const ROWS_MAX = 500_000;

/** @param {number} utcMs */
const inUtc = (utcMs) => (utcMs > 0 ? new Date(utcMs).toISOString() : "");

/** @type {Record<string, (attempt: CampaignAttempt) => string | number>} */
const COLUMNS = {
  attempt: (row) => row.id,
  lead: (row) => row.lead,
  began: (row) => inUtc(row.began_utc_ms),
  local_time: (row) => (isZone(row.time_zone) ? sortable(row.began_utc_ms, row.time_zone) : ""),
  number: (row) => row.number,
  name: (row) => row.name,
  reference: (row) => row.reference,
  time_zone: (row) => row.time_zone,
  consent_source: (row) => row.consent_source,
  consent_ends: (row) => inUtc(row.consent_ends_utc_ms),
  try: (row) => row.try_number,
  mode: (row) => row.mode,
  shown_number: (row) => row.shown_number,
  ring_s: (row) => (row.ring_ms / 1_000).toFixed(3),
  lasted_s: (row) => (row.lasted_ms / 1_000).toFixed(3),
  result: (row) => row.result,
  opted_out: (row) => String(row.has_opted_out),
  agent: (row) => row.agent,
  contact: (row) => row.contact,
  message: (row) => row.message.join(" "),
  outcome: (row) => row.outcome,
};

/** @param {{ campaign: string }} props */
export function ExportForm({ campaign }) {
  const [from, setFrom] = useState("");
  const [to, setTo] = useState("");
  const run = async () => {
    /** @type {(string | number)[][]} */
    const rows = [];
    const request = { campaign, from_utc_ms: midnight(from), to_utc_ms: midnight(to, 1), tenant: tenant() };
    const hasMore = await pages("Campaigns.ListAttempts", request, ({ attempts }) => {
      for (const attempt of attempts) rows.push(Object.values(COLUMNS).map((cell) => cell(attempt)));
      return rows.length <= ROWS_MAX;
    });
    // A part of the list would be taken for the whole.
    if (hasMore) throw new Error(t.common.tooManyRows(count(ROWS_MAX)));
    saveCsv(`${campaign}-attempts.csv`, [Object.keys(COLUMNS), ...rows]);
    return t.campaigns.exported(count(rows.length));
  };
  return dialogForm(
    { submit: t.common.exportCsv, run },
    html`
      <p class="muted">${t.campaigns.exportAbout}</p>
      <div class="filters">${field(t.common.from, dateInput(from, setFrom))}${field(t.common.to, dateInput(to, setTo))}</div>`,
  );
}

// Why today's calls did not get in, for whoever tries the first one.

import { count, daysAgo, midnight, OWN_ZONE } from "../../lib/format.js";
import { queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @param {"queue" | "site" | null} subject */
function useToday(subject) {
  const today = { from_utc_ms: midnight(daysAgo(0)), to_utc_ms: midnight(daysAgo(0), 1), time_zone: OWN_ZONE };
  return useCall("Statistics.Report", subject && { subject, by: "all", tenant: tenant(), ...today }, { everyMs: 2_000 })
    .data;
}

export function Refused() {
  const queues = useToday("queue")?.queues ?? [];
  const sites = useToday(may("Sites.List") ? "site" : null)?.sites ?? [];
  const { closed, full, byRule, unavailable, today, uncounted } = t.refusedCalls;
  /** @type {(amount: number, reason: string) => string[]} */
  const line = (amount, reason) => (amount > 0 ? [`${today(count(amount))} ${reason}`] : []);
  const lines = [
    ...queues.flatMap((row) => [
      ...line(row.refused_closed, closed(queueName(row.queue))),
      ...line(row.refused_full, full(queueName(row.queue))),
      ...line(row.refused_away, byRule(queueName(row.queue))),
    ]),
    ...sites.flatMap((row) => line(row.refused_unavailable, unavailable(row.site))),
  ];
  return html`
    <span class="refused" role="status">${lines.map((text) => html`<span class="problem">${text}</span>`)}</span>
    <span class="refused hint">${uncounted}</span>`;
}

// The lead of a campaign on the desk: who is called, and what the agent can decide.

import { useEffect, useRef, useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action } from "../../lib/controls.js";
import { count, duration, isZone } from "../../lib/format.js";
import { campaignCall } from "../../lib/own-phone.js";
import { tenant } from "../../lib/route.js";
import { badge, facts, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { DeskLead, DeskState, Lead } from "../../../api" */

/**
 * The lead to show. People hang up as soon as they have asked for no more calls, so it stays after its call: during the
 * wrap-up, and beside that contact's notes.
 * @param {DeskState | null} desk
 * @param {(contact: string) => boolean} hasOpenNotes
 */
export function useLead(desk, hasOpenNotes) {
  const last = useRef(/** @type {DeskLead | undefined} */ (undefined));
  if (!desk) return undefined;
  const before = last.current;
  const hasOtherCall = desk.contacts.some(
    ({ contact }) => contact?.channel === "voice" && contact.id !== before?.contact,
  );
  const stays = before && !hasOtherCall && (desk.agent?.work === "wrap-up" || hasOpenNotes(before.contact));
  last.current = desk.lead ?? (stays ? { ...before, stage: "ended" } : undefined);
  return last.current;
}

/** @param {Lead} lead */
function localTime({ time_zone: timeZone }) {
  if (!isZone(timeZone)) return timeZone;
  return `${new Date().toLocaleTimeString(undefined, { timeZone, timeStyle: "short" })} (${timeZone})`;
}

/** @param {Lead} lead */
function consent({ consent_source, consent_ends_utc_ms: ends, time_zone }) {
  const timeZone = isZone(time_zone) ? time_zone : undefined;
  const end = ends > 0 && t.lead.ends(new Date(ends).toLocaleDateString(undefined, { timeZone, dateStyle: "medium" }));
  return [consent_source, end].filter(Boolean).join(", ");
}

/** @param {{ shown: DeskLead, agent: string }} props */
export function LeadCard({ shown, agent }) {
  const { contact, campaign, stage, lead, number, try_number, preview_left_ms, has_machine_message } = shown;
  // The node tells of an opt-out only while the call lasts.
  const [isNoted, setNoted] = useState(false);
  const hasOptedOut = isNoted || shown.has_opted_out;
  useEffect(() => {
    // The phone goes on naming the queue of a lead who has called in.
    if (stage === "other-call") return;
    campaignCall.set({ contact, campaign });
    return () => campaignCall.value?.contact === contact && campaignCall.set(null);
  }, [contact, campaign]);
  const decide = (/** @type {string} */ decision) =>
    change("Campaigns.Decide", { agent, contact, decision, tenant: tenant() });
  const isPreview = stage === "preview";
  const optOut = async () => {
    await decide("opt-out");
    setNoted(true);
    // An opt-out ends a preview, and this card with it.
    return isPreview ? t.lead.noted : undefined;
  };
  const machine = { title: has_machine_message ? t.lead.leavesMessage : t.lead.leavesNoMessage };
  return html`
    <section class="card contact lead ${isPreview ? "ringing" : ""}" aria-label=${t.lead.title}><div class="body stack">
      <div class="row">
        <span class="muted grow">${t.words.campaign} · ${campaign}</span>
        ${isPreview && badge(t.settings.values.preview ?? "", "accent")}${stage === "ended" && badge(t.lead.ended)}
      </div>
      <div class="row nowrap">
        <h2 class="caller grow">${lead?.name || number}</h2>
        ${isPreview && preview_left_ms !== undefined && html`<span class="timer">${t.desk.left(duration(preview_left_ms))}</span>`}
      </div>
      ${facts([
        [t.words.number, lead?.name ? number : ""],
        [t.lead.try, try_number > 0 ? count(try_number) : ""],
        [t.lead.reference, lead?.reference],
        [t.lead.localTime, lead && localTime(lead)],
        [t.lead.consent, lead && consent(lead)],
        ...(lead?.attributes ?? []).map(({ title, value }) => /** @type {[string, string]} */ ([title, value])),
      ])}
      <div class="help" role="status">${hasOptedOut && notice(t.lead.noted)}</div>
      <div class="row">
        ${isPreview && action(t.lead.call, () => decide("call"), "primary")}
        ${isPreview && action(t.lead.skip, () => decide("skip"))}
        ${stage === "talking" && action(t.lead.machine, () => decide("machine"), "", machine)}
        ${!hasOptedOut && action(t.lead.optOut, optOut, "danger")}
      </div>
    </div></section>`;
}

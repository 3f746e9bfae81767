// A contact on the desk: who it is, and only the buttons that fit its state.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { action, button, cancel, closeDialog, field, input, openDialog, player } from "../../lib/controls.js";
import { count, duration, word } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { badge, empty, facts, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { oversightActions, oversightBadges } from "../contacts/oversight.js";

/** @import { Contact, DeskContact } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */

/** @param {{ id: string, agent: string }} props */
function Directory({ id, agent }) {
  const [search, setSearch] = useState("");
  const found = useCall("Desk.Directory", { agent, search, tenant: tenant() }, { afterMs: 150, everyMs: 3_000 });
  /**
   * @param {string} name
   * @param {View} about
   * @param {{ agent?: string, queue?: string, number?: string }} target
   */
  const entry = (name, about, target) => {
    const start = (/** @type {"Conversations.Consult" | "Conversations.Transfer"} */ how) => () =>
      change(how, { id, ...target, tenant: tenant() }).finally(closeDialog);
    return html`
      <li class="row nowrap" key=${JSON.stringify(target)}>
        <span class="grow">${name} <span class="muted">${about}</span></span>
        ${action(t.desk.consult, start("Conversations.Consult"), "small", { "aria-label": `${t.desk.consult}: ${name}` })}
        ${action(t.desk.transfer, start("Conversations.Transfer"), "small", { "aria-label": `${t.desk.transfer}: ${name}` })}
      </li>`;
  };
  const number =
    /^[+\d][\d ()/-]*$/.test(search.trim()) && entry(search.trim(), t.desk.number, { number: search.trim() });
  return html`
    ${field(t.desk.whom, input(search, setSearch, { type: "search" }))}
    ${loaded(found, ({ agents, queues }) =>
      agents.length + queues.length === 0 && !number
        ? empty(t.common.nothingFits)
        : html`<ul class="list directory">
            ${number}
            ${queues.map(({ name, waiting }) => entry(name, t.desk.queueWith(count(waiting)), { queue: name }))}
            ${agents.map(({ name, display_name, site, free }) => entry(display_name || name, `${site} · ${free ? t.desk.free : t.desk.notFree}`, { agent: name }))}
          </ul>`,
    )}
    <p>${cancel()}</p>`;
}

/**
 * @param {Contact} contact
 * @param {string} agent
 */
function callActions({ id, state, conversation, on_hold_ms }, agent) {
  const which = { id, tenant: tenant() };
  if (state !== "connected")
    return html`<span class="muted">${state === "calling" ? t.desk.callingBack : t.desk.pickUp}</span>`;
  const resume = (/** @type {string} */ label, /** @type {"" | "primary"} */ look) =>
    action(label, () => change("Conversations.Resume", which), look);
  const complete = action(t.desk.complete, () => change("Conversations.Transfer", which), "primary");
  if (conversation && conversation.state !== "holding") {
    const isTalking = conversation.party_state === "answered" && conversation.state === "consulting";
    return html`
      ${conversation.state !== "transferring" && complete}
      ${isTalking && action(t.desk.join, () => change("Conversations.Join", which))}
      ${resume(t.desk.backToCaller, "")}`;
  }
  return html`
    ${conversation ? resume(t.desk.resume, "primary") : on_hold_ms === undefined && action(t.desk.hold, () => change("Conversations.Hold", which))}
    ${button(t.desk.handOn, () => openDialog(t.desk.handOn, html`<${Directory} id=${id} agent=${agent} />`))}
    ${action(t.desk.hangUp, () => change("Contacts.End", which), "danger")}`;
}

/**
 * @param {Contact} contact
 * @param {string} agent
 */
function writtenActions({ id, state }, agent) {
  const which = { id, agent, tenant: tenant() };
  if (state === "offered") {
    return html`${action(t.desk.accept, () => change("Contacts.Accept", which), "primary")}${action(t.desk.decline, () => change("Contacts.Decline", which))}`;
  }
  return html`
    ${action(t.desk.finish, () => change("Contacts.End", { id, by: "agent", tenant: tenant() }), "primary")}
    ${action(t.desk.giveBack, () => change("Contacts.GiveBack", which))}`;
}

/**
 * @param {DeskContact} shown
 * @param {string} agent
 */
export function contactCard({ contact, record_url, typed }, agent) {
  if (!contact) return null;
  const { id, state, channel, conversation, on_hold_ms, visit } = contact;
  const isMessage = visit?.voicemail_ms !== undefined;
  const party =
    conversation && conversation.state !== "holding" && (conversation.agent || conversation.queue || t.desk.number);
  const hear = () => call("Contacts.GetVoicemail", { id, tenant: tenant() });
  return html`
    <section class="card contact ${state === "offered" ? "ringing" : ""}" key=${id} aria-label=${id}><div class="body stack">
      <div class="row">
        <span class="muted grow">${isMessage ? t.desk.voicemail : word(channel)} · ${contact.queue}</span>
        ${oversightBadges(contact)}
        ${on_hold_ms === undefined ? badge(word(state), "accent") : badge(t.desk.onHold(duration(on_hold_ms)), contact.held_too_long ? "warn" : "")}
      </div>
      <div class="row nowrap"><h2 class="caller grow">${contact.caller || t.desk.withheld}</h2>${state === "connected" && html`<span class="timer">${duration(contact.talked_ms)}</span>`}</div>
      ${facts([
        [t.contacts.called, contact.called],
        [t.contacts.waited, duration(contact.waited_ms)],
        [t.desk.typed, typed.join(" · ")],
        ...Object.entries(visit?.attributes ?? {}),
        [word(conversation?.state ?? ""), party ? `${party} (${word(conversation.party_state)})` : ""],
      ])}
      ${isMessage && (may("Contacts.GetVoicemail") ? player(id, t.desk.voicemail, hear) : html`<p class="hint">${t.desk.mayNotHear}</p>`)}
      ${record_url.startsWith("https://") && html`<p><a href=${record_url} target="_blank" rel="noopener noreferrer">${t.desk.record}</a></p>`}
      <div class="row">${channel === "voice" ? callActions(contact, agent) : writtenActions(contact, agent)}</div>
      ${channel === "voice" && state === "connected" && html`<div class="row">${oversightActions(contact)}</div>`}
    </div></section>`;
}

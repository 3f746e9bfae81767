// A contact on the desk: who it is, and only the buttons that fit its state.

import { useRef } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { action, button, cancel, closeDialog, openDialog, player } from "../../lib/controls.js";
import { duration, isPlaced, word } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { running } from "../../lib/own-phone.js";
import { address, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { badge, facts, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { oversightActions, oversightBadges } from "../contacts/oversight.js";
import { callBack, hasNumber, promise } from "./calling.js";
import { Directory } from "./directory.js";
import { linkFromDesk } from "./reading.js";
import { saveBeforeTransfer } from "./script-work.js";

/** @import { Contact, DeskContact, Guest } from "../../../api" */
/** @import { Actions, Target } from "./directory.js" */

/** A call has five parties at most: these, the caller, the agent, and the one whom the agent has called last. */
const GUESTS_MAX = 2;

/** @param {{ id: string } & Target} request */
async function transfer(request) {
  await saveBeforeTransfer(request.id);
  return change("Conversations.Transfer", { ...request, tenant: tenant() });
}

/**
 * @param {string} id
 * @param {string} agent
 * @param {"handOn" | "addParty"} purpose
 */
function callAnother(id, agent, purpose) {
  /** @type {Actions} */
  const actions = (name, target) => {
    const start = (/** @type {"Conversations.Consult" | "Conversations.Transfer"} */ how) => () =>
      (how === "Conversations.Transfer"
        ? transfer({ id, ...target })
        : change(how, { id, ...target, tenant: tenant() })
      ).finally(closeDialog);
    return html`
      ${action(t.desk.consult, start("Conversations.Consult"), "small", { "aria-label": `${t.desk.consult}: ${name}` })}
      ${purpose === "handOn" && action(t.desk.transfer, start("Conversations.Transfer"), "small", { "aria-label": `${t.desk.transfer}: ${name}` })}`;
  };
  openDialog(t.desk[purpose], html`<${Directory} agent=${agent} actions=${actions} /><p>${cancel()}</p>`);
}

/**
 * @param {Contact} contact
 * @param {string} agent
 */
function callActions({ id, state, direction, conversation, on_hold_ms, agent: leader }, agent) {
  const which = { id, tenant: tenant() };
  const hangUp = action(t.desk.hangUp, () => change("Contacts.End", which), "danger");
  if (state === "calling" && isPlaced(direction))
    return html`<span class="muted grow">${t.calling.underWay}</span>${hangUp}`;
  if (state !== "connected")
    return html`<span class="muted">${state === "calling" ? t.desk.callingBack : running.value ? t.phone.pickUp : t.desk.pickUp}</span>`;
  if (leader !== agent) return html`<span class="muted">${t.desk.takesPart(agentName(leader))}</span>`;
  const resume = (/** @type {string} */ label, /** @type {"" | "primary"} */ look) =>
    action(label, () => change("Conversations.Resume", which), look);
  const complete = action(t.desk.complete, () => transfer({ id }), "primary");
  if (conversation?.state === "briefing")
    return html`<span class="muted grow">${t.desk.briefing}</span>${resume(t.desk.skip, "")}`;
  if (conversation && conversation.state !== "holding") {
    const isTalking = conversation.party_state === "answered" && conversation.state === "consulting";
    const [isJoined, guests] = [conversation.state === "three-way", conversation.guests.length];
    return html`
      ${conversation.state !== "transferring" && complete}
      ${isTalking && action(guests > 0 ? t.desk.joinAll : t.desk.join, () => change("Conversations.Join", which))}
      ${isJoined && action(t.desk.hold, () => change("Conversations.Hold", which))}
      ${isJoined && guests < GUESTS_MAX && button(t.desk.addParty, () => callAnother(id, agent, "addParty"))}
      ${!(isJoined && guests > 0) && resume(t.desk.backToCaller, "")}`;
  }
  return html`
    ${conversation ? resume(t.desk.resume, "primary") : on_hold_ms === undefined && action(t.desk.hold, () => change("Conversations.Hold", which))}
    ${button(t.desk.handOn, () => callAnother(id, agent, "handOn"))}
    ${hangUp}`;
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
 * The parties of a conference besides its caller and its agent, who alone can drop them.
 * @param {Contact} contact
 * @param {string} agent
 */
function parties({ id, conversation, agent: leader }, agent) {
  if (!conversation?.guests.length) return null;
  const joined = conversation.state === "three-way" ? [...conversation.guests, conversation] : conversation.guests;
  const entry = (/** @type {Guest} */ { party, agent: colleague }, /** @type {number} */ at) => {
    const name = agentName(colleague) || t.desk.outsideParty(at + 1);
    const drop = () => change("Conversations.Drop", { id, party, tenant: tenant() });
    return html`<li class="row nowrap" key=${party}>
      <span class="grow">${name}</span>
      ${leader === agent && action(t.desk.drop, drop, "small", { "aria-label": `${t.desk.drop}: ${name}` })}
    </li>`;
  };
  return html`<ul class="list directory" aria-label=${t.desk.parties}>${joined.map(entry)}</ul>`;
}

/**
 * The node ends a request for help when a supervisor has come into the call.
 * @param {{ contact: Contact }} props
 */
function Help({ contact }) {
  const isAsking = contact.oversight?.help_asked_ms !== undefined;
  const hasAsked = useRef(false);
  hasAsked.current ||= isAsking;
  return html`<div class="help" role="status">${hasAsked.current && notice(isAsking ? t.desk.helpIsAsked : t.desk.helpHasCome)}</div>`;
}

/**
 * @param {DeskContact} shown
 * @param {string} agent
 * @param {string[]} flows Those that collect digits.
 */
export function contactCard({ contact, record_url, typed, review }, agent, flows) {
  if (!contact) return null;
  const { id, state, channel, direction, conversation, on_hold_ms, visit } = contact;
  const isMessage = visit?.voicemail_ms !== undefined;
  const party =
    conversation &&
    conversation.party_state !== "" &&
    !(conversation.state === "three-way" && conversation.guests.length > 0) &&
    (agentName(conversation.agent) || queueName(conversation.queue) || t.desk.number);
  const kind = isMessage ? t.desk.voicemail : word(direction === "incoming" ? channel : direction);
  const stateText = channel !== "voice" && state === "connected" ? t.desk.taken : word(state);
  const isReachable = state === "connected" && hasNumber(contact.caller) && direction !== "internal";
  const later = isReachable && promise({ agent, queues: [], contact: id });
  const hear = () => call("Contacts.GetVoicemail", { id, tenant: tenant() });
  return html`
    <section class="card contact ${state === "offered" ? "ringing" : ""}" key=${id} aria-label=${kind}><div class="body stack">
      <div class="row">
        <span class="muted grow">${kind} · ${queueName(contact.queue)}</span>
        ${oversightBadges(contact)}
        ${on_hold_ms === undefined ? badge(stateText, "accent") : badge(t.desk.onHold(duration(on_hold_ms)), contact.held_too_long ? "warn" : "")}
      </div>
      <div class="row nowrap"><h2 class="caller grow">${review ? t.reviews.one : contact.caller || t.desk.withheld}</h2>${state === "connected" && html`<span class="timer">${duration(contact.talked_ms)}</span>`}</div>
      ${facts([
        [
          direction === "incoming" ? t.contacts.called : t.calling.shownNumber,
          direction === "internal" ? "" : contact.called,
        ],
        [t.contacts.waited, isPlaced(direction) ? "" : duration(contact.waited_ms)],
        [t.desk.typed, typed.join(" · ")],
        ...Object.entries(visit?.attributes ?? {}),
        [word(conversation?.state ?? ""), party ? `${party} (${word(conversation.party_state)})` : ""],
      ])}
      ${parties(contact, agent)}
      ${isMessage && (may("Contacts.GetVoicemail") ? player(id, t.desk.voicemail, hear) : html`<p class="hint">${t.desk.mayNotHear}</p>`)}
      ${review && state === "connected" && html`<p>${linkFromDesk(address("reviews", { id: review }), t.reviews.openTask)}</p>`}
      ${channel !== "voice" && !isMessage && !review && state === "connected" && html`<p class="hint">${t.desk.textIsElsewhere}</p>`}
      <${Help} key=${id} contact=${contact} />
      ${record_url.startsWith("https://") && html`<p><a href=${record_url} target="_blank" rel="noopener noreferrer">${t.desk.record}</a></p>`}
      <div class="row">${channel === "voice" ? callActions(contact, agent) : writtenActions(contact, agent)}</div>
      ${channel === "voice" && state === "connected" && contact.agent === agent && html`<div class="row">${oversightActions(contact, flows)}${later}</div>`}
      ${isMessage && isReachable && html`<div class="row">${callBack(id, agent, "")}${later}</div>`}
    </div></section>`;
}

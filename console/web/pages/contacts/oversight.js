// Who gets a live call's audio besides its parties, and the buttons that change it.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action, button, dialogForm, field, input, openDialog } from "../../lib/controls.js";
import { duration } from "../../lib/format.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, may, ownAgent, session, unsaved } from "../../lib/session.js";
import { badge, card, html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Contact } from "../../../api" */

/** @param {Contact} contact */
export function oversightBadges({ oversight }) {
  if (!oversight) return null;
  const { recording, pause_left_ms, collecting, help_asked_ms, supervisors } = oversight;
  return html`
    ${help_asked_ms !== undefined && badge(t.recordings.helpAsked, "warn")}
    ${collecting && badge(t.recordings.collecting, "")}
    ${recording === "on" && !collecting && badge(t.recordings.recorded, "")}
    ${pause_left_ms !== undefined && badge(t.recordings.paused(duration(pause_left_ms)), "warn")}
    ${supervisors.map(({ supervisor, mode, ringing }) => badge(ringing ? t.recordings.supervisorRings(supervisor) : t.recordings.supervises(supervisor, mode), ""))}`;
}

/** @param {{ id: string }} props */
function Collect({ id }) {
  const [flow, setFlow] = useState(/** @type {{ flow?: string }} */ (unsaved("collect")).flow ?? "");
  const run = async () => {
    await change("Conversations.Collect", { id, flow: flow.trim(), tenant: tenant() });
    keepUnsaved("collect", { flow });
  };
  return dialogForm(
    { submit: t.recordings.collect, run },
    html`<p>${t.recordings.collectAbout}</p>${field(t.recordings.flow, input(flow, setFlow, { required: true }))}`,
  );
}

/**
 * An agent's buttons during a conversation.
 * @param {Contact} contact
 */
export function oversightActions({ id, oversight }) {
  const which = { id, tenant: tenant() };
  if (oversight?.collecting) return action(t.desk.backToCaller, () => change("Conversations.Resume", which), "small");
  const isPaused = oversight?.pause_left_ms !== undefined;
  return html`
    ${oversight?.recording === "off" && action(t.recordings.record, () => change("Conversations.Record", which), "small")}
    ${oversight?.recording === "on" && action(t.recordings.pause, () => change("Conversations.PauseRecording", which), "small")}
    ${isPaused && action(t.recordings.resume, () => change("Conversations.ResumeRecording", which), "small")}
    ${button(t.recordings.collect, () => openDialog(t.recordings.collect, html`<${Collect} id=${id} />`), "small")}
    ${oversight?.help_asked_ms === undefined && action(t.recordings.askForHelp, () => change("Conversations.AskForHelp", which), "small")}`;
}

/** @param {{ contact: Contact }} props */
export function Supervise({ contact: { id, state, channel, oversight } }) {
  const remembered = /** @type {{ name?: string }} */ (unsaved("supervisor")).name;
  const [name, setName] = useState(remembered ?? (ownAgent() || session.value?.identity.name) ?? "");
  if (state !== "connected" || channel !== "voice" || !may("Conversations.Supervise")) return null;
  const supervisor = name.trim();
  const own = oversight?.supervisors.find((one) => one.supervisor === supervisor);
  const begin = async (/** @type {string} */ mode) => {
    await change("Conversations.Supervise", { id, supervisor, mode, tenant: tenant() });
    keepUnsaved("supervisor", { name });
  };
  const isInCall = own !== undefined && !own.ringing;
  const offered = Object.entries(t.recordings.modes).filter(
    ([mode]) => mode !== own?.mode && (mode !== "leave" || own) && (mode !== "take-over" || isInCall),
  );
  return card(
    { title: t.recordings.supervise },
    html`<div class="stack">
      ${field(t.recordings.ownPhone, input(name, setName), t.recordings.ownPhoneHint)}
      <p class="row">${offered.map(([mode, label]) => action(label, () => begin(mode), "small"))}</p>
    </div>`,
  );
}

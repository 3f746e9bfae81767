// Who gets a live call's audio besides its parties, and the buttons that change it.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { action, button, dialogForm, field, openDialog, optionsOf, select } from "../../lib/controls.js";
import { duration } from "../../lib/format.js";
import { agentName } from "../../lib/names.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, unsaved } from "../../lib/session.js";
import { badge, html } from "../../lib/ui.js";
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
    ${supervisors.map(({ supervisor, mode, ringing }) => badge(ringing ? t.recordings.supervisorRings(agentName(supervisor)) : t.recordings.supervises(agentName(supervisor), mode), ""))}`;
}

/** @param {{ id: string, flows: string[] }} props */
function Collect({ id, flows }) {
  const [chosen, setFlow] = useState(/** @type {{ flow?: string }} */ (unsaved("collect")).flow ?? "");
  const flow = flows.includes(chosen) ? chosen : (flows[0] ?? "");
  const run = async () => {
    await change("Conversations.Collect", { id, flow, tenant: tenant() });
    keepUnsaved("collect", { flow });
  };
  return dialogForm(
    { submit: t.recordings.collect, run },
    html`<p>${t.recordings.collectAbout}</p>${field(t.recordings.flow, select(flow, setFlow, optionsOf(flows)))}`,
  );
}

/**
 * An agent's buttons during a conversation.
 * @param {Contact} contact
 * @param {string[]} flows Those that collect digits.
 */
export function oversightActions({ id, oversight }, flows) {
  const which = { id, tenant: tenant() };
  if (oversight?.collecting) return action(t.desk.backToCaller, () => change("Conversations.Resume", which), "small");
  const isPaused = oversight?.pause_left_ms !== undefined;
  return html`
    ${oversight?.recording === "off" && action(t.recordings.record, () => change("Conversations.Record", which), "small")}
    ${oversight?.recording === "on" && action(t.recordings.pause, () => change("Conversations.PauseRecording", which), "small")}
    ${isPaused && action(t.recordings.resume, () => change("Conversations.ResumeRecording", which), "small")}
    ${flows.length > 0 && button(t.recordings.collect, () => openDialog(t.recordings.collect, html`<${Collect} id=${id} flows=${flows} />`), "small")}
    ${oversight?.help_asked_ms === undefined && action(t.recordings.askForHelp, () => change("Conversations.AskForHelp", which), "small")}`;
}

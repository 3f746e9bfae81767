// Listening in on a call. The supervisor's phone is that of an agent, usually the one of their own name.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { action, button, dialogForm, field, openDialog } from "../../lib/controls.js";
import { agentName } from "../../lib/names.js";
import { expectOwnCall, running } from "../../lib/own-phone.js";
import { picker } from "../../lib/pickers.js";
import { address, tenant } from "../../lib/route.js";
import { may, ownName, ownPurview } from "../../lib/session.js";
import { card, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { PhoneOffer } from "../phone/offer.js";

/** @import { Contact } from "../../../api" */
/** @typedef {keyof typeof t.recordings.modes} Mode */

const phoneKey = () => `tandem.phone ${tenant()} ${ownName()}`;

export const ownPhone = () => localStorage.getItem(phoneKey()) ?? ownName();

/** @type {(id: string, mode: Mode, supervisor: string) => Promise<unknown>} */
async function supervise(id, mode, supervisor) {
  expectOwnCall();
  await change("Conversations.Supervise", { id, supervisor, mode, tenant: tenant() });
  return ["listen", "whisper"].includes(mode) && !running.value ? t.board.phoneRings : undefined;
}

/** @param {string} name */
async function isAgent(name) {
  const { agents } = await call("Agents.List", { search: name, tenant: tenant(), page_size: 1_000 });
  return agents.some((agent) => agent.name === name);
}

/** @param {{ id?: string, mode?: Mode }} props The call that they were about to hear. */
function PhoneForm({ id, mode }) {
  const [name, setName] = useState("");
  const run = async () => {
    if (!(await isAgent(name.trim()))) throw new Error(t.recordings.noSuchAgent(name.trim()));
    const told = id && mode && (await supervise(id, mode, name.trim()));
    localStorage.setItem(phoneKey(), name.trim());
    return told;
  };
  const making = may("Config.Apply")
    ? html`<a href=${address("configuration", { kind: "agent", new: "yes" })}>${t.recordings.makePhone}</a>`
    : t.recordings.askForPhone;
  return dialogForm(
    { submit: mode ? t.recordings.modes[mode] : t.common.save, run },
    html`
      ${mode && notice(html`${t.recordings.noPhone(ownPhone())} ${making}`)}
      ${field(t.recordings.ownPhone, picker("agent", name, setName, { required: true }), t.recordings.ownPhoneHint)}`,
  );
}

/**
 * @param {string} id
 * @param {Mode[]} modes
 */
export function superviseButtons(id, modes) {
  const begin = async (/** @type {Mode} */ mode) => {
    const askForPhone = () => openDialog(t.recordings.ownPhone, html`<${PhoneForm} id=${id} mode=${mode} />`);
    if (await isAgent(ownPhone())) return supervise(id, mode, ownPhone());
    // A supervisor's own phone may lie outside their teams, where no list shows it.
    if (!ownPurview().isLimited) return askForPhone();
    return supervise(id, mode, ownName()).catch((error) => {
      if (error.reason !== "unknown_agent") throw error;
      askForPhone();
    });
  };
  return (
    may("Conversations.Supervise") && modes.map((mode) => action(t.recordings.modes[mode], () => begin(mode), "small"))
  );
}

/** @param {{ contact: Contact }} props */
export function Supervise({ contact: { id, state, channel, oversight } }) {
  if (state !== "connected" || channel !== "voice" || !may("Conversations.Supervise")) return null;
  const own = oversight?.supervisors.find((one) => one.supervisor === ownPhone());
  const isInCall = own !== undefined && !own.ringing;
  const offered = /** @type {Mode[]} */ (Object.keys(t.recordings.modes)).filter(
    (mode) => mode !== own?.mode && (mode !== "leave" || own) && (mode !== "take-over" || isInCall),
  );
  const choose = () => openDialog(t.recordings.ownPhone, html`<${PhoneForm} />`);
  return card(
    {
      title: t.recordings.supervise,
      about: t.recordings.ringsAt(agentName(ownPhone())),
      actions: !own && button(t.recordings.otherPhone, choose, "small"),
    },
    html`<p class="row">${superviseButtons(id, offered)}${!own && html`<${PhoneOffer} agent=${ownPhone()} />`}</p>`,
  );
}

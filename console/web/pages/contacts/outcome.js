// The form in which an agent or a supervisor says what came of a contact. Notes are added to, so that none is lost.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { button, field, form, input, optionsOf, select } from "../../lib/controls.js";
import { agentName } from "../../lib/names.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, ownAgent, ownName, unsaved } from "../../lib/session.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/**
 * What is absent stays as it is.
 * @typedef {object} Edited
 * @property {string} [code]
 * @property {string} [over] The script's outcome when the code was chosen. One that it sets later goes before that code.
 * @property {string} [note] What is added.
 * @property {string} [signature] It is made once, so that a second try adds the same text and the node knows it.
 * @property {string} [rewritten] The whole note, corrected.
 */

const NOTE_LENGTH_MAX = 2_000;

/**
 * Colleagues in other cities read it, so the time names its zone.
 * @param {string} author
 */
function signature(author) {
  const time = new Date().toLocaleString(undefined, {
    year: "numeric",
    month: "short",
    day: "numeric",
    hour: "2-digit",
    minute: "2-digit",
    timeZoneName: "short",
  });
  return `${author}, ${time}`;
}

/**
 * `note` is `undefined` for one that is there and may not be shown.
 * @param {{ id: string, agent?: string, codes: string[], code?: string, scripted?: string, note?: string, mayRewrite?: boolean, saved?: () => void }} props
 */
export function OutcomeForm({ id, agent, codes, code: known = "", scripted = "", note, mayRewrite, saved }) {
  const [edited, setEdited] = useState(() => /** @type {Edited} */ (unsaved(id)));
  const author = agentName(ownAgent()) || ownName();
  const edit = (/** @type {Edited} */ part) => {
    setEdited({ ...edited, ...part });
    keepUnsaved(id, { ...edited, ...part });
  };
  const chosen = (edited.over ?? "") === scripted ? edited.code : undefined;
  const [code, setCode] = [chosen ?? known, (/** @type {string} */ code) => edit({ code, over: scripted })];
  const run = async () => {
    const added_note = edited.note?.trim() ? `${edited.note.trim()}\n(${edited.signature ?? signature(author)})` : "";
    await change("Contacts.SetOutcome", {
      id,
      agent,
      code: chosen?.trim(),
      note: edited.rewritten,
      added_note,
      tenant: tenant(),
    });
    setEdited({ code: chosen, over: scripted });
    keepUnsaved(id, null);
    saved?.();
    return t.contacts.outcomeSaved;
  };
  const options = optionsOf([...new Set([...codes, known])].filter(Boolean), t.common.none);
  const text = { rows: 3, maxlength: NOTE_LENGTH_MAX, spellcheck: true };
  const earlier =
    edited.rewritten !== undefined
      ? field(
          t.contacts.notes,
          input(edited.rewritten, (rewritten) => edit({ rewritten }), { ...text, rows: 6 }),
        )
      : note &&
        html`<p class="note">${note}</p>${mayRewrite && html`<p>${button(t.contacts.rewrite, () => edit({ rewritten: note }), "small")}</p>`}`;
  const add = (/** @type {string} */ typed) => edit({ note: typed, signature: edited.signature ?? signature(author) });
  return form(
    { submit: t.contacts.saveOutcome, run, look: "" },
    html`
      ${field(t.contacts.outcome, codes.length > 0 ? select(code, setCode, options) : input(code, setCode))}
      ${earlier}
      ${field(t.contacts.note, input(edited.note ?? "", add, text), note === undefined && t.contacts.hiddenNote)}`,
  );
}

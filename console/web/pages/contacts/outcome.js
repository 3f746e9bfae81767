// The form in which an agent or a supervisor says what came of a contact.

import { useState } from "preact/hooks";
import { change } from "../../lib/api.js";
import { field, form, input, optionsOf, select } from "../../lib/controls.js";
import { tenant } from "../../lib/route.js";
import { keepUnsaved, unsaved } from "../../lib/session.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @typedef {{ code?: string, note?: string }} Edited What is absent stays as it is. */

/**
 * `note` is `undefined` for one that is there and may not be shown.
 * @param {{ id: string, agent?: string, codes: string[], code?: string, note?: string, saved?: () => void }} props
 */
export function OutcomeForm({ id, agent, codes, code: known = "", note: knownNote, saved }) {
  const [edited, setEdited] = useState(() => /** @type {Edited} */ (unsaved(id)));
  const edit = (/** @type {Edited} */ part) => {
    setEdited({ ...edited, ...part });
    keepUnsaved(id, { ...edited, ...part });
  };
  const [code, setCode] = [edited.code ?? known, (/** @type {string} */ code) => edit({ code })];
  const [note, setNote] = [edited.note, (/** @type {string} */ note) => edit({ note })];
  const run = async () => {
    await change("Contacts.SetOutcome", { id, agent, code: edited.code?.trim(), note, tenant: tenant() });
    keepUnsaved(id, null);
    saved?.();
    return t.contacts.outcomeSaved;
  };
  const choice =
    codes.length > 0
      ? select(
          code,
          setCode,
          optionsOf(
            [...new Set([...codes, known])].filter((one) => one !== ""),
            t.common.none,
          ),
        )
      : input(code, setCode);
  return form(
    { submit: t.contacts.saveOutcome, run, look: "" },
    html`
      ${field(t.contacts.outcome, choice)}
      ${field(t.contacts.note, input(note ?? knownNote ?? "", setNote, { rows: 3, maxlength: 2_000, spellcheck: true }), knownNote === undefined && t.contacts.hiddenNote)}`,
  );
}

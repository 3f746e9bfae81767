// The form that imports a file of history or of shifts.

import { useState } from "preact/hooks";
import { forPeople } from "../../lib/advice.js";
import { change } from "../../lib/api.js";
import { checkbox, dialogForm, field, fileInput, input, select } from "../../lib/controls.js";
import { base64 } from "../../lib/files.js";
import { count, OWN_ZONE } from "../../lib/format.js";
import { picker } from "../../lib/pickers.js";
import { tenant } from "../../lib/route.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

const FILE_BYTES_MAX = 16 * 1024 * 1024;

/**
 * @param {string} value
 * @param {(value: string) => void} set
 * @param {string} [placeholder]
 */
export const zoneInput = (value, set, placeholder = "") => html`
  ${input(value, set, { list: "zones", placeholder })}
  <datalist id="zones">${Intl.supportedValuesOf("timeZone").map((zone) => html`<option value=${zone} />`)}</datalist>`;

/** @param {{ kind: "history" | "shifts", zone: string }} props */
export function ImportForm({ kind, zone }) {
  const [file, setFile] = useState(/** @type {File | undefined} */ (undefined));
  const [typed, setTyped] = useState({ queue: "", named: "", agent: "", time_zone: "", dates: "" });
  const [skip_unknown, setSkips] = useState(false);
  const set = (/** @type {keyof typeof typed} */ key) => (/** @type {string} */ value) =>
    setTyped({ ...typed, [key]: value });
  const isHistory = kind === "history";
  const run = async () => {
    if (!file) throw new Error(t.planning.chooseFile);
    if (file.size > FILE_BYTES_MAX) throw new Error(t.planning.fileTooLarge);
    const bytes = base64(new Uint8Array(await file.arrayBuffer()));
    const request = {
      ...typed,
      skip_unknown,
      file: bytes,
      file_name: file.name,
      own_time_zone: OWN_ZONE,
      tenant: tenant(),
    };
    const reply = await change(isHistory ? "Planning.ImportHistory" : "Planning.ImportShifts", request);
    const done = (isHistory ? t.planning.importedContacts : t.planning.importedShifts)(count(reply.import?.count));
    return [done, ...reply.notes.map((note) => forPeople(note))].join(" ");
  };
  const ofHistory = html`
    ${field(t.common.queue, picker("queue", typed.queue, set("queue"), { required: true }))}
    ${field(t.planning.named, input(typed.named, set("named")))}`;
  return dialogForm(
    { submit: t.planning.import, run },
    html`
      ${field(t.planning.file, fileInput(setFile, ""), isHistory ? t.planning.historyHint : t.planning.shiftsHint)}
      <div class="filters narrow">
        ${isHistory ? ofHistory : field(t.planning.onlyAgent, picker("agent", typed.agent, set("agent")))}
        ${field(t.planning.zone, zoneInput(typed.time_zone, set("time_zone"), zone || OWN_ZONE))}
        ${field(t.planning.dates, select(typed.dates, set("dates"), Object.entries(t.planning.dateOrders)))}
      </div>
      ${!isHistory && checkbox(t.planning.skipUnknown, skip_unknown, setSkips)}`,
  );
}

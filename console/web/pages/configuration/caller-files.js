// The dialogs that import a file of callers, and that load a regulator's register.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { checkbox, field, input } from "../../lib/controls.js";
import { useImportForm } from "../../lib/import-form.js";
import { regionField } from "../../lib/import-plan.js";
import { picker } from "../../lib/pickers.js";
import { useTableFile } from "../../lib/table-file.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

const CALLERS_BYTES_MAX = 4 * 1024 * 1024;
const { list: _, ...ROLES_OF_ONE_LIST } = t.callers.roles;

export function ImportCallers() {
  const [list, setList] = useState("");
  const { file: label, fileHint: hint, tooLarge } = t.callers;
  return useImportForm({
    file: useTableFile({ kind: "callers", label, hint, bytesMax: CALLERS_BYTES_MAX, tooLarge }),
    roles: list.trim() ? ROLES_OF_ONE_LIST : t.callers.roles,
    request: ({ columns, ...fields }) => ({
      ...fields,
      list: list.trim(),
      // A list that the user names goes before the column that an earlier file had.
      columns: columns.filter((pair) => !(list.trim() && pair.startsWith("list="))),
    }),
    plan: (request) => call("Callers.Plan", request),
    send: (request) => change("Callers.Import", request),
    fields: field(t.callers.roles.list, picker("list", list, setList, { name: "list" }), t.callers.listHint),
  });
}

export function LoadRegister() {
  const [list, setList] = useState("");
  const [date, setDate] = useState("");
  const [keep_earlier, setKeeps] = useState(false);
  const [skip_unreadable, setSkips] = useState(false);
  const { file: label, registerHint: hint, tooLarge } = t.callers;
  const file = useTableFile({ kind: "registers", label, hint, tooLarge });
  return useImportForm({
    file,
    roles: ROLES_OF_ONE_LIST,
    request: (fields) => ({
      ...fields,
      list: list.trim(),
      date_utc_ms: Date.parse(date),
      dial_region: file.answers.dial_region.trim().toUpperCase(),
      keep_earlier,
      skip_unreadable,
    }),
    plan: (request) => call("Callers.PlanRegister", request),
    // The plan has shown what is removed, so the button is the answer.
    send: (request) => change("Callers.ImportRegister", { ...request, yes: true }),
    fields: html`
      <div class="form">
        ${field(t.callers.roles.list, picker("list", list, setList, { required: true }))}
        ${field(t.callers.issued, input(date, setDate, { type: "date", required: true }))}
      </div>
      <div>
        ${checkbox(t.callers.keepEarlier, keep_earlier, setKeeps, { name: "keep_earlier" })}
        ${checkbox(t.callers.skipUnreadable, skip_unreadable, setSkips, { name: "skip_unreadable" })}
      </div>`,
    rareFields: regionField(file),
  });
}

// The whole configuration as text, and its earlier versions.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import { action, button, checkbox, form, input } from "../../lib/controls.js";
import { useDraft } from "../../lib/draft.js";
import { duration, NONE } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { asked, here, tenant } from "../../lib/route.js";
import { may, personOf } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, card, empty, html, loaded, notice, panel } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { changeList, confirmPlans, planDocument } from "./plan.js";

/** @import { ConfigVersion } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

/**
 * A text that is planned and applied. What is typed stays when somebody else changes the configuration meanwhile.
 * @param {{ text: string }} props
 */
function TextEditor({ text }) {
  const [edit, setEdit] = /** @type {typeof useDraft<{ text: string, of: string }>} */ (useDraft)("document");
  const [prune, setPrune] = useState(false);
  const area = input(edit?.text ?? text, (typed) => setEdit({ text: typed, of: edit?.of ?? text }), {
    rows: 22,
    class: "code",
    wrap: "off",
    readonly: !may("Config.Apply"),
    "aria-label": t.configuration.document,
  });
  if (!may("Config.Apply")) return area;
  return form(
    {
      submit: t.configuration.review,
      run: () => planDocument(edit?.text ?? text, { prune, applied: () => setEdit(undefined) }),
      beside: edit && button(t.configuration.discard, () => setEdit(undefined)),
    },
    html`${area}${edit && edit.of !== text && notice(t.configuration.changedMeanwhile, "warn")}${checkbox(t.configuration.prune, prune, setPrune)}`,
  );
}

export function WholeDocument() {
  const exported = useCall("Config.Export", { tenant: tenant() });
  const about = exported.data && t.configuration.version(exported.data.version);
  return card(
    { title: t.configuration.document, about },
    loaded(exported, ({ document }) => html`<${TextEditor} text=${document} />`),
  );
}

/** @param {number} version */
async function planRollback(version) {
  const plan = await call("Config.Plan", { version, prune: true, tenant: tenant() });
  confirmPlans([plan], (comment) =>
    change("Config.Rollback", { version, comment, base_version: plan.base_version, tenant: tenant() }),
  );
}

/** @param {{ version: number }} props */
function Version({ version }) {
  return loaded(useCall("Config.History", { version, tenant: tenant() }), ({ versions: [shown] }) =>
    shown?.against
      ? html`<p class="muted">${t.configuration.against(shown.against)}</p>${changeList(shown.changes)}`
      : empty(t.configuration.noComparison),
  );
}

export function History() {
  const history = useCall("Config.History", { tenant: tenant() });
  const selected = asked("version");
  /** @type {(Column<ConfigVersion> | false)[]} */
  const columns = [
    {
      title: t.configuration.versionTitle,
      cell: ({ version, kept }) => html`
        ${kept ? html`<a href=${here({ version: `${version}` })}>${t.configuration.version(version)}</a>` : t.configuration.version(version)} ${version === history.data?.version && badge(t.configuration.inForce, "accent")}`,
    },
    { title: t.access.time, cell: (row) => t.common.ago(duration(row.ago_ms)) },
    { title: t.access.author, cell: (row) => personOf(row.author) || row.credentials.map(personOf).join(", ") || NONE },
    {
      title: t.access.what,
      kind: "wide",
      cell: (row) => html`${row.summary} <span class="muted">${row.comment}</span>`,
    },
    may("Config.Rollback") && {
      title: t.common.actions,
      kind: "actions",
      cell: ({ version, kept }) =>
        kept &&
        version !== history.data?.version &&
        action(t.configuration.rollBack, () => planRollback(version), "small"),
    },
  ];
  return html`
    ${card(
      { isFlush: true },
      loaded(history, ({ versions }) =>
        table({
          label: t.configuration.history,
          columns,
          rows: versions,
          id: (row) => `${row.version}`,
          none: empty(t.configuration.noVersions),
          selected,
        }),
      ),
    )}
    ${/^\d+$/.test(selected) && panel(t.configuration.version(Number(selected)), "version", html`<${Version} version=${Number(selected)} />`)}`;
}

// Scripts, scorecards and surveys: their list, and each one's editor and report.

import { hasDraft } from "../../lib/draft.js";
import { formTitle } from "../../lib/filled.js";
import { command, count, NONE } from "../../lib/format.js";
import { useCall } from "../../lib/reading.js";
import { address, asked, tenant } from "../../lib/route.js";
import { table } from "../../lib/table.js";
import { badge, card, html, loaded, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { Editor, mayWrite } from "./editor.js";
import { PURPOSES } from "./model.js";
import { Report } from "./report.js";

/** @import { Form } from "../../../api" */
/** @import { Column } from "../../lib/table.js" */

const LATEST = /** @type {const} */ ("CONSISTENCY_LINEARIZABLE");

/** @param {string} draft */
const mark = (draft) => hasDraft(draft) && badge(t.configuration.draft, "accent");

/**
 * @param {string} purpose
 * @param {Form[]} forms
 */
function ofPurpose(purpose, forms) {
  const [title = "", about] = t.forms.lists[purpose] ?? [];
  const hasReport = purpose !== "scorecard";
  /** @type {(Column<Form> | false)[]} */
  const columns = [
    {
      title: t.forms.titleField,
      kind: "wide",
      cell: (form) =>
        html`<a class="strong" href=${address("forms", { name: form.name })}>${formTitle(form)}</a> <span class="muted">${form.title && form.name}</span> ${mark(`form ${form.name}`)}`,
    },
    hasReport && { title: t.forms.usedBy, cell: (form) => form.users.join(", ") || NONE },
    { title: t.forms.pages, kind: "number", cell: (form) => count(form.pages) },
    { title: t.forms.questions, kind: "number", cell: (form) => count(form.fields) },
    {
      title: t.common.actions,
      kind: "actions",
      cell: (form) => {
        const [text, to] = hasReport
          ? [t.forms.report, address("forms", { name: form.name, tab: "report" })]
          : [t.reviews.title, address("reviews", { form: form.name })];
        return html`<a href=${to} aria-label="${text}: ${formTitle(form)}">${text}</a>`;
      },
    },
  ];
  const rows = forms.filter((form) => form.purpose === purpose);
  const actions =
    mayWrite(purpose) &&
    html`${mark(`new ${purpose}`)}<a class="button" href=${address("forms", { new: purpose })}>${t.forms.create[purpose]}</a>`;
  return card(
    { title, about, actions, isFlush: true },
    table({ label: title, columns, rows, id: (row) => row.name, none: "" }),
  );
}

const toList = () => html`<a class="button" href=${address("forms")}>${t.forms.all}</a>`;

/** @param {{ name: string }} props */
function Existing({ name }) {
  const shown = useCall("Forms.Show", { name, tenant: tenant(), consistency: LATEST });
  const isReport = asked("tab") === "report";
  const tab = (/** @type {string} */ own, /** @type {string} */ title) =>
    html`<a href=${address("forms", { name, tab: own })} aria-current=${(own === "report") === isReport && "page"}>${title}</a>`;
  return page(
    {
      title: shown.data ? formTitle(shown.data) : name,
      about: shown.data?.users.length ? `${t.forms.usedBy}: ${shown.data.users.join(", ")}` : "",
      actions: toList(),
      command: command(isReport ? "form report" : "form show", { "": name }),
    },
    loaded(shown, (form) =>
      form.purpose === "scorecard"
        ? html`<${Editor} form=${form} purpose=${form.purpose} taken=${[]} />`
        : html`
          <nav class="tabs" aria-label=${t.common.views}>${tab("", t.forms.editor)}${tab("report", t.forms.report)}</nav>
          ${isReport ? html`<${Report} name=${name} />` : html`<${Editor} form=${form} purpose=${form.purpose} taken=${[]} />`}`,
    ),
  );
}

function Listed() {
  const list = useCall("Forms.List", { tenant: tenant() });
  const purpose = asked("new");
  if (!PURPOSES.includes(purpose) || !mayWrite(purpose))
    return page(
      { title: t.forms.title, command: "tandem form list" },
      loaded(list, ({ forms }) => PURPOSES.map((one) => ofPurpose(one, forms))),
    );
  return page(
    { title: t.forms.create[purpose] ?? "", about: t.forms.createAbout, actions: toList() },
    loaded(
      list,
      ({ forms }) => html`<${Editor} key=${purpose} purpose=${purpose} taken=${forms.map(({ name }) => name)} />`,
    ),
  );
}

export const FormsPage = () =>
  asked("name") ? html`<${Existing} key=${asked("name")} name=${asked("name")} />` : html`<${Listed} />`;

// Queues, numbers, agents and all else that has settings: a table of each kind, and a form for each thing.

import { button, filter, input } from "../../lib/controls.js";
import { drafts, hasDraft } from "../../lib/draft.js";
import { count, word } from "../../lib/format.js";
import { displayName } from "../../lib/pickers.js";
import { useCall, useReading } from "../../lib/reading.js";
import { address, asked, here, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { useStore } from "../../lib/store.js";
import { table } from "../../lib/table.js";
import { badge, card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { openPersonForm } from "../people/person.js";
import { titled } from "./editor.js";
import { Flows } from "./flow/index.js";
import { AGENTS_LISTED, KINDS } from "./kinds.js";
import { Members } from "./members.js";
import { Existing, Thing } from "./thing.js";

/** @import { Column } from "../../lib/table.js" */
/** @import { Listed } from "./kinds.js" */

/** @param {{ kind: string }} props */
function Things({ kind }) {
  const search = asked("search").trim().toLowerCase();
  const sent = kind === "agent" ? search : "";
  const list = useReading([kind, sent], async () => (await KINDS[kind]?.list(sent)) ?? [], { afterMs: 100 });
  const mark = (/** @type {string} */ name) => hasDraft(`${kind} ${name}`) && badge(t.configuration.draft, "accent");
  /** @type {Column<Listed>[]} */
  const columns = [
    {
      title: word(kind),
      cell: ({ name }) => html`
        <a href=${here({ name })}>${displayName(kind, name)}</a> <span class="muted">${displayName(kind, name) !== name && name}</span> ${mark(name)}`,
      sort: ({ name }) => displayName(kind, name),
    },
    ...(KINDS[kind]?.columns ?? []).map((title, at) => ({
      title,
      cell: (/** @type {Listed} */ row) => row.cells()[at],
    })),
  ];
  const title = t.settings.kinds[kind]?.[0] ?? kind;
  const rows = loaded(list, (all) => {
    const found = all.filter(
      ({ name }) => sent !== "" || search === "" || `${name} ${displayName(kind, name)}`.toLowerCase().includes(search),
    );
    const none = search ? empty(t.common.nothingFits) : empty(t.configuration.noneYet);
    return html`
      ${table({ label: title, columns, rows: found, id: (row) => row.name, none })}
      ${kind === "agent" && all.length === AGENTS_LISTED && html`<p class="more muted">${t.common.firstOnly(count(AGENTS_LISTED))}</p>`}`;
  });
  const actions =
    may("Config.Apply") &&
    html`${mark("")}
      <a class="button" href=${here({ new: "yes" })}>${t.configuration.create(word(kind))}</a>
      ${kind === "agent" && button(t.people.add, openPersonForm, "primary")}`;
  return html`<div class="stack">
    <div class="filters">${filter(t.common.search, "search", (value, set) => input(value, set, { type: "search" }))}</div>
    ${card({ title, about: t.settings.kinds[kind]?.[1], actions, isFlush: true }, rows)}
  </div>`;
}

export function Settings() {
  useStore(drafts);
  const kinds = Object.keys(KINDS).filter(
    (kind) => !KINDS[kind]?.isOfCluster || (may("Sites.List") && tenant() === ""),
  );
  const kind = kinds.includes(asked("kind")) ? asked("kind") : "queue";
  const [name, isNew] = [asked("name"), asked("new") !== "" && may("Config.Apply")];
  const definitions = useCall("Settings.Describe", {});
  // Flows had a form here, and links to it are still about.
  if (asked("kind") === "flow") return html`<${Flows} />`;
  const thing = loaded(definitions, (all) => {
    const definition = all.kinds.map((one) => titled(one)).find((one) => one.key === kind);
    return isNew
      ? html`<${Thing} key=${kind} definition=${definition} name="" />`
      : html`<${Existing} key="${kind} ${name}" definition=${definition} name=${name} />`;
  });
  const link = (/** @type {string} */ one) => html`
    <li key=${one}><a href=${address("configuration", { kind: one })} aria-current=${one === kind && "true"}>${t.settings.kinds[one]?.[0]}</a></li>`;
  const shownName = displayName(kind, name);
  const ofExisting = shownName.startsWith(`${word(kind)} `) ? shownName : `${word(kind)} ${shownName}`;
  const title = isNew ? t.configuration.create(word(kind)) : ofExisting;
  const members = kind === "team" && !isNew && html`<${Members} key=${name} team=${name} />`;
  return html`<div class="master">
    ${card({}, html`<nav aria-label=${t.configuration.kind}><ul class="names">${kinds.map(link)}${may("Forms.List") && html`<li><a href=${address("forms")}>${t.forms.title}</a></li>`}</ul></nav>`)}
    ${isNew || name ? html`<div class="stack">${card({ title }, thing)}${members}</div>` : html`<${Things} key=${kind} kind=${kind} />`}
  </div>`;
}

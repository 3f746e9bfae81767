// Queues, numbers, agents and all else that has settings, each in a form.

import { useState } from "preact/hooks";
import { call, change } from "../../lib/api.js";
import {
  button,
  confirmed,
  dialogForm,
  field,
  form,
  input,
  openDialog,
  optionsOf,
  select,
} from "../../lib/controls.js";
import { count, word } from "../../lib/format.js";
import { useCall, useReading } from "../../lib/reading.js";
import { ask, asked, here, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { card, empty, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { documentOf, draftOf, fieldsOf } from "./draft.js";
import { recordEditor } from "./editor.js";
import { planDocument } from "./plan.js";

/** @import { SettingDefinition as Definition } from "../../../api" */
/** @import { Draft, Fields } from "./draft.js" */
/**
 * @typedef {object} Kind
 * @property {(search: string) => Promise<string[]>} list
 * @property {(name: string) => Promise<unknown>} [remove]
 * @property {(name: string, password: string) => Promise<unknown>} [setPassword]
 * @property {boolean} [isOfCluster]
 */

const NAMES_SHOWN = 100;

/** @param {{ name: string }[]} rows */
const names = (rows) => rows.map((row) => row.name);
const own = () => ({ tenant: tenant() });

/** @type {Record<string, Kind>} */
const KINDS = {
  queue: {
    list: async () => (await call("Queues.List", own())).queues.map((row) => row.queue?.name ?? ""),
    remove: (name) => change("Queues.Remove", { name, ...own() }),
  },
  number: {
    list: async () => (await call("Queues.ListNumbers", own())).numbers.map((row) => row.number),
    remove: (number) => change("Queues.RemoveNumber", { number, ...own() }),
  },
  agent: {
    list: async (search) => names((await call("Agents.List", { search, page_size: NAMES_SHOWN + 1, ...own() })).agents),
    remove: (name) => change("Agents.Remove", { name, ...own() }),
    setPassword: (name, password) => change("Agents.SetPassword", { name, password, ...own() }),
  },
  calendar: {
    list: async () => names((await call("Calendars.List", own())).calendars),
    remove: (name) => change("Calendars.Remove", { name, ...own() }),
  },
  flow: {
    list: async () => names((await call("Flows.List", own())).flows),
    remove: (name) => change("Flows.Remove", { name, ...own() }),
  },
  phone: {
    list: async () => names((await call("Phones.List", own())).phones),
    remove: (name) => change("Phones.Remove", { name, ...own() }),
    setPassword: (name, password) => change("Phones.SetPassword", { name, password, ...own() }),
  },
  site: { isOfCluster: true, list: async () => names((await call("Sites.List", {})).sites) },
  trunk: {
    isOfCluster: true,
    list: async () => names((await call("Trunks.List", {})).trunks),
    remove: (name) => change("Trunks.Remove", { name }),
    setPassword: (name, password) => change("Trunks.SetPassword", { name, password }),
  },
  tenant: {
    isOfCluster: true,
    list: async () => names((await call("Tenants.List", {})).tenants),
    remove: (name) => change("Tenants.Remove", { name }),
  },
};

/**
 * @param {Definition} definition
 * @param {string} name
 */
const latest = ({ key }, name) =>
  /** @type {const} */ ({ kind: key, name, tenant: tenant(), consistency: "CONSISTENCY_LINEARIZABLE" });

/** @param {{ set: (password: string) => Promise<unknown> }} props */
function Password({ set }) {
  const [password, setPassword] = useState("");
  return dialogForm(
    { submit: t.common.save, run: () => set(password).then(() => t.configuration.passwordSet) },
    field(
      t.signIn.password,
      input(password, setPassword, { type: "password", required: true, autocomplete: "new-password" }),
    ),
  );
}

/**
 * `json` is what the thing has now; a new one has none.
 * @param {{ definition: Definition, name: string, json?: string }} props
 */
function Thing({ definition, name, json }) {
  // Only what was edited is kept, so that the form never takes back a colleague's change of another setting.
  const [edited, setEdited] = useState(/** @type {Fields} */ ({}));
  const over = (known = "{}") => ({ ...fieldsOf(draftOf(definition, JSON.parse(known))), ...edited });
  const draft = over(json);
  const setDraft = (/** @type {Draft} */ next) => {
    const changed = definition.inner.filter(({ key }) => fieldsOf(next)[key] !== draft[key]);
    // A flag that an upgrade has turned on stays on unless the document says `false`.
    const said = changed.map(({ key, shape }) => [key, fieldsOf(next)[key] ?? (shape === "flag" ? false : undefined)]);
    setEdited({ ...edited, ...Object.fromEntries(said) });
  };
  const { remove, setPassword } = KINDS[definition.key] ?? {};
  const [naming, ...settings] = definition.inner;
  const typedName = () => String(fieldsOf(draft)[naming?.key ?? ""] ?? "").trim();
  const fields = html`<fieldset disabled=${!may("Config.Apply")}>${recordEditor(name ? settings : definition.inner, draft, setDraft)}</fieldset>`;
  if (!may("Config.Apply")) return fields;
  const applied = () => {
    setEdited({});
    ask({ name: typedName(), new: "" });
  };
  const run = async () => {
    const now = name ? await call("Settings.Show", latest(definition, name)) : undefined;
    await planDocument(documentOf(definition, over(now?.json)), { hasLines: false, isNew: !name, applied });
  };
  const removal = {
    title: t.common.removeThis(name),
    about: t.configuration.removeAbout,
    run: async () => remove?.(name).then(() => ask({ name: "" })),
  };
  const beside =
    name &&
    html`
    ${setPassword && button(t.configuration.setPassword, () => openDialog(t.configuration.setPassword, html`<${Password} set=${(/** @type {string} */ password) => setPassword(name, password)} />`))}
    ${remove && confirmed(t.common.remove, removal, "danger")}`;
  return html`<div class="sticky-end">${form({ submit: t.configuration.review, run, beside }, fields)}</div>`;
}

/** @param {{ definition: Definition, name: string }} props */
function Existing({ definition, name }) {
  const shown = useCall("Settings.Show", latest(definition, name));
  return loaded(shown, ({ json }) => html`<${Thing} definition=${definition} name=${name} json=${json} />`);
}

export function Settings() {
  const kinds = Object.keys(KINDS).filter(
    (kind) => !KINDS[kind]?.isOfCluster || (may("Sites.List") && tenant() === ""),
  );
  const kind = kinds.includes(asked("kind")) ? asked("kind") : "queue";
  const [name, search] = [asked("name"), asked("search").trim().toLowerCase()];
  const definitions = useCall("Settings.Describe", {});
  const sent = kind === "agent" ? search : "";
  const list = useReading([kind, sent], async () => (await KINDS[kind]?.list(sent)) ?? [], { afterMs: 100 });
  const links = loaded(list, (all) => {
    const found = all.filter((one) => sent !== "" || one.toLowerCase().includes(search)).sort();
    if (found.length === 0)
      return html`<p class="muted">${search ? t.common.nothingFits : t.configuration.noneYet}</p>`;
    return html`
      <ul class="names">${found.slice(0, NAMES_SHOWN).map((one) => html`<li key=${one}><a href=${here({ name: one, new: "" })} aria-current=${one === name && "true"}>${one}</a></li>`)}</ul>
      ${found.length > NAMES_SHOWN && html`<p class="hint">${t.common.firstOnly(count(NAMES_SHOWN))}</p>`}`;
  });
  const isNew = asked("new") !== "" && may("Config.Apply");
  const content = loaded(definitions, (all) => {
    const definition = all.kinds.find((one) => one.key === kind);
    if (isNew) return html`<${Thing} key=${kind} definition=${definition} name="" />`;
    return name
      ? html`<${Existing} key="${kind} ${name}" definition=${definition} name=${name} />`
      : empty(t.configuration.chooseOne, t.configuration.chooseOneAdvice);
  });
  return html`<div class="master">
    ${card(
      {},
      html`
      ${field(
        t.configuration.kind,
        select(kind, (kind) => ask({ kind, name: "", new: "", search: "" }), optionsOf(kinds, undefined, word)),
      )}
      ${field(
        t.common.search,
        input(asked("search"), (search) => ask({ search }), { type: "search" }),
      )}
      ${may("Config.Apply") && button(t.configuration.create(word(kind)), () => ask({ name: "", new: "yes" }))}
      ${links}`,
    )}
    ${card({ title: isNew ? t.configuration.create(word(kind)) : name && `${word(kind)} ${name}` }, content)}
  </div>`;
}

// The form of one thing: its basic settings, and the others in folded groups.

import { useEffect, useState } from "preact/hooks";
import { forPeople } from "../../lib/advice.js";
import { call } from "../../lib/api.js";
import { button, confirmed, dialogForm, field, form, input, openDialog } from "../../lib/controls.js";
import { useDraft } from "../../lib/draft.js";
import { nameFrom } from "../../lib/naming.js";
import { useCall } from "../../lib/reading.js";
import { address, ask, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { badge, empty, html, loaded, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { documentOf, draftOf, fieldsOf, itemsOf, settingAt } from "./draft.js";
import { recordEditor, titleOf } from "./editor.js";
import { usualHours } from "./hours.js";
import { KINDS } from "./kinds.js";
import { layOut } from "./layout.js";
import { planDocument } from "./plan.js";

/** @import { ConfigProblem, SettingDefinition as Definition } from "../../../api" */
/** @import { Draft, Fields } from "./draft.js" */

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

/** Without a country every number is foreign, and so is refused. */
function CountryWarning() {
  const shown = useCall("Settings.Show", { kind: "tenant", name: "default" }).data;
  if (!shown || ["countries", "outside_numbers", "outside_classes"].some((key) => key in JSON.parse(shown.json)))
    return null;
  const to = address("configuration", { kind: "tenant", name: "default" });
  return notice(html`${t.configuration.noCountry} <a href=${to}>${t.configuration.setCountry}</a>`, "warn");
}

/**
 * @param {ConfigProblem[]} problems
 * @param {string} text Their document.
 */
function bySetting(problems, text) {
  /** @type {Record<string, string[]>} */
  const found = {};
  for (const { line, message } of problems) {
    const { key } = settingAt(text, line);
    found[key] = [...(found[key] ?? []), forPeople(message)];
  }
  return found;
}

/**
 * What a new thing begins with.
 * @type {Record<string, () => Fields>}
 */
const BEGINNINGS = {
  agent: () => ({ queues: [undefined] }),
  calendar: () => ({ source: usualHours() }),
  trunk: () => ({ hosts: [undefined] }),
};

/**
 * `json` is what the thing has now; a new one has none.
 * @param {{ definition: Definition, name: string, json?: string }} props
 */
export function Thing({ definition, name, json }) {
  const kind = definition.key;
  // Only what was edited is kept, so that the form never takes back a colleague's change of another setting.
  const [edited, setEdited] = /** @type {typeof useDraft<Fields>} */ (useDraft)(`${kind} ${name}`);
  const [problems, setProblems] = useState(/** @type {Record<string, string[]>} */ ({}));
  const [search, setSearch] = useState("");
  useEffect(() => {
    const first = document.querySelector(".wrong :is(input, select, textarea)");
    first?.closest("details")?.setAttribute("open", "");
    if (first instanceof HTMLElement) first.focus();
  }, [problems]);
  const over = (/** @type {string | undefined} */ known) => ({
    ...(known ? fieldsOf(draftOf(definition, JSON.parse(known))) : BEGINNINGS[kind]?.()),
    ...edited,
  });
  const draft = over(json);
  const setDraft = (/** @type {Draft} */ typed) => {
    const next = { ...fieldsOf(typed) };
    // A new thing's name follows its display name until somebody types another.
    if (
      !name &&
      next.display_name !== draft.display_name &&
      (draft.name ?? "") === nameFrom(String(draft.display_name ?? ""))
    )
      next.name = nameFrom(String(next.display_name ?? ""));
    const changed = definition.inner.filter(({ key }) => next[key] !== draft[key]);
    // The draft is kept as JSON, which has no `undefined`. A flag that an upgrade has turned on stays on unless the document says `false`.
    const said = changed.map(({ key, shape }) => [key, next[key] ?? (shape === "flag" ? false : "")]);
    setEdited({ ...edited, ...Object.fromEntries(said) });
  };

  const [naming, ...settings] = definition.inner;
  const shown = name ? settings : definition.inner;
  const editor = (/** @type {Definition[]} */ own) => recordEditor(own, draft, setDraft, { problems });
  const isSet = (/** @type {Definition} */ { key, preset, shape }) =>
    shape === "record"
      ? !!edited?.[key]
      : typeof draft[key] === "object"
        ? itemsOf(draft[key]).length > 0
        : !!draft[key] && JSON.parse(json ?? "{}")[key]?.toString() !== preset;
  const { basic, groups } = layOut(kind, shown);
  const group = (/** @type {(typeof groups)[0]} */ [key, own]) => html`
    <details class="group" key=${key}>
      <summary>${t.settings.groups[key]} <span class="muted">${own.filter(isSet).map(titleOf).join(", ")}</span></summary>
      <div class="stack">${editor(own)}</div>
    </details>`;
  const sought = search.trim().toLowerCase();
  const found = shown.filter((one) => `${titleOf(one)} ${one.key} ${one.help}`.toLowerCase().includes(sought));
  const elsewhere = Object.entries(problems).flatMap(([key, messages]) =>
    shown.some((one) => one.key === key) ? [] : messages,
  );
  const content = html`
    ${groups.length > 0 && html`<p>${input(search, setSearch, { type: "search", "aria-label": t.configuration.findSetting, placeholder: t.configuration.findSetting })}</p>`}
    <fieldset disabled=${!may("Config.Apply")} class="stack">
      ${sought === "" ? html`${editor(basic)}<div>${groups.map(group)}</div>` : found.length > 0 ? editor(found) : empty(t.common.nothingFits)}
    </fieldset>
    ${kind === "trunk" && draft.outbound === true && html`<${CountryWarning} />`}
    ${
      elsewhere.length > 0 &&
      notice(
        elsewhere.map((message) => html`<p>${message}</p>`),
        "bad",
      )
    }`;
  if (!may("Config.Apply")) return content;

  const discard = () => {
    setEdited(undefined);
    setProblems({});
  };
  const applied = () => {
    discard();
    ask({ name: String(draft[naming?.key ?? ""] ?? "").trim(), new: "" });
  };
  const run = async () => {
    const now = name ? await call("Settings.Show", latest(definition, name)) : undefined;
    const text = documentOf(definition, over(now?.json));
    const mark = (/** @type {ConfigProblem[]} */ all) => {
      setProblems(bySetting(all, text));
      if (all.length > 0) setSearch("");
    };
    await planDocument(text, { isNew: !name, applied, mark });
  };
  const { remove, setPassword } = KINDS[kind] ?? {};
  const removal = {
    title: t.common.removeThis(name),
    about: kind === "campaign" ? t.campaigns.removeAbout : t.configuration.removeAbout,
    run: async () => remove?.(name).then(() => discard() ?? ask({ name: "" })),
  };
  const askPassword = () =>
    openDialog(
      t.configuration.setPassword,
      html`<${Password} set=${(/** @type {string} */ password) => setPassword?.(name, password)} />`,
    );
  const beside = html`
    ${edited && html`${button(t.configuration.discard, discard)}${badge(t.configuration.draft, "accent")}`}
    <span class="grow" />
    ${name && setPassword && button(t.configuration.setPassword, askPassword)}
    ${name && remove && confirmed(t.common.remove, removal, "danger")}`;
  return html`<div class="sticky-end">${form({ submit: t.configuration.review, run, beside }, content)}</div>`;
}

/** @param {{ definition: Definition, name: string }} props */
export function Existing({ definition, name }) {
  const shown = useCall("Settings.Show", latest(definition, name));
  return loaded(shown, ({ json }) => html`<${Thing} definition=${definition} name=${name} json=${json} />`);
}

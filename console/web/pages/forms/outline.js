// A form's pages and questions in their order. The selected one opens, with its settings and its flaws.

import { useLayoutEffect, useRef } from "preact/hooks";
import { sentence } from "../../lib/advice.js";
import { button } from "../../lib/controls.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";
import {
  faultOf,
  fieldNames,
  followsTitle,
  kindOf,
  moved,
  nameFor,
  newField,
  pageNames,
  purposeOf,
  withPage,
} from "./model.js";
import { FieldSettings, PageSettings } from "./settings.js";

/** @import { FormFlaw } from "../../../api" */
/** @import { View } from "../../lib/ui.js" */
/** @import { Field, Page, Source } from "./model.js" */
/** @typedef {{ page: number, field?: number }} Place */
/**
 * @typedef {object} Props
 * @property {Source} source
 * @property {Source} [published] Its names stay, because saved answers are known by them.
 * @property {FormFlaw[]} flaws
 * @property {Place} [selected]
 * @property {(place: Place | undefined) => void} select
 * @property {(source: Source) => void} [put] Absent for who may only look.
 */

/** @param {Field} field */
const aboutField = (field) => [
  field.weight ? t.forms.weightOf(field.weight) : t.forms.kinds[kindOf(field)],
  field.fatal && t.forms.fatalMark,
  field.required && t.forms.requiredMark,
  field.measure?.toUpperCase(),
  field.when && t.forms.onlyIf(field.when),
];

/**
 * @param {Page} page
 * @param {Page[]} all
 */
const aboutPage = ({ when, go, end, outcome }, all) => [
  when && t.forms.onlyIf(when),
  ...(go ?? []).map(({ to }) => `→ ${all.find(({ name }) => name === to)?.title || to}`),
  outcome && `${t.contacts.outcome}: ${outcome}`,
  end && t.forms.endMark,
];

/** @param {Props} props */
export function Outline({ source, published, flaws, selected, select, put }) {
  const [pages, purpose] = [source.page ?? [], purposeOf(source)];
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  // A button that has added, moved or removed something is gone or elsewhere, so the focus is given a new place.
  const focused = useRef("");
  useLayoutEffect(() => {
    const target = focused.current && own.current?.querySelector(focused.current);
    focused.current = "";
    if (target instanceof HTMLElement) target.focus();
  });
  /** @type {(next: Source, place: Place | undefined, focus: string) => void} */
  const rearrange = (next, place, focus) => {
    focused.current = focus;
    put?.(next);
    select(place);
  };

  /**
   * @template T
   * @param {{ place: Place, title: string, about: unknown[], flaws: FormFlaw[], list: T[], putList: (list: T[]) => Source }} entry
   * @param {() => View} settings
   */
  const entry = ({ place, title, about, flaws: found, list, putList }, settings) => {
    const isOpen = selected?.page === place.page && selected.field === place.field;
    const isPage = place.field === undefined;
    const at = place.field ?? place.page;
    const move = (/** @type {string} */ label, /** @type {number} */ to) =>
      button(
        label,
        () =>
          rearrange(putList(moved(list, at, to)), isPage ? { page: to } : { ...place, field: to }, ".open > button"),
        "small",
        { disabled: to < 0 || to >= list.length },
      );
    const remove = () =>
      rearrange(putList(list.toSpliced(at, 1)), undefined, isPage ? ".add-page" : `.add-${place.page}`);
    return html`<div class="part ${isOpen ? "open" : ""} ${isPage ? "of-page" : ""}">
      <button type="button" class="row nowrap" aria-expanded=${isOpen} onClick=${() => select(isOpen ? undefined : place)}>
        <span class="grow"><span class="title">${title}</span> <span class="hint">${about.filter(Boolean).join(" · ")}</span></span>
        ${found.length > 0 && html`<span class="sign" role="img" aria-label=${t.forms.hasFlaw}>!</span>`}
      </button>
      ${
        isOpen &&
        html`<fieldset class="stack" disabled=${!put}>
          ${settings()}
          ${found.map((flaw) => html`<p class="problem">${sentence(faultOf(flaw))}</p>`)}
          ${put && html`<p class="row">${move(t.forms.up, at - 1)}${move(t.forms.down, at + 1)}<span class="grow" />${button(isPage ? t.forms.removePage : t.forms.removeQuestion, remove, "small danger")}</p>`}
        </fieldset>`
      }
    </div>`;
  };

  const ofPage = (/** @type {Page} */ page, /** @type {number} */ at) => {
    const fields = page.field ?? [];
    const putFields = (/** @type {Field[]} */ field) => withPage(source, at, { ...page, field });
    const flawsOf = (field = "") => flaws.filter((flaw) => flaw.page === page.name && flaw.field === field);
    const putPage = (/** @type {Page} */ next) => {
      const follows =
        next.title !== page.title &&
        !(published && pageNames(published).includes(page.name)) &&
        followsTitle(page.name, page.title ?? "", "page", source);
      const name = follows ? nameFor(next.title ?? "", "page", pageNames(source).toSpliced(at, 1)) : next.name;
      put?.(withPage(source, at, { ...next, name }));
    };
    const ofField = (/** @type {Field} */ field, /** @type {number} */ place) => {
      const putField = (/** @type {Field} */ next) => {
        const kept = published ? fieldNames(published) : [];
        const follows =
          next.label !== field.label &&
          !kept.includes(field.name) &&
          followsTitle(field.name, field.label ?? "", "question", source);
        const taken = [...kept, ...fieldNames(source).filter((name) => name !== field.name)];
        const name = follows ? nameFor(next.label ?? "", "question", taken) : next.name;
        put?.(putFields(fields.with(place, { ...next, name })));
      };
      const head = {
        title: field.label || field.name,
        about: [purpose === "script" && field.name, ...aboutField(field)],
        flaws: flawsOf(field.name),
      };
      return html`<li>${entry(
        { ...head, place: { page: at, field: place }, list: fields, putList: putFields },
        () => html`<${FieldSettings} own=${field} purpose=${purpose} put=${putField} />`,
      )}</li>`;
    };
    const add = () =>
      rearrange(putFields([...fields, newField(source)]), { page: at, field: fields.length }, ".open input");
    const title = page.title || page.name;
    const head = { title: `${at + 1}. ${title}`, about: aboutPage(page, pages), flaws: flawsOf() };
    return html`<li>
      ${entry(
        { ...head, place: { page: at }, list: pages, putList: (list) => ({ ...source, page: list }) },
        () => html`<${PageSettings} own=${page} later=${pages.slice(at + 1)} purpose=${purpose} put=${putPage} />`,
      )}
      <ol>${fields.map(ofField)}</ol>
      ${put && html`<p>${button(t.forms.addQuestion, add, "small", { class: `small add-${at}`, "aria-label": `${t.forms.addQuestion}: ${title}` })}</p>`}
    </li>`;
  };
  const addPage = () => {
    const page = { name: nameFor("", "page", pageNames(source)) };
    rearrange({ ...source, page: [...pages, page] }, { page: pages.length }, ".open input");
  };
  return html`<div class="stack" ref=${own}>
    <ol class="outline">${pages.map(ofPage)}</ol>
    ${put && html`<p>${button(t.forms.addPage, addPage, "", { class: "add-page" })}</p>`}
  </div>`;
}

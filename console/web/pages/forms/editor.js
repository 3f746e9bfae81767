// The form editor: the outline, a preview beside it, and a draft that stays in the tab until it is published.

import { useRef, useState } from "preact/hooks";
import { sentence } from "../../lib/advice.js";
import { call, change } from "../../lib/api.js";
import { action, button, confirmed, field, input } from "../../lib/controls.js";
import { useDraft } from "../../lib/draft.js";
import { nameFrom, unusedName } from "../../lib/naming.js";
import { address, ask, replace, tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { badge, card, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { faultOf, jsonOf, purposeOf } from "./model.js";
import { Outline } from "./outline.js";
import { Preview, useTrial } from "./preview.js";
import { SampleSettings } from "./settings.js";
import { template } from "./templates.js";

/** @import { Form, FormFlaw } from "../../../api" */
/** @import { Source } from "./model.js" */
/** @import { Place } from "./outline.js" */
/** @typedef {{ source: Source, of: string }} Edit `of` is the version from which the draft was begun. */

const UNDOS_MAX = 100;
/** Letters that follow each other so soon are taken back together. */
const ONE_STEP_MS = 700;

/**
 * Supervisors make scorecards, and administrators all forms.
 * @param {string} purpose
 */
export const mayWrite = (purpose) => may("Forms.Put") && (purpose === "scorecard" || may("Config.Apply"));

/**
 * @param {Source} source
 * @param {FormFlaw} flaw
 * @returns {Place | undefined}
 */
function placeOf(source, flaw) {
  const page = source.page?.findIndex(({ name }) => name === flaw.page) ?? -1;
  const field = source.page?.[page]?.field?.findIndex(({ name }) => name === flaw.field) ?? -1;
  return page < 0 ? undefined : { page, field: field < 0 ? undefined : field };
}

/**
 * A flaw, with the title by which people know its page or its question.
 * @param {Source} source
 * @param {FormFlaw} flaw
 */
function flawText(source, flaw) {
  const page = source.page?.find(({ name }) => name === flaw.page);
  const title = flaw.field ? page?.field?.find(({ name }) => name === flaw.field)?.label : page?.title;
  return sentence(title ? `${t.advice.setting(title)}: ${faultOf(flaw)}` : flaw.text);
}

/**
 * What to do with a form that nothing uses yet.
 * @param {Form} form
 */
function nextStep({ purpose, users }) {
  if (purpose === "scorecard")
    return (
      may("Reviews.Open") &&
      notice(html`${t.forms.useScorecard} <a href=${address("contacts", { tab: "ended" })}>${t.reviews.choose}</a>`)
    );
  const link =
    may("Config.Apply") && html`<a href=${address("configuration", { kind: "queue" })}>${t.forms.toQueues}</a>`;
  return users.length === 0 && notice(html`${t.forms.unused} ${link}`);
}

/**
 * A new form has no `form`.
 * @param {{ form?: Form, purpose: string, taken: string[] }} props
 */
export function Editor({ form, purpose, taken }) {
  const [edit, setEdit] = /** @type {typeof useDraft<Edit>} */ (useDraft)(
    form ? `form ${form.name}` : `new ${purpose}`,
  );
  /** @type {Source | undefined} */
  const published = form && { ...JSON.parse(form.json), name: form.name };
  const shown = edit ?? { source: published ?? template(purpose, taken), of: form?.version ?? "" };
  const { source } = shown;
  const [selected, select] = useState(/** @type {Place | undefined} */ (undefined));
  const history = useRef({
    undos: /** @type {(Edit | undefined)[]} */ ([]),
    redos: /** @type {(Edit | undefined)[]} */ ([]),
    typedMs: 0,
  }).current;
  const mayEdit = mayWrite(purposeOf(source));
  const trial = useTrial(source);
  const flaws = trial.tested.data?.flaws ?? [];

  const record = (/** @type {Edit | undefined} */ next) => {
    const isTyping = document.activeElement?.matches("textarea, input:not([type=checkbox])") ?? false;
    if (!isTyping || Date.now() - history.typedMs > ONE_STEP_MS)
      history.undos = [...history.undos, edit].slice(-UNDOS_MAX);
    history.typedMs = isTyping ? Date.now() : 0;
    history.redos = [];
    setEdit(next);
  };
  const put = (/** @type {Source} */ next) => record({ ...shown, source: next });
  /** @type {(from: (Edit | undefined)[], to: (Edit | undefined)[]) => void} */
  const travel = (from, to) => {
    to.push(edit);
    setEdit(from.pop());
  };
  const setTitle = (/** @type {string} */ title) => {
    const nameOf = (/** @type {string} */ text) => unusedName(nameFrom(text) || purpose, taken);
    put({ ...source, title, name: !form && source.name === nameOf(source.title ?? "") ? nameOf(title) : source.name });
  };

  const publish = async () => {
    const request = { json: jsonOf(source), tenant: tenant() };
    const [flaw] = (await call("Forms.Test", request)).flaws;
    if (flaw) {
      select(placeOf(source, flaw));
      throw new Error(t.flow.notPublished(flawText(source, flaw)));
    }
    const { name } = await change("Forms.Put", { ...request, replaces: shown.of });
    Object.assign(history, { undos: [], redos: [] });
    setEdit(undefined);
    ask({ name, new: "" });
    return t.forms.published;
  };
  const removal = {
    title: t.common.removeThis(source.title || source.name),
    about: t.forms.removeAbout,
    run: async () => {
      await change("Forms.Remove", { name: form?.name, tenant: tenant() });
      setEdit(undefined);
      replace(address("forms"));
    },
  };
  const actions =
    mayEdit &&
    html`<span class="row">
      ${(edit || !form) && badge(t.configuration.draft, "accent")}
      ${button(t.flow.undo, () => travel(history.undos, history.redos), "", { disabled: history.undos.length === 0 })}
      ${button(t.flow.redo, () => travel(history.redos, history.undos), "", { disabled: history.redos.length === 0 })}
      ${edit ? button(t.configuration.discard, () => record(undefined)) : form && may("Forms.Remove") && confirmed(t.common.remove, removal, "danger")}
      ${action(t.flow.publish, publish, "primary", { disabled: !!form && !edit })}
    </span>`;
  const ofFlaw = (/** @type {FormFlaw} */ flaw) => {
    const place = placeOf(source, flaw);
    return html`<p>${flawText(source, flaw)} ${place && html`<button type="button" class="link" onClick=${() => select(place)}>${t.forms.showFlaw}</button>`}</p>`;
  };
  const keepDraft = button(t.forms.keepDraft, () => setEdit({ source, of: form?.version ?? "" }), "small");
  const named = html`<fieldset class="form" disabled=${!mayEdit}>
    ${field(t.forms.titleField, input(source.title ?? "", setTitle, { spellcheck: true }))}
    ${
      !form &&
      field(
        t.common.name,
        input(source.name, (name) => put({ ...source, name })),
      )
    }
  </fieldset>`;
  return html`
    ${form && !edit && nextStep(form)}
    ${form && shown.of !== form.version && notice(html`${t.forms.changedMeanwhile} ${keepDraft}`, "warn")}
    <div class="beside form-editor">
      ${card(
        { title: t.forms.purposes[purposeOf(source)], actions },
        html`
          ${named}
          <${Outline} source=${source} published=${published} flaws=${flaws} selected=${selected} select=${select} put=${mayEdit ? put : undefined} />
          ${purposeOf(source) === "scorecard" && html`<fieldset disabled=${!mayEdit}><${SampleSettings} own=${source} put=${put} /></fieldset>`}`,
      )}
      <div class="stack stays" role="region" aria-label=${t.forms.preview}>
        <div role="status" class="help">
          ${trial.tested.failure && notice(sentence(trial.tested.failure.message), "warn")}
          ${flaws.length > 0 && notice(flaws.map(ofFlaw), "warn")}
        </div>
        <${Preview} source=${source} edited=${selected?.page} trial=${trial} />
      </div>
    </div>`;
}

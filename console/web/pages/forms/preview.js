// A form as its user will meet it. The node judges the draft with the answers that are tried here.

import { useEffect, useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { button, field, input } from "../../lib/controls.js";
import { FilledPage, scoreView, useJudged } from "../../lib/filled.js";
import { tenant } from "../../lib/route.js";
import { ownName } from "../../lib/session.js";
import { badge, card, html, loading, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { jsonOf, purposeOf } from "./model.js";

/** @import { FormPage } from "../../../api" */
/** @import { Answers } from "../../lib/filled.js" */
/** @import { Source } from "./model.js" */

/**
 * A draft's flaws, and its pages with the answers that are tried.
 * @param {Source} source
 */
export function useTrial(source) {
  const [answers, setAnswers] = useState(/** @type {Answers} */ ({}));
  const [attributes, setAttributes] = useState(/** @type {Answers} */ ({ agent: ownName() }));
  const request = { json: jsonOf(source), answers, attributes, tenant: tenant() };
  const tested = useJudged(request, (signal) => call("Forms.Test", request, signal));
  return { answers, setAnswers, attributes, setAttributes, tested };
}

/** @param {Source} source */
function attributesOf(source) {
  const named = [...jsonOf(source).matchAll(/\battribute\.([\w-]+)/g)].map(([, name = ""]) => name);
  const filled = source.page?.flatMap((page) => page.field?.flatMap(({ from }) => from || []) ?? []) ?? [];
  return [...new Set([...named, ...filled])];
}

/**
 * `edited` is the place of the page that is open in the editor.
 * @param {{ source: Source, edited?: number, trial: ReturnType<typeof useTrial> }} props
 */
export function Preview({ source, edited, trial: { answers, setAnswers, attributes, setAttributes, tested } }) {
  const [shown, setShown] = useState({ at: 0, showsFaults: false });
  useEffect(() => {
    if (edited !== undefined) setShown({ at: edited, showsFaults: false });
  }, [edited]);
  const filled = tested.data?.filled;
  const purpose = purposeOf(source);
  /** @type {(name: string, value: string) => void} */
  const set = (name, value) => setAnswers({ ...answers, [name]: value });
  const draw = (/** @type {FormPage} */ page) =>
    html`<${FilledPage} key=${page.name} page=${page} typed=${answers} set=${set} showsFaults=${shown.showsFaults} />`;

  const onePage = () => {
    const all = source.page ?? [];
    const reached = (/** @type {number} */ at) => filled?.pages.find(({ name }) => name === all[at]?.name);
    const page = reached(shown.at);
    const before = all.findLastIndex((_, at) => at < shown.at && reached(at));
    const after = all.findIndex((_, at) => at > shown.at && reached(at));
    const next = () => {
      if (page?.fields.some(({ fault }) => fault)) setShown({ ...shown, showsFaults: true });
      else setShown({ at: after < 0 ? all.length : after, showsFaults: false });
    };
    const isOver = shown.at >= all.length;
    const end = html`<h3>${t.scripts.finished}</h3>${filled?.outcome && html`<p>${t.contacts.outcome}: ${badge(filled.outcome)}</p>`}`;
    return html`
      ${page ? draw(page) : isOver ? end : tested.isCurrent ? notice(t.forms.notReached) : loading()}
      <p class="row turning">
        ${button(t.scripts.next, next, "", { disabled: isOver })}
        ${button(t.scripts.back, () => setShown({ at: before, showsFaults: false }), "", { disabled: before < 0 })}
      </p>`;
  };
  const attribute = (/** @type {string} */ name) =>
    field(
      name,
      input((Object.hasOwn(attributes, name) && attributes[name]) || "", (value) =>
        setAttributes({ ...attributes, [name]: value }),
      ),
    );
  const known = attributesOf(source);
  const again = () => {
    setAnswers({});
    setShown({ at: 0, showsFaults: false });
  };
  const actions = html`
    ${purpose === "scorecard" && html`<span role="status">${t.reviews.score}: ${scoreView(filled?.score)}</span>`}
    ${button(t.forms.again, again, "small")}`;
  const unshown = tested.data || tested.failure ? html`<p class="muted">${t.forms.noPreview}</p>` : loading();
  return card(
    { title: t.forms.preview, about: t.forms.previewAbout[purpose], actions },
    html`
      ${!filled ? unshown : purpose === "script" ? onePage() : filled.pages.map(draw)}
      ${known.length > 0 && html`<details class="group"><summary>${t.forms.known}</summary><div class="stack">${known.map(attribute)}</div></details>`}`,
  );
}

// The scorecard while it is filled in, the scores that were given, and a calibration's comparison.

import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { action, button, field, input } from "../../lib/controls.js";
import {
  answerList,
  answerText,
  FilledPage,
  fieldsIn,
  focusFirst,
  formTitle,
  labelOf,
  scoreView,
  useJudged,
} from "../../lib/filled.js";
import { dateAndTime } from "../../lib/format.js";
import { personOf } from "../../lib/session.js";
import { table } from "../../lib/table.js";
import { badge, card, html, notice } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { NOTHING_TYPED, withTyped } from "./comments.js";
import { which } from "./shared.js";

/** @import { FormField, Review, ReviewComment, Scoring } from "../../../api" */
/** @import { Answers } from "../../lib/filled.js" */
/** @import { Column } from "../../lib/table.js" */
/** @import { View } from "../../lib/ui.js" */
/** @import { Typed } from "./comments.js" */
/** @typedef {{ answers: Answers, comments: ReviewComment[], typed: Typed }} Draft */

/**
 * A correction begins with the score that it replaces.
 * @param {Scoring | undefined} scoring
 * @returns {Draft}
 */
export const draftFrom = (scoring) => ({
  answers: Object.fromEntries(fieldsIn(scoring?.filled).map(({ name, answer }) => [name, answer])),
  comments: scoring?.comments ?? [],
  typed: NOTHING_TYPED,
});

/**
 * @typedef {object} Props
 * @property {Review} review
 * @property {Draft} draft
 * @property {(draft: Draft) => void} put
 * @property {[string, (text: string) => void]} reason Why a dispute is settled so.
 * @property {(() => void) | undefined} discard
 * @property {(review: Review) => void} scored
 */

/** @param {Props} props */
export function Scorecard({ review, draft, put, reason: [text, setText], discard, scored }) {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  const [refusals, setRefusals] = useState(0);
  const isDispute = review.state === "disputed";
  const request = { ...which(review.id), answers: draft.answers };
  const judge = async (/** @type {AbortSignal | undefined} */ signal) =>
    (await call("Reviews.Score", { ...request, dry_run: true }, signal)).scorings.at(-1)?.filled;
  const judged = useJudged(Object.keys(draft.answers).length > 0 ? request : null, judge);
  const filled = judged.data ?? review.blank;
  useEffect(() => {
    if (refusals > 0) focusFirst(own.current?.querySelector(".wrong"));
  }, [refusals]);
  const lacksReason = isDispute && !review.erased && text.trim() === "";
  const save = async () => {
    const comments = withTyped(draft.comments, draft.typed);
    const isUnfit = fieldsIn(await judge(undefined)).some(({ fault }) => fault);
    if (isUnfit || lacksReason) return setRefusals(refusals + 1);
    scored(await call("Reviews.Score", { ...request, comments, text: isDispute ? text.trim() : "" }));
    return isDispute ? t.reviews.settled : t.reviews.scoreSaved;
  };
  /** @type {(name: string, value: string) => void} */
  const set = (name, value) => put({ ...draft, answers: { ...draft.answers, [name]: value } });
  const isReasonWrong = refusals > 0 && lacksReason;
  const reason = html`<div class=${isReasonWrong ? "wrong" : ""}>
    ${field(t.reviews.reason, input(text, setText, { rows: 2, spellcheck: true }), t.reviews.reasonHint)}
    ${isReasonWrong && html`<p class="problem">${t.forms.isRequired}</p>`}
  </div>`;
  return card(
    { title: filled ? formTitle(filled) : review.form },
    html`<div class="stack scorecard" ref=${own}>
      ${filled?.pages.map((page) => html`<${FilledPage} key=${page.name} page=${page} typed=${draft.answers} set=${set} showsFaults=${refusals > 0} />`)}
      ${isDispute && !review.erased && reason}
      ${judged.failure && notice(judged.failure.message, "warn")}
      <div class="row saving-row">
        ${action(isDispute ? t.reviews.settle : t.reviews.saveScore, save, "primary")}
        ${discard && button(t.configuration.discard, discard)}
        <span class="grow number" role="status">${t.reviews.score}: ${scoreView(filled?.score)}</span>
      </div>
    </div>`,
  );
}

/** @param {Scoring} scoring */
export const givenBy = ({ reviewer, given_utc_ms }) => `${personOf(reviewer)}, ${dateAndTime(given_utc_ms)}`;

/**
 * @param {Scoring} scoring
 * @param {View} actions
 */
export const givenScore = (scoring, actions) =>
  scoring.filled &&
  card(
    { title: formTitle(scoring.filled), about: givenBy(scoring), actions },
    html`<p class="score">${scoreView(scoring.filled.score)}</p>${answerList(scoring.filled)}`,
  );

/**
 * Each reviewer's answers side by side.
 * @param {Scoring[]} scorings
 */
export function comparison(scorings) {
  const all = new Map(scorings.flatMap(({ filled }) => fieldsIn(filled)).map((one) => [one.name, one]));
  /** @type {(scoring: Scoring, name: string) => string} */
  const answer = ({ filled }, name) => fieldsIn(filled).find((one) => one.name === name)?.answer ?? "";
  const differs = (/** @type {FormField} */ { name, kind }) =>
    kind !== "text" && new Set(scorings.map((scoring) => answer(scoring, name))).size > 1;
  /** @type {Column<FormField | undefined>[]} */
  const columns = [
    {
      title: t.forms.question,
      kind: "wide",
      cell: (row) =>
        row
          ? html`${labelOf(row)} ${differs(row) && badge(t.reviews.differs, "warn")}`
          : html`<span class="strong">${t.reviews.score}</span>`,
    },
    ...scorings.map((scoring) => ({
      title: personOf(scoring.reviewer),
      cell: (/** @type {FormField | undefined} */ row) =>
        row
          ? html`<span class="lines">${answerText(answer(scoring, row.name))}</span>`
          : scoreView(scoring.filled?.score),
    })),
  ];
  const rows = [undefined, ...all.values()];
  const title = t.reviews.comparison;
  return card({ title, isFlush: true }, table({ label: title, columns, rows, id: (row) => row?.name ?? "", none: "" }));
}

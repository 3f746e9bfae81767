// One review: the recording and its comments beside the scorecard, and what each person can do next.

import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../lib/api.js";
import { action, button, confirmed, dialogForm, field, input, openDialog } from "../../lib/controls.js";
import { useDraft } from "../../lib/draft.js";
import { answerList, fieldsIn, focusFirst, scoreText } from "../../lib/filled.js";
import { command, dateAndTime } from "../../lib/format.js";
import { agentName, queueName } from "../../lib/names.js";
import { useCall } from "../../lib/reading.js";
import { address, here, tenant } from "../../lib/route.js";
import { may, personOf } from "../../lib/session.js";
import { teamName } from "../../lib/teams.js";
import { card, empty, facts, html, loaded, notice, page } from "../../lib/ui.js";
import { t } from "../../texts.js";
import { newRemote, Playback } from "../contacts/recording.js";
import { Commenting, commentList } from "./comments.js";
import { comparison, draftFrom, givenBy, givenScore, Scorecard } from "./scoring.js";
import { causeText, stateBadge, toDesk, which } from "./shared.js";

/** @import { Review, ReviewRemark, Scoring } from "../../../api" */
/** @import { Draft } from "./scoring.js" */
/** @typedef {(review: Review) => void} Changed */
/** @typedef {[string, (text: string) => void]} Reason */

/** @param {{ review: Review, changed: Changed }} props */
function Withdrawal({ review: { id, erased }, changed }) {
  const [text, setText] = useState("");
  const run = () => call("Reviews.Close", { id, withdraw: true, text, tenant: tenant() }).then(changed);
  return dialogForm(
    { submit: t.reviews.withdraw, look: "danger", run },
    html`<p>${t.reviews.withdrawAbout}</p>${!erased && field(t.reviews.reason, input(text, setText, { rows: 2, required: true }))}`,
  );
}

/**
 * A decision for which a reason is typed: the agent's answer to a score, or the end of a dispute.
 * @param {{ review: Review, reason: Reason, rescore: () => void, changed: Changed }} props
 */
function Decision({ review: { id, erased, may: allowed }, reason: [typed, setText], rescore, changed }) {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  const [wasRefused, setRefused] = useState(false);
  // Nothing may be typed about a caller who was erased.
  const text = erased ? "" : typed.trim();
  const reasoned = (/** @type {() => Promise<string>} */ run) => async () => {
    if (text !== "" || erased) return run();
    setRefused(true);
    focusFirst(own.current);
  };
  const respond = (/** @type {"agree" | "dispute"} */ how) => async () => {
    changed(await call("Reviews.Respond", { ...which(id), dispute: how === "dispute", text }));
    return how === "dispute" ? t.reviews.disputeSent : t.reviews.agreed;
  };
  const uphold = async () => {
    changed(await call("Reviews.Close", { id, text, tenant: tenant() }));
    return t.reviews.settled;
  };
  const isAgents = allowed.includes("respond");
  const buttons = isAgents
    ? html`${action(t.reviews.agree, respond("agree"), "primary")}${action(t.reviews.dispute, reasoned(respond("dispute")))}`
    : html`${action(t.reviews.uphold, reasoned(uphold))}${allowed.includes("score") && button(t.reviews.rescore, rescore)}`;
  const isWrong = wasRefused && text === "";
  return card(
    { title: isAgents ? t.reviews.yourAnswer : t.reviews.settleTitle },
    html`
      <div ref=${own} hidden=${erased} class=${isWrong ? "wrong" : ""}>
        ${field(t.reviews.reason, input(typed, setText, { rows: 2, spellcheck: true }), isAgents ? t.reviews.disputeHint : t.reviews.reasonHint)}
        ${isWrong && html`<p class="problem" role="alert">${t.reviews.needsReason}</p>`}
      </div>
      <div class="row">${buttons}</div>`,
  );
}

/** @param {ReviewRemark} remark */
const remarkView = ({ kind, by, utc_ms, text }) => html`<li>
  <p class="row">${stateBadge({ state: kind })}<span class="muted">${personOf(by)}, ${dateAndTime(utc_ms)}</span></p>
  ${text && html`<p class="note">${text}</p>`}
</li>`;

/** @param {{ review: Review, changed: Changed }} props */
function Shown({ review, changed: take }) {
  const { id, recording, scorings, remarks, state, may: allowed } = review;
  const [kept, keep] = /** @type {typeof useDraft<Draft>} */ (useDraft)(`review ${id}`);
  const [reasonTyped, keepReason] = /** @type {typeof useDraft<string>} */ (useDraft)(`reason ${id}`);
  /** @type {Reason} */
  const reason = [reasonTyped ?? "", (text) => keepReason(text || undefined)];
  const [player] = useState(newRemote);
  const remote = recording && recording.state !== "erased" && may("Reviews.Play") ? player : undefined;
  const last = scorings.at(-1);
  const mayScore = allowed.includes("score");
  const draft = mayScore ? (kept ?? (last ? undefined : draftFrom(undefined))) : undefined;
  const isCalibration = review.cause === "calibration";
  const isCompared = isCalibration && state !== "open" && scorings.length > 0;

  // The button that was pressed is gone when the scorecard opens or closes.
  const judging = useRef(/** @type {HTMLElement | null} */ (null));
  const before = useRef(`${state} ${!!draft}`);
  useEffect(() => {
    if (before.current !== `${state} ${!!draft}`) judging.current?.focus();
    before.current = `${state} ${!!draft}`;
  });
  /** @type {Changed} */
  const changed = (next) => {
    keep(undefined);
    keepReason(undefined);
    take(next);
  };
  const rescore = () => keep(draftFrom(last));
  const ending = {
    title: t.reviews.end,
    about: t.reviews.endAbout,
    run: () => call("Reviews.Close", { id, tenant: tenant() }).then(changed),
  };
  const withdraw = () => openDialog(t.reviews.withdraw, html`<${Withdrawal} review=${review} changed=${changed} />`);
  const began = dateAndTime(review.began_utc_ms);
  const about = facts([
    [t.common.state, stateBadge(review)],
    [
      t.contacts.contact,
      may("Contacts.Explain")
        ? html`<a href=${address("contacts", { tab: "ended", id: review.contact })}>${began}</a>`
        : began,
    ],
    [t.common.queue, queueName(review.queue)],
    [t.words.team, teamName(review.team)],
    [t.reviews.cause, causeText(review)],
    [t.reviews.reviewers, review.reviewers.map(personOf).join(", ")],
  ]);
  const closing = html`
    ${allowed.includes("end") && confirmed(t.reviews.end, ending, "small")}
    ${allowed.includes("withdraw") && button(t.reviews.withdraw, withdraw, "small danger")}`;

  const given = isCompared ? scorings : scorings.slice(-1);
  const comments = draft?.comments ?? given.flatMap((scoring) => scoring.comments);
  const moments = comments.flatMap(({ at_ms }) => at_ms ?? []);
  const heard = recording
    ? html`
      <${Playback} key=${recording.state} recording=${recording} review=${which(id)} remote=${player} moments=${moments} />
      ${!may("Reviews.Play") && html`<p class="hint">${t.reviews.mayNotHear}</p>`}`
    : html`<p class="muted">${t.reviews.noRecording}</p>`;
  const commentsOf = (/** @type {Scoring} */ scoring) =>
    scoring.comments.length > 0 &&
    html`<div><h3>${t.reviews.commentsOf(personOf(scoring.reviewer))}</h3>${commentList(scoring.comments, fieldsIn(scoring.filled), remote)}</div>`;
  const commenting =
    draft && !review.erased
      ? html`<${Commenting} comments=${draft.comments} typed=${draft.typed} fields=${fieldsIn(review.blank)} lengthMs=${recording?.length_ms} remote=${remote}
        put=${(/** @type {Draft["comments"]} */ comments, /** @type {Draft["typed"]} */ typed) => keep({ ...draft, comments, typed })} />`
      : given.map(commentsOf);

  const replaced = (/** @type {Scoring} */ scoring) =>
    scoring.filled &&
    html`<details><summary>${scoreText(scoring.filled.score)} · ${givenBy(scoring)}</summary>${answerList(scoring.filled)}${commentList(scoring.comments, fieldsIn(scoring.filled), remote)}</details>`;
  const earlier = isCalibration ? [] : scorings.slice(0, -1);
  const correct = mayScore && state !== "disputed" && button(t.reviews.correct, rescore, "small");
  const result = isCompared
    ? comparison(scorings)
    : last
      ? givenScore(last, correct)
      : card({}, empty(t.reviews.notScored));
  const decides = !draft && (allowed.includes("respond") || allowed.includes("uphold"));
  return html`
    ${review.erased && notice(t.reviews.erased)}
    ${isCalibration && state === "open" && notice(t.reviews.calibrationAbout)}
    <div class="beside review">
      <div class="stack stays">
        ${card({ title: t.recordings.one }, html`${heard}${commenting}`)}
        ${card({}, html`${about}<div class="row help">${closing}</div>`)}
      </div>
      <div class="stack" ref=${judging} tabindex="-1" role="region" aria-label=${t.reviews.score}>
        ${remarks.length > 0 && card({}, html`<ul class="list remarked">${remarks.map(remarkView)}</ul>`)}
        ${decides && state === "disputed" && html`<${Decision} review=${review} reason=${reason} rescore=${rescore} changed=${changed} />`}
        ${draft ? html`<${Scorecard} review=${review} draft=${draft} put=${keep} reason=${reason} scored=${changed} discard=${kept && (() => keep(undefined))} />` : result}
        ${decides && state !== "disputed" && html`<${Decision} review=${review} reason=${reason} rescore=${rescore} changed=${changed} />`}
        ${earlier.length > 0 && card({ title: t.reviews.earlier }, earlier.map(replaced))}
      </div>
    </div>`;
}

/** @param {{ id: string }} props */
export function ReviewPage({ id }) {
  // It is read once. An agent who has scored a task may read its review no longer, so a change's answer takes its place.
  const shown = useCall("Reviews.Show", which(id), { isAudited: true });
  const [latest, setLatest] = useState(/** @type {Review | undefined} */ (undefined));
  const agent = shown.data?.agent;
  return page(
    {
      title: agent ? t.reviews.of(agentName(agent)) : t.reviews.one,
      actions: html`<a class="button" href=${here({ id: "" })}>${t.reviews.all}</a>${toDesk()}`,
      command: command("review show", { "": id }),
    },
    loaded(shown, (first) => {
      const review = latest ? { ...latest, blank: first.blank, recording: first.recording } : first;
      return html`<${Shown} review=${review} changed=${setLatest} />`;
    }),
  );
}

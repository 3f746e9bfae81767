// A reviewer's comments. Each may point at a second of the recording, and at a question.

import { useRef } from "preact/hooks";
import { button, field, input, optionsOf, select } from "../../lib/controls.js";
import { labelOf } from "../../lib/filled.js";
import { duration } from "../../lib/format.js";
import { html } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { FormField, ReviewComment } from "../../../api" */
/** @import { Remote } from "../contacts/recording.js" */
/** @typedef {{ text: string, at: string, field: string }} Typed A comment that is not added yet. */

/** @type {Typed} */
export const NOTHING_TYPED = { text: "", at: "", field: "" };

/** Seconds, or a time as the player shows it. */
const MOMENT = /^\d+(:[0-5]?\d){0,2}$/;

/** @param {Typed} typed */
const hasUnfitMoment = ({ at }) => at.trim() !== "" && !MOMENT.test(at.trim());

/** @param {Typed} typed */
const momentMs = ({ at }) =>
  at.trim() === "" ? undefined : 1_000 * at.split(":").reduce((sum, part) => 60 * sum + Number(part), 0);

/**
 * The comments with the one that is being typed, in the order of the recording.
 * @param {ReviewComment[]} comments
 * @param {Typed} typed
 */
export function withTyped(comments, typed) {
  if (typed.text.trim() === "") return comments;
  if (hasUnfitMoment(typed)) throw new Error(t.reviews.unfitMoment);
  const added = { text: typed.text.trim(), field: typed.field, at_ms: momentMs(typed) };
  const place = (/** @type {ReviewComment} */ { at_ms }) => at_ms ?? Number.MAX_SAFE_INTEGER;
  return [...comments, added].toSorted((one, other) => place(one) - place(other));
}

/**
 * @param {ReviewComment[]} comments
 * @param {FormField[]} fields
 * @param {Remote | undefined} remote Absent if the user cannot hear the recording.
 * @param {(at: number) => void} [remove]
 */
export function commentList(comments, fields, remote, remove) {
  const entry = (/** @type {ReviewComment} */ { text, field: name, at_ms }, /** @type {number} */ at) => {
    const moment = duration(at_ms);
    const jump = (/** @type {number} */ ms) =>
      remote
        ? button(`▶ ${moment}`, () => remote.playFrom(ms), "small", { "aria-label": t.reviews.playFrom(moment) })
        : html`<span class="muted">${moment}</span>`;
    return html`<li class="row nowrap">
      ${at_ms !== undefined && jump(at_ms)}
      <div class="grow">
        <p class="lines">${text}</p>
        ${name && html`<p class="hint">${labelOf(fields.find((one) => one.name === name) ?? { name, label: "" })}</p>`}
      </div>
      ${remove && button("×", () => remove(at), "small", { "aria-label": t.reviews.removeComment(at + 1) })}
    </li>`;
  };
  return (
    comments.length > 0 && html`<ul class="list comments" aria-label=${t.reviews.comments}>${comments.map(entry)}</ul>`
  );
}

/**
 * @typedef {object} Props
 * @property {ReviewComment[]} comments
 * @property {Typed} typed
 * @property {FormField[]} fields
 * @property {number} [lengthMs] Of the recording, if there is one.
 * @property {Remote} [remote]
 * @property {(comments: ReviewComment[], typed: Typed) => void} put
 */

/** @param {Props} props */
export function Commenting({ comments, typed, fields, lengthMs, remote, put }) {
  const own = useRef(/** @type {HTMLElement | null} */ (null));
  const type = (/** @type {Partial<Typed>} */ part) => put(comments, { ...typed, ...part });
  // The comment is about what the reviewer heard when they began to write, and the recording plays on.
  const setText = (/** @type {string} */ text) => {
    const atMs = typed.text === "" && typed.at === "" ? remote?.atMs() : undefined;
    type(atMs === undefined ? { text } : { text, at: duration(atMs) });
  };
  /** @type {(next: ReviewComment[], rest: Typed) => void} */
  const change = (next, rest) => {
    put(next, rest);
    own.current?.querySelector("textarea")?.focus();
  };
  const isPastTheEnd = (momentMs(typed) ?? 0) >= (lengthMs ?? 0) + 1_000;
  const isUnfit = hasUnfitMoment(typed) || isPastTheEnd;
  const add = () => isUnfit || change(withTyped(comments, typed), NOTHING_TYPED);
  const onKeyDown = (/** @type {KeyboardEvent} */ event) =>
    event.key === "Enter" && (event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement) && add();
  const questions = optionsOf(
    fields.map(({ name }) => name),
    t.reviews.wholeCall,
    (name) => fields.find((one) => one.name === name)?.label || name,
  );
  return html`<div class="stack" ref=${own}>
    ${commentList(comments, fields, remote, (at) => change(comments.toSpliced(at, 1), typed))}
    <div class="stack" onKeyDown=${(/** @type {KeyboardEvent} */ event) => void onKeyDown(event)}>
      ${field(t.reviews.comment, input(typed.text, setText, { rows: 2, spellcheck: true }), remote && t.reviews.commentHint)}
      <div class="filters commenting">
        ${
          lengthMs !== undefined &&
          field(
            t.reviews.moment,
            input(typed.at, (at) => type({ at }), { placeholder: "0:00", "aria-invalid": isUnfit }),
          )
        }
        ${field(
          t.reviews.about,
          select(typed.field, (name) => type({ field: name }), questions),
        )}
        ${button(t.reviews.addComment, add, "", { disabled: typed.text.trim() === "" })}
      </div>
      ${isUnfit && html`<p class="problem" role="alert">${isPastTheEnd ? t.reviews.pastTheEnd(duration(lengthMs)) : t.reviews.unfitMoment}</p>`}
    </div>
  </div>`;
}

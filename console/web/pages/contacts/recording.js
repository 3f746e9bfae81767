// One recording: both channels drawn, what happened when, and what an administrator may do with it.

import { useEffect, useRef, useState } from "preact/hooks";
import { call, change, currentNode, failureOf, post } from "../../lib/api.js";
import { action, button, dialogForm, field, input, openDialog, tell } from "../../lib/controls.js";
import { samplesOf, wav } from "../../lib/files.js";
import { dateAndTime, duration, word } from "../../lib/format.js";
import { displayName } from "../../lib/pickers.js";
import { useCall, useReading } from "../../lib/reading.js";
import { tenant } from "../../lib/route.js";
import { may } from "../../lib/session.js";
import { messages } from "../../lib/stream.js";
import { badge, card, facts, html, loaded } from "../../lib/ui.js";
import { t } from "../../texts.js";

/** @import { Explanation, Recording } from "../../../api" */
/** @typedef {{ url: string, said: number[], heard: number[] }} Sound */
/** @typedef {{ id: string, agent: string, tenant: string }} OfReview Who may see a review hears its recording through it. */
/**
 * Lets another part of the page use the player.
 * @typedef {object} Remote
 * @property {() => number | undefined} atMs Where it is; `undefined` before it has played.
 * @property {(ms: number) => void} playFrom
 */

const BARS = 200;
const SAMPLES_PER_MS = 8;
const FETCHED_WITHIN_MS = 300_000;
/** How far a recording's beginning may lie outside the events of its contact. */
const SLACK_MS = 60_000;

/**
 * Fetches the audio, and finds the loudest sample of each channel for each bar.
 * @param {Recording} recording
 * @param {OfReview} [review]
 * @returns {Promise<Sound>}
 */
async function fetchSound({ contact, length_ms }, review) {
  const pieces = [];
  const [said, heard] = [new Array(BARS).fill(0), new Array(BARS).fill(0)];
  let at = 0;
  try {
    const request = review ?? { id: contact, tenant: tenant() };
    const name = review ? "Reviews.Play" : "Recordings.Play";
    const response = await post(currentNode(), name, request, AbortSignal.timeout(FETCHED_WITHIN_MS));
    for await (const { audio } of messages(response)) {
      const piece = samplesOf(audio);
      pieces.push(piece);
      for (const sample of piece) {
        const bar = Math.min(BARS - 1, Math.floor((at * BARS) / (2 * SAMPLES_PER_MS * Math.max(1, length_ms))));
        const peaks = at++ % 2 === 0 ? said : heard;
        peaks[bar] = Math.max(peaks[bar], Math.abs(sample) / 32_768);
      }
    }
  } catch (error) {
    throw failureOf(error);
  }
  return { url: URL.createObjectURL(wav(pieces, 2)), said, heard };
}

/** @returns {Remote} */
export const newRemote = () => ({ atMs: () => undefined, playFrom: () => {} });

/**
 * `moments` are marked in a line of their own.
 * @param {{ recording: Recording, review?: OfReview, remote?: Remote, moments?: number[] }} props
 */
export function Playback({ recording, review, remote, moments = [] }) {
  const [sound, setSound] = useState(/** @type {Sound | null} */ (null));
  const [atMs, setAtMs] = useState(0);
  const audio = useRef(/** @type {HTMLAudioElement | null} */ (null));
  useEffect(() => () => URL.revokeObjectURL(sound?.url ?? ""), [sound]);
  const fetching = useRef(/** @type {Promise<void> | undefined} */ (undefined));
  const load = () => {
    fetching.current ??= fetchSound(recording, review)
      .then(setSound)
      .finally(() => {
        fetching.current = undefined;
      });
    return fetching.current;
  };
  const startMs = useRef(0);
  const start = () => {
    if (audio.current) audio.current.currentTime = startMs.current / 1_000;
  };
  // The button that has fetched the sound is gone, and the player's keys take its place.
  useEffect(() => {
    if (sound && document.activeElement === document.body) audio.current?.focus();
  }, [sound]);
  if (remote) {
    remote.atMs = () => (audio.current ? 1_000 * audio.current.currentTime : undefined);
    remote.playFrom = (ms) => {
      startMs.current = ms;
      start();
      // A pause that interrupts the playing is no failure.
      if (audio.current) audio.current.play().catch(() => {});
      else load().catch((error) => tell(failureOf(error).message, true));
    };
  }
  const share = (/** @type {number} */ ms) => `${(100 * ms) / Math.max(1, recording.length_ms)}%`;
  /** @param {MouseEvent & { currentTarget: Element }} event */
  const seek = ({ clientX, currentTarget }) => {
    const { left, width } = currentTarget.getBoundingClientRect();
    if (audio.current) audio.current.currentTime = (((clientX - left) / width) * recording.length_ms) / 1_000;
  };
  /** @type {(label: string, peaks: number[]) => unknown} */
  const channel = (label, peaks) => {
    // The root makes quiet speech visible beside loud speech.
    const bars = peaks.map((peak, bar) => `M${bar + 0.5} ${-Math.sqrt(peak)}v${2 * Math.sqrt(peak)}`);
    return html`
      <li>
        <span>${label}</span>
        <span class="track wave" onClick=${seek}>
          <svg viewBox="0 -1 ${BARS} 2" preserveAspectRatio="none" role="img" aria-label=${label}><path d=${bars.join("")} /></svg>
          <i style=${{ left: share(atMs) }} />
        </span>
        <span />
      </li>`;
  };
  const names = /** @type {Record<string, string>} */ (t.recordings.marks);
  const mayPlay = may(review ? "Reviews.Play" : "Recordings.Play") && recording.state !== "erased";
  const onTimeUpdate = () => setAtMs(1_000 * (audio.current?.currentTime ?? 0));
  return html`
    <ol class="timeline">
      ${sound && [channel(t.recordings.said, sound.said), channel(t.recordings.heard, sound.heard)]}
      ${recording.marks.map(
        ({ kind, name, from_ms, to_ms }) => html`
        <li>
          <span>${names[kind] ?? kind} <span class="muted">${displayName(kind, name)}</span></span>
          <span class="track" aria-hidden="true"><i class=${kind === "agent" ? "talk" : kind} style=${{ left: share(from_ms), width: share(to_ms - from_ms) }} /></span>
          <span class="number">${duration(to_ms - from_ms)}</span>
        </li>`,
      )}
      ${
        moments.length > 0 &&
        html`<li>
          <span>${t.reviews.comments}</span>
          <span class="track" aria-hidden="true">${moments.map((ms) => html`<i class="gap" style=${{ left: share(Math.min(ms, recording.length_ms)) }} />`)}</span>
          <span class="number">${moments.length}</span>
        </li>`
      }
    </ol>
    ${sound && html`<audio ref=${audio} controls autoplay src=${sound.url} aria-label=${t.recordings.one} onTimeUpdate=${onTimeUpdate} onLoadedMetadata=${start} />`}
    ${!sound && mayPlay && html`<p>${action(t.common.play, load, "primary", { "aria-label": t.common.playThis(t.recordings.one) })}</p>`}`;
}

/** @param {{ id: string }} props */
function Erase({ id }) {
  const [from, setFrom] = useState("");
  const [to, setTo] = useState("");
  const run = async () => {
    const stretch = {
      ...(from === "" ? {} : { from_ms: Math.floor(Number(from) * 1_000) }),
      ...(to === "" ? {} : { to_ms: Math.ceil(Number(to) * 1_000) }),
    };
    const reply = await change("Recordings.Erase", { id, ...stretch, tenant: tenant() });
    return t.recordings.erased([...reply.sites_behind, reply.storage_behind].filter(Boolean));
  };
  const second = { type: "number", min: 0, step: "any" };
  return dialogForm(
    { submit: t.contacts.eraseNow, look: "danger", run },
    html`
      <p>${t.recordings.eraseAbout}</p>
      ${field(t.recordings.fromSecond, input(from, setFrom, second))}
      ${field(t.recordings.toSecond, input(to, setTo, second))}`,
  );
}

/** @param {Recording} recording */
export const recordingState = ({ state, held, short_of_copies }) =>
  html`${badge(word(state), state === "recording" ? "accent" : "")} ${held && badge(t.recordings.held, "")} ${short_of_copies && state === "stored" && badge(t.recordings.short, "warn")}`;

/** @param {Recording} recording */
function recordingCard(recording) {
  const { contact: id, state, held, marks } = recording;
  const hold = () => change("Recordings.Hold", { id, lift: held, tenant: tenant() });
  const erase = () => openDialog(`${t.recordings.erase} ${id}`, html`<${Erase} id=${id} />`);
  const actions =
    may("Recordings.Erase") &&
    state !== "erased" &&
    html`${action(held ? t.recordings.lift : t.recordings.hold, hold, "small")}${!held && button(t.recordings.erase, erase, "small danger")}`;
  // What was fetched before an erasure must not stay in the page.
  const version = JSON.stringify([id, state, marks.filter((mark) => mark.kind === "erased")]);
  return card(
    { title: t.recordings.one, actions },
    html`<div class="stack">
      ${facts([
        [t.common.state, recordingState(recording)],
        [t.recordings.length, duration(recording.length_ms)],
        [t.recordings.told, word(recording.caller_was_told ? "yes" : "no")],
        [t.recordings.copies, recording.storage || recording.sites.join(", ")],
        [t.recordings.keptUntil, recording.expires_utc_ms ? dateAndTime(recording.expires_utc_ms) : ""],
      ])}
      <${Playback} key=${version} recording=${recording} />
    </div>`,
  );
}

/**
 * Shows nothing for a contact that was not recorded.
 * @param {{ id: string }} props
 */
export function RecordingOf({ id }) {
  const shown = useCall("Recordings.Show", { id, tenant: tenant() }, { everyMs: 3_000 });
  return shown.failure?.code === "not_found" || !(shown.data || shown.failure) ? null : loaded(shown, recordingCard);
}

/**
 * Whether a contact has a recording. Its story does not say so, and the browser logs an error for each question about a
 * missing one, so the list of that time is asked first.
 * @param {Explanation} story
 * @param {AbortSignal} signal
 */
async function isRecorded({ contact, story, story_is_cut }, signal) {
  if (!contact) return false;
  if (["on", "paused"].includes(contact.oversight?.recording ?? "")) return true;
  const [first, last] = story_is_cut ? [] : [story[0], story.at(-1)];
  const time = {
    from_utc_ms: first ? first.utc_ms - SLACK_MS : 0,
    to_utc_ms: last && contact.state === "ended" ? last.utc_ms + SLACK_MS : 0,
  };
  const page = await call("Recordings.List", { ...time, tenant: tenant() }, signal);
  if (page.recordings.some((recording) => recording.contact === contact.id)) return true;
  if (page.next_page_token === "" && !page.incomplete) return false;
  try {
    await call("Recordings.Show", { id: contact.id, tenant: tenant() }, signal);
    return true;
  } catch (error) {
    if (failureOf(error).code === "not_found") return false;
    throw error;
  }
}

/** @param {{ story: Explanation }} props */
export function RecordingIfAny({ story }) {
  const { id, state, oversight } = story.contact ?? {};
  const found = useReading([id, state, oversight?.recording], (signal) => isRecorded(story, signal));
  // After a failure, the recording's own card tries again and says what is wrong.
  return (found.data || found.failure) && html`<${RecordingOf} id=${id} />`;
}

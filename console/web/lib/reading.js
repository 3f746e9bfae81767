// Data that a page asks for, with its states: loading, there, old, refused, failed.

import { useEffect, useRef, useState } from "preact/hooks";
import { call, failureOf, isChanging } from "./api.js";
import { Store, usePart } from "./store.js";

/** @import { Calls } from "../../api" */
/** @import { Failure, Request } from "./api.js" */
/**
 * @template T
 * @typedef {object} Reading
 * @property {T} [data] The last answer, perhaps to an earlier question.
 * @property {boolean} isCurrent Whether it answers the present question.
 * @property {number} atMs When it came.
 * @property {Failure} [failure] Why the last try has failed.
 */
/**
 * @typedef {object} Pace
 * @property {number} [everyMs]
 * @property {number} [afterMs]
 * @property {boolean} [isAudited] The audit records each reading, so a change on this page does not repeat it.
 * @property {boolean} [isPreview] It waits while this page makes a change, which it would report as an obstacle to itself.
 */

/** Counts the changes that this page has made. Everything is read again after each. */
export const changes = new Store(0);

/**
 * @template T
 * @param {unknown} question Reading begins again when it changes; `null` reads nothing.
 * @param {(signal: AbortSignal) => Promise<T>} read
 * @param {Pace} [pace]
 * @returns {Reading<T>}
 */
export function useReading(question, read, { everyMs, afterMs = 0, isPreview = false, isAudited = false } = {}) {
  const key = JSON.stringify(question);
  const [state, setState] = useState(
    /** @type {Omit<Reading<T>, "isCurrent"> & { key: string }} */ ({ key: "", atMs: 0 }),
  );
  const latest = useRef({ key, read });
  latest.current = { key, read };
  const changed = usePart(changes, (count) => (isAudited ? 0 : count));
  // A change is a reason to read again.
  useEffect(() => {
    if (key === "null") return;
    const stop = new AbortController();
    const turn = async (isFirst = false) => {
      // The question has changed, but effects are cleaned up only after the next paint.
      const isOutdated = latest.current.key !== key;
      try {
        if (!isOutdated && (isFirst || !document.hidden) && !(isPreview && isChanging())) {
          const data = await latest.current.read(stop.signal);
          if (!stop.signal.aborted) setState({ key, data, atMs: Date.now() });
        }
      } catch (error) {
        if (stop.signal.aborted) return;
        const failure = failureOf(error);
        setState((before) =>
          before.key === key && failure.isOfNode ? { ...before, failure } : { key, atMs: 0, failure },
        );
      }
      if (everyMs && !stop.signal.aborted) timer = setTimeout(turn, everyMs);
    };
    let timer = setTimeout(() => turn(true), afterMs);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [key, everyMs, afterMs, isPreview, changed]);
  return key === "null" ? { isCurrent: false, atMs: 0 } : { ...state, isCurrent: state.key === key };
}

/**
 * The answer to one call.
 * @template {keyof Calls} N
 * @param {N} name
 * @param {Request<N> | null} request
 * @param {Pace} [pace]
 */
export const useCall = (name, request, pace) =>
  useReading(request && [name, request], (signal) => call(name, /** @type {Request<N>} */ (request), signal), pace);

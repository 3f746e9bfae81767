// What was typed and not applied yet. It stays in the tab until it is applied or discarded.

import { useState } from "preact/hooks";
import { tenant } from "./route.js";
import { keepUnsaved, unsaved } from "./session.js";
import { Store } from "./store.js";

/** Counts the drafts that were begun or ended, for lists that mark them. */
export const drafts = new Store(0);

/** @param {string} id */
const keyOf = (id) => `draft ${tenant()} ${id}`;

/** @param {string} id */
export const hasDraft = (id) => "draft" in unsaved(keyOf(id));

/**
 * The component needs a key that changes with the id.
 * @template T
 * @param {string} id
 * @returns {[T | undefined, (draft: T | undefined) => void]}
 */
export function useDraft(id) {
  const [key] = useState(keyOf(id));
  const [draft, setDraft] = useState(() => /** @type {{ draft?: T }} */ (unsaved(key)).draft);
  /** @param {T | undefined} next */
  const keep = (next) => {
    const had = "draft" in unsaved(key);
    keepUnsaved(key, next === undefined ? null : { draft: next });
    setDraft(next);
    if (had !== (next !== undefined)) drafts.set(drafts.value + 1);
  };
  return [draft, keep];
}

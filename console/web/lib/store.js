// Values that several parts of the page follow.

import { useEffect, useState } from "preact/hooks";

/** @template T */
export class Store {
  /** @type {Set<() => void>} */
  followers = new Set();

  /** @param {T} value */
  constructor(value) {
    this.value = value;
  }

  /** @param {T} value */
  set(value) {
    this.value = value;
    for (const follower of [...this.followers]) follower();
  }
}

/**
 * A part of a store's value. The component is drawn again when that part changes.
 * @template T, P
 * @param {Store<T>} store
 * @param {(value: T) => P} part
 */
export function usePart(store, part) {
  const [, redraw] = useState({});
  const shown = part(store.value);
  useEffect(() => {
    const follow = () => {
      if (part(store.value) !== shown) redraw({});
    };
    follow();
    store.followers.add(follow);
    return () => void store.followers.delete(follow);
  });
  return shown;
}

/**
 * @template T
 * @param {Store<T>} store
 */
export const useStore = (store) => usePart(store, (value) => value);

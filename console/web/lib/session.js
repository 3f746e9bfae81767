// Who is signed in. All tabs share the session, and no other site can read it.

import { Store } from "./store.js";

/** @import { Calls, Identity } from "../../api" */
/** @typedef {{ token: string, identity: Identity }} Session */

const KEY = "tandem.session";

/** @returns {Session | null} */
const stored = () => JSON.parse(localStorage.getItem(KEY) ?? "null");

export const session = new Store(stored());

addEventListener("storage", (event) => {
  if (event.key === KEY || event.key === null) session.set(stored());
});

/** @param {Session | null} value */
export function keepSession(value) {
  if (value) localStorage.setItem(KEY, JSON.stringify(value));
  else localStorage.removeItem(KEY);
  session.set(value);
}

/**
 * Whether the user may make a call. The node decides; this only hides what it would refuse.
 * @param {keyof Calls} name
 */
export const may = (name) => session.value?.identity.calls.includes(name) ?? false;

export const seesNumbers = () => session.value?.identity.grant?.rights.includes("caller-numbers") ?? false;

/** The agent as whom the user works; empty for other roles. */
export const ownAgent = () => session.value?.identity.grant?.agent ?? "";

const unsavedKey = (/** @type {string} */ id) => `tandem.unsaved ${session.value?.identity.name} ${id}`;

/**
 * What the user has typed into a form of this tab. It outlives a reload and the end of a session, but not signing out.
 * @param {string} id
 * @returns {object}
 */
export const unsaved = (id) => JSON.parse(sessionStorage.getItem(unsavedKey(id)) ?? "{}");

/**
 * @param {string} id
 * @param {object | null} typed
 */
export const keepUnsaved = (id, typed) =>
  typed ? sessionStorage.setItem(unsavedKey(id), JSON.stringify(typed)) : sessionStorage.removeItem(unsavedKey(id));

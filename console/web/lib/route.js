// The page, its filters and its selection stand in the address, so that every view has a link.

import { Store } from "./store.js";

/** @typedef {Record<string, string>} Query */

function read() {
  const [page = "", ...query] = location.hash.replace(/^#\/?/, "").split("?");
  return { page, query: new URLSearchParams(query.join("?")) };
}

export const route = new Store(read());

addEventListener("hashchange", () => route.set(read()));

/** @param {string} name */
export const asked = (name) => route.value.query.get(name) ?? "";

/** Empty for the user's own tenant, or the default one. */
export const tenant = () => asked("tenant");

/**
 * The address of a page of the same tenant.
 * @param {string} page
 * @param {Query} [query]
 */
export function address(page, query = {}) {
  const given = Object.entries({ tenant: tenant(), ...query }).filter(([, value]) => value !== "");
  return `#/${page}${given.length > 0 ? `?${new URLSearchParams(given)}` : ""}`;
}

/**
 * The address of this page with other values.
 * @param {Query} query
 */
export const here = (query) => address(route.value.page, { ...Object.fromEntries(route.value.query), ...query });

/**
 * Goes to an address without a step in the browser's history.
 * @param {string} to
 */
export function replace(to) {
  history.replaceState(null, "", to);
  route.set(read());
}

/** @param {Query} query */
export const ask = (query) => replace(here(query));

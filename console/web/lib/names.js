// The names that people read. Pages ask while they are drawn, and are drawn again when the node has answered.

import { call } from "./api.js";
import { changes } from "./reading.js";
import { tenant } from "./route.js";
import { may } from "./session.js";
import { Store } from "./store.js";

/** @typedef {"agents" | "queues"} Kind */

const KNOWN_FOR_MS = 60_000;
/** The node's limit for one request. */
const ASKED_MAX = 500;

/** Counts the answers that have changed a name. */
export const displayNames = new Store(0);

/** @type {Map<string, { shown: string, askedMs: number }>} */
const known = new Map();
/** @type {Record<Kind, string[]>} */
const wanted = { agents: [], queues: [] };

/** @type {(kind: Kind, name: string, of?: string) => string} */
const keyOf = (kind, name, of = tenant()) => `${of} ${kind} ${name}`;

export function forgetDisplayNames() {
  known.clear();
}

changes.followers.add(() => {
  for (const entry of known.values()) entry.askedMs = 0;
});

async function ask() {
  const request = {
    tenant: tenant(),
    agents: wanted.agents.splice(0, ASKED_MAX),
    queues: wanted.queues.splice(0, ASKED_MAX),
  };
  if (wanted.agents.length + wanted.queues.length > 0) setTimeout(ask);
  // The page says itself when no node answers. It goes on with the plain names, and asks again later.
  const reply = await call("Desk.DisplayNames", request).catch(() => undefined);
  if (!reply) return;
  for (const kind of /** @type {const} */ (["agents", "queues"])) {
    for (const name of request[kind]) {
      const entry = known.get(keyOf(kind, name, request.tenant));
      const shown = (Object.hasOwn(reply[kind], name) && reply[kind][name]) || name;
      if (!entry || entry.shown === shown) continue;
      entry.shown = shown;
      displayNames.set(displayNames.value + 1);
    }
  }
}

/** @type {(kind: Kind, name: string) => string} */
function shownAs(kind, name) {
  if (!name || !may("Desk.DisplayNames")) return name;
  const entry = known.get(keyOf(kind, name)) ?? { shown: name, askedMs: 0 };
  if (Date.now() - entry.askedMs > KNOWN_FOR_MS) {
    entry.askedMs = Date.now();
    known.set(keyOf(kind, name), entry);
    if (wanted.agents.length + wanted.queues.length === 0) setTimeout(ask);
    wanted[kind].push(name);
  }
  return entry.shown;
}

/** @param {string} name */
export const agentName = (name) => shownAs("agents", name);

/** @param {string} name */
export const queueName = (name) => shownAs("queues", name);

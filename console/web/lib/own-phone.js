// Whether this browser is somebody's phone. The phone itself is loaded only if it is.

import { pause } from "./api.js";
import { tenant } from "./route.js";
import { ownName, session } from "./session.js";
import { Store } from "./store.js";

/** @typedef {{ agent: string, tenant: string }} Whose */

/** A call that the user has begun by a click rings their phone within this time. */
const OWN_CALL_WITHIN_MS = 10_000;
const STARTS_WITHIN_MS = 5_000;
const LOOK_EVERY_MS = 50;

const key = () => `tandem.browser-phone ${session.value?.identity.tenant} ${ownName()}`;
/** @returns {Whose | null} */
const stored = () => (session.value ? JSON.parse(localStorage.getItem(key()) ?? "null") : null);

export const browserPhone = new Store(stored());
const follow = () => JSON.stringify(stored()) !== JSON.stringify(browserPhone.value) && browserPhone.set(stored());
session.followers.add(follow);
addEventListener("storage", follow);

/** @param {string} agent Empty to switch it off. */
export function setBrowserPhone(agent) {
  if (agent) localStorage.setItem(key(), JSON.stringify({ agent, tenant: tenant() }));
  else localStorage.removeItem(key());
  follow();
}

/** Set while the phone runs in this tab. `callForHelp` says whether the number was an emergency number. */
export const running = new Store(/** @type {{ callForHelp: (number: string) => Promise<boolean> } | null} */ (null));

/** The agent at this desk, while they have no phone and this browser could be it. */
export const phoneless = new Store("");

/** The phone of this tab. Whoever dials without any phone gets this one switched on, because they may need help. */
export async function phoneForDialling() {
  if (running.value || !phoneless.value) return running.value;
  setBrowserPhone(phoneless.value);
  for (const untilMs = Date.now() + STARTS_WITHIN_MS; !running.value && Date.now() < untilMs; )
    await pause(LOOK_EVERY_MS);
  return running.value;
}

/** The kinds of calls that ring for each thing that a user can ask for. */
const KINDS = { call: ["own", "supervision"], pickup: ["queue", "colleague"] };

let expected = { kinds: /** @type {string[]} */ ([]), untilMs: 0 };

/**
 * Lets the phone answer by itself when it rings for what the user is about to ask for.
 * @param {keyof typeof KINDS} wish
 */
export function expectOwnCall(wish = "call") {
  expected = { kinds: KINDS[wish], untilMs: Date.now() + OWN_CALL_WITHIN_MS };
}

export function forgetOwnCall() {
  expected.untilMs = 0;
}

/**
 * True once for each such click. Nobody else can open the microphone by placing a call in the agent's name.
 * @param {string} kind Of the call that rings.
 */
export function takeExpectedCall(kind) {
  if (!expected.kinds.includes(kind)) return false;
  const isExpected = Date.now() < expected.untilMs;
  forgetOwnCall();
  return isExpected;
}

/** The call of the lead on the desk. The phone's own stream does not tell it from one that the agent has dialled. */
export const campaignCall = new Store(/** @type {{ contact: string, campaign: string } | null} */ (null));

// An agent's phone in this tab: its stream, its requests, and the lock that keeps other tabs from it.
//
// It chooses its node by itself. The console leaves a node without a majority, and an emergency call needs just that one.

import { currentNode, Failure, failureOf, origins, pause, post } from "../../lib/api.js";
import { running } from "../../lib/own-phone.js";
import { session } from "../../lib/session.js";
import { Store } from "../../lib/store.js";
import { link, messages } from "../../lib/stream.js";
import { Phone } from "../../phone/phone.js";
import { t } from "../../texts.js";

/** @import { Calls } from "../../../api" */
/** @import { Whose } from "../../lib/own-phone.js" */
/** @import { Shown } from "../../phone/phone.js" */

const ANSWER_WITHIN_MS = 3_000;
/** Nodes send something twice a second. */
const SILENT_MS_MAX = 1_500;
const PAUSE_MS = 250;
const REFUSED_PAUSE_MS = 3_000;
/** After a reload, an emergency call waits so long for the first line. */
const LINE_WITHIN_MS = 8_000;

export class AgentsPhone {
  /** Null while another tab of this browser has the phone. */
  shown = new Store(/** @type {Shown | null | undefined} */ (undefined));
  /** Why the node refuses the stream. */
  refusal = new Store("");
  /** @type {Phone | undefined} */
  phone;
  #origin = currentNode().origin;
  #stream = new AbortController();
  #stop = new AbortController();
  #whose;

  /** @param {Whose} whose */
  constructor(whose) {
    this.#whose = whose;
    this.#lock({ ifAvailable: true });
    addEventListener("pagehide", () => this.#end(), { signal: this.#stop.signal });
    // The browser has kept the page for its button Back.
    addEventListener("pageshow", (event) => event.persisted && location.reload(), { signal: this.#stop.signal });
  }

  /** Takes the phone from another tab or another browser. */
  claim() {
    if (this.phone) this.phone.claim();
    else this.#lock({ steal: true });
  }

  stop() {
    this.#stop.abort();
    this.#end();
  }

  /** @param {LockOptions} options */
  async #lock(options) {
    const name = `tandem.phone ${this.#whose.tenant} ${this.#whose.agent}`;
    const hold = async (/** @type {Lock | null} */ lock) => {
      if (lock && !this.#stop.signal.aborted) await this.#run(name, options.steal ?? false);
    };
    // It rejects when another tab steals the lock.
    await navigator.locks.request(name, options, hold).catch(() => this.#end());
    this.shown.set(null);
    // A waiting tab must not take the phone while the other one reloads, so it looks twice.
    for (let free = 0; !this.#stop.signal.aborted && !this.phone; await pause(REFUSED_PAUSE_MS)) {
      const { held = [] } = await navigator.locks.query();
      free = held.some((lock) => lock.name === name) ? 0 : free + 1;
      if (free > 1) return void this.#lock({ ifAvailable: true });
    }
  }

  #end() {
    this.phone?.stop();
    this.phone = undefined;
    this.#stream.abort();
    running.set(null);
  }

  /**
   * @param {string} key
   * @param {boolean} claims
   */
  async #run(key, claims) {
    /** @type {import("../../phone/phone.js").Port} */
    const port = {
      listsLines: true,
      open: (relay, offer) => this.#ask("Lines.Open", { relay, offer }),
      close: (lines) => this.#ask("Lines.Close", { lines }),
      tell: (wish, call, lines) => this.#ask(`Lines.${wish}`, { call, lines }),
    };
    const phone = new Phone(port, key, (shown) => this.shown.set(shown));
    this.phone = phone;
    if (claims) phone.claim();
    this.shown.set(phone.shown);
    running.set({ callForHelp: (number) => this.#callForHelp(phone, number) });
    while (this.phone === phone) {
      const origin = this.#origin;
      const failure = await this.#follow(phone).then(() => failureOf(null), failureOf);
      if (origin !== this.#origin) continue;
      this.refusal.set(failure.isOfNode ? "" : failure.message);
      const all = origins();
      this.#origin = all[(all.indexOf(origin) + 1) % all.length] ?? origin;
      await pause(failure.isOfNode ? PAUSE_MS : REFUSED_PAUSE_MS);
    }
  }

  /** @param {Phone} phone */
  async #follow(phone) {
    if (!session.value) return;
    const stream = new AbortController();
    this.#stream = stream;
    let watchdog = setTimeout(() => stream.abort(), ANSWER_WITHIN_MS);
    try {
      const response = await post({ origin: this.#origin, left: stream }, "Lines.Watch", this.#whose, stream.signal);
      for await (const state of messages(response)) {
        clearTimeout(watchdog);
        watchdog = setTimeout(() => stream.abort(), SILENT_MS_MAX);
        this.refusal.set("");
        phone.update(state);
        // The desk shows the calls of one side of a cut, and the phone must have the same.
        const isEmergency = [phone.shown.talking, phone.shown.ringing].some((call) =>
          ["emergency", "rescuers"].includes(call?.kind ?? ""),
        );
        if (link.value.state === "live" && !isEmergency) this.#moveTo(currentNode().origin, state);
      }
    } finally {
      clearTimeout(watchdog);
      stream.abort();
    }
  }

  /**
   * @param {string} origin
   * @param {import("../../../api").LinesState} [state] Without it, the phone moves in any case.
   */
  #moveTo(origin, state) {
    const isOnOtherSide = !state || state.cut_off || !!state.as_of?.alone !== !!currentNode().isAlone;
    if (origin === this.#origin || !isOnOtherSide) return;
    this.#origin = origin;
    this.#stream.abort();
  }

  /**
   * @template {Exclude<Extract<keyof Calls, `Lines.${string}`>, "Lines.Watch">} N
   * @param {N} name
   * @param {Partial<Calls[N][0]>} request
   * @returns {Promise<Calls[N][1]>}
   */
  async #ask(name, request, origin = this.#origin) {
    const at = { origin, left: new AbortController() };
    const signal = AbortSignal.timeout(ANSWER_WITHIN_MS);
    return (await post(at, name, { ...request, ...this.#whose }, signal, { keepalive: name === "Lines.Close" })).json();
  }

  /**
   * Tries one node after the other, and stays with the one that makes the call.
   * @param {Phone} phone
   * @param {string} number
   */
  async #callForHelp(phone, number) {
    const untilMs = performance.now() + LINE_WITHIN_MS;
    /** Each try at one of these is a failed emergency call in the record. */
    const refusing = new Set();
    for (let tries = 0; ; tries++) {
      const all = [...new Set([this.#origin, ...origins()])];
      const origin = all[tries % all.length] ?? this.#origin;
      try {
        const place = async (/** @type {string[]} */ lines) =>
          (await this.#ask("Lines.CallForHelp", { number, lines }, origin)).call;
        const isMade = (await phone.begin({ kind: "emergency", party: number }, place)) !== "";
        if (isMade) this.#moveTo(origin);
        return isMade;
      } catch (error) {
        const failure = failureOf(error);
        if (!failure.isOfNode && failure.code !== "aborted") throw failure;
        if (failure.isOfNode) refusing.add(origin);
        const hasTriedAll = refusing.size >= all.length || (tries + 1 >= all.length && performance.now() > untilMs);
        if (hasTriedAll) throw new Failure("failed_precondition", t.phone.notPlaced);
        if (failure.code === "aborted") phone.claim();
        await pause(PAUSE_MS);
      }
    }
  }
}

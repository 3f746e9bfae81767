// A phone in the browser. It needs no framework and no page of the console, so the desk and the widget both use it.
//
// It never waits for a request to succeed. Each look compares what the node shows with what the user wants, and asks for
// what is missing, so a request that is lost with its node is made again at the next.

import { Lines } from "./lines.js";
import { chosen, Microphone, OPENS_ONLY_IN_FRONT } from "./microphone.js";
import { ofTab } from "./storage.js";

/** @import { LineCall, LinesState } from "../../api" */
/** @import { Line } from "./line.js" */
/** @import { LinePort } from "./lines.js" */
/** @import { MicrophoneProblem } from "./microphone.js" */
/** @typedef {"Ring" | "Take" | "HangUp"} Wish */
/** @typedef {LinePort & { tell: (wish: Wish, call: string, lines: string[]) => Promise<unknown> }} Port */
/** @typedef {MicrophoneProblem | "noSound" | "notSetUp" | "unreachable" | "reconnecting" | "elsewhere"} Problem */
/**
 * @typedef {object} Shown
 * @property {LineCall} [ringing]
 * @property {LineCall} [talking]
 * @property {boolean} isMuted
 * @property {string[]} relays Where its lines are, the one in use first.
 * @property {Problem} problem
 */

/** A call that moves to its spare line is spoken there after at most this. */
const LOOK_IN_CALL_EVERY_MS = 20;
const ASK_AGAIN_MS = 300;
/** A relay sends all the time, with a gap of 1 s at most. */
const SPOKEN_TO_MS = 300;
const DEAF_AFTER_MS = 2_000;
/** Two relays send at once for a moment when a call is moved in order. If they go on, only one is heard. */
const BOTH_HEARD_MS_MAX = 2_500;
/** Time for the node to show a call that the browser has made, and to end one that it has hung up. */
const SHOWN_WITHIN_MS = 3_000;
/** Longer than a reload takes, so that a waiting browser does not take the phone meanwhile. */
const FREE_FOR_MS = 3_000;

export class Phone {
  /** @type {Shown} */
  shown = { isMuted: false, relays: [], problem: "" };
  /** @type {LinesState | undefined} */
  #state;
  /** The call that the user has answered or made, and when. @type {{ call: LineCall, sinceMs: number } | undefined} */
  #own;
  /** The calls that the user has hung up, each with its time. @type {Map<string, number>} */
  #hungUp = new Map();
  /** Those of them whose owner has said that it knows. @type {Set<string>} */
  #ended = new Set();
  /** When each request may be made next. @type {Map<string, number>} */
  #asked = new Map();
  /** When another browser was last seen to have the phone. */
  #elsewhereMs = -Infinity;
  /** Until then it keeps lines for a call that the user tries to make. */
  #callingUntilMs = 0;
  #isClaiming = false;
  #hasSound = true;
  #isStopped = false;
  #timer = 0;
  #port;
  #key;
  #changed;
  #lines;
  #microphone = new Microphone(() => this.look());

  /**
   * @param {Port} port
   * @param {string} key Under which this tab keeps what must outlast a reload.
   * @param {(shown: Shown) => void} changed
   */
  constructor(port, key, changed) {
    this.#port = port;
    this.#key = key;
    this.#changed = changed;
    this.#lines = new Lines(port, `${key} lines`, () => this.look());
    // These are of the page before a reload. Their call waits for a new line.
    this.#lines.closeNamed(this.#lines.names.slice(-4));
    this.look();
  }

  /** @param {LinesState} state */
  update(state) {
    this.#state = state;
    this.look();
  }

  answer() {
    if (this.shown.ringing && this.#microphone.isAllowed)
      this.#own = { call: this.shown.ringing, sinceMs: performance.now() };
    this.allowSound();
  }

  /** @param {LineCall | undefined} call */
  hangUp(call) {
    if (call) this.#hungUp.set(call.id, performance.now());
    this.look();
  }

  /**
   * Makes a call that needs no ringing. `place` returns its id, or nothing if it has made none.
   * @param {Pick<LineCall, "kind" | "party">} about
   * @param {(lines: string[]) => Promise<string>} place
   */
  async begin(about, place) {
    this.#callingUntilMs = performance.now() + SHOWN_WITHIN_MS;
    const lines = this.#lines.ready.map(({ name }) => name);
    const id = await place(lines);
    const call = { ...about, id, state: "talking", lines: [], contact: "", queue: "", auto_answer: false };
    if (id) this.#own = { call, sinceMs: performance.now() };
    this.allowSound();
    return id;
  }

  /** The call's id is kept, so that a reload unmutes nobody and the next call begins unmuted. @param {boolean} isMuted */
  setMuted(isMuted) {
    ofTab.setItem(`${this.#key} muted`, (isMuted && this.shown.talking?.id) || "");
    this.look();
  }

  /** @param {string} key */
  press(key) {
    if (this.shown.talking) this.#lineOf(this.shown.talking, performance.now())?.press(key);
  }

  /** Takes the phone, and its call, away from another browser. */
  claim() {
    this.#isClaiming = true;
    this.look();
  }

  /** To be called in a click, in which a browser allows sound and asks for the microphone again. */
  allowSound() {
    this.#asked.delete("play");
    this.#hasSound = true;
    this.#microphone.tryAgain();
    this.look();
  }

  /** Whether audio comes now, whatever the nodes show. */
  get isSpokenTo() {
    const lastMs = Math.max(0, ...this.#lines.ready.flatMap((line) => [line.heardMs, line.packetMs]));
    return lastMs > 0 && performance.now() - lastMs < DEAF_AFTER_MS;
  }

  /** Closes its lines. A call waits for the next page. */
  stop() {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#microphone.close();
    this.#lines.drop(...this.#lines.all);
  }

  look() {
    if (this.#isStopped) return this.#microphone.close();
    const nowMs = performance.now();
    for (const line of this.#lines.ready) line.listen(nowMs, SPOKEN_TO_MS);
    const isElsewhere = this.#isElsewhere(nowMs);
    const { ringing, talking } = isElsewhere ? {} : this.#calls(nowMs);
    for (const line of this.#lines.ready) line.namedMs = line.name === talking?.lines[0] ? line.namedMs || nowMs : 0;
    const isMuted = !!talking && ofTab.getItem(`${this.#key} muted`) === talking.id;
    this.#microphone.tend(!!(ringing ?? talking) || OPENS_ONLY_IN_FRONT, nowMs);
    if (this.#microphone.track) this.#microphone.track.enabled = !!(ringing ?? talking) && !isMuted;

    const carrying = talking && this.#lineOf(talking, nowMs);
    // Without a microphone the agent is not to get calls. An emergency call needs its line all the same.
    if (isElsewhere || (!this.#microphone.isAllowed && !talking && nowMs > this.#callingUntilMs))
      this.#lines.drop(...this.#lines.all);
    else if (this.#state)
      this.#lines.tend(this.#state, (line) => line === carrying && !this.#isDeaf(line, nowMs), nowMs);
    this.#connectAudio(talking, nowMs);
    if (ringing && !this.#microphone.problem) this.#ask("Ring", ringing.id, [], nowMs);
    if (talking) this.#keep(talking, nowMs);

    const lines = new Set([...(carrying ? [carrying] : []), ...this.#lines.ready]);
    const problem = isElsewhere ? "elsewhere" : this.#problem(talking, nowMs);
    const shown = { ringing, talking, isMuted, relays: [...lines].map(({ relay }) => relay), problem };
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.look(), (ringing ?? talking) ? LOOK_IN_CALL_EVERY_MS : ASK_AGAIN_MS);
    if (JSON.stringify(shown) === JSON.stringify(this.shown)) return;
    this.shown = shown;
    this.#changed(shown);
  }

  /** Whether the microphone is open, so that an answer would be heard at once. */
  get canSpeak() {
    return !!this.#microphone.track && this.#hasSound;
  }

  /**
   * The browser that has the phone keeps it, until the user claims it in another.
   * @param {number} nowMs
   */
  #isElsewhere(nowMs) {
    const foreign = this.#state?.cut_off
      ? []
      : (this.#state?.lines ?? []).filter((name) => !this.#lines.names.includes(name));
    const hasMoved = this.#state?.calls.some((call) => foreign.includes(call.lines[0] ?? ""));
    if (this.#isClaiming) {
      const isReady = this.#lines.ready.some((line) => line.listedMs > 0);
      if (isReady && this.#isDue("claim", nowMs)) this.#lines.closeNamed(foreign);
      this.#isClaiming = !isReady || foreign.length > 0;
      this.#elsewhereMs = -Infinity;
    } else if (foreign.length > 0 && (hasMoved || !(this.shown.talking && this.isSpokenTo))) {
      // Two that have begun at the same moment both give way, and must not come back at the same moment.
      this.#elsewhereMs = nowMs + Math.random() * FREE_FOR_MS;
    }
    return nowMs - this.#elsewhereMs < FREE_FOR_MS;
  }

  /**
   * The call that rings, and the one that the user is in. An emergency call goes before any other.
   * @param {number} nowMs
   * @returns {Pick<Shown, "ringing" | "talking">}
   */
  #calls(nowMs) {
    const all = this.#state?.calls ?? [];
    for (const [id, sinceMs] of this.#hungUp) {
      const isShown = all.some((call) => call.id === id);
      const isNew = nowMs - sinceMs < SHOWN_WITHIN_MS;
      // An owner that has said so may still be lost before the log has the end.
      if (isNew ? !this.#ended.has(id) : isShown) this.#ask("HangUp", id, [], nowMs);
      else if (!isNew) for (const calls of [this.#hungUp, this.#ended]) calls.delete(id);
    }
    const own = this.#own;
    const calls = all.filter((call) => !this.#hungUp.has(call.id));
    const isEmergency = (/** @type {LineCall} */ call) => ["emergency", "rescuers"].includes(call.kind);
    if (own && !this.#hungUp.has(own.call.id) && calls.every((call) => call.id !== own.call.id)) {
      // A relay goes on with an emergency call that no node knows of any more.
      const isNew =
        own.call.lines.length === 0 && own.call.state === "talking" && nowMs - own.sinceMs < SHOWN_WITHIN_MS;
      if (isNew || (isEmergency(own.call) && this.isSpokenTo)) calls.push(own.call);
    }
    calls.sort((one, other) => Number(isEmergency(other)) - Number(isEmergency(one)));
    const talking = calls.find((call) => call.state !== "ringing" || call.id === own?.call.id);
    this.#own = talking && { call: talking, sinceMs: talking.id === own?.call.id ? own.sinceMs : nowMs };
    return { talking, ringing: calls.find((call) => call.state === "ringing" && call !== talking) };
  }

  /**
   * The line that carries a call. The browser hears of a move before the nodes show it.
   * @param {LineCall} call
   * @param {number} nowMs
   */
  #lineOf(call, nowMs) {
    const { ready } = this.#lines;
    const named = ready.find(({ name }) => name === call.lines[0]);
    const heard = ready.filter((line) => nowMs - line.heardMs < SPOKEN_TO_MS && line.heardMs > 0);
    const newest = heard.sort((one, other) => other.heardSinceMs - one.heardSinceMs)[0];
    return (named && heard.includes(named) ? named : newest) ?? named ?? ready[0];
  }

  /**
   * The node may show a move before the first packet comes, so a spare line's time begins when it is named.
   * @type {(line: Line, nowMs: number) => boolean}
   */
  #isDeaf = ({ heardMs, packetMs, connectedMs, namedMs }, nowMs) =>
    this.#hasSound &&
    nowMs - Math.max(heardMs, packetMs, connectedMs, namedMs, this.#own?.sinceMs ?? nowMs) > DEAF_AFTER_MS;

  /**
   * The browser speaks wherever it is spoken to.
   * @param {LineCall | undefined} call
   * @param {number} nowMs
   */
  #connectAudio(call, nowMs) {
    const [carrying, { ready }] = [call && this.#lineOf(call, nowMs), this.#lines];
    const changedMs = Math.max(...ready.map((line) => line.heardSinceMs));
    for (const line of ready) {
      const isRival = line !== carrying && nowMs - line.heardMs < SPOKEN_TO_MS;
      const isOutvoted = isRival && nowMs - changedMs > BOTH_HEARD_MS_MAX;
      const speaks = !!call && (line === carrying || (isRival && !isOutvoted));
      line.setHeard(!!call && !isOutvoted);
      // A line that closes meanwhile refuses the microphone, and is dropped at the next look.
      line.speak(speaks ? this.#microphone.track : null).catch(() => {});
    }
    if (!call || !this.#isDue("play", nowMs)) return;
    // A new line's sound begins only with its first packet, so a spare one may never answer.
    for (const line of ready)
      line.play(chosen("speaker")).then(
        () => {
          this.#hasSound = true;
        },
        (error) => {
          if (error.name === "NotAllowedError") this.#hasSound = false;
        },
      );
  }

  /**
   * Answers a call, and tells its owner whenever the browser's lines are others than it knows.
   * @param {LineCall} call
   * @param {number} nowMs
   */
  #keep(call, nowMs) {
    const carrying = this.#lineOf(call, nowMs);
    if (!carrying) return;
    // A line that closes meanwhile has nothing to count.
    if (this.#isDue("count", nowMs)) carrying.countPackets().catch(() => {});
    // The way to the relay has failed, which its node cannot notice for seconds.
    if (call.lines[0] === carrying.name && this.#isDeaf(carrying, nowMs)) return this.#lines.drop(carrying);
    const names = [...new Set([carrying, ...this.#lines.ready])].map(({ name }) => name);
    const isKnown = names.length === call.lines.length && names.every((name) => call.lines.includes(name));
    if (call.state !== "talking" || !isKnown) this.#ask("Take", call.id, names, nowMs);
  }

  /**
   * @param {LineCall | undefined} call
   * @param {number} nowMs
   * @returns {Problem}
   */
  #problem(call, nowMs) {
    const { ready, failure } = this.#lines;
    if (this.#microphone.problem) return this.#microphone.problem;
    if (call && !this.#hasSound) return "noSound";
    if (call && ready.every((line) => this.#isDeaf(line, nowMs))) return "reconnecting";
    if (ready.length > 0 || failure === undefined) return "";
    return /** @type {{ code?: string }} */ (failure).code === "failed_precondition" ? "notSetUp" : "unreachable";
  }

  /** @type {(what: string, nowMs: number) => boolean} */
  #isDue = (what, nowMs) => {
    for (const [key, dueMs] of this.#asked) if (dueMs <= nowMs) this.#asked.delete(key);
    if (this.#asked.has(what)) return false;
    this.#asked.set(what, nowMs + ASK_AGAIN_MS);
    return true;
  };

  /** @type {(wish: Wish, call: string, lines: string[], nowMs: number) => void} */
  #ask = (wish, call, lines, nowMs) => {
    if (!this.#isDue(`${wish} ${call} ${lines}`, nowMs)) return;
    const done = () => wish === "HangUp" && this.#hungUp.has(call) && this.#ended.add(call);
    // What fails is asked again at a later look, for as long as the node shows that it is needed.
    this.#port.tell(wish, call, lines).then(done, () => {});
  };
}

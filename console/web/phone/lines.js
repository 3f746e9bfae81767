// Keeps a line and a spare one open, at the relays that the node recommends.

import { Line } from "./line.js";
import { ofTab } from "./storage.js";

/** @import { LineRelay, LinesState, OpenLineReply } from "../../api" */
/**
 * @typedef {object} LinePort
 * @property {(relay: string, offer: string) => Promise<OpenLineReply>} open
 * @property {(lines: string[]) => Promise<unknown>} close
 * @property {boolean} listsLines Whether the state names the lines that the cluster knows. A widget's does not.
 */

/** A line that the nodes have stopped listing is dead. A new one needs longer to appear there. */
const UNLISTED_MS_MAX = 1_000;
const LISTED_WITHIN_MS = 6_000;
const AGAIN_MS = 500;
const AGAIN_MS_MAX = 120_000;
const NAMES_KEPT = 24;

/**
 * The first relay, and the first of another region. A cluster with one region has its spare line at another node.
 * @param {LineRelay[]} relays
 */
function wantedOf([first, ...others]) {
  const spare = others.find(({ region }) => region !== first?.region) ?? others[0];
  return [first, spare].flatMap((relay) => (relay ? [relay.name] : []));
}

export class Lines {
  /** @type {Line[]} */
  all = [];
  /** Why the latest line has not come about; undefined once one has. @type {unknown} */
  failure;
  /** @type {Map<string, { count: number, untilMs: number }>} */
  #failing = new Map();
  /** @type {string[]} */
  #order = [];
  #port;
  #key;
  #changed;

  /**
   * @param {LinePort} port
   * @param {string} key Under which this tab keeps the names of its lines across a reload.
   * @param {() => void} changed
   */
  constructor(port, key, changed) {
    this.#port = port;
    this.#key = key;
    this.#changed = changed;
    /** The lines that this tab has had lately. @type {string[]} */
    this.names = JSON.parse(ofTab.getItem(key) ?? "[]");
  }

  /** The lines that have connected, the best first. One whose connection is in doubt comes last. */
  get ready() {
    const rank = (/** @type {Line} */ { relay }) => (this.#order.includes(relay) ? this.#order.indexOf(relay) : 99);
    const connected = this.all.filter((line) => line.connectedMs > 0);
    return connected.sort((one, other) => Number(other.isUp) - Number(one.isUp) || rank(one) - rank(other));
  }

  /**
   * Opens the lines that are missing, and closes those that are dead or needless.
   * @param {LinesState} state
   * @param {(line: Line) => boolean} isBusy A line that carries a call stays, whatever the nodes say of it.
   * @param {number} nowMs
   */
  tend(state, isBusy, nowMs) {
    this.#order = state.relays.map(({ name }) => name);
    for (const line of this.ready) {
      if (!this.#port.listsLines || state.cut_off || state.lines.includes(line.name)) line.listedMs = nowMs;
      if (isBusy(line) || !(line.isLost(nowMs) || this.#isUnlisted(line, nowMs))) continue;
      if (line.listedMs === 0) this.#fail(line.relay);
      this.drop(line);
    }
    const wanted = wantedOf(state.relays.filter(({ name }) => (this.#failing.get(name)?.untilMs ?? 0) <= nowMs));
    const kept = wanted.map((relay) => this.all.find((line) => line.relay === relay && !this.#isUnlisted(line, nowMs)));
    for (const [at, relay] of wanted.entries()) if (!kept[at]) this.#open(relay, state.turn ? [state.turn] : []);
    if (kept.length === 0 || !kept.every((line) => line?.listedMs)) return;
    for (const line of this.ready) if (!kept.includes(line) && !isBusy(line)) this.drop(line);
  }

  /** @param {Line[]} lines */
  drop(...lines) {
    this.all = this.all.filter((line) => !lines.includes(line));
    for (const line of lines) line.close();
    this.closeNamed(lines.map(({ name }) => name).filter(Boolean));
  }

  /** @param {string[]} names */
  closeNamed(names) {
    // A relay that does not hear of it closes the line 10 s after the browser's last packet.
    if (names.length > 0) this.#port.close(names).catch(() => {});
  }

  /** @type {(line: Line, nowMs: number) => boolean} */
  #isUnlisted = ({ connectedMs, listedMs }, nowMs) =>
    listedMs > 0 ? nowMs - listedMs > UNLISTED_MS_MAX : connectedMs > 0 && nowMs - connectedMs > LISTED_WITHIN_MS;

  /**
   * @param {string} relay
   * @param {RTCIceServer[]} iceServers
   */
  async #open(relay, iceServers) {
    /** @type {Line | undefined} */
    let line;
    try {
      line = new Line(relay, iceServers, this.#changed);
      this.all.push(line);
      await line.open(async (offer) => {
        const reply = await this.#port.open(relay, offer);
        this.names = [...this.names, reply.line].slice(-NAMES_KEPT);
        ofTab.setItem(this.#key, JSON.stringify(this.names));
        return reply;
      });
      this.#failing.delete(relay);
      this.failure = undefined;
    } catch (error) {
      // A line that was dropped meanwhile says nothing about its relay.
      if (line && !this.all.includes(line)) return;
      this.failure = error;
      this.#fail(relay);
      if (line) this.drop(line);
    }
    this.#changed();
  }

  /**
   * A browser without any line keeps trying often.
   * @param {string} relay
   */
  #fail(relay) {
    const count = (this.#failing.get(relay)?.count ?? 0) + 1;
    const waitMs = Math.min(AGAIN_MS * 2 ** Math.min(count, this.ready.length > 0 ? count : 3), AGAIN_MS_MAX);
    this.#failing.set(relay, { count, untilMs: performance.now() + waitMs });
  }
}

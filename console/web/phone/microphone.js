// The chosen microphone and speaker. Where the browser allows it, the microphone is open only while a call rings or talks.

import { ofBrowser } from "./storage.js";

/** @typedef {"microphone" | "speaker"} Device */
/** @typedef {"" | "micDenied" | "micMissing" | "micBusy" | "micMuted"} MicrophoneProblem */

const AGAIN_MS = 2_000;

/** Firefox and Safari open no microphone for a tab behind another, so that tab could take no call. Only Chromium has this field. */
export const OPENS_ONLY_IN_FRONT = !("userAgentData" in navigator);

/** Empty for the system's own choice. @param {Device} device */
export const chosen = (device) => ofBrowser.getItem(`tandem.${device}`) ?? "";

/** @type {(device: Device, id: string) => void} */
export const choose = (device, id) => ofBrowser.setItem(`tandem.${device}`, id);

/** A chosen microphone that is not plugged in gives way to the system's. */
export async function openMicrophone() {
  const open = (/** @type {string} */ exact) =>
    navigator.mediaDevices.getUserMedia({ audio: exact ? { deviceId: { exact } } : true });
  const stream = await open(chosen("microphone")).catch((error) => {
    if (!["OverconstrainedError", "NotFoundError"].includes(error.name)) throw error;
    return open("");
  });
  return /** @type {MediaStreamTrack} */ (stream.getAudioTracks()[0]);
}

/** @type {(error: unknown) => MicrophoneProblem} */
export function problemOf(error) {
  const name = error instanceof Error ? error.name : "";
  if (name === "NotFoundError") return "micMissing";
  return ["NotReadableError", "AbortError"].includes(name) ? "micBusy" : "micDenied";
}

export class Microphone {
  /** @type {MediaStreamTrack | null} */
  track = null;
  /** Whether it has opened at the latest try, so that the user has allowed it. */
  isAllowed = false;
  /** @type {MicrophoneProblem} */
  #failure = "";
  #isOpening = false;
  #notBeforeMs = 0;
  #openedFor = "";
  #changed;

  /** @param {() => void} changed */
  constructor(changed) {
    this.#changed = changed;
  }

  /** @returns {MicrophoneProblem} */
  get problem() {
    return this.#failure || (this.track?.muted ? "micMuted" : "");
  }

  /**
   * Opens or closes it. One that has not worked yet is tried also without a call.
   * @param {boolean} isWanted
   * @param {number} nowMs
   */
  tend(isWanted, nowMs) {
    if (!isWanted || this.track?.readyState === "ended" || this.#openedFor !== chosen("microphone")) this.close();
    const isDue = isWanted || !this.isAllowed || this.#failure !== "";
    if (isDue && !this.track && !this.#isOpening && nowMs >= this.#notBeforeMs) this.#open();
  }

  close() {
    this.track?.stop();
    this.track = null;
  }

  async #open() {
    [this.#isOpening, this.#openedFor] = [true, chosen("microphone")];
    try {
      this.track = await openMicrophone();
      this.track.addEventListener("ended", this.#changed);
      [this.isAllowed, this.#failure] = [true, ""];
    } catch (error) {
      [this.isAllowed, this.#failure] = [false, problemOf(error)];
      // A browser would ask its user again at each try, so a refusal waits for them to ask.
      this.#notBeforeMs = performance.now() + (this.#failure === "micDenied" ? Infinity : AGAIN_MS);
    }
    this.#isOpening = false;
    // The call may be over by now, and this closes it again.
    this.#changed();
  }

  tryAgain() {
    this.#notBeforeMs = 0;
  }
}

// One line: a WebRTC connection to a relay, which stays open between calls.

/** @import { OpenLineReply } from "../../api" */

const CONNECT_WITHIN_MS = 8_000;
const KEY_MS = 120;
/** Firefox says "disconnected" after one lost check, and sends the next within 6 s. */
const DISCONNECTED_MS_MAX = 7_000;

export class Line {
  /** Empty until the relay has answered. */
  name = "";
  /** When it connected; 0 before that. */
  connectedMs = 0;
  /** When its audio last came, and since when it had come without a break. */
  heardMs = 0;
  heardSinceMs = 0;
  /** When a packet was last counted. Those of a held key bring no audio. */
  packetMs = 0;
  /** When a node last listed it. */
  listedMs = 0;
  /** Since when the node has named it as the call's line; 0 while it does not. */
  namedMs = 0;
  #upMs = 0;
  #packets = 0;
  #audio = new Audio();
  #timestamp = -1;
  /** @type {MediaStreamTrack | null} */
  #microphone = null;

  /**
   * @param {string} relay
   * @param {RTCIceServer[]} iceServers
   * @param {() => void} changed
   */
  constructor(relay, iceServers, changed) {
    this.relay = relay;
    this.connection = new RTCPeerConnection({ iceServers });
    const { sender, receiver } = this.connection.addTransceiver("audio");
    this.sender = sender;
    this.receiver = receiver;
    this.#audio.srcObject = new MediaStream([receiver.track]);
    this.connection.addEventListener("connectionstatechange", changed);
    // This comes with a spare line's first packet, also in a hidden tab whose timers are slowed down.
    receiver.track.addEventListener("unmute", changed);
  }

  /**
   * The relay needs none of the browser's addresses, so the offer does not wait for them.
   * @param {(offer: string) => Promise<OpenLineReply>} ask
   */
  async open(ask) {
    await this.connection.setLocalDescription();
    const { line, answer } = await ask(this.connection.localDescription?.sdp ?? "");
    this.name = line;
    await this.connection.setRemoteDescription({ type: "answer", sdp: answer });
    await new Promise((resolve, reject) => {
      setTimeout(() => reject(new Error("no connection")), CONNECT_WITHIN_MS);
      this.connection.addEventListener("connectionstatechange", () => this.isUp && resolve(undefined));
      if (this.isUp) resolve(undefined);
    });
    this.connectedMs = this.#upMs = performance.now();
  }

  get isUp() {
    return this.connection.connectionState === "connected";
  }

  /** @param {number} nowMs */
  isLost(nowMs) {
    const mayComeBack = this.connection.connectionState === "disconnected" && nowMs - this.#upMs < DISCONNECTED_MS_MAX;
    return !this.isUp && !mayComeBack;
  }

  async countPackets() {
    for (const { type, packetsReceived } of (await this.receiver.getStats()).values()) {
      if (type !== "inbound-rtp" || !(packetsReceived > this.#packets)) continue;
      [this.#packets, this.packetMs] = [packetsReceived, performance.now()];
    }
  }

  /**
   * Notes whether it is connected, and whether audio has come since the last look.
   * @param {number} nowMs
   * @param {number} breakMs The silence after which audio counts as new.
   */
  listen(nowMs, breakMs) {
    if (this.isUp) this.#upMs = nowMs;
    const timestamp = this.receiver.getSynchronizationSources()[0]?.rtpTimestamp ?? this.#timestamp;
    if (timestamp === this.#timestamp) return;
    if (nowMs - this.heardMs > breakMs) this.heardSinceMs = nowMs;
    [this.#timestamp, this.heardMs] = [timestamp, nowMs];
  }

  /**
   * Rejects while the browser allows the page no sound.
   * @param {string} speaker Empty for the system's.
   */
  async play(speaker) {
    // A headset that has been unplugged is not found, and the system's speaker takes its place. Safari refuses both
    // outside a click, and the sound must not wait for one.
    if (this.#audio.setSinkId && this.#audio.sinkId !== speaker)
      await this.#audio
        .setSinkId(speaker)
        .catch(() => this.#audio.setSinkId(""))
        .catch(() => {});
    await this.#audio.play();
  }

  /** @param {boolean} isHeard */
  setHeard(isHeard) {
    this.#audio.volume = isHeard ? 1 : 0;
    // An iPhone lets no script set the volume.
    this.#audio.muted = !isHeard;
  }

  /** @param {MediaStreamTrack | null} microphone */
  async speak(microphone) {
    if (microphone === this.#microphone) return;
    this.#microphone = microphone;
    await this.sender.replaceTrack(microphone);
    // Keys that still wait would go to the next caller.
    if (!microphone && this.sender.dtmf?.toneBuffer) this.sender.dtmf.insertDTMF("");
  }

  /** @param {string} key */
  press(key) {
    this.sender.dtmf?.insertDTMF(this.sender.dtmf.toneBuffer + key, KEY_MS);
  }

  close() {
    this.connection.close();
    this.#audio.srcObject = null;
  }
}

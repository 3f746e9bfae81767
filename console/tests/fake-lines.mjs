// The phone's decisions, with a fake clock and fake WebRTC objects. It needs no browser and opens no socket.

import assert from "node:assert/strict";
import { test } from "node:test";

const STEP_MS = 20;
let nowMs = 1_000;
/** In the order in which the phone has made them. */
let [connections, speakers] = [[], []];

/** Like an iPhone's: scripts cannot set its volume, and only a click can choose its device. */
class FakeSpeaker {
  sinkId = "";
  isPlaying = false;
  constructor() {
    speakers.push(this);
  }
  async setSinkId() {
    throw new DOMException("no gesture", "NotAllowedError");
  }
  async play() {
    this.isPlaying = true;
  }
}

class FakeConnection extends EventTarget {
  connectionState = "connected";
  packets = 0;
  /** Packets of keys are not among them. */
  decoded = 0;
  constructor() {
    super();
    connections.push(this);
  }
  addTransceiver() {
    const receiver = {
      track: new EventTarget(),
      getSynchronizationSources: () => (this.decoded > 0 ? [{ rtpTimestamp: this.decoded * 160 }] : []),
      getStats: async () => new Map([["in", { type: "inbound-rtp", packetsReceived: this.packets }]]),
    };
    return { sender: { async replaceTrack() {} }, receiver };
  }
  async setLocalDescription() {}
  async setRemoteDescription() {}
  close() {
    this.connectionState = "closed";
  }
}

const microphone = Object.assign(new EventTarget(), { stop() {} });
const fakes = {
  performance: { now: () => nowMs },
  setTimeout: () => 0,
  navigator: { mediaDevices: { getUserMedia: async () => ({ getAudioTracks: () => [microphone] }) } },
  sessionStorage: { getItem: () => null, setItem() {} },
  localStorage: { getItem: (key) => (key === "tandem.speaker" ? "headset" : null) },
  MediaStream: class {},
  Audio: FakeSpeaker,
  RTCPeerConnection: FakeConnection,
};
for (const [name, value] of Object.entries(fakes)) Object.defineProperty(globalThis, name, { value });
const { Phone } = await import("../web/phone/phone.js");

const audioOn = (connection) => () => {
  connection.packets += 1;
  connection.decoded += 1;
};

/** A phone with a line and a spare one. `pass` lets time pass, and does something at each step. */
async function ready() {
  [connections, speakers] = [[], []];
  const state = { relays: ["lon", "fra"].map((name) => ({ name, region: name })), lines: [], calls: [] };
  const open = async (relay) => {
    const line = `${relay}/${state.lines.length}`;
    // The phone knows a line's name before the node lists it.
    setImmediate(() => state.lines.push(line));
    return { line, answer: "" };
  };
  const phone = new Phone({ listsLines: true, open, async close() {}, async tell() {} }, "phone", () => {});
  const pass = async (ms, each = () => {}) => {
    for (const untilMs = nowMs + ms; nowMs < untilMs; nowMs += STEP_MS) {
      each();
      phone.update(state);
      await new Promise(setImmediate);
    }
  };
  await pass(1_000);
  assert.deepEqual(phone.shown.relays, ["lon", "fra"]);
  const [line, spare] = connections;
  return { phone, state, pass, line, spare };
}

/** The same, 5 s into a call. */
async function talking() {
  const desk = await ready();
  desk.state.calls = [{ id: "call", kind: "queue", state: "talking", lines: [...desk.state.lines] }];
  await desk.pass(5_000, audioOn(desk.line));
  return desk;
}

// Goal: the node may show a move before the spare line's first packet comes. That line then has 2 s like any other.
test("a spare line has time for its first packet", async () => {
  const { state, pass, spare } = await talking();
  await pass(400);
  state.calls[0].lines.shift();
  await pass(1_500);
  assert.equal(spare.connectionState, "connected");
  await pass(1_000);
  assert.equal(spare.connectionState, "closed");
});

// Goal: a line stays while only a held key's packets come, and goes when nothing comes.
test("a held key closes no line", async () => {
  const { phone, pass, line } = await talking();
  await pass(4_000, () => line.packets++);
  assert.deepEqual([line.connectionState, phone.shown.problem, phone.isSpokenTo], ["connected", "", true]);
  await pass(2_500);
  assert.equal(line.connectionState, "closed");
});

// Goal: a call is heard although the browser refuses every choice of a speaker.
test("a refused speaker stops no sound", async () => {
  const { phone } = await talking();
  assert.deepEqual([speakers[0].isPlaying, phone.shown.problem], [true, ""]);
});

// Goal: Firefox calls a line disconnected after one lost check. It stays, as the last choice, until the next check is overdue.
test("a lost check closes no line", async () => {
  const { phone, pass, line, spare } = await ready();
  line.connectionState = "disconnected";
  await pass(6_000);
  assert.deepEqual([line.connectionState, phone.shown.relays], ["disconnected", ["fra", "lon"]]);
  line.connectionState = "connected";
  await pass(2_000);
  assert.deepEqual([connections.length, phone.shown.relays], [2, ["lon", "fra"]]);

  line.connectionState = "disconnected";
  spare.connectionState = "failed";
  await pass(100);
  assert.deepEqual([line.connectionState, spare.connectionState], ["disconnected", "closed"]);
  await pass(7_000);
  assert.equal(line.connectionState, "closed");
});

// Goal: a call that was hung up is silent at once, also where the volume cannot be set.
test("a hang-up mutes the line", async () => {
  const { phone } = await talking();
  assert.equal(speakers[0].muted, false);
  phone.hangUp(phone.shown.talking);
  assert.equal(speakers[0].muted, true);
});

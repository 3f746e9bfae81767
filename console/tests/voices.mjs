// Gives each person a tone as their voice, and tells whose tones they hear.

import { Person, until } from "./browser.mjs";

/** No tone is a multiple of another, or one of a phone's keys. */
export const TONES_HZ = { amy: 1_050, bob: 1_850, caller: 2_250, visitor: 2_450, outsider: 2_750, colleague: 2_950 };

/** Runs in each page. The browser is still asked for its microphone, and the tone takes that one's place. */
function equip({ ownHz, tonesHz }) {
  const [ears, { mediaDevices }] = [new Map(), navigator];
  if (!mediaDevices) return;
  let context;
  const audio = () => {
    context ??= new AudioContext();
    context.resume();
    return context;
  };
  const ask = mediaDevices.getUserMedia.bind(mediaDevices);
  mediaDevices.getUserMedia = async (wish) => {
    for (const track of (await ask(wish)).getTracks()) track.stop();
    const [tone, microphone] = [
      new OscillatorNode(audio(), { frequency: ownHz }),
      audio().createMediaStreamDestination(),
    ];
    tone.connect(new GainNode(audio(), { gain: 0.2 })).connect(microphone);
    tone.start();
    return microphone.stream;
  };
  const { play } = HTMLMediaElement.prototype;
  HTMLMediaElement.prototype.play = function () {
    if (this.srcObject && !ears.has(this)) {
      ears.set(this, new AnalyserNode(audio(), { smoothingTimeConstant: 0 }));
      audio().createMediaStreamSource(this.srcObject).connect(ears.get(this));
    }
    return play.call(this);
  };
  const carries = (hz, [speaker, ear]) => {
    const levelsDb = new Float32Array(ear.frequencyBinCount);
    ear.getFloatFrequencyData(levelsDb);
    const isOn = speaker.srcObject && !speaker.paused && speaker.volume > 0 && !speaker.muted;
    return isOn && levelsDb[Math.round((hz * ear.fftSize) / audio().sampleRate)] > -40;
  };
  globalThis.heard = () => Object.keys(tonesHz).filter((name) => [...ears].some((one) => carries(tonesHz[name], one)));
  globalThis.whenHeard = async (name) => {
    for (const endMs = Date.now() + 90_000; Date.now() < endMs; await new Promise((resume) => setTimeout(resume, 5)))
      if (heard().includes(name)) return Date.now();
    throw new Error(`waited in vain for the voice of ${name}`);
  };

  const connections = [];
  globalThis.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(settings) {
      super(settings);
      connections.push(this);
    }
  };
  /** What the browser itself knows of each connected line. */
  globalThis.lines = () => {
    const describe = async (connection) => {
      const stats = await connection.getStats();
      const find = (holds) => [...stats.values()].find(holds);
      // Firefox marks the pair in use, and Chromium names it.
      const named = find(({ type }) => type === "transport")?.selectedCandidatePairId;
      const own = stats.get(find(({ id, selected }) => selected || id === named).localCandidateId);
      return {
        number: connections.indexOf(connection),
        way: `${own.candidateType} ${own.protocol}`,
        lost: find(({ type }) => type === "inbound-rtp")?.packetsLost,
        isSpeaking: !!connection.getSenders()[0].track,
      };
    };
    return Promise.all(connections.filter(({ connectionState }) => connectionState === "connected").map(describe));
  };
}

export const giveVoice = (context, name) => context.addInitScript(equip, { ownHz: TONES_HZ[name], tonesHz: TONES_HZ });

/** Waits until a page or a frame plays the voices of these people, and no other. */
export function hears(page, ...names) {
  return until(`${page.url()} hears [${names}]`, async () => `${await page.evaluate("heard()")}` === `${names}`);
}

export const relaysOf = async ({ page }) => (await page.locator(".phone").getAttribute("data-relays")).split(" ");

export const hasLines = (agent) =>
  until(`${agent.name} has a line and a spare`, async () => (await relaysOf(agent)).length === 2);

/** An agent signs in, and their browser becomes their phone. */
export async function beginShift(name, options) {
  const agent = Object.assign(await Person.signIn(name, options), { name });
  await giveVoice(agent.page.context(), name);
  await agent.page.reload();
  await agent.press("Start shift");
  await hasLines(agent);
  return agent;
}

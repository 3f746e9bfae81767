// Gives each person a tone as their voice, and tells whose tones they hear.

import { until } from "./browser.mjs";

/** No tone is a multiple of another, or one of a phone's keys. */
const TONES_HZ = { amy: 1_050, bob: 1_850, visitor: 2_450 };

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
    const isOn = speaker.srcObject && !speaker.paused && speaker.volume > 0;
    return isOn && levelsDb[Math.round((hz * ear.fftSize) / audio().sampleRate)] > -40;
  };
  globalThis.heard = () => Object.keys(tonesHz).filter((name) => [...ears].some((one) => carries(tonesHz[name], one)));
}

export const giveVoice = (context, name) => context.addInitScript(equip, { ownHz: TONES_HZ[name], tonesHz: TONES_HZ });

/** Waits until a page or a frame plays the voices of these people, and no other. */
export function hears(page, ...names) {
  return until(`${page.url()} hears [${names}]`, async () => `${await page.evaluate("heard()")}` === `${names}`);
}

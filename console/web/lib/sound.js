// Sounds for what nobody may miss. A browser allows them only after a click or a key, or while the microphone is open.

import { useEffect } from "preact/hooks";

const RING_EVERY_MS = 3_000;
const NOTE_S = 0.18;

/** @type {AudioContext | undefined} */
let context;

export function allowSounds() {
  context ??= new AudioContext();
  context.resume();
}

for (const kind of ["click", "keydown"]) addEventListener(kind, allowSounds, { once: true, capture: true });

export function chime() {
  if (!context) return;
  for (const [at, hz] of [660, 880].entries()) {
    const [tone, loudness] = [new OscillatorNode(context, { frequency: hz }), new GainNode(context, { gain: 0 })];
    const beginsS = context.currentTime + at * NOTE_S;
    loudness.gain.setValueAtTime(0.2, beginsS);
    loudness.gain.exponentialRampToValueAtTime(0.001, beginsS + 3 * NOTE_S);
    tone.connect(loudness).connect(context.destination);
    tone.start(beginsS);
    tone.stop(beginsS + 3 * NOTE_S);
  }
}

/** @param {boolean} rings */
export function useRinging(rings) {
  useEffect(() => {
    if (!rings) return;
    chime();
    const timer = setInterval(chime, RING_EVERY_MS);
    return () => clearInterval(timer);
  }, [rings]);
}

// The choice and the test of microphone and speaker.

import { useEffect, useState } from "preact/hooks";
import { button, closeDialog, field, select } from "../../lib/controls.js";
import { html, notice } from "../../lib/ui.js";
import { choose, chosen, openMicrophone, problemOf } from "../../phone/microphone.js";
import { t } from "../../texts.js";

/** @import { Device, MicrophoneProblem } from "../../phone/microphone.js" */

const LOOK_EVERY_MS = 80;
const TONE_S = 0.8;

/** How loud the chosen microphone is, from 0 to 1. It is open while the dialog is. @param {string} microphone */
function useLevel(microphone) {
  const [level, setLevel] = useState(0);
  const [problem, setProblem] = useState(/** @type {MicrophoneProblem | undefined} */ (undefined));
  useEffect(() => {
    const [context, opening] = [new AudioContext(), openMicrophone()];
    const meter = new AnalyserNode(context);
    const samples = new Float32Array(meter.fftSize);
    opening.then(
      (track) => {
        if (context.state !== "closed") context.createMediaStreamSource(new MediaStream([track])).connect(meter);
        setProblem("");
      },
      (error) => setProblem(problemOf(error)),
    );
    const timer = setInterval(() => {
      meter.getFloatTimeDomainData(samples);
      setLevel(Math.sqrt(Math.max(...samples)));
    }, LOOK_EVERY_MS);
    return () => {
      clearInterval(timer);
      context.close();
      // A failure has been shown.
      opening.then(
        (track) => track.stop(),
        () => {},
      );
    };
  }, [microphone]);
  return { level, problem };
}

async function playTone() {
  const [context, audio] = [new AudioContext(), new Audio()];
  const [tone, out] = [new OscillatorNode(context, { frequency: 440 }), context.createMediaStreamDestination()];
  tone.connect(new GainNode(context, { gain: 0.2 })).connect(out);
  tone.onended = () => context.close();
  audio.srcObject = out.stream;
  await audio.setSinkId?.(chosen("speaker"));
  tone.start();
  tone.stop(context.currentTime + TONE_S);
  await audio.play();
}

export function Devices() {
  const [all, setAll] = useState(/** @type {MediaDeviceInfo[]} */ ([]));
  const [, redraw] = useState({});
  const [isSilent, setSilent] = useState(false);
  const { level, problem } = useLevel(chosen("microphone"));
  // A browser names the devices only once a microphone is open.
  useEffect(() => {
    const list = () => navigator.mediaDevices.enumerateDevices().then(setAll);
    list();
    navigator.mediaDevices.addEventListener("devicechange", list);
    return () => navigator.mediaDevices.removeEventListener("devicechange", list);
  }, [problem]);
  /** @type {(device: Device, kind: MediaDeviceKind) => unknown} */
  const choice = (device, kind) => {
    const own = all.filter((one) => one.kind === kind && one.label && one.deviceId !== "default");
    /** @type {[string, string][]} */
    const options = own.map(({ deviceId, label }) => [deviceId, label]);
    const value = own.some(({ deviceId }) => deviceId === chosen(device)) ? chosen(device) : "";
    return field(
      t.phone[device],
      select(value, (id) => redraw({ now: choose(device, id) }), [["", t.phone.systems], ...options]),
    );
  };
  const test = () =>
    playTone().then(
      () => setSilent(false),
      () => setSilent(true),
    );
  return html`
    ${choice("microphone", "audioinput")}
    ${problem ? notice(t.phone.problems[problem], "warn") : field(t.phone.level, html`<meter value=${level} />`, t.phone.levelHint)}
    ${choice("speaker", "audiooutput")}
    ${isSilent && notice(t.phone.noSpeaker, "warn")}
    <p class="row">${button(t.phone.playTone, test)}${button(t.common.close, closeDialog, "primary")}</p>`;
}

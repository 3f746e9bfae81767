#!/usr/bin/env python3
"""Speaks the texts in this folder, and writes their packed audio and the table in crates/flow."""

import argparse
import hashlib
import io
import json
import subprocess
import wave
from pathlib import Path

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from piper import PiperConfig, PiperVoice, SynthesisConfig
from scipy import ndimage, signal

HERE = Path(__file__).resolve().parent
TABLE = HERE.parent / "crates/flow/src/first_set/table.rs"
VOICES = {"en": "en_US-ljspeech-medium", "de": "espeak-ng", "es": "espeak-ng"}

# The levels are those of `tandem prompt put` (node/src/prompts/polish.rs), in dB of full scale.
RATE = 8000
LOUDNESS_DB = -20
PEAK_DB = -1
# Pieces follow each other within a sentence, so they are cut where they fall below this.
EDGE_DB = -44
FADE = RATE * 5 // 1000
SENTENCE_PAUSE_S = 0.25


def piper(voice):
    """A piper voice, by the path of its model or by its name in rhasspy/piper-voices."""
    if voice.endswith(".onnx"):
        model, config = voice, voice + ".json"
    else:
        locale, speaker, quality = voice.split("-")
        file = f"{locale.split('_')[0]}/{locale}/{speaker}/{quality}/{voice}.onnx"
        model, config = (hf_hub_download("rhasspy/piper-voices", file + end) for end in ("", ".json"))
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = options.inter_op_num_threads = 1
    onnxruntime.set_seed(1)
    loaded = PiperVoice(
        config=PiperConfig.from_dict(json.loads(Path(config).read_text(encoding="utf-8"))),
        session=onnxruntime.InferenceSession(model, options, providers=["CPUExecutionProvider"]),
    )
    rate = loaded.config.sample_rate

    def speak(text):
        # Little variation, so that pieces fit each other. A number by itself is clearest as a slow sentence.
        is_word = len(text.split()) <= 2 and text.islower() and text[-1] != "."
        calm = SynthesisConfig(length_scale=1.3 if is_word else 1.1, noise_scale=0.4, noise_w_scale=0.3)
        mark = "." if is_word else "" if text[-1] in ".?!" else ","
        sentences = loaded.synthesize(text + mark, calm)
        pause = np.zeros(int(SENTENCE_PAUSE_S * rate))
        return np.concatenate([part for it in sentences for part in (it.audio_float_array, pause)]), rate

    return speak


def espeak(language):
    def speak(text):
        command = ["espeak-ng", "-v", language, "-s", "150", "--stdout", text]
        with wave.open(io.BytesIO(subprocess.run(command, check=True, capture_output=True).stdout)) as file:
            return np.frombuffer(file.readframes(file.getnframes()), "<i2") / 32768, file.getframerate()

    return speak


def amplitude(db):
    return 10 ** (db / 20)


def powers(samples, size):
    padded = np.pad(samples, (0, -len(samples) % size))
    return (padded.reshape(-1, size) ** 2).mean(axis=1)


def with_sibilants(samples, rate):
    """An s lies above the telephone's band, and "six" would lose both ends: a softer hiss stands in for it."""
    high = signal.sosfilt(signal.butter(6, RATE / 2, "highpass", fs=rate, output="sos"), samples)
    strength = np.sqrt(ndimage.uniform_filter1d(high**2, rate // 100).clip(0))
    noise = np.random.default_rng(1).standard_normal(len(samples))
    hiss = signal.sosfilt(signal.butter(4, (2800, 3900), "bandpass", fs=rate, output="sos"), noise)
    return samples + strength * hiss / hiss.std() / 4


def polished(samples, rate):
    samples = signal.resample_poly(with_sibilants(samples, rate), RATE, rate, window=("kaiser", 8))
    samples = signal.sosfilt(signal.butter(2, 80, "highpass", fs=RATE, output="sos"), samples)
    power = powers(samples, RATE // 50)
    power = power[power > amplitude(-70) ** 2]
    samples = samples * amplitude(LOUDNESS_DB) / np.sqrt(power[power >= power.mean() / 10].mean())
    allowed = np.minimum(1, amplitude(PEAK_DB) / np.maximum(np.abs(samples), 1e-9))
    samples *= ndimage.uniform_filter1d(ndimage.minimum_filter1d(allowed, 2 * FADE + 1), FADE + 1)
    heard = np.flatnonzero(powers(samples, FADE) > amplitude(EDGE_DB) ** 2)
    samples = samples[max(heard[0] - 2, 0) * FADE : (heard[-1] + 2) * FADE]
    ramp = np.arange(FADE) / FADE
    samples[:FADE] *= ramp
    samples[-FADE:] *= ramp[::-1]
    return samples


def mu_law(samples):
    """ITU-T G.711."""
    biased = np.minimum(np.round(np.abs(samples) * 32768), 32635).astype(int) + 132
    segment = np.floor(np.log2(biased)).astype(int) - 7
    code = (samples < 0) * 128 | segment << 4 | (biased >> (segment + 3)) & 15
    return (255 - code).astype(np.uint8).tobytes()


def texts(language):
    for line in (HERE / f"{language}.txt").read_text(encoding="utf-8").splitlines():
        if line and not line.startswith("#"):
            name, rest = line.split(maxsplit=1)
            text, _, spoken = rest.partition(" | ")
            yield name, text, spoken or text


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for language, voice in VOICES.items():
        hint = "a piper voice's name, the path of its .onnx file, or espeak-ng (default: %(default)s)"
        parser.add_argument(f"--{language}", default=voice, metavar="VOICE", help=hint)
    voices = vars(parser.parse_args())
    rows, packs = [], {}
    for language, voice in voices.items():
        speak = espeak(language) if voice == "espeak-ng" else piper(voice)
        packs[language] = b""
        for name, text, spoken in texts(language):
            audio = mu_law(polished(*speak(spoken)))
            rows.append((name, language, hashlib.sha256(audio).hexdigest()[:32], len(packs[language]), len(audio), text))
            packs[language] += audio
    for language, pack in packs.items():
        (HERE / f"{language}.ulaw").write_bytes(pack)
    placeholders = [language for language, voice in voices.items() if voice == "espeak-ng"]
    lines = [
        "// Written by prompts/make.py.",
        "",
        "use super::{Included, row};",
        "",
        f"pub(super) const PLACEHOLDERS: &[&str] = &{json.dumps(placeholders)};",
        "",
        "pub(super) static ALL: &[Included] = &[",
        *(
            f'    row("{name}", "{language}", 0x{id}, {start}, {size}, {json.dumps(text, ensure_ascii=False)}),'
            for name, language, id, start, size, text in sorted(rows)
        ),
        "];",
    ]
    TABLE.write_text("\n".join(lines) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()

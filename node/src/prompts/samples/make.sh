#!/bin/sh
# Makes the files of the decoders' tests: 300 ms of 440 Hz on the left, then 300 ms of 1,000 Hz on the right.
# Needs python3, flac, lame and vorbis-tools.
set -e
cd "$(dirname "$0")"
python3 - <<'END'
import math, struct, wave
with wave.open("tones.wav", "wb") as file:
    file.setparams((2, 2, 22050, 0, "NONE", ""))
    for at in range(13230):
        tone = round(2000 * math.sin(math.tau * (440 if at < 6615 else 1000) * at / 22050))
        file.writeframes(struct.pack("<hh", *((tone, 0) if at < 6615 else (0, tone))))
END
flac --silent --force --no-padding --best tones.wav
lame --quiet -b 64 --add-id3v2 --tt tones tones.wav tones.mp3
oggenc --quiet --serial 1 tones.wav
rm tones.wav

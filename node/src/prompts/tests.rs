//! Files in, prompts out; and the audio of the first set.

use std::{f32::consts::TAU, io::Cursor};

use tandem_cluster::prompt::sound_id;
use tandem_flow::first_set::ALL;
use tandem_rtp::g711::Codec;

use super::*;

const LOUDNESS_DB: f32 = -20.0;

fn loudness_db(samples: &[f32]) -> Option<f32> {
    tandem_rtp::polish::loudness(samples).map(|power| 10.0 * power.log10())
}

const FLAC: &[u8] = include_bytes!("samples/tones.flac");
const MP3: &[u8] = include_bytes!("samples/tones.mp3");
const OGG: &[u8] = include_bytes!("samples/tones.ogg");

fn tone(rate: u32, hz: u32, ms: u32, amplitude: f32) -> Vec<f32> {
    let turns = |at: u32| (u64::from(at) * u64::from(hz) % u64::from(rate)) as f32 / rate as f32;
    (0..rate * ms / 1_000).map(|at| amplitude * (TAU * turns(at)).sin()).collect()
}

/// A WAV file with a chunk of odd size before its format. With two tags it is extensible.
fn file(tags: &[u16], sample_bytes: u16, channels: u16, rate: u32, data: &[u8]) -> Vec<u8> {
    let (low, high) = (rate as u16, (rate >> 16) as u16);
    let mut words =
        vec![tags[0], channels, low, high, 0, 0, sample_bytes * channels, sample_bytes * 8];
    if let Some(inner) = tags.get(1) {
        words.extend([22, sample_bytes * 8, 0, 0, *inner, 0, 0, 0, 0, 0, 0, 0]);
    }
    let format: Vec<u8> = words.into_iter().flat_map(u16::to_le_bytes).collect();
    let size = |chunk: &[u8]| u32::try_from(chunk.len()).unwrap().to_le_bytes();
    let head: &[u8] = b"RIFF\0\0\0\0WAVELIST\x01\0\0\0x\0fmt ";
    [head, &size(&format), &format, b"data", &size(data), data].concat()
}

fn floats(rate: u32, samples: &[f32]) -> Vec<u8> {
    file(&[3], 4, 1, rate, &samples.iter().flat_map(|it| it.to_le_bytes()).collect::<Vec<_>>())
}

fn linear(audio: &[u8]) -> Vec<f32> {
    audio.iter().map(|byte| f32::from(Codec::Pcmu.decode(*byte)) / 32_768.0).collect()
}

fn heard(file: &[u8]) -> Vec<f32> {
    linear(&decode(Cursor::new(file)).unwrap().0)
}

/// How much of the power is at this frequency.
fn share(samples: &[f32], hz: u32) -> f32 {
    let along = |wave: fn(f32) -> f32| -> f32 {
        let phase = |at: u32| TAU * (at * hz % RATE) as f32 / RATE as f32;
        (0..).zip(samples).map(|(at, sample)| sample * wave(phase(at))).sum()
    };
    let power: f32 = samples.iter().map(|sample| sample * sample).sum();
    2.0 * (along(f32::sin).powi(2) + along(f32::cos).powi(2)) / samples.len() as f32 / power
}

fn assert_two_tones(what: &str, samples: &[f32]) {
    // An MP3 decoder drops the last frame if other bytes follow it.
    assert!((4_600..5_200).contains(&samples.len()), "{what}: {} samples", samples.len());
    let shares = (share(&samples[400..2_000], 440), share(&samples[2_800..4_400], 1_000));
    assert!(shares.0 > 0.99 && shares.1 > 0.99, "{what}: {shares:?}");
    assert!((loudness_db(samples).unwrap() - LOUDNESS_DB).abs() < 0.5, "{what}");
}

// Goal: every kind of sample in a WAV file, at any rate and level, gives the same two tones at the same loudness.
#[test]
fn wav_files() {
    type Write = fn(f32) -> Vec<u8>;
    let kinds: [(&[u16], u32, f32, Write); 9] = [
        (&[1], 11_025, 0.9, |it| vec![(it * 127.0 + 128.0).round() as u8]),
        (&[1], 44_100, 0.01, |it| ((it * 32_767.0) as i16).to_le_bytes().into()),
        (&[1], 48_000, 0.5, |it| ((it * 2e9) as i32).to_le_bytes()[1..].into()),
        (&[0xfffe, 1], 96_000, 0.5, |it| ((it * 2e9) as i32).to_le_bytes().into()),
        (&[3], 6_000, 30_000.0, |it| it.to_le_bytes().into()),
        (&[0xfffe, 3], 12_340, 0.5, |it| it.to_le_bytes().into()),
        (&[3], 16_000, 0.5, |it| f64::from(it).to_le_bytes().into()),
        (&[6], 8_000, 0.5, |it| vec![Codec::Pcma.encode((it * 32_767.0) as i16)]),
        (&[7], 8_000, 0.5, |it| vec![Codec::Pcmu.encode((it * 32_767.0) as i16)]),
    ];
    for ((tags, rate, level, write), channels) in kinds.into_iter().zip([1, 2].into_iter().cycle())
    {
        let tones = [tone(rate, 440, 300, level), tone(rate, 1_000, 300, level)].concat();
        let data: Vec<u8> =
            tones.iter().flat_map(|it| write(*it).repeat(channels.into())).collect();
        let file = file(tags, write(0.0).len() as u16, channels, rate, &data);
        assert_two_tones(&format!("{tags:?} at {rate}"), &heard(&file));
    }
}

// Goal: files of the usual encoders are read with both channels, and so are our own WAV files, also from a pipe.
#[test]
fn other_formats() {
    let own = wav(&decode(Cursor::new(FLAC)).unwrap().0);
    let piped = [&own[..40], &[0xff; 4], &own[44..]].concat();
    let tagged = [b"ID3\x03\0\0\0\0\0\x02\0\0", FLAC, b"TAG"].concat();
    for (what, file) in [
        ("flac", FLAC),
        ("tagged flac", &tagged),
        ("mp3", MP3),
        ("mp3 before other bytes", &[MP3, &[0; 300]].concat()),
        ("ogg", OGG),
        ("own", &own),
        ("piped", &piped),
    ] {
        assert_two_tones(what, &heard(file));
    }
}

// Goal: the files of a PBX, a phone's recorder and a messenger give the same two tones, whatever their names hold.
#[test]
fn files_that_people_have() {
    let folder = tempfile::tempdir().unwrap();
    let source = folder.path().join("tones.flac");
    std::fs::write(&source, FLAC).unwrap();
    for (name, options) in [
        ("a.ULAW", "-ar 8000 -f mulaw"),
        ("a.alaw", "-ar 8000 -f alaw"),
        ("a.sln", "-ar 8000 -f s16le"),
        ("a.sln16", "-ar 16000 -f s16le"),
        ("wav.ulaw", "-f wav"),
        ("a.gsm", "-ar 8000 -f gsm"),
        ("a.g722", "-ar 16000 -f g722"),
        ("gsm.wav", "-ar 8000 -c:a libgsm_ms"),
        ("adpcm.wav", "-ar 8000 -c:a adpcm_ima_wav"),
        ("memo 10:15.m4a", "-c:a aac"),
        ("-a.ogg", "-c:a libopus"),
    ] {
        let file = folder.path().join(name);
        let mut ffmpeg = std::process::Command::new("ffmpeg");
        ffmpeg.args(["-v", "error", "-i"]).arg(&source).args(["-ac", "1"]).args(options.split(' '));
        assert!(ffmpeg.arg(&file).status().unwrap().success() && has_audio_ending(&file), "{name}");
        let samples = linear(&decode_file(&file).unwrap().0);
        let shares = (share(&samples[400..2_000], 440), share(&samples[2_800..4_400], 1_000));
        assert!(shares.0 > 0.9 && shares.1 > 0.9 && samples.len() < 5_400, "{name}: {shares:?}");
    }
    for (name, content, words) in [
        ("cut.m4a", b"\0\0\0\x20ftypM4A ".to_vec(), "ffmpeg cannot read it as M4A"),
        ("long.ulaw", vec![0x70; 4_800_001], "more than 10 minutes"),
        ("a.raw", vec![0x70; 8_000], ".ulaw"),
    ] {
        std::fs::write(folder.path().join(name), content).unwrap();
        let said = decode_file(&folder.path().join(name)).expect_err(name).to_string();
        assert!(said.contains(words), "{name}: {said}");
    }
}

// Goal: resampling keeps the telephone's band, and nothing from above it folds back in.
#[test]
fn resampling_is_clean() {
    let level_db = |hz| {
        let samples = formats::read(Cursor::new(floats(44_100, &tone(44_100, hz, 200, 1.0))));
        loudness_db(&samples.unwrap()[320..1_280]).map_or(-70.0, |db| db + 3.0)
    };
    for hz in [300, 1_000, 3_400] {
        assert!(level_db(hz).abs() < 0.5, "{hz} Hz: {}", level_db(hz));
    }
    for hz in [4_100, 5_000, 9_000, 15_000] {
        assert!(level_db(hz) < -65.0, "{hz} Hz: {}", level_db(hz));
    }
}

// Goal: a very short word between long silences, on an offset, comes out trimmed, centred and as loud as others.
#[test]
fn silence_and_offset_go() {
    let word = [vec![0.0; 16_000], tone(16_000, 500, 100, 0.02), vec![0.0; 32_000]].concat();
    let samples = heard(&floats(16_000, &word.iter().map(|it| it + 0.3).collect::<Vec<_>>()));
    assert!((800..1_300).contains(&samples.len()), "{}", samples.len());
    assert!((samples.iter().sum::<f32>() / samples.len() as f32).abs() < 0.002);
    assert!((loudness_db(&samples).unwrap() - LOUDNESS_DB).abs() < 1.0);
}

// Goal: audio that is cut in mid-wave begins and ends at zero, and one crack neither clips nor makes the rest quiet.
#[test]
fn nothing_clicks_or_clips() {
    let mut cut = tone(RATE, 500, 2_000, 0.02)[4..15_990].to_vec();
    cut[8_000] = 0.25;
    let samples = heard(&floats(RATE, &cut));
    let peak = |samples: &[f32]| samples.iter().fold(0.0, |peak: f32, it| peak.max(it.abs()));
    assert!(peak(&samples[..3]) < 0.02 && peak(&samples[samples.len() - 3..]) < 0.02);
    assert!((0.8..0.92).contains(&peak(&samples)), "{}", peak(&samples));
    assert!((loudness_db(&samples[..7_000]).unwrap() - LOUDNESS_DB).abs() < 0.5);
}

// Goal: each file that gives no prompt is refused with its own reason.
#[test]
fn refusals() {
    let good = floats(RATE, &tone(RATE, 440, 300, 0.5));
    let cut = |file: &[u8]| file[..file.len() * 9 / 10].to_vec();
    let mut flipped = FLAC.to_vec();
    flipped[FLAC.len() - 1] ^= 1;
    for (file, words) in [
        (vec![], "is empty"),
        (floats(RATE, &[]), "is empty"),
        (b"Welcome to our hotline".repeat(99), "is no WAV"),
        (b"\0\0\0\x20ftypM4A ".to_vec(), "M4A"),
        (b"ID3\x03\0\0\0\0\0\x02\0\0\xff\xf1\x50\x80".to_vec(), "is AAC"),
        (b"\x30\x26\xb2\x75\x8e\x66".to_vec(), "WMA"),
        ([&OGG[..28], b"OpusHead"].concat(), "Opus"),
        (file(&[0x31], 65, 1, RATE, &[0; 65]), "GSM"),
        (file(&[1], 2, 0, RATE, &[0; 8]), "damaged"),
        (floats(0, &[0.5]), "0 Hz"),
        (floats(RATE, &[0.5, f32::NAN]), "damaged"),
        (flipped, "damaged"),
        (MP3.repeat(2), "several recordings"),
        (floats(44_100, &[0.25; 9_000]), "only silence"),
        (floats(RATE, &tone(RATE, 440, 300, 0.000_5)), "only silence"),
        (file(&[1], 1, 1, 1_000, &vec![0; 600_001]), "more than 10 minutes"),
        (good[..30].to_vec(), "ends before"),
        (cut(&good), "ends before"),
        (cut(FLAC), "ends before"),
        (cut(OGG), "ends before"),
        (MP3[..MP3.len() / 2].to_vec(), "ends before"),
    ] {
        let said = decode(Cursor::new(&file)).expect_err(words).to_string();
        assert!(said.contains(words), "{words} ({} bytes): {said}", file.len());
    }
}

// Goal: the table, the texts and the packed audio are of one run of the script.
#[test]
fn the_first_set_is_whole() {
    let texts = [
        ("en", include_str!("../../../prompts/en.txt")),
        ("de", include_str!("../../../prompts/de.txt")),
        ("es", include_str!("../../../prompts/es.txt")),
    ];
    let mut written = Vec::new();
    for (language, text) in texts {
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        for (name, text) in lines.filter_map(|line| line.split_once(' ')) {
            written.push((name, language, text.split('|').next().unwrap().trim()));
        }
    }
    written.sort_unstable();
    assert_eq!(written, ALL.iter().map(|it| (it.name, it.language, it.text)).collect::<Vec<_>>());
    for prompt in ALL {
        let samples = audio(&Machine::default(), prompt.id).unwrap();
        assert_eq!(sound_id(&samples), prompt.id, "{prompt:?}");
    }
}

// Goal: the first set is as loud as prompts from files, and any two of its pieces join with at most 60 ms of silence.
#[test]
fn the_first_set_joins_well() {
    for prompt in ALL {
        let samples = linear(first_set::audio(prompt.id).unwrap());
        let loudness = loudness_db(&samples).unwrap();
        assert!((loudness - LOUDNESS_DB).abs() < 1.5, "{prompt:?}: {loudness}");
        let is_heard = |sample: &f32| sample.abs() > 0.005;
        let ends = [samples.iter().position(is_heard), samples.iter().rev().position(is_heard)];
        assert!(ends.iter().all(|silent| silent.unwrap() <= 30 * 8), "{prompt:?}: {ends:?}");
    }
}

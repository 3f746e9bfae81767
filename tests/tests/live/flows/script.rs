//! A center with prompts, flows and a program to ask, and phones that know the prompts.

use std::{fs, path::Path};

use serde_json::Value;
use tandem_chaos::center::AgentSetup;
use tandem_phone::{
    AnswerPolicy, AudioConfig, CallerConfig, KnownPrompt, Phone, Server, WorldOptions,
    media::{noise, wav_samples},
    sip::RtpCodec,
};

use super::program::Program;
use crate::{
    configuration::json,
    support::{Center, Lab},
};

/// Samples a second, channels and bytes of a sample, for the prompts' files in turn.
const FORMS: [(u32, u16, u16); 4] = [(44_100, 2, 2), (48_000, 1, 3), (16_000, 1, 2), (8_000, 2, 4)];

/// What a test's callers may hear. `de/NAME` is a German prompt.
pub(super) struct Script<'a> {
    /// Name and length in ms of the prompts to be made.
    pub(super) own: &'a [(&'a str, u32)],
    /// Names of the first set, with spaces between.
    pub(super) first_set: &'a str,
    /// A configuration file, in which `PROGRAM` stands for the program's URL.
    pub(super) configuration: &'a str,
}

impl Script<'_> {
    /// Founds a prepared cluster. The center has one trunk for each kind of keys, in the order of `Keys`.
    pub(super) async fn open(self, lab: Lab) -> (Center, Program) {
        let program = Program::start(&lab);
        let lab = lab.found().await;
        put_prompts(&lab, self.own);
        let names = self.own.iter().map(|(name, _)| *name);
        let names = names.chain(self.first_set.split_whitespace());
        let prompts = names.map(|name| fetch(&lab, name)).collect();
        let file = lab.file("center.toml");
        fs::write(&file, self.configuration.replace("PROGRAM", &program.url())).unwrap();
        json(&lab, &[0], &["config", "apply", file.to_str().unwrap(), "--yes"]);

        let options = WorldOptions { prompts, ..WorldOptions::default() };
        let mut center = Center::open_with(lab, options).await;
        center.trunks.clear();
        for (host, codec) in [(11, RtpCodec::Pcmu), (12, RtpCodec::Pcma)] {
            let audio = AudioConfig { codecs: vec![codec], ..AudioConfig::default() };
            let nodes = vec![Server::udp(center.lab.cluster.sip(0))];
            let config = CallerConfig::new("trunk", center.lab.address(9, host, 5060), nodes);
            let trunk = center.world.caller(CallerConfig { audio, ..config }).await.unwrap();
            center.trunks.push(trunk);
        }
        (center, program)
    }
}

/// The phone of the only agent, who is at the first site and not logged in yet.
pub(super) async fn only_agent(center: &mut Center, name: &str, queue: &str) -> Phone {
    let queues = vec![queue.to_owned()];
    let agent = AgentSetup { name: name.to_owned(), site: 0, skills: Vec::new(), queues };
    center.staff(&[], &[agent], &AnswerPolicy::answer_after(100)).await;
    center.phone(name).clone()
}

/// The messages that wait in this queue: their contacts, and their audio.
pub(super) fn messages(center: &Center, queue: &str) -> Vec<(String, Vec<i16>)> {
    let file = center.lab.file("message.wav");
    let contacts = center.tandem(&["contact", "list"]);
    let messages = contacts["contacts"].as_array().unwrap().iter();
    let fetch = |contact: &Value| {
        assert_eq!(contact["channel"], "task", "{contact}");
        let id = contact["id"].as_str().unwrap();
        let said = center.text(&["contact", "voicemail", id, "--to", file.to_str().unwrap()]);
        assert!(said.contains("from +441632960"), "{said}");
        (id.to_owned(), read_wav(&file))
    };
    messages.filter(|contact| contact["queue"] == queue).map(fetch).collect()
}

pub(super) fn read_wav(file: &Path) -> Vec<i16> {
    wav_samples(&fs::read(file).unwrap()).expect("a WAV file of 8 kHz, mono, 16 bit")
}

fn put_prompts(lab: &Lab, own: &[(&str, u32)]) {
    let dir = lab.file("prompts");
    for ((seed, (name, length_ms)), form) in (1_000..).zip(own).zip(FORMS.iter().cycle()) {
        let (language, name) = name.split_once('/').unwrap_or(("any", name));
        fs::create_dir_all(dir.join(language)).unwrap();
        let file = dir.join(language).join(format!("{name}.wav"));
        fs::write(file, noise_file(seed, *length_ms, *form)).unwrap();
    }
    for folder in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let (path, language) = (folder.path(), folder.file_name());
        let (path, language) = (path.to_str().unwrap(), language.to_str().unwrap());
        json(lab, &[0], &["prompt", "put", path, "--language", language]);
    }
}

fn noise_file(seed: u16, length_ms: u32, (rate, channels, bytes): (u32, u16, u16)) -> Vec<u8> {
    let mut data = Vec::new();
    for sample in noise(seed, 0).take((rate * length_ms / 1_000) as usize) {
        let wide = (i32::from(sample) << 16).to_le_bytes();
        (0..channels).for_each(|_| data.extend(&wide[4 - usize::from(bytes)..]));
    }
    let (size, block) = (u32::try_from(data.len()).unwrap(), channels * bytes);
    let parts: [&[u8]; 12] = [
        b"RIFF",
        &(size + 36).to_le_bytes(),
        b"WAVEfmt \x10\0\0\0",
        &1_u16.to_le_bytes(),
        &channels.to_le_bytes(),
        &rate.to_le_bytes(),
        &(rate * u32::from(block)).to_le_bytes(),
        &block.to_le_bytes(),
        &(8 * bytes).to_le_bytes(),
        b"data",
        &size.to_le_bytes(),
        &data,
    ];
    parts.concat()
}

fn fetch(lab: &Lab, name: &str) -> KnownPrompt {
    let (language, bare) = name.split_once('/').unwrap_or(("en", name));
    let file = lab.file("prompt.wav");
    json(
        lab,
        &[0],
        &["prompt", "play", bare, "--language", language, "--to", file.to_str().unwrap()],
    );
    KnownPrompt { name: name.to_owned(), samples: read_wav(&file) }
}

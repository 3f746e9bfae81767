//! A center with prompts, flows and a program to ask, and phones that know the prompts.

use std::{cell::Cell, fs, net::SocketAddr, path::Path};

use serde_json::Value;
use tandem_chaos::center::{self, AgentSetup};
use tandem_phone::{
    AnswerPolicy, AudioConfig, CallPlan, Caller, CallerConfig, KnownPrompt, Phone, SentAudio,
    Server, World, WorldOptions,
    media::{noise, wav_samples},
    sip::RtpCodec,
};

use super::{
    program::Program,
    visitor::{Keys, Visitor},
};
use crate::{
    configuration::json,
    support::{Lab, PATIENCE_MS},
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

pub(super) struct Stage {
    pub(super) lab: Lab,
    pub(super) world: World,
    pub(super) program: Program,
    /// One for each kind of [`Keys`].
    trunks: [Caller; 2],
    visitors: Cell<u16>,
}

impl Stage {
    /// Founds a prepared cluster.
    pub(super) async fn open(mut lab: Lab, script: Script<'_>) -> Self {
        let program = Program::start(&lab);
        lab.cluster.found().await.unwrap();
        let dir = lab.cluster.plan().dir.clone();
        put_prompts(&lab, script.own);
        let names = script.own.iter().map(|(name, _)| *name);
        let names = names.chain(script.first_set.split_whitespace());
        let prompts = names.map(|name| fetch(&lab, name)).collect();
        let file = dir.join("center.toml");
        fs::write(&file, script.configuration.replace("PROGRAM", &program.url())).unwrap();
        json(&lab, &[0], &["config", "apply", file.to_str().unwrap(), "--yes"]);

        let world =
            World::start(WorldOptions { prompts, ..WorldOptions::default() }).await.unwrap();
        let trunk = async |host, codec| {
            let audio = AudioConfig { codecs: vec![codec], ..AudioConfig::default() };
            let nodes = vec![Server::udp(lab.cluster.sip(0))];
            let config = CallerConfig::new("trunk", carrier(&lab, host), nodes);
            world.caller(CallerConfig { audio, ..config }).await.unwrap()
        };
        let trunks = [trunk(1, RtpCodec::Pcmu).await, trunk(2, RtpCodec::Pcma).await];
        Self { lab, world, program, trunks, visitors: Cell::new(0) }
    }

    pub(super) async fn close(self) {
        self.world.stop(5_000).await.unwrap();
        self.lab.end();
    }

    /// Runs a command that must succeed.
    pub(super) fn tandem(&self, words: &[&str]) -> Value {
        json(&self.lab, &self.lab.cluster.running().collect::<Vec<_>>(), words)
    }

    /// The same, for its text.
    pub(super) fn text(&self, words: &[&str]) -> String {
        let output = self.lab.tandem(&self.lab.cluster.running().collect::<Vec<_>>(), words);
        assert!(output.status.success(), "{words:?}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// The phone of an agent at the first site, who is not logged in yet.
    pub(super) async fn agent(&self, name: &str, queue: &str) -> Phone {
        let (name, queues) = (name.to_owned(), vec![queue.to_owned()]);
        let agents = [AgentSetup { name, site: 0, skills: Vec::new(), queues }];
        let (cluster, policy) = (&self.lab.cluster, AnswerPolicy::answer_after(100));
        center::configure(cluster, &[], &agents).await.unwrap();
        center::phones(cluster, &self.world, &agents, &policy).await.unwrap().remove(0)
    }

    /// A silent caller from a number of their own, who is answered at this site.
    pub(super) async fn call(&self, called: &str, site: usize, keys: Keys) -> Visitor {
        let number = format!("+441632960{:03}", self.visitors.replace(self.visitors.get() + 1));
        self.call_from(&number, called, site, keys).await
    }

    pub(super) async fn call_from(
        &self,
        number: &str,
        called: &str,
        site: usize,
        keys: Keys,
    ) -> Visitor {
        let plan = CallPlan {
            sent: Some(SentAudio::Silence),
            nodes: Some(vec![Server::udp(self.lab.cluster.sip(site))]),
            ..CallPlan::to(called).from(number)
        };
        let call = self.trunks[keys as usize].call(plan).await.unwrap();
        call.wait_established(PATIENCE_MS).await.unwrap();
        Visitor::new(call, number, keys)
    }

    /// The messages that wait in this queue: their contacts, and their audio.
    pub(super) fn messages(&self, queue: &str) -> Vec<(String, Vec<i16>)> {
        let file = self.lab.cluster.plan().dir.join("message.wav");
        let contacts = self.tandem(&["contact", "list"]);
        let messages = contacts["contacts"].as_array().unwrap().iter();
        let fetch = |contact: &Value| {
            assert_eq!(contact["channel"], "task", "{contact}");
            let id = contact["id"].as_str().unwrap();
            let said = self.text(&["contact", "voicemail", id, "--to", file.to_str().unwrap()]);
            assert!(said.contains("from +441632960"), "{said}");
            (id.to_owned(), read_wav(&file))
        };
        messages.filter(|contact| contact["queue"] == queue).map(fetch).collect()
    }
}

/// An address from which the nodes take calls.
pub(super) fn carrier(lab: &Lab, host: u8) -> SocketAddr {
    let [a, b, _, _] = lab.cluster.plan().sites[0].address.octets();
    SocketAddr::from(([a, b, 9, host], 5060))
}

pub(super) fn read_wav(file: &Path) -> Vec<i16> {
    wav_samples(&fs::read(file).unwrap()).expect("a WAV file of 8 kHz, mono, 16 bit")
}

fn put_prompts(lab: &Lab, own: &[(&str, u32)]) {
    let dir = lab.cluster.plan().dir.join("prompts");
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
    let file = lab.cluster.plan().dir.join("prompt.wav");
    json(
        lab,
        &[0],
        &["prompt", "play", bare, "--language", language, "--to", file.to_str().unwrap()],
    );
    KnownPrompt { name: name.to_owned(), samples: read_wav(&file) }
}

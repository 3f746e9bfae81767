//! A caller who listens, types and speaks.

use std::cell::Cell;

use tandem_phone::{
    Call, CallPlan, CallReport, EndCause, Heard, HeardPrompt, RunTime, SentAudio,
    media::{correlation, noise},
};

use crate::support::{Center, PATIENCE_MS};

/// The prompt that plays in place of the tune.
pub(super) const MUSIC: &str = "music";
const PACKET: usize = 160;

/// How a caller's keys come. The two also differ in their law.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Keys {
    /// RFC 4733, and μ-law.
    Events,
    /// SIP INFO, and A-law.
    Info,
}

pub(super) struct Visitor {
    pub(super) call: Call,
    pub(super) number: String,
    keys: Keys,
    /// So many of the prompts that they heard are dealt with.
    passed: Cell<usize>,
}

impl Visitor {
    /// A silent caller from a number of their own, who is answered at this site.
    pub(super) async fn calls(center: &Center, called: &str, site: usize, keys: Keys) -> Self {
        let number = format!("+441632960{:03}", center.people.replace(center.people.get() + 1));
        Self::calls_from(center, &number, called, site, keys).await
    }

    pub(super) async fn calls_from(
        center: &Center,
        number: &str,
        called: &str,
        site: usize,
        keys: Keys,
    ) -> Self {
        let plan = CallPlan { sent: Some(SentAudio::Silence), ..CallPlan::to(called).from(number) };
        let call = center.dial(keys as usize, center.lab.cluster.sip(site), plan).await;
        call.wait_established(PATIENCE_MS).await.unwrap();
        Self { call, number: number.to_owned(), keys, passed: Cell::new(0) }
    }

    pub(super) async fn types(&self, keys: &str) {
        match self.keys {
            Keys::Events => self.call.send_digits(keys).await.unwrap(),
            Keys::Info => self.call.send_digits_by_info(keys).await.unwrap(),
        }
    }

    pub(super) async fn report(&self) -> CallReport {
        self.call.report().await.unwrap()
    }

    pub(super) async fn until(&self, what: &str, fits: impl Fn(&CallReport) -> bool) -> CallReport {
        match self.call.wait_for(PATIENCE_MS, what, fits).await {
            Ok(report) => report,
            Err(_) => {
                let report = self.report().await;
                panic!("waited in vain for {what} ({:?}), after: {}", report.end, story(&report))
            }
        }
    }

    async fn next(&self, name: &str, fits: fn(&HeardPrompt) -> bool) -> HeardPrompt {
        let find = |report: &CallReport| {
            let mut heard = report.media.prompts.iter().enumerate().skip(self.passed.get());
            heard.find(|(_, it)| it.name == name && fits(it)).map(|(at, it)| (at, it.clone()))
        };
        let (at, heard) = find(&self.until(name, |report| find(report).is_some()).await).unwrap();
        self.passed.set(at + 1);
        heard
    }

    /// Waits until this prompt begins anew.
    pub(super) async fn hears(&self, name: &str) -> HeardPrompt {
        self.next(name, |_| true).await
    }

    /// The same, until its end.
    pub(super) async fn hears_out(&self, name: &str) -> HeardPrompt {
        self.next(name, |it| it.has_end).await
    }

    /// Waits for the beep and the silence behind this prompt, and begins to speak.
    pub(super) async fn speaks_after(&self, name: &str, seed: u16) {
        let since = self.hears_out(name).await.to_us;
        let has_beeped = |report: &CallReport| {
            let spans = report.media.heard.iter().filter(|span| span.from_us > since);
            let mut behind = spans.skip_while(|span| !matches!(span.heard, Heard::Tone { .. }));
            behind.any(|span| span.heard == Heard::Silence && span.packets >= 5)
        };
        self.until("a beep", has_beeped).await;
        self.call.send_audio(SentAudio::Noise { seed }).await.unwrap();
    }

    /// Lets so much more of their audio go out.
    pub(super) async fn goes_on_for(&self, ms: u64) {
        let packets = self.report().await.media.sent_packets + ms / 20;
        self.until("packets to be sent", |report| report.media.sent_packets >= packets).await;
    }

    /// Waits until Tandem hangs up; returns what they heard.
    pub(super) async fn is_hung_up_on(&self) -> String {
        let report = self.until("the end", |report| report.end.is_some()).await;
        assert!(matches!(report.end, Some(EndCause::HungUpThere { .. })), "{:?}", report.end);
        story(&report)
    }

    /// Returns what they heard.
    pub(super) async fn hangs_up(&self) -> String {
        self.call.hang_up().await.unwrap();
        story(&self.call.wait_ended(PATIENCE_MS).await.unwrap())
    }

    /// The time between two moments, without what the phones slept through while no packet came.
    pub(super) async fn honest_ms(&self, from: RunTime, to: RunTime) -> u64 {
        let gaps = self.report().await.media.gaps;
        let within =
            gaps.iter().filter(|it| it.start_us < to && it.start_us.plus_us(it.length_us) > from);
        to.us_since(from).saturating_sub(within.map(|it| it.own_stall_us).sum()) / 1_000
    }
}

/// The prompts that were heard, with `~` where a beginning or an end is missing. Music begins and ends anywhere.
pub(super) fn story(report: &CallReport) -> String {
    let word = |it: &HeardPrompt| {
        let mark = |is_there| if is_there || it.name == MUSIC { "" } else { "~" };
        format!("{}{}{}", mark(it.has_beginning), it.name, mark(it.has_end))
    };
    let mut words: Vec<String> = report.media.prompts.iter().map(word).collect();
    words.dedup_by(|one, other| one == other && one == MUSIC);
    words.join(" ")
}

/// For how many ms from its beginning a recording holds what a caller spoke, packet after packet.
pub(super) fn spoken_ms(recording: &[i16], seed: u16) -> u64 {
    let is_same = |one: &[i16], other: &[i16]| correlation(one, other) > 0.99;
    let spoken: Vec<i16> = noise(seed, 0).take(recording.len()).collect();
    let start = recording.windows(32).position(|window| is_same(window, &spoken));
    let packets = recording[start.unwrap_or(recording.len())..].chunks_exact(PACKET);
    // Who is held up by a busy machine leaves silence, and then goes on.
    let packets = packets.filter(|packet| packet.iter().any(|sample| sample.abs() > 16));
    20 * packets.zip(spoken.chunks(PACKET)).take_while(|(a, b)| is_same(a, b)).count() as u64
}

//! People, and what they hear.

use std::{
    cell::{Cell, RefCell},
    fmt,
    time::Duration,
};

use tandem_phone::{Background, Call, CallState, Heard, Mix, Phone, PhoneError, RunTime, World};

use crate::support::{PATIENCE_MS, until};

/// What somebody hears counts once all packets of this time agree.
const STEADY_MS: u64 = 300;
/// Of the 15 packets in that time.
const STEADY_PACKETS_MIN: usize = 10;
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A caller, an agent, or somebody outside.
pub(super) struct Person {
    /// Also the user of their phone.
    pub(super) name: String,
    pub(super) voice_hz: u16,
    world: World,
    phone: Option<Phone>,
    placed: RefCell<Vec<Call>>,
    /// The voices that the last step let them hear.
    allowed_hz: RefCell<Vec<u16>>,
    /// What they heard before this moment has been checked.
    checked: Cell<RunTime>,
}

/// What somebody should hear.
#[derive(Clone, Copy)]
pub(super) enum Hears<'a> {
    /// These voices and nothing else.
    Only(&'a [&'a Person]),
    Music,
    /// No voice: silence, a signal or music, if they have a call.
    Nobody,
    /// Their phone neither rings nor has a call.
    NoCall,
    /// Any sound: for measuring silence while what they hear changes.
    Anything,
}

impl Hears<'_> {
    fn voices_hz(self) -> Vec<u16> {
        let Self::Only(people) = self else { return Vec::new() };
        let mut voices: Vec<u16> = people.iter().map(|person| person.voice_hz).collect();
        voices.sort_unstable();
        voices
    }

    fn fits(self, mix: &Mix) -> bool {
        let has_sound = mix.background == Background::Sound;
        match self {
            Self::Only(_) => mix.voices_hz == self.voices_hz() && !has_sound,
            Self::Music => mix.voices_hz.is_empty() && has_sound,
            Self::Nobody | Self::NoCall => mix.voices_hz.is_empty(),
            Self::Anything => !mix.voices_hz.is_empty() || has_sound,
        }
    }
}

impl fmt::Display for Hears<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Only(people) => {
                let names: Vec<String> = people.iter().map(ToString::to_string).collect();
                write!(f, "hear {}", names.join(" and "))
            }
            Self::Music => f.write_str("hear music"),
            Self::Nobody => f.write_str("hear nobody"),
            Self::NoCall => f.write_str("have no call"),
            Self::Anything => f.write_str("hear anything"),
        }
    }
}

impl fmt::Display for Person {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({} Hz)", self.name, self.voice_hz)
    }
}

impl Person {
    pub(super) fn new(world: &World, name: &str, voice_hz: u16, phone: Option<Phone>) -> Self {
        Self {
            name: name.to_owned(),
            voice_hz,
            world: world.clone(),
            phone,
            placed: RefCell::default(),
            allowed_hz: RefCell::default(),
            checked: Cell::new(world.now()),
        }
    }

    pub(super) fn phone(&self) -> &Phone {
        self.phone.as_ref().expect("callers have no phone in the center")
    }

    /// Notes a call that they have placed, and waits for its answer.
    pub(super) async fn places(&self, call: Call) -> Call {
        self.placed.borrow_mut().push(call.clone());
        call.wait_established(PATIENCE_MS).await.unwrap();
        call
    }

    /// Their calls that ring or stand; those that they placed come last.
    pub(super) async fn calls(&self) -> Vec<Call> {
        let mut calls = match &self.phone {
            Some(phone) => phone.calls().await.unwrap(),
            None => Vec::new(),
        };
        calls.extend(self.placed.borrow().iter().cloned());
        calls.retain(|call| !matches!(call.state(), CallState::Ending | CallState::Ended));
        calls
    }

    /// Their only call.
    pub(super) async fn call(&self) -> Call {
        let mut calls = self.calls().await;
        assert_eq!(calls.len(), 1, "calls of {self}");
        calls.remove(0)
    }

    pub(super) async fn ringing(&self) -> Option<Call> {
        self.calls().await.into_iter().find(|call| call.state() == CallState::Ringing)
    }

    /// Waits until their phone rings.
    pub(super) async fn rings(&self) -> Call {
        let what = format!("the phone of {self} rings");
        until(&what, async || self.ringing().await).await
    }

    pub(super) async fn answers(&self) -> Call {
        let call = self.rings().await;
        call.answer().await.unwrap();
        call.wait_established(PATIENCE_MS).await.unwrap();
        call
    }

    pub(super) async fn hangs_up(&self) {
        for call in self.calls().await {
            call.hang_up().await.unwrap();
            call.wait_ended(PATIENCE_MS).await.unwrap();
        }
    }

    /// The packets of each call since then.
    async fn heard_since(&self, since: RunTime) -> Vec<(Call, Vec<Mix>)> {
        let mut heard = Vec::new();
        for call in self.calls().await {
            match call.mixes_since(since).await {
                Ok(mixes) => heard.push((call, mixes)),
                Err(PhoneError::CallEnded) => {}
                Err(error) => panic!("{error}"),
            }
        }
        heard
    }

    /// What they heard since the last look, if a single packet had a voice that neither the last step
    /// nor this one allows.
    pub(super) async fn overheard(&self, wanted: Hears<'_>) -> Option<String> {
        let allowed = [wanted.voices_hz(), self.allowed_hz.borrow().clone()].concat();
        let since = self.checked.replace(self.world.now());
        let stranger = |mix: &Mix| mix.voices_hz.iter().any(|hz| !allowed.contains(hz));
        let heard = self.heard_since(since).await;
        heard.iter().find(|(_, mixes)| mixes.iter().any(stranger)).map(|(_, mixes)| story(mixes))
    }

    /// Whether it has been so for a while.
    pub(super) async fn steadily(&self, wanted: Hears<'_>) -> bool {
        let since = RunTime::from_us(self.world.now().as_us().saturating_sub(STEADY_MS * 1_000));
        let heard = self.heard_since(since).await;
        let fit = |mixes: &[Mix]| mixes.iter().all(|mix| wanted.fits(mix));
        let mut steady =
            heard.iter().filter(|(_, mixes)| mixes.len() >= STEADY_PACKETS_MIN && fit(mixes));
        match wanted {
            Hears::NoCall => heard.is_empty(),
            Hears::Nobody => heard.iter().all(|(_, mixes)| fit(mixes)),
            Hears::Only(_) | Hears::Anything => steady.next().is_some(),
            Hears::Music => {
                let Some((call, _)) = steady.next() else { return false };
                // A signal is a single tone.
                let spans = call.report().await.unwrap().media.heard;
                spans.last().is_some_and(|span| span.heard == Heard::Other)
            }
        }
    }

    /// The longest time since then without a packet that has all that they should hear.
    pub(super) async fn silence_ms(&self, since: RunTime, wanted: Hears<'_>) -> u64 {
        let now = self.world.now();
        let heard = self.heard_since(since).await;
        let mixes = heard.iter().flat_map(|(_, mixes)| mixes).filter(|mix| wanted.fits(mix));
        let mut times: Vec<RunTime> = mixes.map(|mix| mix.at_us).chain([since, now]).collect();
        times.sort_unstable();
        times.windows(2).map(|pair| pair[1].ms_since(pair[0])).max().unwrap()
    }

    async fn describe(&self, since: RunTime, wanted: Hears<'_>) -> String {
        let calls = self.heard_since(since).await;
        let call =
            |(call, mixes): &(Call, Vec<Mix>)| format!(" {:?}:{}", call.state(), story(mixes));
        let calls: String = calls.iter().map(call).collect();
        format!("\n  {self} should {wanted}; calls:{calls}")
    }
}

/// The last runs of equal packets.
fn story(mixes: &[Mix]) -> String {
    let same = |a: &Mix, b: &Mix| a.voices_hz == b.voices_hz && a.background == b.background;
    let runs: Vec<&[Mix]> = mixes.chunk_by(same).collect();
    let tell = |run: &&[Mix]| {
        let Mix { at_us, voices_hz, background } = &run[0];
        format!(" [{} x {voices_hz:?} {background:?} from {} ms]", run.len(), at_us.as_us() / 1_000)
    };
    runs[runs.len().saturating_sub(8)..].iter().map(tell).collect()
}

/// Waits until everybody hears at once what they should. Nobody may have heard, since the step
/// before, a voice that neither step gives them.
pub(super) async fn hear(step: &str, people: &[(&Person, Hears<'_>)]) {
    let world = &people[0].0.world;
    let began = world.now();
    tokio::time::sleep(Duration::from_millis(STEADY_MS)).await;
    loop {
        let mut steady = true;
        for (person, wanted) in people {
            if let Some(story) = person.overheard(*wanted).await {
                panic!("{step}: {person} should {wanted}, and overheard somebody:{story}");
            }
            steady &= person.steadily(*wanted).await;
        }
        if steady {
            break;
        }
        if world.now().ms_since(began) > PATIENCE_MS {
            let mut told = String::new();
            for (person, wanted) in people {
                told += &person.describe(began, *wanted).await;
            }
            panic!("{step}: waited in vain{told}");
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    for (person, wanted) in people {
        person.allowed_hz.replace(wanted.voices_hz());
    }
}

/// These two hear each other, and the others have no call.
pub(super) async fn talk(step: &str, one: &Person, other: &Person, gone: &[&Person]) {
    let (to_one, to_other) = ([other], [one]);
    let mut people = vec![(one, Hears::Only(&to_one)), (other, Hears::Only(&to_other))];
    people.extend(gone.iter().map(|person| (*person, Hears::NoCall)));
    hear(step, &people).await;
}

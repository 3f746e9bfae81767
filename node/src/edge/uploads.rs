//! Sounds on their way to one relay, and the requests that wait for them. Other legs' requests pass.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use bytes::Bytes;
use tandem_callcontrol::io::{MediaOperation, SessionSpec, Source};
use tandem_cluster::ids::LegId;
use tandem_flow::play::{Piece, SoundId, Then};
use tandem_proto::relay::v1 as wire;
use tandem_rtp::limits::FRAME_MS;
use tokio::time::Instant;
use tonic::{Status, transport::Channel};

use crate::rpc::relay_client::RelayClient;

/// How long a leg waits for its sounds. Then it goes on without them; they still arrive for the next one.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// How often one request may wait: a relay that restarts meanwhile loses what it was given.
const WAITS_MAX: u8 = 2;
/// Samples in one call.
const PART_BYTES: usize = 512 * 1024;
/// How long one part may take.
const PART_WITHIN: Duration = Duration::from_secs(10);

/// A request to a relay; `T` names it in the reply.
#[derive(Debug)]
pub(super) struct Job<T> {
    pub(super) ticket: T,
    pub(super) what: MediaOperation,
    /// How often it has waited for sounds.
    pub(super) waits: u8,
}

/// The legs that wait for sounds.
#[derive(Debug)]
pub(super) struct Held<T> {
    legs: BTreeMap<LegId, Waiting<T>>,
    uploading: BTreeSet<SoundId>,
}

#[derive(Debug)]
struct Waiting<T> {
    /// The first needs the sounds; the others came later.
    jobs: Vec<Job<T>>,
    missing: BTreeSet<SoundId>,
    until: Instant,
}

/// How an upload ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Upload {
    Done,
    Failed,
}

impl<T> Job<T> {
    pub(super) fn leg(&self) -> LegId {
        match &self.what {
            MediaOperation::Put(spec) => spec.leg,
            MediaOperation::Remove { leg, .. } => *leg,
        }
    }
}

pub(super) const fn may_wait(waits: u8) -> bool {
    waits < WAITS_MAX
}

impl<T> Held<T> {
    pub(super) const fn new() -> Self {
        Self { legs: BTreeMap::new(), uploading: BTreeSet::new() }
    }

    /// Holds a request of a leg that does not wait yet. Returns the sounds whose upload is to begin.
    pub(super) fn hold(
        &mut self,
        now: Instant,
        job: Job<T>,
        missing: BTreeSet<SoundId>,
    ) -> Vec<SoundId> {
        let new = missing.iter().copied().filter(|id| self.uploading.insert(*id)).collect();
        let (leg, job) = (job.leg(), Job { waits: job.waits + 1, ..job });
        self.legs.insert(leg, Waiting { jobs: vec![job], missing, until: now + WAIT_MAX });
        new
    }

    /// Returns the request, unless it has to wait behind an earlier one of its leg.
    pub(super) fn let_pass(&mut self, job: Job<T>) -> Option<Job<T>> {
        let Some(waiting) = self.legs.get_mut(&job.leg()) else { return Some(job) };
        waiting.jobs.push(job);
        None
    }

    pub(super) fn upload_ended(&mut self, id: SoundId, upload: Upload) {
        self.uploading.remove(&id);
        for waiting in self.legs.values_mut() {
            if waiting.missing.remove(&id) && upload == Upload::Failed {
                waiting.leave_out(id);
            }
        }
    }

    /// Lets the next request for any sound begin its upload anew.
    pub(super) fn forget_uploads(&mut self) {
        self.uploading.clear();
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.legs.values().map(|waiting| waiting.until).min()
    }

    /// The requests that wait no longer, those of each leg in their order.
    pub(super) fn release(&mut self, now: Instant) -> Vec<Job<T>> {
        let is_over = |_: &LegId, it: &mut Waiting<T>| it.missing.is_empty() || it.until <= now;
        let mut jobs = Vec::new();
        for (leg, mut waiting) in self.legs.extract_if(.., is_over) {
            for sound in std::mem::take(&mut waiting.missing) {
                tracing::warn!(%leg, %sound, "a sound reaches the relay too slowly, and is left out for this caller");
                waiting.leave_out(sound);
            }
            jobs.append(&mut waiting.jobs);
        }
        jobs
    }
}

impl<T> Waiting<T> {
    fn leave_out(&mut self, id: SoundId) {
        if let Some(Job { what: MediaOperation::Put(spec), .. }) = self.jobs.first_mut() {
            leave_out(spec, id);
        }
    }
}

fn leave_out(spec: &mut SessionSpec, id: SoundId) {
    let Source::Play(play) = &mut spec.source else { return };
    for piece in play.pieces.iter_mut().filter(|piece| **piece == Piece::Sound(id)) {
        // Not removed: a playing without pieces reports no end, and the caller's flow waits for it.
        *piece = Piece::Pause { ms: FRAME_MS };
    }
    if let Then::Music(list) = &mut play.then {
        list.retain(|sound| *sound != id);
        if list.is_empty() {
            play.then = Then::Tune;
        }
    }
}

/// Gives a relay a sound, from where its copy ends: other nodes may be sending it too.
pub(super) async fn upload(channel: Channel, id: SoundId, samples: Bytes) -> Result<(), Status> {
    let length = u32::try_from(samples.len()).map_err(|_| Status::out_of_range("too long"))?;
    let mut client = RelayClient::new(channel);
    let mut offset = 0;
    // Enough to begin once more, for a relay that restarts.
    for _ in 0..=2 * samples.len().div_ceil(PART_BYTES) {
        let from = offset as usize;
        let part = wire::PutSoundRequest {
            id: Bytes::copy_from_slice(&id.0),
            length,
            offset,
            samples: samples.slice(from..samples.len().min(from + PART_BYTES)),
        };
        let reply = tokio::time::timeout(PART_WITHIN, client.put_sound(part)).await;
        let late = |_| Status::deadline_exceeded("the relay did not answer in time");
        offset = reply.map_err(late)??.into_inner().length;
        if offset >= length {
            return Ok(());
        }
    }
    Err(Status::aborted("the relay does not keep the parts"))
}

#[cfg(test)]
mod tests {
    use tandem_cluster::ids::{LegEpoch, Ordinal};
    use tandem_flow::play::{Play, Start};

    use super::*;
    use crate::edge::convert::tests::spec;

    const WORD: SoundId = SoundId([1; 16]);
    const SONG: SoundId = SoundId([2; 16]);

    fn leg(ordinal: u64) -> LegId {
        LegId { ordinal: Ordinal(ordinal), ..LegId::default() }
    }

    fn playing(ordinal: u64, piece: Piece, then: Then) -> MediaOperation {
        let play = Play { serial: 1, start: Start::AtOnce, pieces: vec![piece], lead_ms: 0, then };
        let source = Source::Play(Box::new(play));
        MediaOperation::Put(Box::new(SessionSpec { leg: leg(ordinal), source, ..spec() }))
    }

    fn put(ticket: char, ordinal: u64) -> Job<char> {
        let what = playing(ordinal, Piece::Sound(WORD), Then::Music(vec![SONG]));
        Job { ticket, what, waits: 0 }
    }

    fn removal(ticket: char, ordinal: u64) -> Job<char> {
        let what = MediaOperation::Remove { leg: leg(ordinal), epoch: LegEpoch(1) };
        Job { ticket, what, waits: 0 }
    }

    // Goal: legs share an upload, other legs pass them, and each leg's requests keep their order.
    #[test]
    fn legs_wait_for_their_own_sounds() {
        let (now, mut held) = (Instant::now(), Held::new());
        assert_eq!(held.hold(now, put('a', 1), [WORD].into()), [WORD]);
        assert_eq!(held.hold(now, put('b', 2), [WORD, SONG].into()), [SONG]);
        assert!(held.let_pass(removal('c', 1)).is_none());
        assert!(held.let_pass(removal('d', 3)).is_some());
        assert!(held.release(now).is_empty());
        for (id, tickets) in [(WORD, "ac"), (SONG, "b")] {
            held.upload_ended(id, Upload::Done);
            let released = held.release(now);
            assert_eq!(released.iter().map(|job| job.ticket).collect::<String>(), tickets);
            assert_eq!(released[0].what, put('x', released[0].leg().ordinal.0).what);
        }
        assert_eq!(held.deadline(), None);
    }

    // Goal: a sound that fails or is late is left out, and the playing still has an end to report.
    #[test]
    fn a_leg_goes_on_without_what_does_not_come() {
        let (now, mut held) = (Instant::now(), Held::new());
        held.hold(now, put('a', 1), [WORD, SONG].into());
        held.upload_ended(WORD, Upload::Failed);
        assert!(held.release(now).is_empty());
        let released = held.release(held.deadline().expect("a leg waits"));
        assert_eq!(released[0].what, playing(1, Piece::Pause { ms: FRAME_MS }, Then::Tune));
        assert_eq!(held.hold(now, put('b', 2), [WORD, SONG].into()), [WORD]);
    }
}

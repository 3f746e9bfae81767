//! What a caller speaks: a voicemail, or the announcement for everybody. Each part is stored and committed as it is spoken,
//! so no loss of a node or relay takes back what was said.

use tandem_flow::{
    limits::RECORDING_MS_MAX,
    play::Audio,
    speech::{Phrase, own},
    trail::Mark,
    walk::{Input, Speech, SpeechEnd},
};
use tandem_routing::{Comes, command::Event, settings::center::QUOTA_VOICEMAIL_S, time::Millis};
use tandem_rtp::polish::polish_recording;

use super::{
    MessagePart, RecordedPart, StoredMessage, StoredPart, Visit, VisitState, VoicemailDraft,
    VoicemailRoom, flow::Line,
};
use crate::{
    ids::{ContactId, TenantId},
    limits::{AUDIO_BYTES_PER_S, MESSAGES_PER_CALLER_MAX, RECORDED_BYTES_MAX, RECORDED_PARTS_MAX},
    machine::Machine,
    prompt::ANNOUNCEMENT_PROMPT,
};

/// The μ-law magnitude of about -38 dB. A line on which nobody speaks stays below.
const VOICE_MIN: u8 = 0x20;
/// So many samples of a part must be louder: 20 ms, more than a click has.
const VOICE_SAMPLES_MIN: usize = 160;

/// The last tenth of the store is for those who are speaking already, and for announcements.
const MESSAGES_BYTES_MAX: usize = RECORDED_BYTES_MAX / 10 * 9;

impl StoredPart {
    #[must_use]
    pub fn of(audio: &Audio) -> Self {
        let loud = audio.0.iter().filter(|sample| !**sample & 0x7f >= VOICE_MIN);
        Self { length: Millis(audio.length_ms()), has_voice: loud.count() >= VOICE_SAMPLES_MIN }
    }
}

impl Machine {
    #[must_use]
    pub fn voicemail_room(&self, tenant: TenantId) -> VoicemailRoom {
        let length = |bytes: usize| Millis(bytes as u64 * 1_000 / AUDIO_BYTES_PER_S);
        let used = self.index.recorded_bytes.get(&tenant).copied().unwrap_or_default();
        let in_store = length(used + MESSAGES_BYTES_MAX.saturating_sub(self.recorded_bytes()));
        let quota = self.queue.quota_of(tenant, &QUOTA_VOICEMAIL_S);
        let most = quota.map_or(in_store, |seconds| in_store.min(Millis(seconds * 1_000)));
        VoicemailRoom { used: length(used), most }
    }

    /// The tenants that have voicemail.
    pub fn tenants_with_voicemail(&self) -> impl Iterator<Item = TenantId> {
        self.index.recorded_bytes.keys().copied()
    }

    fn recorded_bytes(&self) -> usize {
        self.index.recorded_bytes.values().sum()
    }

    fn may_record(&self, visit: &Visit, is_announcement: bool) -> bool {
        if is_announcement {
            return self.recorded_bytes() < RECORDED_BYTES_MAX;
        }
        let VoicemailRoom { used, most } = self.voicemail_room(visit.tenant);
        let messages = self
            .index
            .visits_like(visit)
            .filter(|id| self.recorded.contains(&(*id, 0)) || self.stored_messages.contains(id));
        used < most && messages.count() < MESSAGES_PER_CALLER_MAX
    }

    pub(super) fn begin_voicemail(
        &mut self,
        visit: &mut Visit,
        queue: Option<String>,
        phrases: Vec<Phrase>,
        events: &mut Vec<Event>,
    ) {
        if !self.may_record(visit, queue.is_none()) {
            return self.walk_on(visit, Input::Refused, events);
        }
        visit.state = VisitState::Voicemail(VoicemailDraft {
            queue,
            parts: 0,
            length: Millis(0),
            has_voice: false,
        });
        self.speak(visit, Speech { phrases, end: SpeechEnd::Record { ms: RECORDING_MS_MAX } });
    }

    /// True while the caller hears the words before the beep.
    pub(crate) fn may_skip_greeting(&self, visit: &Visit) -> bool {
        matches!(visit.state, VisitState::Voicemail(VoicemailDraft { parts: 0, .. }))
            && visit.speech.as_ref().is_some_and(|speech| !speech.phrases.is_empty())
    }

    pub(super) fn skip_greeting(&mut self, visit: &mut Visit) {
        self.mark(visit, Mark::Pressed('#'));
        let end = SpeechEnd::Record { ms: RECORDING_MS_MAX };
        self.speak(visit, Speech { phrases: Vec::new(), end });
    }

    pub(super) fn record(&mut self, visit: &mut Visit, audio: &Audio, events: &mut Vec<Event>) {
        let VisitState::Voicemail(recording) = &visit.state else { return };
        // An owner whose copy of the log was behind can send the audio of a message that began in the stores.
        if self.stored_messages.contains(&visit.contact) {
            return;
        }
        let row = RecordedPart {
            contact: visit.contact,
            part: recording.parts,
            tenant: visit.tenant,
            audio: audio.clone(),
        };
        self.index.add_recorded(&row);
        self.recorded.insert(row);
        self.count_part(visit, StoredPart::of(audio), events);
    }

    pub(super) fn note_stored_part(
        &mut self,
        visit: &mut Visit,
        part: StoredPart,
        events: &mut Vec<Event>,
    ) {
        let Some(MessagePart { contact, from, .. }) = self.next_message_part(visit.leg) else {
            return;
        };
        self.forget_stored_message(contact);
        let row = StoredMessage { contact, tenant: visit.tenant, length: from + part.length };
        self.index.add_stored_message(&row);
        self.stored_messages.insert(row);
        self.count_part(visit, part, events);
    }

    fn forget_stored_message(&mut self, contact: ContactId) {
        if let Some(row) = self.stored_messages.remove(&contact) {
            self.index.remove_stored_message(row);
        }
    }

    fn count_part(&mut self, visit: &mut Visit, part: StoredPart, events: &mut Vec<Event>) {
        let VisitState::Voicemail(recording) = &mut visit.state else { return };
        recording.parts += 1;
        recording.length += part.length;
        recording.has_voice |= part.has_voice;
        // A new relay begins its own count of the length.
        if recording.length.0 >= RECORDING_MS_MAX.into()
            || recording.parts >= RECORDED_PARTS_MAX
            || self.recorded_bytes() >= RECORDED_BYTES_MAX
        {
            self.finish_voicemail(visit, events);
        }
    }

    /// The recording has ended, and the caller is still there.
    pub(super) fn finish_voicemail(&mut self, visit: &mut Visit, events: &mut Vec<Event>) {
        let VisitState::Voicemail(recording) = visit.state.clone() else { return };
        if !recording.has_voice {
            self.take_recording(visit.contact);
            let flow = self.queue.flow_named(visit.tenant, &visit.walk.flow);
            if flow.is_some_and(|flow| visit.walk.goes_on_after_silence(flow)) {
                return self.walk_on(visit, Input::NothingSaid, events);
            }
            self.mark(visit, Mark::NoInput);
            return self.say_goodbye(visit, &[own::NO_INPUT]);
        }
        let Some(queue) = &recording.queue else {
            let (tenant, mut audio) = (visit.tenant, self.take_recording(visit.contact));
            audio = polish_recording(&audio.0).map_or(audio, Audio);
            if self.is_alone()
                || self.store_prompt(tenant, ANNOUNCEMENT_PROMPT, None, audio).is_err()
            {
                return self.say_goodbye(visit, &[own::BUSY]);
            }
            self.switch_announcement(tenant, ANNOUNCEMENT_PROMPT.parse().ok());
            return self.say_goodbye(visit, &[own::ANNOUNCEMENT_ON, ANNOUNCEMENT_PROMPT]);
        };
        let is_queued = self.leave_message(visit, queue, recording.length, events);
        self.go_on_without_contact(visit, VisitState::Message { length: recording.length });
        self.say_goodbye(visit, &[if is_queued { own::MESSAGE_TAKEN } else { own::BUSY }]);
    }

    /// The caller has left during the recording. That ends a voicemail, and gives up an announcement.
    pub(super) fn keep_voicemail_of_leaver(&mut self, visit: &mut Visit, events: &mut Vec<Event>) {
        if let VisitState::Voicemail(VoicemailDraft {
            queue: Some(queue),
            length,
            has_voice: true,
            ..
        }) = visit.state.clone()
        {
            self.leave_message(visit, &queue, length, events);
            visit.state = VisitState::Message { length };
        } else {
            self.take_recording(visit.contact);
            self.mark(visit, Mark::CallerHungUp);
        }
    }

    /// False when the cluster holds no further contact. The history has the message then.
    fn leave_message(
        &mut self,
        visit: &mut Visit,
        queue: &str,
        length: Millis,
        events: &mut Vec<Event>,
    ) -> bool {
        let line = Line { queue: Some(queue), prefers: None };
        let is_queued = self.arrive(visit, line, Comes::AsMessage, events).is_ok();
        let length_ms = u32::try_from(length.0).unwrap_or(u32::MAX);
        self.mark(visit, Mark::LeftMessage { queue: queue.to_owned(), length_ms });
        if !is_queued {
            self.mark(visit, Mark::Failed);
        }
        is_queued
    }

    /// Removes a recording from the state.
    pub(crate) fn take_recording(&mut self, contact: ContactId) -> Audio {
        self.forget_stored_message(contact);
        let audio = self.recording_of(contact);
        self.remove_parts_from(contact, 0);
        audio
    }

    pub(super) fn remove_parts_from(&mut self, contact: ContactId, part: u32) {
        let first = (contact, part);
        let parts = self.recorded.iter_from(&first).take_while(|row| row.contact == contact);
        for next in parts.map(|row| row.part).collect::<Vec<_>>() {
            if let Some(row) = self.recorded.remove(&(contact, next)) {
                self.index.remove_recorded(row);
            }
        }
    }
}

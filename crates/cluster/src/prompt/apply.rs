//! Stores sounds, names them, and removes what nothing names.

use tandem_flow::{
    play::{Audio, SoundId},
    speech::Language,
};
use tandem_routing::{
    name::{Name, NameError},
    settings::center::QUOTA_PROMPTS_S,
    table::Row,
    time::Millis,
};

use super::{
    ANNOUNCEMENT_PROMPT, Languages, Part, Prompt, PromptCommand, PromptRejection, RunningHash,
    Sound, SoundState, sound_id,
};
use crate::{
    command::{Outcome, Rejection, Reply},
    ids::TenantId,
    index::Index,
    limits::{
        AUDIO_BYTES_PER_S, PROMPT_AT_ONCE_BYTES_MAX, PROMPT_BYTES_MAX, PROMPT_PART_BYTES,
        PROMPT_UPLOAD_IDLE_MS, PROMPTS_BYTES_MAX, PROMPTS_MAX,
    },
    machine::Machine,
};

impl Machine {
    pub(crate) fn prompt_command(&mut self, command: &PromptCommand) -> Outcome {
        match command {
            PromptCommand::Upload { bytes, part } => self.upload(*bytes, part),
            PromptCommand::Put(prompt) => self.put_prompt(prompt),
            PromptCommand::Remove { tenant, name, languages } => {
                self.remove_prompt(*tenant, name, languages)
            }
        }
        .map(|()| Reply::Done)
    }

    /// Stores and names short audio within one command.
    pub(crate) fn store_prompt(
        &mut self,
        tenant: TenantId,
        name: &str,
        language: Option<Language>,
        audio: Audio,
    ) -> Result<(), Rejection> {
        if audio.0.is_empty() || audio.0.len() > PROMPT_AT_ONCE_BYTES_MAX {
            return Err(PromptRejection::LengthMustFit { bytes: audio.0.len() as u64 }.into());
        }
        let name =
            name.parse().map_err(|error: NameError| Rejection::Malformed(error.to_string()))?;
        let prompt = Prompt { tenant, name, language, sound: sound_id(&audio.0) };
        self.check_prompt(&prompt)?;
        PromptCommand::uploads(&audio).try_for_each(|part| self.prompt_command(&part).map(drop))?;
        self.put_prompt(&prompt)
    }

    fn upload(&mut self, bytes: u32, part: &Part) -> Result<(), Rejection> {
        let (id, samples) = (part.sound, &part.audio.0);
        if !(1..=PROMPT_BYTES_MAX).contains(&(bytes as usize)) {
            return Err(PromptRejection::LengthMustFit { bytes: bytes.into() }.into());
        }
        let before = (part.number as usize).saturating_mul(PROMPT_PART_BYTES);
        let left = (bytes as usize).saturating_sub(before);
        let known = self.sounds.get(&id);
        let stored = self.sound_parts.get(&part.key());
        if left == 0
            || samples.len() != left.min(PROMPT_PART_BYTES)
            || known.is_some_and(|sound| sound.bytes != bytes)
            || stored.is_some_and(|stored| stored != part)
        {
            return Err(PromptRejection::ContentMustMatch.into());
        }
        let until = self.now() + Millis(PROMPT_UPLOAD_IDLE_MS);
        let hash = match known.map(|sound| &sound.state) {
            Some(SoundState::Named { .. }) => return Ok(()),
            Some(SoundState::Unnamed { .. }) => {
                self.put_sound(Sound { id, bytes, state: SoundState::Unnamed { until } });
                return Ok(());
            }
            Some(&SoundState::Arriving { parts, hash, .. }) if part.number < parts => {
                let state = SoundState::Arriving { parts, hash, until };
                self.put_sound(Sound { id, bytes, state });
                return Ok(());
            }
            Some(&SoundState::Arriving { parts, hash, .. }) if part.number == parts => hash,
            None if part.number == 0 => self.check_room(bytes).map(|()| RunningHash::START)?,
            Some(SoundState::Arriving { .. }) | None => {
                return Err(PromptRejection::UploadMustBeWhole.into());
            }
        };
        let state = if left > PROMPT_PART_BYTES {
            SoundState::Arriving { parts: part.number + 1, hash: hash.after(samples), until }
        } else if hash.end(samples, bytes) == id {
            SoundState::Unnamed { until }
        } else {
            return Err(PromptRejection::ContentMustMatch.into());
        };
        self.sound_parts.insert(part.clone());
        self.put_sound(Sound { id, bytes, state });
        Ok(())
    }

    /// An upload reserves all its room with its first part.
    fn check_room(&self, bytes: u32) -> Result<(), Rejection> {
        // As many again may be on their way, to replace the others.
        if self.sounds.len() >= 2 * PROMPTS_MAX {
            return Err(too_many());
        }
        let used: u64 = self.sounds.iter().map(|sound| u64::from(sound.bytes)).sum();
        let (bytes, free) = (u64::from(bytes), PROMPTS_BYTES_MAX.saturating_sub(used));
        if bytes > free {
            return Err(PromptRejection::StoreMustHaveRoom { bytes, free }.into());
        }
        Ok(())
    }

    fn check_prompt(&self, prompt: &Prompt) -> Result<(), Rejection> {
        // Decoding checks neither.
        let name = prompt.name.as_str().parse::<Name>();
        name.map_err(|error| Rejection::Malformed(error.to_string()))?;
        if let Some(language) = &prompt.language {
            language.as_str().parse::<Language>().map_err(Rejection::Malformed)?;
        }
        if !self.has_tenant(prompt.tenant) {
            return Err(PromptRejection::TenantMustExist.into());
        }
        if self.prompts.len() >= PROMPTS_MAX && !self.prompts.contains(&prompt.key()) {
            return Err(too_many());
        }
        Ok(())
    }

    /// The announcement for everybody is exempt: it is recorded in emergencies.
    ///
    /// # Errors
    /// When the tenant has no room for a prompt of so many bytes.
    pub fn check_prompt_quota(&self, prompt: &Prompt, bytes: u64) -> Result<(), Rejection> {
        if prompt.name.as_str() == ANNOUNCEMENT_PROMPT {
            return Ok(());
        }
        let seconds_with_it = || {
            let stays = |row: &&Prompt| row.key() != prompt.key();
            let sounds = self
                .prompts_of(prompt.tenant)
                .filter(stays)
                .filter_map(|row| self.sounds.get(&row.sound));
            let others: u64 = sounds.map(|sound| u64::from(sound.bytes)).sum();
            (others + bytes).div_ceil(AUDIO_BYTES_PER_S)
        };
        let quota = (&QUOTA_PROMPTS_S, "prompt-seconds");
        self.queue.check_quota(prompt.tenant, quota, seconds_with_it).map_err(Rejection::Queue)
    }

    fn put_prompt(&mut self, prompt: &Prompt) -> Result<(), Rejection> {
        self.check_prompt(prompt)?;
        let sound = self.sounds.get(&prompt.sound).ok_or(PromptRejection::UploadMustBeWhole)?;
        let prompts = match sound.state {
            SoundState::Arriving { .. } => return Err(PromptRejection::UploadMustBeWhole.into()),
            SoundState::Unnamed { .. } => 1,
            SoundState::Named { prompts } => prompts + 1,
        };
        self.check_prompt_quota(prompt, sound.bytes.into())?;
        self.put_sound(Sound { state: SoundState::Named { prompts }, ..*sound });
        self.drop_prompt(&prompt.key());
        self.prompts.insert(prompt.clone());
        Ok(())
    }

    fn remove_prompt(
        &mut self,
        tenant: TenantId,
        name: &Name,
        languages: &Languages,
    ) -> Result<(), Rejection> {
        let (going, staying): (Vec<_>, Vec<_>) =
            self.versions(tenant, name.as_str()).map(Row::key).partition(|key| match languages {
                Languages::All => true,
                Languages::Only(language) => key.2 == *language,
            });
        if going.is_empty() {
            return Err(PromptRejection::PromptMustExist(name.clone()).into());
        }
        if staying.is_empty()
            && let Some(user) = self.prompt_user(tenant, name.as_str())
        {
            return Err(PromptRejection::PromptMustBeUnused { name: name.clone(), user }.into());
        }
        going.iter().for_each(|key| self.drop_prompt(key));
        Ok(())
    }

    /// The names go at once; their sounds expire step by step.
    pub(crate) fn forget_prompts_without_tenant(&mut self) {
        let orphans = self.prompts.iter().filter(|row| !self.has_tenant(row.tenant));
        let orphans: Vec<_> = orphans.map(Row::key).collect();
        orphans.iter().for_each(|key| self.drop_prompt(key));
    }

    fn drop_prompt(&mut self, key: &<Prompt as Row>::Key) {
        let Some(id) = self.prompts.remove(key).map(|row| row.sound) else { return };
        let sound = self.sounds.get(&id).expect("a prompt has its sound");
        let state = match sound.state {
            SoundState::Named { prompts: prompts @ 2.. } => {
                SoundState::Named { prompts: prompts - 1 }
            }
            _ => SoundState::Unnamed { until: self.now() },
        };
        self.put_sound(Sound { state, ..*sound });
    }

    fn put_sound(&mut self, sound: Sound) {
        if let Some(expiry) = self.sounds.get(&sound.id).and_then(Index::sound_expiry) {
            self.index.expiries.remove(&expiry);
        }
        self.index.expiries.extend(Index::sound_expiry(&sound));
        self.sounds.insert(sound);
    }

    /// Each part counts as a step of the entry, which ends with the sound that takes its last step.
    pub(crate) fn expire_sound(&mut self, id: SoundId) {
        self.sounds.remove(&id);
        for key in self.parts_of(id).map(Row::key).collect::<Vec<_>>() {
            self.sound_parts.remove(&key);
            _ = self.queue.take_step();
        }
    }
}

fn too_many() -> Rejection {
    Rejection::LimitReached { what: "prompts".into(), limit: PROMPTS_MAX as u64 }
}

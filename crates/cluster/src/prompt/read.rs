//! Which sound a name stands for, and its audio.

use tandem_flow::{
    first_set,
    play::{Audio, SoundId},
    speech::Language,
};
use tandem_routing::name::Name;

use super::{Part, Prompt, SoundState, sound_id};
use crate::{ids::TenantId, machine::Machine};

/// This node's copy of a sound is not what was stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this node's copy of sound {0} is damaged, so its memory or disk is faulty: restart the node; if that does \
     not help, let it join anew (tandem cluster replace)"
)]
pub struct DamagedSound(pub SoundId);

impl Machine {
    /// What a caller of this language hears for a name. The first set changes with releases: not for apply.
    #[must_use]
    pub fn sound(&self, tenant: TenantId, language: &Language, name: &str) -> Option<SoundId> {
        let english = Language::default();
        let own = |wanted: Option<&str>| {
            let is_it = |row: &&Prompt| row.language.as_ref().map(Language::as_str) == wanted;
            self.versions(tenant, name).find(is_it).map(|row| row.sound)
        };
        own(Some(language.as_str()))
            .or_else(|| own(Some(language.primary())))
            .or_else(|| own(None))
            .or_else(|| first_set::sound(language, name))
            .or_else(|| own(Some(english.as_str())))
            .or_else(|| self.versions(tenant, name).next().map(|row| row.sound))
            .or_else(|| first_set::sound(&english, name))
            .or_else(|| first_set::named(name).next().map(|prompt| prompt.id))
    }

    /// The longest of the tenant's stored prompts of this name: whichever a caller hears, it is no longer.
    #[must_use]
    pub fn stored_length_ms(
        &self,
        tenant: TenantId,
        _language: &Language,
        name: &str,
    ) -> Option<u64> {
        self.versions(tenant, name).filter_map(|row| self.sound_length_ms(row.sound)).max()
    }

    /// True when the name is stored in some language, or is in the first set.
    #[must_use]
    pub fn has_prompt(&self, tenant: TenantId, name: &str) -> bool {
        self.versions(tenant, name).next().is_some() || self.is_of_first_set(name)
    }

    /// Nodes of an earlier release lack the later prompts, and must decide alike.
    pub(crate) fn is_of_first_set(&self, name: &str) -> bool {
        let is_known = name != tandem_flow::speech::own::RECORDING_NOTICE
            || self.header().machine_version >= tandem_routing::versions::SAFE_DEFAULTS_SINCE;
        is_known && first_set::named(name).next().is_some()
    }

    /// The languages in which the tenant has stored this name.
    #[must_use]
    pub fn prompt_languages(&self, tenant: TenantId, name: &str) -> Vec<Option<Language>> {
        self.versions(tenant, name).map(|row| row.language.clone()).collect()
    }

    /// A tenant's stored prompts, by name and language.
    pub fn prompts_of(&self, tenant: TenantId) -> impl Iterator<Item = &Prompt> {
        let first = (tenant, Name::before_all(), None);
        let own = self.prompts.iter_from(&first).take_while(|row| row.tenant == tenant);
        own.collect::<Vec<_>>().into_iter()
    }

    /// The length of a sound that is stored whole.
    #[must_use]
    pub fn sound_length_ms(&self, id: SoundId) -> Option<u64> {
        let sound = self.sounds.get(&id)?;
        let is_whole = !matches!(sound.state, SoundState::Arriving { .. });
        is_whole.then(|| u64::from(sound.bytes).div_ceil(Audio::BYTES_PER_MS))
    }

    /// The audio of a sound that is stored whole.
    ///
    /// # Errors
    /// [`DamagedSound`] when it does not give its id.
    pub fn stored_audio(&self, id: SoundId) -> Result<Option<Audio>, DamagedSound> {
        if self.sound_length_ms(id).is_none() {
            return Ok(None);
        }
        let parts: Vec<&[u8]> = self.parts_of(id).map(|part| &part.audio.0[..]).collect();
        let samples = parts.concat();
        if sound_id(&samples) == id { Ok(Some(Audio(samples))) } else { Err(DamagedSound(id)) }
    }

    /// How many parts of a sound are there: where an upload goes on.
    #[must_use]
    pub fn stored_parts(&self, id: SoundId) -> usize {
        self.parts_of(id).count()
    }

    pub(super) fn parts_of(&self, id: SoundId) -> impl Iterator<Item = &Part> {
        (0..).map_while(move |number| self.sound_parts.get(&(id, number)))
    }

    pub(super) fn versions(&self, tenant: TenantId, name: &str) -> impl Iterator<Item = &Prompt> {
        let mut rows = Vec::new();
        if let Ok(name) = name.parse() {
            let first = (tenant, name, None);
            let is_it = |row: &&Prompt| row.tenant == tenant && row.name == first.1;
            rows.extend(self.prompts.iter_from(&first).take_while(is_it));
        }
        rows.into_iter()
    }
}

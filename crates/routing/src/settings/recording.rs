//! The settings of recordings and supervisors, as the rules read them.

use super::{Kind, Setting, Value, agent, center, flow::texts, queue};
use crate::{
    entity::{Agent, Queue},
    ids::TenantId,
    name::Name,
    state::State,
    time::Millis,
};

/// Which conversations of a queue are recorded without an agent's request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recorded {
    Percent(u64),
    OnRequest,
}

/// How a queue records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordingRules {
    pub recorded: Recorded,
    pub notice: Vec<String>,
    pub decline_key: Option<char>,
    pub is_required: bool,
    pub keep_days: u64,
}

impl State {
    /// `None` for a queue that never records.
    #[must_use]
    pub fn recording_rules(&self, row: &Queue) -> Option<RecordingRules> {
        if self.forbids_recording(row) {
            return None;
        }
        let get = |setting: &Setting| self.of_queue(row, setting);
        let whole =
            |setting: &Setting| get(setting).and_then(Value::as_whole).unwrap_or(setting.whole());
        let recorded = match get(&queue::RECORD)?.as_text()? {
            "always" => Recorded::Percent(whole(&queue::RECORD_PERCENT)),
            "on-request" => Recorded::OnRequest,
            _ => return None,
        };
        Some(RecordingRules {
            recorded,
            notice: texts(get(&queue::RECORD_NOTICE)),
            decline_key: get(&queue::RECORD_DECLINE_KEY)
                .and_then(|key| key.as_text()?.parse().ok()),
            is_required: get(&queue::RECORD_REQUIRED).is_some(),
            keep_days: whole(&queue::RECORD_KEEP_DAYS),
        })
    }

    /// True when callers can decline the recording by a key in some queue of a tenant.
    #[must_use]
    pub fn has_decline_key(&self, tenant: TenantId) -> bool {
        let from = self.index.extras.queues_with_decline_key.range((tenant, Name::before_all())..);
        let own = from.take_while(|(of, _)| *of == tenant);
        own.filter_map(|(_, name)| self.recording_rules(self.queue_named(tenant, name)?))
            .any(|rules| rules.decline_key.is_some())
    }

    #[must_use]
    pub fn forbids_recording(&self, row: &Queue) -> bool {
        self.of_queue(row, &queue::RECORD_FORBIDDEN).is_some()
    }

    #[must_use]
    pub fn keeps_hold_private(&self, row: &Queue) -> bool {
        self.of_queue(row, &queue::RECORD_PRIVATE_HOLD).is_some()
    }

    /// True when the running command has changed what a queue keeps out of recordings.
    #[must_use]
    pub fn has_changed_privacy(&self) -> bool {
        let keys = [queue::RECORD_FORBIDDEN.key, queue::RECORD_PRIVATE_HOLD.key];
        self.extras.changed().any(|(id, before)| {
            let [before, after] = [before, self.extras.get(id)]
                .map(|row| keys.map(|key| row.is_some_and(|row| row.values.contains_key(key))));
            before != after
        })
    }

    /// A pause also keeps supervisors out, so it has a length in every queue.
    #[must_use]
    pub fn pause_max(&self, row: &Queue) -> Millis {
        let given = self.of_queue(row, &queue::RECORD_PAUSE_MAX_MS).and_then(Value::as_whole);
        given.map_or(queue::RECORD_PAUSE_MAX_MS.millis(), Millis)
    }

    #[must_use]
    pub fn may_keep_recordings(&self, tenant: TenantId, site: &Name) -> bool {
        let sites = self.of_tenant(tenant, &center::RECORDING_SITES).and_then(Value::as_list);
        sites.is_none_or(|sites| {
            sites.iter().any(|allowed| allowed.as_text() == Some(site.as_str()))
        })
    }

    /// True when the tenant allows every site, and so also a storage that is at none of them.
    #[must_use]
    pub fn may_keep_recordings_anywhere(&self, tenant: TenantId) -> bool {
        self.of_tenant(tenant, &center::RECORDING_SITES).is_none()
    }

    #[must_use]
    pub fn compacts_recordings(&self, tenant: TenantId) -> bool {
        self.of_tenant(tenant, &center::COMPACT_RECORDINGS).is_some()
    }

    #[must_use]
    pub fn tells_agents(&self, tenant: TenantId) -> bool {
        self.of_tenant(tenant, &center::TELL_AGENTS).is_some()
    }

    #[must_use]
    pub fn may_supervise(&self, row: &Agent) -> bool {
        self.extra(Kind::Agent, row.tenant, &row.name, &agent::MAY_SUPERVISE).is_some()
    }
}

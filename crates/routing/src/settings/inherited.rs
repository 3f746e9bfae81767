//! Settings that queues and trunks inherit from release 0.2.0.
//!
//! That release offered every voicemail, and gave every trusted trunk private headers. Machine version 8 made each a
//! setting that is off by default. So that an upgraded center behaves as before, the raise turns them on for all that
//! exists.
//!
//! The center's files and scripts do not know these settings, and must not turn them off by omitting them. But where an
//! operator has turned one on, omitting it does turn it off. A mark in the row of extras tells the two cases apart, and
//! goes when the setting is turned off.

use super::{Change, Edit, IfMissing, Kind, Setting, SettingsSpec, Value, Values, queue, trunk};
use crate::{
    ids::TenantId,
    name::Name,
    state::State,
    versions::{INHERITANCE_SINCE, MESSAGES_SINCE, PASS_PRIVATE_SINCE},
};

/// The key of the mark. It is stored, and has a space so that no setting can ever have it.
pub(super) const MARK: &str = "inherited setting";

const _: () = assert!(MESSAGES_SINCE == PASS_PRIVATE_SINCE);

fn inheritable(kind: Kind) -> Option<&'static Setting> {
    match kind {
        Kind::Queue => Some(&queue::OFFER_MESSAGES),
        Kind::Trunk => Some(&trunk::PASS_PRIVATE),
        _ => None,
    }
}

impl State {
    /// Keeps what queues and trunks do across a raise of the machine version.
    ///
    /// It writes one row for each of them, all in the raising entry, so that no call meets the new default in between.
    /// That happens once in a cluster's life, and is less work than the largest `config apply`.
    pub fn inherit_settings(&mut self, from: u16, to: u16) {
        if from >= MESSAGES_SINCE || to < INHERITANCE_SINCE {
            return;
        }
        let queues = self.queues.iter().map(|row| (Kind::Queue, row.tenant, row.name.clone()));
        let trunks = self.trunks().map(|row| (Kind::Trunk, TenantId::CLUSTER, row.name.clone()));
        let heirs: Vec<_> = queues.chain(trunks).collect();
        for (kind, tenant, name) in heirs {
            let setting = inheritable(kind).expect("queues and trunks inherit a setting");
            let mut values = self.extras_of(kind, tenant, &name);
            values.extend([setting.key, MARK].map(|key| (key.to_owned(), Value::Flag(true))));
            self.put_extras(kind, tenant, name, values);
        }
    }

    /// The flag of a thing that an upgrade has turned on, and that nobody has turned off since.
    #[must_use]
    pub fn inherited(&self, kind: Kind, tenant: TenantId, name: &Name) -> Option<&'static Setting> {
        let setting = inheritable(kind)?;
        let row = self.extras.get(&(kind.owner(tenant), kind, name.clone()))?;
        row.values.contains_key(MARK).then_some(setting)
    }

    /// True when a change only says that an inherited setting was omitted: `trunk put` resets all that it is not given.
    pub(crate) fn omits_inherited(
        &self,
        tenant: TenantId,
        spec: &SettingsSpec,
        change: &Change,
    ) -> bool {
        let is_put = spec.kind == Kind::Trunk && spec.if_missing == IfMissing::Create;
        is_put
            && change.edit == Edit::Reset
            && self
                .inherited(spec.kind, tenant, &spec.name)
                .is_some_and(|setting| setting.key == change.key)
    }

    /// Carries the mark over to a thing's next extras, unless they turn the setting off.
    pub(crate) fn keep_inherited(
        &self,
        kind: Kind,
        tenant: TenantId,
        name: &Name,
        next: &mut Values,
    ) {
        if self.inherited(kind, tenant, name).is_some_and(|setting| next.contains_key(setting.key))
        {
            next.insert(MARK.to_owned(), Value::Flag(true));
        }
    }
}

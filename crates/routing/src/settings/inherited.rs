//! Settings that a raise of the machine version has written, so that a center goes on as before.
//!
//! The center's files and scripts do not know such an *inherited* setting, and must not take it back by omitting it. But
//! where an operator has written a setting, omitting it does bring its default back. A mark in the row of extras tells the
//! two cases apart, and goes when the setting gets another value.

use super::{Change, Edit, IfMissing, Kind, Setting, SettingsSpec, Value, Values, queue, trunk};
use crate::{ids::TenantId, name::Name, state::State};

/// The key of a mark begins so. It is stored, and has a space so that no setting can ever have it.
const MARK: &str = "inherited ";

/// What release 0.2.0 did without a setting: it offered every voicemail, and gave every trusted trunk private headers.
fn of_second_release(kind: Kind) -> Option<&'static Setting> {
    match kind {
        Kind::Queue => Some(&queue::OFFER_MESSAGES),
        Kind::Trunk => Some(&trunk::PASS_PRIVATE),
        _ => None,
    }
}

fn mark(kind: Kind, key: &str) -> String {
    // Release 0.4.0 had one mark for each kind, and stored it without the setting's key.
    let is_first = of_second_release(kind).is_some_and(|setting| setting.key == key);
    format!("{MARK}{}", if is_first { "setting" } else { key })
}

pub(super) fn is_mark(key: &str) -> bool {
    key.starts_with(MARK)
}

impl State {
    /// Writes down what the queues and trunks of release 0.2.0 have done without a setting.
    pub fn inherit_from_second_release(&mut self) {
        let queues = self.queues.iter().map(|row| (Kind::Queue, row.tenant, row.name.clone()));
        let trunks = self.trunks().map(|row| (Kind::Trunk, TenantId::CLUSTER, row.name.clone()));
        let heirs: Vec<_> = queues.chain(trunks).collect();
        for (kind, tenant, name) in heirs {
            let setting = of_second_release(kind).expect("queues and trunks inherit a setting");
            self.inherit(kind, tenant, &name, setting, Value::Flag(true));
        }
    }

    /// Writes an extra setting of a thing that exists, with the mark.
    pub fn inherit(
        &mut self,
        kind: Kind,
        tenant: TenantId,
        name: &Name,
        setting: &Setting,
        value: Value,
    ) {
        let mut values = self.extras_of(kind, tenant, name);
        self.keep_inherited(kind, tenant, name, &mut values);
        values.insert(setting.key.to_owned(), value);
        values.insert(mark(kind, setting.key), Value::Flag(true));
        self.put_extras(kind, tenant, name.clone(), values);
    }

    /// Gives a setting its default back, if it is inherited.
    pub fn disinherit(&mut self, kind: Kind, tenant: TenantId, name: &Name, setting: &Setting) {
        if self.inherited(kind, tenant, name).contains_key(setting.key) {
            let mut values = self.extras_of(kind, tenant, name);
            values.remove(setting.key);
            self.keep_inherited(kind, tenant, name, &mut values);
            self.put_extras(kind, tenant, name.clone(), values);
        }
    }

    /// The settings of a thing that an upgrade has written, and that nobody has changed since.
    #[must_use]
    pub fn inherited(&self, kind: Kind, tenant: TenantId, name: &Name) -> Values {
        let Some(row) = self.extras.get(&(kind.owner(tenant), kind, name.clone())) else {
            return Values::new();
        };
        let marked = row.values.iter().filter(|(key, _)| row.values.contains_key(&mark(kind, key)));
        marked.map(|(key, value)| (key.clone(), value.clone())).collect()
    }

    /// True when a change only says that an inherited setting was omitted: the `put` of these kinds resets all that it is
    /// not given.
    pub(crate) fn omits_inherited(
        &self,
        tenant: TenantId,
        spec: &SettingsSpec,
        change: &Change,
    ) -> bool {
        matches!(spec.kind, Kind::Trunk | Kind::Phone | Kind::Campaign)
            && spec.if_missing == IfMissing::Create
            && change.edit == Edit::Reset
            && self.inherited(spec.kind, tenant, &spec.name).contains_key(&change.key)
    }

    /// Carries the marks over to a thing's next extras, where these keep the inherited value.
    pub(crate) fn keep_inherited(
        &self,
        kind: Kind,
        tenant: TenantId,
        name: &Name,
        next: &mut Values,
    ) {
        for (key, value) in self.inherited(kind, tenant, name) {
            if next.get(&key) == Some(&value) {
                next.insert(mark(kind, &key), Value::Flag(true));
            }
        }
    }
}

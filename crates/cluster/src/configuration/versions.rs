//! Keeps the latest versions of the configuration, and says what has changed since one of them.

use std::cmp::Reverse;

use tandem_routing::{table::Table, versions::SAFE_DEFAULTS_SINCE};

use super::{ConfigurationVersion, Document, Made};
use crate::{
    ids::TenantId,
    limits::{CONFIGURATION_NAMES_KEPT, CONFIGURATION_VERSIONS_KEPT},
    machine::Machine,
};

impl Machine {
    /// Versions of the configuration that are kept, the oldest first.
    #[must_use]
    pub fn configuration(&self) -> &Table<ConfigurationVersion> {
        &self.configuration
    }

    /// Stores the document for a tenant's latest version, if that version has none.
    pub(crate) fn keep_document(
        &mut self,
        version: u64,
        tenant: TenantId,
        document: Option<&Document>,
    ) {
        let Some(document) = document else { return };
        // The document lacks any changes made since that version.
        let Some(latest) = self.configuration_of(tenant).next_back().map(|row| row.first) else {
            if self.configuration.is_empty() {
                // No version has been recorded yet.
                self.add_version(version, tenant, Made::Found, Some(document.clone()));
            }
            return;
        };
        self.configuration.update(&latest, |row| {
            if row.document.is_none() {
                row.document = Some(document.clone());
            }
        });
    }

    /// Counts a single change as a version. Consecutive single changes share one history row.
    pub(crate) fn configured_singly(&mut self, tenant: TenantId, what: String) {
        let version = self.configuration_version() + 1;
        let now = self.queue.now();
        let run = self.latest_version().filter(|row| {
            matches!(row.made, Made::Singly { .. })
                && row.tenant == tenant
                && row.document.is_none()
        });
        let Some(first) = run.map(|row| row.first) else {
            self.add_version(version, tenant, Made::Singly { latest: vec![what] }, None);
            return;
        };
        self.configuration.update(&first, |row| {
            row.last = version;
            row.at = now;
            if let Made::Singly { latest } = &mut row.made {
                latest.retain(|known| *known != what);
                latest.push(what);
                if latest.len() > CONFIGURATION_NAMES_KEPT {
                    latest.remove(0);
                }
            }
        });
    }

    pub(crate) fn add_version(
        &mut self,
        version: u64,
        tenant: TenantId,
        made: Made,
        document: Option<Document>,
    ) {
        let at = self.queue.now();
        let (first, last) = (version, version);
        self.configuration.insert(ConfigurationVersion { first, last, tenant, at, made, document });
        while self.configuration.len() > CONFIGURATION_VERSIONS_KEPT {
            // One tenant's changes must not wipe out the history of the others.

            let share =
                |tenant| self.configuration.iter().filter(|row| row.tenant == tenant).count();
            let going = self.configuration.iter().min_by_key(|row| Reverse(share(row.tenant)));
            let Some(first) = going.map(|row| row.first) else { break };
            self.configuration.remove(&first);
            self.forget_version_authors(first);
        }
    }

    fn latest_version(&self) -> Option<&ConfigurationVersion> {
        self.configuration.iter().next_back()
    }

    /// The stored versions of a tenant's configuration, oldest first. Sites belong to all tenants and count
    /// under the default tenant.
    pub fn configuration_of(
        &self,
        tenant: TenantId,
    ) -> impl DoubleEndedIterator<Item = &ConfigurationVersion> {
        let sites = tenant == TenantId::DEFAULT;
        self.configuration
            .iter()
            .filter(move |row| row.tenant == tenant || sites && row.tenant == TenantId::CLUSTER)
    }

    /// A tenant's configuration as it was at a version, if that is kept. All tenants share the numbers, so the version may
    /// be another tenant's.
    #[must_use]
    pub fn document_at(&self, tenant: TenantId, version: u64) -> Option<&Document> {
        let own = self.configuration_of(tenant).rfind(|row| row.first <= version)?;
        // Every version since must be known, and be of another tenant: the cluster's plans change agents too.
        let mut known_until = own.last;
        for row in
            self.configuration.iter().filter(|row| (own.last + 1..=version).contains(&row.first))
        {
            if row.first != known_until + 1 || row.tenant == TenantId::CLUSTER {
                return None;
            }
            known_until = row.last;
        }
        if (own.last..=known_until).contains(&version) { own.document.as_ref() } else { None }
    }

    /// True when a plan that a tenant has made for this version still holds: only other tenants have changed theirs.
    #[must_use]
    pub fn is_unchanged_since(&self, tenant: TenantId, version: u64) -> bool {
        let current = self.configuration_version();
        if version >= current {
            return version == current;
        }
        // A tenant's last row is dropped only when it is the oldest of all. So an older row proves that none is missing.
        let is_remembered = self.configuration.len() < CONFIGURATION_VERSIONS_KEPT
            || self.configuration.iter().next().is_some_and(|oldest| oldest.first <= version);
        // The cluster's changes count too: the steps of a rebalance plan change a tenant's agents.
        let mut counting = self
            .configuration
            .iter()
            .filter(|row| [tenant, TenantId::CLUSTER].contains(&row.tenant));
        is_remembered
            && counting.all(|row| {
                row.last <= version || self.changes_only_other_tenants(row, tenant, version)
            })
    }

    /// True when this run has changed nothing but the settings of other tenants since a version. Only the files of the
    /// default tenant have those.
    fn changes_only_other_tenants(
        &self,
        row: &ConfigurationVersion,
        tenant: TenantId,
        version: u64,
    ) -> bool {
        let (Made::Singly { latest }, Some(own)) = (&row.made, self.queue.tenants().get(&tenant))
        else {
            return false;
        };
        let changes = (row.last - version.max(row.first - 1)) as usize;
        let is_of_another = |what: &String| {
            let named = what.strip_prefix("tenant ").and_then(|rest| rest.split(' ').next());
            named.is_some_and(|name| name != own.name.as_str())
        };
        tenant != TenantId::DEFAULT
            && self.header().machine_version >= SAFE_DEFAULTS_SINCE
            && (changes <= latest.len() || latest.len() < CONFIGURATION_NAMES_KEPT)
            && latest.iter().rev().take(changes).all(is_of_another)
    }

    /// The version of the configuration that is in force; 0 before anything was configured.
    #[must_use]
    pub fn configuration_version(&self) -> u64 {
        self.latest_version().map_or(0, |row| row.last)
    }
}

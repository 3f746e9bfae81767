//! Finds people in the leads and attempts on this node's disk, and deletes the retries that campaigns no longer need.

use std::collections::BTreeSet;

use tandem_cluster::{
    campaigns::{
        CampaignId,
        lead::RetryPlace,
        reading::Disk,
        stored::{Stored, Try},
    },
    ids::TenantId,
};
use tandem_raft_store::StoreError;
use tandem_routing::name::CallerNumber;

pub(crate) use super::OnDisk;
use super::{GROUP, Store, first_in, history, read_aside};

/// Tries per read.
const ROWS_PER_PAGE: usize = 1_000;

impl OnDisk<'_> {
    /// Those of many things that have a row. Asking for all at once is far faster than reading each.
    pub(crate) fn having<T>(
        &self,
        things: impl IntoIterator<Item = T>,
        key_of: impl Fn(&T) -> Vec<u8>,
    ) -> Result<Vec<T>, StoreError> {
        let mut keyed = Vec::from_iter(things.into_iter().map(|thing| (key_of(&thing), thing)));
        keyed.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let (keys, things): (Vec<_>, Vec<_>) = keyed.into_iter().unzip();
        let found = things.into_iter().zip(self.0.history_has(&keys)?);
        Ok(found.filter_map(|(thing, is_there)| is_there.then_some(thing)).collect())
    }
}

/// Deletes the retries that have had their turn.
pub(super) async fn drop_past_retries(store: &Store) -> Result<(), StoreError> {
    // A row that has come from another node may be ahead of this replica.
    if history::gap(store).await?.is_some() {
        return Ok(());
    }
    let retried: Vec<_> = store
        .read(|replica, _| replica.0.campaigns().iter().map(|row| (row.id, row.retried)).collect());
    for (campaign, last) in retried {
        let [from, to] =
            [RetryPlace::default(), last].map(|place| Stored::retry(GROUP, campaign, place));
        let range = (from.clone(), to.clone());
        let first = move |store: &Store| first_in(store, (&range.0, &range.1), |_, _| Some(()));
        if read_aside(store, first).await?.is_some() {
            store.history_remove(from, to).await?;
        }
    }
    Ok(())
}

/// True if one of these campaigns has a lead with this number, or any has had an attempt.
pub(crate) fn has_rows_of(
    store: &Store,
    tenant: TenantId,
    campaigns: &[CampaignId],
    number: &CallerNumber,
) -> Result<bool, StoreError> {
    let holders: Vec<_> =
        campaigns.iter().map(|campaign| Stored::holder(GROUP, *campaign, number)).collect();
    let [from, to] = Stored::tries(GROUP, tenant, number);
    Ok(store.history_has(&holders)?.contains(&true)
        || first_in(store, (&from, &to), |_, _| Some(()))?.is_some())
}

/// The numbers of each lead that has one of these, in any of these campaigns.
pub(crate) fn leads_with(
    store: &Store,
    campaigns: &[CampaignId],
    numbers: &[CallerNumber],
) -> Result<Vec<Vec<CallerNumber>>, StoreError> {
    let (disk, mut leads) = (OnDisk(store), Vec::new());
    for &campaign in campaigns {
        for number in disk.having(numbers, |number| Stored::holder(GROUP, campaign, number))? {
            let lead = disk.lead_with_number(GROUP, campaign, number)?;
            leads.extend(lead.map(|(_, lead)| lead.numbers));
        }
    }
    Ok(leads)
}

/// The other numbers of a person who has these, by their leads and by the attempts to call them.
pub(crate) fn other_numbers(
    store: &Store,
    tenant: TenantId,
    campaigns: &[CampaignId],
    spellings: &[CallerNumber],
) -> Result<BTreeSet<CallerNumber>, StoreError> {
    let leads = leads_with(store, campaigns, spellings)?;
    let mut numbers: BTreeSet<CallerNumber> = leads.into_iter().flatten().collect();
    for number in spellings {
        let [from, to] = Stored::tries(GROUP, tenant, number);
        for (_, value) in store.history_between(&from, &to, ROWS_PER_PAGE)? {
            numbers.extend(
                Stored::read::<Try>(&value).into_iter().flat_map(|(_, tried)| tried.numbers),
            );
        }
    }
    numbers.retain(|number| !number.is_among(spellings));
    Ok(numbers)
}

//! Looks numbers up in the registers on this node's disk.

use tandem_callcontrol::io::Screening;
use tandem_cluster::{
    ids::{Ordinal, TenantId},
    outgoing::registers::Block,
};
use tandem_raft_store::StoreError;
use tandem_routing::name::CallerNumber;

use super::{GROUP, Store, first_in, history};
use crate::cluster::consensus::Core;

/// Whether a tenant's registers bar a number. A node that is still fetching its history asks the others.
pub(crate) async fn screen(core: &Core, tenant: TenantId, number: &CallerNumber) -> Screening {
    let (registers, numbers) = core.view(|replica, _| {
        let registers = replica.0.registers_in_force(tenant).into_iter();
        (
            registers.map(|row| (row.id, row.list.clone())).collect::<Vec<_>>(),
            replica.0.registered_as(number),
        )
    });
    for (register, list) in registers {
        for number in &numbers {
            match has(core, register, *number).await {
                Some(true) => return Screening::Listed(list),
                Some(false) => {}
                None => return Screening::Unknown,
            }
        }
    }
    Screening::Free
}

/// The same for thousands of numbers, by this node's disk alone.
pub(crate) async fn screen_all(
    core: &Core,
    tenant: TenantId,
    numbers: &[&CallerNumber],
) -> Result<Vec<Screening>, StoreError> {
    let registers: Vec<_> = core.view(|replica, _| {
        replica
            .0
            .registers_in_force(tenant)
            .into_iter()
            .map(|row| (row.id, row.list.clone()))
            .collect()
    });
    let mut verdicts = vec![Screening::Free; numbers.len()];
    if registers.is_empty() {
        return Ok(verdicts);
    }
    let mut entries = Vec::new();
    for (place, number) in numbers.iter().enumerate() {
        entries.extend(
            core.view(|replica, _| replica.0.registered_as(number))
                .into_iter()
                .map(|entry| (entry, place)),
        );
        tokio::task::consume_budget().await;
    }
    entries.sort_unstable();
    core.store.settle_history().await?;
    let store = core.store.clone();
    let read = move || {
        for (register, list) in registers {
            let mut block: Option<Block> = None;
            for (entry, place) in &entries {
                if block.as_ref().and_then(|block| block.has(*entry)).is_none() {
                    let range = [Block::key(GROUP, register, *entry), behind(register)];
                    block =
                        first_in(&store, (&range[0], &range[1]), |_, value| Block::read(value))?;
                }
                match block.as_ref().and_then(|block| block.has(*entry)) {
                    Some(true) => verdicts[*place] = Screening::Listed(list.clone()),
                    None if verdicts[*place] == Screening::Free => {
                        verdicts[*place] = Screening::Unknown
                    }
                    Some(false) | None => {}
                }
            }
        }
        Ok(verdicts)
    };
    // The task was cancelled with the runtime, or has panicked, which is logged.
    tokio::task::spawn_blocking(read).await.unwrap_or(Err(StoreError::Closed))
}

async fn has(core: &Core, register: Ordinal, number: u64) -> Option<bool> {
    if let Some(found) = on_disk(&core.store, register, number).await {
        return Some(found);
    }
    // The last blocks of a load may still be on their way to the disk.
    if core.store.settle_history().await.is_ok()
        && let Some(found) = on_disk(&core.store, register, number).await
    {
        return Some(found);
    }
    let after = Block::key(GROUP, register, number.saturating_sub(1));
    for node in core.others() {
        match history::first_row_at(core, node, after.clone()).await {
            Ok(Some((key, value)))
                if let Some(found) = block_has(register, number, &key, &value) =>
            {
                return Some(found);
            }
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(%node, %error, "a node did not give a block of a register")
            }
        }
    }
    None
}

fn block_has(register: Ordinal, number: u64, key: &[u8], value: &[u8]) -> Option<bool> {
    if Block::register_of(GROUP, key) == Some(register) {
        Block::read(value)?.has(number)
    } else {
        None
    }
}

/// A call waits for this, so it does not go to the threads that give way.
async fn on_disk(store: &Store, register: Ordinal, number: u64) -> Option<bool> {
    let (store, range) = (store.clone(), [Block::key(GROUP, register, number), behind(register)]);
    let read = move || {
        first_in(&store, (&range[0], &range[1]), |key, value| {
            block_has(register, number, key, value)
        })
    };
    // The store reports its own failures.
    tokio::task::spawn_blocking(read).await.ok()?.ok()?
}

fn behind(register: Ordinal) -> Vec<u8> {
    Block::key(GROUP, Ordinal(register.0.saturating_add(1)), 0)
}

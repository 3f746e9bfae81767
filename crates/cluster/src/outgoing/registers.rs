//! Registers: do-not-call lists of millions of numbers, as regulators issue them.
//!
//! The state has one row for each load. The numbers pass through the log in blocks, and become rows of the history. So they
//! lie on every node's disk, and reach new nodes and backups as the history does. Apply cannot read them, so a node asks its
//! disk before it calls a number.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    encode::append,
    name::{CallerNumber, Name},
    settings::numbers_reached_by,
    table::{Row, RowChange, Was},
    time::{ClusterTime, UtcMillis},
};

use crate::{
    calls::leg::Owner,
    command::{LegFact, Outcome, Rejection, Reply},
    history::shelves::Shelf,
    ids::{ContactId, GroupId, LegId, Ordinal, TenantId},
    limits::{
        REGISTER_BLOCK_NUMBERS_MAX, REGISTER_LOADS_MAX, REGISTERED_MAX, REGISTERED_PER_TENANT_MAX,
    },
    machine::Machine,
    rows::rows,
};

const FORMAT: u8 = 1;

/// One load of a list's register.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    pub tenant: TenantId,
    /// The ordinal of the command that began it.
    pub id: Ordinal,
    pub list: Name,
    /// The beginning of the day on which the regulator issued it.
    pub date: UtcMillis,
    pub numbers: u64,
    /// The lowest number that its next block may have. `None` once it is whole, and protects.
    pub next: Option<u64>,
}

/// A caller whom a node has found in a register. They are promised no callback, which could not be made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredCaller {
    pub leg: LegId,
    pub tenant: TenantId,
    pub list: Name,
}

/// All numbers of a register between two bounds. A number is its digits without the `+`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    first: u64,
    last: u64,
    /// From `first` to the lowest number, and from each to the next.
    steps: Vec<u64>,
}

/// Stored, so only append.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegisterCommand {
    /// Begins a load, in place of one of this list that has not been finished.
    Begin {
        list: Name,
        date: UtcMillis,
    },
    /// Each block begins where the one before it has ended. Those that the load has already are passed over.
    Append {
        id: Ordinal,
        blocks: Vec<Block>,
    },
    Finish {
        id: Ordinal,
        earlier: EarlierLoads,
    },
    Remove {
        list: Name,
    },
}

/// What a finished load does with the earlier ones of its list. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EarlierLoads {
    AreReplaced,
    Stay,
}

rows! {
    RegisteredCaller by LegId: |row| (row.tenant, row.leg), |leg| leg.ordinal.0.to_be_bytes();
    Register by (TenantId, Ordinal): |row| (row.tenant, (row.tenant, row.id)), |(_, id)| id.0.to_be_bytes();
}

impl std::fmt::Debug for Block {
    /// Without its numbers, which are personal data.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Block({} numbers)", self.steps.len())
    }
}

impl Block {
    /// Divides numbers into blocks from `first` on. `None` unless they rise from there.
    #[must_use]
    pub fn of_numbers(mut first: u64, numbers: &[u64]) -> Option<Vec<Self>> {
        let block = |numbers: &[u64]| {
            let before = std::iter::once(&first).chain(numbers);
            let steps =
                numbers.iter().zip(before).map(|(number, before)| number.checked_sub(*before));
            let block =
                Self { first, last: *numbers.last()?, steps: steps.collect::<Option<_>>()? };
            first = block.last.checked_add(1)?;
            block.is_in_order().then_some(block)
        };
        numbers.chunks(REGISTER_BLOCK_NUMBERS_MAX).map(block).collect()
    }

    fn is_in_order(&self) -> bool {
        let last = self.steps.iter().try_fold(self.first, |number, step| number.checked_add(*step));
        last == Some(self.last)
            && self.last < u64::MAX
            && self.steps.iter().skip(1).all(|step| *step > 0)
    }

    /// Whether the register has this number. `None` if that is for another block to say.
    #[must_use]
    pub fn has(&self, wanted: u64) -> Option<bool> {
        (self.first..=self.last).contains(&wanted).then(|| self.first_from(wanted) == Some(wanted))
    }

    /// The lowest number of this block from `lowest` on.
    #[must_use]
    pub fn first_from(&self, lowest: u64) -> Option<u64> {
        self.numbers().find(|number| *number >= lowest)
    }

    fn numbers(&self) -> impl Iterator<Item = u64> {
        self.steps.iter().scan(self.first, |number, step| {
            *number = number.checked_add(*step)?;
            Some(*number)
        })
    }

    /// Blocks are stored by their last number, so the first row from a number's key on is the one that may have it.
    #[must_use]
    pub fn key(group: GroupId, register: Ordinal, last: u64) -> Vec<u8> {
        let id = [register.0, last].map(u64::to_be_bytes).concat();
        Shelf::RegisterBlocks.key(group, &id)
    }

    /// The register of a row of the history, if that is a block.
    #[must_use]
    pub fn register_of(group: GroupId, key: &[u8]) -> Option<Ordinal> {
        Shelf::RegisterBlocks.owner_in(group, key)
    }

    /// When a stored block was written, without reading its numbers.
    #[must_use]
    pub fn time_of(value: &[u8]) -> Option<ClusterTime> {
        Some(postcard::take_from_bytes(value.strip_prefix(&[FORMAT])?).ok()?.0)
    }

    /// `None` if the row is damaged, or of a format that this program does not know.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        let (_, block): (ClusterTime, Self) =
            postcard::from_bytes(value.strip_prefix(&[FORMAT])?).ok()?;
        Some(block)
    }
}

impl Register {
    /// True for an unfinished load of this list, whose place a new one takes.
    fn is_broken_off(&self, tenant: TenantId, list: &Name) -> bool {
        self.tenant == tenant && self.list == *list && self.next.is_some()
    }
}

/// Whether so many further numbers of this tenant fit beside these loads.
fn check_room_for_numbers<'a>(
    loads: impl Iterator<Item = &'a Register>,
    tenant: TenantId,
    count: u64,
) -> Result<(), Rejection> {
    let (mut of_tenant, mut of_all) = (0_u64, 0_u64);
    for row in loads {
        of_all += row.numbers;
        if row.tenant == tenant {
            of_tenant += row.numbers;
        }
    }
    for (held, limit, whose) in
        [(of_tenant, REGISTERED_PER_TENANT_MAX, "one tenant's"), (of_all, REGISTERED_MAX, "all")]
    {
        if held.saturating_add(count) > limit {
            let what = format!("numbers in {whose} registers");
            return Err(Rejection::LimitReached { what, limit });
        }
    }
    Ok(())
}

impl Machine {
    /// All loads of all tenants, also those that are not whole yet.
    #[must_use]
    pub fn registers(&self) -> &tandem_routing::table::Table<Register> {
        &self.registers
    }

    pub fn registers_of(&self, tenant: TenantId) -> impl Iterator<Item = &Register> {
        let first = (tenant, Ordinal::default());
        let own = self.registers.iter_from(&first).take_while(move |row| row.tenant == tenant);
        own.collect::<Vec<_>>().into_iter()
    }

    /// The loads that a node must ask before it calls a number for this tenant.
    #[must_use]
    pub fn registers_in_force(&self, tenant: TenantId) -> Vec<&Register> {
        let mut whole: Vec<_> =
            self.registers_of(tenant).filter(|row| row.next.is_none()).collect();
        if !whole.is_empty() {
            let lists = self.queue.do_not_call_lists(tenant);
            whole.retain(|row| lists.contains(&row.list));
        }
        whole
    }

    /// The entries of a register that would bar this number.
    #[must_use]
    pub fn registered_as(&self, number: &CallerNumber) -> Vec<u64> {
        let spellings = self.number_ranges().spellings(number.expose());
        let reached = spellings.iter().flat_map(|spelling| numbers_reached_by(spelling));
        reached.filter_map(|number| number.strip_prefix('+')?.parse().ok()).collect()
    }

    pub(super) fn note_registered_caller(
        &mut self,
        proposer: Owner,
        fact: &LegFact<Name>,
    ) -> Outcome {
        let tenant = self.owned(proposer, fact)?.tenant;
        self.registered_callers.insert(RegisteredCaller {
            leg: fact.leg,
            tenant,
            list: fact.fact.clone(),
        });
        Ok(Reply::Done)
    }

    /// The list whose register has this contact's caller, as far as the log knows.
    pub(super) fn register_of_caller(&self, contact: ContactId) -> Option<&Name> {
        Some(&self.registered_callers.get(&self.callers_leg(contact)?.id)?.list)
    }

    pub(crate) fn forget_registered_caller(&mut self, leg: LegId) {
        self.registered_callers.remove(&leg);
    }

    pub(super) fn register_command(
        &mut self,
        tenant: TenantId,
        command: &RegisterCommand,
    ) -> Outcome {
        match command {
            RegisterCommand::Begin { list, date } => return self.begin_load(tenant, list, *date),
            RegisterCommand::Append { id, blocks } => self.append_blocks((tenant, *id), blocks)?,
            RegisterCommand::Finish { id, earlier } => {
                let row = self.registers.get(&(tenant, *id)).ok_or(Rejection::LoadMustRun)?.clone();
                if let Some(first) = row.next {
                    self.store_block(*id, &Block { first, last: u64::MAX, steps: Vec::new() });
                    self.registers.update(&row.key(), |row| row.next = None);
                }
                if *earlier == EarlierLoads::AreReplaced {
                    self.forget_registers(|other| {
                        (other.tenant, &other.list) == (tenant, &row.list) && other.id < *id
                    });
                }
            }
            RegisterCommand::Remove { list } => {
                if self.registers_of(tenant).all(|row| row.list != *list) {
                    return Err(Rejection::RegisterMustExist(list.clone()));
                }
                self.forget_registers(|row| (row.tenant, &row.list) == (tenant, list));
            }
        }
        Ok(Reply::Done)
    }

    /// Tells a plan whether the log would take a new load of so many numbers into this list now.
    ///
    /// # Errors
    /// The limit that the load would meet.
    pub fn foresee_load(&self, tenant: TenantId, list: &Name, count: u64) -> Result<(), Rejection> {
        self.check_room_for_load(tenant, list)?;
        let staying = self.registers.iter().filter(|row| !row.is_broken_off(tenant, list));
        check_room_for_numbers(staying, tenant, count)
    }

    fn check_room_for_load(&self, tenant: TenantId, list: &Name) -> Result<(), Rejection> {
        let staying = self.registers_of(tenant).filter(|row| !row.is_broken_off(tenant, list));
        if staying.count() >= REGISTER_LOADS_MAX {
            let what = "loads of registers for one tenant".to_owned();
            return Err(Rejection::LimitReached { what, limit: REGISTER_LOADS_MAX as u64 });
        }
        Ok(())
    }

    fn begin_load(&mut self, tenant: TenantId, list: &Name, date: UtcMillis) -> Outcome {
        if tenant != TenantId::DEFAULT && !self.queue.tenants().contains(&tenant) {
            return Err(Rejection::LoadMustRun);
        }
        self.check_room_for_load(tenant, list)?;
        self.forget_registers(|row| row.is_broken_off(tenant, list));
        let id = self.queue.counters().ordinal;
        self.registers.insert(Register {
            tenant,
            id,
            list: list.clone(),
            date,
            numbers: 0,
            next: Some(0),
        });
        Ok(Reply::LoadBegun(id))
    }

    fn append_blocks(
        &mut self,
        key: (TenantId, Ordinal),
        blocks: &[Block],
    ) -> Result<(), Rejection> {
        let mut next =
            self.registers.get(&key).and_then(|row| row.next).ok_or(Rejection::LoadMustRun)?;
        let new: Vec<&Block> = blocks.iter().filter(|block| block.last >= next).collect();
        for block in &new {
            if block.first != next || !block.is_in_order() {
                return Err(Rejection::Malformed(
                    "the numbers do not go on where the load has stopped".into(),
                ));
            }
            next = block.last + 1;
        }
        let count: u64 = new.iter().map(|block| block.steps.len() as u64).sum();
        check_room_for_numbers(self.registers.iter(), key.0, count)?;
        new.into_iter().for_each(|block| self.store_block(key.1, block));
        self.registers.update(&key, |row| {
            row.numbers += count;
            row.next = Some(next);
        });
        Ok(())
    }

    fn store_block(&mut self, register: Ordinal, block: &Block) {
        let (key, mut value) = (Block::key(self.group, register, block.last), vec![FORMAT]);
        append(&(self.now(), block), &mut value);
        self.history_rows.push(RowChange { key, value: Some(value), was: Was::Present });
    }

    pub(crate) fn forget_registers_without_tenant(&mut self) {
        let loading = self.registers.iter().map(|row| row.tenant);
        let gone: Vec<TenantId> = loading.filter(|tenant| !self.has_tenant(*tenant)).collect();
        self.forget_registers(|row| gone.contains(&row.tenant));
    }

    /// Each node then deletes their blocks by itself.
    fn forget_registers(&mut self, is_gone: impl Fn(&Register) -> bool) {
        for key in
            self.registers.iter().filter(|row| is_gone(row)).map(Row::key).collect::<Vec<_>>()
        {
            self.registers.remove(&key);
        }
    }
}

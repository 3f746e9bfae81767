//! A register protects once its load is whole, and its blocks answer for every number.

use std::collections::BTreeMap;

use tandem_cluster::{
    command::{Outcome, Rejection, Reply},
    ids::Ordinal,
    limits::{REGISTER_LOADS_MAX, REGISTERED_PER_TENANT_MAX},
    outgoing::{
        OutgoingCommand,
        registers::{Block, EarlierLoads, RegisterCommand},
    },
};
use tandem_routing::time::UtcMillis;

use crate::common::{GROUP, Sim, TENANT, keep, name};

struct Center {
    sim: Sim,
    history: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl Center {
    fn propose(&mut self, command: RegisterCommand) -> Outcome {
        let outcome =
            self.sim.propose(1, OutgoingCommand::Register { tenant: TENANT, command }.into());
        keep(&mut self.history, &self.sim.last.history);
        outcome
    }

    fn begin(&mut self) -> Ordinal {
        match self.propose(RegisterCommand::Begin { list: name("national"), date: UtcMillis(0) }) {
            Ok(Reply::LoadBegun(id)) => id,
            other => panic!("{other:?}"),
        }
    }

    fn append(&mut self, id: Ordinal, first: u64, numbers: &[u64]) -> Outcome {
        let blocks = Block::of_numbers(first, numbers).unwrap();
        self.propose(RegisterCommand::Append { id, blocks })
    }

    fn has(&self, id: Ordinal, number: u64) -> Option<bool> {
        let (_, value) = self.history.range(Block::key(GROUP, id, number)..).next()?;
        Block::read(value)?.has(number)
    }

    fn whole(&self) -> Vec<(Ordinal, u64)> {
        let whole = self.sim.machine.registers_of(TENANT).filter(|row| row.next.is_none());
        whole.map(|row| (row.id, row.numbers)).collect()
    }
}

// Goal: a repeated part counts once, a missing one is noticed, and the blocks know each number and each gap.
#[test]
fn a_load_has_each_number_once() {
    let mut center = Center { sim: Sim::center(), history: BTreeMap::new() };
    let numbers: Vec<u64> = (0..5_000).map(|n| 12_025_550_000 + 3 * n).collect();
    let (first, second) = numbers.split_at(2_500);
    let id = center.begin();
    assert!(matches!(center.append(id, first[2_499] + 1, second), Err(Rejection::Malformed(_))));
    for (from, part) in [(0, first), (0, first), (first[2_499] + 1, second)] {
        center.append(id, from, part).unwrap();
    }
    center.propose(RegisterCommand::Finish { id, earlier: EarlierLoads::Stay }).unwrap();
    assert_eq!(center.whole(), [(id, 5_000)]);
    for number in numbers.iter().step_by(89).chain(&numbers[2_047..2_050]).chain(numbers.last()) {
        let found = [number - 1, *number, number + 1].map(|it| center.has(id, it));
        assert_eq!(found, [Some(false), Some(true), Some(false)], "{number}");
    }
}

// Goal: the earlier load protects until the next is whole. One that has broken off replaces nothing.
#[test]
fn a_load_replaces_only_when_it_is_whole() {
    let mut center = Center { sim: Sim::center(), history: BTreeMap::new() };
    let finish = |id| RegisterCommand::Finish { id, earlier: EarlierLoads::AreReplaced };
    let old = center.begin();
    center.append(old, 0, &[7]).unwrap();
    center.propose(finish(old)).unwrap();
    let (broken, new) = (center.begin(), center.begin());
    center.append(new, 0, &[8, 9]).unwrap();
    assert_eq!(center.propose(finish(broken)), Err(Rejection::LoadMustRun));
    assert_eq!(center.whole(), [(old, 1)]);
    center.propose(finish(new)).unwrap();
    assert_eq!(center.whole(), [(new, 2)]);
    assert_eq!(center.sim.reloaded().digest(), center.sim.digest());
}

// Goal: a plan foresees the limits of the log. A whole load takes room, and one that has broken off gives its room back.
#[test]
fn a_plan_foresees_the_limits() {
    let mut center = Center { sim: Sim::center(), history: BTreeMap::new() };
    let foresee = |center: &Center, count: u64| {
        center.sim.machine.foresee_load(TENANT, &name("national"), count)
    };
    let finish = |id| RegisterCommand::Finish { id, earlier: EarlierLoads::Stay };
    let id = center.begin();
    center.append(id, 0, &[7, 8]).unwrap();
    assert_eq!(foresee(&center, REGISTERED_PER_TENANT_MAX), Ok(()));
    center.propose(finish(id)).unwrap();
    assert_eq!(foresee(&center, REGISTERED_PER_TENANT_MAX - 2), Ok(()));
    for count in [REGISTERED_PER_TENANT_MAX - 1, u64::MAX] {
        assert!(matches!(foresee(&center, count), Err(Rejection::LimitReached { .. })));
    }
    for _ in 1..REGISTER_LOADS_MAX {
        assert_eq!(foresee(&center, 1), Ok(()));
        let id = center.begin();
        center.propose(finish(id)).unwrap();
    }
    let foreseen = foresee(&center, 1).unwrap_err();
    let begin = RegisterCommand::Begin { list: name("national"), date: UtcMillis(0) };
    assert_eq!(center.propose(begin), Err(foreseen));
}

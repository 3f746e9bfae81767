//! Changes of called numbers. A number's rank in the index also follows from its extras, and from the agent whom they
//! name.

use super::State;
use crate::{entity::Number, ids::TenantId, index::numbers::Rank, name::Name, settings::Kind};

impl State {
    pub(crate) fn put_number(&mut self, number: Number) {
        match self.numbers.get(&number.number) {
            Some(before) => {
                self.index.name_agents(before.named_agents(), -1);
                self.index.inflow.count_number(before, -1);
                self.index.numbers.remove(before);
            }
            None => self.index.use_of(number.tenant).numbers += 1,
        }
        self.index.name_agents(number.named_agents(), 1);
        self.index.inflow.count_number(&number, 1);
        let rank = self.rank_of(&number);
        self.index.numbers.add(&number, rank);
        self.numbers.insert(number);
    }

    pub(crate) fn remove_number(&mut self, number: &Name) {
        if let Some(number) = self.numbers.remove(number) {
            self.index.name_agents(number.named_agents(), -1);
            self.index.inflow.count_number(number, -1);
            self.index.numbers.remove(number);
            self.index.use_of(number.tenant).numbers -= 1;
            let (tenant, name) = (number.tenant, number.number.clone());
            self.drop_extras(Kind::Number, tenant, name);
        }
    }

    pub(super) fn rank_of(&self, row: &Number) -> Rank {
        if !row.number.as_str().bytes().all(|byte| byte == b'+' || byte.is_ascii_digit()) {
            return Rank::Undialable;
        }
        if self.direct_agent(row).is_some() { Rank::Direct } else { Rank::Shared }
    }

    /// To be called when the extras of a number have changed.
    pub(crate) fn rank_anew(&mut self, number: &Name) {
        let Some(row) = self.numbers.get(number) else { return };
        let rank = self.rank_of(row);
        self.index.numbers.remove(row);
        self.index.numbers.add(row, rank);
    }

    /// To be called when an agent has come or gone. A number is direct only while the agent whom it names exists.
    pub(super) fn rank_numbers_of(&mut self, tenant: TenantId, agent: &Name) {
        let first = (tenant, agent.clone(), Name::before_all());
        let from = self.index.extras.direct_numbers.range(first..);
        let theirs = from.take_while(|(of, named, _)| *of == tenant && named == agent);
        let numbers: Vec<Name> = theirs.map(|(.., number)| number.clone()).collect();
        for number in &numbers {
            self.rank_anew(number);
        }
    }
}

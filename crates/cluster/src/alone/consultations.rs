//! Keeps the figures of a queue even when the agent of a contested call consults it.
//!
//! The queue counts a consultation as answered at once, because its wait is a contact of its own. Its end belongs to the call,
//! and is withheld. So each account notes its consultations, and the merge ends those of the account that it drops.

use serde::{Deserialize, Serialize};
use tandem_routing::{
    entity::{Colleague, QueueInterval},
    name::Name,
};

use super::{Contest, Figure, Merged, Past, Sums, lane};
use crate::{
    ids::{ContactId, OfferNumber, SiteId, TenantId},
    machine::Machine,
};

/// A consultation that a queue has answered, in the account of a contested call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Consultation {
    pub offer: OfferNumber,
    pub tenant: TenantId,
    pub queue: Name,
    pub part: ConsultationPart,
}

/// What an account has of a consultation. Stored, so only append.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConsultationPart {
    /// It was answered on this side, and the account has its end.
    Begun,
    /// It was going on when the account began, so the other side may have its end too.
    Continued,
    /// Only an account that was dropped had its end, so that is still to be counted.
    Dropped,
    /// The cluster had counted its end before it noticed the cut. Its second end is left out (`counted`). Under machine
    /// versions before 30 it counts as a second one.
    Repeated,
}

impl Consultation {
    /// What must be counted together with its account.
    pub(super) fn figure(&self) -> Option<Figure> {
        let sums = match self.part {
            ConsultationPart::Begun | ConsultationPart::Continued => return None,
            ConsultationPart::Dropped => QueueInterval { handled: 1, ..<_>::default() },
            ConsultationPart::Repeated => {
                QueueInterval { offered: 1, answered: 1, ..<_>::default() }
            }
        };
        Some(Figure::new(self.tenant, &self.queue, Sums::Queue(sums)))
    }

    fn is_among(&self, others: &[Self]) -> bool {
        others.iter().any(|other| other.offer == self.offer)
    }

    fn dropped(self) -> Self {
        Self { part: ConsultationPart::Dropped, ..self }
    }
}

impl Contest {
    /// The first note of each consultation, from this try to merge on.
    fn consultations(&self, tries: u32) -> Vec<Consultation> {
        let mut found = Vec::new();
        for (of, fact) in &self.withheld {
            if let Past::Consultation(noted) = fact
                && *of >= tries
                && !noted.is_among(&found)
            {
                found.push(noted.clone());
            }
        }
        found
    }

    /// True when the account has a consultation that began while this site served alone.
    pub(super) fn has_consultation_from(&self, site: SiteId) -> bool {
        self.consultations(0).iter().any(|noted| lane(site).contains(&noted.offer.0))
    }
}

impl Machine {
    fn consultation_with(
        &self,
        colleague: &Colleague,
        part: ConsultationPart,
    ) -> Option<Consultation> {
        let queue = self.queue.queues().get(&colleague.queue?)?;
        Some(Consultation {
            offer: colleague.offer,
            tenant: queue.tenant,
            queue: queue.name.clone(),
            part,
        })
    }

    /// The notes of a contact's consultations for an account, or a try to merge, that begins now.
    pub(super) fn continued_consultations(
        &self,
        contact: ContactId,
    ) -> impl Iterator<Item = Consultation> {
        let colleagues = self.queue.colleagues_of(contact);
        colleagues.filter_map(|row| self.consultation_with(row, ConsultationPart::Continued))
    }

    /// A queue has found a colleague for the agent of this contact.
    pub(crate) fn note_consultation(&mut self, contact: ContactId) {
        if let Some(colleague) = self.queue.colleagues().get(&contact)
            && let Some(noted) = self.consultation_with(colleague, ConsultationPart::Begun)
        {
            self.withhold(Some(contact), Past::Consultation(noted));
        }
    }

    /// The consultations of a contact that the cluster has counted as answered, and not as ended.
    fn open_consultations(&self, contact: ContactId) -> Vec<Consultation> {
        let Some(ours) = self.contests.get(&contact) else {
            return self.continued_consultations(contact).collect();
        };
        let mut noted = ours.consultations(0);
        noted.retain(|noted| noted.part != ConsultationPart::Repeated);
        noted
    }

    /// Adds the cluster's consultations to the site's account, which is about to replace the cluster's.
    pub(super) fn join_consultations(&self, account: &mut Contest, merged: Merged) {
        let (mut theirs, mut ours) =
            (account.consultations(0), self.open_consultations(account.contact));
        let is_new = merged.is_new(account.site, account.contact);
        for noted in &mut theirs {
            if noted.part == ConsultationPart::Continued && !is_new && !noted.is_among(&ours) {
                noted.part = ConsultationPart::Repeated;
            }
        }
        ours.retain(|noted| !noted.is_among(&theirs));
        let all = theirs.into_iter().chain(ours.into_iter().map(Consultation::dropped));
        account.withheld.retain(|(_, fact)| !matches!(fact, Past::Consultation(_)));
        account.withheld.extend(all.map(|noted| (0, Past::Consultation(noted))));
    }

    /// Ends the consultations that only the site has had, because its account does not count.
    pub(super) fn drop_consultations(&mut self, theirs: &Contest, merged: Merged) {
        let ours = self.open_consultations(theirs.contact);
        for noted in theirs.consultations(merged.tries) {
            if noted.part == ConsultationPart::Begun && !noted.is_among(&ours) {
                let fact = Past::Consultation(noted.dropped());
                if let Some(fact) = self.withhold(Some(theirs.contact), fact) {
                    self.take_past(theirs.site, &fact).expect("a consultation has no rows to read");
                }
            }
        }
    }

    /// Counts the end of a consultation whose colleague the merge cannot take in.
    pub(super) fn end_consultation_with(&mut self, colleague: &Colleague) {
        let noted = self.consultation_with(colleague, ConsultationPart::Dropped);
        if let Some(figure) = noted.and_then(|noted| noted.figure()) {
            self.count_of(colleague.contact, figure);
        }
    }
}

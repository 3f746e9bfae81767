//! Keeps the numbers of payment cards out of the log, when callers type them in a step that is not secret.
//!
//! The log hears each key by itself, long before the number is whole. So the leg's owner holds back all but the first digits
//! of what may become a card's number, until it knows. The relay keeps them meanwhile, so a takeover loses none.

use tandem_flow::{
    graph::{Action, Secrecy, Step},
    trail::Personal,
};
use tandem_form::card::{card_lengths, has_card_form, has_card_number_under};
use tandem_routing::{name::Name, versions::SAFE_DEFAULTS_SINCE};

use super::{Visit, VisitState};
use crate::{ids::TenantId, machine::Machine};

/// So many first digits name only a card's issuer, and are no secret.
const ISSUER_DIGITS: usize = 8;
/// The longest card with its expiry and its security code.
const CARD_ENTRY_DIGITS_MAX: usize = 29;

/// What the owner must know of a step that takes no card's number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CardGuard {
    /// The digits that the log has.
    typed: Personal,
    digits_max: usize,
}

/// What follows the digits that wait for the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Behind {
    NothingYet,
    /// A `*`, by which the caller begins again.
    Restart,
    /// Another key, or the end of the time to type.
    End,
}

/// What the owner does with the digits that wait for the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CardCheck {
    Report,
    HoldBack,
    /// They complete a card's number, go on as one beyond the step's end, or begin one that the caller gives up. The log
    /// hears of a wrong input in their place.
    Refuse,
}

impl CardGuard {
    #[must_use]
    pub fn check(&self, waiting: &str, behind: Behind) -> CardCheck {
        let all = [self.typed.0.as_str(), waiting].concat();
        if self.may_cut_card_short(&all) {
            // The rest of the number waits too, or the step's next try would take it.
            if behind == Behind::NothingYet && all.len() <= CARD_ENTRY_DIGITS_MAX {
                return CardCheck::HoldBack;
            }
            if all.len() > self.digits_max {
                return CardCheck::Refuse;
            }
        }
        if behind == Behind::Restart && self.is_amid_card(&all) {
            return CardCheck::Refuse;
        }
        let entry = all.get(..self.digits_max).unwrap_or(&all);
        // A card's number waits for its `#` too, which would be a second wrong input.
        let may_go_on = behind == Behind::NothingYet && all.len() <= self.digits_max;
        if has_card_form(entry) {
            return if may_go_on { CardCheck::HoldBack } else { CardCheck::Refuse };
        }
        let is_undecided = |length: usize| match entry.get(..length) {
            // Only the end tells a card with its security code from a longer number.
            Some(beginning) => entry.len() < self.digits_max && has_card_form(beginning),
            None => self.typed.0.len() >= ISSUER_DIGITS,
        };
        if may_go_on && card_lengths(entry.as_bytes()).iter().copied().any(is_undecided) {
            CardCheck::HoldBack
        } else {
            CardCheck::Report
        }
    }

    /// True when these digits begin as a card does, go beyond its issuer, and have not ended the step.
    fn is_amid_card(&self, digits: &str) -> bool {
        (ISSUER_DIGITS + 1..self.digits_max).contains(&digits.len())
            && !card_lengths(digits.as_bytes()).is_empty()
    }

    /// True when these digits fill the step, and begin as a card does that is longer. Only what the caller does next tells
    /// such a card from a customer number.
    fn may_cut_card_short(&self, digits: &str) -> bool {
        self.digits_max > ISSUER_DIGITS
            && digits.len() >= self.digits_max
            && card_lengths(digits.as_bytes()).iter().any(|length| *length > self.digits_max)
    }

    /// True when the step keeps an attribute that a program has given.
    #[must_use]
    pub fn keeps(&self, name: &str, value: &Personal) -> bool {
        !has_card_number_under(name, &value.0)
    }
}

impl Machine {
    /// True when typed texts and digits are refused if they hold the number of a payment card.
    #[must_use]
    pub fn refuses_cards(&self) -> bool {
        self.header().machine_version >= SAFE_DEFAULTS_SINCE
    }

    /// The flows of a tenant in which a number that looks like a card's can arrive, and is refused.
    pub fn flows_refusing_cards(&self, tenant: TenantId) -> impl Iterator<Item = &Name> {
        let refuses = |step: &Step| match &step.action {
            _ if step.takes_card_like => false,
            Action::Collect(collect) => {
                collect.secrecy == Secrecy::Open && collect.digits_max > ISSUER_DIGITS
            }
            Action::Ask(_) => true,
            _ => false,
        };
        let flows = self.queue.flows_of(tenant);
        flows.filter(move |(_, flow)| flow.steps.iter().any(refuses)).map(|(name, _)| name)
    }

    pub(super) fn card_guard(&self, visit: &Visit) -> Option<CardGuard> {
        if visit.state != VisitState::Flow || !self.refuses_cards() {
            return None;
        }
        let step = self.queue.flow_named(visit.tenant, &visit.walk.flow)?.step(&visit.walk.step)?;
        let digits_max = match &step.action {
            _ if step.takes_card_like => return None,
            Action::Collect(collect) => collect.digits_max,
            Action::Ask(_) => 0,
            _ => return None,
        };
        Some(CardGuard { typed: visit.walk.typed.clone(), digits_max })
    }
}

//! Decides what the saving of a script's page changes.
//!
//! Apply cannot read a contact's answers, so the proposer judges a page. [`ContactForms::save_page`] checks what was typed,
//! and returns a [`Draft`]. The proposer asks the page's program, if it has one, and the draft then makes the command.

use std::sync::Arc;

use tandem_flow::limits::ATTRIBUTE_LEN_MAX;
use tandem_form::{
    answer::{Answers, Unfit},
    card::has_card_number_under,
    form::{Page, Purpose},
    limits::ANSWERS_BYTES_MAX,
};
use tandem_routing::{
    name::{CallerNumber, Name},
    settings::form::FormRules,
    time::ClusterTime,
};

use super::{
    FormCommand,
    answers::{Filling, Fillings, OF_THE_CONTACT, SavePage, Saving},
};
use crate::{
    command::Command,
    history::outcome::Outcome,
    ids::{ContactId, TenantId},
    limits::{SAVED_WITHIN_MS, SAVINGS_MAX},
};

/// What a program that gives no answer counts as.
pub const FAILED: &str = "failed";

/// All that is saved of one contact's forms.
#[derive(Debug)]
pub struct ContactForms {
    pub tenant: TenantId,
    pub contact: ContactId,
    pub fillings: Fillings,
    /// One for each filling.
    pub versions: Vec<Arc<FormRules>>,
    /// What flows know of the caller now.
    pub of_flows: Answers,
}

/// What an agent has typed on one page.
#[derive(Debug)]
pub struct TypedPage<'a> {
    /// Empty: the script that was begun last.
    pub form: &'a str,
    pub page: &'a str,
    pub answers: Answers,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// The page is done, so all of its answers must fit.
    Next,
    /// The page stays open, and the answers that fit are saved.
    Stay,
}

/// What becomes of an answer that looks like the number of a payment card.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cards {
    Refused,
    /// Only its field judges it.
    LeftToField,
}

/// What the proposer knows of the contact when it makes the command.
#[derive(Debug)]
pub struct Circumstances {
    pub now: ClusterTime,
    /// `None` while the contact is live.
    pub ended: Option<ClusterTime>,
    pub is_erased: bool,
    pub caller: CallerNumber,
    /// Who saves the page.
    pub agent: Option<Name>,
    /// The contact's outcome so far. It matters only if [`Draft::changes_outcome`].
    pub outcome: Option<Outcome>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SaveRefusal {
    #[error(
        "{0} has no such script; a script begins when an agent gets a contact in a queue that has one"
    )]
    ScriptMustBeBegun(ContactId),
    #[error("script {form} has no page {page:?}")]
    PageMustExist { form: Name, page: String },
    #[error(
        "the saved answers do not lead to page {0}; open the script again, because somebody may have changed them"
    )]
    PageMustBeReached(String),
    #[error("page {page} has no field {field:?}")]
    FieldMustExist { page: String, field: String },
    #[error("{field} {fault}; the page was not saved")]
    AnswerMustFit { field: String, fault: Unfit },
    #[error(
        "the answers to one form may have {} bytes in all; shorten the longest",
        ANSWERS_BYTES_MAX
    )]
    AnswersMustHaveRoom,
    #[error("{0} has ended more than a day ago, so its answers can no longer be changed")]
    ContactMustBeRecent(ContactId),
    #[error("the caller of {0} was erased, so it takes no answers")]
    CallerMustNotBeErased(ContactId),
    #[error("the scripts of {} were saved {} times, and take no more", .0, SAVINGS_MAX)]
    SavingsMustHaveRoom(ContactId),
}

/// A page that may be saved.
#[derive(Debug)]
pub struct Draft<'a> {
    pub rules: &'a FormRules,
    pub page: &'a Page,
    /// The script with this page.
    pub filling: Filling,
    /// Tells the agent what is not saved. It may be empty.
    pub notice: String,
    forms: &'a ContactForms,
    saving: Saving,
    cards: Cards,
    outcome_before: Option<Name>,
    /// The page has other answers than before, or is done for the first time.
    is_changed: bool,
}

/// True for a text that may be an attribute's name or value.
#[must_use]
pub fn is_short(text: &str) -> bool {
    text.chars().count() <= ATTRIBUTE_LEN_MAX
}

impl ContactForms {
    #[must_use]
    pub fn is_script(&self, at: usize) -> bool {
        self.versions[at].form.purpose == Purpose::Script
    }

    /// A filling with what has become known since its last saving, and that news.
    #[must_use]
    pub fn with_news(&self, at: usize) -> (Filling, Saving) {
        let mut filling = self.fillings.all[at].clone();
        let mut news = Saving::of(&filling.form);
        let is_new = |(name, value): &(&String, &String)| {
            !OF_THE_CONTACT.contains(&name.as_str()) && filling.of_flows.get(*name) != Some(value)
        };
        news.of_flows = self.of_flows.iter().filter(is_new).collect();
        // After a transfer to another script, the caller need not repeat what they have said.
        for (earlier, rules) in self.fillings.all.iter().zip(&self.versions).take(at) {
            let answers =
                rules.form.fill(&earlier.answers, &earlier.attributes).answers().0.into_iter();
            news.attributes.extend(answers.filter(|(name, answer)| {
                is_short(answer) && !filling.attributes.contains_key(name)
            }));
        }
        if !filling.is_erased {
            filling.add(news.clone());
        }
        (filling, news)
    }

    /// The script as it would be with these answers, whether they fit or not.
    ///
    /// # Errors
    /// If the script has no such page or field, or does not lead to that page.
    pub fn try_page(&self, typed: TypedPage<'_>) -> Result<(&FormRules, Filling), SaveRefusal> {
        let at = self.script_named(typed.form)?;
        let rules = &*self.versions[at];
        let (mut filling, _) = self.with_news(at);
        open_page(rules, &filling, &typed)?;
        filling.answers.extend(typed.answers.0);
        Ok((rules, filling))
    }

    /// # Errors
    /// As for [`Self::try_page`], and if the answers do not fit.
    pub fn save_page(
        &self,
        typed: TypedPage<'_>,
        step: Step,
        cards: Cards,
    ) -> Result<Draft<'_>, SaveRefusal> {
        let at = self.script_named(typed.form)?;
        let rules = &*self.versions[at];
        let (filling, news) = self.with_news(at);
        let page = open_page(rules, &filling, &typed)?;
        let mut draft = Draft {
            rules,
            page,
            outcome_before: outcome_of(rules, &filling),
            filling,
            notice: String::new(),
            forms: self,
            saving: Saving { page: page.name.clone(), is_done: step == Step::Next, ..news },
            cards,
            is_changed: false,
        };
        draft.take_answers(typed.answers)?;
        Ok(draft)
    }

    fn script_named(&self, form: &str) -> Result<usize, SaveRefusal> {
        let is_named = |at: &usize| form.is_empty() || self.fillings.all[*at].form.as_str() == form;
        let mut scripts = (0..self.versions.len()).filter(|at| self.is_script(*at));
        scripts.rfind(is_named).ok_or(SaveRefusal::ScriptMustBeBegun(self.contact))
    }
}

fn outcome_of(rules: &FormRules, filling: &Filling) -> Option<Name> {
    rules.form.fill(&filling.answers, &filling.attributes).outcome(&filling.saved)?.parse().ok()
}

/// The page that was typed on, if it may be saved.
fn open_page<'a>(
    rules: &'a FormRules,
    filling: &Filling,
    typed: &TypedPage<'_>,
) -> Result<&'a Page, SaveRefusal> {
    let Some(page) = rules.form.pages.iter().find(|page| page.name == typed.page) else {
        return Err(SaveRefusal::PageMustExist {
            form: filling.form.clone(),
            page: typed.page.to_owned(),
        });
    };
    let filled = rules.form.fill(&filling.answers, &filling.attributes);
    let last = filled.next_place(&filling.saved).unwrap_or(usize::MAX);
    let place = filled.pages.iter().position(|filled| filled.page.name == page.name);
    if place.is_none_or(|place| place > last) {
        return Err(SaveRefusal::PageMustBeReached(page.name.clone()));
    }
    match typed.answers.keys().find(|given| page.fields.iter().all(|field| field.name != **given)) {
        Some(field) => {
            Err(SaveRefusal::FieldMustExist { page: page.name.clone(), field: field.clone() })
        }
        None => Ok(page),
    }
}

impl<'a> Draft<'a> {
    /// Puts what has changed on the page into the saving.
    fn take_answers(&mut self, typed: Answers) -> Result<(), SaveRefusal> {
        let mut answers = self.filling.answers.clone();
        answers.extend(typed.0);
        let filled = self.rules.form.fill(&answers, &self.filling.attributes);
        for shown in self.page.fields.iter().filter_map(|field| filled.field(&field.name)) {
            let name = &shown.field.name;
            let known = self.filling.answers.get(name);
            // A field finds only the plainest spellings, because it also reads what is stored already.
            let is_card = self.cards == Cards::Refused
                && shown.is_given
                && !shown.field.takes_card_like
                && !shown.field.kind.has_choices()
                && known != Some(&shown.answer)
                && has_card_number_under(name, &shown.answer);
            match shown.fault.or(is_card.then_some(Unfit::CardNumber)) {
                Some(fault) if self.saving.is_done => {
                    return Err(SaveRefusal::AnswerMustFit { field: name.clone(), fault });
                }
                Some(fault) if shown.is_given => {
                    self.notice = format!("The rest is saved, but {name} {fault}.");
                }
                Some(_) | None => {
                    // An empty answer is stored only where it takes back an earlier one, or an attribute's suggestion.
                    let blank = shown.field.from.is_none().then_some("");
                    if known.map(String::as_str).or(blank) != Some(&shown.answer) {
                        self.saving.answers.insert(name.clone(), shown.answer.clone());
                    }
                }
            }
        }
        let is_newly_done = self.saving.is_done && !self.filling.saved.contains(&self.page.name);
        self.is_changed = is_newly_done || !self.saving.answers.is_empty();
        self.filling.add(self.saving.clone());
        if self.filling.answers.bytes() > ANSWERS_BYTES_MAX {
            return Err(SaveRefusal::AnswersMustHaveRoom);
        }
        Ok(())
    }

    /// The address of the program that must be asked before the page is saved.
    #[must_use]
    pub fn program(&self) -> Option<&'a str> {
        if self.saving.is_done { self.page.ask.as_deref() } else { None }
    }

    /// Adds the attributes that the program has given. Its answer is the one with the page's name.
    pub fn add_reply(&mut self, mut told: Answers) {
        if self.cards == Cards::Refused && self.rules.form.drop_cards(&mut told) {
            self.notice =
                "The page is saved, but not the card's number in its program's reply.".to_owned();
        }
        self.saving.attributes.extend(told.0);
        if self.saving.attributes.get(&self.page.name).is_some_and(|answer| answer == FAILED) {
            self.notice = "The page is saved, but its program has not answered.".to_owned();
        }
        self.filling.add(self.saving.clone());
    }

    /// False when all of it is saved already, so that no command is needed.
    #[must_use]
    pub fn has_news(&self) -> bool {
        self.is_changed || !self.saving.attributes.is_empty() || !self.saving.of_flows.is_empty()
    }

    /// True when the script leads to another outcome than before.
    #[must_use]
    pub fn changes_outcome(&self) -> bool {
        outcome_of(self.rules, &self.filling) != self.outcome_before
    }

    /// A script takes back only its own outcome, and leaves the note.
    fn new_outcome(&self, known: Option<Outcome>) -> Option<Outcome> {
        if !self.changes_outcome() {
            return None;
        }
        let code = outcome_of(self.rules, &self.filling);
        let (known, note) = known.map(|known| (known.code, known.note)).unwrap_or_default();
        let ContactForms { tenant, contact, .. } = *self.forms;
        (code.is_some() || known == self.outcome_before).then_some(Outcome {
            contact,
            tenant,
            code,
            note,
        })
    }

    /// # Errors
    /// If the contact takes no more answers.
    pub fn command(&self, circumstances: Circumstances) -> Result<Command, SaveRefusal> {
        let Circumstances { now, ended, is_erased, caller, agent, outcome } = circumstances;
        let ContactForms { tenant, contact, ref fillings, .. } = *self.forms;
        if ended.is_some_and(|ended| now.since(ended).0 > SAVED_WITHIN_MS) {
            return Err(SaveRefusal::ContactMustBeRecent(contact));
        }
        if is_erased {
            return Err(SaveRefusal::CallerMustNotBeErased(contact));
        }
        if fillings.savings >= SAVINGS_MAX {
            return Err(SaveRefusal::SavingsMustHaveRoom(contact));
        }
        let filled = self.rules.form.fill(&self.filling.answers, &self.filling.attributes);
        let mut saving = self.saving.clone();
        saving.lead_on(&filled, &self.filling.saved);
        let page = SavePage {
            contact,
            turn: fillings.savings + 1,
            saving,
            counting: filled.answers(),
            caller,
            agent,
            outcome: self.new_outcome(outcome),
            ended,
        };
        Ok(Command::Form { tenant, command: FormCommand::SavePage(page).into() })
    }
}

//! A campaign's list of leads as a table, from which an import gets the same leads (`docs/operating/changing-leads.md`).

use jiff::Timestamp;
use tandem_cluster::campaigns::attempt::AttemptResult;
use tandem_proto::api::v1 as api;

/// The first titles, by which an import knows such a list.
pub const HEAD: [&str; 8] =
    ["lead", "reference", "name", "numbers", "state", "calls", "result", "last_attempt"];
/// Those of them that say where a lead stands in its campaign, and nothing about the person.
const OF_THE_CAMPAIGN: [&str; 5] = ["lead", "state", "calls", "result", "last_attempt"];
const FURTHER: [&str; 4] = ["time_zone", "consent", "consent_ends", "do_not_call"];
/// Stands before the title of an attribute, which could otherwise be taken for another role.
pub(super) const ATTRIBUTE: &str = "attribute:";

pub(super) fn is_of_the_campaign(head: &[String], title: &str) -> bool {
    OF_THE_CAMPAIGN.contains(&title) && head.iter().take(HEAD.len()).map(String::as_str).eq(HEAD)
}

/// The columns behind [`HEAD`].
#[derive(Debug, Default)]
pub struct Columns {
    /// A title stands here as often as one lead has it.
    attributes: Vec<String>,
}

impl Columns {
    /// Adds the attributes of a lead that have no column yet.
    pub fn widen(&mut self, lead: &api::Lead) {
        let (_, left) = self.values(lead);
        self.attributes.extend(left.into_iter().map(|attribute| attribute.title.clone()));
    }

    /// Those of [`HEAD`] too.
    #[must_use]
    pub fn titles(&self) -> Vec<String> {
        let attributes = self.attributes.iter().map(|title| format!("{ATTRIBUTE}{title}"));
        HEAD.into_iter().chain(FURTHER).map(str::to_owned).chain(attributes).collect()
    }

    /// `None` if one of the lead's attributes has no column.
    #[must_use]
    pub fn cells(&self, row: &api::CampaignLead) -> Option<Vec<String>> {
        let nobody = api::Lead::default();
        let lead = row.lead.as_ref().unwrap_or(&nobody);
        let (consent, ends) = if lacks_consent(row, lead) {
            // An empty cell would let a campaign call them that needs no consent, and a "no" would opt them out.
            ("none".to_owned(), String::new())
        } else {
            (lead.consent_source.clone(), end_text(lead.consent_ends_utc_ms))
        };
        let mark = if lead.has_opted_out { "yes" } else { "" };
        let further = [lead.time_zone.clone(), consent, ends, mark.to_owned()];
        let (values, left) = self.values(lead);
        left.is_empty().then(|| further.into_iter().chain(values).collect())
    }

    /// The cells of a lead's attributes, and the attributes that have no column.
    fn values<'a>(&self, lead: &'a api::Lead) -> (Vec<String>, Vec<&'a api::LeadAttribute>) {
        let mut left = Vec::from_iter(&lead.attributes);
        let mut values = Vec::new();
        for title in &self.attributes {
            let place = left.iter().position(|attribute| attribute.title == *title);
            values.push(place.map(|at| left.remove(at).value.clone()).unwrap_or_default());
        }
        (values, left)
    }
}

/// True if a row has said that they have none, or the campaign has given them up for lack of one.
fn lacks_consent(row: &api::CampaignLead, lead: &api::Lead) -> bool {
    use AttemptResult::{NoConsent, OptedOut};
    let is_over = matches!(row.state.as_str(), "closed" | "done");
    let was_refused = [NoConsent.word(), OptedOut.word()].contains(&row.result.as_str());
    lead.consent_ends_utc_ms == 1 || is_over && was_refused && lead.consent_source.is_empty()
}

fn end_text(utc_ms: u64) -> String {
    let ms = i64::try_from(utc_ms).ok().filter(|ms| *ms > 0);
    let at = ms.and_then(|ms| Timestamp::from_millisecond(ms).ok());
    at.map(|at| format!("{at:.0}")).unwrap_or_default()
}

//! The demo's forms and articles, and the reviews of its first calls.

use std::{collections::BTreeSet, time::Duration};

use anyhow::Result;
use tandem_node::rpc::{
    articles_client::ArticlesClient, contacts_client::ContactsClient,
    recordings_client::RecordingsClient, reviews_client::ReviewsClient,
};
use tandem_proto::api::v1 as api;
use tandem_routing::time::UtcMillis;

use super::sites::SITES;
use crate::{CliError, connect::Session};

pub(super) const DOCUMENT: &str = concat!(
    include_str!("../../../../deploy/forms/script.toml"),
    include_str!("../../../../deploy/forms/scorecard.toml"),
    include_str!("../../../../deploy/forms/survey.toml"),
);
pub(super) const SCRIPT: &str = "sales-call";
pub(super) const SCORECARD: &str = "service";
pub(super) const SURVEY: &str = "after-call";

/// The name, the title, the queues and the text of each.
const ARTICLES: [(&str, &str, &[&str], &str); 6] = [
    (
        "plans",
        "Plans and prices",
        &[],
        "Basic: one person, £12 a month.\nFamily: up to five people, £29 a month.\nPremium: Family with calls abroad, £39 a month.\n\n\
         Every plan can be cancelled at the end of any month.",
    ),
    (
        "identity",
        "Checking who is calling",
        &[],
        "Ask for the customer number and the postcode before you give any detail of an account.\n\n\
         If one of them is wrong, offer to call the number that is stored in the account.",
    ),
    (
        "discounts",
        "Discounts that you may give",
        &["sales", "website"],
        "You may give the first month free to a caller who changes from another provider.\n\nAny other discount needs a supervisor.",
    ),
    (
        "no-connection",
        "The caller has no connection",
        &["support", "website"],
        "1. Ask whether the router's light is green.\n2. Have them unplug it for ten seconds.\n\
         3. If the light stays red, book a technician, and set the outcome to escalated.",
    ),
    (
        "refunds",
        "Refunds",
        &["billing", "returns", "website"],
        "A refund goes to the card or account that has paid, and takes up to five working days.\n\n\
         Never ask for a card's number, and never type one.",
    ),
    (
        "returning-a-router",
        "Returning a router",
        &["returns", "support"],
        "A router can be returned within 30 days, with its cable. We send the label by e-mail, and pay the postage.",
    ),
];
/// She is a user, and can answer a score.
const SCORED_AGENT: &str = "camille";
const HER_ANSWERS: [(&str, &str); 4] =
    [("greeting", "yes"), ("identity", "n/a"), ("listening", "mostly"), ("solved", "yes")];
const LOOK_EVERY: Duration = Duration::from_secs(5);

pub(super) async fn put_articles(session: &Session) -> Result<()> {
    let articles = ARTICLES.map(|(name, title, queues, text)| api::Article {
        name: name.to_owned(),
        title: title.to_owned(),
        text: text.to_owned(),
        queues: queues.iter().map(|queue| (*queue).to_owned()).collect(),
        changed_utc_ms: 0,
    });
    let request = api::PutArticlesRequest { articles: articles.into(), ..<_>::default() };
    session.change(&request, ArticlesClient::put).await?;
    Ok(())
}

/// The made-up past has no recordings, and agents see no review from before they were hired. So each team gets an open review
/// of a call that can be heard, and one agent gets a score.
///
/// A request fails when a drill has taken the node away. The next round asks again.
pub(super) async fn review_first_calls(session: Session, began: UtcMillis) {
    let (mut contacts, mut teams, mut is_scored) = (BTreeSet::new(), BTreeSet::new(), false);
    while teams.len() < SITES.len() || !is_scored {
        tokio::time::sleep(LOOK_EVERY).await;
        is_scored = is_scored || score_a_call(&session, began).await == Ok(true);
        if teams.len() < SITES.len() {
            open_reviews(&session, &mut contacts, &mut teams).await.ok();
        }
    }
}

/// False while she has not ended a call.
async fn score_a_call(session: &Session, began: UtcMillis) -> Result<bool, CliError> {
    let agent = SCORED_AGENT.to_owned();
    let hers =
        api::SearchContactsRequest { agent: agent.clone(), from_utc_ms: began.0, ..<_>::default() };
    let Some(record) = session.look(&hers, ContactsClient::search).await?.records.pop() else {
        return Ok(false);
    };
    let (contact, form) = (record.id, SCORECARD.to_owned());
    let request = api::OpenReviewRequest { contact, agent, form, ..<_>::default() };
    let review = session.change(&request, ReviewsClient::open).await?;
    if review.state == "open" {
        let answers =
            HER_ANSWERS.map(|(field, answer)| (field.to_owned(), answer.to_owned())).into();
        let request = api::ScoreReviewRequest { id: review.id, answers, ..<_>::default() };
        session.change(&request, ReviewsClient::score).await?;
    }
    Ok(true)
}

async fn open_reviews(
    session: &Session,
    contacts: &mut BTreeSet<String>,
    teams: &mut BTreeSet<String>,
) -> Result<(), CliError> {
    let all = api::ListRecordingsRequest::default();
    for recording in session.look(&all, RecordingsClient::list).await?.recordings {
        let Some(agent) = recording.agents.into_iter().next() else { continue };
        if recording.state != "stored" || !contacts.insert(recording.contact.clone()) {
            continue;
        }
        let (contact, form) = (recording.contact, SCORECARD.to_owned());
        let request = api::OpenReviewRequest { contact, agent, form, ..<_>::default() };
        let review = session.change(&request, ReviewsClient::open).await?;
        if review.state == "open" {
            teams.insert(review.team);
        }
    }
    Ok(())
}

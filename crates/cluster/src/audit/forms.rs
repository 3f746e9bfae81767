//! What the audit says of answers, articles and reviews. It holds nothing that somebody has typed.

use tandem_routing::settings::Value;

use super::subject::{Subject, named, text};
use crate::forms::{FormCommand, answers::SavePage};

pub(super) fn subjects(command: &FormCommand) -> Vec<Subject> {
    match command {
        FormCommand::SavePage(SavePage { contact, saving, .. }) => {
            vec![named(
                "contact",
                contact,
                [("script", text(&saving.form)), ("page", text(&saving.page))],
            )]
        }
        FormCommand::PutArticles(articles) => {
            let subject = |(name, article): &(_, Option<_>)| {
                named("article", name, [("exists", Value::Flag(article.is_some()))])
            };
            articles.iter().map(subject).collect()
        }
        FormCommand::ChangeReview(change) => {
            vec![named("review", change.id, [("state", text(change.state.word()))])]
        }
        FormCommand::NoteDrawn { .. } => Vec::new(),
    }
}

//! `tandem review`.

use std::time::Duration;

use clap::{Args, Subcommand};
use jiff::Timestamp;
use tandem_node::rpc::reviews_client::ReviewsClient;
use tandem_proto::api::v1 as api;

use super::{Period, by_name, export, pair, shown, warn_of_missing_history};
use crate::{
    CliError, Connection, PAGE,
    connect::{Session, block_on},
    moments,
    output::{self, Form, or_dash},
    records::time,
};

/// A draw reads all contacts of a week.
const DRAW_WITHIN: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    connection: Connection,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List reviews, those of the latest contacts first.
    #[command(
        after_help = "Examples:\n  tandem review list --state open\n  tandem review list --agent amy --from 2027-01-01"
    )]
    List {
        #[command(flatten)]
        wanted: Wanted,
        /// Show at most this many reviews.
        #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Show a review with its questions, scores, comments and remarks.
    #[command(after_help = "Example:\n  tandem review show review_0_123_4f2a9c01")]
    Show {
        /// ID of the review.
        id: String,
    },
    /// Choose an ended contact for a review.
    #[command(
        after_help = "Examples:\n  tandem review open contact_0_123\n  tandem review open contact_0_123 --agent amy --form service --calibration"
    )]
    Open {
        /// ID of the contact.
        contact: String,
        /// The agent whose part is judged. It is needed if several have talked.
        #[arg(long)]
        agent: Option<String>,
        /// The scorecard. It is needed if there are several.
        #[arg(long)]
        form: Option<String>,
        /// Let several reviewers score it without seeing each other's scores. It counts in no figure.
        #[arg(long)]
        calibration: bool,
    },
    /// Draw a week's random sample now. Without this, it is drawn when the week is over.
    #[command(
        after_help = "Examples:\n  tandem review draw\n  tandem review draw --form service --week 2027-01-04"
    )]
    Draw {
        /// The scorecard. It is needed if there are several.
        #[arg(long)]
        form: Option<String>,
        /// Any day of the week, which begins on Monday in UTC [default: this week].
        #[arg(long, value_name = "DAY", value_parser = within_day)]
        week: Option<Timestamp>,
    },
    /// Score a review, correct its score, or settle a dispute with a new one.
    #[command(
        after_help = "Examples:\n  tandem review score review_0_123_4f2a9c01 --answer greeting=yes --answer solved=partly --comment '1:05 Good summary.'\n  tandem review score review_0_123_4f2a9c01 --answer greeting=yes --answer solved=yes --text 'I heard it again.'"
    )]
    Score {
        /// ID of the review.
        id: String,
        /// An answer; repeat it for each question, also in a correction.
        #[arg(long, required = true, value_name = "FIELD=VALUE", value_parser = pair)]
        answer: Vec<(String, String)>,
        /// A comment, which may begin with a moment of the recording; may be repeated.
        #[arg(long, value_name = "[M:SS] TEXT", value_parser = comment)]
        comment: Vec<api::ReviewComment>,
        /// Why a dispute is settled with this score.
        #[arg(long)]
        text: Option<String>,
    },
    /// Agree with a score, as the agent whose work it judges.
    #[command(after_help = "Example:\n  tandem review agree review_0_123_4f2a9c01")]
    Agree {
        #[command(flatten)]
        judged: Judged,
        /// A remark.
        #[arg(long)]
        text: Option<String>,
    },
    /// Dispute a score, as the agent whose work it judges.
    #[command(
        after_help = "Example:\n  tandem review dispute review_0_123_4f2a9c01 --text 'I did ask for the postcode, at 0:40.'"
    )]
    Dispute {
        #[command(flatten)]
        judged: Judged,
        /// What is wrong with the score.
        #[arg(long)]
        text: Option<String>,
    },
    /// Settle a dispute and keep the score, end a calibration and show its scores, or withdraw a review.
    #[command(
        after_help = "Examples:\n  tandem review close review_0_123_4f2a9c01 --text 'The postcode was not checked.'\n  tandem review close review_0_123_4f2a9c01 --withdraw --text 'A test call.'"
    )]
    Close {
        /// ID of the review.
        id: String,
        /// Withdraw the review, so that its score counts nowhere.
        #[arg(long)]
        withdraw: bool,
        /// The reason. A dispute and a withdrawal need one.
        #[arg(long)]
        text: Option<String>,
    },
    /// Print the scores that count as CSV, with a row for each question.
    #[command(
        after_help = "Example:\n  tandem review export --from 2027-01-01 --to 2027-01-31 > scores.csv"
    )]
    Export(Wanted),
}

#[derive(Debug, Args)]
struct Judged {
    /// ID of the review.
    id: String,
    /// The agent for whom an administrator answers [default: you].
    #[arg(long)]
    agent: Option<String>,
}

#[derive(Debug, Args)]
struct Wanted {
    /// Only reviews of this agent's work.
    #[arg(long)]
    agent: Option<String>,
    /// Only reviews of agents who were in this team, or in one below it.
    #[arg(long)]
    team: Option<String>,
    /// Only reviews by this scorecard.
    #[arg(long)]
    form: Option<String>,
    /// Only reviews in this state.
    #[arg(long, value_parser = ["open", "scored", "agreed", "disputed", "settled", "withdrawn", "closed"])]
    state: Option<String>,
    /// Only reviews that were opened for this cause.
    #[arg(long, value_parser = ["random", "rating", "hold", "hand", "calibration"])]
    cause: Option<String>,
    /// Only reviews of this contact.
    #[arg(long, value_name = "ID")]
    contact: Option<String>,
    #[command(flatten)]
    period: Period,
}

/// The middle of a day, because east of Greenwich a Monday begins in UTC's week before.
fn within_day(text: &str) -> Result<Timestamp, String> {
    let (begins, ends) = (moments::from(text)?.as_second(), moments::to(text)?.as_second());
    Timestamp::from_second(begins.midpoint(ends)).map_err(|error| error.to_string())
}

fn comment(typed: &str) -> Result<api::ReviewComment, String> {
    let typed = typed.trim();
    let (first, rest) = typed.split_once(char::is_whitespace).unwrap_or((typed, ""));
    let parts: Option<Vec<u32>> = first.split(':').map(|part| part.parse().ok()).collect();
    let (hours, minutes, seconds) = match parts.as_deref() {
        None | Some([_]) => {
            return Ok(api::ReviewComment { text: typed.to_owned(), ..<_>::default() });
        }
        Some(&[minutes, seconds @ ..60]) => (0, minutes, seconds),
        Some(&[hours, minutes @ ..60, seconds @ ..60]) => (hours, minutes, seconds),
        Some(_) => return Err(format!("{first} is no moment; write it as 1:05 or 1:02:05")),
    };
    let at_s = (u64::from(hours) * 60 + u64::from(minutes)) * 60 + u64::from(seconds);
    Ok(api::ReviewComment {
        text: rest.trim().to_owned(),
        at_ms: Some(at_s * 1_000),
        ..<_>::default()
    })
}

pub(crate) fn run(arguments: Arguments) -> Result<(), CliError> {
    let (output, mut session) = (arguments.connection.output, Session::new(&arguments.connection)?);
    let tenant = session.tenant();
    block_on(async {
        let changed = match arguments.command {
            Command::List { wanted, limit } => return wanted.list(&session, output, limit).await,
            Command::Export(wanted) => return wanted.export(&session, output).await,
            Command::Show { id } => {
                let request = api::ReviewRequest { tenant, id, agent: String::new() };
                let review = session.look(&request, ReviewsClient::show).await?;
                return output::print(output, &review, details);
            }
            Command::Draw { form, week } => {
                let request = api::DrawReviewsRequest {
                    tenant,
                    form: form.unwrap_or_default(),
                    week_utc_ms: moments::utc_ms(week),
                };
                session.allow(DRAW_WITHIN);
                let reply = session.change(&request, ReviewsClient::draw).await?;
                return output::print(output, &reply, drawn);
            }
            Command::Open { contact, agent, form, calibration } => {
                let (agent, form) = (agent.unwrap_or_default(), form.unwrap_or_default());
                let request = api::OpenReviewRequest { tenant, contact, agent, form, calibration };
                let review = session.change(&request, ReviewsClient::open).await?;
                return output::print(output, &review, details);
            }
            Command::Score { id, answer, comment, text } => {
                let request = api::ScoreReviewRequest {
                    tenant,
                    id,
                    answers: by_name("--answer", answer)?,
                    comments: comment,
                    text: text.unwrap_or_default(),
                    ..<_>::default()
                };
                session.change(&request, ReviewsClient::score).await?
            }
            Command::Agree { judged, text } => {
                session.change(&judged.request(tenant, text), ReviewsClient::respond).await?
            }
            Command::Dispute { judged, text } => {
                let request =
                    api::RespondToReviewRequest { dispute: true, ..judged.request(tenant, text) };
                session.change(&request, ReviewsClient::respond).await?
            }
            Command::Close { id, withdraw, text } => {
                let text = text.unwrap_or_default();
                let request = api::CloseReviewRequest { tenant, id, withdraw, text };
                session.change(&request, ReviewsClient::close).await?
            }
        };
        output::print(output, &changed, standing)
    })
}

impl Judged {
    fn request(self, tenant: String, text: Option<String>) -> api::RespondToReviewRequest {
        let (agent, text) = (self.agent.unwrap_or_default(), text.unwrap_or_default());
        api::RespondToReviewRequest { tenant, id: self.id, agent, dispute: false, text }
    }
}

impl Wanted {
    fn request(self, session: &Session) -> Result<api::ListReviewsRequest, CliError> {
        let (from_utc_ms, to_utc_ms) = self.period.utc_ms()?;
        Ok(api::ListReviewsRequest {
            tenant: session.tenant(),
            agent: self.agent.unwrap_or_default(),
            team: self.team.unwrap_or_default(),
            form: self.form.unwrap_or_default(),
            state: self.state.unwrap_or_default(),
            cause: self.cause.unwrap_or_default(),
            contact: self.contact.unwrap_or_default(),
            from_utc_ms,
            to_utc_ms,
            ..<_>::default()
        })
    }

    async fn list(self, session: &Session, form: Form, limit: u32) -> Result<(), CliError> {
        let (mut request, mut all) = (self.request(session)?, api::ListReviewsReply::default());
        let mut left = limit;
        while left > 0 {
            request.page_size = left.min(PAGE);
            let page = session.look(&request, ReviewsClient::list).await?;
            left = left.saturating_sub(page.reviews.len() as u32);
            all.reviews.extend(page.reviews);
            all.incomplete |= page.incomplete;
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() {
                break;
            }
        }
        if all.incomplete {
            warn_of_missing_history();
        }
        if !request.page_token.is_empty() {
            output::say(&format!("note: these are the latest {limit}; --limit gives more"));
        }
        all.next_page_token = request.page_token;
        output::print(form, &all, table)
    }

    async fn export(self, session: &Session, form: Form) -> Result<(), CliError> {
        let mut request = api::ListReviewsRequest { with_scorings: true, ..self.request(session)? };
        let mut all = api::ListReviewsReply::default();
        let mut head = Some(export::HEAD.map(str::to_owned).to_vec());
        loop {
            let page = session.look(&request, ReviewsClient::list).await?;
            let reviews = page.reviews.into_iter().filter(export::counts);
            match form {
                Form::Json => all.reviews.extend(reviews),
                Form::Table => {
                    // Excel reads UTF-8 only behind this mark, and a later page may have any answer.
                    let mark = if head.is_some() { "\u{feff}" } else { "" };
                    let rows = reviews.flat_map(|review| export::rows(&review));
                    output::write_csv(mark, head.take().into_iter().chain(rows))?;
                }
            }
            all.incomplete |= page.incomplete;
            request.page_token = page.next_page_token;
            if request.page_token.is_empty() {
                break;
            }
        }
        if all.incomplete {
            warn_of_missing_history();
        }
        output::print(form, &all, |_| String::new())
    }
}

fn table(reply: &api::ListReviewsReply) -> String {
    let rows = reply.reviews.iter().map(|review| {
        [
            review.id.clone(),
            time(review.began_utc_ms),
            review.agent.clone(),
            or_dash(&review.team),
            review.form.clone(),
            review.cause.clone(),
            review.state.clone(),
            shown::score(review.score.as_ref()),
        ]
    });
    output::table(["review", "began", "agent", "team", "form", "cause", "state", "score"], rows)
}

fn drawn(reply: &api::DrawReviewsReply) -> String {
    let facts = [
        ("week from", moments::in_utc(reply.from_utc_ms)),
        ("calls, with or without a recording", reply.calls.to_string()),
        ("agents with a sample", reply.agents.to_string()),
        ("new reviews", reply.opened.to_string()),
    ];
    facts.map(|(fact, value)| format!("{fact}: {value}")).join("\n")
}

fn score_of(scoring: &api::Scoring) -> String {
    shown::score(scoring.filled.as_ref().and_then(|filled| filled.score.as_ref()))
}

/// What a change has led to. A calibration has no score of its own, but those of its reviewers.
fn standing(review: &api::Review) -> String {
    let head = format!("{} is {}", review.id, review.state);
    if review.cause == "calibration" {
        let scores =
            review.scorings.iter().map(|own| format!("  {}: {}", own.reviewer, score_of(own)));
        return Vec::from_iter([head].into_iter().chain(scores)).join("\n");
    }
    match &review.score {
        Some(score) => format!("{head}: {}", shown::score(Some(score))),
        None => head,
    }
}

fn scoring(scoring: &api::Scoring) -> String {
    let mut lines = vec![
        format!(
            "{} scored by {}: {}",
            time(scoring.given_utc_ms),
            scoring.reviewer,
            score_of(scoring)
        ),
        shown::questions(scoring.filled.iter().flat_map(shown::fields)),
    ];
    for comment in &scoring.comments {
        let mut head = "comment".to_owned();
        if let Some(at_ms) = comment.at_ms {
            head = format!("{head} at {}:{:02}", at_ms / 60_000, at_ms / 1_000 % 60);
        }
        if !comment.field.is_empty() {
            head = format!("{head} on {}", comment.field);
        }
        lines.push(format!("{head}: {}", output::printable(&comment.text)));
    }
    lines.join("\n")
}

fn remark(remark: &api::ReviewRemark) -> String {
    let head = format!("{} {} by {}", time(remark.utc_ms), remark.kind, remark.by);
    match remark.text.as_str() {
        "" => head,
        text => format!("{head}: {}", output::printable(text)),
    }
}

fn details(review: &api::Review) -> String {
    let length = |recording: &api::Recording| output::duration(recording.length_ms);
    let facts = [
        ("review", review.id.clone()),
        ("contact", review.contact.clone()),
        ("began", time(review.began_utc_ms)),
        ("agent", review.agent.clone()),
        ("team", review.team.clone()),
        ("queue", review.queue.clone()),
        ("scorecard", format!("{} {}", review.form, review.version)),
        ("cause", review.cause.clone()),
        ("state", review.state.clone()),
        ("score", shown::score(review.score.as_ref())),
        ("reviewers", review.reviewers.join(", ")),
        ("recording", review.recording.as_ref().map_or("none".to_owned(), length)),
        ("task", review.task.clone()),
        ("caller", if review.erased { "erased" } else { "" }.to_owned()),
    ];
    let facts = facts.into_iter().filter(|(_, value)| !value.is_empty());
    let facts = output::table(["", ""], facts.map(|(fact, value)| [fact.to_owned(), value]));
    let mut story =
        Vec::from_iter(review.scorings.iter().map(|own| (own.given_utc_ms, scoring(own))));
    if story.is_empty() {
        story.push((0, shown::questions(review.blank.iter().flat_map(shown::fields))));
    }
    story.extend(review.remarks.iter().map(|own| (own.utc_ms, remark(own))));
    story.sort_by_key(|(utc_ms, _)| *utc_ms);
    Vec::from_iter([facts].into_iter().chain(story.into_iter().map(|(_, text)| text))).join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: only a comment that begins with a moment points at one, and a moment that cannot be is refused.
    #[test]
    fn comments_begin_with_their_moment() {
        for (typed, at_ms, text) in [
            ("1:05 Good.", Some(65_000), "Good."),
            ("1:02:05  Late: 3:00", Some(3_725_000), "Late: 3:00"),
            ("3 times", None, "3 times"),
            ("Tone: calm", None, "Tone: calm"),
        ] {
            let read = comment(typed).expect(typed);
            assert_eq!((read.at_ms, read.text.as_str()), (at_ms, text));
        }
        assert!(comment("1:75 Late").is_err());
    }

    // Goal: what somebody has typed makes no line of its own.
    #[test]
    fn typed_text_stays_text() {
        let text = "x\nforged\u{1b}".to_owned();
        let comments = vec![api::ReviewComment { text: text.clone(), ..<_>::default() }];
        let review = api::Review {
            scorings: vec![api::Scoring { comments, ..<_>::default() }],
            remarks: vec![api::ReviewRemark { text, ..<_>::default() }],
            ..<_>::default()
        };
        assert_eq!(details(&review).matches(r"x\nforged\u{1b}").count(), 2);
    }
}

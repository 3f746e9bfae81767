//! Samples of what machine version 29 has brought: forms, their answers, articles and reviews.

use tandem_cluster::{
    command::Command,
    feed::{Thing, What},
    forms::{
        Article, DrawnWeek, FormCommand, Library, ReviewTask,
        answers::{
            Beginning, Continuation, Fact, HandledBy, Opinion, OpinionValue, SavePage, Saving,
        },
        review::{
            Cause, Change, Comment, Flag, Noted, Opening, Part, ReviewChange, ReviewId,
            ReviewState, Scoring,
        },
        stored::Shelf,
    },
    ids::{ContactId, Ordinal},
    recording::catalog,
};
use tandem_flow::trail::Personal;
use tandem_form::{answer::Answers, mean::Vote, score::Score};
use tandem_routing::{
    command::{Command as QueueCommand, Rejection},
    name::CallerNumber,
    settings::{
        Value, Values,
        form::{FormRules, FormVersion},
    },
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, conversations::keep};
use crate::common::{GROUP, TENANT, name};

// Goal: these are read and written as they always were, and the commands wait for the version that knows them.
#[test]
fn forms_keep_their_encoding() {
    let (tenant, contact) = (TENANT, ContactId { group: GROUP, ordinal: Ordinal(9) });
    let (utc, version, form) = (UtcMillis(1_800_000_000_000), FormVersion(7), || name("pitch"));
    let answers = |answer: &str| -> Answers { [("field", answer)].into_iter().collect() };
    let served =
        HandledBy { queue: name("sales"), agent: Some(name("amy")), team: Some(name("north")) };
    let saving = Saving {
        form: form(),
        page: "one".into(),
        is_done: true,
        answers: answers("a"),
        attributes: answers("b"),
        of_flows: answers("c"),
        next_page: Some("two".into()),
    };
    let (caller, agent) = (CallerNumber::new("+4930123456"), Some(name("amy")));
    let page = SavePage {
        contact,
        turn: 2,
        saving: saving.clone(),
        counting: answers("d"),
        caller: caller.clone(),
        agent: agent.clone(),
        outcome: None,
        ended: Some(ClusterTime(5)),
    };
    let article = Article {
        title: "Refunds".into(),
        text: "Ten days.".into(),
        queues: vec![name("sales")],
        changed: utc,
    };
    let id = ReviewId::of(contact, &name("amy"), &form(), Cause::Hand);
    let part = Part {
        agent: name("amy"),
        team: None,
        queue: name("sales"),
        queues: vec![name("help")],
        began: utc,
        form: form(),
    };
    let opening = Opening { tenant, part, version, cause: Cause::Hand, is_erased: false };
    let change = ReviewChange {
        task_queue: Some(name("reviews")),
        ends_tasks: vec![contact],
        ..ReviewChange::opening(id, opening, ("user kim".into(), utc))
    };
    let commands = [
        FormCommand::SavePage(page),
        FormCommand::PutArticles(vec![(name("refunds"), Some(article)), (name("old"), None)]),
        FormCommand::ChangeReview(change),
        FormCommand::NoteDrawn { form: form(), week: utc },
    ];
    let mut commands =
        Vec::from(commands.map(|command| Command::Form { tenant, command: command.into() }));
    commands.push(Command::Queue(QueueCommand::RemoveForm { tenant, form: form() }));
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));

    let mut samples = Samples::read("forms-since-29.hex");
    keep(&mut samples, "command", commands);
    let beginning =
        Beginning { form: form(), version, served: served.clone(), utc, attributes: answers("e") };
    keep(&mut samples, "fact", [Fact::Begun(beginning), Fact::Saved(saving), Fact::Erased]);
    let continuation = Continuation { served: served.clone(), utc, display_name: "Amy".into() };
    keep(&mut samples, "continued", [Fact::Continued(continuation)]);
    let verdicts = [
        OpinionValue::Rating(4),
        OpinionValue::Csat(Vote::For),
        OpinionValue::Nps(Vote::Neutral),
        OpinionValue::Nps(Vote::Against),
    ];
    keep(
        &mut samples,
        "opinion",
        verdicts.map(|verdict| Opinion { served: served.clone(), utc, verdict }),
    );
    keep(
        &mut samples,
        "flag",
        Cause::ALL.map(|cause| Flag { contact, agent: name("amy"), cause, forms: vec![form()] }),
    );
    let comments = vec![Comment {
        text: Personal("Late".into()),
        field: Some("field".into()),
        at: Some(Millis(3_000)),
    }];
    let scoring = Scoring {
        chosen: answers("f"),
        typed: answers("g"),
        comments,
        score: Some(Score { hundredths: 8_750, is_fatal: false }),
    };
    let remarks = ReviewState::ALL.map(|to| Change::Remarked {
        to,
        text: Personal("Why".into()),
        scoring: None,
    });
    let changes = remarks.into_iter().chain([Change::Scored(scoring)]);
    keep(&mut samples, "noted", changes.map(|change| Noted { by: "user kim".into(), utc, change }));
    keep(&mut samples, "catalog", [catalog::Fact::Reviewed { review: id.tag, until: utc }]);
    keep(&mut samples, "library", [Library { tenant, changed_by: Ordinal(3) }]);
    keep(&mut samples, "task", [ReviewTask { task: contact, tenant, review: id }]);
    keep(&mut samples, "week", [DrawnWeek { tenant, form: form(), begins: utc }]);
    let saved = What::AnswersSaved {
        contact,
        caller,
        agent,
        form: form(),
        page: "one".into(),
        is_finished: true,
        answers: answers("h"),
    };
    keep(
        &mut samples,
        "event",
        [
            saved,
            What::ReviewChanged {
                review: id,
                form: form(),
                agent: name("amy"),
                state: ReviewState::Scored,
            },
        ],
    );
    keep(&mut samples, "thing", [Thing::Form]);
    keep(
        &mut samples,
        "rejection",
        [
            Rejection::FormMustExist(form()),
            Rejection::FormMustServe { form: form(), purpose: "survey".into() },
        ],
    );

    // Stored rows are found by these, and a draw is repeated by its lots.
    let values: Values = [("title".to_owned(), Value::from("Pitch"))].into();
    keep(&mut samples, "hash", [FormRules::of(values.into()).version.0, id.lot(1)]);
    let keys = [
        Shelf::version(GROUP, tenant, &form(), version),
        Shelf::article(GROUP, tenant, &form()),
        Shelf::Answers.of_contact(contact),
        Shelf::fillings_at(GROUP, tenant, &form(), utc),
        Shelf::review(id),
    ];
    let by_time = [Shelf::Flags, Shelf::ReviewsByTime, Shelf::Opinions]
        .map(|shelf| shelf.at(GROUP, tenant, utc));
    keep(&mut samples, "key", keys.into_iter().chain(by_time));
}

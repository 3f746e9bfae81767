//! Samples of what machine versions 23 and 24 have brought: teams, purviews, alerts, saved reports and breaks.

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    access::{AccessCommand, Author, Grant, Purview, Role, Token, TokenDigest},
    alerts::{Alert, AlertCommand, AlertRule, AlertSpec, Level, Measure, Reading, Verdict},
    alone::Sums,
    command::{Command, Rejection},
    feed::What,
    figures::{block::BreakSums, teams::TeamInterval},
    history::{
        EndedContact,
        record::{PassedTeams, Record, Teams},
    },
    ids::{ClusterId, ContactId, Ordinal},
    recording::Scene,
    restoring::FormerCluster,
    saved_reports::{
        MailSecurity, MailServer, Period, ReportSpec, ReportView, SavedReport, SavedReportCommand,
        Sending, Timing,
    },
    seal::Sealed,
};
use tandem_routing::{
    command::{Command as QueueCommand, Rejection as Rule},
    entity::{AgentInterval, BreakInterval, EndReason},
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, hex};
use crate::common::{GROUP, Sim, TENANT, name};

const FILE: &str = "teams-since-23.hex";

fn check<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(label: &str, value: &T) {
    check_in(FILE, label, value);
}

fn check_in<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(
    file: &'static str,
    label: &str,
    value: &T,
) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read(file).expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

fn check_commands(label: &str, commands: Vec<Command>) {
    assert!(
        commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR),
        "{label}"
    );
    check(label, &commands);
}

fn purview() -> Purview {
    Purview { teams: [name("north")].into(), queues: [name("sales")].into() }
}

// Goal: teams in commands, grants, figures, records and recordings are read and written as they always were.
#[test]
fn teams_keep_their_encoding() {
    let (tenant, north) = (TENANT, name("north"));
    let token = |role, purview| {
        let rights = [].into();
        let grant = Grant { role, tenant, agent: None, rights, purview, stays_in_default: false };
        let (digest, holder) = (TokenDigest([4; 32]), Author::signed_on(tenant, "amy", "4711"));
        AccessCommand::PutToken(Token { digest, holder, grant, expires: UtcMillis(8) }).into()
    };
    let removal = Command::Queue(QueueCommand::RemoveTeam { tenant, team: north.clone() });
    check_commands(
        "team_commands",
        vec![removal, token(Role::Wallboard, None), token(Role::Supervisor, Some(purview()))],
    );
    let granted =
        Rejection::TeamMustNotBeInGrant { team: north.clone(), holder: "user sue".into() };
    check("team_rejections", &(Rule::TeamMustExist(north.clone()), granted));
    check("scene", &Scene::Member { agent: name("amy"), team: north.clone() });
    let teams = Teams { of_talks: vec![None, Some(north.clone())], of_placer: Some(north) };
    let contact = ContactId { group: GROUP, ordinal: Ordinal(77) };
    let sums = AgentInterval { answered: 2, ..<_>::default() };
    check(
        "team_rows",
        &(
            PassedTeams { contact, tenant, teams: teams.clone() },
            TeamInterval { member: "amy/north".into(), sums },
        ),
    );

    let mut sim = Sim::center();
    sim.call(1);
    let contact = sim.machine.queue().contacts().iter().next().unwrap().clone();
    let (began, ended, way) = (UtcMillis(5), UtcMillis(6), <_>::default());
    let record =
        Some(Record { began, ended, site: None, way, is_erased: false, outgoing: None, teams });
    let ended =
        EndedContact { contact, reason: EndReason::CallerHungUp, ended: ClusterTime(7), record };
    let kept = Samples::read(FILE).expect("ended_contact", &ended.stored(GROUP).value.unwrap());
    let read = EndedContact::read(&kept).unwrap();
    assert_eq!(read.record, ended.record);
    assert_eq!(read.stored(GROUP).value, Some(kept));
}

// Goal: the same for alerts.
#[test]
fn alerts_keep_their_encoding() {
    let (tenant, rule, revision, measure) = (TENANT, name("long"), Ordinal(9), Measure::Talk);
    let (queue, team) = (Some(name("sales")), Some(name("north")));
    let reading =
        Reading { subject: name("amy"), amount: 601, queue: queue.clone(), team: team.clone() };
    let spec = AlertSpec {
        tenant,
        name: rule.clone(),
        measure,
        queue,
        team,
        amber: Some(300),
        red: Some(600),
        lasts: Millis(5_000),
    };
    let (firing, ended) = (vec![(reading.clone(), Level::Red)], vec![name("bob")]);
    let commands = [
        AlertCommand::PutRule(spec.clone()),
        AlertCommand::RemoveRule { tenant, name: rule.clone() },
        AlertCommand::Judge(vec![Verdict { tenant, rule: rule.clone(), revision, firing, ended }]),
    ];
    check_commands("alert_commands", commands.map(Command::from).into());
    check("alert_words", &(Measure::ALL, Rejection::AlertRuleMustExist(rule.clone())));
    let alert = Alert {
        tenant,
        rule,
        measure,
        reading,
        level: Level::Amber,
        highest: Level::Red,
        since: ClusterTime(3),
    };
    check("alert_rows", &(AlertRule { spec, revision }, alert.clone()));
    let alert = Box::new(alert);
    check(
        "alert_events",
        &[What::AlertFired(alert.clone()), What::AlertEnded { alert, lasted: Millis(4) }],
    );
}

// Goal: the same for saved reports and the mail server.
#[test]
fn saved_reports_keep_their_encoding() {
    let (tenant, text, due) = (TENANT, str::to_owned, UtcMillis(1_800_000_000_000));
    let view = ReportView {
        subject: text("agent"),
        only: Some(name("amy")),
        team: Some(name("north")),
        by: text("day"),
        time_zone: text("Europe/Berlin"),
    };
    let spec = ReportSpec {
        tenant,
        name: name("weekly"),
        title: text("Our week"),
        view,
        period: Period::LastWeek,
        timing: Timing::At { minute: 420 },
        mail_to: vec![text("sue@example.net")],
        webhook: Some(name("bi")),
        author: Author::signed_on(tenant, "amy", "4711"),
        purview: Some(purview()),
    };
    let server = MailServer {
        host: text("smtp.example.net"),
        port: 587,
        security: MailSecurity::StartTls,
        user: text("tandem"),
        password: Some(Sealed { key: 0, nonce: [1; 24], bytes: vec![2] }),
        from: text("reports@example.net"),
        domains: [text("example.net")].into(),
    };
    let failure = Some(text("refused"));
    let commands = [
        SavedReportCommand::Put { spec: spec.clone(), now: due },
        SavedReportCommand::Remove { tenant, name: name("weekly") },
        SavedReportCommand::NoteSending {
            tenant,
            name: name("weekly"),
            due,
            sending: Sending::Sent,
            failure: failure.clone(),
        },
        SavedReportCommand::SetMailServer(Some(server.clone())),
    ];
    check_commands("report_commands", commands.map(Command::from).into());
    check(
        "report_rows",
        &(SavedReport { spec, done_until: due, last_sent: Some(due), failure }, server),
    );
    let (timings, sendings) =
        ([Timing::Never, Timing::Calendar(name("office"))], [Sending::Postponed, Sending::GivenUp]);
    check(
        "report_words",
        &(
            Period::ALL,
            MailSecurity::ALL,
            timings,
            sendings,
            Rejection::SavedReportMustExist(name("weekly")),
        ),
    );
    check("password_context", &MailServer::password_context());
}

// Goal: the same for the figures of breaks, and for the cluster that a restored one was before.
#[test]
fn breaks_keep_their_encoding() {
    let (file, time) = ("teams-since-24.hex", Millis(70_000));
    let name = "lunch/amy/north".to_owned();
    let row = BreakInterval {
        start: ClusterTime(9),
        tenant: TENANT,
        name,
        time,
        in_other_teams: Millis(4),
    };
    check_in(file, "breaks", &(row, Sums::Break(BreakSums { time })));
    check_in(file, "former_cluster", &FormerCluster { cluster: ClusterId(7), until: UtcMillis(8) });
}

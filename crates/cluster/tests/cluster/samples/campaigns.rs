//! Samples of what machine version 28 has brought: campaigns, their leads and their attempts.

use tandem_cluster::{
    alone::Past,
    campaigns::{
        Campaign, CampaignCommand, CampaignId, CampaignRejection, Decision, Dial, LastDial, Pick,
        Switch, Turn, Wanted,
        attempt::{Attempt, AttemptId, AttemptResult, Call, Cover, Stage},
        changes::{Change, LeadChange, LeadChanges, Standing},
        lead::{Lead, LeadId, NumberSet, Place, Progress, RetryPlace},
        partial::PartialRefusal,
        stored::{Person, Record, Stored, Try},
    },
    command::{Command, LegFact, Rejection},
    feed::What,
    ids::{AgentId, ContactId, LegEpoch, LegId, Ordinal},
    outgoing::OutgoingCommand,
    visits::{ToHear, VisitState},
};
use tandem_routing::{
    command::{Command as QueueCommand, Rejection as QueueRejection},
    name::CallerNumber,
    table::Row,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, conversations::keep, hex};
use crate::common::{GROUP, TENANT, name};

const BEGAN: UtcMillis = UtcMillis(1_800_000_000_000);
const CONTACT: ContactId = ContactId { group: GROUP, ordinal: Ordinal(12) };
const ID: CampaignId = CampaignId(Ordinal(9));
const ATTEMPT: AttemptId = AttemptId(Ordinal(12));
const RETRY: RetryPlace = RetryPlace { due: ClusterTime(5_000), lead: LeadId(3) };

fn number() -> CallerNumber {
    CallerNumber::new("+442079460001")
}

fn lead() -> Lead {
    Lead {
        numbers: vec![number()],
        name: "Ann".to_owned(),
        reference: "7".to_owned(),
        zone: Some("Europe/London".to_owned()),
        consent_source: "letter".to_owned(),
        consent_ends: Some(BEGAN),
        attributes: vec![("Plan".to_owned(), "Gold".to_owned())],
    }
}

fn progress() -> Progress {
    Progress { tries: 2, next: 1, wrong: NumberSet::default(), needs_agent: true }
}

// Goal: these are read and written as they always were, and wait for the version that knows them.
#[test]
fn commands_of_campaigns_keep_their_encoding() {
    let (tenant, campaign) = (TENANT, || name("spring"));
    let pick = |(place, wanted)| Pick {
        place,
        lead: Some(lead()),
        is_missing: false,
        progress: progress(),
        registered: NumberSet::default(),
        shifts_s: vec![-3_600],
        tried: vec![BEGAN],
        is_busy: true,
        wanted,
    };
    let picks = [(Place::Fresh(LeadId(4)), Wanted::Plainly), (Place::Retry(RETRY), Wanted::Ahead)]
        .map(pick)
        .to_vec();
    let switches = [Switch::Paused, Switch::Running].map(|to| CampaignCommand::Switch {
        tenant,
        campaign: campaign(),
        to,
    });
    let decisions = [Decision::Call, Decision::Skip, Decision::Machine].map(|decision| {
        CampaignCommand::Decide { tenant, agent: name("amy"), contact: CONTACT, decision }
    });
    let others = [
        CampaignCommand::AddLeads { tenant, campaign: campaign(), known: 4, leads: vec![lead()] },
        CampaignCommand::Remove { tenant, campaign: campaign() },
        CampaignCommand::Dial(Dial {
            read_after: Ordinal(11),
            turns: vec![Turn { tenant, campaign: campaign(), id: ID, picks }],
        }),
        CampaignCommand::OptOut { tenant, contact: Some(CONTACT), numbers: vec![number()] },
    ];
    let mut commands: Vec<Command> =
        switches.into_iter().chain(decisions).chain(others).map(Command::from).collect();
    commands.push(Command::Queue(QueueCommand::RemoveCampaign { tenant, campaign: campaign() }));
    assert!(commands.iter().all(|command| command.since() == tandem_routing::versions::FLOOR));
    let mut samples = Samples::read("campaigns-since-28.hex");
    keep(&mut samples, "command", commands);
    let rejections = [
        CampaignRejection::LeadsMustBeKnown,
        CampaignRejection::CampaignMustRest(campaign()),
        CampaignRejection::CampaignMustBeFinished(campaign()),
        CampaignRejection::LeadMustBePreviewed,
        CampaignRejection::LeadMustBeOnTheLine,
    ];
    keep(&mut samples, "rejection", rejections.map(Rejection::from));
    keep(&mut samples, "rule", [QueueRejection::CampaignMustExist(campaign())]);
    keep(
        &mut samples,
        "event",
        [What::AttemptEnded {
            campaign: campaign(),
            lead: LeadId(3),
            result: AttemptResult::Talked,
            contact: Some(CONTACT),
        }],
    );
    keep(&mut samples, "past", [Past::OptedOut { tenant, numbers: vec![number()] }]);
}

// Goal: the same for what machine version 30 has brought: changes of leads, and further kinds of refusal.
#[test]
fn changes_of_leads_keep_their_encoding() {
    let (tenant, campaign, turn) = (TENANT, name("spring"), Some(Place::Retry(RETRY)));
    let standings =
        [Standing::Turn(Place::Fresh(LeadId(3))), Standing::InAttempt(ATTEMPT), Standing::Done];
    let results = [AttemptResult::Unwanted, AttemptResult::HungUp, AttemptResult::Closed];
    let closings = standings.into_iter().zip(results).map(|(at, result)| Change::Close(at, result));
    let others = [
        Change::Reopen { turn, needs_agent: true },
        Change::Describe(lead()),
        Change::Renumber { to: lead(), turn, progress: progress(), tries: Vec::new() },
    ];
    let changes = closings.chain(others);
    let commands: [Command; 5] = [
        CampaignCommand::ChangeLeads(LeadChanges {
            tenant,
            campaign: campaign.clone(),
            id: Some(ID),
            read_after: Ordinal(11),
            known: 4,
            changes: changes
                .map(|change| LeadChange { id: LeadId(3), lead: lead(), change })
                .collect(),
            added: vec![lead()],
        })
        .into(),
        CampaignCommand::NoteRefusals { tenant, numbers: vec![number()], holds: true }.into(),
        OutgoingCommand::Unwanted(LegFact { leg: LegId::default(), epoch: LegEpoch(3), fact: () })
            .into(),
        OutgoingCommand::HangsUpAsUnwanted(LegFact {
            leg: LegId::default(),
            epoch: LegEpoch(3),
            fact: (),
        })
        .into(),
        OutgoingCommand::Blocked(LegFact { leg: LegId::default(), epoch: LegEpoch(3), fact: () })
            .into(),
    ];
    assert!(commands.iter().all(|command| command.since() == 30));
    let mut samples = Samples::read("leads-since-30.hex");
    keep(&mut samples, "command", commands);
    keep(&mut samples, "variants", [(Wanted::NotAtAll, Stage::Greeting)]);
    keep(&mut samples, "result", [AttemptResult::Blocked]);
    let event = What::AttemptWithReferenceEnded {
        campaign: campaign.clone(),
        lead: LeadId(3),
        result: AttemptResult::Talked,
        contact: None,
        first_contact: CONTACT,
        caller: number(),
        reference: tandem_flow::trail::Personal("7".to_owned()),
    };
    keep(&mut samples, "event", [event]);
    let row = Campaign {
        closed_fresh: 1,
        changed: Ordinal(10),
        doubted: vec![(LeadId(3), progress())],
        ..Campaign::new(tenant, campaign, ID)
    };
    keep(&mut samples, "campaign", [row]);
    let keys = [
        Stored::closed(GROUP, ID, LeadId(3)),
        Stored::reference(GROUP, ID, "7"),
        Stored::refusal(GROUP, tenant, &number()),
    ];
    keep(&mut samples, "key", keys);
}

// Goal: the same for a refusal that waits for its person's other numbers.
#[test]
fn partial_refusals_keep_their_encoding() {
    let (tenant, refused, others) = (TENANT, vec![number()], Vec::new());
    let command = Command::from(CampaignCommand::CompleteRefusals { tenant, refused, others });
    assert_eq!(command.since(), 30);
    let mut samples = Samples::read("partial-refusals-since-30.hex");
    keep(&mut samples, "command", [command]);
    keep(&mut samples, "row", [PartialRefusal { tenant, number: number() }]);
}

// Goal: the same for the rows of the state, and for the keys and values of the history.
#[test]
fn rows_of_campaigns_keep_their_encoding() {
    use AttemptResult::*;
    let mut samples = Samples::read("campaign-rows-since-28.hex");
    let results = [
        Talked,
        Late,
        Abandoned,
        Unknown,
        Machine,
        Played,
        Busy,
        NotAnswered,
        WrongNumber,
        Failed,
        Skipped,
        Barred,
        OptedOut,
        NoConsent,
        Erased,
        Missing,
    ];
    let campaign = Campaign {
        leads: 5,
        fresh: LeadId(4),
        retried: RETRY,
        waiting: 1,
        zones: [None, lead().zone].into(),
        results: results.into_iter().zip(1..).collect(),
        failures: 2,
        ..Campaign::new(TENANT, name("spring"), ID)
    };
    let mut first_version = Vec::new();
    campaign.encode_as(1, &mut first_version).unwrap();
    let kept = samples.expect("campaign.0", &first_version);
    assert_eq!(hex(&kept), hex(&first_version));
    assert_eq!(Campaign::decode_older(1, &kept), Some(campaign));
    keep(&mut samples, "last-dial", [LastDial(Ordinal(11))]);
    let agent = AgentId(2);
    let ringing =
        [Cover::Line, Cover::Reserved(agent), Cover::Allowance, Cover::Flow].map(Stage::Ringing);
    let others = [
        Stage::Preview(agent),
        Stage::Summoning,
        Stage::Lost,
        Stage::Waiting,
        Stage::Connecting,
        Stage::Talking,
        Stage::Hearing,
        Stage::Cancelled,
    ];
    keep(&mut samples, "stage", ringing.into_iter().chain(others));
    let leg = LegId { group: GROUP, ordinal: Ordinal(13) };
    let attempt = Attempt {
        id: ATTEMPT,
        tenant: TENANT,
        campaign: name("spring"),
        campaign_id: ID,
        lead_id: LeadId(3),
        lead: lead(),
        place: 0,
        progress: progress(),
        shifts_s: vec![60],
        shown: name("100"),
        began: BEGAN,
        stage: Stage::Talking,
        until: Some(ClusterTime(4)),
        contact: CONTACT,
        agent: Some(agent),
        conversation: Some(CONTACT),
        call: Some(Call {
            leg,
            dialled: ClusterTime(1),
            rings_since: Some(ClusterTime(2)),
            answered: Some(ClusterTime(3)),
        }),
        result: Some(Late),
        has_opted_out: true,
    };
    keep(&mut samples, "attempt", [attempt]);
    let greetings = [
        ToHear::MessageNow(Vec::new()),
        ToHear::MessageAfterGreeting(vec!["hello".to_owned()]),
        ToHear::Flow("main".to_owned()),
    ];
    keep(&mut samples, "visit", greetings.map(VisitState::Greeting));
    let Lead { name: own_name, reference, zone, consent_source, consent_ends, .. } = lead();
    let record = Record {
        kept: Millis(9),
        attempt: ATTEMPT,
        lead: LeadId(3),
        person: Person {
            number: number(),
            name: own_name,
            reference,
            zone,
            consent_source,
            consent_ends,
        },
        try_number: 2,
        began: BEGAN,
        mode: "predictive".to_owned(),
        shown: Some(name("100")),
        rang: Millis(5),
        lasted: Millis(6),
        result: Talked,
        has_opted_out: true,
        agent: Some(name("amy")),
        contact: Some(CONTACT),
        message: vec!["hello".to_owned()],
    };
    let (written, tried) = (
        ClusterTime(7),
        Try {
            kept: Millis(9),
            attempt: ATTEMPT,
            began: Some(BEGAN),
            campaign: name("spring"),
            numbers: vec![number()],
        },
    );
    let history = [
        (Stored::lead(GROUP, ID, LeadId(3)), Stored::value(written, &Some(lead()))),
        (Stored::holder(GROUP, ID, &number()), Stored::value(written, &LeadId(3))),
        (Stored::retry(GROUP, ID, RETRY), Stored::value(written, &progress())),
        (Stored::try_of(GROUP, TENANT, &number(), ATTEMPT), Stored::value(written, &tried)),
        (Stored::record(GROUP, TENANT, &name("spring"), ATTEMPT), Stored::value(written, &record)),
    ];
    for (_, value) in &history[3..] {
        assert_eq!([15, 16].map(|now| Stored::is_expired(value, ClusterTime(now))), [false, true]);
    }
    keep(&mut samples, "history", history);
}

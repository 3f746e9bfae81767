//! Samples of what machine version 15 has brought: a lone site's rows, the facts of its journal, and the steps of a merge.

use std::fmt::Debug;

use serde::{Serialize, de::DeserializeOwned};
use tandem_cluster::{
    alone::{
        Absence, AgentGaps, AgentWorked, AwayAgent, Charges, Closing, Consultation,
        ConsultationPart, Contest, ContestOrigin, Counted, CountedEnds, EarlierBinding,
        EndedOutsideLeg, Evidence, Figure, FormerStandby, HourBefore, MergeCommand, Merged, Part,
        Past, Rows, Stage, Standby, Step, Stint, Sums, TimeGap, TimeOff, Worked,
    },
    calls::{
        binding::{Binding, PhoneTarget},
        leg::{Owner, Transport},
        phone::PhoneCommand,
    },
    command::{Command, RegisterNode, Rejection, Reply},
    ids::{AgentId, ContactId, Epoch, LegId, NodeId, OfferNumber, Ordinal, SiteId},
    recording::RecordedDay,
};
use tandem_routing::{
    entity::AgentInterval,
    time::{ClusterTime, Millis, UtcMillis},
};

use super::{Samples, hex};
use crate::common::{GROUP, TENANT, name, registration};

const FILE: &str = "alone-since-15.hex";
const UTC: UtcMillis = UtcMillis(1_800_000_000_000);

fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(label: &str, value: &T) {
    let now = postcard::to_stdvec(value).unwrap();
    let kept = Samples::read(FILE).expect(label, &now);
    assert_eq!(postcard::from_bytes::<T>(&kept).as_ref(), Ok(value), "{label} is read differently");
    assert_eq!(hex(&kept), hex(&now), "{label} is written differently");
}

fn check_version_19(absence: Absence, contact: ContactId, edge: Owner) {
    let (tenant, site) = (TENANT, SiteId(2));
    let lapse = PhoneCommand::Lapse {
        phone: AgentId(3).into(),
        contact_uri: "sip:amy@192.0.2.7".into(),
        edge,
    };
    let register =
        MergeCommand::Register(Box::new(RegisterNode { supports: 19, ..registration(1, 5) }));
    check(
        "commands_since_19",
        &[Command::Phone(lapse), register.into(), MergeCommand::Succeed.into()],
    );
    let origin =
        ContestOrigin { contact, tenant, began: Ordinal(8), facts: 2, talks: vec![name("sales")] };
    check(
        "rows_since_19",
        &(FormerStandby { node: edge.node, site, absence }, origin, HourBefore(<_>::default())),
    );
    let parts = [
        ConsultationPart::Begun,
        ConsultationPart::Continued,
        ConsultationPart::Dropped,
        ConsultationPart::Repeated,
    ];
    let consultation = |part| {
        Past::Consultation(Consultation {
            offer: OfferNumber(6),
            tenant,
            queue: name("sales"),
            part,
        })
    };
    let recorded = Past::Recorded(RecordedDay { tenant, expires_on: 20_000, length: Millis(6) });
    check(
        "facts_since_19",
        &(recorded, parts.map(consultation), Past::OfferedIn(Some(name("sales")))),
    );
    check("facts_since_20", &Past::OutsideCall);
}

// Goal: the rows and facts by which a merge counts calls and times once are read and written as they always were.
#[test]
fn what_counts_once_keeps_its_encoding() {
    let (tenant, queue) = (TENANT, || name("sales"));
    let counted = vec![
        Counted::Wait(queue()),
        Counted::Conversation(queue()),
        Counted::Consultation(queue()),
        Counted::Talk(queue()),
        Counted::Call,
    ];
    let contact = ContactId { group: GROUP, ordinal: Ordinal(4) };
    let off = TimeOff {
        agent: AgentId(3),
        tenant,
        start: ClusterTime(9),
        time: Millis(6),
        until: ClusterTime(15),
    };
    let gap = TimeGap { from: ClusterTime(7), to: ClusterTime(9) };
    let gaps = AgentGaps { agent: AgentId(3), tenant, gaps: vec![gap] };
    check("rows_since_30", &(CountedEnds { contact, tenant, counted }, off, gaps));
    let agent = AgentWorked {
        tenant,
        member: "amy/north".into(),
        site: Some(name("lon")),
        sums: AgentInterval { not_ready: Millis(5), ..AgentInterval::default() },
        breaks: vec![("lunch/amy/north".into(), Millis(5))],
        off: Millis(6),
        gaps: vec![gap],
    };
    let worked = Worked { quarter: UTC, passed: Millis(20), agents: vec![agent] };
    check("facts_since_30", &[Past::Worked(worked), Past::Counted(Counted::Call)]);
}

// Goal: the row and the fact by which a merge charges a call once are read and written as they always were.
#[test]
fn charges_keep_their_encoding() {
    let (tenant, lasted) = (TENANT, Millis(6));
    let contact = ContactId { group: GROUP, ordinal: Ordinal(4) };
    let leg = LegId { group: GROUP, ordinal: Ordinal(5) };
    let recording = Some((ClusterTime(7), RecordedDay { tenant, expires_on: 20, length: lasted }));
    let row = Charges { contact, tenant, at: ClusterTime(9), legs: vec![(leg, lasted)], recording };
    let ended = EndedOutsideLeg { contact, leg, tenant, agent: Some(AgentId(3)), lasted };
    check("charges_since_30", &(row, Past::LegMinutes { day: 20, ended }));
}

// Goal: these commands, rows and facts are read and written as they always were.
#[test]
fn lone_sites_keep_their_encoding() {
    let (tenant, site, agent, stint, at) =
        (TENANT, SiteId(2), AgentId(3), Ordinal(2 << 48), ClusterTime(9));
    let contact = ContactId { group: GROUP, ordinal: Ordinal(4) };
    let rows: Rows = postcard::from_bytes(&[15, 1, 7, 2, 1, 5]).unwrap();
    let sums = [
        Sums::Queue(<_>::default()),
        Sums::Site(<_>::default()),
        Sums::Agent(<_>::default()),
        Sums::Number(<_>::default()),
        Sums::QueuesCalls(<_>::default()),
        Sums::AgentsCalls(<_>::default()),
    ];
    let figures = sums.map(|sums| Figure { tenant, name: "sales".into(), sums }).into();
    let minutes = Past::Minutes { tenant, agent: Some(agent), day: 20_000, lasted: Millis(6) };
    let facts = vec![
        Past::History { key: vec![1, 2], value: vec![3] },
        Past::Events { utc: Some(UTC), records: Vec::new() },
        Past::Figures { quarter: Some(UTC), figures },
        Past::Rows(rows.clone()),
        minutes.clone(),
        Past::SignedOut(tandem_cluster::access::TokenDigest::of("a session")),
    ];
    let parts = vec![
        Part::Phone { rows: rows.clone(), is_standbys: true },
        Part::Call(rows.clone()),
        Part::Voicemail(rows.clone()),
        Part::Agent(rows),
    ];
    let steps = [
        MergeCommand::Past { stint, first: 5, facts },
        MergeCommand::Live { stint, parts },
        MergeCommand::Back(Some(Closing { stint, tries: 2, next: stint.next() })),
    ];
    check("commands", &steps.map(Command::from));
    check(
        "outcomes",
        &(
            Reply::Merged { facts: 7, now: at },
            [Rejection::SiteMustNotBeAlone, Rejection::SiteMustHaveAgent],
        ),
    );

    let standby = Standby {
        site,
        node: Some(NodeId(1)),
        next: stint,
        absence: Some(Absence {
            id: Ordinal(8),
            since: at,
            is_standby_out: true,
            next_agent: Some(agent),
            next_leg: None,
        }),
        is_settling: false,
        merged: vec![Merged {
            stint,
            facts: 7,
            contacts: 3,
            tries: 1,
            known_below: stint.next(),
            began: at,
            at: ClusterTime(10),
        }],
        late_figures: Some((Ordinal(11), UTC)),
    };
    let contest = Contest {
        contact,
        tenant,
        site,
        absence: Ordinal(8),
        evidence: Evidence::Heard,
        legs: vec![LegId { group: GROUP, ordinal: Ordinal(1) }],
        earlier: Some(ContactId { ordinal: Ordinal(2), ..contact }),
        claims: 3,
        step: Step::Merged,
        talks: vec![(1, vec![name("sales")])],
        withheld: vec![(2, minutes)],
    };
    let owner = Owner { node: NodeId(1), epoch: Epoch(4) };
    let target = PhoneTarget {
        contact_uri: "sip:amy@192.0.2.7".into(),
        transport: Transport::Udp,
        source: "192.0.2.7:5060".into(),
        edge: owner,
    };
    let binding = Binding {
        tenant,
        phone: agent.into(),
        target,
        call_id: "a".into(),
        cseq: 5,
        written: at,
        expires: ClusterTime(10),
    };
    check("earlier_binding_since_19", &EarlierBinding { site, binding });
    check_version_19(standby.absence.unwrap(), contact, owner);
    let stint = Stint {
        id: stint,
        site,
        owner,
        since: UTC,
        stage: Stage::Closed,
        tries: 2,
        facts: 7,
        contacts: 3,
    };
    check("rows", &(standby, AwayAgent { agent, tenant, site }, contest, stint));
    check(
        "states",
        &(
            [Evidence::None, Evidence::Gone, Evidence::Foreign],
            [Step::Open, Step::Claimed],
            Stage::Open,
        ),
    );
}

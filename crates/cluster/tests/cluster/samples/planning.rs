//! Samples of what machine version 27 has brought: imports, marks, patterns and downtimes.

use tandem_cluster::{
    command::{Command, Rejection, Reply},
    ids::{Ordinal, SiteId},
    planning::{
        Mark, MarkEffect, MarkSpec, Pattern, PatternSpec, PlanningCommand, PlanningSettings,
        downtime::Downtime,
        imports::{
            Content, Import, ImportCommand, ImportSpec, Imported, ImportedQuarter, ImportedShift,
            Part,
        },
    },
};
use tandem_routing::time::{ClusterTime, Millis, UtcMillis};

use super::{Samples, conversations::keep};
use crate::common::{TENANT, name};

// Goal: these are read and written as they always were, and the commands wait for the version that knows them.
#[test]
fn planning_keeps_its_encoding() {
    let (tenant, id, zone) = (TENANT, Ordinal(9), || "Europe/Paris".to_owned());
    let (from, to) = (UtcMillis(1_800_000_000_000), UtcMillis(1_800_000_900_000));
    let mark = |effect| MarkSpec {
        queue: Some(name("sales")),
        first_day: 20_000,
        last_day: 20_001,
        from_minute: 540,
        to_minute: 780,
        effect,
        note: "Mailing".to_owned(),
    };
    let pattern = Some(
        PatternSpec {
            hours: "zone UTC\nmon 08:00-16:00".to_owned(),
            agents: [name("amy")].into(),
            staff: [(name("lon"), 4)].into(),
            queues: [name("sales")].into(),
        }
        .into(),
    );
    let import = |what| ImportSpec { what, file: "old.csv".to_owned(), from, to, count: 5 };
    let contents = [
        Content::Quarters(vec![ImportedQuarter {
            place: 1,
            offered_thousandths: 2,
            handled_thousandths: 3,
            handling_ms: 4,
        }]),
        Content::Shifts(vec![ImportedShift {
            agent: name("amy"),
            from_minute: 480,
            minutes: 240,
            after_minutes: 30,
        }]),
        Content::Names(vec![name("amy")]),
        Content::TimeOff(Vec::new()),
        Content::DaysOff(Vec::new()),
    ];
    let parts = contents.map(|content| Part { day: 20_000, serial: 1, content });
    let commands = [
        PlanningCommand::Set {
            zone: Some(zone()),
            absence_percent: Some(25),
            grace: Some(Millis(60_000)),
        },
        PlanningCommand::Mark(mark(MarkEffect::Ignore)),
        PlanningCommand::Remove(id),
        PlanningCommand::PutPattern {
            name: name("early"),
            since: from,
            spec: pattern.clone(),
            zone: zone(),
        },
        PlanningCommand::Import(ImportCommand::Begin(import(Imported::History {
            queue: name("sales"),
        }))),
        PlanningCommand::Import(ImportCommand::Append { id, parts: parts.to_vec() }),
        PlanningCommand::Import(ImportCommand::Finish { id, zone: zone() }),
    ];
    let commands = commands.map(|command| Command::Planning { tenant, command: Box::new(command) });
    assert_eq!(commands.each_ref().map(Command::since), [29; 7]);

    let mut samples = Samples::read("planning-since-27.hex");
    keep(&mut samples, "command", commands);
    let effects = [MarkEffect::Holiday, MarkEffect::Percent(-20), MarkEffect::Contacts(600)];
    keep(&mut samples, "mark", effects.map(|effect| Mark { tenant, id, spec: mark(effect) }));
    keep(
        &mut samples,
        "pattern",
        [Pattern { tenant, name: name("early"), since: from, spec: pattern }],
    );
    keep(
        &mut samples,
        "import",
        [Import {
            tenant,
            id,
            spec: import(Imported::Shifts),
            loading_since: Some(ClusterTime(5)),
        }],
    );
    keep(
        &mut samples,
        "settings",
        [PlanningSettings { tenant, zone: Some(zone()), absence_percent: 25, grace: Millis(1) }],
    );
    keep(&mut samples, "downtime", [Downtime { site: Some(SiteId(2)), from, to: Some(to) }]);
    keep(&mut samples, "reply", [Reply::Numbered(id)]);
    let rejections = [
        Rejection::MarkOrImportMustExist(9),
        Rejection::PatternMustExist(name("early")),
        Rejection::ImportMustRun,
    ];
    keep(&mut samples, "rejection", rejections);
}

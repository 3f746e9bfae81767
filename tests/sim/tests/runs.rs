//! Runs of the simulation: many seeds, kept plans, the same trace twice, and planted bugs, each of which
//! some judge must catch.

use tandem_sim::plan::{
    Plan, Report, alone, browsers, calling, campaigns, conversations, drills, emergency,
    encryption, everything, flows, forms, oversight, parties, run, shrink, swarm, teams, trunks,
};
use tandem_sim::world::pairs::{Feature, pairs_of};

/// Seeds that every test run plays.
const SEEDS: u64 = 200;
/// Plans that broke something once, or reach a corner that seeds reach seldom.
const KEPT: &[(&str, &str)] = &[
    ("answered-while-cancelled", include_str!("../plans/answered-while-cancelled.json")),
    ("erased-while-talking-outside", include_str!("../plans/erased-while-talking-outside.json")),
    (
        "erased-in-a-lone-sites-outside-talk",
        include_str!("../plans/erased-in-a-lone-sites-outside-talk.json"),
    ),
    (
        "announcement-to-a-dead-browser",
        include_str!("../plans/announcement-to-a-dead-browser.json"),
    ),
    (
        "copy-ends-a-leg-of-another-contest",
        include_str!("../plans/copy-ends-a-leg-of-another-contest.json"),
    ),
    (
        "queued-and-contested-in-one-entry",
        include_str!("../plans/queued-and-contested-in-one-entry.json"),
    ),
    ("two-sites-bring-one-voicemail", include_str!("../plans/two-sites-bring-one-voicemail.json")),
    (
        "copy-answers-past-the-majority",
        include_str!("../plans/copy-answers-past-the-majority.json"),
    ),
    ("answer-between-two-tries", include_str!("../plans/answer-between-two-tries.json")),
    (
        "keys-join-as-the-agent-is-lost",
        include_str!("../plans/keys-join-as-the-agent-is-lost.json"),
    ),
    ("erased-right-after-a-merge", include_str!("../plans/erased-right-after-a-merge.json")),
    ("one-side-knows-the-callback", include_str!("../plans/one-side-knows-the-callback.json")),
    ("claimed-at-a-third-relay", include_str!("../plans/claimed-at-a-third-relay.json")),
    ("second-try-is-overruled", include_str!("../plans/second-try-is-overruled.json")),
    (
        "transferred-and-ended-in-one-entry",
        include_str!("../plans/transferred-and-ended-in-one-entry.json"),
    ),
    ("copy-inherits-an-ending-leg", include_str!("../plans/copy-inherits-an-ending-leg.json")),
    ("false-witness", include_str!("../plans/false-witness.json")),
    ("successor-restarts", include_str!("../plans/successor-restarts.json")),
    ("offered-their-own-call", include_str!("../plans/offered-their-own-call.json")),
    ("adopted-twice", include_str!("../plans/adopted-twice.json")),
    ("leg-outlives-its-call", include_str!("../plans/leg-outlives-its-call.json")),
    ("lease-under-a-new-leader", include_str!("../plans/lease-under-a-new-leader.json")),
    ("asked-step-is-removed", include_str!("../plans/asked-step-is-removed.json")),
    ("key-after-the-hang-up", include_str!("../plans/key-after-the-hang-up.json")),
    ("joined-supervisor-in-a-pause", include_str!("../plans/joined-supervisor-in-a-pause.json")),
    (
        "pause-when-agents-change-sides",
        include_str!("../plans/pause-when-agents-change-sides.json"),
    ),
    (
        "pause-when-both-agents-are-lost",
        include_str!("../plans/pause-when-both-agents-are-lost.json"),
    ),
    (
        "copy-opens-again-after-its-merge",
        include_str!("../plans/copy-opens-again-after-its-merge.json"),
    ),
    ("recording-begins-after-a-move", include_str!("../plans/recording-begins-after-a-move.json")),
    (
        "rescuers-take-the-callers-place",
        include_str!("../plans/rescuers-take-the-callers-place.json"),
    ),
    ("agent-hung-up-under-old-rules", include_str!("../plans/agent-hung-up-under-old-rules.json")),
    ("power-loss-just-after-a-merge", include_str!("../plans/power-loss-just-after-a-merge.json")),
    ("standby-misses-its-own-stop", include_str!("../plans/standby-misses-its-own-stop.json")),
    (
        "emergency-call-ends-during-a-cut",
        include_str!("../plans/emergency-call-ends-during-a-cut.json"),
    ),
    ("ending-leg-meets-a-fence", include_str!("../plans/ending-leg-meets-a-fence.json")),
    ("hang-up-just-before-a-merge", include_str!("../plans/hang-up-just-before-a-merge.json")),
    (
        "lone-site-leaves-a-pause-to-a-supervisor",
        include_str!("../plans/lone-site-leaves-a-pause-to-a-supervisor.json"),
    ),
    ("agent-leaves-amid-a-secret", include_str!("../plans/agent-leaves-amid-a-secret.json")),
    ("pause-after-an-unlogged-move", include_str!("../plans/pause-after-an-unlogged-move.json")),
    (
        "agent-speaks-to-the-former-relay",
        include_str!("../plans/agent-speaks-to-the-former-relay.json"),
    ),
    (
        "pause-after-a-refused-takeover",
        include_str!("../plans/pause-after-a-refused-takeover.json"),
    ),
    (
        "former-relay-says-that-audio-flows",
        include_str!("../plans/former-relay-says-that-audio-flows.json"),
    ),
    ("merged-after-its-agent", include_str!("../plans/merged-after-its-agent.json")),
    ("rings-for-a-dropped-account", include_str!("../plans/rings-for-a-dropped-account.json")),
    ("copy-knows-its-own-absence", include_str!("../plans/copy-knows-its-own-absence.json")),
    ("takeover-before-the-absence", include_str!("../plans/takeover-before-the-absence.json")),
    ("claim-ends-the-contest", include_str!("../plans/claim-ends-the-contest.json")),
    ("unknown-to-the-copy", include_str!("../plans/unknown-to-the-copy.json")),
    ("site-ends-a-foreign-phone", include_str!("../plans/site-ends-a-foreign-phone.json")),
    ("spent-account-comes-again", include_str!("../plans/spent-account-comes-again.json")),
    ("moved-unbeknown", include_str!("../plans/moved-unbeknown.json")),
    ("stale-account-after-a-merge", include_str!("../plans/stale-account-after-a-merge.json")),
    ("agent-of-another-away-site", include_str!("../plans/agent-of-another-away-site.json")),
    ("caller-of-another-away-site", include_str!("../plans/caller-of-another-away-site.json")),
    (
        "held-before-the-answer-commits",
        include_str!("../plans/held-before-the-answer-commits.json"),
    ),
    ("lead-dialled-without-a-lease", include_str!("../plans/lead-dialled-without-a-lease.json")),
    ("revived-after-another-merge", include_str!("../plans/revived-after-another-merge.json")),
    ("two-calls-in-one-browser", include_str!("../plans/two-calls-in-one-browser.json")),
    ("key-of-an-earlier-lead", include_str!("../plans/key-of-an-earlier-lead.json")),
    (
        "briefed-agent-becomes-a-caller",
        include_str!("../plans/briefed-agent-becomes-a-caller.json"),
    ),
    ("removal-outlasts-a-cut", include_str!("../plans/removal-outlasts-a-cut.json")),
    ("line-closes-during-a-merge", include_str!("../plans/line-closes-during-a-merge.json")),
    ("clock-reopens-an-interval", include_str!("../plans/clock-reopens-an-interval.json")),
    ("called-person-declines", include_str!("../plans/called-person-declines.json")),
    ("break-without-a-majority", include_str!("../plans/break-without-a-majority.json")),
    (
        "lead-rings-when-a-site-goes-alone",
        include_str!("../plans/lead-rings-when-a-site-goes-alone.json"),
    ),
    ("lost-call-ends-at-two-nodes", include_str!("../plans/lost-call-ends-at-two-nodes.json")),
    (
        "break-ends-as-the-clock-is-set",
        include_str!("../plans/break-ends-as-the-clock-is-set.json"),
    ),
    (
        "majority-gets-the-agent-in-a-pause",
        include_str!("../plans/majority-gets-the-agent-in-a-pause.json"),
    ),
    (
        "browser-dies-behind-a-cut-relay",
        include_str!("../plans/browser-dies-behind-a-cut-relay.json"),
    ),
    ("lone-site-has-lost-the-script", include_str!("../plans/lone-site-has-lost-the-script.json")),
    ("leg-is-in-two-contests", include_str!("../plans/leg-is-in-two-contests.json")),
    (
        "lone-site-dies-with-a-claimed-caller",
        include_str!("../plans/lone-site-dies-with-a-claimed-caller.json"),
    ),
    (
        "team-changes-as-a-quarter-ends",
        include_str!("../plans/team-changes-as-a-quarter-ends.json"),
    ),
    (
        "merge-moves-the-time-while-a-lead-rings",
        include_str!("../plans/merge-moves-the-time-while-a-lead-rings.json"),
    ),
    (
        "caller-leaves-while-rescuers-ring",
        include_str!("../plans/caller-leaves-while-rescuers-ring.json"),
    ),
    ("merge-brings-a-closed-line", include_str!("../plans/merge-brings-a-closed-line.json")),
    ("lone-site-has-lost-a-number", include_str!("../plans/lone-site-has-lost-a-number.json")),
    (
        "a-correction-returns-to-a-merged-quarter",
        include_str!("../plans/a-correction-returns-to-a-merged-quarter.json"),
    ),
    (
        "a-merge-brings-an-erased-callers-call",
        include_str!("../plans/a-merge-brings-an-erased-callers-call.json"),
    ),
];

/// A seed of the plain plans. Higher seeds add other features, so all runs must stay below those.
fn first_seed() -> u64 {
    tandem_seed::seed() % (conversations::FIRST_SEED - SEEDS)
}

// Goal: nothing breaks in any of many runs, with all faults; the failing one says how to see it again.
#[test]
fn seeds() {
    play(first_seed(), SEEDS);
}

// Goal: the same while agents hold, consult and transfer; and they do get callers transferred.
#[test]
fn seeds_with_conversations() {
    let transfers = play(conversations::FIRST_SEED + first_seed(), SEEDS / 2).transfers;
    assert!(transfers > SEEDS / 4, "{transfers} transfers");
}

// Goal: the same while callers go through a flow and hear announcements; and they come to every step.
#[test]
fn seeds_with_flows() {
    let steps = play(flows::FIRST_SEED + first_seed(), SEEDS / 2).steps;
    for step in flows::step_names() {
        assert!(steps.contains_key(&step), "nobody came to {step}: {steps:?}");
    }
}

// Goal: the same with a configured trunk, whose carrier has the manners of real ones; and calls do go out.
#[test]
fn seeds_with_trunks() {
    let steps = play(trunks::FIRST_SEED + first_seed(), SEEDS / 4).steps;
    assert!(steps["out"] > SEEDS / 2, "{steps:?}");
}

// Goal: the same during drills, whose faults are over by their deadlines (G1); and each blow does fall in some phase.
#[test]
fn seeds_with_drills() {
    let blows = play(drills::FIRST_SEED + first_seed(), SEEDS / 2).blows;
    for blow in drills::BLOWS {
        assert!(blows.iter().any(|(_, _, fell)| *fell == blow), "{blows:?}");
    }
    assert!(blows.len() > 30, "{blows:?}");
}

// Goal: the same with encrypted calls, which never go on in clear (E1) and use no number twice (E2).
#[test]
fn seeds_with_encryption() {
    let (legs, _) = play(encryption::FIRST_SEED + first_seed(), SEEDS / 2).encrypted;
    assert!(legs > SEEDS, "{legs} legs");
}

// Goal: the same with recordings, which lack nothing (V1) and have nothing of a pause (V2), and with supervisors.
#[test]
fn seeds_with_oversight() {
    let mut overseen = play(oversight::FIRST_SEED + first_seed(), SEEDS / 2).overseen;
    // The judge of outgoing calls writes to the same list, and a few of these runs have an internal call.
    overseen.remove("internal");
    // So does the judge of conferences, which have seeds of their own.
    overseen.remove("guest-taken-over");
    assert_eq!(
        Vec::from_iter(overseen),
        [
            "collect",
            "declined",
            "forbidden",
            "join",
            "kept longer",
            "pause",
            "private hold",
            "take-over",
            "whisper"
        ]
    );
}

// Goal: agents call out, and call for help, while things fail.
#[test]
fn seeds_with_outgoing_calls() {
    let reached = play(calling::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    assert!(
        reached.is_superset(&["emergency", "internal", "limit", "outgoing"].into()),
        "{reached:?}"
    );
}

// Goal: emergency calls meet every kind of drill, are taken over, and are made for callers (S5, G2).
#[test]
fn seeds_with_emergency_calls() {
    let reached = play(emergency::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    let kinds = tandem_cluster::drills::Kind::ALL.map(|kind| kind.word());
    for wanted in kinds.into_iter().chain(["emergency taken over", "rescuers consulted"]) {
        assert!(reached.contains(wanted), "{wanted} is not in {reached:?}");
    }
}

// Goal: sites serve alone and merge (I1, I2); and they do restart, claim callers, and break merges off.
#[test]
fn seeds_with_lone_sites() {
    let reached = play(alone::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    for what in ["all-alone", "broken-off", "claimed", "connected", "merged", "ordered", "resumed"]
    {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: nothing breaks when each seed draws each of the earlier features by itself; and every two features do meet.
#[test]
fn seeds_with_all_features() {
    let met = play(swarm::FIRST_SEED + first_seed(), SEEDS * 3 / 4).pairs;
    let features = swarm::FEATURES.iter().copied().collect();
    let unmet: Vec<_> = pairs_of(&features).filter(|pair| !met.contains(pair)).collect();
    assert_eq!(unmet, []);
}

// Goal: nothing breaks when seeds draw from every feature and the upgrade; and each feature does meet another.
#[test]
fn seeds_with_everything() {
    let met = play(everything::FIRST_SEED + first_seed(), SEEDS / 4).pairs;
    for feature in Feature::ALL {
        let has_met = met.iter().any(|(one, other)| feature == *one || feature == *other);
        assert!(has_met, "{feature:?} has met no other feature");
    }
}

// Goal: no history names an erased caller (X4); and lone sites do write notes, and merge while an erasure runs.
#[test]
fn seeds_with_erasures() {
    let has_both = |seed: &u64| {
        let features = Plan::from_seed(*seed).features;
        features.erasure && !features.serve_alone.is_empty()
    };
    let seeds = (everything::FIRST_SEED + first_seed()..).filter(has_both).take(SEEDS as usize / 8);
    let reached: Vec<_> = seeds.flat_map(|seed| play(seed, 1).overseen).collect();
    for what in ["erased-across-a-merge", "note-given-alone"] {
        assert!(reached.contains(&what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: alerts fire once and breaks count once, for the right team, beside all other features.
#[test]
fn seeds_with_teams() {
    let reached = play(teams::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    for what in ["alert", "break-in-a-team", "merged"] {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
    let clock_corrected_after_a_move = 1_031;
    play(teams::FIRST_SEED + clock_corrected_after_a_move, 1);
}

// Goal: browsers keep their calls and their lines, beside all other features.
#[test]
fn seeds_with_browsers() {
    let reached = play(browsers::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    for what in ["agent-in-browser", "visitor", "browser-taken-over", "line-of-dead-browser"] {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: conferences, pickups and briefings leave nobody alone, and nobody hears the wrong person.
#[test]
fn seeds_with_parties() {
    let reached = play(parties::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    for what in ["five-parties", "guest-taken-over", "picked-up", "briefing"] {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: campaigns lose no lead, and keep their rules and their limit (K1, K2, S4); and they do dial ahead and abandon calls.
#[test]
fn seeds_with_campaigns() {
    let reached = play(campaigns::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    let results = ["abandoned", "unknown", "machine", "played"];
    for what in
        results.into_iter().chain(["dialled-ahead", "opt-out", "lead-closed", "lead-reopened"])
    {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: no saved answer is lost (Q1), and surveys disturb nothing else; and pages are saved at lone sites too.
#[test]
fn seeds_with_forms() {
    let reached = play(forms::FIRST_SEED + first_seed(), SEEDS / 4).overseen;
    for what in ["page-saved-alone", "script-of-an-older-version", "survey"] {
        assert!(reached.contains(what), "no run has reached {what}: {reached:?}");
    }
}

// Goal: the faults that these seeds have found between two features do not come back.
#[test]
fn seeds_that_found_faults() {
    let (ghost_of_a_flow, keys_after_a_refusal, help_in_a_merge) = (792, 956, 1_755);
    let (consultation_in_a_merge, queued_by_both, offered_twice, tone_in_a_prompt) =
        (45, 113, 231, 448);
    let (voicemail_of_two_sites, lower_sdp_version, stale_pause) = (17_309, 17_679, 21_346);
    let (outside_party_alone, agent_stays_paused, flow_takes_leg_back) = (23_806, 35_900, 41_676);
    for seed in [
        voicemail_of_two_sites,
        lower_sdp_version,
        stale_pause,
        outside_party_alone,
        agent_stays_paused,
        flow_takes_leg_back,
        ghost_of_a_flow,
        keys_after_a_refusal,
        help_in_a_merge,
        consultation_in_a_merge,
        queued_by_both,
        offered_twice,
        tone_in_a_prompt,
    ] {
        play(swarm::FIRST_SEED + seed, 1);
    }
}

// Goal: the faults that these seeds have found in calls that several sides have had do not come back.
#[test]
fn seeds_that_found_faults_of_contests() {
    for seed in [
        42_774,    // a site records in a pause that it has missed
        47_118,    // each side has a part of a voicemail
        61_353,    // a caller counts as heard at a relay's successor
        71_672,    // a deserted caller stays unconfirmed
        81_523,    // a restarted standby drops keys, and does not ask again
        96_364,    // the rest of a secret counts as a rating
        107_060,   // the majority has more of a voicemail
        114_515,   // a leg's numbers go back under its next contact
        1_018_652, // only the site has taken a phone over
        1_033_663, // the site has claimed a leg under another contact
        1_039_954, // a phone's second visit stands still
        1_055_280, // a supervisor is in two calls
        1_102_722, // a second merge drops a voicemail
        1_109_517, // an outdated account wins
        1_168_428, // a contest ends while the call's own site is away
        1_200_934, // a standby is behind its own caller's secret
        1_208_627, // an outside call goes on beyond the limit
        1_221_437, // an inherited epoch fences the majority
        7_300_255, // a third site's return ends the contest of a merge that has broken off
        7_300_499, // a copy names a playing that its relay has cut
        7_301_763, // a power loss makes a standby forget a CSeq
        7_310_791, // an upgrade lowers the serial of a pause that has just ended
        7_311_024, // the judge takes a dead standby's session for the majority's
        7_312_292, // a prompt comes back after the caller has accepted a new socket
    ] {
        play(swarm::FIRST_SEED + seed, 1);
    }
}

// Goal: a first look after a change, for `cargo xtask check`: nothing breaks in two runs of each kind.
#[test]
fn a_few_seeds_of_each_kind() {
    for kind in [
        0,
        conversations::FIRST_SEED,
        flows::FIRST_SEED,
        trunks::FIRST_SEED,
        drills::FIRST_SEED,
        encryption::FIRST_SEED,
        oversight::FIRST_SEED,
        calling::FIRST_SEED,
        emergency::FIRST_SEED,
        alone::FIRST_SEED,
        swarm::FIRST_SEED,
        teams::FIRST_SEED,
        browsers::FIRST_SEED,
        parties::FIRST_SEED,
        campaigns::FIRST_SEED,
        forms::FIRST_SEED,
        everything::FIRST_SEED,
    ] {
        play(kind + first_seed(), 2);
    }
}

/// Returns the sums of what the tests count.
fn play(first: u64, count: u64) -> Report {
    let mut sums = Report::default();
    for seed in first..first + count {
        let report = run(&Plan::from_seed(seed));
        let violations = report.violations.join("\n");
        assert!(
            report.is_clean(),
            "cargo xtask chaos sim replay {seed}\n{violations}\n{}",
            report.state
        );
        sums.transfers += report.transfers;
        sums.pairs.extend(report.pairs);
        sums.blows.extend(report.blows);
        sums.overseen.extend(report.overseen);
        sums.encrypted.0 += report.encrypted.0;
        for (step, count) in report.steps {
            *sums.steps.entry(step).or_default() += count;
        }
    }
    sums
}

// Goal: a run is the same run each time, and different seeds are different runs.
#[test]
fn the_same_seed_is_the_same_run() {
    let mut digests = std::collections::BTreeSet::new();
    let first = first_seed();
    for seed in first..first + 20 {
        let plan = Plan::from_seed(seed);
        let (once, again) = (run(&plan), run(&Plan::from_json(&plan.to_json()).unwrap()));
        assert_eq!(once, again, "seed {seed}");
        digests.insert(once.digest);
    }
    assert_eq!(digests.len(), 20);
}

// Goal: runs reach what they are for: faults, elections, contacts, conversations.
#[test]
fn runs_are_not_idle() {
    let reports: Vec<_> = (0..50).map(|seed| run(&Plan::from_seed(seed))).collect();
    let sum = |of: fn(&Report) -> u64| reports.iter().map(of).sum::<u64>();
    assert!(sum(|r| r.faults) > 500);
    assert!(sum(|r| r.leaders) > 100);
    assert!(sum(|r| r.contacts) > 150);
    assert!(sum(|r| r.conversations) > 100);
}

// Goal: what broke once does not again.
#[test]
fn kept_plans() {
    for (name, text) in KEPT {
        let plan = Plan::from_json(text).unwrap_or_else(|error| panic!("{name}: {error}"));
        let report = run(&plan);
        assert!(report.is_clean(), "{name}: {}\n{}", report.violations.join("\n"), report.state);
    }
}

// Goal: a clean plan is not made smaller.
#[test]
fn nothing_to_shrink() {
    let plan = Plan::from_seed(1);
    let (same, report) = shrink::shrink(&plan, 10, run);
    assert!(report.is_clean());
    assert_eq!(same, plan);
}

#[cfg(feature = "planted")]
mod planted {
    use std::collections::BTreeSet;

    use tandem_sim::{
        mutants::{Planted, RUNS_MAX, first_catch},
        plan::{Plan, run, run::run_planted, shrink},
    };

    // Goal: every planted bug is caught by some judge, soon. `cargo xtask chaos mutants` prints by which.
    #[test]
    fn every_planted_bug_is_caught() {
        let (mut missed, mut seeds) = (Vec::new(), BTreeSet::new());
        for bug in Planted::simulated() {
            match first_catch(bug, RUNS_MAX) {
                Some(catch) => seeds.extend([catch.report.seed]),
                None => missed.push(bug),
            }
        }
        assert!(missed.is_empty(), "not caught within {RUNS_MAX} runs: {missed:?}");
        for seed in seeds {
            let report = run(&Plan::from_seed(seed));
            assert!(report.is_clean(), "seed {seed} fails with every bug off: {:?}", report.kind());
        }
    }

    // Goal: a failing plan is cut down to less than a quarter, and still fails in the same way.
    #[test]
    fn a_failing_plan_is_cut_down() {
        let caught = first_catch(Planted::RequeueLosesPlace, RUNS_MAX).unwrap();
        let plan = Plan::from_seed(caught.runs - 1);
        let again = |plan: &Plan| run_planted(plan, Planted::RequeueLosesPlace);
        let (short, still) = shrink::shrink(&plan, 300, again);
        assert_eq!(still.kind(), caught.report.kind());
        assert!(short.steps.len() * 4 < plan.steps.len(), "{} steps", short.steps.len());
    }
}

//! Random histories as scenario lines: all commands and all rules, with clock jumps, late and repeated
//! answers, restarts and losses of nodes. The judge must agree after every line, and every invariant hold.
//!
//! One seed decides a history. A failing one is shrunk to the lines that are needed and printed as a
//! scenario that can be kept. `HISTORIES=N` sets their number, and `TANDEM_SEED` the first seed.

use std::{
    collections::BTreeMap,
    fmt::Write,
    panic::{AssertUnwindSafe, catch_unwind},
};

use tandem_seed::{Dice, seeds};

use crate::center::Center;

/// Lines of one history after its center is set up.
const LINES: usize = 210;
/// Histories of one run of the tests; each of the two tests plays half of them.
const HISTORIES: u64 = 2_000;
/// So many failing histories are reduced before the rest is left.
const FAILURES_SHOWN: usize = 5;

const SITES: [&str; 3] = ["lon", "fra", "nyc"];
const QUEUES: [&str; 3] = ["sales", "support", "spread"];
const AGENTS: [&str; 7] = ["amy", "bob", "cy", "dee", "eve", "fay", "gus"];
const NUMBERS: [&str; 8] = ["100", "101", "109", "200", "300", "301", "900", "999"];
const CHANNELS: [&str; 4] = ["voice", "chat", "email", "task"];
const REQUIREMENTS: [&str; 10] = [
    "anybody",
    "spanish>=3",
    "spanish>=7",
    "site:lon or spanish",
    "not site:nyc",
    "team=red",
    "french and not spanish>=5",
    "agent:amy or agent:dee",
    "spanish=4 or team!=red",
    "not anybody",
];

/// Draws names from lists.
trait Names {
    fn one<'a>(&mut self, of: &[&'a str]) -> &'a str;
    fn some(&mut self, of: &[&str], percent: u64) -> Vec<String>;
}

impl Names for Dice {
    fn one<'a>(&mut self, of: &[&'a str]) -> &'a str {
        self.pick(of).unwrap()
    }

    fn some(&mut self, of: &[&str], percent: u64) -> Vec<String> {
        of.iter().filter(|_| self.percent(percent)).map(|name| (*name).to_owned()).collect()
    }
}

/// Draws lines; knows the callers that it has named.
struct Author {
    dice: Dice,
    callers: u64,
}

impl Author {
    fn history(seed: u64) -> Vec<String> {
        let mut author = Self { dice: Dice::new(seed), callers: 0 };
        let mut lines: Vec<String> = SITES.iter().map(|site| format!("site {site}")).collect();
        let raised_at = author.dice.percent(15).then(|| author.dice.below(LINES as u64));
        if raised_at.is_some() {
            lines.push("version first".to_owned());
        }
        // Agents whom requirements name must be there first.
        lines.extend(AGENTS.iter().map(|agent| format!("agent {agent} site=lon")));
        lines.push("list pests add=+44704".to_owned());
        lines.push("list known add=+44703".to_owned());
        if author.dice.percent(70) {
            lines.push("clock 1s".to_owned());
        }
        lines.push(author.calendar());
        // Queues that rules name, too.
        lines.extend(QUEUES.iter().map(|queue| format!("queue {queue}")));
        lines.extend(QUEUES.iter().map(|queue| author.queue(queue)));
        lines.extend(NUMBERS[..6].iter().map(|number| author.number(number)));
        lines.extend(AGENTS.iter().map(|agent| author.agent(agent)));
        lines.extend(AGENTS.iter().map(|agent| format!("login {agent}")));
        // Another tenant with the same names.
        lines.push("tenant acme".to_owned());
        lines.push(author.queue_of_acme());
        lines.push("number 900 tenant=acme queue=sales".to_owned());
        lines.push("agent amy tenant=acme site=fra queues=sales".to_owned());
        lines.push("login amy tenant=acme".to_owned());
        for at in 0..LINES as u64 {
            if raised_at == Some(at) {
                lines.push("version latest".to_owned());
            }
            lines.push(author.line());
        }
        lines
    }

    fn line(&mut self) -> String {
        let agent = self.dice.one(&AGENTS);
        match self.dice.below(100) {
            0..=15 => self.call(),
            16..=27 => format!("answer {}", self.caller()),
            38..=40 => {
                let verb = self.dice.one(&["accept", "accept", "refuse", "give-back"]);
                format!("{verb} {agent} {}", self.caller())
            }
            28 => format!("answer {} offer={}", self.caller(), 1 + self.dice.below(3)),
            29 => format!("answer {} by={agent}", self.caller()),
            30..=33 => {
                let causes = ["not-answered", "refused", "busy", "phone-failed", "node-failed"];
                let by = if self.dice.percent(30) { format!(" by={agent}") } else { String::new() };
                format!("decline {} {}{by}", self.caller(), self.dice.one(&causes))
            }
            34..=37 => format!("hang-up {}", self.caller()),
            41..=43 => {
                let reasons = [
                    "agent-hung-up",
                    "customer-left",
                    "operator",
                    "leg-lost",
                    "caller-gone",
                    "turned-away",
                ];
                format!("end {} {}", self.caller(), self.dice.one(&reasons))
            }
            44..=46 => {
                let words = ["", " ready", " break", " tenant=acme"];
                format!("login {agent}{}", self.dice.one(&words))
            }
            47..=48 => format!("logout {agent}"),
            49..=53 => format!("ready {agent}"),
            54..=55 => format!("not-ready {agent} {}", self.dice.one(&["break", "lunch"])),
            56..=58 => {
                let states = ["registered", "registered", "gone", "recovering"];
                format!("phone {agent} {}", self.dice.one(&states))
            }
            59..=62 => format!("lose {}", self.caller()),
            63..=66 => format!("confirm {}", self.caller()),
            67 if self.dice.percent(50) => {
                format!("{} {}", self.dice.one(&["hold", "hold", "resume"]), self.caller())
            }
            67 => format!("lose-node {}", self.caller()),
            68 | 92..=93 => self.callback(),
            69 => {
                let phone = self.dice.one(&["hung-up", "phone-failed"]);
                let leg = self.dice.one(&["", " in-doubt"]);
                format!("drop {} {phone}{leg}", self.caller())
            }
            70..=71 => {
                let verb = self.dice.one(&["open", "open", "drain", "close"]);
                format!("{verb} {}", self.dice.one(&SITES))
            }
            72 if self.dice.percent(50) => {
                let cap = self.dice.one(&["none", "none", "0", "1", "2"]);
                format!("cap {} {cap}", self.dice.one(&SITES))
            }
            72 => format!("weight {} {}", self.dice.one(&SITES), 25 * self.dice.below(5)),
            73 if self.dice.percent(25) => format!("remove-agent {agent}"),
            74 if self.dice.percent(15) => format!("remove-number {}", self.dice.one(&NUMBERS)),
            75 if self.dice.percent(10) => format!("remove-queue {}", self.dice.one(&QUEUES)),
            73..=75 => self.agent(agent),
            76 if self.dice.percent(25) => self.queue_of_acme(),
            76..=77 => {
                let queue = self.dice.one(&QUEUES);
                self.queue(queue)
            }
            78 if self.dice.percent(50) => self.together(),
            78 => {
                let number = self.dice.one(&NUMBERS);
                self.number(number)
            }
            79 if self.dice.percent(30) => {
                let seconds = self.dice.below(1_500);
                format!(
                    "{} {seconds}s",
                    if seconds.is_multiple_of(3) { "clock-jumps" } else { "clock" }
                )
            }
            79 if self.dice.percent(40) => self.calendar(),
            79 if self.dice.percent(40) => {
                let quota = self.dice.one(&["", " contacts=3", " contacts=9 numbers=7"]);
                format!("tenant default{quota}")
            }
            79 if self.dice.percent(50) => {
                let verb = self.dice.one(&["add", "remove"]);
                let caller = self.dice.one(&["+44701", "+44702", "+44703", "+44*"]);
                format!("list {} {verb}={caller}", self.dice.one(&["known", "pests"]))
            }
            79 => format!("priority {} {}", self.caller(), self.dice.below(12)),
            80 => format!("place {} front", self.caller()),
            81 => format!("place {} {}", self.caller(), self.caller()),
            82 => format!("extend {agent} {}s", 1 + self.dice.below(6)),
            83 => format!("release {agent} {}", self.dice.one(&["ready", "stuck"])),
            84 if self.dice.percent(10) => {
                let to = self.dice.one(&["", " to=sales", " to=support", " to=spread"]);
                format!("retire {}{to}", self.dice.one(&QUEUES))
            }
            84 if self.dice.percent(10) => {
                let to = self.dice.one(&["", " to=nothing", " to=spanish", " to=french"]);
                format!("forget {}{to}", self.dice.one(&["spanish", "french"]))
            }
            84 if self.dice.percent(50) => self.plan(),
            84 if self.dice.percent(50) => "undo".to_owned(),
            84 => "restart".to_owned(),
            85 => format!("wait {}m", 1 + self.dice.below(30)),
            86..=91 => format!("wait {}ms", self.dice.below(1_200)),
            _ => format!("wait {}s", 1 + self.dice.below(8)),
        }
    }

    /// Several changes of the configuration as one, in the order of a document; each is about something else.
    fn together(&mut self) -> String {
        let mut changes = BTreeMap::new();
        for _ in 0..2 + self.dice.below(3) {
            let (place, subject, line) = match self.dice.below(12) {
                0..=3 => {
                    let queue = self.dice.one(&QUEUES);
                    (0, queue, self.queue(queue))
                }
                4..=7 => {
                    let agent = self.dice.one(&AGENTS);
                    (1, agent, self.agent(agent))
                }
                8..=9 => {
                    let number = self.dice.one(&NUMBERS);
                    (2, number, self.number(number))
                }
                10 => {
                    let number = self.dice.one(&NUMBERS);
                    (3, number, format!("remove-number {number}"))
                }
                _ => {
                    let queue = self.dice.one(&QUEUES);
                    (4, queue, format!("remove-queue {queue}"))
                }
            };
            if !changes.keys().any(|(_, known)| *known == subject) {
                changes.insert((place, subject), line);
            }
        }
        let lines: Vec<String> = changes.into_values().collect();
        format!("together {}", lines.join(" & "))
    }

    fn queue_of_acme(&mut self) -> String {
        let strategy = self.dice.one(&["longest-idle", "round-robin", "ring-all"]);
        let sites = self.dice.one(&["any", "nearest", "balanced"]);
        let away = self.dice.one(&["", " overflow=5s>away", " overflow=unstaffed>away"]);
        format!("queue sales tenant=acme strategy={strategy} sites={sites} wrap-up=1s{away}")
    }

    /// Spans of seconds to minutes, some of them next to each other.
    fn calendar(&mut self) -> String {
        let (mut at, mut spans) = (0, Vec::new());
        for _ in 0..20 {
            let from = at + self.dice.below(4) * 10;
            at = from + 1 + self.dice.below(90);
            spans.push(format!("{from}s-{at}s"));
        }
        format!("calendar office open={} until={}s", spans.join(","), at + 60)
    }

    /// Somebody is promised to be called back, or it comes to something.
    fn callback(&mut self) -> String {
        let caller = self.caller();
        match self.dice.below(8) {
            0..=3 => {
                let to = self.dice.one(&["", "", "", " to=+44704", " to=+44709", " to=112"]);
                format!("callback {caller}{to}")
            }
            4..=5 => format!("reached {caller}"),
            _ => {
                let why = ["not-answered", "refused", "busy", "unreachable", "not-called"];
                format!("unreached {caller} {}", self.dice.one(&why))
            }
        }
    }

    fn call(&mut self) -> String {
        self.callers += 1;
        let mut line = format!("call c{} {}", self.callers, self.dice.one(&NUMBERS));
        write!(line, " at={}", self.dice.one(&SITES)).unwrap();
        if self.dice.percent(70) {
            write!(line, " from=+4470{}", self.dice.below(5)).unwrap();
        }
        if self.dice.percent(30) {
            write!(line, " waited={}s", self.dice.below(20)).unwrap();
        }
        if self.dice.percent(35) {
            write!(line, " by={}", self.dice.one(&CHANNELS)).unwrap();
        }
        line
    }

    /// One of the latest, so that most lines find somebody who is there.
    fn caller(&mut self) -> String {
        let recent = self.callers.saturating_sub(self.dice.below(9));
        format!("c{}", recent.max(1))
    }

    fn queue(&mut self, queue: &str) -> String {
        let dice = &mut self.dice;
        let strategies: Vec<&str> =
            tandem_routing::strategy::Strategy::ALL.iter().map(|(_, name)| *name).collect();
        let mut line = format!("queue {queue} strategy={}", dice.one(&strategies));
        let choice = match queue {
            "sales" => "any",
            "support" => dice.one(&["nearest", "nearest", "balanced"]),
            _ => dice.one(&["weighted", "weighted", "balanced"]),
        };
        write!(line, " sites={choice} widen={}s ring={}s", dice.below(6), 1 + dice.below(5))
            .unwrap();
        write!(line, " length={} wrap-up={}s", 3 + dice.below(9), dice.below(4)).unwrap();
        if dice.percent(40) {
            write!(line, " requires='{}'", dice.one(&REQUIREMENTS)).unwrap();
        }
        if dice.percent(30) {
            write!(line, " weight={}", dice.below(4)).unwrap();
        }
        if dice.percent(30) {
            write!(line, " wait-max={}s", 5 + dice.below(60)).unwrap();
        }
        if dice.percent(40) {
            let own = dice.one(&["", "!"]);
            write!(line, " steps='{}s:{}", 1 + dice.below(5), dice.one(&REQUIREMENTS)).unwrap();
            write!(line, ";{}s:{}{own}'", 6 + dice.below(9), dice.one(&REQUIREMENTS)).unwrap();
        }
        if dice.percent(40) {
            write!(line, " reserve-after={}s,{}s", 1 + dice.below(4), 5 + dice.below(9)).unwrap();
        }
        if dice.percent(30) {
            write!(line, " urgent={}s:{}s", 1 + dice.below(9), 1 + dice.below(40)).unwrap();
        }
        for cause in ["rona", "refused", "busy", "unreachable"] {
            if dice.percent(30) {
                write!(line, " after-{cause}={}s", 1 + dice.below(4)).unwrap();
            }
        }
        if dice.percent(40) {
            write!(line, " wrap-up-max={}s", 1 + dice.below(9)).unwrap();
        }
        if dice.percent(50) {
            let others: Vec<&str> = QUEUES.iter().copied().filter(|name| *name != queue).collect();
            let mut rules: Vec<String> = (0..1 + dice.below(3))
                .map(|_| {
                    let when = match dice.below(6) {
                        3 => "closed".to_owned(),
                        0 => format!("length:{}", 1 + dice.below(5)),
                        1 => format!("expected:{}s", 1 + dice.below(400)),
                        2 => "unstaffed".to_owned(),
                        _ => format!("{}s", 1 + dice.below(12)),
                    };
                    let to = if dice.percent(15) { "away" } else { dice.one(&others) };
                    format!("{when}>{to}")
                })
                .collect();
            rules.dedup();
            write!(line, " overflow='{}'", rules.join(",")).unwrap();
        }
        if dice.percent(35) {
            let others: Vec<&str> = QUEUES.iter().copied().filter(|name| *name != queue).collect();
            let rules: Vec<String> = (0..1 + dice.below(2))
                .map(|_| format!("{}s>{}", dice.below(8), dice.one(&others)))
                .collect();
            write!(line, " also='{}'", rules.join(",")).unwrap();
        }
        if dice.percent(40) {
            let by = dice.one(&["wait", "occupancy"]);
            write!(line, " balance={by}:{}:{}", 20 * dice.below(5), dice.below(3)).unwrap();
        }
        if dice.percent(60) {
            let (tries, pause) = (1 + dice.below(3), 1 + dice.below(9));
            let (ring, within) = (1 + dice.below(9), 5 + dice.below(90));
            write!(line, " callback={tries}:{pause}s:{ring}s:{within}s").unwrap();
        }
        if dice.percent(40) {
            write!(line, " hours=office{}", dice.one(&["", "!"])).unwrap();
        }
        if dice.percent(40) {
            write!(line, " last-agent={}s:{}m", 1 + dice.below(9), 1 + dice.below(9)).unwrap();
        }
        line
    }

    fn plan(&mut self) -> String {
        let dice = &mut self.dice;
        let mut line = format!("plan steps={} every={}s", 1 + dice.below(4), 1 + dice.below(5));
        let mut weights = dice.some(&SITES, 60);
        weights.iter_mut().for_each(|site| write!(site, ":{}", 10 * dice.below(11)).unwrap());
        if !weights.is_empty() {
            write!(line, " weights={}", weights.join(",")).unwrap();
        }
        let mut agents = dice.some(&AGENTS, 25);
        agents.iter_mut().for_each(|agent| {
            write!(agent, ":{}{}", dice.one(&["+", "-"]), dice.one(&QUEUES)).unwrap();
        });
        if !agents.is_empty() {
            write!(line, " agents={}", agents.join(",")).unwrap();
        }
        line
    }

    fn number(&mut self, number: &str) -> String {
        let dice = &mut self.dice;
        let mut line = format!("number {number} queue={}", dice.one(&QUEUES));
        write!(line, " priority={}", dice.below(12).saturating_sub(9)).unwrap();
        if dice.percent(50) {
            write!(line, " requires='{}'", dice.one(&REQUIREMENTS)).unwrap();
        }
        if dice.percent(20) {
            let lists = ["known:5", "pests:refuse", "known:only", "pests:refuse,known:7"];
            write!(line, " lists={}", dice.one(&lists)).unwrap();
        }
        if dice.percent(20) {
            write!(line, " prefers={}:{}s", dice.one(&AGENTS), 1 + dice.below(9)).unwrap();
        }
        line
    }

    fn agent(&mut self, agent: &str) -> String {
        let dice = &mut self.dice;
        let mut line = format!("agent {agent} site={}", dice.one(&SITES));
        let queues = dice.some(&QUEUES, 80);
        if !queues.is_empty() {
            write!(line, " queues={}", queues.join(",")).unwrap();
        }
        let mut skills = dice.some(&["spanish", "french"], 60);
        skills.iter_mut().for_each(|skill| write!(skill, ":{}", 1 + dice.below(10)).unwrap());
        if !skills.is_empty() {
            write!(line, " skills={}", skills.join(",")).unwrap();
        }
        let mut per_queue = |what: &str, percent: u64, value: &dyn Fn(&mut Dice) -> String| {
            let mut some = Vec::new();
            for queue in &queues {
                if dice.percent(percent) {
                    some.push(format!("{queue}:{}", value(dice)));
                }
            }
            if !some.is_empty() {
                write!(line, " {what}={}", some.join(",")).unwrap();
            }
        };
        per_queue("tiers", 40, &|dice| format!("{}:{}", 1 + dice.below(3), 1 + dice.below(4)));
        per_queue("reserve", 30, &|dice| (1 + dice.below(2)).to_string());
        if dice.percent(15) {
            write!(line, " abroad=acme:sales:spanish={}", 1 + dice.below(10)).unwrap();
        }
        if dice.percent(50) {
            write!(line, " attributes=team:{}", dice.one(&["red", "blue"])).unwrap();
        }
        if dice.percent(60) {
            let voice = u64::from(dice.percent(80));
            write!(line, " capacity=voice:{voice},chat:{}", dice.below(4)).unwrap();
            write!(line, ",email:{},task:{}", dice.below(3), dice.below(2)).unwrap();
            let mut beside = Vec::new();
            for has in CHANNELS {
                let others = dice.some(&CHANNELS, 40);
                beside.extend(others.iter().map(|comes| format!("{has}:{comes}")));
            }
            if !beside.is_empty() {
                write!(line, " beside={}", beside.join(",")).unwrap();
            }
        }
        line
    }
}

/// What goes wrong when these lines are played; a line that cannot be (nobody of that name has called)
/// is left out.
fn fails(lines: &[String]) -> Option<String> {
    let played = catch_unwind(AssertUnwindSafe(|| {
        let mut center = Center::checked_now_and_then();
        for line in lines {
            center.run(line).ok();
        }
        center.undoes();
        center.settle();
    }));
    let problem = played.err()?;
    let text = problem.downcast_ref::<String>().cloned();
    let text = text.or_else(|| problem.downcast_ref::<&str>().map(|text| (*text).to_owned()));
    Some(text.unwrap_or_else(|| "it panicked".to_owned()))
}

/// The lines that are needed to fail: parts are left out, smaller and smaller ones, as long as it fails.
fn shrink(mut lines: Vec<String>) -> Vec<String> {
    let mut part = lines.len() / 2;
    while part > 0 {
        let mut at = 0;
        while at < lines.len() {
            let end = (at + part).min(lines.len());
            let fewer: Vec<String> = [&lines[..at], &lines[end..]].concat();
            if fails(&fewer).is_some() {
                lines = fewer;
            } else {
                at += part;
            }
        }
        part = if part > 1 { part.div_ceil(2) } else { 0 };
    }
    lines
}

/// Plays the histories whose seed leaves the remainder `share` when divided by `of`.
fn play(share: u64, of: u64) {
    let count = std::env::var("HISTORIES").map_or(HISTORIES, |text| text.parse().unwrap());
    let mut failures = Vec::new();
    for seed in seeds(count).filter(|seed| seed % of == share) {
        let lines = Author::history(seed);
        if fails(&lines).is_none() {
            continue;
        }
        let lines = shrink(lines);
        let why = fails(&lines).unwrap_or_default();
        let scenario: Vec<String> = lines.iter().map(|line| format!("> {line}")).collect();
        failures.push(format!(
            "history {seed} fails (TANDEM_SEED={seed} HISTORIES=1 plays it again):\n{why}\n\n# as a scenario\n\n{}\n",
            scenario.join("\n")
        ));
        if failures.len() == FAILURES_SHOWN {
            break;
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

// Goal: on random histories of 200 commands and more the state agrees with the judge after each command
// (R4, R5, R6, R10, R11), keeps its invariants and its indexes, survives restarts from its rows with the
// same digest (R7), and a rejection changes nothing; an undone command leaves no trace; what is counted is
// counted once (T1). Nobody is held for ever. Even seeds.
#[test]
fn the_judge_agrees_on_even_histories() {
    play(0, 2);
}

// Goal: as above, odd seeds: two halves, for two processors.
#[test]
fn the_judge_agrees_on_odd_histories() {
    play(1, 2);
}

// Goal: a failing history is shrunk to what it needs, as lines that can be read.
#[test]
fn a_failing_history_is_shrunk() {
    let lines = Author::history(7);
    assert!(lines.len() > 200);
    // Nobody with this name ever calls: the one line that fails is all that is left.
    let mut lines: Vec<String> = lines;
    lines.insert(120, "fail".to_owned());
    assert_eq!(shrink(lines), ["fail"]);
}

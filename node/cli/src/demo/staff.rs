//! The people of the demo, who are all made up: agents in three teams, and a user for each role.

use std::{fmt::Write, ops::Range};

use super::sites::{CITIES, SITES};

/// The sites take turns.
const AGENTS: [&str; 18] = [
    "Olivia Hart",
    "Camille Roux",
    "Jonas Weber",
    "Harry Singh",
    "Louis Marchand",
    "Lena Vogel",
    "Grace Okafor",
    "Manon Diallo",
    "Emre Aydin",
    "Oscar Price",
    "Hugo Lambert",
    "Mia Hoffmann",
    "Isla Murray",
    "Jade Perrin",
    "Felix Brandt",
    "Noah Bennett",
    "Adam Benali",
    "Clara Nowak",
];
/// He has a phone at which he listens, and takes no calls.
pub(super) const SUPERVISOR: &str = "sam";
/// Their phone is the browser of whoever tries the demo.
pub(super) const NEWCOMER: &str = "robin";
/// The number of the widget. Only the newcomer answers it.
pub(super) const WIDGET_NUMBER: &str = "8100";
/// Each user, the options that make them, and what they are.
pub(super) const USERS: [(&str, &str, &str); 6] = [
    ("ada", "--role admin --right caller-numbers,recordings", "administrator"),
    (
        SUPERVISOR,
        "--role supervisor --team paris --right caller-numbers,recordings",
        "supervisor of the team in Paris",
    ),
    ("eli", "--role engineer", "engineer"),
    ("camille", "--role agent --right caller-numbers,recordings", "agent"),
    (
        NEWCOMER,
        "--role agent --right caller-numbers,recordings",
        "agent whose phone is your browser",
    ),
    ("vic", "--role viewer", "viewer"),
];

#[derive(Debug, Clone)]
pub(super) struct Agent {
    pub(super) name: String,
    pub(super) display_name: &'static str,
    pub(super) site: usize,
    pub(super) skills: &'static [&'static str],
}

impl Agent {
    pub(super) fn team(&self) -> String {
        CITIES[self.site].to_lowercase()
    }

    pub(super) fn queues(&self) -> impl Iterator<Item = &'static str> {
        self.skills.iter().copied().chain(["billing", "returns"])
    }
}

pub(super) fn agents() -> Vec<Agent> {
    let agent = |(at, display_name): (usize, &'static str)| Agent {
        name: display_name.split(' ').next().unwrap_or_default().to_lowercase(),
        display_name,
        site: at % SITES.len(),
        // Each site gets every kind of agent, so that the loss of any is survived.
        skills: [&["sales"][..], &["support"], &["sales", "support"]][at / SITES.len() % 3],
    };
    AGENTS.into_iter().enumerate().map(agent).collect()
}

/// The teams and the agents, as a file of the configuration.
pub(super) fn document() -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    for city in CITIES {
        writeln!(
            text,
            "[[team]]\nname = {:?}\ndisplay_name = \"Team {city}\"",
            city.to_lowercase()
        )?;
    }
    for agent @ Agent { name, display_name, site, skills } in &agents() {
        let skills: Vec<_> = skills.iter().map(|skill| format!("{skill} = 5")).collect();
        let (site, team, queues) = (SITES[*site], agent.team(), Vec::from_iter(agent.queues()));
        writeln!(
            text,
            "[[agent]]\nname = {name:?}\ndisplay_name = {display_name:?}\nsite = {site:?}\nteam = {team:?}"
        )?;
        writeln!(text, "queues = {queues:?}\nskills = {{ {} }}", skills.join(", "))?;
    }
    // A drill does not take away the only site that has agents for a queue, so the supervisor could serve the widget's too.
    writeln!(
        text,
        "[[agent]]\nname = {SUPERVISOR:?}\ndisplay_name = \"Sam Laurent\"\nsite = \"par\"\nteam = \"paris\"\nqueues = [\"website\"]"
    )?;
    writeln!(
        text,
        "[[queue]]\nname = \"website\"\ndisplay_name = \"Website\"\n\
         [[number]]\nnumber = {WIDGET_NUMBER:?}\nqueue = \"website\"\n\
         [[agent]]\nname = {NEWCOMER:?}\ndisplay_name = \"Robin Ellis\"\nsite = \"lon\"\nteam = \"london\"\nqueues = [\"website\"]"
    )?;
    Ok(text)
}

/// A shift pattern of named agents. Its hours are those of UTC, as the made-up calls' are.
struct Shift {
    name: &'static str,
    has_weekends: bool,
    from_hour: u64,
    hours: u64,
    /// Places in [`AGENTS`].
    agents: Range<usize>,
}

const SHIFTS: [Shift; 3] = [
    Shift { name: "early", has_weekends: false, from_hour: 6, hours: 8, agents: 0..9 },
    Shift { name: "late", has_weekends: false, from_hour: 12, hours: 8, agents: 9..15 },
    Shift { name: "night", has_weekends: true, from_hour: 20, hours: 10, agents: 15..18 },
];

/// The places of the agents who have a shift in this hour of a day.
pub(super) fn on_shift(hour: u64, is_weekend: bool) -> Vec<usize> {
    let runs = |shift: &Shift| {
        (hour + 24 - shift.from_hour) % 24 < shift.hours && (shift.has_weekends || !is_weekend)
    };
    SHIFTS.into_iter().filter(runs).flat_map(|shift| shift.agents).collect()
}

/// The commands that make the shift patterns. The weekend's people have no names yet.
pub(super) fn patterns() -> Vec<Vec<String>> {
    let command = |name: &str, hours: &str, people: &str| {
        let words =
            ["shift", "pattern", name, "--from", "yesterday", "--zone", "UTC", "--hours", hours];
        words.into_iter().chain(people.split(' ')).map(str::to_owned).collect()
    };
    let agents = agents();
    let named = SHIFTS.map(|Shift { name, has_weekends, from_hour, hours, agents: places }| {
        let names: Vec<&str> = agents[places].iter().map(|agent| agent.name.as_str()).collect();
        let days = if has_weekends { "mon-sun" } else { "mon-fri" };
        let hours = format!("{days} {from_hour:02}:00-{:02}:00", (from_hour + hours) % 24);
        command(name, &hours, &format!("--agent {}", names.join(",")))
    });
    let staff = SITES.map(|site| format!("--staff {site}=2")).join(" ");
    let staff = format!("{staff} --queue sales,support,billing,returns");
    named.into_iter().chain([command("weekend", "sat,sun 06:00-20:00", &staff)]).collect()
}

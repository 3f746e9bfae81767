//! The people of the demo, who are all made up: agents in three teams, and a user for each role.

use std::fmt::Write;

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
    ("camille", "--role agent --right caller-numbers", "agent"),
    (NEWCOMER, "--role agent --right caller-numbers", "agent whose phone is your browser"),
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

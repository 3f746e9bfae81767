//! Makes the demo's center one that stays busy.

use std::fs;

use anyhow::Result;
use tandem_drill::crowd;

use super::voice::tandem;
use crate::{cluster::LocalCluster, scene};

/// Adds queues and a menu to the demo's center, and sends some agents of the first site to a training.
///
/// # Errors
/// What the cluster says.
pub fn furnish(cluster: &LocalCluster, agents: usize) -> Result<()> {
    let file = cluster.plan().dir.join("center.toml");
    fs::write(&file, crowd::CENTER)?;
    tandem(
        cluster,
        &[
            "config",
            "apply",
            &file.to_string_lossy(),
            "--yes",
            "--comment",
            "a menu and two more queues",
        ],
    )?;
    for (at, agent) in scene::agents(agents, cluster).iter().enumerate() {
        let queue = if at % 2 == 0 { "billing" } else { "returns" };
        let queues = agent
            .queues
            .iter()
            .map(String::as_str)
            .chain([queue])
            .flat_map(|queue| ["--queue", queue]);
        tandem(
            cluster,
            &["agent", "set", &agent.name].into_iter().chain(queues).collect::<Vec<_>>(),
        )?;
        if agent.site == 0 && at > 0 && at % 9 == 0 {
            tandem(cluster, &["agent", "not-ready", &agent.name, "--reason", "training"])?;
        }
    }
    Ok(())
}

/// Adds a user with all rights: `add_user(cluster, "ada --role admin", password)`.
///
/// # Errors
/// What the cluster says.
pub fn add_user(cluster: &LocalCluster, words: &str, password: &str) -> Result<()> {
    let file = cluster.plan().dir.join("password");
    fs::write(&file, password)?;
    let words =
        format!("user put {words} --right caller-numbers --right recordings --password-file");
    tandem(cluster, &words.split(' ').chain([&*file.to_string_lossy()]).collect::<Vec<_>>())
}

/// The demo's queues and agents, for a center that is not the demo's own.
#[must_use]
pub fn cast(
    cluster: &LocalCluster,
    agents: usize,
) -> (Vec<crate::center::QueueSetup>, Vec<crate::center::AgentSetup>) {
    (scene::queues(), scene::agents(agents, cluster))
}

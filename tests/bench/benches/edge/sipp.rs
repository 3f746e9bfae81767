//! SIPp plays callers and agents' phones without audio, the same for Tandem and for Kamailio.

use std::{fs, net::SocketAddr, path::Path, time::Duration};

use anyhow::Result;
use tandem_chaos::center::PASSWORD;

use crate::{
    center::{Center, NUMBER, SITES},
    process::Running,
};

/// Where all agents' phones are.
pub(crate) const AGENTS_ADDRESS: &str = "127.93.1.100";
pub(crate) const AGENTS_PORT: u16 = 6_100;
/// Callers have so many numbers, and then repeat them.
const NUMBERS: usize = 10_000;
const REGISTRATIONS_PER_SECOND: usize = 100;

/// Calls under way.
pub(crate) struct Calls(Vec<Running>);

impl Calls {
    /// Begins `each` calls to each of `servers`, which last `length`. `rate` counts all of them, in a second.
    pub(crate) async fn start(
        dir: &Path,
        rate: usize,
        servers: [SocketAddr; SITES],
        each: usize,
        length: Duration,
    ) -> Result<Self> {
        let options = format!("-i {AGENTS_ADDRESS} -p {AGENTS_PORT} -m {} -aa", each * SITES);
        let agents = sipp(dir, "agents", include_str!("agent.xml"), &options)?;
        agents.until_bound(AGENTS_PORT).await?;
        let numbers = dir.join("numbers.csv");
        let lines: Vec<_> = (0..NUMBERS).map(|n| format!("+441632{n:06}\n")).collect();
        let mut all = Vec::new();
        for (n, server) in (1..).zip(servers) {
            let (rate, length_ms) = (rate / SITES, length.as_millis());
            let (list, own) =
                (numbers.with_extension(n.to_string()), lines.iter().skip(n - 1).step_by(SITES));
            fs::write(&list, own.fold("SEQUENTIAL\n".to_owned(), |all, line| all + line))?;
            let options = format!(
                "{server} -s {NUMBER} -i 127.93.9.{n} -p 507{n} -m {each} -l {each} -r {rate} -d {length_ms} -aa -inf {}",
                list.display()
            );
            all.push(sipp(dir, &format!("callers{n}"), include_str!("caller.xml"), &options)?);
        }
        all.push(agents);
        Ok(Self(all))
    }

    /// Waits for the end. It is an error when a call has failed, or has not reached an agent.
    pub(crate) async fn until_done(&self) -> Result<()> {
        for sipp in &self.0 {
            sipp.until_done().await?;
        }
        Ok(())
    }
}

/// Registers every agent's phone at the node of their site.
pub(crate) async fn register(dir: &Path, center: &Center) -> Result<()> {
    for site in 0..SITES {
        let names =
            center.agents.iter().filter(|agent| agent.site == site).map(|agent| &agent.name);
        let lines: Vec<_> = names
            .map(|name| format!("{name};[authentication username={name} password={PASSWORD}]\n"))
            .collect();
        let list = dir.join("agents.csv");
        fs::write(&list, format!("SEQUENTIAL\n{}", lines.concat()))?;
        let options = format!(
            "{} -i {AGENTS_ADDRESS} -p {AGENTS_PORT} -auth_uri tandem -inf {} -m {} -r {REGISTRATIONS_PER_SECOND}",
            center.cluster.sip(site),
            list.display(),
            lines.len()
        );
        // Nobody renews the registrations, so they must outlast the longest part.
        let scenario = &include_str!("../../../tests/live/sipp/register.xml")
            .replace("Expires: 600", "Expires: 3600");
        sipp(dir, "register", scenario, &options)?.until_done().await?;
    }
    Ok(())
}

fn sipp(dir: &Path, name: &str, scenario: &str, options: &str) -> Result<Running> {
    let file = dir.join(format!("{name}.xml"));
    fs::write(&file, scenario)?;
    let arguments = format!("{options} -sf {} -nostdin -buff_size 4194304", file.display());
    Running::start("sipp", &arguments, file.with_extension("log"))
}

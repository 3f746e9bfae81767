//! A center whose agents have phones with audio, and a trunk at each site.

use std::{net::SocketAddr, time::Duration};

use anyhow::Result;
use tandem_chaos::{
    center::{PASSWORD, trunk},
    tls,
};
use tandem_phone::{
    AnswerPolicy, Call, CallPlan, Caller, Encryption, Phone, PhoneConfig, Server, Transport, World,
    WorldOptions,
};
use tokio::time::interval;

use crate::{
    Setup,
    center::{Center, NUMBER, SITES},
    process::PATIENCE,
};

const PATIENCE_MS: u64 = PATIENCE.as_millis() as u64;

pub(crate) struct Floor {
    world: World,
    pub(crate) phones: Vec<Phone>,
    pub(crate) trunks: Vec<Caller>,
}

impl Floor {
    pub(crate) async fn open(center: &Center) -> Result<Self> {
        Self::open_on(center, Transport::Udp).await
    }

    /// Phones on TLS also encrypt their audio. The trunks stay on UDP.
    pub(crate) async fn open_on(center: &Center, transport: Transport) -> Result<Self> {
        let plan = center.cluster.plan();
        let tls = Some(tls::of_phones(&plan.dir.join("certs"), &plan.sites[0].name)?);
        // Above the relays' ports: phones have the addresses of their sites.
        let world =
            World::start(WorldOptions { media_ports: 30_000..=59_999, tls, ..<_>::default() })
                .await?;
        let (mut phones, mut trunks) = (Vec::new(), Vec::new());
        for (port, agent) in (10_000..).zip(&center.agents) {
            let node = center.cluster.sip(agent.site);
            let phone =
                PhoneConfig::new(&agent.name, &agent.name, SocketAddr::new(node.ip(), port));
            let (server, encryption) = match transport {
                Transport::Tls => {
                    (Server::tls(SocketAddr::new(node.ip(), tls::PORT)), Encryption::Always)
                }
                _ => (Server::udp(node), phone.audio.encryption),
            };
            let mut phone = PhoneConfig { domain: Some("tandem".to_owned()), transport, ..phone }
                .registering(PASSWORD, vec![server])
                .with_policy(AnswerPolicy::answer_after(0));
            phone.audio.encryption = encryption;
            let phone = world.phone(phone).await?;
            phone.wait_registered(PATIENCE_MS).await?;
            phones.push(phone);
        }
        for site in 0..SITES {
            trunks.push(trunk(&center.cluster, &world, site).await?);
        }
        Ok(Self { world, phones, trunks })
    }

    /// One caller for each agent, in turn at each site. Their numbers end in their places in the list.
    pub(crate) async fn call(&self, setup: &Setup) -> Result<Vec<Call>> {
        let mut pace =
            interval(Duration::from_secs(1) / setup.rate(crate::CALLS_PER_SECOND) as u32);
        let mut calls = Vec::new();
        for (n, trunk) in self.trunks.iter().cycle().take(self.phones.len()).enumerate() {
            pace.tick().await;
            calls.push(trunk.call(CallPlan::to(NUMBER).from(&caller_number(n))).await?);
        }
        Ok(calls)
    }

    pub(crate) async fn close(self) -> Result<()> {
        self.world.stop(PATIENCE_MS).await?;
        Ok(())
    }
}

pub(crate) fn caller_number(place: usize) -> String {
    format!("+44163296{place:04}")
}

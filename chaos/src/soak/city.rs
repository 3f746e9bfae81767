//! The people of one city: its agents' phones, and the callers of its carrier.
//!
//! Each city is a process, because all five need more open files than many machines give to one. It prints a line when its
//! phones are registered, begins to call when it reads one, and then prints each leg that ends as a line of JSON.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    num::NonZeroU8,
    path::Path,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use tandem_phone::{
    AfterAnswer, AnswerPolicy, CallPlan, CallReport, Caller, CallerConfig, Encryption, HangUp,
    KeepAlive, Packing, Patience, Phone, PhoneConfig, PhoneError, RunTime, SenderTag, Server,
    Transport, World, WorldOptions,
};
use tandem_seed::Dice;
use tokio::{task::JoinSet, time::sleep};

use super::{
    center::{self, AGENTS_OF_TENANT, CALLS_OF_TENANT, CITIES, QUEUES_OF_TENANT},
    legs::{Leg, Party},
    options::Options,
};
use crate::{center::PASSWORD, cluster::SIP_PORT, tls};

const REGISTERS_WITHIN_MS: u64 = 120_000;
/// The calls that stand when the last caller has arrived end within this time.
const LAST_CALLS_MS: u64 = 20_000;
/// After that, a leg that still stands has been forgotten.
const LEGS_END_WITHIN_MS: u64 = 90_000;
/// One of so many agents transfers every caller.
const TRANSFERRING_EVERY: u64 = 25;
/// One packet in five seconds.
const THIN: Packing = Packing::OneOf(NonZeroU8::new(83).expect("not zero"));

/// Phones that send alike, and their carrier.
struct Crowd {
    world: World,
    trunk: Caller,
    packet_ms: u64,
}

struct City {
    index: usize,
    options: Options,
    whole: Crowd,
    thin: Crowd,
    /// Whose the legs are that still stand, unless they are merely called.
    parties: Mutex<BTreeMap<SenderTag, Party>>,
}

pub(super) async fn play(options: &Options, index: usize, certs: &Path) -> Result<()> {
    let started = Instant::now();
    let city = Arc::new(City {
        index,
        options: options.clone(),
        whole: Crowd::start(index, Packing::Long, certs, started).await?,
        thin: Crowd::start(index, THIN, certs, started).await?,
        parties: Mutex::default(),
    });
    let phones = city.register().await?;
    println!("ready");
    tokio::task::spawn_blocking(|| io::stdin().read_line(&mut String::new())).await??;
    let zero = city.thin.world.now();
    let mut people = JoinSet::new();
    people.spawn(Arc::clone(&city).call_in(zero));
    if index == 0 {
        Arc::clone(&city).answer_outside(zero).await?;
    }
    for (tenant, agent, phone) in phones {
        if center::calls_out(tenant, agent) {
            people.spawn(Arc::clone(&city).call_out(tenant, phone, zero));
        } else if (tenant + agent) % TRANSFERRING_EVERY == 0 {
            people.spawn(Arc::clone(&city).transfer(tenant, phone));
        }
    }
    let over_ms = options.length_ms() + LAST_CALLS_MS;
    loop {
        sleep(Duration::from_secs(1)).await;
        while let Some(ended) = people.try_join_next() {
            ended??;
        }
        let mut standing = 0;
        for crowd in [&city.whole, &city.thin] {
            standing += crowd.world.report().await?.calls;
            city.print(crowd, &crowd.world.take_reports().await?, zero)?;
        }
        let now_ms = city.now_ms(zero);
        if now_ms > over_ms && (standing == 0 || now_ms > over_ms + LEGS_END_WITHIN_MS) {
            break;
        }
    }
    people.shutdown().await;
    for crowd in [&city.whole, &city.thin] {
        let mut forgotten = crowd.world.clone().stop(0).await?;
        for report in &mut forgotten {
            Arc::make_mut(report).end = None;
        }
        city.print(crowd, &forgotten, zero)?;
    }
    Ok(())
}

impl Crowd {
    async fn start(city: usize, packing: Packing, certs: &Path, started: Instant) -> Result<Self> {
        let packet_ms = packing.apart_ms();
        let is_thin = packing == THIN;
        let world = World::start(WorldOptions {
            packing,
            gap_ms_min: packet_ms + 500,
            rtcp_interval_ms: if is_thin { 60_000 } else { 5_000 },
            media_ports: if is_thin { 10_000..=19_999 } else { 20_000..=29_999 },
            started: Some(started),
            tls: Some(tls::of_phones(certs, CITIES[0].0)?),
            ..WorldOptions::default()
        })
        .await?;
        let address = SocketAddr::new(center::carrier_of(city), SIP_PORT + u16::from(is_thin));
        let nodes = center::nodes(city, 0, SIP_PORT).map(Server::udp).collect();
        let trunk = CallerConfig {
            failover_after_ms: Some(2_000),
            // A node that dies after its 100 Trying sends nothing more.
            progress_after_ms: Some(15_000),
            ..CallerConfig::new("carrier", address, nodes)
        };
        Ok(Self { trunk: world.caller(trunk).await?, world, packet_ms })
    }
}

impl City {
    const fn crowd(&self, tenant: u64) -> &Crowd {
        if self.options.is_recorded(tenant) { &self.whole } else { &self.thin }
    }

    fn now_ms(&self, zero: RunTime) -> u64 {
        self.thin.world.now().ms_since(zero)
    }

    fn note(&self, tag: SenderTag, party: Party) {
        self.parties.lock().unwrap_or_else(PoisonError::into_inner).insert(tag, party);
    }

    fn print(&self, crowd: &Crowd, reports: &[Arc<CallReport>], zero: RunTime) -> Result<()> {
        let mut parties = self.parties.lock().unwrap_or_else(PoisonError::into_inner);
        for report in reports {
            let party = parties.remove(&report.sender_tag).unwrap_or(Party::Called);
            println!(
                "{}",
                serde_json::to_string(&Leg::of(report, party, self.index, zero, crowd.packet_ms))?
            );
        }
        Ok(())
    }

    /// The phones of the city's agents, each with its tenant and its number there.
    async fn register(&self) -> Result<Vec<(u64, u64, Phone)>> {
        let mut phones = Vec::new();
        let mut ports = 6_000..;
        for tenant in 0..self.options.tenants {
            for agent in (0..AGENTS_OF_TENANT).filter(|it| center::city_of_agent(*it) == self.index)
            {
                let name = format!("{}+{}", center::tenant_name(tenant), center::agent_name(agent));
                let address =
                    SocketAddr::new(center::phones_of(self.index), ports.next().context("a port")?);
                let nodes = center::nodes(self.index, tenant + agent, tls::PORT);
                let mut config = PhoneConfig {
                    transport: Transport::Tls,
                    keep_alive: KeepAlive::Crlf { every_ms: 30_000 },
                    failover_after_ms: Some(4_000),
                    domain: Some("tandem".to_owned()),
                    ..PhoneConfig::new(&name, &name, address)
                        .registering(PASSWORD, nodes.map(Server::tls).collect())
                        .with_policy(AnswerPolicy::answer_after(1_000))
                };
                config.audio.encryption = Encryption::Always;
                phones.push((tenant, agent, self.crowd(tenant).world.phone(config).await?));
            }
            // A shift's phones are not all switched on in the same instant.
            sleep(Duration::from_millis(100)).await;
        }
        for (_, _, phone) in &phones {
            let registered = phone.wait_registered(REGISTERS_WITHIN_MS).await;
            registered.with_context(|| format!("{} does not register", phone.label()))?;
        }
        Ok(phones)
    }

    /// The customers whom agents call. One whose agent is gone gets another, who never hangs up. So they do in the end.
    async fn answer_outside(self: Arc<Self>, zero: RunTime) -> Result<()> {
        let address = SocketAddr::new(center::carrier_of(0), center::OUTSIDE_PORT);
        let config = PhoneConfig {
            lines: 1_000,
            ..PhoneConfig::new("outside", center::OUTSIDE_NUMBER, address)
        };
        let phone = self.thin.world.phone(config).await?;
        let (city, talk_ms_max) = (Arc::clone(&self), self.options.talk_ms() * 2 + LAST_CALLS_MS);
        phone
            .set_policy_fn(move |_| {
                let left_ms = (city.options.length_ms() + 2 * LAST_CALLS_MS)
                    .saturating_sub(city.now_ms(zero));
                let then = AfterAnswer::HangUpAfter { talk_ms: talk_ms_max.min(left_ms) };
                AnswerPolicy::Answer { ring_after_ms: 0, answer_after_ms: 1_000, then }
            })
            .await?;
        Ok(())
    }

    /// A time between half and one and a half times the average talk, or less when the soak ends sooner.
    fn talk_ms(&self, dice: &mut Dice, zero: RunTime) -> u64 {
        let talk_ms = self.options.talk_ms();
        let left_ms = self.options.length_ms().saturating_sub(self.now_ms(zero));
        dice.range(talk_ms / 2..talk_ms * 3 / 2).min(left_ms + dice.range(5_000..LAST_CALLS_MS))
    }

    /// Callers arrive at random. They are patient for three fifths of an average talk, on average.
    async fn call_in(self: Arc<Self>, zero: RunTime) -> Result<()> {
        let mut dice = Dice::new(self.options.seed ^ ((self.index as u64 + 1) << 56));
        let calls_at_once = (self.options.tenants * CALLS_OF_TENANT) as f64 / CITIES.len() as f64;
        let between_ms = self.options.talk_ms() as f64 / calls_at_once;
        let mut at_ms = 0.0;
        for serial in 0_u64.. {
            at_ms += exponential(&mut dice, between_ms);
            if at_ms as u64 >= self.options.length_ms() {
                break;
            }
            sleep(Duration::from_millis((at_ms as u64).saturating_sub(self.now_ms(zero)))).await;
            let tenant = dice.below(self.options.tenants);
            let number = format!("+4477{}{serial:07}", self.index);
            let talk_ms = self.talk_ms(&mut dice, zero);
            let patience_ms = exponential(&mut dice, self.options.talk_ms() as f64 * 0.6) as u64;
            let mut plan = CallPlan::to(&center::number(tenant, dice.below(QUEUES_OF_TENANT)))
                .from(&number)
                .with_patience(Patience::UntilAgentHeard {
                    ms: patience_ms.min(talk_ms * 3).max(1_000),
                })
                .hanging_up(HangUp::AfterAgentHeard { ms: talk_ms });
            plan.nodes =
                Some(center::nodes(self.index, serial, SIP_PORT).map(Server::udp).collect());
            let call = self.crowd(tenant).trunk.call(plan).await?;
            self.note(call.sender_tag(), Party::Caller { number, tenant });
        }
        Ok(())
    }

    /// An agent calls a customer, talks, rests, and calls again.
    async fn call_out(self: Arc<Self>, tenant: u64, phone: Phone, zero: RunTime) -> Result<()> {
        let mut dice = Dice::new(self.options.seed ^ (tenant << 32));
        loop {
            let rest_ms = self.options.talk_ms() / 10;
            sleep(Duration::from_millis(dice.range(rest_ms..5 * rest_ms))).await;
            if self.now_ms(zero) >= self.options.length_ms() {
                return Ok(());
            }
            let ms = self.talk_ms(&mut dice, zero);
            let plan = CallPlan::to(center::OUTSIDE_NUMBER)
                .with_patience(Patience::UntilAgentHeard { ms: LAST_CALLS_MS })
                .hanging_up(HangUp::AfterAgentHeard { ms });
            let call = phone.call(plan).await?;
            self.note(call.sender_tag(), Party::AgentCallingOut);
            match call.wait_ended(ms + LAST_CALLS_MS + LEGS_END_WITHIN_MS).await {
                Ok(_) => {}
                // The judge names a leg that never ends, and the other agents go on.
                Err(PhoneError::Deadline { .. }) => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// An agent passes each caller on to a queue, after a few words.
    async fn transfer(self: Arc<Self>, tenant: u64, phone: Phone) -> Result<()> {
        loop {
            let call = phone.wait_call(self.options.length_ms() * 2 + LEGS_END_WITHIN_MS).await?;
            sleep(Duration::from_millis(2_000 + self.options.talk_ms() / 5)).await;
            if call.state() == tandem_phone::CallState::Established {
                self.note(call.sender_tag(), Party::AgentTransferring);
            }
            match call.transfer(&center::number(tenant, 0)).await {
                // The caller has gone, or the node is away. Then the conversation goes on.
                Ok(())
                | Err(
                    PhoneError::WrongState { .. }
                    | PhoneError::CallEnded
                    | PhoneError::Refused { .. }
                    | PhoneError::Gone,
                ) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// The time until something that is as likely at any moment.
fn exponential(dice: &mut Dice, average: f64) -> f64 {
    const STEPS: u64 = 1 << 24;
    -average * ((dice.below(STEPS) + 1) as f64 / STEPS as f64).ln()
}

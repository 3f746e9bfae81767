//! The center that a scenario drives: the state, the naive model, and names for contacts.

mod said;

use std::collections::{BTreeMap, BTreeSet};

use tandem_routing::{
    AgentPhone, CallerLeg, Hold,
    command::{Answer, Command, DeclineCause, Enqueue, Event, PlanSpec, Readiness},
    digest::Digest,
    entity::{Channel, DeviceState, EndReason, ListedCaller, SiteState, Unreached, WorkState},
    ids::{AgentId, ContactId, GroupId, OfferNumber, TenantId},
    invariants,
    limits::{CLUSTER_TIME_JUMP_MS_MAX, CONFIRM_HOLD_MS},
    name::{CallerNumber, Name},
    state::State,
    table::{MACHINE_VERSION, table_byte},
    time::{Millis, UtcMillis},
};

use crate::{
    configure,
    naive::Judge,
    script::{Line, millis, parsed},
};

pub(crate) const TENANT: TenantId = TenantId::DEFAULT;
const GROUP: GroupId = GroupId(0);

#[derive(Default)]
pub(crate) struct Center {
    state: State,
    judge: Judge,
    digest: Digest,
    disk: BTreeMap<Vec<u8>, Vec<u8>>,
    contacts: BTreeMap<String, ContactId>,
    /// All offers of each contact, for answers that come late.
    offers: BTreeMap<ContactId, Vec<OfferNumber>>,
    /// Which commands configure queues, numbers and agents.
    version: Version,
    /// Commands between two checks of all invariants, less one.
    unchecked_max: u32,
    unchecked: u32,
}

type Shown = Vec<String>;

/// The release whose commands are sent. A tail may have those of the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Version {
    /// The first: its programs know no rules of queues, numbers and agents.
    First,
    /// This program's.
    #[default]
    Latest,
}

impl Center {
    /// A center for long histories: the judge is asked after every command, all invariants (which look at
    /// everything) now and then.
    pub(crate) fn checked_now_and_then() -> Self {
        Self { unchecked_max: 15, ..Self::default() }
    }

    /// Does one line; what happened.
    ///
    /// # Errors
    /// A line that cannot be read.
    ///
    /// # Panics
    /// When the judge disagrees or an invariant is broken.
    pub(crate) fn run(&mut self, text: &str) -> Result<Shown, String> {
        if let Some(lines) = text.strip_prefix("together ") {
            return self.together(lines.split(" & "));
        }
        let mut line = Line::read(text)?;
        let shown = self.act(&mut line)?;
        line.end()?;
        Ok(shown)
    }

    /// Changes of the configuration as one: all or none.
    fn together<'a>(&mut self, lines: impl Iterator<Item = &'a str>) -> Result<Shown, String> {
        let command = |text| {
            let mut line = Line::read(text)?;
            let tenant = self.tenant(&mut line)?;
            let command = configure::command(&mut line, tenant)?;
            line.end()?;
            Ok::<_, String>(command)
        };
        let commands = lines.map(command).collect::<Result<Vec<Command>, String>>()?;

        self.state.begin_entry(self.state.now());
        self.state.begin_command();
        self.judge.begin_command(self.state.counters().ordinal);
        let mut events = Vec::new();
        let result = self.state.apply_all(GROUP, &commands, &mut events);
        if let Err((at, rejection)) = result {
            self.state.undo();
            assert_eq!(self.end_entry(), 1, "a rejection changes nothing but the ordinal");
            return Ok(vec![format!("refused, by change {}: {rejection}", at + 1)]);
        }
        self.end_entry();
        self.judge.follow_all(GROUP, &commands, &self.state);
        Ok(self.agreed(&events))
    }

    /// Whose a line is about.
    fn tenant(&self, line: &mut Line) -> Result<TenantId, String> {
        let tenant = line.setting("tenant", parsed::<Name>)?;
        let tenant = tenant.map_or(Some(TENANT), |name| self.state.tenant_named(&name));
        tenant.ok_or_else(|| "there is no such tenant".to_owned())
    }

    fn act(&mut self, line: &mut Line) -> Result<Shown, String> {
        match line.verb.as_str() {
            "site" | "open" | "drain" | "close" | "weight" | "cap" => self.site(line),
            "queue" | "number" | "agent" | "remove-queue" | "remove-number" | "remove-agent"
            | "retire" | "forget" => self.configure(line),
            "login" | "logout" | "ready" | "not-ready" | "phone" | "release" => self.agent(line),
            "extend" => {
                let agent = line.word("the agent").and_then(|word| parsed(&word))?;
                let by = Millis(millis(&line.word("how much")?)?);
                Ok(self.apply(&Command::ExtendWrapUp { tenant: TENANT, agent, by }))
            }
            "call" => self.call(line),
            "accept" | "refuse" | "give-back" => {
                let agent = line.word("the agent").and_then(|word| parsed(&word))?;
                let caller = line.word("the contact")?;
                let contact = self.contacts.get(&caller);
                let contact = *contact.ok_or_else(|| format!("{caller} has not come"))?;
                let answer = match line.verb.as_str() {
                    "accept" => Answer::Accept,
                    "refuse" => Answer::Decline,
                    _ => Answer::GiveBack,
                };
                Ok(self.apply(&Command::AnswerWritten { tenant: TENANT, agent, contact, answer }))
            }
            "answer" | "decline" | "hang-up" | "end" | "lose" | "confirm" | "lose-node"
            | "hold" | "resume" | "drop" | "priority" | "place" => self.contact(line),
            "callback" | "reached" | "unreached" => self.callback(line),
            "wait" => self.wait(line),
            "restart" => {
                self.restart();
                Ok(Vec::new())
            }
            "plan" => Ok(self.apply(&configure::plan(line)?)),
            "calendar" | "list" => {
                let tenant = self.tenant(line)?;
                let calendar = line.verb == "calendar";
                let read = if calendar { configure::calendar } else { configure::list };
                Ok(self.apply(&read(line, tenant)?))
            }
            "tenant" => Ok(self.apply(&configure::tenant(line)?)),
            "clock" => {
                let utc = UtcMillis(millis(&line.word("what it says")?)?);
                Ok(self.apply(&Command::AnchorWall { utc }))
            }
            "clock-jumps" => {
                let utc = UtcMillis(millis(&line.word("what it says")?)?);
                Ok(self.apply(&Command::SetWall { utc }))
            }
            "remove-calendar" => {
                let calendar = line.word("the calendar").and_then(|word| parsed(&word))?;
                Ok(self.apply(&Command::RemoveCalendar { tenant: TENANT, calendar }))
            }
            "remove-tenant" => {
                let name = line.word("the tenant").and_then(|word| parsed(&word))?;
                Ok(self.apply(&Command::RemoveTenant { name }))
            }
            "undo" => {
                let plan = self.state.plans().iter().next_back().map(|plan| plan.id);
                let plan = plan.unwrap_or_default();
                Ok(self.apply(&Command::UndoPlan { tenant: TENANT, plan }))
            }
            "version" => {
                self.version = match line.word("which")?.as_str() {
                    "first" => Version::First,
                    "latest" => Version::Latest,
                    other => return Err(format!("{other:?} is no version")),
                };
                Ok(Vec::new())
            }
            "show" => self.show(line),
            "announce" => self.announce(line),
            "fail" => panic!("a line that fails"),
            other => Err(format!("{other:?} is nothing that can be done")),
        }
    }

    fn site(&mut self, line: &mut Line) -> Result<Shown, String> {
        let site = line.word("the site").and_then(|word| parsed::<Name>(&word))?;
        let state = |state| Command::SetSiteState { site: site.clone(), state };
        let command = match line.verb.as_str() {
            "site" => Command::PutSite { name: site.clone(), region: site.clone() },
            "open" => state(SiteState::Open),
            "drain" => state(SiteState::Draining),
            "close" => state(SiteState::Closed),
            "cap" => {
                let most = line.word("how many, or none")?;
                let contacts_max = if most == "none" { None } else { Some(parsed(&most)?) };
                Command::SetSiteCap { site, contacts_max }
            }
            _ => {
                let weight = line.word("the weight").and_then(|word| parsed(&word))?;
                Command::SetSiteWeight { site: site.clone(), weight }
            }
        };
        Ok(self.apply(&command))
    }

    fn configure(&mut self, line: &mut Line) -> Result<Shown, String> {
        let tenant = self.tenant(line)?;
        Ok(self.apply(&configure::command(line, tenant)?))
    }

    fn agent(&mut self, line: &mut Line) -> Result<Shown, String> {
        let mut shown = Vec::new();
        let tenant = self.tenant(line)?;
        let word = line.word("the agent")?;
        for word in word.split(',') {
            let agent: Name = parsed(word)?;
            let readiness = |reason: Option<String>| -> Result<Readiness, String> {
                Ok(Readiness::NotReady(reason.map(|code| parsed(&code)).transpose()?))
            };
            let command = match line.verb.as_str() {
                "phone" => {
                    let device = match line.word("its state")?.as_str() {
                        "registered" => DeviceState::Registered,
                        "gone" => DeviceState::Unregistered,
                        "recovering" => DeviceState::Recovering,
                        other => return Err(format!("{other:?} is no state of a phone")),
                    };
                    let id = self.agent_id(tenant, &agent)?;
                    shown.extend(self.direct(
                        |state, events| state.set_device(id, device, events),
                        |judge| judge.set_device(id, device),
                    ));
                    continue;
                }
                "login" => {
                    let as_state = match line.word_if_any().as_deref() {
                        None | Some("ready") => Readiness::Ready,
                        Some(reason) => readiness(Some(reason.to_owned()))?,
                    };
                    // People log in at a phone that works, unless the scenario says otherwise.
                    let id = self.agent_id(tenant, &agent)?;
                    self.direct(
                        |state, events| state.set_device(id, DeviceState::Registered, events),
                        |judge| judge.set_device(id, DeviceState::Registered),
                    );
                    Command::LogIn { tenant, agent, as_state }
                }
                "logout" => Command::LogOut { tenant, agent },
                "ready" => Command::SetReadiness { tenant, agent, to: Readiness::Ready },
                "release" => {
                    let to = match line.word_if_any().as_deref() {
                        Some("ready") => Readiness::Ready,
                        reason => readiness(reason.map(str::to_owned))?,
                    };
                    Command::Release { tenant, agent, to }
                }
                _ => {
                    let to = readiness(line.word_if_any())?;
                    Command::SetReadiness { tenant, agent, to }
                }
            };
            shown.extend(self.apply(&command));
        }
        Ok(shown)
    }

    fn call(&mut self, line: &mut Line) -> Result<Shown, String> {
        let caller = line.word("the caller")?;
        let called: Name = line.word("the number").and_then(|word| parsed(&word))?;
        let first = self.state.sites().iter().next().map(|site| site.name.clone());
        let enqueue = Enqueue {
            called,
            caller: CallerNumber::new(
                &line.setting("from", |t| Ok(t.to_owned()))?.unwrap_or_default(),
            ),
            ingress: line.setting("at", parsed)?.or(first).ok_or("there is no site")?,
            waited: Millis(line.setting("waited", millis)?.unwrap_or(0)),
        };
        let new = ContactId { group: GROUP, ordinal: self.state.counters().ordinal.next() };
        let channel = line.setting("by", parsed::<Channel>)?.and_then(Channel::written);
        let back = self.state.callback_of(&enqueue.called, &enqueue.caller).map(|row| row.id);
        let id = back.filter(|_| channel.is_none()).unwrap_or(new);
        self.contacts.insert(caller, id);
        Ok(self.apply(&match channel {
            None => Command::Enqueue(enqueue),
            Some(channel) => Command::EnqueueWritten { enqueue, channel },
        }))
    }

    fn contact(&mut self, line: &mut Line) -> Result<Shown, String> {
        let caller = line.word("the caller")?;
        let contact =
            *self.contacts.get(&caller).ok_or_else(|| format!("{caller} has not called"))?;
        let row = self.state.contacts().get(&contact);
        // `offer=1`: the first that was made for this contact, current or not.
        let made = self.offers.get(&contact).cloned().unwrap_or_default();
        let by = line.setting("by", parsed::<Name>)?.map(|agent| self.agent_id(TENANT, &agent));
        let by = by.transpose()?.and_then(|agent| {
            let mut current = row?.current_offers();
            current.find(|(_, to)| *to == agent).map(|(offer, _)| offer)
        });
        let nth = line.setting("offer", parsed::<usize>)?.unwrap_or(made.len());
        let offer = made.get(nth.wrapping_sub(1)).copied().unwrap_or_default();
        let offer = by.unwrap_or(offer);
        Ok(match line.verb.as_str() {
            "answer" => self.apply(&Command::Accept { offer, contact }),
            "decline" => {
                let cause = match line.word("the cause")?.as_str() {
                    "not-answered" => DeclineCause::NotAnswered,
                    "refused" => DeclineCause::Refused,
                    "busy" => DeclineCause::Busy,
                    "phone-failed" => DeclineCause::DeviceFailed,
                    "node-failed" => DeclineCause::NodeFailed,
                    other => return Err(format!("{other:?} is no cause")),
                };
                self.apply(&Command::Decline { offer, contact, cause })
            }
            "hang-up" => {
                let talks = row.is_some_and(|row| !row.is_waiting());
                let reason = if talks { EndReason::CallerHungUp } else { EndReason::Abandoned };
                self.apply(&Command::End { contact, reason })
            }
            "end" => {
                let reason = match line.word("the reason")?.as_str() {
                    "agent-hung-up" => EndReason::AgentHungUp,
                    "customer-left" => EndReason::CallerHungUp,
                    "operator" => EndReason::Operator,
                    "leg-lost" => EndReason::LegLost,
                    "caller-gone" => EndReason::CallerGone,
                    "turned-away" => EndReason::TurnedAway,
                    other => return Err(format!("{other:?} is no reason")),
                };
                self.apply(&Command::End { contact, reason })
            }
            "lose" => self.direct(
                |state, events| state.unconfirm(contact, events),
                |judge| judge.unconfirm(contact),
            ),
            "confirm" => self.direct(
                |state, events| state.confirm(contact, events),
                |judge| judge.confirm(contact),
            ),
            "hold" | "resume" => {
                let hold = if line.verb == "hold" { Hold::Begins } else { Hold::Ends };
                self.direct(
                    |state, _| state.set_hold(contact, hold),
                    |judge| judge.set_hold(contact, hold),
                )
            }
            "lose-node" => self.direct(
                |state, events| state.offer_owner_lost(offer, events),
                |judge| judge.offer_owner_lost(offer),
            ),
            "priority" => {
                let priority = line.word("the priority").and_then(|word| parsed(&word))?;
                self.apply(&Command::SetPriority { contact, priority })
            }
            "place" => {
                let before = match line.word("before whom, or front")?.as_str() {
                    "front" => None,
                    other => {
                        let known = self.contacts.get(other);
                        Some(*known.ok_or_else(|| format!("{other} has not called"))?)
                    }
                };
                self.apply(&Command::Place { contact, before })
            }
            _ => {
                let phone = match line.word("what the phone says")?.as_str() {
                    "hung-up" => AgentPhone::Answers,
                    "phone-failed" => AgentPhone::Failed,
                    other => return Err(format!("{other:?} is nothing that a phone says")),
                };
                let leg = match line.word_if_any().as_deref() {
                    None => CallerLeg::Held,
                    Some("in-doubt") => CallerLeg::InDoubt,
                    Some("silent") => CallerLeg::Silent,
                    Some(other) => return Err(format!("{other:?} is nothing about a leg")),
                };
                self.direct(
                    |state, events| state.requeue(contact, leg, phone, events),
                    |judge| judge.requeue(contact, leg, phone),
                )
            }
        })
    }

    /// What becomes of a caller who is to be called back.
    fn callback(&mut self, line: &mut Line) -> Result<Shown, String> {
        let caller = line.word("the caller")?;
        let contact =
            *self.contacts.get(&caller).ok_or_else(|| format!("{caller} has not called"))?;
        Ok(match line.verb.as_str() {
            "callback" => {
                let to = line.setting("to", |text| Ok(CallerNumber::new(text)))?;
                self.apply(&Command::CallBack { contact, to })
            }
            "reached" => self.direct(
                |state, events| {
                    state.reached(contact, events);
                },
                |judge| judge.reached(contact),
            ),
            _ => {
                let why = match line.word("why")?.as_str() {
                    "not-answered" => Unreached::NotAnswered,
                    "refused" => Unreached::Refused,
                    "busy" => Unreached::Busy,
                    "unreachable" => Unreached::Unreachable,
                    "not-called" => Unreached::NotCalled,
                    "agent-gone" => Unreached::AgentGone,
                    "node-lost" => Unreached::OwnerLost,
                    other => return Err(format!("{other:?} is no reason")),
                };
                self.direct(
                    |state, events| state.unreached(contact, why, events),
                    |judge| judge.unreached(contact, why),
                )
            }
        })
    }

    /// Lets time pass, deadline by deadline, as the leader does.
    fn wait(&mut self, line: &mut Line) -> Result<Shown, String> {
        let until = self.state.now() + Millis(millis(&line.word("how long")?)?);
        let mut shown = Vec::new();
        loop {
            // An entry may be so much later than the one before, and no more.
            let next = self.state.now() + Millis(CLUSTER_TIME_JUMP_MS_MAX);
            let due = self.state.next_deadline().filter(|at| *at <= until);
            let is_last = due.is_none() && until <= next;
            self.begin(due.unwrap_or(until).max(self.state.now()).min(next));
            shown.extend(self.apply(&Command::ExpireDue));
            if is_last {
                break;
            }
        }
        Ok(shown)
    }

    /// What each of these callers may be told; `told=3`: after they were told that place.
    fn announce(&self, line: &mut Line) -> Result<Shown, String> {
        let told = line.setting("told", parsed::<u32>)?;
        let tell = |caller: String| {
            let row = self.contacts.get(&caller).and_then(|id| self.state.contacts().get(id));
            let outlook = self.state.outlook(row.ok_or(format!("{caller} is not there"))?, told);
            let place = outlook.place.map_or("no place".into(), |it| format!("place {it}"));
            let wait =
                outlook.wait_minutes.map_or("no wait".into(), |it| format!("within {it} min"));
            Ok(format!("{caller}: {place}, {wait}"))
        };
        std::iter::from_fn(|| line.word_if_any()).map(tell).collect()
    }

    fn show(&mut self, line: &mut Line) -> Result<Shown, String> {
        let what = line.word("what to show")?;
        if what == "waiting" {
            let mut waiting: Vec<_> =
                self.state.contacts().iter().filter(|row| row.is_waiting()).collect();
            waiting.sort_by_key(|row| row.wait_key());
            let names: Vec<String> = waiting.iter().map(|row| self.caller(row.id)).collect();
            return Ok(vec![if names.is_empty() {
                "nobody waits".into()
            } else {
                names.join(", ")
            }]);
        }
        if what == "lists" {
            let tenant = |id| self.state.tenants().get(&id).map(|row| row.name.to_string());
            let line = |row: &ListedCaller| {
                let tenant = tenant(row.tenant).unwrap_or_else(|| row.tenant.to_string());
                format!("{} of {tenant} has {}", row.list, row.caller.expose())
            };
            return Ok(self.state.listed().iter().map(line).collect());
        }
        if what == "sites" {
            return Ok(self.state.sites().iter().map(|site| self.site_line(site.id)).collect());
        }
        let id = self.agent_id(TENANT, &parsed(&what)?)?;
        Ok(vec![self.agent_line(id)])
    }

    // --- the state and the judge, side by side -------------------------------------------------------

    fn begin(&mut self, at: tandem_routing::time::ClusterTime) {
        self.state.begin_entry(at);
        self.judge.begin_entry(self.state.now());
    }

    fn apply(&mut self, command: &Command) -> Shown {
        let older = (self.version == Version::First).then(|| configure::of_first_version(command));
        let command = older.as_ref().unwrap_or(command);

        self.state.begin_entry(self.state.now());
        self.state.begin_command();
        self.judge.begin_command(self.state.counters().ordinal);
        let mut events = Vec::new();
        let accepted = self.judge.accepts(GROUP, command, &self.state);
        let result = self.state.apply(GROUP, command, &mut events);
        assert_eq!(
            result.is_ok(),
            accepted,
            "the judge takes it otherwise: {command:?}: {result:?}"
        );
        let changes = self.end_entry();
        match result {
            Ok(_) => {
                self.judge.follow(GROUP, command, &self.state);
                self.agreed(&events)
            }
            Err(rejection) => {
                assert_eq!(changes, 1, "a rejection changes nothing but the ordinal: {rejection}");
                assert!(events.is_empty(), "{events:?}");
                vec![format!("refused: {rejection}")]
            }
        }
    }

    fn direct(
        &mut self,
        act: impl FnOnce(&mut State, &mut Vec<Event>),
        judge: impl FnOnce(&mut Judge),
    ) -> Shown {
        self.state.begin_entry(self.state.now());
        self.state.begin_command();
        self.judge.begin_command(self.state.counters().ordinal);
        let mut events = Vec::new();
        act(&mut self.state, &mut events);
        self.end_entry();
        judge(&mut self.judge);
        self.agreed(&events)
    }

    /// Writes the changed rows to "disk"; how many there were.
    fn end_entry(&mut self) -> usize {
        self.state.commit();
        let mut changes = Vec::new();
        self.state.take_changes(GROUP, MACHINE_VERSION, &mut self.digest, &mut changes);
        let count = changes.len();
        for change in changes {
            match change.value {
                Some(value) => self.disk.insert(change.key, value),
                None => self.disk.remove(&change.key),
            };
        }
        count
    }

    fn agreed(&mut self, events: &[Event]) -> Shown {
        if let Err(difference) = self.judge.agree(&self.state) {
            panic!("{difference}");
        }
        if self.unchecked >= self.unchecked_max {
            self.checked();
            self.unchecked = 0;
        } else {
            self.unchecked += 1;
        }
        let mut shown: Shown = events.iter().filter_map(|event| self.line(event)).collect();
        let changed: BTreeSet<AgentId> = events
            .iter()
            .filter_map(|event| match event {
                Event::AgentChanged(agent) => Some(*agent),
                _ => None,
            })
            .collect();
        let quiet = |agent: &AgentId| {
            let row = self.state.agents().get(agent);
            // Said by the offer or the conversation already.
            row.is_none_or(|row| matches!(row.work, WorkState::Offered(_) | WorkState::Busy(_)))
        };
        shown.extend(changed.iter().filter(|a| !quiet(a)).map(|agent| self.agent_line(*agent)));
        for event in events {
            if let Event::OfferMade { offer, contact, .. } = event {
                self.offers.entry(*contact).or_default().push(*offer);
            }
        }
        shown
    }

    /// A command that is undone (it panicked) leaves rows and indexes as they were, all but the counters.
    ///
    /// # Panics
    /// When it does not.
    pub(crate) fn undoes(&self) {
        let mut twin = self.state.clone();
        twin.begin_entry(twin.now() + Millis(1));
        twin.begin_command();
        let mut events = Vec::new();
        let site = |n: usize| twin.sites().iter().nth(n).map(|site| site.name.clone());
        let weights = site(0).into_iter().chain(site(1)).map(|site| (site, 7)).collect();
        let plan = PlanSpec { weights, agents: BTreeMap::new(), steps: 1, every: Millis(1) };
        let contacts: Vec<ContactId> = twin.contacts().iter().map(|row| row.id).take(2).collect();
        for (at, contact) in contacts.into_iter().enumerate() {
            if at == 0 {
                twin.requeue(contact, CallerLeg::Held, AgentPhone::Answers, &mut events);
                twin.unconfirm(contact, &mut events);
            } else {
                let end = Command::End { contact, reason: EndReason::LegLost };
                twin.apply(GROUP, &end, &mut events).ok();
            }
        }
        let plan = Command::ApplyPlan { tenant: TENANT, plan: Box::new(plan) };
        twin.apply(GROUP, &plan, &mut events).ok();
        twin.apply(GROUP, &Command::ExpireDue, &mut events).ok();
        twin.undo();
        twin.begin_command();
        twin.commit();
        let (mut changes, mut digest) = (Vec::new(), self.digest);
        twin.take_changes(GROUP, MACHINE_VERSION, &mut digest, &mut changes);
        assert_eq!(changes.len(), 1, "only the counters, for the used ordinals");
        let violations = invariants::check(&twin);
        assert!(violations.is_empty(), "{}", violations[0]);
    }

    fn checked(&self) {
        let violations = invariants::check(&self.state);
        assert!(violations.is_empty(), "{}", violations[0]);
        self.places_are_true();
    }

    /// A place that may be announced is what a count of the rows gives.
    fn places_are_true(&self) {
        let all = || self.state.contacts().iter();
        // A few of them: each count looks at all.
        for row in all().step_by(self.state.contacts().len() / 4 + 1) {
            let Some(place) = self.state.outlook(row, None).place else { continue };
            let calls = all().filter(|other| other.channel == Channel::Voice);
            let calls = calls.filter(|other| other.is_waiting() && other.waits_in(row.queue));
            let ahead = calls.filter(|other| other.seen_in(row.queue).wait_key() < row.wait_key());
            assert_eq!(place as usize, ahead.count() + 1, "{row:?}");
        }
    }

    /// Nothing is held for longer than it may be: once that time is over and the work is done, whoever can be
    /// brought together has been. Asks every pair.
    ///
    /// # Panics
    /// When somebody still waits beside somebody who is ready.
    pub(crate) fn settle(&mut self) {
        self.begin(self.state.now() + Millis(CONFIRM_HOLD_MS));
        self.apply(&Command::ExpireDue);
        while self.state.has_work() {
            self.apply(&Command::ContinueWork);
        }
        assert!(self.state.contacts().iter().all(|row| row.hold_until.is_none()));
        self.checked();
    }

    /// R7: a state loaded from its rows goes on as the one before.
    fn restart(&mut self) {
        let (mut loaded, mut digest) = (State::default(), Digest::default());
        for (key, value) in &self.disk {
            let tag = table_byte(key).unwrap();
            loaded.load_row(tag, key, value, &mut digest).unwrap().unwrap();
        }
        loaded.finish_load();
        assert_eq!(digest, self.digest);
        let rows: BTreeMap<Vec<u8>, Vec<u8>> = loaded.stored_rows(GROUP).collect();
        assert!(rows == self.disk, "rows are not kept as written");
        for row in loaded.contacts().iter() {
            assert_eq!(loaded.outlook(row, None), self.state.outlook(row, None), "{row:?}");
        }
        self.state = loaded;
    }
}

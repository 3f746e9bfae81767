//! What each command is about.

use std::collections::BTreeSet;

use tandem_routing::{
    command::{Answer, Command as QueueCommand, PlanSpec, Readiness, Reply as QueueReply},
    name::Name,
    settings::{Kind, Value, Values},
};

use super::Thing;
use crate::{
    access::{AccessCommand, Author, NewSecret, Proof, UserKey},
    alerts::{AlertCommand, AlertSpec},
    calls::{
        conversation::{AgentRequest, Target},
        phone::PhoneCommand,
    },
    command::{AdmitNode, Command, Reply},
    configuration::owner,
    drills::{DrillCommand, DrillId, Step},
    history::HistoryCommand,
    ids::{ContactId, NodeId, TenantId},
    machine::Machine,
    outgoing::{OutgoingCommand, registers::RegisterCommand},
    prompt::PromptCommand,
    recording::{
        RecordingCommand, Stretch,
        storage::{Place, StorageCommand},
    },
    saved_reports::{ReportSpec, SavedReportCommand},
    schedule::{Phase, ScheduleCommand},
};

/// Something that is compared before and after a command, or only named.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subject {
    Settings(Kind, TenantId, Name),
    SiteState(Name),
    /// An agent's login, with the state that was asked for.
    Login(TenantId, Name, String),
    Priority(ContactId),
    Node(NodeId),
    Announcement(TenantId),
    /// With the secret that is set, if any.
    User(UserKey, Option<&'static str>),
    Token(Author),
    Provider(Option<&'static str>),
    Host(TenantId, String, Option<&'static str>),
    Webhook(TenantId, Name, Vec<(&'static str, Value)>),
    Drill(DrillId),
    AlertRule(TenantId, Name),
    SavedReport(TenantId, Name),
    MailServer(Option<&'static str>),
    /// It gets its name from the reply.
    New(Thing),
    Named(Thing),
}

impl Subject {
    /// The thing with what was asked of it, before it is compared.
    pub(super) fn thing(&self, reply: &Reply) -> Thing {
        let set = |secret: &Option<&'static str>| secret.map(|key| (key, Value::from("set")));
        match self {
            Self::Settings(kind, _, name) => Thing::named(kind.word(), name, []),
            Self::SiteState(name) => Thing::named("site", name, []),
            Self::Login(_, name, state) => Thing::named("agent", name, [("state", text(state))]),
            Self::Priority(contact) => Thing::named("contact", contact, []),
            Self::Node(node) => Thing::named("node", node.0, []),
            Self::Announcement(_) => Thing::named("announcement", "", []),
            Self::User((_, name), secret) => Thing::named("user", name, set(secret)),
            Self::Token(holder) => Thing::named("token", &holder.name, []),
            Self::Provider(secret) => Thing::named("sign-on", "", set(secret)),
            Self::Host(_, host, secret) => Thing::named("host", host, set(secret)),
            Self::Webhook(_, name, asked) => Thing::named("webhook", name, asked.clone()),
            Self::Drill(id) => Thing::named("drill", id, []),
            Self::AlertRule(_, name) => Thing::named("alert-rule", name, []),
            Self::SavedReport(_, name) => Thing::named("saved-report", name, []),
            Self::MailServer(secret) => Thing::named("mail-server", "", set(secret)),
            Self::New(thing) => {
                let name = match reply {
                    Reply::Queue(QueueReply::Enqueued { contact, .. })
                    | Reply::CallAdmitted { contact } => contact.to_string(),
                    Reply::Queue(QueueReply::PlanBegun { plan }) => plan.0.to_string(),
                    Reply::DrillBegun(id) => id.to_string(),
                    _ => String::new(),
                };
                Thing { name, ..thing.clone() }
            }
            Self::Named(thing) => thing.clone(),
        }
    }
}

pub(super) fn text(value: impl ToString) -> Value {
    Value::Text(value.to_string())
}

pub(super) fn texts<T: ToString>(values: impl IntoIterator<Item = T>) -> Value {
    Value::List(values.into_iter().map(text).collect())
}

pub(super) fn named<'a>(
    kind: &str,
    name: impl ToString,
    asked: impl IntoIterator<Item = (&'a str, Value)>,
) -> Subject {
    Subject::Named(Thing::named(kind, name, asked))
}

pub(super) fn values<'a>(pairs: impl IntoIterator<Item = (&'a str, Value)>) -> Values {
    let said = pairs.into_iter().filter(|(_, value)| !value.is_empty());
    said.map(|(key, value)| (key.to_owned(), value)).collect()
}

fn readiness(to: &Readiness) -> String {
    match to {
        Readiness::Ready => "ready".to_owned(),
        Readiness::NotReady(None) => "not-ready".to_owned(),
        Readiness::NotReady(Some(reason)) => format!("not-ready ({reason})"),
    }
}

fn asked_by(plan: &PlanSpec) -> impl Iterator<Item = (&'static str, Value)> {
    let weights = plan.weights.iter();
    let weights = weights.map(|(site, to)| (site.as_str(), Value::Whole((*to).into())));
    let agents = plan.agents.iter().map(|(agent, change)| {
        let queues = [("join", texts(&change.join)), ("leave", texts(&change.leave))];
        (agent.as_str(), Value::Table(values(queues)))
    });
    let asked = [("weights", Value::table(weights)), ("agents", Value::table(agents))];
    asked.into_iter().filter(|(_, value)| !value.is_empty())
}

/// The contact that a command acts on in the name of its tenant.
fn contact_of(command: &Command) -> Option<ContactId> {
    match command {
        Command::Converse { contact, .. }
        | Command::Supervise { contact, .. }
        | Command::Queue(
            QueueCommand::End { contact, .. }
            | QueueCommand::SetPriority { contact, .. }
            | QueueCommand::Place { contact, .. }
            | QueueCommand::CallBack { contact, .. },
        ) => Some(*contact),
        _ => None,
    }
}

impl Machine {
    fn subject_of_register(&self, tenant: TenantId, command: &RegisterCommand) -> Subject {
        let (list, fields) = match command {
            RegisterCommand::Begin { list, date } => {
                (list.to_string(), ("register_date_utc_ms", Value::Whole(date.0)))
            }
            RegisterCommand::Remove { list } => (list.to_string(), ("register", text("removed"))),
            RegisterCommand::Append { id, .. } | RegisterCommand::Finish { id, .. } => {
                let row = self.registers().get(&(tenant, *id));
                let numbers = Value::Whole(row.map_or(0, |row| row.numbers));
                (
                    row.map(|row| row.list.to_string()).unwrap_or_default(),
                    ("register_numbers", numbers),
                )
            }
        };
        named("list", list, [fields])
    }

    /// Whose things a command is about, and which.
    pub(super) fn subjects(&self, command: &Command) -> (TenantId, Vec<Subject>) {
        let secret = |kind, name: &Name, key| named(kind, name, [(key, text("set"))]);
        let (tenant, subject) = match command {
            Command::ApplyConfiguration(apply) => {
                let mut seen = BTreeSet::new();
                let mut subjects: Vec<_> =
                    apply.changes.iter().map(|change| self.queue_subject(change).1).collect();
                // Several commands may set one thing.
                subjects.retain(|subject| match subject {
                    Subject::Settings(kind, _, name) => seen.insert((*kind, name.clone())),
                    _ => true,
                });
                // The default tenant's files also hold sites, tenants and trunks, which are not its own to see.
                let is_own = apply.changes.iter().all(|change| owner(change) == apply.tenant);
                return (if is_own { apply.tenant } else { TenantId::CLUSTER }, subjects);
            }
            Command::Queue(command) => self.queue_subject(command),
            Command::Access(command) => {
                let (tenant, subject) = self.access_subject(command);
                let mut subjects = vec![subject];
                if let AccessCommand::RemoveUser(key) = &**command {
                    let revoked = self.tokens_left_by(key);
                    subjects.extend(revoked.map(|token| Subject::Token(token.holder.clone())));
                }
                return (tenant, subjects);
            }
            Command::AdmitNode(AdmitNode { node, .. })
            | Command::RemoveNode { node }
            | Command::SetDuty { node, .. } => (TenantId::CLUSTER, Subject::Node(*node)),
            Command::PutCredential { tenant, agent, .. } => {
                (*tenant, secret("agent", agent, "password"))
            }
            Command::PutTrunkPassword { trunk, .. } => {
                (TenantId::CLUSTER, secret("trunk", trunk, "password"))
            }
            Command::Phone(PhoneCommand::PutCredential { tenant, phone, .. }) => {
                (*tenant, secret("phone", phone, "password"))
            }
            Command::Phone(PhoneCommand::PutPin { tenant, agent, .. }) => {
                (*tenant, secret("agent", agent, "pin"))
            }
            Command::Phone(PhoneCommand::Seat { tenant, phone, agent }) => {
                let agent = agent.as_ref().map_or("nobody", Name::as_str);
                (*tenant, named("phone", phone, [("agent", text(agent))]))
            }
            Command::Prompt(PromptCommand::Put(prompt)) => {
                let language =
                    prompt.language.as_ref().map(|language| ("language", text(language)));
                let asked = language.into_iter().chain([("content_id", text(prompt.sound))]);
                (prompt.tenant, named("prompt", &prompt.name, asked))
            }
            Command::Prompt(PromptCommand::Remove { tenant, name, .. }) => {
                (*tenant, named("prompt", name, []))
            }
            Command::Announce { tenant, .. } => (*tenant, Subject::Announcement(*tenant)),
            Command::Converse { contact, ask } => {
                let to = match ask {
                    AgentRequest::Transfer(target) | AgentRequest::Consult(target) => {
                        Some(match target {
                            Target::Agent(agent) => ("to_agent", text(agent)),
                            Target::Queue(queue) => ("to_queue", text(queue)),
                            // The number may be a caller's.
                            Target::Dialled { .. } => ("to", text("a dialled number")),
                            Target::Emergency(_) => ("to", text("an emergency number")),
                        })
                    }
                    AgentRequest::Collect(flow) => Some(("flow", text(flow))),
                    AgentRequest::Drop(leg) => Some(("party", text(leg))),
                    _ => None,
                };
                (self.tenant_of_contact(*contact), named("contact", contact, to))
            }
            Command::PickUp { tenant, agent, from } => {
                let from = from.as_ref().map_or("any colleague", Name::as_str);
                (*tenant, named("agent", agent, [("picks_up_from", text(from))]))
            }
            Command::Supervise { contact, supervisor, ask } => {
                let asked = [("supervision", text(ask.word())), ("supervisor", text(supervisor))];
                (self.tenant_of_contact(*contact), named("contact", contact, asked))
            }
            Command::Outgoing(command) => match &**command {
                // The numbers are personal data.
                OutgoingCommand::Call { tenant, agent, .. } => (
                    *tenant,
                    Subject::New(Thing::named("contact", "", [("placed_by", text(agent))])),
                ),
                OutgoingCommand::Promise { tenant, due, .. } => (
                    *tenant,
                    named(
                        "promise",
                        self.queue.counters().ordinal.0,
                        [("due_utc_ms", Value::Whole(due.0))],
                    ),
                ),
                OutgoingCommand::CancelPromise { tenant, id, .. } => {
                    (*tenant, named("promise", id.0, []))
                }
                OutgoingCommand::Register { tenant, command } => {
                    (*tenant, self.subject_of_register(*tenant, command))
                }
                OutgoingCommand::WrongNumber(_)
                | OutgoingCommand::Unwanted(_)
                | OutgoingCommand::HangsUpAsUnwanted(_)
                | OutgoingCommand::Blocked(_)
                | OutgoingCommand::NoteEmergency(_)
                | OutgoingCommand::PutRanges(_)
                | OutgoingCommand::CallerIsRegistered(_)
                | OutgoingCommand::Running(_) => {
                    return (TenantId::CLUSTER, Vec::new());
                }
            },
            Command::Recording(command) => match **command {
                RecordingCommand::Hold { tenant, contact } => {
                    (tenant, named("recording", contact, [("hold", text("set"))]))
                }
                RecordingCommand::LiftHold { tenant, contact } => {
                    (tenant, named("recording", contact, [("hold", text("lifted"))]))
                }
                RecordingCommand::Erase { tenant, contact, stretch: Stretch::WHOLE, .. } => {
                    (tenant, named("recording", contact, [("erased", text("all"))]))
                }
                RecordingCommand::Erase { tenant, contact, stretch, .. } => {
                    let asked = [("erased_from_ms", stretch.from), ("erased_to_ms", stretch.to)];
                    (
                        tenant,
                        named(
                            "recording",
                            contact,
                            asked.map(|(key, at)| (key, Value::Whole(at.0))),
                        ),
                    )
                }
                RecordingCommand::Storage(ref command) => match &**command {
                    StorageCommand::Put(settings) => {
                        let Place { endpoint, bucket, prefix, .. } = &settings.place;
                        let asked = [
                            ("place", text(format!("{endpoint}/{bucket}/{prefix}"))),
                            ("key_id", text(&settings.key_id)),
                            ("site", texts(&settings.site)),
                            ("takes", text(format!("{:?}", settings.takes).to_lowercase())),
                            ("generation", Value::Whole(settings.claim.generation.into())),
                        ];
                        (TenantId::CLUSTER, named("storage", &settings.name, asked))
                    }
                    StorageCommand::Remove { name, .. } => {
                        (TenantId::CLUSTER, named("storage", name, [("removed", text("yes"))]))
                    }
                    StorageCommand::Report { .. }
                    | StorageCommand::ReportErasureSent { .. }
                    | StorageCommand::SkipOrdinals(_)
                    | StorageCommand::RepeatErasure { .. } => {
                        return (TenantId::CLUSTER, Vec::new());
                    }
                },
                RecordingCommand::ConfirmRestore => {
                    let cluster = self.header().cluster;
                    (TenantId::CLUSTER, named("cluster", cluster, [("restore", text("confirmed"))]))
                }
                RecordingCommand::ReportStored(_)
                | RecordingCommand::CountLostTime
                | RecordingCommand::Adopt(_)
                | RecordingCommand::ReportStore(_) => return (TenantId::CLUSTER, Vec::new()),
            },
            Command::History(command) => match &**command {
                HistoryCommand::SetOutcome { outcome, .. }
                | HistoryCommand::GiveOutcome { outcome, .. } => {
                    let code = outcome.code.as_ref().map(|code| ("outcome", text(code)));
                    let note = (!outcome.note.is_empty()).then(|| ("note", text("set")));
                    (
                        outcome.tenant,
                        named("contact", outcome.contact, code.into_iter().chain(note)),
                    )
                }
                // The audit outlives the caller's data, so it names the erasure and not the caller.
                HistoryCommand::EraseCaller { tenant, .. } => {
                    (*tenant, named("erasure", self.queue.counters().ordinal.0, []))
                }
                HistoryCommand::ReportErased(_)
                | HistoryCommand::ReportErasedAfter { .. }
                | HistoryCommand::ReportForgotten(_)
                | HistoryCommand::TellErased { .. }
                | HistoryCommand::ReportQuality(_)
                | HistoryCommand::ReportRefused(_) => {
                    return (TenantId::CLUSTER, Vec::new());
                }
            },
            Command::Alert(command) => match &**command {
                AlertCommand::PutRule(AlertSpec { tenant, name, .. })
                | AlertCommand::RemoveRule { tenant, name } => {
                    (*tenant, Subject::AlertRule(*tenant, name.clone()))
                }
                AlertCommand::Judge(_) => return (TenantId::CLUSTER, Vec::new()),
            },
            Command::SavedReport(command) => match &**command {
                SavedReportCommand::Put { spec: ReportSpec { tenant, name, .. }, .. }
                | SavedReportCommand::Remove { tenant, name } => {
                    (*tenant, Subject::SavedReport(*tenant, name.clone()))
                }
                SavedReportCommand::SetMailServer(server) => {
                    let secret = server.as_ref().and_then(|server| server.password.as_ref());
                    (TenantId::CLUSTER, Subject::MailServer(secret.map(|_| "password")))
                }
                SavedReportCommand::NoteSending { .. } => return (TenantId::CLUSTER, Vec::new()),
            },
            Command::Campaign(command) => return super::campaigns::subjects(command),
            Command::Form { tenant, command } => return (*tenant, super::forms::subjects(command)),
            Command::Planning { tenant, command } => {
                return (*tenant, self.planning_subject(*tenant, command).into_iter().collect());
            }
            Command::Schedule(command) => (
                TenantId::CLUSTER,
                match &**command {
                    ScheduleCommand::Put { name, calendar, plan, .. } => named(
                        "schedule",
                        name,
                        asked_by(plan).chain([("calendar", text(calendar))]),
                    ),
                    ScheduleCommand::Turn { name, from } => {
                        let turn = if *from == Phase::Waiting { "applied" } else { "undone" };
                        named("schedule", name, [("plan", text(turn))])
                    }
                    ScheduleCommand::Remove(name) | ScheduleCommand::SetObstacle { name, .. } => {
                        named("schedule", name, [])
                    }
                },
            ),
            Command::Drill(command) => {
                return (TenantId::CLUSTER, self.drill_subject(command).into_iter().collect());
            }
            // Nodes propose the others by themselves.
            _ => return (TenantId::CLUSTER, Vec::new()),
        };
        (tenant, vec![subject])
    }

    fn drill_subject(&self, command: &DrillCommand) -> Option<Subject> {
        let steps = |steps: &[Step]| ("steps", texts(steps));
        Some(match command {
            DrillCommand::Begin { steps: asked, .. } => {
                Subject::New(Thing::named("drill", "", [steps(asked)]))
            }
            DrillCommand::BeginScheduled(name) => {
                let asked = &self.drill_schedules().get(name)?.steps;
                Subject::New(Thing::named("drill", "", [steps(asked)]))
            }
            DrillCommand::Stop { .. } | DrillCommand::EndStep { .. } => {
                Subject::Drill(self.running_drill()?.0.id)
            }
            DrillCommand::PutSchedule { name, steps: asked, calendar, .. } => {
                named("drill-schedule", name, [steps(asked), ("calendar", text(calendar))])
            }
            DrillCommand::RemoveSchedule(name) => named("drill-schedule", name, []),
            DrillCommand::SetTestCalls(wanted) => {
                let state = ("state", text(if wanted.is_some() { "on" } else { "off" }));
                let carrier = wanted.iter().flat_map(|wanted| &wanted.carrier);
                let carrier = carrier
                    .flat_map(|it| [("trunk", text(&it.trunk)), ("number", text(&it.number))]);
                named("test-calls", "", carrier.chain([state]))
            }
            DrillCommand::SetEncryption(wanted) => {
                let encryption = text(if wanted.is_some() { "on" } else { "off" });
                named("test-calls", "", [("encryption", encryption)])
            }
            DrillCommand::Enter { .. }
            | DrillCommand::Arm(_)
            | DrillCommand::OpenLines { .. }
            | DrillCommand::Staff(_)
            | DrillCommand::CloseLines(_) => return None,
        })
    }

    /// True when a command names a contact that is not there, so that its own refusal says so.
    pub(super) fn is_about_nothing(&self, command: &Command) -> bool {
        contact_of(command).is_some_and(|id| self.tenant_of_contact(id) == TenantId::CLUSTER)
    }

    fn tenant_of_contact(&self, id: ContactId) -> TenantId {
        let queued = self.queue.contacts().get(&id).map(|row| row.tenant);
        let visiting = || self.visits().get(&id).map(|row| row.tenant);
        let calling = || self.legs_of(id).next().map(|leg| leg.tenant);
        queued.or_else(visiting).or_else(calling).unwrap_or(TenantId::CLUSTER)
    }

    #[deny(clippy::wildcard_enum_match_arm)]
    fn queue_subject(&self, command: &QueueCommand) -> (TenantId, Subject) {
        use QueueCommand as Asked;
        let settings = |kind, name: &Name| {
            (owner(command), Subject::Settings(kind, owner(command), name.clone()))
        };
        let login = |tenant: &TenantId, agent: &Name, state: String| {
            (*tenant, Subject::Login(*tenant, agent.clone(), state))
        };
        let of_contact = |id: &ContactId, asked: Option<(&str, Value)>| {
            (self.tenant_of_contact(*id), named("contact", id, asked))
        };
        match command {
            Asked::PutSite { name: site, .. }
            | Asked::SetSiteWeight { site, .. }
            | Asked::SetSiteCap { site, .. } => settings(Kind::Site, site),
            Asked::SetSiteState { site, .. } => {
                (TenantId::CLUSTER, Subject::SiteState(site.clone()))
            }
            Asked::PutQueue { queue, .. } | Asked::ConfigureQueue { queue, .. } => {
                settings(Kind::Queue, &queue.name)
            }
            Asked::RemoveQueue { queue, .. } => settings(Kind::Queue, queue),
            Asked::RetireQueue { tenant, queue, to } => {
                let to = match to {
                    tandem_routing::rules::Target::Queue(to) => text(to),
                    tandem_routing::rules::Target::Away => text("nowhere"),
                };
                (*tenant, named("queue", queue, [("retires_to", to)]))
            }
            Asked::PutNumber { number, .. } | Asked::ConfigureNumber { number, .. } => {
                settings(Kind::Number, &number.number)
            }
            Asked::RemoveNumber { number, .. } => settings(Kind::Number, number),
            Asked::PutAgent { agent, .. } | Asked::ConfigureAgent { agent, .. } => {
                settings(Kind::Agent, &agent.name)
            }
            Asked::RemoveAgent { agent, .. } => settings(Kind::Agent, agent),
            Asked::PutCalendar { calendar, .. } => settings(Kind::Calendar, &calendar.name),
            Asked::RemoveCalendar { calendar, .. } => settings(Kind::Calendar, calendar),
            Asked::PutTenant { name, .. } | Asked::RemoveTenant { name } => {
                settings(Kind::Tenant, name)
            }
            Asked::ChangeSettings { spec, .. } => settings(spec.kind, &spec.name),
            Asked::RemoveTrunk { trunk } => settings(Kind::Trunk, trunk),
            Asked::RemovePhone { phone, .. } => settings(Kind::Phone, phone),
            Asked::RemoveFlow { flow, .. } => settings(Kind::Flow, flow),
            Asked::RemoveTeam { team, .. } => settings(Kind::Team, team),
            Asked::RemoveCampaign { campaign, .. } => settings(Kind::Campaign, campaign),
            Asked::RemoveForm { form, .. } => settings(Kind::Form, form),
            Asked::RemoveSkill { tenant, skill, .. } => (*tenant, named("skill", skill, [])),
            Asked::ChangeList { tenant, change } => {
                let count = |callers: usize| Value::Whole(callers as u64);
                let asked =
                    [("added", count(change.add.len())), ("removed", count(change.remove.len()))];
                (*tenant, named("list", &change.list, asked))
            }
            Asked::LogIn { tenant, agent, as_state: to }
            | Asked::SetReadiness { tenant, agent, to }
            | Asked::Release { tenant, agent, to } => login(tenant, agent, readiness(to)),
            Asked::LogOut { tenant, agent } => login(tenant, agent, "logged-out".to_owned()),
            Asked::ExtendWrapUp { tenant, agent, by } => {
                (*tenant, named("agent", agent, [("more_wrap_up_ms", Value::Whole(by.0))]))
            }
            Asked::Enqueue(enqueue) | Asked::EnqueueWritten { enqueue, .. } => {
                let number = self.queue.numbers().get(&enqueue.called);
                let thing = Thing::named("contact", "", [("to", text(&enqueue.called))]);
                (number.map_or(TenantId::CLUSTER, |row| row.tenant), Subject::New(thing))
            }
            Asked::AnswerWritten { tenant, agent, contact, answer } => {
                let key = match answer {
                    Answer::Accept => "accepted_by",
                    Answer::Decline => "declined_by",
                    Answer::GiveBack => "given_back_by",
                };
                (*tenant, named("contact", contact, [(key, text(agent))]))
            }
            Asked::Accept { contact, .. }
            | Asked::Decline { contact, .. }
            | Asked::End { contact, .. }
            | Asked::CallBack { contact, .. } => of_contact(contact, None),
            Asked::SetPriority { contact, .. } => {
                (self.tenant_of_contact(*contact), Subject::Priority(*contact))
            }
            Asked::Place { contact, before } => {
                of_contact(contact, Some(("before", before.map_or(text("everybody"), text))))
            }
            // A plan moves the weights of sites, which belong to the cluster.
            Asked::ApplyPlan { plan, .. } => {
                (TenantId::CLUSTER, Subject::New(Thing::named("plan", "", asked_by(plan))))
            }
            Asked::UndoPlan { plan, .. } => (TenantId::CLUSTER, named("plan", plan.0, [])),
            Asked::ExpireDue
            | Asked::ContinueWork
            | Asked::AnchorWall { .. }
            | Asked::SetWall { .. } => (TenantId::CLUSTER, named("cluster", "", [])),
        }
    }

    fn access_subject(&self, command: &AccessCommand) -> (TenantId, Subject) {
        use AccessCommand as Asked;
        let user = |key: &UserKey, secret| (key.0, Subject::User(key.clone(), secret));
        match command {
            Asked::PutUser { name, grant, password } => {
                user(&(grant.tenant, name.clone()), password.as_ref().map(|_| "password"))
            }
            Asked::RemoveUser(key)
            | Asked::RemoveUserKeepingTokens(key)
            | Asked::SetSecondFactor { user: key, factor: None } => user(key, None),
            Asked::SetSecondFactor { user: key, .. }
            | Asked::ReplaceSecondFactor { user: key, .. } => user(key, Some("second_factor_key")),
            Asked::CountWrongCode(key) => (key.0, named("user", &key.1, [("code", text("wrong"))])),
            Asked::SetPassword { user: key, .. } => user(key, Some("password")),
            Asked::SignIn { user: key, .. } | Asked::EndSessions(key) => {
                (key.0, named("user", &key.1, []))
            }
            Asked::PutToken(token) if token.is_session() => {
                let grant = self.grant_values(&token.grant);
                let grant = grant.iter().map(|(key, value)| (key.as_str(), value.clone()));
                (token.holder.tenant, named("user", &token.holder.name, grant))
            }
            Asked::PutToken(token) => (token.holder.tenant, Subject::Token(token.holder.clone())),
            Asked::RevokeToken { tenant, name } => {
                let holder =
                    Author { tenant: *tenant, proof: Proof::Token, name: name.to_string() };
                (*tenant, Subject::Token(holder))
            }
            Asked::SignOut(session) => match self.tokens().get(session) {
                Some(token) => (token.holder.tenant, named("user", &token.holder.name, [])),
                None => (TenantId::CLUSTER, named("user", "", [])),
            },
            Asked::SetProvider(provider) => {
                let secret = provider.as_ref().and_then(|provider| provider.client_secret.as_ref());
                (TenantId::CLUSTER, Subject::Provider(secret.map(|_| "client_secret")))
            }
            Asked::PutHost(row) => {
                let secret = row.token.as_ref().map(|_| "token");
                (row.tenant, Subject::Host(row.tenant, row.host.clone(), secret))
            }
            Asked::RemoveHost { tenant, host } => {
                (*tenant, Subject::Host(*tenant, host.clone(), None))
            }
            Asked::PutWebhook(spec) | Asked::PutWebhookWithHeader(spec, _) => {
                let header = if let Asked::PutWebhookWithHeader(_, header) = command {
                    Some(("header", text(header.as_ref().map_or("removed", |header| &header.name))))
                } else {
                    None
                };
                let secret =
                    matches!(spec.secret, NewSecret::Replace(_)).then(|| ("secret", text("set")));
                let from =
                    spec.from.map(|at| ("from", text(format!("{}:{}", at.index, at.position))));
                let asked = secret.into_iter().chain(from).chain(header).collect();
                (spec.tenant, Subject::Webhook(spec.tenant, spec.name.clone(), asked))
            }
            Asked::RemoveWebhook { tenant, name } => {
                (*tenant, Subject::Webhook(*tenant, name.clone(), Vec::new()))
            }
            Asked::Note(note) => (note.tenant, named("cluster", "", [])),
            Asked::ReportDeliveries(_) | Asked::SetWebAddress(_) => {
                (TenantId::CLUSTER, named("cluster", "", []))
            }
        }
    }
}

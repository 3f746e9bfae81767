//! The machine version of each command. No node may propose a command before every member knows it.
//!
//! Every variant is named here, also those of the enums inside a command, so a new one does not compile until it has
//! a version. A wildcard would count it as old, and it would stop the members that are not upgraded yet.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use tandem_routing::{
    command::DeclineCause,
    versions::{FLOOR, SAFE_DEFAULTS_SINCE},
};

use crate::{
    access::{AccessCommand, Grant, Role},
    alerts::AlertCommand,
    alone::{MergeCommand, Past},
    calls::{
        conversation::{AgentRequest, RequestId, ReturnNews, Target},
        leg::{DialogRecord, DialogStage, Protection, Transport},
        passed::{PassedHeader, PassedName},
        phone::{Code, PhoneCommand},
        trunk::{Health, Registration},
    },
    campaigns::{CampaignCommand, Decision, Switch, Wanted},
    command::{Command, DutySpec, Evidence, LegEnd, Rejection},
    drills::{DrillCommand, Kind, Step},
    forms::FormCommand,
    history::HistoryCommand,
    machine::Machine,
    outgoing::{OutgoingCommand, registers::RegisterCommand, running::RunningCommand},
    planning::{
        PlanningCommand,
        imports::{Content, ImportCommand},
    },
    prompt::{Languages, PromptCommand},
    recording::{
        RecordingCommand, Unfit,
        monitoring::{Mode, SupervisorRequest},
        storage::StorageCommand,
    },
    saved_reports::{ANY_DOMAIN, SavedReportCommand},
    schedule::ScheduleCommand,
    visits::VisitEvent,
};

impl Command {
    /// The machine version that this command needs.
    #[must_use]
    pub fn since(&self) -> u16 {
        match self {
            Self::Initialise { .. }
            | Self::AdmitNode(_)
            | Self::NodeLost { evidence: Evidence::LeaseExpired | Evidence::Witness, .. }
            | Self::StopNode
            | Self::RemoveNode { .. }
            | Self::RaiseMachineVersion { .. }
            // It comes before its version is in force, but only when every member supports that version.
            | Self::RaiseKeeping { .. }
            | Self::ReportDigest { .. }
            | Self::ReserveLegIds { .. }
            | Self::ExpireDue
            | Self::ContinueWork
            | Self::RemoveBinding { .. }
            | Self::DeviceAlive { .. }
            | Self::PutCredential { .. }
            | Self::PickUp { .. }
            | Self::SetOutboundTrunk { .. }
            | Self::LegPressed(_)
            | Self::SetDuty { duty: DutySpec::Serving | DutySpec::Draining, .. }
            | Self::HandOverLeg(_)
            | Self::PutTrunkPassword { .. }
            | Self::LegStreams(_)
            | Self::Announce { .. }
            | Self::SendLegHome(_)
            | Self::LegSilent(_)
            | Self::LegPaused(_)
            | Self::Reseal(_)
            | Self::Phone(
                PhoneCommand::PutCredential { .. }
                | PhoneCommand::PutPin { .. }
                | PhoneCommand::Seat { .. }
                | PhoneCommand::Lapse { .. }
                | PhoneCommand::Dialled {
                    code:
                        Code::Ready
                        | Code::NotReady(_)
                        | Code::SignIn(_)
                        | Code::SignOut
                        | Code::FirstMessage
                        | Code::KeepMessage(_)
                        | Code::SettleMessage(_)
                        | Code::StopListening,
                    ..
                },
            )
            | Self::ReportTrunk {
                health: Health::Unchecked | Health::Reachable | Health::Unreachable,
                registration:
                    Registration::None
                    | Registration::Registered
                    | Registration::Refused { .. }
                    | Registration::Unanswered,
                ..
            }
            | Self::Prompt(
                PromptCommand::Upload { .. }
                | PromptCommand::Put(_)
                | PromptCommand::Remove { languages: Languages::All | Languages::Only(_), .. },
            )
            | Self::Supervise {
                ask:
                    SupervisorRequest::Observe(Mode::Listen | Mode::Whisper | Mode::Join)
                    | SupervisorRequest::TakeOver
                    | SupervisorRequest::Leave,
                ..
            } => FLOOR,
            Self::RegisterNode(node) => {
                node.sip.iter().map(|sip| sip.transport.since()).fold(FLOOR, u16::max)
            }
            Self::AdmitCall(call) => call.dialog.since(),
            Self::AdmitKnownCall(known) => known.call.dialog.since(),
            Self::LegRinging(ringing) => ringing.fact.dialog.since(),
            Self::LegAnswered(answered) => answered.fact.dialog.since(),
            Self::LegReport(report) | Self::LegConfirmed(report) => {
                report.fact.dialog.as_ref().map_or(FLOOR, DialogRecord::since)
            }
            Self::PutBinding(put) => put.target.transport.since(),
            Self::LegFailed(failed) => match failed.fact {
                DeclineCause::NotAnswered
                | DeclineCause::Refused
                | DeclineCause::Busy
                | DeclineCause::DeviceFailed
                | DeclineCause::NodeFailed => FLOOR,
            },
            Self::LegEnded(ended) => match ended.fact {
                LegEnd::PeerHungUp
                | LegEnd::PeerGone
                | LegEnd::Done
                | LegEnd::Failed
                | LegEnd::PeerSilent
                | LegEnd::TurnedAway
                | LegEnd::HeardNobody => FLOOR,
            },
            Self::Queue(command) => command.since(),
            Self::ApplyConfiguration(all) => {
                all.changes.iter().map(|change| change.since()).fold(FLOOR, u16::max)
            }
            Self::Converse { ask, .. } => ask.since(),
            Self::LegAsks(asks) => match asks.fact.id {
                RequestId::Key(_) | RequestId::Refer(_) => asks.fact.ask.since(),
            },
            Self::AdmitSecondCall(call) => call.target.since().max(call.dialog.since()),
            Self::AdmitTrunkCall(admit) => {
                since_of_headers(&admit.passed).max(admit.call.dialog.since())
            }
            Self::PassHeaders(passes) => since_of_headers(&passes.fact.headers),
            Self::LegDials(dials) => dials.fact.invite.transport.since(),
            Self::LegReturns(report) => match report.fact.news {
                ReturnNews::Accepted
                | ReturnNews::Refused
                | ReturnNews::Failed
                | ReturnNews::Succeeded => FLOOR,
            },
            Self::LegVisits(report) => match report.fact.news {
                VisitEvent::Played { .. }
                | VisitEvent::Key(_)
                | VisitEvent::Recorded(_)
                | VisitEvent::Answer { .. }
                | VisitEvent::KeysLost
                | VisitEvent::SecretsLost
                | VisitEvent::SecretIsOver
                | VisitEvent::Stored(_) => FLOOR,
                VisitEvent::TypesOn => SAFE_DEFAULTS_SINCE,
            },
            Self::Attributed(attributed) => attributed.command.since(),
            Self::Access(command) => match &**command {
                AccessCommand::PutUser { grant, .. } => grant.since(),
                AccessCommand::PutToken(token) => token.grant.since(),
                AccessCommand::PutWebhook(spec) | AccessCommand::PutWebhookWithHeader(spec, _)
                    if spec.terms.contains(&crate::access::WebhookTerm::StaysInDefault) =>
                {
                    SAFE_DEFAULTS_SINCE
                }
                AccessCommand::SetProvider(provider) => {
                    let rules = provider.iter().flat_map(|provider| &provider.rules);
                    rules.map(|rule| rule.grant.since()).fold(FLOOR, u16::max)
                }
                AccessCommand::RemoveUser(_)
                | AccessCommand::SetPassword { .. }
                | AccessCommand::SetSecondFactor { .. }
                | AccessCommand::SignIn { .. }
                | AccessCommand::RevokeToken { .. }
                | AccessCommand::SignOut(_)
                | AccessCommand::EndSessions(_)
                | AccessCommand::PutHost(_)
                | AccessCommand::RemoveHost { .. }
                | AccessCommand::PutWebhook(_)
                | AccessCommand::RemoveWebhook { .. }
                | AccessCommand::ReportDeliveries(_)
                | AccessCommand::SetWebAddress(_)
                | AccessCommand::Note(_)
                | AccessCommand::CountWrongCode(_)
                | AccessCommand::ReplaceSecondFactor { .. }
                | AccessCommand::PutWebhookWithHeader(..) => FLOOR,
                AccessCommand::RemoveUserKeepingTokens(_) => SAFE_DEFAULTS_SINCE,
            },
            Self::History(command) => match **command {
                HistoryCommand::SetOutcome { .. }
                | HistoryCommand::EraseCaller { .. }
                | HistoryCommand::ReportErased(_)
                | HistoryCommand::ReportRefused(_)
                | HistoryCommand::ReportQuality(_)
                | HistoryCommand::GiveOutcome { .. }
                | HistoryCommand::TellErased { .. } => FLOOR,
                HistoryCommand::ReportForgotten(_) | HistoryCommand::ReportErasedAfter { .. } => {
                    SAFE_DEFAULTS_SINCE
                }
            },
            Self::Schedule(command) => match **command {
                ScheduleCommand::Put { .. }
                | ScheduleCommand::Remove(_)
                | ScheduleCommand::Turn { .. }
                | ScheduleCommand::SetObstacle { .. } => FLOOR,
            },
            Self::Alert(command) => match **command {
                AlertCommand::PutRule(_)
                | AlertCommand::RemoveRule { .. }
                | AlertCommand::Judge(_) => FLOOR,
            },
            Self::SavedReport(command) => match **command {
                SavedReportCommand::SetMailServer(Some(ref server))
                    if server.domains.contains(ANY_DOMAIN) =>
                {
                    SAFE_DEFAULTS_SINCE
                }
                SavedReportCommand::Put { .. }
                | SavedReportCommand::Remove { .. }
                | SavedReportCommand::NoteSending { .. }
                | SavedReportCommand::SetMailServer(_) => FLOOR,
            },
            Self::Planning { command, .. } => match **command {
                PlanningCommand::Import(ImportCommand::Append { ref parts, .. })
                    if parts.iter().any(|part| matches!(part.content, Content::Channel(_))) =>
                {
                    SAFE_DEFAULTS_SINCE
                }
                PlanningCommand::Set { .. }
                | PlanningCommand::Mark(_)
                | PlanningCommand::Remove(_)
                | PlanningCommand::PutPattern { .. }
                | PlanningCommand::Import(
                    ImportCommand::Begin(_)
                    | ImportCommand::Append { .. }
                    | ImportCommand::Finish { .. },
                ) => FLOOR,
            },
            Self::Campaign(command) => match **command {
                CampaignCommand::AddLeads { .. }
                | CampaignCommand::Switch { to: Switch::Paused | Switch::Running, .. }
                | CampaignCommand::Remove { .. }
                | CampaignCommand::Decide {
                    decision: Decision::Call | Decision::Skip | Decision::Machine,
                    ..
                }
                | CampaignCommand::OptOut { .. } => FLOOR,
                CampaignCommand::Dial(ref dial) => {
                    let picks = dial.turns.iter().flat_map(|turn| &turn.picks);
                    let since = picks.map(|pick| match pick.wanted {
                        Wanted::Plainly | Wanted::Ahead => FLOOR,
                        Wanted::NotAtAll => SAFE_DEFAULTS_SINCE,
                    });
                    since.fold(FLOOR, u16::max)
                }
                CampaignCommand::ChangeLeads(_) | CampaignCommand::NoteRefusals { .. } | CampaignCommand::CompleteRefusals { .. } => {
                    SAFE_DEFAULTS_SINCE
                }
            },
            Self::Form { command, .. } => match **command {
                FormCommand::SavePage(_)
                | FormCommand::PutArticles(_)
                | FormCommand::ChangeReview(_)
                | FormCommand::NoteDrawn { .. } => FLOOR,
            },
            Self::Merge(command) => match **command {
                MergeCommand::Past { ref facts, .. }
                    if facts.iter().any(|fact| matches!(fact, Past::Worked(_) | Past::LegMinutes { .. })) =>
                {
                    SAFE_DEFAULTS_SINCE
                }
                MergeCommand::Past { .. }
                | MergeCommand::Live { .. }
                | MergeCommand::Back(_)
                | MergeCommand::Register(_)
                | MergeCommand::Succeed => FLOOR,
            },
            Self::Outgoing(command) => match &**command {
                OutgoingCommand::Call { target, .. } => target.since(),
                OutgoingCommand::PutRanges(_)
                | OutgoingCommand::CallerIsRegistered(_)
                | OutgoingCommand::Register {
                    command:
                        RegisterCommand::Begin { .. }
                        | RegisterCommand::Append { .. }
                        | RegisterCommand::Finish { .. }
                        | RegisterCommand::Remove { .. },
                    ..
                } => FLOOR,
                OutgoingCommand::Running(RunningCommand::Report(report)) => {
                    let phone = report.call.origin.return_to.as_ref();
                    phone.map_or(FLOOR, |phone| phone.transport.since())
                }
                OutgoingCommand::Running(
                    RunningCommand::Take { .. } | RunningCommand::GiveUp { .. },
                ) => FLOOR,
                OutgoingCommand::Unwanted(_)
                | OutgoingCommand::HangsUpAsUnwanted(_)
                | OutgoingCommand::Blocked(_) => SAFE_DEFAULTS_SINCE,
                OutgoingCommand::WrongNumber(_)
                | OutgoingCommand::Promise { .. }
                | OutgoingCommand::CancelPromise { .. }
                | OutgoingCommand::NoteEmergency(_) => FLOOR,
            },
            Self::Recording(command) => match **command {
                RecordingCommand::ReportStored(_)
                | RecordingCommand::Adopt(_)
                | RecordingCommand::ReportStore(None | Some(Unfit::Full | Unfit::Failing))
                | RecordingCommand::Hold { .. }
                | RecordingCommand::LiftHold { .. }
                | RecordingCommand::Erase { .. } => FLOOR,
                RecordingCommand::ConfirmRestore | RecordingCommand::CountLostTime => {
                    SAFE_DEFAULTS_SINCE
                }
                RecordingCommand::Storage(ref command) => match **command {
                    StorageCommand::Put(_)
                    | StorageCommand::Remove { .. }
                    | StorageCommand::Report { .. }
                    | StorageCommand::ReportErasureSent { .. }
                    | StorageCommand::SkipOrdinals(_)
                    | StorageCommand::RepeatErasure { .. } => FLOOR,
                },
            },
            Self::Drill(command) => match &**command {
                DrillCommand::Begin { steps, .. } | DrillCommand::PutSchedule { steps, .. } => {
                    steps.iter().map(Step::since).fold(FLOOR, u16::max)
                }
                DrillCommand::BeginScheduled(_)
                | DrillCommand::RemoveSchedule(_)
                | DrillCommand::Enter { .. }
                | DrillCommand::Arm(_)
                | DrillCommand::Stop { .. }
                | DrillCommand::EndStep { .. }
                | DrillCommand::OpenLines { .. }
                | DrillCommand::Staff(_)
                | DrillCommand::CloseLines(_)
                | DrillCommand::SetTestCalls(_)
                | DrillCommand::SetEncryption(_) => FLOOR,
            },
        }
    }

    /// Refuses a command that some member may not know.
    ///
    /// # Errors
    /// [`Rejection::VersionMustBeInForce`].
    pub fn check_version(&self, in_force: u16) -> Result<(), Rejection> {
        let needs = self.since();
        // Before there is a cluster there is no version.
        if needs <= in_force.max(FLOOR) {
            Ok(())
        } else {
            Err(Rejection::VersionMustBeInForce { needs, in_force })
        }
    }
}

impl Machine {
    /// Refuses a command that some member of this cluster may not know.
    ///
    /// A restore can be confirmed under any version, because the version cannot rise while members are missing. Every
    /// program that has loaded the row of a restore knows that command too.
    ///
    /// # Errors
    /// [`Rejection::VersionMustBeInForce`].
    pub fn check_version_of(&self, command: &Command) -> Result<(), Rejection> {
        let confirms = matches!(
            command.plain(),
            Command::Recording(inner) if matches!(**inner, RecordingCommand::ConfirmRestore)
        );
        if confirms && self.remembers_restore() {
            return Ok(());
        }
        command.check_version(self.header().machine_version)
    }
}

fn since_of_headers(headers: &[PassedHeader]) -> u16 {
    let since = |header: &PassedHeader| match header.name {
        PassedName::Privacy
        | PassedName::SessionId
        | PassedName::AssertedIdentity
        | PassedName::UserToUser
        | PassedName::Diversion
        | PassedName::HistoryInfo
        | PassedName::MaxForwards => FLOOR,
    };
    headers.iter().map(since).fold(FLOOR, u16::max)
}

impl Grant {
    fn since(&self) -> u16 {
        match self.role {
            _ if self.stays_in_default => SAFE_DEFAULTS_SINCE,
            Role::Admin
            | Role::Engineer
            | Role::Supervisor
            | Role::Agent
            | Role::Viewer
            | Role::Wallboard => FLOOR,
        }
    }
}

impl Transport {
    fn since(self) -> u16 {
        match self {
            Self::Udp | Self::Tcp | Self::Tls | Self::Line => FLOOR,
        }
    }
}

impl DialogRecord {
    fn since(&self) -> u16 {
        match self.stage {
            DialogStage::Unacknowledged => return SAFE_DEFAULTS_SINCE,
            DialogStage::Early | DialogStage::Confirmed => {}
        }
        match self.protection {
            Protection::Plain
            | Protection::SecuredHops
            | Protection::Srtp
            | Protection::OpportunisticSrtp => self.transport.since(),
        }
    }
}

impl AgentRequest {
    fn since(&self) -> u16 {
        match self {
            Self::Hold
            | Self::Resume
            | Self::Join
            | Self::Complete
            | Self::Replace { .. }
            | Self::Record
            | Self::PauseRecording
            | Self::ResumeRecording
            | Self::Collect(_)
            | Self::AskForHelp
            | Self::Drop(_) => FLOOR,
            Self::Transfer(target) | Self::Consult(target) => target.since(),
        }
    }
}

impl Step {
    fn since(&self) -> u16 {
        match self.kind {
            Kind::LeaderMove
            | Kind::NodeCrash
            | Kind::NodeFreeze
            | Kind::RelayCrash
            | Kind::SiteDrain
            | Kind::SiteLoss
            | Kind::SiteIsolate
            | Kind::LinkLoss
            | Kind::Restore
            | Kind::Observe => FLOOR,
        }
    }
}

impl Target {
    fn since(&self) -> u16 {
        match self {
            Self::Agent(_) | Self::Queue(_) | Self::Dialled { .. } | Self::Emergency(_) => FLOOR,
        }
    }
}

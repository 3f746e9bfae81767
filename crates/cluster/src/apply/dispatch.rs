//! Hands each command to its family.

use std::collections::BTreeMap;
use tandem_routing::{command::Event, time::UtcMillis};

use crate::{
    access::AccessCommand,
    alone::Past,
    command::{Command, Envelope, Outcome, Reply},
    ids::NodeId,
    machine::Machine,
};

impl Machine {
    /// Carries one command out.
    pub(crate) fn run(
        &mut self,
        envelope: &Envelope,
        command: &Command,
        events: &mut Vec<Event>,
    ) -> Outcome {
        let (node, epoch) = (envelope.node, envelope.epoch);
        let proposer = crate::calls::leg::Owner { node, epoch };
        self.check_version_of(command)?;
        self.check_allowed_alone(command)?;
        self.check_removed_campaigns(command)?;
        self.note_for_attempt(proposer, command, envelope.age);
        match command {
            Command::Initialise { cluster, machine_version } => {
                self.initialise(*cluster, *machine_version)
            }
            Command::AdmitNode(admit) => self.admit_node(admit, events),
            Command::RegisterNode(register) => self.register_node(register),
            Command::NodeLost { node, epoch, .. } => self.node_lost(*node, *epoch),
            Command::StopNode => self.stop_node(node),
            Command::RemoveNode { node } => self.remove_node(*node),
            Command::RaiseMachineVersion { to } => self.raise_version(*to),
            Command::RaiseKeeping { to, kept } => self.raise_keeping(*to, *kept, events),
            Command::ReportDigest { index, digest } => self.report_digest(node, *index, *digest),
            Command::ReserveLegIds { count } => self.reserve_leg_ids(*count),
            Command::ExpireDue => self.expire_due(events),
            Command::ContinueWork => {
                self.run_queue(&tandem_routing::command::Command::ContinueWork, events)
            }
            Command::Queue(tandem_routing::command::Command::CallBack { contact, to }) => {
                self.promise_callback(*contact, to.clone(), events)
            }
            Command::Queue(tandem_routing::command::Command::SetWall { utc }) => {
                self.set_wall(envelope, *utc, events)
            }
            Command::Queue(tandem_routing::command::Command::AnchorWall { utc }) => {
                self.correct_clock(*utc, events)
            }
            Command::Queue(command) => self.run_queue(command, events),
            Command::AdmitCall(call) => {
                self.admit_call(proposer, call, &BTreeMap::new(), envelope.age, events)
            }
            Command::AdmitKnownCall(known) => {
                self.admit_call(proposer, &known.call, &known.attributes, envelope.age, events)
            }
            Command::PickUp { tenant, agent, from } => {
                self.pick_up(*tenant, agent, from.as_ref(), events)
            }
            Command::LegRinging(fact) => self.leg_ringing(proposer, fact),
            Command::LegAnswered(fact) => self.leg_answered(proposer, fact, events),
            Command::LegFailed(fact) => self.leg_failed(proposer, fact, events),
            Command::LegReport(fact) => self.leg_report(proposer, fact),
            Command::LegConfirmed(fact) => self.leg_confirmed(proposer, fact, events),
            Command::LegEnded(fact) => {
                let contact = self.owned(proposer, fact)?.contact;
                let reply = self.leg_ended(proposer, fact, events)?;
                self.backdate_end_of_recording(contact, envelope.age);
                Ok(reply)
            }
            Command::PutBinding(put) => self.put_binding(put, events),
            Command::RemoveBinding { tenant, phone, contact_uri } => {
                self.unbind(*tenant, *phone, contact_uri, events)
            }
            Command::DeviceAlive { agent } => self.device_alive(*agent, events),
            Command::PutCredential { tenant, agent, realm, sealed } => {
                let phone = self.agent_id(*tenant, agent)?.into();
                self.put_password(*tenant, phone, realm, sealed, events)
            }
            Command::ApplyConfiguration(apply) => self.apply_configuration(apply, events),
            Command::SetOutboundTrunk { trunk } => {
                self.set_outbound_trunk(proposer, trunk.as_ref())
            }
            Command::LegPressed(fact) => self.leg_pressed(proposer, fact, events),
            Command::SetDuty { node, duty } => self.set_duty(*node, *duty),
            Command::HandOverLeg(fact) => self.hand_over_leg(proposer, fact, events),
            Command::Converse { contact, ask } => self.converse(*contact, ask, events),
            Command::LegAsks(fact) => self.leg_asks(proposer, fact, events),
            Command::AdmitSecondCall(call) => self.admit_second_call(proposer, call, events),
            Command::Phone(command) => self.phone_command(command, events),
            Command::AdmitTrunkCall(call) => {
                self.admit_trunk_call(proposer, call, envelope.age, events)
            }
            Command::LegDials(fact) => self.leg_dials(proposer, fact),
            Command::PassHeaders(fact) => self.pass_headers(proposer, fact),
            Command::ReportTrunk { trunk, health, registration } => {
                self.report_trunk(proposer, trunk, *health, *registration)
            }
            Command::PutTrunkPassword { trunk, sealed } => self.put_trunk_password(trunk, sealed),
            Command::LegReturns(fact) => self.leg_returns(proposer, fact, events),
            Command::Prompt(command) => self.prompt_command(command),
            Command::LegVisits(fact) => self.leg_visits(proposer, fact, events),
            Command::Announce { tenant, prompt } => self.announce(*tenant, prompt.as_ref()),
            Command::SendLegHome(fact) => self.send_leg_home(proposer, fact, events),
            Command::LegSilent(fact) => self.leg_silent(proposer, fact, events),
            Command::Attributed(attributed) => self.run_attributed(envelope, attributed, events),
            Command::Access(command) => {
                self.run_access(node, command, self.queue.utc().unwrap_or_default())
            }
            Command::History(command) => self.history_command(node, command),
            Command::Schedule(command) => self.schedule_command(command, events),
            Command::Alert(command) => self.alert_command(command),
            Command::SavedReport(command) => self.saved_report_command(command),
            Command::Planning { tenant, command } => self.planning_command(*tenant, command),
            Command::Campaign(command) => self.campaign_command(command, events),
            Command::Form { tenant, command } => self.form_command(node, *tenant, command, events),
            Command::Reseal(all) => self.reseal(all),
            Command::Recording(command) => self.recording_command(node, command),
            Command::Supervise { contact, supervisor, ask } => {
                self.supervise(*contact, supervisor, *ask, events)
            }
            Command::LegPaused(fact) => self.leg_paused(proposer, fact),
            Command::LegStreams(fact) => self.note_streams(proposer, fact),
            Command::Drill(command) => self.drill_command(proposer, command, events),
            Command::Outgoing(command) => self.outgoing_command(proposer, command, events),
            Command::Merge(command) => self.merge_command(proposer, command, events),
        }
        .map(|reply| match reply {
            Reply::Queue(tandem_routing::command::Reply::Done) => Reply::Done,
            other => other,
        })
    }

    /// Who signs out at a lone site stays signed out after its merge.
    pub(crate) fn run_access(
        &mut self,
        proposer: NodeId,
        command: &AccessCommand,
        utc: UtcMillis,
    ) -> Outcome {
        let reply = self.access_command(proposer, command, utc)?;
        if let AccessCommand::SignOut(session) = command {
            self.keep_for_merge(&Past::SignedOut(*session));
        }
        Ok(reply)
    }
}

//! What a person should know before a change: whom it leaves with nobody.

use tandem_proto::api::v1::{self as api, preview_change_request::Change};
use tandem_routing::{
    command::Command,
    ids::{GroupId, TenantId},
    state::State,
};
use tonic::Status;

use super::{
    Api, agents, calendars, configuration::aside, name, queues, read::View,
    rebalance::stranded_queues, sites,
};
use crate::configuration::warnings;

impl Api {
    /// Tries a change on a copy of the state's rows.
    pub(super) async fn foresee(
        &self,
        asked: api::PreviewChangeRequest,
    ) -> Result<api::ChangePreview, Status> {
        let change = asked.change.ok_or_else(|| Status::invalid_argument("change is missing"))?;
        let command = self.command_of(self.tenant(&asked.tenant).await?, change)?;
        let consistency = api::Consistency::Linearizable.into();
        let copy = |view: View<'_>| {
            let can_call_out = view.machine.can_call_out();
            let (state, twins) = (view.machine.queue(), self.other_spellings(view, &command));
            Ok((
                view.tenant,
                (!only_adds(state, &command)).then(|| state.rows()),
                can_call_out,
                twins,
            ))
        };
        let (as_of, (tenant, rows, can_call_out, twins)) =
            self.look(&asked.tenant, consistency, copy).await?;
        let Some(rows) = rows else {
            return Ok(api::ChangePreview {
                as_of: Some(as_of),
                warnings: twins,
                ..<_>::default()
            });
        };
        // It is tried where nobody waits for it.
        let trial = move || {
            let state = rows.into_state();
            // What the log refuses it tells itself.
            let found = state.foresee(GroupId(0), &command).unwrap_or_default();
            let mut warnings = warnings::stranding(&state, tenant, &found);
            warnings.extend(twins);
            warnings.extend(warnings::vain_callbacks(&command, can_call_out));
            (found.stranded, warnings)
        };
        let (stranded, warnings) = aside(trial).await?;
        let show = |view: View<'_>| Ok(stranded_queues(view, &stranded));
        let (_, stranded_queues) = self.look(&asked.tenant, 0, show).await?;
        Ok(api::ChangePreview { as_of: Some(as_of), stranded_queues, warnings })
    }

    /// The same called number may be there in another spelling, and lead elsewhere.
    fn other_spellings(&self, view: View<'_>, command: &Command) -> Vec<String> {
        let Command::ConfigureNumber { number, .. } = command else { return Vec::new() };
        let Ok(read) = self.numbers.read(number.number.as_str()) else { return Vec::new() };
        let spellings = self.numbers.spellings(&read.number).into_iter();
        let names = spellings.chain([read.number.expose().to_owned()]);
        let names = names.filter_map(|text| text.parse().ok()).filter(|it| *it != number.number);
        let rows = names.filter_map(|name| view.machine.queue().numbers().get(&name));
        let own = rows.filter(|row| row.tenant == view.tenant);
        own.map(|row| (row, view.queue_name(row.queue)))
            .filter(|(_, queue)| queue != number.queue.as_str())
            .map(|(row, queue)| {
                format!(
                    "{} is there as {} too, which leads to {queue}: callers go by the spelling that their carrier \
                     sends. Remove one of them (tandem queue remove-number)",
                    number.number, row.number
                )
            })
            .collect()
    }

    fn command_of(&self, tenant: TenantId, change: Change) -> Result<Command, Status> {
        Ok(match change {
            Change::SetSiteState(asked) => sites::state_command(&asked)?,
            Change::SetSiteWeight(asked) => sites::weight_command(&asked)?,
            Change::SetSiteCap(asked) => sites::cap_command(&asked)?,
            Change::LogOut(asked) => Command::LogOut { tenant, agent: name("name", &asked.name)? },
            Change::RemoveAgent(asked) => {
                Command::RemoveAgent { tenant, agent: name("name", &asked.name)? }
            }
            Change::PutQueue(asked) => queues::put_command(tenant, asked.queue)?,
            Change::PutAgent(asked) => {
                let (agent, rules) = agents::agent_of(&asked)?;
                Command::ConfigureAgent { tenant, agent, rules }
            }
            Change::PutNumber(asked) => {
                let (number, rules) = queues::number_of(asked.number)?;
                Command::ConfigureNumber { tenant, number, rules }
            }
            Change::PutCalendar(asked) => {
                calendars::put_command(tenant, &asked, &calendars::source(&asked)?, self.utc()?)?
            }
        })
    }
}

/// A new agent or number strands nobody. Scripts put thousands, and a trial for each would grow with those before it.
fn only_adds(state: &State, command: &Command) -> bool {
    match command {
        Command::ConfigureAgent { tenant, agent, .. } => {
            state.agent_named(*tenant, &agent.name).is_none()
        }
        Command::ConfigureNumber { number, .. } => !state.numbers().contains(&number.number),
        _ => false,
    }
}

//! What needs a prompt: it is there before they are, and stays as long as they do.

use tandem_routing::{command::Command as QueueCommand, settings::Kind};

use crate::{command::Rejection, ids::TenantId, machine::Machine};

impl Machine {
    /// Something that names this prompt, as "flow main". Nothing needs the replacement of a prompt of the first set.
    pub(crate) fn prompt_user(&self, tenant: TenantId, name: &str) -> Option<String> {
        if self.is_of_first_set(name) {
            return None;
        }
        if self.announcement(tenant).is_some_and(|row| row.prompt.as_str() == name) {
            return Some("the announcement for everybody".to_owned());
        }
        let (_, kind, user) =
            self.queue.prompts_named(tenant).find(|(prompt, ..)| *prompt == name)?;
        Some(format!("{} {user}", kind.word()))
    }

    /// Call this after the queue has carried these commands out, and undo them if it fails.
    pub(crate) fn check_prompts_named(&self, changes: &[QueueCommand]) -> Result<(), Rejection> {
        let names_prompts = |change: &QueueCommand| match change {
            QueueCommand::ChangeSettings { tenant, spec } => {
                matches!(spec.kind, Kind::Flow | Kind::Queue | Kind::Campaign | Kind::Form)
                    .then_some(*tenant)
            }
            _ => None,
        };
        // One configuration is one tenant's.
        let Some(tenant) = changes.iter().find_map(names_prompts) else { return Ok(()) };
        let missing =
            self.queue.prompts_named(tenant).find(|(prompt, ..)| !self.has_prompt(tenant, prompt));
        missing.map_or(Ok(()), |(prompt, kind, user)| {
            let (prompt, user) = (prompt.to_owned(), format!("{} {user}", kind.word()));
            Err(Rejection::PromptMustExist { prompt, user })
        })
    }
}

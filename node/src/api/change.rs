//! Changes: a command to the log, with its author.

use std::time::Duration;

use tandem_cluster::{
    access::AccessCommand,
    audit::{Note, Thing, Verdict},
    command::{Command, Outcome, Rejection, Reply},
    ids::TenantId,
    limits::IDEMPOTENCY_KEY_LEN_MAX,
};
use tandem_routing::{
    NoOutcome,
    command::{Command as QueueCommand, Rejection as QueueRejection, Reply as QueueReply},
};
use tonic::{Code, Status};

use super::Api;
use crate::{
    access::notes::Refused,
    cluster::consensus::{ProposeError, Then},
    errors::rejections::{code_of, outcome},
};

impl Api {
    /// Proposes a command to the queue.
    pub(crate) async fn change(
        &self,
        command: QueueCommand,
        idempotency_key: String,
    ) -> Result<QueueReply, Status> {
        let settings = match &command {
            QueueCommand::ChangeSettings { tenant, spec } => Some((*tenant, spec.clone())),
            _ => None,
        };
        let result = self.send(Command::Queue(command), idempotency_key, self.within()).await?;
        // The log says only that settings do not fit. This node works out why.
        if let (
            Ok(Err(Rejection::Queue(QueueRejection::SettingsMustFit { .. }))),
            Some((tenant, spec)),
        ) = (&result, settings)
            && let Err(NoOutcome::Unfit(cause)) =
                self.core()?.view(|replica, _| replica.0.queue().settings_outcome(tenant, &spec))
        {
            return Err(Status::invalid_argument(format!("{cause}; nothing was changed")));
        }
        match outcome(result)? {
            Reply::Queue(reply) => Ok(reply),
            Reply::Done => Ok(QueueReply::Done),
            other => Err(Status::internal(format!("an unexpected reply of the log: {other:?}"))),
        }
    }

    /// Proposes a command; an empty key means none.
    pub(crate) async fn propose(
        &self,
        command: Command,
        idempotency_key: String,
    ) -> Result<Reply, Status> {
        outcome(self.send(command, idempotency_key, self.within()).await?)
    }

    /// Proposes a command in the caller's name, and leaves it to the handler what its outcome means.
    pub(crate) async fn send(
        &self,
        command: Command,
        idempotency_key: String,
        within: Duration,
    ) -> Result<Result<Outcome, ProposeError>, Status> {
        let (key, core) = (self.own_key(idempotency_key)?, self.core()?);
        self.may_give_listening(&command)?;
        let command = command.by(self.origin(&core));
        let result = core.decide(command, key, within, Then::Forget).await;
        if let Ok(Err(rejection)) = &result
            && code_of(rejection) == Code::PermissionDenied
        {
            self.count_refusal(Refused::OtherTenant);
        }
        Ok(result)
    }

    /// A request's idempotency key as the log knows it; `None` for an empty one.
    pub(crate) fn own_key(&self, key: String) -> Result<Option<String>, Status> {
        if key.len() > IDEMPOTENCY_KEY_LEN_MAX {
            return Err(Status::invalid_argument(format!(
                "the idempotency key is longer than {IDEMPOTENCY_KEY_LEN_MAX} bytes"
            )));
        }
        Ok((!key.is_empty()).then(|| self.caller.author.own_key(key)))
    }

    /// Records that personal data is about to be handed out. Without the record, the call is refused.
    pub(crate) async fn note_reading(&self, tenant: TenantId, thing: Thing) -> Result<(), Status> {
        self.note_first(Note { tenant, verdict: Verdict::Read, things: vec![thing] }).await.map_err(|status| {
            Status::unavailable(format!(
                "personal data is handed out only once the audit has recorded that, and it could not: {}",
                status.message()
            ))
        })
    }

    /// Records what is about to be done outside the log.
    pub(crate) async fn note_first(&self, note: Note) -> Result<(), Status> {
        self.propose(AccessCommand::Note(note).into(), String::new()).await.map(drop)
    }

    /// Records something that this node has done outside the log. The record follows as soon as the log takes it.
    pub(crate) fn note_done(&self, thing: Thing) {
        if let Some(core) = self.membership.core() {
            let note =
                Note { tenant: TenantId::CLUSTER, verdict: Verdict::Done, things: vec![thing] };
            tokio::spawn(crate::access::notes::record(self.origin(&core), note, core));
        }
    }
}

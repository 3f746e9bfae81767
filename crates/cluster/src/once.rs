//! Exactly once (R9): applies a new command, and answers a repeated one with its stored reply.

use tandem_routing::{
    command::{Command as QueueCommand, Enqueue},
    table::Row,
    time::Millis,
};

use crate::{
    command::{
        Command, EncodedOutcomes, Envelope, Outcome, Rejection, decode_outcome, encode_outcome,
    },
    history::HistoryCommand,
    ids::{Epoch, NodeId},
    limits::{
        IDEMPOTENCY_KEYS_MAX, IDEMPOTENCY_KEYS_PER_TENANT_MAX, IDEMPOTENCY_MS, REPLY_ROW_BYTES,
        WINDOW_MAX,
    },
    machine::Machine,
    node::{IdempotencyRow, NodeState, ReplyRow, Window},
};

/// What is to be done with a command.
pub(crate) enum Admission {
    /// It is carried out.
    New,
    /// Its number was carried out: the same reply again.
    Known(Outcome),
    /// Its key decides; the outcome is remembered under its number too, which may come again when the
    /// key is forgotten.
    Settled(Outcome),
    /// It is refused and leaves no trace.
    Refused(Rejection),
}

impl Machine {
    /// R9: a command applies once per (node, epoch, sequence), and only in its node's current epoch.
    pub(crate) fn admit(&self, envelope: &Envelope) -> Admission {
        let &Envelope { node, epoch, sequence, .. } = envelope;
        if before_a_life(&envelope.command) && epoch == Epoch(0) {
            return Admission::New;
        }
        if self.ends_outage(envelope) {
            return Admission::New;
        }
        let Some(row) = self.nodes.get(&node) else {
            return Admission::Refused(Rejection::NodeMustBeMember(node));
        };
        if row.epoch != epoch || row.state != NodeState::Up {
            let current = row.epoch;
            return Admission::Refused(Rejection::Fenced { node, epoch, current });
        }
        let ack_below = self.windows.get(&node).map_or(1, |window| window.ack_below);
        if sequence < ack_below {
            return Admission::Refused(Rejection::TooOld { sequence, ack_below });
        }
        if let Some(outcome) = self.reply((node, epoch, sequence)) {
            return Admission::Known(known(outcome));
        }
        if sequence >= envelope.ack_below.max(ack_below).saturating_add(WINDOW_MAX) {
            return Admission::Refused(Rejection::WindowExceeded { sequence, ack_below });
        }
        self.admit_key(envelope)
    }

    /// What became of a command, as far as that is remembered.
    fn reply(&self, (node, epoch, sequence): (NodeId, Epoch, u64)) -> Option<&[u8]> {
        let of_it = |row: &&ReplyRow| row.node == node && row.epoch == epoch;
        // Rows have no number in common: the first that ends there or later has it, or none.
        let kept = self.replies.iter_from(&(node, epoch, sequence)).next().filter(of_it);
        let kept = kept.and_then(|row| row.outcome(sequence));
        let of_entry =
            || self.replied.iter().rev().filter(of_it).find_map(|row| row.outcome(sequence));
        kept.or_else(of_entry)
    }

    /// The same key applies once while it is remembered, and stands for one command.
    fn admit_key(&self, envelope: &Envelope) -> Admission {
        let Some(key) = &envelope.idempotency else { return Admission::New };
        // The first try may have come before a lift.
        let is_repeat = |row: &IdempotencyRow| {
            row.fingerprint == self.fingerprint_of(&envelope.command)
                || row.fingerprint == envelope.command.fingerprint()
        };
        match self.idempotency.get(key) {
            Some(row) if is_repeat(row) => Admission::Settled(known(&row.outcome)),
            Some(_) => Admission::Settled(Err(Rejection::IdempotencyKeyMustFit)),
            None if self.idempotency.len() >= IDEMPOTENCY_KEYS_MAX => {
                let (what, limit) = ("remembered idempotency keys", IDEMPOTENCY_KEYS_MAX as u64);
                Admission::Settled(Err(Rejection::LimitReached { what: what.into(), limit }))
            }
            None if self.has_used_its_keys(&envelope.command) => {
                let what = "remembered idempotency keys of this tenant".into();
                let limit = IDEMPOTENCY_KEYS_PER_TENANT_MAX as u64;
                Admission::Settled(Err(Rejection::LimitReached { what, limit }))
            }
            None => Admission::New,
        }
    }

    fn fingerprint_of(&self, command: &Command) -> u128 {
        as_asked(command).as_ref().unwrap_or(command).fingerprint()
    }

    /// One tenant must not use up the keys of all.
    fn has_used_its_keys(&self, command: &Command) -> bool {
        let Command::Attributed(attributed) = command else { return false };
        let used = attributed
            .origin
            .author
            .limit()
            .and_then(|tenant| self.index.keys_by_tenant.get(&tenant));
        used.is_some_and(|used| *used >= IDEMPOTENCY_KEYS_PER_TENANT_MAX)
    }

    /// Keeps the outcome of a command that was carried out under its idempotency key.
    pub(crate) fn remember_key(&mut self, envelope: &Envelope, outcome: &Outcome) {
        let Some(key) = &envelope.idempotency else { return };
        if envelope.epoch == Epoch(0) {
            return;
        }
        let row = IdempotencyRow {
            key: key.clone(),
            fingerprint: self.fingerprint_of(&envelope.command),
            outcome: encode_outcome(outcome),
            expires: self.queue.now() + Millis(IDEMPOTENCY_MS),
        };
        self.index.add_idempotency(&row);
        self.idempotency.insert(row);
    }

    /// Keeps the outcome, as it was sent, for retries, and forgets those that the proposer has.
    pub(crate) fn remember(&mut self, envelope: &Envelope, outcome: &[u8]) {
        let &Envelope { node, epoch, sequence, ack_below, .. } = envelope;
        if epoch == Epoch(0) {
            return;
        }
        // The command may have ended the very epoch that proposed it.
        let live = self.nodes.get(&node).is_some_and(|row| row.epoch == epoch);
        if !live {
            return;
        }
        let goes_on = |row: &&mut ReplyRow| {
            let is_next = row.node == node && row.epoch == epoch && row.last + 1 == sequence;
            is_next && row.outcomes.bytes() < REPLY_ROW_BYTES
        };
        match self.replied.iter_mut().rev().find(goes_on) {
            Some(row) => {
                row.last = sequence;
                row.outcomes.push_encoded(outcome);
            }
            None => {
                let mut outcomes = EncodedOutcomes::default();
                outcomes.push_encoded(outcome);
                self.replied.push(ReplyRow { node, epoch, last: sequence, outcomes });
            }
        }
        let before = self.windows.get(&node).map_or(1, |window| window.ack_below);
        if ack_below > before {
            self.windows.insert(Window { node, epoch, ack_below });
            let forgotten: Vec<_> = self
                .replies
                .iter_from(&(node, epoch, 0))
                .take_while(|row| row.node == node && row.epoch == epoch)
                .take_while(|row| row.last < ack_below)
                .map(Row::key)
                .collect();
            for key in forgotten {
                self.replies.remove(&key);
            }
        }
    }

    /// Ends an entry: what became of its commands is in the rows.
    pub(crate) fn keep_replies(&mut self) {
        for row in std::mem::take(&mut self.replied) {
            // A later command of the entry may have ended the epoch.
            if self.nodes.get(&row.node).is_some_and(|node| node.epoch == row.epoch) {
                self.replies.insert(row);
            }
        }
        self.replies.commit();
    }

    /// The lowest sequence whose reply a node may still ask for.
    pub(crate) fn first_unacknowledged(&self, node: NodeId) -> u64 {
        self.windows.get(&node).map_or(1, |window| window.ack_below)
    }

    /// Forgets everything that was remembered for a node's earlier epoch.
    pub(crate) fn reset_window(&mut self, node: NodeId, epoch: Epoch) {
        let old: Vec<_> = self
            .replies
            .iter_from(&(node, Epoch(0), 0))
            .take_while(|row| row.node == node)
            .map(Row::key)
            .collect();
        for key in old {
            self.replies.remove(&key);
        }
        self.windows.insert(Window { node, epoch, ack_below: 1 });
    }

    pub(crate) fn remove_idempotency(&mut self, key: &String) {
        if let Some(row) = self.idempotency.remove(key) {
            self.index.remove_idempotency(row);
        }
    }
}

/// A command without what its node has filled in, which differs when the request is repeated later or elsewhere.
/// `None` for a command in which nothing is filled in.
fn as_asked(command: &Command) -> Option<Command> {
    match command {
        Command::Attributed(attributed) => as_asked(&attributed.command),
        Command::Queue(QueueCommand::EnqueueWritten { enqueue, channel }) => {
            let enqueue = Enqueue { ingress: enqueue.called.clone(), ..enqueue.clone() };
            Some(Command::Queue(QueueCommand::EnqueueWritten { enqueue, channel: *channel }))
        }
        Command::History(history) => match &**history {
            HistoryCommand::SetOutcome { outcome, .. }
            | HistoryCommand::GiveOutcome { outcome, .. } => {
                Some(HistoryCommand::SetOutcome { outcome: outcome.clone(), ended: None }.into())
            }
            HistoryCommand::EraseCaller { tenant, spellings } => {
                let spellings = spellings.iter().take(1).cloned().collect();
                Some(HistoryCommand::EraseCaller { tenant: *tenant, spellings }.into())
            }
            _ => None,
        },
        _ => None,
    }
}

/// Commands that a node proposes before it has an epoch. Each is harmless to repeat.
fn before_a_life(command: &Command) -> bool {
    matches!(command, Command::Initialise { .. } | Command::AdmitNode(_))
        || command.registration().is_some()
}

fn known(outcome: &[u8]) -> Outcome {
    // Written by this machine; a row that does not decode was refused at load.
    decode_outcome(outcome).unwrap_or(Err(Rejection::Malformed("a stored reply".into())))
}

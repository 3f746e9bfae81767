//! Records of the audit that no change brings with it: refusals, and what a node does outside the log.
//!
//! Anybody can be refused as often as they like, so refusals are summed up, and cost the log a few records a minute.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use parking_lot::Mutex;
use tandem_cluster::{
    access::{AccessCommand, Attributed, Author, Origin, UserKey},
    audit::{Note, Thing, Verdict},
    command::Command,
};
use tokio::sync::Notify;
use tonic::Code;

use super::{Caller, random_text};
use crate::{
    cluster::consensus::{Core, Then},
    metrics::API_REFUSED,
};

/// Different refusals that one node records in a minute.
/// At the limit: the others are counted together, by their reason and, for as many again, by their author.
const KINDS_MAX: usize = 16;
/// After a quiet time, refusals gather for so long.
const FIRST_AFTER: Duration = Duration::from_secs(2);
const THEN_EVERY: Duration = Duration::from_secs(60);
/// A record is tried for less long than the log remembers its idempotency key.
const TRIED_FOR: Duration = Duration::from_secs(300);
const TRY_WITHIN: Duration = Duration::from_secs(5);
const TRY_PAUSE: Duration = Duration::from_millis(200);

/// Why a call was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refused {
    NoCredential,
    UnknownToken,
    WrongSignIn,
    NoRole,
    OtherTenant,
    OtherTeam,
    NoRight,
    TooOften,
}

impl Refused {
    pub(crate) const ALL: [Self; 8] = [
        Self::NoCredential,
        Self::UnknownToken,
        Self::WrongSignIn,
        Self::NoRole,
        Self::OtherTenant,
        Self::OtherTeam,
        Self::NoRight,
        Self::TooOften,
    ];

    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::NoCredential => "no-credential",
            Self::UnknownToken => "unknown-token",
            Self::WrongSignIn => "wrong-sign-in",
            Self::NoRole => "no-role",
            Self::OtherTenant => "other-tenant",
            Self::OtherTeam => "other-team",
            Self::NoRight => "no-right",
            Self::TooOften => "too-often",
        }
    }

    pub(crate) const fn code(self) -> Code {
        match self {
            Self::NoCredential | Self::UnknownToken | Self::WrongSignIn => Code::Unauthenticated,
            Self::NoRole | Self::OtherTenant | Self::OtherTeam | Self::NoRight => {
                Code::PermissionDenied
            }
            Self::TooOften => Code::ResourceExhausted,
        }
    }
}

/// Refusals that are equal in this are summed up.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Refusal {
    pub(crate) author: Author,
    /// `None` stands for several.
    pub(crate) source: Option<IpAddr>,
    pub(crate) call: &'static str,
    pub(crate) why: Refused,
    /// The user as whom somebody tried to sign in. Only names of users are kept: people type passwords there by mistake.
    pub(crate) user: Option<UserKey>,
}

/// The refusals that are not recorded yet.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    counts: Mutex<BTreeMap<Refusal, u64>>,
    counted: Notify,
}

impl Refusals {
    pub(crate) fn count(&self, mut refusal: Refusal) {
        API_REFUSED.count(&[refusal.why.label()]);
        let mut counts = self.counts.lock();
        if counts.len() >= KINDS_MAX && !counts.contains_key(&refusal) {
            // Who has a credential keeps their name for longer than strangers keep their address.
            let author =
                if counts.len() < 2 * KINDS_MAX { refusal.author } else { Caller::nobody().author };
            refusal =
                Refusal { author, source: None, call: "several", user: None, why: refusal.why };
        }
        *counts.entry(refusal).or_default() += 1;
        self.counted.notify_one();
    }

    /// Records them from time to time.
    pub(crate) async fn keep(&self, core: Arc<Core>) {
        loop {
            self.counted.notified().await;
            tokio::time::sleep(FIRST_AFTER).await;
            let counts = std::mem::take(&mut *self.counts.lock());
            if counts.is_empty() {
                continue;
            }
            let records =
                counts.into_iter().map(|(Refusal { author, source, call, why, user }, count)| {
                    let tenant = user.as_ref().map_or(author.tenant, |(tenant, _)| *tenant);
                    let things =
                        user.iter().map(|(_, name)| Thing::named("user", name, [])).collect();
                    let verdict = Verdict::Refused { why: why.label().to_owned(), count };
                    let source = source.map_or("several".to_owned(), |source| source.to_string());
                    let origin = Origin { author, call: call.to_owned(), source, utc: core.utc() };
                    record(origin, Note { tenant, verdict, things }, Arc::clone(&core))
                });
            join_all(records).await;
            tokio::time::sleep(THEN_EVERY - FIRST_AFTER).await;
        }
    }
}

/// Brings a record into the audit once, also across an election.
pub(crate) async fn record(origin: Origin, note: Note, core: Arc<Core>) {
    let call = origin.call.clone();
    let command = AccessCommand::Note(note).into();
    let command = Command::Attributed(Box::new(Attributed { origin, command }));
    let (key, began) = (random_text(), Instant::now());
    loop {
        match core.decide(command.clone(), Some(key.clone()), TRY_WITHIN, Then::Forget).await {
            Ok(Ok(_)) => return,

            Ok(Err(error)) => return tracing::warn!(call, %error, "the audit lacks a record"),
            Err(error) if began.elapsed() > TRIED_FOR => {
                return tracing::warn!(call, %error, "the audit may lack a record");
            }
            Err(_) => tokio::time::sleep(TRY_PAUSE).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: refusals from any number of addresses make a bounded number of records, and none goes uncounted.
    #[test]
    fn strangers_cannot_fill_the_log() {
        let refusals = Refusals::default();
        for source in 0..10_000_u32 {
            refusals.count(Refusal {
                author: Caller::nobody().author,
                source: Some(IpAddr::V4(source.into())),
                call: "Sessions.SignIn",
                why: Refused::ALL[source as usize % Refused::ALL.len()],
                user: None,
            });
        }
        let counts = refusals.counts.lock();
        assert_eq!(counts.len(), KINDS_MAX + Refused::ALL.len());
        assert_eq!(counts.values().sum::<u64>(), 10_000);
    }
}

//! Saved reports, and the server that mails them (`docs/operating/saved-reports.md`).
//!
//! The leader sends a report that is due, and then notes that here. A leader that is lost in between leaves it due, so the
//! next one sends it again, under the same id.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tandem_routing::{
    command::Rejection as Rule,
    name::Name,
    table::{Row, Table},
    time::UtcMillis,
    versions::SAFE_DEFAULTS_SINCE,
};

use crate::{
    access::{AccessRejection, Author, Purview, SecretKind},
    command::{Outcome, Rejection, Reply},
    ids::TenantId,
    limits::{SAVED_REPORTS_MAX, SAVED_REPORTS_PER_TENANT_MAX},
    machine::Machine,
    rejection::room,
    rows::rows,
    seal::Sealed,
    secrets,
};

/// The time that a report covers, seen from when it is due. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Period {
    Yesterday,
    LastWeek,
    LastMonth,
    Today,
    ThisWeek,
    ThisMonth,
}

impl Period {
    pub const ALL: [Self; 6] = [
        Self::Yesterday,
        Self::LastWeek,
        Self::LastMonth,
        Self::Today,
        Self::ThisWeek,
        Self::ThisMonth,
    ];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Yesterday => "yesterday",
            Self::LastWeek => "last-week",
            Self::LastMonth => "last-month",
            Self::Today => "today",
            Self::ThisWeek => "this-week",
            Self::ThisMonth => "this-month",
        }
    }
}

/// When a report is sent. Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timing {
    Never,
    /// At this time of the day. Last week's report goes on Mondays, last month's on the first, and all others daily.
    At {
        minute: u16,
    },
    /// Whenever this calendar opens.
    Calendar(Name),
}

/// What a report shows, in the words of the API's `ReportRequest`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportView {
    pub subject: String,
    pub only: Option<Name>,
    pub team: Option<Name>,
    pub by: String,
    pub time_zone: String,
}

/// What somebody says of a saved report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportSpec {
    pub tenant: TenantId,
    pub name: Name,
    pub title: String,
    pub view: ReportView,
    pub period: Period,
    pub timing: Timing,
    pub mail_to: Vec<String>,
    pub webhook: Option<Name>,
    pub author: Author,
    /// The author's. The report holds only what they may see.
    pub purview: Option<Purview>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedReport {
    pub spec: ReportSpec,
    /// Nothing is left to send that was due up to this time.
    pub done_until: UtcMillis,
    /// When the last report that somebody has taken was due.
    pub last_sent: Option<UtcMillis>,
    /// What went wrong at the last try.
    pub failure: Option<String>,
}

/// How a try to send a report has ended. Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Sending {
    /// Somebody has it, and nobody is left to try.
    Sent,
    /// It stays due.
    Postponed,
    GivenUp,
}

/// Appended to, never reordered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MailSecurity {
    StartTls,
    Tls,
    None,
}

impl MailSecurity {
    pub const ALL: [Self; 3] = [Self::StartTls, Self::Tls, Self::None];

    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::StartTls => "starttls",
            Self::Tls => "tls",
            Self::None => "none",
        }
    }
}

/// The SMTP server that takes the mail of all tenants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MailServer {
    pub host: String,
    pub port: u16,
    pub security: MailSecurity,
    /// Empty for a server that asks for no sign-in.
    pub user: String,
    pub password: Option<Sealed>,
    pub from: String,
    /// The domains to which mail may go, or [`ANY_DOMAIN`]. [`Machine::mail_server_in_force`] says what none means.
    pub domains: BTreeSet<String>,
}

/// Among a mail server's domains, it allows all.
pub const ANY_DOMAIN: &str = "*";

/// The domain of `sue@example.net` or of `Sue <sue@example.net>`.
fn domain_of(mailbox: &str) -> String {
    let domain = mailbox.rsplit_once('@').map_or(mailbox, |(_, domain)| domain);
    domain.trim_end_matches(['>', ' ']).to_lowercase()
}

impl MailServer {
    #[must_use]
    pub fn password_context() -> Vec<u8> {
        SecretKind::MailServer.context(TenantId::CLUSTER, "")
    }
}

/// Appended to, never reordered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SavedReportCommand {
    /// `now` is the proposer's clock. A new report, or one with another timing, is first due after that.
    Put {
        spec: ReportSpec,
        now: UtcMillis,
    },
    Remove {
        tenant: TenantId,
        name: Name,
    },
    /// The leader has tried to send the report that was due at this time.
    NoteSending {
        tenant: TenantId,
        name: Name,
        due: UtcMillis,
        sending: Sending,
        failure: Option<String>,
    },
    /// Without a password, the same user at the same host keeps theirs. Without domains, the written ones stay.
    SetMailServer(Option<MailServer>),
}

rows! {
    SavedReport by (TenantId, Name):
        |row| (row.spec.tenant, (row.spec.tenant, row.spec.name.clone())), |(_, name)| name.as_str().bytes();
    MailServer by (): |_row| (TenantId::CLUSTER, ()), |()| [0_u8; 0];
}

impl Machine {
    #[must_use]
    pub fn saved_reports(&self) -> &Table<SavedReport> {
        &self.saved_reports
    }

    pub fn saved_reports_of(&self, tenant: TenantId) -> impl Iterator<Item = &SavedReport> {
        let from = self.saved_reports.iter_from(&(tenant, Name::before_all()));
        from.take_while(move |row| row.spec.tenant == tenant)
    }

    #[must_use]
    pub fn mail_server(&self) -> Option<&MailServer> {
        self.mail_server.get(&())
    }

    pub(crate) fn mail_server_table(&self) -> &Table<MailServer> {
        &self.mail_server
    }

    pub(crate) fn reseal_mail_server(&mut self, new: &BTreeMap<[u8; 24], &Sealed>) {
        secrets::replace(&mut self.mail_server, new);
    }

    /// The mail server with the domains that hold: the sender's, unless some are written. Before the safe defaults it
    /// may have none, which means all.
    #[must_use]
    pub fn mail_server_in_force(&self) -> Option<MailServer> {
        let mut server = self.mail_server()?.clone();
        if server.domains.is_empty() && self.header().machine_version >= SAFE_DEFAULTS_SINCE {
            server.domains.insert(domain_of(&server.from));
        }
        Some(server)
    }

    /// Lets the reports that are saved go on reaching their readers, when the sender's domain becomes the default.
    pub(crate) fn keep_mail_domains(&mut self) {
        let Some(server) = self.mail_server().filter(|server| server.domains.is_empty()) else {
            return;
        };
        let readers = self.saved_reports.iter().flat_map(|row| &row.spec.mail_to);
        let domains: BTreeSet<String> =
            readers.chain([&server.from]).map(|mailbox| domain_of(mailbox)).collect();
        if domains.len() > 1 {
            let kept = MailServer { domains, ..server.clone() };
            self.mail_server.insert(kept);
        }
    }

    pub(crate) fn saved_report_command(&mut self, command: &SavedReportCommand) -> Outcome {
        match command.clone() {
            SavedReportCommand::Put { spec, now } => self.put_saved_report(spec, now)?,
            SavedReportCommand::Remove { tenant, name } => {
                let key = (tenant, name.clone());
                self.saved_reports.remove(&key).ok_or(Rejection::SavedReportMustExist(name))?;
            }
            SavedReportCommand::NoteSending { tenant, name, due, sending, failure } => {
                // A former leader's note may come late.
                let key = (tenant, name);
                if self.saved_reports.get(&key).is_some_and(|row| row.done_until < due) {
                    self.saved_reports.update(&key, |row| {
                        row.failure = failure;
                        match sending {
                            Sending::Sent => (row.done_until, row.last_sent) = (due, Some(due)),
                            Sending::GivenUp => row.done_until = due,
                            Sending::Postponed => {}
                        }
                    });
                }
            }
            SavedReportCommand::SetMailServer(None) => _ = self.mail_server.remove(&()),
            SavedReportCommand::SetMailServer(Some(mut server)) => {
                // A secret must never go to another host than the one that it was given for.
                let same = self
                    .mail_server()
                    .filter(|old| (&old.host, &old.user) == (&server.host, &server.user));
                server.password = server.password.or_else(|| same?.password.clone());
                if server.domains.is_empty()
                    && self.header().machine_version >= SAFE_DEFAULTS_SINCE
                    && let Some(old) = self.mail_server()
                {
                    server.domains.clone_from(&old.domains);
                }
                self.mail_server.insert(server);
            }
        }
        Ok(Reply::Done)
    }

    fn put_saved_report(&mut self, spec: ReportSpec, now: UtcMillis) -> Result<(), Rejection> {
        let tenant = spec.tenant;
        if !self.has_tenant(tenant) {
            return Err(AccessRejection::TenantMustExist.into());
        }
        if let Timing::Calendar(calendar) = &spec.timing
            && self.queue.calendar_named(tenant, calendar).is_none()
        {
            return Err(Rejection::Queue(Rule::CalendarMustExist(calendar.clone())));
        }
        let before = self.saved_reports.get(&(tenant, spec.name.clone()));
        if before.is_none() {
            room("saved reports", self.saved_reports.len(), SAVED_REPORTS_MAX)?;
            let own = self.saved_reports_of(tenant).count();
            room("saved reports of this tenant", own, SAVED_REPORTS_PER_TENANT_MAX)?;
        }
        let is_timed_alike = |row: &&SavedReport| {
            (&row.spec.timing, row.spec.period, &row.spec.view.time_zone)
                == (&spec.timing, spec.period, &spec.view.time_zone)
        };
        let done_until = before.filter(is_timed_alike).map_or(now, |row| row.done_until);
        let last_sent = before.and_then(|row| row.last_sent);
        self.saved_reports.insert(SavedReport { spec, done_until, last_sent, failure: None });
        Ok(())
    }

    /// Makes each report of this state, a backup, what it is in a later state, so that nobody who was taken off it gets it.
    pub(crate) fn follow_later_reports(&mut self, later: &Self) {
        for key in self.saved_reports.iter().map(Row::key).collect::<Vec<_>>() {
            match later.saved_reports.get(&key) {
                Some(row) => self.saved_reports.insert(row.clone()),
                None => _ = self.saved_reports.remove(&key),
            }
        }
    }

    pub(crate) fn forget_saved_reports_without_tenant(&mut self) {
        let gone = self.saved_reports.iter().filter(|row| !self.has_tenant(row.spec.tenant));
        for key in gone.map(Row::key).collect::<Vec<_>>() {
            self.saved_reports.remove(&key);
        }
    }
}

//! Every setting of tenants, sites, calendars, queues, numbers, agents, trunks, phones, flows, teams, campaigns and forms, defined once.
//!
//! A definition is a constant in [`queue`], [`agent`], [`number`], [`trunk`], [`phone`] or [`center`]. The keys of files, the API, the
//! options of the command line, the columns of spreadsheets, `docs/settings.md`, range checks and differences follow
//! from it (`docs/adr/0025-one-definition-per-setting.md`).
//!
//! **To add a setting,** write its definition with `.since` and a constant of [`crate::versions`], and run
//! `UPDATE=1 cargo test -p tandem-documents reference`. It is an *extra*: the state keeps it by its key in a row of
//! [`Extras`], so no row, command or message changes. A rule reads it with
//! [`State::extra`](crate::state::State::extra).

/// Makes a constant of each definition, with its comment as help text, and a list of them all.
macro_rules! settings {
    ($all:ident: $($(#[doc = $help:literal])+ $name:ident = $definition:expr;)+) => {
        $($(#[doc = $help])+ pub const $name: Setting = $definition.help(concat!($($help),+));)+
        pub const $all: &[Setting] = &[$($name),+];
    };
}

pub mod agent;
pub mod campaign;
pub mod center;
pub mod flow;
pub mod form;
pub mod number;
pub mod phone;
pub mod queue;
pub mod team;
pub mod trunk;

mod change;
mod changed_defaults;
mod current;
mod definition;
mod emergency;
mod entry;
mod fault;
mod field;
mod inherited;
mod origins;
mod outgoing;
mod read;
mod recording;
mod syntax;
#[cfg(test)]
mod tests;
mod value;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

pub use self::{
    change::{Change, Edit, IfMissing, SettingsSpec, add, edit},
    current::Spelling,
    definition::{Need, Opt, Options, Order, Preset, Setting, Shape, unmet_choice},
    emergency::{EmergencyRoute, Regions},
    entry::{
        AgentEntry, CalendarEntry, CampaignEntry, Entry, FlowEntry, FormEntry, NumberEntry,
        PhoneEntry, QueueEntry, SiteEntry, TeamEntry, TenantEntry, TrunkEntry, normal,
    },
    fault::Fault,
    origins::{KeyKind, Widget},
    outgoing::{Ban, CallCause, Grant, OutsideCallRequest, OutsideLimits, numbers_reached_by},
    read::Answering,
    recording::{NO_NOTICE, Recorded, RecordingRules},
    syntax::Syntax,
    value::{Value, Values},
};
use crate::{ids::TenantId, name::Name};

/// What has settings. Appended to, never reordered: the position is the encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Tenant,
    Site,
    Calendar,
    Queue,
    Number,
    Agent,
    Trunk,
    Phone,
    Flow,
    Team,
    Campaign,
    Form,
}

impl Kind {
    pub const ALL: [Self; 12] = [
        Self::Tenant,
        Self::Site,
        Self::Calendar,
        Self::Queue,
        Self::Number,
        Self::Agent,
        Self::Trunk,
        Self::Phone,
        Self::Flow,
        Self::Team,
        Self::Campaign,
        Self::Form,
    ];

    /// The machine version that can change its settings one by one.
    #[must_use]
    #[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
    pub const fn since(self) -> u16 {
        match self {
            Self::Tenant
            | Self::Site
            | Self::Calendar
            | Self::Queue
            | Self::Number
            | Self::Agent
            | Self::Trunk
            | Self::Phone
            | Self::Flow
            | Self::Team
            | Self::Campaign
            | Self::Form => crate::versions::FLOOR,
        }
    }

    /// The word for one of them, and the name of its table in files.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Tenant => "tenant",
            Self::Site => "site",
            Self::Calendar => "calendar",
            Self::Queue => "queue",
            Self::Number => "number",
            Self::Agent => "agent",
            Self::Trunk => "trunk",
            Self::Phone => "phone",
            Self::Flow => "flow",
            Self::Team => "team",
            Self::Campaign => "campaign",
            Self::Form => "form",
        }
    }

    /// Its settings. The first one names it.
    #[must_use]
    pub const fn settings(self) -> &'static [Setting] {
        match self {
            Self::Tenant => center::TENANT,
            Self::Site => center::SITE,
            Self::Calendar => center::CALENDAR,
            Self::Queue => queue::QUEUE,
            Self::Number => number::NUMBER,
            Self::Agent => agent::AGENT,
            Self::Trunk => trunk::TRUNK,
            Self::Phone => phone::PHONE,
            Self::Flow => flow::FLOW,
            Self::Team => team::TEAM,
            Self::Campaign => campaign::CAMPAIGN,
            Self::Form => form::FORM,
        }
    }

    /// The key that names one.
    #[must_use]
    pub const fn named_by(self) -> &'static str {
        self.settings()[0].key
    }

    /// Who owns one that this tenant speaks of: sites, tenants and trunks belong to the cluster.
    #[must_use]
    pub const fn owner(self, tenant: TenantId) -> TenantId {
        match self {
            Self::Tenant | Self::Site | Self::Trunk => TenantId::CLUSTER,
            Self::Calendar
            | Self::Queue
            | Self::Number
            | Self::Agent
            | Self::Phone
            | Self::Flow
            | Self::Team
            | Self::Campaign
            | Self::Form => tenant,
        }
    }
}

/// The settings of one thing that have no field in its own row. Only those that differ from their default are kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extras {
    pub owner: TenantId,
    pub kind: Kind,
    pub name: Name,
    /// Shared, because decisions wait while a trial copies the rows.
    pub values: Arc<Values>,
}

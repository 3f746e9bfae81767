//! The changes of release 0.5.0, in the words of `tandem cluster upgrade plan`.

use serde::{Deserialize, Serialize};

/// A default that changes at the raise. Its place in this list is its bit in [`Kept`], so append new ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    PrivateHold,
    NeverRecorded,
    RecordingNotice,
    TellAgents,
    KeptConversations,
    WithheldNumbers,
    ForeignCallbacks,
    CallbacksWithoutCountry,
    FlowTransfers,
    CampaignHours,
    TriesADay,
    NationalCallers,
    Messages,
    CardNumbers,
    Listening,
    OneTenant,
    AllTenants,
    PhonesInClear,
    ServiceLevel,
    MailDomains,
    Metrics,
    Hosts,
    LeadZones,
}

impl Change {
    pub const ALL: [Self; 23] = [
        Self::PrivateHold,
        Self::NeverRecorded,
        Self::RecordingNotice,
        Self::TellAgents,
        Self::KeptConversations,
        Self::WithheldNumbers,
        Self::ForeignCallbacks,
        Self::CallbacksWithoutCountry,
        Self::FlowTransfers,
        Self::CampaignHours,
        Self::TriesADay,
        Self::NationalCallers,
        Self::Messages,
        Self::CardNumbers,
        Self::Listening,
        Self::OneTenant,
        Self::AllTenants,
        Self::PhonesInClear,
        Self::ServiceLevel,
        Self::MailDomains,
        Self::Metrics,
        Self::Hosts,
        Self::LeadZones,
    ];

    /// True when a setting has the old behavior.
    #[must_use]
    pub const fn can_be_kept(self) -> bool {
        matches!(
            self,
            Self::PrivateHold
                | Self::NeverRecorded
                | Self::RecordingNotice
                | Self::TellAgents
                | Self::KeptConversations
                | Self::WithheldNumbers
                | Self::ForeignCallbacks
                | Self::CampaignHours
                | Self::TriesADay
        )
    }

    #[must_use]
    pub const fn name(self) -> &'static str {
        self.words().name
    }

    /// What is different afterwards.
    #[must_use]
    pub const fn effect(self) -> &'static str {
        self.words().effect
    }

    /// What an operator does about it.
    #[must_use]
    pub const fn step(self) -> &'static str {
        self.words().step
    }

    const fn words(self) -> Words {
        match self {
            Self::PrivateHold => Words {
                name: "private-hold",
                effect: "A caller on hold is neither recorded nor overheard.",
                step: "None.",
            },
            Self::NeverRecorded => Words {
                name: "never-recorded",
                effect: "A recording pauses while its caller is in a queue whose `record` is `never`.",
                step: "Where it should go on, run `tandem queue set QUEUE --record continue` afterwards.",
            },
            Self::RecordingNotice => Words {
                name: "recording-notice",
                effect: "Callers hear a built-in notice before they are recorded.",
                step: "For your own words, run `tandem queue set QUEUE --record-notice PROMPT`.",
            },
            Self::TellAgents => Words {
                name: "tell-agents",
                effect: "Agents are told when a supervisor listens.",
                step: "None.",
            },
            Self::KeptConversations => Words {
                name: "kept-conversations",
                effect: "A site that serves when it is cut off keeps its conversations for 15 minutes. If the building dies, its talking callers hear silence for that time.",
                step: "For another time, run `tandem site set SITE --keep-conversations TIME`.",
            },
            Self::WithheldNumbers => Words {
                name: "withheld-numbers",
                effect: "Only a trunk with a written `pass_private` gets withheld numbers.",
                step: "Write it for each carrier that has agreed to keep them private. A [[sip.trunk]] needs it in node.toml, also with --keep.",
            },
            Self::ForeignCallbacks => Words {
                name: "foreign-callbacks",
                effect: "Foreign and premium numbers are not called back. Those callers keep their place in line.",
                step: "To call foreign callers back, run `tandem queue set QUEUE --outside-class foreign`. That also lets the queue's agents call them.",
            },
            Self::CallbacksWithoutCountry => Words {
                name: "callbacks-without-country",
                effect: "A tenant without a country calls back only the numbers that its queue's `outside_numbers` cover.",
                step: "Run `tandem tenant set TENANT --country +CODE`.",
            },
            Self::FlowTransfers => Words {
                name: "flow-transfers",
                effect: "A flow transfers only to the outside numbers that its tenant allows. Otherwise the step takes `otherwise`.",
                step: "Give the tenant its `--country`, or run `tandem tenant set TENANT --outside-number +NUMBER`.",
            },
            Self::CampaignHours => Words {
                name: "campaign-hours",
                effect: "A campaign without hours calls nobody.",
                step: "Run `tandem campaign set CAMPAIGN --hours CALENDAR`.",
            },
            Self::TriesADay => Words {
                name: "tries-a-day",
                effect: "A tenant's campaigns together call one person at most three times in 24 hours.",
                step: "Where the law allows more, run `tandem campaign set CAMPAIGN --day-tries-max N`.",
            },
            Self::NationalCallers => Words {
                name: "national-callers",
                effect: "A caller's national number is read by the tenant's dial region, if trunk, node and site have none. Lists then match it, and records show it with +.",
                step: "Check the programs that compare callers' numbers.",
            },
            Self::Messages => Words {
                name: "messages",
                effect: "No longest wait, closing time or overflow rule ends a voicemail, another task or an e-mail.",
                step: "A program that counts on such a rule must end its tasks and e-mails itself.",
            },
            Self::CardNumbers => Words {
                name: "card-numbers",
                effect: "A number that looks like a payment card's is a wrong input in a flow, is refused in notes, and is dropped from the attributes of programs and widgets.",
                step: "If your customer numbers can look like that, write `takes_card_like = true` into those steps afterwards, or into the field of a script that they fill. A widget must sign a shorter id.",
            },
            Self::Listening => Words {
                name: "listening",
                effect: "Listening to calls needs the right `recordings`.",
                step: "Give that right to those who listen. A token must be created anew.",
            },
            Self::OneTenant => Words {
                name: "one-tenant",
                effect: "Supervisors, viewers and webhooks without a tenant stay in the tenant `default`, also when others are added.",
                step: "Give `--all-tenants` afterwards to those who shall see later tenants.",
            },
            Self::AllTenants => Words {
                name: "all-tenants",
                effect: "These supervisors, viewers and webhooks go on seeing all tenants. New ones need `--all-tenants` for that.",
                step: "Give a `--tenant` to each who should see only one.",
            },
            Self::PhonesInClear => Words {
                name: "phones-in-clear",
                effect: "From a public address, a phone registers without TLS only with `register_in_clear`. These phones get it.",
                step: "Reset it for each phone that has TLS, or whose network is among its site's `own_networks`.",
            },
            Self::ServiceLevel => Words {
                name: "service-level",
                effect: "The service level counts those who gave up late, so these alert rules may see a lower one.",
                step: "Check their thresholds.",
            },
            Self::MailDomains => Words {
                name: "mail-domains",
                effect: "Reports are mailed only to the sender's domain, and to those that saved reports use today.",
                step: "Name further ones by `tandem mail set --domain`.",
            },
            Self::Metrics => Words {
                name: "metrics",
                effect: "`/metrics` answers only its own host, the `[telemetry] networks`, and whoever has the `[telemetry] token`.",
                step: "If Prometheus runs on another host, write one of the two into node.toml on each upgraded host.",
            },
            Self::Hosts => Words {
                name: "hosts",
                effect: "Recordings move beside the data directory, and a sealed backup is made every 24 hours.",
                step: "None, unless you want `[node] recordings_dir` or `[backup] every_hours` otherwise.",
            },
            Self::LeadZones => Words {
                name: "lead-zones",
                effect: "A lead without a time zone is called only while the hours also hold where their numbers are. One whose place shares no hour with the campaign's zones is no longer called.",
                step: "Import the leads who live in other time zones into a new campaign, with the column `zone`.",
            },
        }
    }
}

struct Words {
    name: &'static str,
    effect: &'static str,
    step: &'static str,
}

/// The changes whose old behavior the raise writes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Kept(pub u32);

const _: () = assert!(Change::ALL.len() <= u32::BITS as usize);

impl Kept {
    pub const NONE: Self = Self(0);

    #[must_use]
    pub const fn with(self, change: Change) -> Self {
        Self(self.0 | 1 << change as u32)
    }

    #[must_use]
    pub const fn has(self, change: Change) -> bool {
        self.0 & 1 << change as u32 != 0
    }

    pub fn changes(self) -> impl Iterator<Item = Change> {
        Change::ALL.into_iter().filter(move |change| self.has(*change))
    }
}

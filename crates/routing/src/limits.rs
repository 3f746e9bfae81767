//! Every limit of the routing core, in one place. Relations between them are asserted at compile
//! time. `docs/limits.md` is generated from the comments that say what happens "At the limit".

/// Jump of cluster time in one log entry.
/// At the limit: time advances by this much only.
pub const CLUSTER_TIME_JUMP_MS_MAX: u64 = 3_600_000;

/// Length of a name.
/// At the limit: refused.
pub const NAME_LEN_MAX: usize = 64;
/// Characters of a display name.
pub const DISPLAY_NAME_LEN_MAX: usize = 200;
/// Changes and values in one `set` command, together. An agent with everything has some 1,300.
pub const SETTING_VALUES_MAX: usize = 2_000;
/// Call flows of all tenants. At the limit: a new one is refused.
pub const FLOWS_MAX: usize = 2_000;
/// Teams of one tenant. At the limit: a new one is refused.
pub const TEAMS_PER_TENANT_MAX: usize = 2_000;
/// Teams above a team. At the limit: refused.
pub const TEAM_DEPTH_MAX: usize = 16;
/// Teams that one agent's `supervised_teams` names.
/// At the limit: refused.
pub const SUPERVISED_TEAMS_MAX: usize = 100;
/// Characters of the address that a flow asks.
pub const URL_LEN_MAX: usize = 500;
/// The sites that may show one widget, or the desks of one tenant.
/// At the limit: the setting is refused.
pub const ORIGINS_MAX: usize = 16;

/// Sites.
/// At the limit: refused, also a node at a new site.
///
/// The cost of a decision grows with it.
pub const SITES_MAX: usize = 64;
/// Skills.
/// At the limit: refused; `tandem skill remove` makes room.
pub const SKILLS_MAX: usize = 10_000;
/// Queues of all tenants.
/// At the limit: refused.
pub const QUEUES_MAX: usize = 10_000;
/// Agents of all tenants.
/// At the limit: refused.
pub const AGENTS_MAX: usize = 200_000;
/// Phones of all tenants, besides the agents' own.
/// At the limit: refused.
pub const PHONES_MAX: usize = 200_000;
/// Trunks in the cluster's configuration.
/// At the limit: refused.
pub const TRUNKS_MAX: usize = 256;
/// Hosts of one trunk.
pub const TRUNK_HOSTS_MAX: usize = 8;
/// Further networks from which one trunk's calls come.
pub const TRUNK_NETWORKS_MAX: usize = 64;
/// The shortest time between two health checks of a trunk.
pub const TRUNK_CHECK_MS_MIN: u64 = 200;
/// Digits of an agent's number, or of a prefix (E.164).
pub const DIGITS_MAX: usize = 15;
/// Prefixes to which one queue's callers may be transferred.
pub const OUTSIDE_NUMBERS_MAX: usize = 100;
/// Called numbers of all tenants.
/// At the limit: refused.
pub const NUMBERS_MAX: usize = 100_000;
/// Tenants.
/// At the limit: refused.
pub const TENANTS_MAX: usize = 1_000;
/// Calendars of all tenants.
/// At the limit: refused.
pub const CALENDARS_MAX: usize = 500;
/// Opening periods computed ahead for one calendar.
/// At the limit: the leader extends the calendar sooner.
///
/// Enough for two a day for more than a year.
pub const CALENDAR_SPANS_MAX: usize = 1_000;
/// Text of a calendar.
/// At the limit: refused.
pub const CALENDAR_SOURCE_LEN_MAX: usize = 16_384;
/// Callers in the lists of all tenants.
/// At the limit: refused.
pub const LISTED_CALLERS_MAX: usize = 200_000;
/// Callers in all lists, up to which `callers add opted-out` takes further ones.
/// At the limit: a lead still enters the list, any other person is noted on disk, and a prefix is refused.
pub const LISTED_WITH_OPT_OUTS_MAX: usize = 2 * LISTED_CALLERS_MAX;
/// Callers in one change of a list.
/// At the limit: refused; `tandem callers` splits longer changes.
pub const LIST_CHANGES_MAX: usize = 1_000;
/// Caller lists of one called number.
/// At the limit: refused.
pub const LISTS_PER_NUMBER_MAX: usize = 8;
/// Live contacts.
/// At the limit: callers get 503.
pub const CONTACTS_MAX: usize = 1_000_000;

/// Skills of one agent.
/// At the limit: refused.
pub const SKILLS_PER_AGENT_MAX: usize = 100;
/// Concurrent chats, e-mails or tasks of one agent.
/// At the limit: refused.
pub const CAPACITY_MAX: u8 = 10;
/// Queues of one agent.
/// At the limit: refused.
pub const QUEUES_PER_AGENT_MAX: usize = 100;
/// Classes: distinct pairs of queue and requirement in use.
/// At the limit: a caller who needs another gets 503.
pub const CLASSES_MAX: usize = 20_000;
/// Classes in one queue.
/// At the limit: callers who need another get 503, changes are refused, timed rules wait.
///
/// An agent who becomes ready looks at the first contact of each class.
pub const CLASSES_PER_QUEUE_MAX: usize = 1_000;
/// Classes without contacts that a node keeps prepared. Decides nothing.
pub const IDLE_CLASSES_KEPT: usize = 1_024;

/// Terms of a requirement.
/// At the limit: refused.
pub const REQUIREMENT_TERMS_MAX: usize = 32;
/// Nesting of a requirement.
/// At the limit: refused.
pub const REQUIREMENT_DEPTH_MAX: usize = 8;

/// Agents who ring at once with `ring-all`.
/// At the limit: others ring if none of these answers.
pub const RING_ALL_MAX: usize = 16;

/// Requirement steps of one queue.
/// At the limit: refused.
pub const STEPS_MAX: usize = 10;
/// Reserve levels of one queue.
/// At the limit: refused.
pub const RESERVE_LEVELS_MAX: usize = 5;
/// Failed offers remembered for one contact.
/// At the limit: the oldest is dropped.
pub const FAILED_OFFERS_KEPT: usize = 8;
/// Length of an interval of the statistics: a quarter of an hour.
pub const INTERVAL_MS: u64 = 900_000;
/// By how much an interval may seem to begin before its quarter of an hour: clocks are corrected all the time.
pub const INTERVAL_OFF_MS: u64 = 60_000;
/// Age of statistics.
/// At the limit: older intervals are dropped.
pub const INTERVALS_KEPT_MS: u64 = 172_800_000;
/// Statistics intervals of all agents.
/// At the limit: the oldest are dropped.
pub const AGENT_INTERVALS_MAX: usize = 500_000;
/// Statistics intervals of all queues.
/// At the limit: the oldest are dropped.
pub const QUEUE_INTERVALS_MAX: usize = 500_000;
/// A caller who hangs up within this time counts as a short abandon too.
pub const SHORT_ABANDON_MS: u64 = 5_000;
/// Expected waits are made from what was counted in so long a time.
pub const EXPECTED_FROM_MS: u64 = 3_600_000;
/// How long an agent takes for a contact, as long as nothing was counted.
pub const EXPECTED_HANDLE_MS: u64 = 180_000;
/// The highest place in line that is announced.
pub const PLACE_TOLD_MAX: u32 = 999;
/// Rules that lead to a queue, and lines that share its agents, that one announcement looks at.
pub const OUTLOOK_QUEUES_MAX: usize = 256;
/// Flows of a tenant and their numbers that one announcement looks at. At the limit: no place is announced while priorities exist.
pub const OUTLOOK_FLOWS_MAX: usize = 1_024;
/// Rebalance plans kept.
/// At the limit: the oldest is dropped.
pub const PLANS_KEPT: usize = 100;
/// Steps of a rebalance plan.
/// At the limit: refused.
pub const PLAN_STEPS_MAX: u8 = 20;
/// Agents in a rebalance plan.
/// At the limit: refused.
pub const PLAN_AGENTS_MAX: usize = 1_000;
/// Additional queues in which a contact waits.
/// At the limit: refused.
pub const ALSO_MAX: usize = 3;
/// Calls to a caller who asked to be called back, at most.
pub const CALLBACK_TRIES_MAX: u8 = 20;
/// The longest time that a caller's phone may ring for a callback.
pub const CALLBACK_RING_MS_MAX: u64 = 120_000;
/// The longest time for which a callback may be promised: a week.
pub const CALLBACK_WITHIN_MS_MAX: u64 = 7 * RULE_AFTER_MS_MAX;
/// Digits of a number that callers can be called back at, at least: no emergency service is called because
/// somebody set it as their number.
pub const CALLBACK_DIGITS_MIN: usize = 4;
/// The most digits of a number that is called back (E.164).
pub const CALLBACK_DIGITS_MAX: usize = 15;
/// Overflow rules of one queue.
/// At the limit: refused.
pub const OVERFLOWS_MAX: usize = 8;
/// Queues that one contact may leave.
/// At the limit: it stays where it is.
pub const VISITED_MAX: usize = 8;
/// Attributes of one agent.
/// At the limit: refused.
pub const ATTRIBUTES_PER_AGENT_MAX: usize = 20;
/// Conversations remembered for returning callers.
/// At the limit: new ones are not remembered.
pub const LAST_AGENTS_MAX: usize = 200_000;
/// Delay of a timed rule, from the contact's arrival.
/// At the limit: refused.
pub const RULE_AFTER_MS_MAX: u64 = 86_400_000;

/// Waiting contacts that a queue may be configured to hold.
pub const QUEUE_LENGTH_MAX: u32 = 100_000;
/// Highest proficiency; the lowest is 1.
pub const LEVEL_MAX: u8 = 10;
/// Highest contact priority; the lowest is 0.
pub const PRIORITY_MAX: u8 = 10;
/// Highest queue weight; 0 is neutral.
pub const QUEUE_WEIGHT_MAX: u8 = 100;
/// Highest level of a tier; the lowest is 1.
pub const TIER_LEVEL_MAX: u8 = 100;
/// Highest position in a tier; the lowest is 1.
pub const TIER_POSITION_MAX: u16 = 10_000;
/// Highest hysteresis between sites that are balanced.
pub const HYSTERESIS_PERCENT_MAX: u16 = 1_000;
/// Highest site weight; 0 takes no contact.
pub const SITE_WEIGHT_MAX: u16 = 100;

/// One step of contact priority counts as this much earlier arrival: within an hour the more
/// important contact always goes first, and nobody starves behind them for longer.
pub const PRIORITY_STEP_MS: u64 = 3_600_000;
/// One step of queue weight counts as this much earlier arrival.
pub const QUEUE_WEIGHT_STEP_MS: u64 = 10_000;

/// Steps of bulk work (moves, matches, expiries) in one log entry.
/// At the limit: the next entry continues.
pub const APPLY_WORK_MAX: usize = 256;

/// Time that an offer may outlast its ringing time.
/// At the limit: the log ends it as not answered.
///
/// The owner of the agent's leg times the ringing; the log is only the backstop.
pub const OFFER_BACKSTOP_MS: u64 = 5_000;

/// For how long an agent is spared whose phone a node could not make ring. Others are asked meanwhile;
/// long enough that a node without sockets is not asked over and over, short enough for the caller who
/// has nobody else.
pub const NODE_FAILED_PAUSE_MS: u64 = 2_000;

/// For so long contacts wait on for an agent whose phone went out of reach: phones whose connection died
/// with a node register anew within seconds. Then the agent counts as if they had left.
pub const PHONE_MISSED_MS: u64 = 20_000;

/// For how long agents are held for a contact that is being confirmed, from the loss of its owner
/// (`docs/adr/0008-agents-wait-for-callers-being-confirmed.md`). Peers that can be reached answer a
/// re-INVITE within one to three round trips and RFC 3261's first retransmission (T1, 500 ms).
pub const CONFIRM_HOLD_MS: u64 = 1_000;
/// Length of a telephone number.
/// At the limit: a caller's number is cut.
pub const NUMBER_LEN_MAX: usize = 64;
/// Places reserved for callers whose call was lost.
/// At the limit: further callers get none.
pub const RESERVATIONS_MAX: usize = 100_000;
/// Age of a reserved place.
/// At the limit: it is dropped.
pub const RESERVATION_MS: u64 = 600_000;

const _: () = {
    assert!(CLASSES_MAX >= CLASSES_PER_QUEUE_MAX);
    assert!(APPLY_WORK_MAX >= SITES_MAX);
    assert!(CALENDAR_SPANS_MAX * 14 + CALENDAR_SOURCE_LEN_MAX < 60_000, "fits one command");
    assert!(RING_ALL_MAX > 1 && RING_ALL_MAX <= APPLY_WORK_MAX);
    assert!(CLUSTER_TIME_JUMP_MS_MAX >= RESERVATION_MS);
    assert!(
        CONFIRM_HOLD_MS < OFFER_BACKSTOP_MS,
        "no offer is longer on the way than an agent idle"
    );
    // Effective arrivals are i64: the largest shift must fit well inside.
    assert!(PRIORITY_STEP_MS * (PRIORITY_MAX as u64) < i64::MAX as u64 / 4);
};

/// The shortest wrap-up after a placed call that has not come about. The agent's phone still plays the tone that says why.
pub const FAILED_CALL_WRAP_UP_MS: u64 = 4_000;

/// How long a callback that is due waits for the agent who has promised it.
/// At the limit: any agent of the queue gets it.
pub const PROMISER_AWAITED_MS: u64 = 300_000;

/// Campaigns of one tenant.
/// At the limit: refused.
pub const CAMPAIGNS_PER_TENANT_MAX: usize = 500;
/// Campaigns of all tenants.
/// At the limit: refused.
pub const CAMPAIGNS_MAX: usize = 2_000;
/// Forms of one tenant.
/// At the limit: refused.
pub const FORMS_PER_TENANT_MAX: usize = 500;
/// Forms of all tenants.
/// At the limit: refused.
pub const FORMS_MAX: usize = 2_000;

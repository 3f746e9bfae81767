//! Limits of what every replicated command shares. The queue's own are in
//! `tandem_routing::limits`; `docs/limits.md` is generated from the comments of both.

/// Nodes ever admitted, removed ones included.
/// At the limit: no more can join.
pub const NODES_MAX: usize = 1_000;
/// Commands of one node that may be unacknowledged at a time: the replies that are remembered.
/// More are refused (`WindowExceeded`); a node stops at half of it and reports overload.
pub const WINDOW_MAX: u64 = 4_096;
/// A row of remembered replies takes no more of them from here on, in bytes: however long they are, a row stays far
/// below what a store takes.
pub const REPLY_ROW_BYTES: usize = 64 * 1024;
/// Commands in one log entry.
pub const BATCH_COMMANDS_MAX: usize = 1_024;
/// Encoded size of one log entry.
/// A group that does not fit goes into the next entry.
pub const BATCH_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Size of a single command.
/// At the limit: refused.
///
/// Checked where a command enters (`Command::check_size`) and where a forwarded one arrives
/// (`Envelope::decode`).
pub const COMMAND_BYTES_MAX: usize = 64 * 1024;
/// Encoded size of one `config apply`.
/// At the limit: refused; apply the files separately.
///
/// Larger than other commands, because it applies as a whole.
pub const CONFIGURATION_BYTES_MAX: usize = 960 * 1024;
/// Changes in one `config apply`.
/// At the limit: refused; apply the files separately.
pub const CONFIGURATION_CHANGES_MAX: usize = 10_000;
// A raise may change every queue in one entry.
const _: () = assert!(tandem_routing::limits::QUEUES_MAX <= CONFIGURATION_CHANGES_MAX);
/// Compressed configuration kept with a version.
/// At the limit: no rollback to that version; the plan says so.
pub const CONFIGURATION_DOCUMENT_BYTES_MAX: usize = 256 * 1024;
/// Author, comment or summary of a version.
/// At the limit: refused.
pub const CONFIGURATION_TEXT_LEN_MAX: usize = 512;
/// Lines of `config history`.
/// At the limit: the tenant that has most loses its oldest.
///
/// A run of single changes is one line.
pub const CONFIGURATION_VERSIONS_KEPT: usize = 50;
/// What a run of single changes tells of: the latest names.
pub const CONFIGURATION_NAMES_KEPT: usize = 8;
/// Log entries of bulk work that a plan simulates.
/// At the limit: the plan says that it is incomplete.
pub const TRIAL_ENTRIES_MAX: usize = 4_096;
/// Encoded size of the commands that travel to the leader together.
/// The rest goes with the next message; a larger message is refused.
pub const GROUP_BYTES_MAX: usize = 1024 * 1024;
/// What an envelope adds to its command at most: numbers and an idempotency key.
pub const ENVELOPE_BYTES_MAX: usize = 64 + IDEMPOTENCY_KEY_LEN_MAX;
/// What a batch adds to its envelopes at most: format, version, group, time, count.
pub const BATCH_HEAD_BYTES_MAX: usize = 32;
/// Live legs of the cluster.
/// At the limit: callers get 503.
///
/// Three for each contact: the caller, the agent, and one that is ending.
pub const LEGS_MAX: usize = 3_000_000;
/// Leg ids that one reservation gives a node.
pub const LEG_IDS_PER_RESERVATION_MAX: u32 = 65_536;
/// Registered phones of one agent.
/// At the limit: the oldest is dropped.
pub const BINDINGS_PER_AGENT_MAX: usize = 4;
/// Remembered idempotency keys.
/// At the limit: calls with a new key are refused.
pub const IDEMPOTENCY_KEYS_MAX: usize = 100_000;
/// Remembered idempotency keys of one tenant's users and tokens.
/// At the limit: their calls with a new key are refused.
pub const IDEMPOTENCY_KEYS_PER_TENANT_MAX: usize = 30_000;
/// Age of an idempotency key.
/// At the limit: a repeated call applies again.
pub const IDEMPOTENCY_MS: u64 = 600_000;
/// Length of an idempotency key.
/// At the limit: refused.
pub const IDEMPOTENCY_KEY_LEN_MAX: usize = 128;
/// Entries between two comparisons of the nodes' digests.
pub const DIGEST_EVERY: u64 = 512;
/// Comparisons that are remembered.
pub const CHECKPOINTS_MAX: usize = 8;
/// A URI or tag of a SIP dialog.
/// At the limit: the caller gets 400.
pub const DIALOG_TEXT_LEN_MAX: usize = 2_048;
/// Routes of a SIP dialog.
/// At the limit: the caller gets 400.
pub const ROUTE_SET_MAX: usize = 16;
/// Streams of a leg beside its audio. A session description has no room for more.
pub const REFUSED_STREAMS_MAX: usize = 15;
/// Values of the headers that pass from one message to other legs.
/// At the limit: History-Info is left out first, then Diversion, then User-to-User.
pub const PASSED_BYTES_MAX: usize = 1_024;
/// Lines of those headers.
pub const PASSED_HEADERS_MAX: usize = 16;
/// A trunk's sealed password.
/// At the limit: refused.
pub const TRUNK_PASSWORD_BYTES_MAX: usize = 1_024;
/// Time for a carrier to accept our REFER.
/// At the limit: the caller returns to the agent.
pub const RETURN_ACCEPTED_WITHIN_MS: u64 = 10_000;
/// Length of a prompt.
/// At the limit: refused.
pub const PROMPT_MS_MAX: u64 = 600_000;
/// The same in samples.
pub const PROMPT_BYTES_MAX: usize = 8 * PROMPT_MS_MAX as usize;
/// Audio of all tenants' prompts, at 8,000 bytes a second.
/// At the limit: refused.
///
/// Every node keeps it in memory.
pub const PROMPTS_BYTES_MAX: u64 = 128 * 1024 * 1024;
/// Prompts of all tenants, in all languages.
/// At the limit: refused.
pub const PROMPTS_MAX: usize = 10_000;
/// Audio in one command and one row. It is part of the format.
pub const PROMPT_PART_BYTES: usize = 60 * 1024;
/// Audio that apply stores as a prompt within one command.
pub const PROMPT_AT_ONCE_BYTES_MAX: usize = 1024 * 1024;
/// An upload that gets no further part for so long is removed.
pub const PROMPT_UPLOAD_IDLE_MS: u64 = 300_000;
/// SIP sockets of one node.
/// At the limit: the node cannot register.
pub const ENDPOINTS_MAX: usize = 16;

/// How many steps of taking over a lost node's legs one entry does, all its commands together. Beside
/// the queue's steps, so that bulk work never delays a takeover.
pub const TAKEOVER_WORK_MAX: usize = tandem_routing::limits::APPLY_WORK_MAX;

/// Stored rows that one entry looks at after a raise of the machine version, to write them as that has them. Beside the steps of
/// bulk work.
pub const CONVERTED_ROWS_MAX: usize = 256;
/// No further row is written in that entry once they are so many bytes.
pub const CONVERTED_BYTES_MAX: usize = 256 * 1024;

/// Records of the feed in one stored row; what an entry has more goes into further rows.
pub const FEED_ROW_RECORDS_MAX: usize = 256;
/// Encoded records of the feed in one stored row, unless one record is larger.
pub const FEED_ROW_BYTES_MAX: usize = 128 * 1024;
/// Contacts counted for a position in an event.
/// At the limit: the position is reported as one more.
pub const POSITION_COUNTED_MAX: usize = 1_000;

/// CSeq numbers that come with the ownership of a leg: a taker uses the last so many of the reserved
/// ones. `crates/sip` reserves in blocks of the same size (`callcontrol` asserts it).
pub const CSEQ_BLOCK: u32 = 64;
/// CSeq numbers that the majority leaves to a lone site, which asks a peer with them for half a day.
pub const CSEQ_LEFT_TO_A_SITE: u32 = 1 << 12;
/// SDP versions that come with the ownership of a leg.
pub const SDP_VERSION_BLOCK: u64 = 64;

const _: () = {
    assert!(COMMAND_BYTES_MAX <= CONFIGURATION_BYTES_MAX, "the largest command");
    assert!(
        CONFIGURATION_BYTES_MAX + ENVELOPE_BYTES_MAX <= GROUP_BYTES_MAX,
        "any command fits a group"
    );
    assert!(
        2 * CONFIGURATION_DOCUMENT_BYTES_MAX + COMMAND_BYTES_MAX <= CONFIGURATION_BYTES_MAX,
        "there is room for changes beside the documents"
    );
    assert!(GROUP_BYTES_MAX + BATCH_HEAD_BYTES_MAX <= BATCH_BYTES_MAX, "any group fits an entry");
    assert!(BATCH_COMMANDS_MAX as u64 <= WINDOW_MAX, "one node can fill a batch");
    assert!(
        (DIALOG_TEXT_LEN_MAX + 2) * (ROUTE_SET_MAX + 9) + PASSED_BYTES_MAX + 4_096
            <= COMMAND_BYTES_MAX,
        "the largest dialog that is taken fits a command, with its media"
    );
    assert!(PROMPT_PART_BYTES + 64 <= COMMAND_BYTES_MAX, "a part fits a command");
    assert!(PROMPT_PART_BYTES.is_multiple_of(64), "a part is whole blocks of SHA-256");
    assert!(IDEMPOTENCY_MS <= tandem_routing::limits::CLUSTER_TIME_JUMP_MS_MAX);
};
/// Shared phones at which one agent sits.
/// At the limit: refused.
pub const SEATS_PER_AGENT_MAX: usize = 4;

/// What `explain` keeps of a caller's way. At the limit: the middle is left out.
pub const TRAIL_MAX: usize = 64;
/// How long after a step should have ended the log goes on without its owner's report (F1).
pub const VISIT_BACKSTOP_MS: u64 = 20_000;
/// No prompt or sentence of the first set is longer.
pub const PHRASE_MS_MAX: u64 = 10_000;
/// Audio of all voicemails that wait, about nine hours. At the limit: `voicemail` takes its way `otherwise`.
pub const RECORDED_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Voicemails of one caller that wait. At the limit: `voicemail` takes its way `otherwise`.
pub const MESSAGES_PER_CALLER_MAX: usize = 20;
/// Calls to outside numbers that flows make at once for one caller's number. A number that is forwarded back to the
/// center would cause them without end. At the limit: `transfer` takes its way `otherwise`.
pub const TRANSFERS_PER_CALLER_MAX: usize = 10;
/// Stored audio is G.711.
pub const AUDIO_BYTES_PER_S: u64 = 8_000;
/// Parts of one recording. Relays send two a second.
pub const RECORDED_PARTS_MAX: u32 = 512;
/// Contacts that one entry looks at when the announcement for everybody is switched on.
pub const ANNOUNCED_PER_ENTRY_MAX: usize = 128;
/// Rows of the statistics of steps and ratings in memory. At the limit: the oldest move to the disk sooner.
pub const VISIT_INTERVALS_MAX: usize = 500_000;
/// Those that move together.
pub const VISIT_INTERVALS_MOVED_MAX: usize = 256;
/// Calls with a withheld number in a row, each of which came while a flow transferred the one before to the same number.
/// At the limit: they count as a loop, and the next one takes the step's way `otherwise`.
pub const LOOP_ROUNDS_WITHHELD_MAX: usize = 5;
/// Users.
/// At the limit: refused.
pub const USERS_MAX: usize = 200_000;
/// Users of one tenant.
/// At the limit: refused.
pub const USERS_PER_TENANT_MAX: usize = 30_000;
/// Phones of one tenant, when its own administrators add them.
/// At the limit: refused; the cluster's administrator can add more.
pub const PHONES_PER_TENANT_MAX: usize = 30_000;
/// Callers in the lists of one tenant, when its own people add them.
/// At the limit: refused; the cluster's staff can add more.
pub const LISTED_CALLERS_PER_TENANT_MAX: usize = 20_000;
/// Tokens of one tenant, and tokens that are limited to none.
/// At the limit: refused.
pub const TOKENS_PER_TENANT_MAX: usize = 1_000;
/// Age of a session.
/// At the limit: the person signs in again.
pub const SESSION_MS: u64 = 12 * 3_600_000;
/// Wrong one-time codes of one user in a row, at all nodes together.
/// At the limit: the user cannot sign in until an administrator gives them a new password.
pub const WRONG_CODES_MAX: u32 = 20;
/// Removed tenants whose names are kept for bills.
/// At the limit: the records and figures of the earliest go by its id.
pub const FORMER_TENANTS_MAX: usize = 10_000;
/// Erased contacts that one command makes events of.
pub const ERASED_CONTACTS_TOLD_MAX: usize = 256;
/// Sessions of one person.
/// At the limit: the oldest ends.
pub const SESSIONS_PER_USER_MAX: usize = 20;
/// Sessions.
/// At the limit: nobody can sign in; tokens and the operator's certificate work.
pub const SESSIONS_MAX: usize = 1_000_000;
/// Allowed hosts of all tenants.
/// At the limit: refused.
pub const HOSTS_MAX: usize = 10_000;
/// Webhooks.
/// At the limit: refused.
pub const WEBHOOKS_MAX: usize = 500;
/// Webhooks of one tenant, and webhooks for all tenants.
/// At the limit: refused.
pub const WEBHOOKS_PER_TENANT_MAX: usize = 20;
/// Time for which a webhook's old secret signs beside the new one.
/// At the limit: only the new one signs.
pub const OLD_SECRET_MS: u64 = 24 * 3_600_000;
/// Age of a record of the audit.
/// At the limit: it is deleted.
pub const AUDIT_KEPT_MS: u64 = 400 * 24 * 3_600_000;
/// Things of one `config apply` whose old and new values are in the audit.
/// At the limit: the others are only named; `config history` has their values.
pub const AUDIT_THINGS_COMPARED_MAX: usize = 1_000;
/// Old and new values in one record of the audit.
/// At the limit: further things are only named.
pub const AUDIT_FIELDS_BYTES_MAX: usize = 512 * 1024;

/// Queues in a contact's record, and conversations in it.
/// At the limit: further queues are left out, and further conversations count as one with the last agent.
pub const RECORD_ENTRIES_MAX: usize = 32;
/// Characters of an agent's note on a contact.
/// At the limit: refused.
pub const NOTE_CHARACTERS_MAX: usize = 2_000;
/// Erasures of one tenant that some node has not carried out yet.
/// At the limit: refused.
pub const ERASURES_MAX: usize = 1_000;
/// Schedules of rebalance plans.
/// At the limit: refused.
pub const SCHEDULES_MAX: usize = 100;
/// Teams, and queues, to which one grant is limited.
/// At the limit: refused.
pub const PURVIEW_NAMES_MAX: usize = 100;
/// Alert rules of all tenants.
/// At the limit: refused.
pub const ALERT_RULES_MAX: usize = 10_000;
/// Alert rules of one tenant.
/// At the limit: refused.
pub const ALERT_RULES_PER_TENANT_MAX: usize = 2_000;
/// Queues or agents for which one rule fires at once.
/// At the limit: the next worst fires when an alert ends.
pub const ALERTS_PER_RULE_MAX: usize = 100;
/// Alerts of one tenant that fire at once.
/// At the limit: the next fires when an alert ends.
pub const ALERTS_PER_TENANT_MAX: usize = 5_000;
/// Saved reports of all tenants.
/// At the limit: refused.
pub const SAVED_REPORTS_MAX: usize = 10_000;
/// Saved reports of one tenant.
/// At the limit: refused.
pub const SAVED_REPORTS_PER_TENANT_MAX: usize = 1_000;
/// Settings of the cluster's clock that are remembered, to date the contacts from before them.
pub const FORMER_CLOCKS_MAX: usize = 256;

/// Steps of one drill.
/// At the limit: refused.
pub const DRILL_STEPS_MAX: usize = 12;
/// How long a drill's fault may last, or `observe` may wait for one.
/// At the limit: refused.
pub const DRILL_HOLD_MS_MAX: u64 = 3_600_000;
/// How long a drill may freeze a node, which cannot hear `stop` meanwhile.
/// At the limit: refused.
pub const DRILL_FREEZE_MS_MAX: u64 = 30_000;
/// Drills that are kept with their reports.
/// At the limit: the oldest is forgotten.
pub const DRILLS_KEPT: usize = 500;
/// The reports of all kept drills, in bytes.
/// At the limit: the oldest drill is forgotten.
pub const DRILL_REPORTS_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The report of one step of a drill, in bytes.
/// At the limit: its samples and good test calls are thinned out.
pub const STEP_REPORT_BYTES_MAX: usize = 48 * 1024;
/// Test agents that one command puts.
pub const TEST_AGENTS_MAX: usize = 128;
const _: () =
    assert!(STEP_REPORT_BYTES_MAX + 1_024 <= COMMAND_BYTES_MAX, "a report fits a command");

/// Supervisors in one conversation. Only one of them may speak.
/// At the limit: a further one is refused.
pub const SUPERVISORS_MAX: usize = 4;

const _: () = assert!(SUPERVISORS_MAX <= tandem_rtp::limits::PEERS_MAX);

/// Parties of one call, with the caller and the agent. Supervisors do not count.
/// At the limit: the agent can call nobody else.
pub const PARTIES_MAX: usize = 5;

const _: () =
    assert!(PARTIES_MAX <= tandem_rtp::limits::PEERS_MAX, "each hears the others and a supervisor");

/// How long a caller waits for their agent's briefing, in milliseconds.
/// At the limit: the briefing is cut off.
pub const BRIEFING_MS_MAX: u64 = 10_000;

/// Agents, holds and waits that a recording notes.
/// At the limit: later ones are not marked.
pub const SCENES_MAX: usize = 200;

/// Pauses, and gaps, that the catalog lists of one recording.
/// At the limit: the last one reaches to the end of all later ones.
pub const STRETCHES_MAX: usize = 100;

/// Storages of one cluster.
/// At the limit: refused.
pub const STORAGES_MAX: usize = 16;

/// Erasures of callers that wait to be noted in storages.
/// At the limit: further erasures are refused, until the storage is back or removed.
pub const UNSENT_ERASURES_MAX: usize = 100_000;

/// Recordings that one command reports as stored.
pub const STORED_PER_COMMAND_MAX: usize = 32;

const _: () = assert!(STORED_PER_COMMAND_MAX * (2 * STRETCHES_MAX * 8 + 200) <= COMMAND_BYTES_MAX);

/// Quarters of an hour whose refused calls a node keeps apart until it can report them.
/// At the limit: further calls count in the latest of them.
pub const UNREPORTED_QUARTERS_MAX: usize = 1_000;
const _: () = assert!(UNREPORTED_QUARTERS_MAX * 32 <= COMMAND_BYTES_MAX, "a report fits a command");

/// A node that has been down for this long no longer counts as having its copies of recordings, in milliseconds.
/// At the limit: other nodes make new copies.
pub const COPIES_AWAITED_MS: u64 = 3_600_000;

/// Callbacks that one tenant has promised for a time.
/// At the limit: a further promise is refused.
pub const PROMISES_PER_TENANT_MAX: usize = 10_000;

/// The same for all tenants together.
/// At the limit: a further promise is refused.
pub const PROMISES_MAX: usize = 50_000;

/// How far ahead a callback can be promised, in milliseconds.
/// At the limit: the promise is refused.
pub const PROMISED_AHEAD_MS_MAX: u64 = 90 * 86_400_000;

/// For how long after a refusal a limit for outside calls counts as reached, in milliseconds.
pub const LIMIT_REPORTED_MS: u64 = 900_000;

/// Emergency calls that are listed.
/// At the limit: the oldest of the phone with the most calls goes. Its events stay in the history.
pub const EMERGENCY_CALLS_MAX: usize = 1_000;

/// Emergency calls that the log knows to run at once.
/// At the limit: further ones go out as always, but no other node takes them over.
pub const RUNNING_EMERGENCIES_MAX: usize = 500;

/// How long rescuers ring whom an agent has consulted, in milliseconds.
/// At the limit: the agent is back with the caller.
pub const RESCUERS_RING_MS: u64 = 600_000;

/// Numbers in the registers of one tenant. A load that replaces another needs room for both.
/// At the limit: the load is refused, and the earlier one stays.
pub const REGISTERED_PER_TENANT_MAX: u64 = 600_000_000;
/// Numbers in the registers of all tenants. Each takes about two bytes of every node's disk.
/// At the limit: the load is refused, and the earlier one stays.
pub const REGISTERED_MAX: u64 = 2_000_000_000;
/// Loads that the registers of one tenant consist of. Each is read before an outside call.
/// At the limit: the load is refused. Load all files of a list at once.
pub const REGISTER_LOADS_MAX: usize = 64;
/// Numbers in one part of a load, as the API takes it.
/// At the limit: refused. Send further parts.
pub const REGISTER_PART_NUMBERS_MAX: usize = 100_000;
/// A node reads so many numbers to find one.
pub const REGISTER_BLOCK_NUMBERS_MAX: usize = 2_048;
const _: () =
    assert!(REGISTER_BLOCK_NUMBERS_MAX * 10 + 100 <= COMMAND_BYTES_MAX, "a block fits a command");

/// For how long after an emergency call began a call to its shown number rings its phone, in milliseconds.
pub const EMERGENCY_RETURN_MS: u64 = 3 * 3_600_000;

/// For how long a standby is without a lease and a majority before it serves alone, in milliseconds.
pub const ALONE_AFTER_MS: u64 = 3_000;
/// The same after its start, when the other nodes may be starting too.
pub const ALONE_AFTER_START_MS: u64 = 10_000;
/// For how long a standby is down before another node of its site takes its place, in milliseconds. A restart takes less.
pub const SUCCESSION_AFTER_MS: u64 = 15_000;
/// For how long the link must have been steady before a lone site merges, in milliseconds.
/// It doubles each time that the site is cut off again soon.
pub const STEADY_MS: u64 = 10_000;
/// The longest such wait.
pub const STEADY_MS_MAX: u64 = 300_000;
/// A cut within this time after a merge counts as soon, in milliseconds.
pub const CUT_SOON_MS: u64 = 600_000;
/// For how long tokens and sessions count at a lone site, which hears of no revocation, in milliseconds.
/// At the limit: only the operator's certificate works there.
pub const TOKENS_ALONE_MS: u64 = 12 * 3_600_000;
/// Facts, or calls, phones and agents, in one step of a merge.
pub const MERGE_STEP_ITEMS_MAX: usize = 512;
/// A step of a merge takes nothing more once it has this many bytes.
pub const MERGE_STEP_BYTES: usize = 64 * 1024;
/// Events and figures that are withheld of one contested contact.
/// At the limit: further ones count at once, on each side.
pub const WITHHELD_MAX: usize = 1_024;
/// For how long the cluster remembers what a call was charged. It notices a site's cut well within that time.
pub const CHARGES_KEPT_MS: u64 = 60_000;
/// Calls whose charges are forgotten in one second.
pub const CHARGES_DROPPED_MAX: usize = 512;
/// Stints of one site whose merge is remembered.
pub const STINTS_KEPT: usize = 8;
/// Times in which one agent was not counted that are remembered for a merge.
pub const GAPS_KEPT: usize = 8;

/// How far the cluster's time may be behind a lone site's when it takes its calls in, in milliseconds.
/// At the limit: the merge waits.
pub const CLOCKS_APART_MS_MAX: u64 = 2_000;
/// Time for one step of a merge, in milliseconds.
/// At the limit: the site goes on alone, and tries again later.
pub const MERGE_STEP_MS_MAX: u64 = 3_000;

/// Imports of history and shifts of one tenant.
/// At the limit: refused.
pub const IMPORTS_PER_TENANT_MAX: usize = 5_000;
/// Imports of history and shifts of all tenants.
/// At the limit: refused.
pub const IMPORTS_MAX: usize = 20_000;
/// Marks of one tenant.
/// At the limit: refused.
pub const MARKS_PER_TENANT_MAX: usize = 2_000;
/// Shift patterns of one tenant, each of their past forms counted.
/// At the limit: refused.
pub const PATTERNS_PER_TENANT_MAX: usize = 1_000;
/// For how long imports and past forms of patterns are kept once later ones follow them, in milliseconds.
/// At the limit: they are removed.
pub const PLANNING_KEPT_MS: u64 = 400 * 86_400_000;
/// Times in which a site or the cluster was down.
/// At the limit: the oldest is forgotten.
pub const DOWNTIMES_MAX: usize = 2_000;

/// Leads of one campaign.
/// At the limit: refused.
pub const LEADS_MAX: u64 = 20_000_000;
/// Leads of all campaigns of one tenant.
/// At the limit: refused; remove a campaign that is over.
pub const LEADS_PER_TENANT_MAX: u64 = 50_000_000;
/// Numbers of one lead.
/// At the limit: the import names the lead, and leaves it out.
pub const LEAD_NUMBERS_MAX: usize = 8;
/// Bytes of a lead's name, reference, consent and attributes together.
/// At the limit: the import names the lead, and leaves it out.
pub const LEAD_TEXT_BYTES_MAX: usize = 4_096;
/// Attributes of one lead.
/// At the limit: the import names the lead, and leaves it out.
pub const LEAD_ATTRIBUTES_MAX: usize = 64;
/// Attempts of all campaigns at once.
/// At the limit: no further lead is called until one has ended.
pub const ATTEMPTS_MAX: usize = 20_000;
/// A person who has answered a campaign's call hears an agent within this time, or else the message. The law allows 2 s, and
/// the rest is left for the audio to begin.
/// At the limit: the call is abandoned.
pub const AGENT_WITHIN_MS: u64 = 1_800;

/// How long a review that waits for its score, or for the settling of a dispute, keeps its recording.
/// At the limit: the recording expires as any other.
pub const REVIEW_SCORED_WITHIN_MS: u64 = 90 * 86_400_000;
/// How long a review that waits for its agent's answer keeps its recording.
/// At the limit: the recording expires as any other.
pub const REVIEW_ANSWERED_WITHIN_MS: u64 = 30 * 86_400_000;
/// Tasks of reviews that wait in one queue.
/// At the limit: further reviews are opened without a task.
pub const REVIEW_TASKS_PER_QUEUE_MAX: u32 = 10_000;
/// Live tasks of reviews of all tenants. They must leave room for callers.
/// At the limit: further reviews are opened without a task.
pub const REVIEW_TASKS_MAX: usize = 100_000;
/// Savings of one contact's scripts.
/// At the limit: further ones are refused.
pub const SAVINGS_MAX: u32 = 2_000;
/// How long after its end a contact's script can be saved. Later answers would outlast the record by which an erasure finds them.
/// At the limit: refused.
pub const SAVED_WITHIN_MS: u64 = 86_400_000;

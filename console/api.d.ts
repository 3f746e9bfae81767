// Generated from api.proto by `UPDATE=1 cargo test -p tandem-node types`.
export interface CallRequest { agent: string; number?: string; to_agent?: string; to_queue?: string; contact?: string; queue: string; idempotency_key: string; tenant: string; }
export interface CallReply { id: string; }
export interface PickUpRequest { agent: string; from: string; idempotency_key: string; tenant: string; }
export interface ListRingingReply { as_of?: AsOf; calls: RingingCall[]; }
export interface RingingCall { agent: string; caller: string; queue: string; }
export interface DialTestRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; agent: string; number: string; queue: string; }
export interface DialTestReply { as_of?: AsOf; verdict: string; reason: string; to: string; queue: string; shown_number: string; trunks: string[]; length_max_ms: number; dial_region: string; extension: string; }
export interface AgentsListRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; agent: string; }
export interface PromiseRequest { agent: string; number?: string; contact?: string; queue: string; due_utc_ms: number; idempotency_key: string; tenant: string; }
export interface PromiseReply { id: number; }
export interface CancelPromiseRequest { id: number; agent: string; idempotency_key: string; tenant: string; }
export interface Promise { id: number; due_utc_ms: number; number: string; queue: string; agent: string; }
export interface ListPromisesReply { as_of?: AsOf; promises: Promise[]; }
export interface ListEmergencyCallsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface EmergencyCall { id: string; began_utc_ms: number; kind: string; phone: string; agent: string; site: string; address: string; dialled: string; shown_number: string; trunk: string; state: string; talked_ms: number; }
export interface ListEmergencyCallsReply { as_of?: AsOf; calls: EmergencyCall[]; warnings: string[]; }
export interface OutgoingInterval { start_utc_ms: number; name: string; calls: number; answered: number; busy: number; not_answered: number; wrong_number: number; failed: number; cancelled: number; talk_ms: number; internal: number; internal_talk_ms: number; }
export interface Access { roles: ("WHO_UNSPECIFIED" | "ADMIN" | "ENGINEER" | "SUPERVISOR" | "AGENT" | "VIEWER" | "ANYBODY" | "WALLBOARD")[]; scope: ("SCOPE_UNSPECIFIED" | "CLUSTER" | "TENANT" | "SELF"); right: ("NO_RIGHT" | "CALLER_NUMBERS" | "RECORDINGS"); agent_field: string; contact_field: string; purview?: Purview; }
export interface Purview { agents: string[]; contacts: string[]; queues: string[]; }
export interface AsOf { node: number; index: number; cluster_time_ms: number; leader: number; silent_ms: number; last_index: number; alone?: Alone; }
export interface Alone { since_utc_ms: number; is_linked: boolean; unmerged_contacts: number; }
export interface AwaySite { site: string; since_utc_ms: number; agents: number; contacts: number; }
export interface InitRequest { }
export interface InitReply { cluster: string; node: number; }
export interface JoinRequest { address: string; role: ("ROLE_VOTER" | "ROLE_LEARNER"); replaces: number; dry_run: boolean; }
export interface JoinReply { node: number; name: string; voters: number; site: string; region: string; }
export interface SetRoleRequest { node: number; role: ("ROLE_VOTER" | "ROLE_LEARNER"); }
export interface SetRoleReply { node: number; voters: number; }
export interface StatusRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface StatusReply { cluster: string; as_of?: AsOf; term: number; last_log_index: number; digest: string; nodes: Node[]; totals?: QueueTotals; version: string; machine_version: number; quorum?: Quorum; elections?: Elections; clock_offset_ms: number; away_sites: AwaySite[]; site_awaiting_order: string; upgrade_is_held: boolean; warnings: Warning[]; }
export interface Warning { kind: string; node: string; message: string; }
export interface Elections { min_ms: number; max_ms: number; farthest_us: number; }
export interface Quorum { voters: number; majority: number; up: number; spare: number; regions_needed: string[]; cut_off: boolean; changing: boolean; }
export interface Node { id: number; name: string; site: string; region: string; epoch: number; role: string; matched: number; cluster_address: string; api_address: string; sip: string[]; relay: string; legs: number; fitness?: Fitness; round_trip_us: number; supports: number; copy?: Copy; takes_calls: string; takes_calls_why: string; state: string; }
export interface Copy { sent_bytes: number; total_bytes: number; }
export interface Fitness { sync_us: number; late_us: number; free_bytes: number; total_bytes: number; }
export interface QueueTotals { waiting: number; unconfirmed: number; offered: number; connected: number; agents_ready: number; agents_logged_in: number; longest_wait_ms: number; }
export interface DiagnoseRequest { node: number; }
export interface Diagnosis { version: string; parts: DiagnosisPart[]; missing: string[]; }
export interface DiagnosisPart { title: string; text: string; }
export interface LinksRequest { }
export interface LinksReply { nodes: NodeLink[]; relays: RelayLink[]; }
export interface NodeLink { from: string; to: string; round_trip_us?: number; }
export interface RelayLink { from: string; to: string; up: boolean; round_trip_us: number; sent: number; lost: number; calls: number; through: string; mos?: number; }
export interface RemoveNodeRequest { node: number; }
export interface RemoveNodeReply { node: number; voters: number; }
export interface DrainRequest { node: number; duty: ("DUTY_UNSPECIFIED" | "DUTY_SERVING" | "DUTY_DRAINING"); }
export interface DrainReply { node: number; duty: ("DUTY_UNSPECIFIED" | "DUTY_SERVING" | "DUTY_DRAINING"); legs: number; sessions?: number; emergency_calls: number; }
export interface TransferLeaderRequest { to: number; }
export interface TransferLeaderReply { leader: number; }
export interface ResealRequest { key_check: string; }
export interface ResealReply { resealed: number; unchanged: number; unreadable: number; }
export interface PlanUpgradeRequest { }
export interface UpgradePlan { machine_version: number; coming_version: number; changes: UpgradeChange[]; }
export interface UpgradeChange { name: string; effect: string; step: string; stops_work: boolean; can_be_kept: boolean; affected: string[]; }
export interface UpgradeRequest { keep: string[]; }
export interface UpgradeReply { machine_version: number; nodes: NodeUpgrade[]; kept: string[]; }
export interface NodeUpgrade { node: number; name: string; state: string; program_supports: number; }
export interface ConfirmRestoreRequest { }
export interface ConfirmRestoreReply { }
export interface BackupRequest { name: string; }
export interface BackupReply { node: number; directory: string; index: number; rows: number; behind: boolean; storages: string[]; }
export interface WatchCenterRequest { tenant: string; all_queues: boolean; team: string; queues: string[]; }
export interface CenterUpdate { as_of?: AsOf; utc_ms: number; node: string; cut_off: boolean; is_snapshot: boolean; totals?: Load; queues: Load[]; gone_queues: string[]; trend: TrendPoint[]; cluster?: ClusterSummary; away_sites: AwaySite[]; attention: Attention[]; all_trunks_fail: boolean; alerts?: AlertList; }
export interface Attention { kind: string; contact: string; agent: string; queue: string; for_ms: number; }
export interface Load { queue: string; state: string; trouble: string; waiting: number; waiting_since_ms?: number; talking: number; callbacks: number; agents_ready: number; agents_logged_in: number; answer_within_ms: number; offered: number; answered: number; abandoned: number; service_level_ppm?: number; speed_of_answer_ms?: number; queues: number; queues_late: number; queues_unstaffed: number; ringing: number; agents_without_phone: number; service_level_contacts: number; }
export interface TrendPoint { utc_ms: number; waiting: number; longest_wait_ms: number; agents_ready: number; abandoned: number; service_level_ppm?: number; }
export interface ClusterSummary { sites: Site[]; nodes: Node[]; quorum?: Quorum; failing_trunks: FailingTrunk[]; }
export interface FailingTrunk { name: string; fault: string; since_ms: number; }
export interface WatchDeskRequest { agent: string; tenant: string; }
export interface DeskState { as_of?: AsOf; node: string; cut_off: boolean; agent?: Agent; wrap_up_left_ms?: number; contacts: DeskContact[]; queues: DeskQueue[]; lead?: DeskLead; }
export interface DeskContact { contact?: Contact; record_url: string; outcomes: string[]; typed: string[]; outcome: string; has_note: boolean; review: string; }
export interface DeskQueue { name: string; waiting: number; outcomes: string[]; }
export interface DirectoryRequest { agent: string; tenant: string; search: string; }
export interface DirectoryReply { agents: Colleague[]; queues: DeskQueue[]; }
export interface DeskChoicesRequest { agent: string; tenant: string; }
export interface DeskDayRequest { agent: string; tenant: string; from_utc_ms: number; }
export interface DeskChoices { break_reasons: string[]; flows: string[]; has_lines: boolean; emergency_address: string; }
export interface CallerHistoryRequest { id: string; tenant: string; }
export interface CallerHistoryReply { note: string; earlier: ContactRecord[]; incomplete: boolean; }
export interface DisplayNamesRequest { agent: string; tenant: string; agents: string[]; queues: string[]; }
export interface DisplayNamesReply { agents: Record<string, string>; queues: Record<string, string>; }
export interface Colleague { name: string; display_name: string; site: string; free: boolean; }
export interface ListSitesRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ListSitesReply { as_of?: AsOf; sites: Site[]; }
export interface Site { name: string; region: string; state: string; weight: number; agents_logged_in: number; agents_ready: number; talking: number; ringing: number; waiting: number; callers: number; nodes: string[]; contacts_max?: number; standby: string; }
export interface SetSiteCapRequest { site: string; contacts_max?: number; idempotency_key: string; }
export interface ServeAloneRequest { site: string; }
export interface ServeAloneReply { }
export interface SetSiteStateRequest { site: string; state: string; idempotency_key: string; }
export interface SetSiteWeightRequest { site: string; weight: number; idempotency_key: string; }
export interface SiteChangedReply { moved: number; more_follow: boolean; }
export interface ListQueuesRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; page_size: number; page_token: string; team: string; }
export interface ListQueuesReply { as_of?: AsOf; queues: QueueStatus[]; next_page_token: string; }
export interface QueueStatus { queue?: Queue; waiting: number; offered: number; connected: number; agents_ready: number; agents_logged_in: number; longest_wait_ms: number; expected_wait_ms?: number; state: string; retires_to: string; callbacks: number; }
export interface Queue { name: string; requirement: string; weight: number; site_choice: string; widen_after_ms: number; ring_ms: number; wrap_up_ms: number; length_max: number; wait_max_ms: number; strategy: string; steps: Step[]; reserve_after_ms: number[]; urgency?: Urgency; after_decline?: AfterDecline; wrap_up_max_ms: number; last_agent?: LastAgent; answer_within_ms: number; overflow: Overflow[]; hours?: Hours; balance?: Balance; also: Also[]; callback?: CallbackRule; settings: Record<string, string>; }
export interface CallbackRule { key: string; tries: number; pause_ms: number; ring_ms: number; within_ms: number; }
export interface Balance { by: string; hysteresis_percent: number; moves_per_minute_max: number; }
export interface Hours { calendar: string; leave_at_close: boolean; }
export interface Also { queue: string; after_ms: number; }
export interface Overflow { length?: number; expected_wait_ms?: number; unstaffed?: boolean; waited_ms?: number; to: string; closed?: boolean; }
export interface Step { after_ms: number; requirement: string; drop_own: boolean; }
export interface Urgency { after_ms: number; advance_ms: number; }
export interface AfterDecline { not_answered_ms: number; refused_ms: number; busy_ms: number; unreachable_ms: number; }
export interface LastAgent { patience_ms: number; remembered_ms: number; }
export interface PreviewChangeRequest { set_site_state?: SetSiteStateRequest; set_site_weight?: SetSiteWeightRequest; log_out?: LogOutRequest; remove_agent?: RemoveAgentRequest; put_queue?: PutQueueRequest; put_calendar?: PutCalendarRequest; put_agent?: PutAgentRequest; put_number?: PutNumberRequest; set_site_cap?: SetSiteCapRequest; change_settings?: ChangeSettingsRequest; tenant: string; }
export interface ChangePreview { as_of?: AsOf; stranded_queues: StrandedQueue[]; warnings: string[]; changes: ConfigFieldChange[]; }
export interface ShowSettingsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); kind: string; name: string; tenant: string; }
export interface ShowSettingsReply { as_of?: AsOf; settings: Record<string, string>; json: string; }
export interface DescribeSettingsRequest { }
export interface SettingDefinitions { kinds: SettingDefinition[]; }
export interface SettingDefinition { key: string; help: string; shape: string; required: boolean; preset: string; min: number; max: number; words: string[]; kind: string; inner: SettingDefinition[]; }
export interface ChangeSettingsRequest { kind: string; name: string; changes: SettingChange[]; idempotency_key: string; tenant: string; create: boolean; }
export interface SettingChange { key: string; set?: string; reset?: boolean; add?: string; remove?: string; }
export interface PutQueueRequest { queue?: Queue; idempotency_key: string; tenant: string; }
export interface PutReply { new_skills: string[]; }
export interface RemoveQueueRequest { name: string; idempotency_key: string; tenant: string; }
export interface RetireQueueRequest { name: string; to: string; idempotency_key: string; tenant: string; }
export interface RetirePreview { as_of?: AsOf; waiting: number; connected: number; numbers: string[]; overflows: string[]; agents: number; agents_abroad: number; }
export interface RetireQueueReply { }
export interface ListNumbersRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; page_size: number; page_token: string; }
export interface ListNumbersReply { as_of?: AsOf; numbers: Number[]; next_page_token: string; }
export interface Number { number: string; queue: string; requirement: string; priority: number; prefers_agent: string; prefers_patience_ms: number; lists: ListRule[]; settings: Record<string, string>; }
export interface ListRule { list: string; refuse?: boolean; only?: boolean; priority?: number; }
export interface PutNumberRequest { number?: Number; idempotency_key: string; tenant: string; replace_lists: boolean; }
export interface RemoveNumberRequest { number: string; idempotency_key: string; tenant: string; }
export interface ListAgentsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); name: string; tenant: string; page_size: number; page_token: string; search: string; queue: string; site: string; state: string; sort_by: string; descending: boolean; team: string; }
export interface ReadSheetRequest { file: string; ignored_columns: string[]; tenant: string; column_titles: Record<string, string>; encoding: string; sheet: string; }
export interface Sheet { problems: ConfigProblem[]; parts: SheetPart[]; unchanged: number; base_version: number; unknown_columns: string[]; }
export interface SheetPart { document: string; lines: Record<string, number>; }
export interface ListAgentsReply { as_of?: AsOf; agents: Agent[]; next_page_token: string; total: number; }
export interface Agent { name: string; site: string; skills: Record<string, number>; queues: string[]; login: string; work: string; reason: string; device: string; contact: string; in_state_ms: number; idle_ms: number; phones: string[]; tiers: Record<string, Tier>; tally?: Tally; reserve: Record<string, number>; attributes: Record<string, string>; abroad: Record<string, ServiceAbroad>; capacity: Record<string, number>; at_hand: AtHand[]; then: string; then_reason: string; on_hold_ms?: number; interruptible_by: Record<string, Channels>; settings: Record<string, string>; has_password?: boolean; team: string; }
export interface Channels { channels: string[]; }
export interface AtHand { contact: string; channel: string; offered: boolean; }
export interface ServiceAbroad { queues: string[]; skills: Record<string, number>; }
export interface Tier { level: number; position: number; }
export interface Tally { contacts: number; talk_ms: number; wrap_up_ms: number; available_ms: number; occupancy_ppm: number; }
export interface PutAgentRequest { name: string; site: string; skills: Record<string, number>; queues: string[]; password: string; idempotency_key: string; tiers: Record<string, Tier>; reserve: Record<string, number>; attributes: Record<string, string>; abroad: Record<string, ServiceAbroad>; tenant: string; capacity: Record<string, number>; beside: Record<string, Channels>; interruptible_by: Record<string, Channels>; settings: Record<string, string>; }
export interface SetPasswordRequest { name: string; password: string; idempotency_key: string; tenant: string; }
export interface SetPasswordReply { }
export interface SetPasswordsRequest { passwords: NamedPassword[]; tenant: string; }
export interface NamedPassword { name: string; password: string; }
export interface SetPinRequest { name: string; pin: string; idempotency_key: string; tenant: string; }
export interface RemoveAgentRequest { name: string; idempotency_key: string; tenant: string; }
export interface LogInRequest { name: string; ready: boolean; reason: string; idempotency_key: string; tenant: string; }
export interface LogOutRequest { name: string; idempotency_key: string; tenant: string; }
export interface SetReadyRequest { name: string; idempotency_key: string; tenant: string; }
export interface SetNotReadyRequest { name: string; reason: string; idempotency_key: string; tenant: string; }
export interface ExtendWrapUpRequest { name: string; by_ms: number; idempotency_key: string; tenant: string; }
export interface ReleaseRequest { name: string; ready: boolean; reason: string; idempotency_key: string; tenant: string; }
export interface AgentStateReply { after_contact: boolean; }
export interface SetAgentStatesRequest { names: string[]; change: string; reason: string; tenant: string; }
export interface BatchReply { results: BatchResult[]; }
export interface BatchResult { refusal: string; after_contact: boolean; }
export interface ListTrunksRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ListTrunksReply { as_of?: AsOf; trunks: Trunk[]; }
export interface Trunk { name: string; settings: Record<string, string>; calls: number; has_password: boolean; registration: string; registration_status: number; registrar: string; reached_by: string[]; unreached_by: string[]; }
export interface TestTrunkRequest { name: string; node: string; number: string; shown_number: string; }
export interface TestTrunkReply { findings: TrunkFinding[]; }
export interface TrunkFinding { node: string; check: string; verdict: string; text: string; }
export interface SetTrunkPasswordRequest { name: string; password: string; idempotency_key: string; }
export interface RemoveTrunkRequest { name: string; idempotency_key: string; }
export interface ListPhonesRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; page_size: number; page_token: string; }
export interface ListPhonesReply { as_of?: AsOf; phones: Phone[]; next_page_token: string; }
export interface Phone { name: string; user: string; site: string; settings: Record<string, string>; agent: string; sources: string[]; has_password: boolean; }
export interface SeatRequest { phone: string; agent: string; idempotency_key: string; tenant: string; }
export interface SeatReply { }
export interface RemovePhoneRequest { name: string; idempotency_key: string; tenant: string; }
export interface ListContactsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); queue: string; limit: number; tenant: string; page_token: string; held_too_long: boolean; voicemail: boolean; voicemail_for: string; sort_by: string; descending: boolean; caller: string; team: string; }
export interface ListContactsReply { as_of?: AsOf; contacts: Contact[]; more: boolean; next_page_token: string; total: number; }
export interface SearchContactsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; all_tenants: boolean; from_utc_ms: number; to_utc_ms: number; queue: string; agent: string; outcome: string; caller: string; caller_numbers: ("CALLER_NUMBERS_HIDDEN" | "CALLER_NUMBERS_SHOWN"); page_size: number; page_token: string; direction: string; ended_from_utc_ms: number; ended_to_utc_ms: number; match_last_digits: boolean; waited?: TimeRange; talked?: TimeRange; team: string; expired_totals: boolean; }
export interface TenantTotal { tenant: string; contacts: number; answered: number; billable_s: number; }
export interface TimeRange { from_ms: number; below_ms: number; }
export interface SearchContactsReply { as_of?: AsOf; records: ContactRecord[]; next_page_token: string; incomplete: boolean; kept_from_utc_ms: number; expired_totals: TenantTotal[]; expired_until_utc_ms: number; }
export interface ContactRecord { id: string; tenant: string; began_utc_ms: number; ended_utc_ms: number; channel: string; caller: string; called: string; site: string; queues: string[]; agents: string[]; waited_ms: number; talked_ms: number; billable_s: number; end_reason: string; outcome: string; has_note: boolean; note: string; direction: string; result: string; placed_by: string; teams: string[]; answers: Record<string, string>; }
export interface SetOutcomeRequest { id: string; code?: string; note?: string; agent: string; idempotency_key: string; tenant: string; added_note: string; }
export interface SetOutcomeReply { }
export interface EraseCallerRequest { caller: string; idempotency_key: string; tenant: string; }
export interface EraseCallerReply { lists: string[]; tenant: string; had_records?: boolean; held_recordings: string[]; more_may_be_held: boolean; not_reached: string[]; other_numbers: string[]; }
export interface ListErasuresRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListErasuresReply { as_of?: AsOf; erasures: Erasure[]; }
export interface Erasure { id: number; ago_ms: number; nodes_behind: string[]; storages_behind: string[]; }
export interface Contact { id: string; queue: string; state: string; agent: string; caller: string; called: string; priority: number; requirement: string; waited_ms: number; talked_ms: number; ingress_site: string; serving_site: string; offers: number; end_reason: string; legs: Leg[]; step: number; reserve_levels: number; urgent: boolean; waits_for: string; placed: boolean; visited: string[]; also: string[]; channel: string; callback?: Callback; on_hold_ms?: number; held_too_long: boolean; conversation?: Conversation; visit?: Visit; oversight?: Oversight; direction: string; }
export interface Visit { flow: string; step: string; language: string; attributes: Record<string, string>; rating: number; voicemail_ms?: number; continued_as: string; }
export interface TrailMark { at_ms: number; kind: string; text: string; flow: string; step: string; }
export interface Voicemail { contact: string; length_ms: number; audio: string; caller: string; }
export interface Conversation { state: string; agent: string; outside: boolean; queue: string; party_state: string; party: string; guests: Guest[]; }
export interface Guest { party: string; agent: string; }
export interface DropPartyRequest { id: string; party: string; idempotency_key: string; tenant: string; }
export interface ThirdPartyRequest { id: string; agent?: string; queue?: string; number?: string; idempotency_key: string; tenant: string; }
export interface ConversationRequest { id: string; idempotency_key: string; tenant: string; }
export interface ConversationReply { }
export interface Callback { to: string; asked_ago_ms: number; tries: number; next_in_ms: number; }
export interface Leg { id: string; role: string; owner: number; epoch: number; phase: string; control: string; relay: string; codec: string; transport: string; is_audio_encrypted: boolean; }
export interface ShowContactRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); id: string; tenant: string; }
export interface ExplainRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); id: string; agent: string; limit: number; tenant: string; with_note: boolean; }
export interface Explanation { as_of?: AsOf; contact?: Contact; ahead: number; decision?: Decision; failed_offers: FailedOffer[]; agents: AgentReason[]; more_agents: boolean; story: Event[]; story_is_cut: boolean; trail: TrailMark[]; outcome: string; note: string; lines: LineQuality[]; }
export interface TraceRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); id: string; tenant: string; }
export interface TraceReply { as_of?: AsOf; contact?: Contact; steps: TraceStep[]; events: Event[]; media: LegMedia[]; missing: string[]; }
export interface TraceStep { utc_us: number; node: string; leg: string; agent: string; kind: string; direction: string; text: string; cseq: string; has_body: boolean; peer: string; transport: string; }
export interface LegMedia { leg: string; agent: string; relay: string; goes_on: boolean; duration_ms: number; received: number; lost: number; sent: number; jitter_us: number; round_trip_us: number; largest_gap_ms: number; mos?: number; }
export interface Decision { offer: number; ago_ms: number; agent: string; site: string; occasion: string; choice: string; strategy: string; rank: number; idle_ms: number; next_agent: string; next_rank: number; next_idle_ms: number; step: number; reserve_levels: number; queue_len: number; queue: string; }
export interface FailedOffer { offer: number; agent: string; ago_ms: number; how: string; }
export interface AgentReason { name: string; site: string; why: string; detail: string; }
export interface EndContactRequest { id: string; idempotency_key: string; tenant: string; by: string; }
export interface EndContactReply { }
export interface AddContactRequest { to: string; channel: string; from: string; site: string; idempotency_key: string; tenant: string; }
export interface AddContactReply { id: string; queue_len: number; }
export interface AnswerContactRequest { id: string; agent: string; idempotency_key: string; tenant: string; }
export interface AnswerContactReply { }
export interface SetPriorityRequest { id: string; priority: number; idempotency_key: string; tenant: string; }
export interface PlaceContactRequest { id: string; before: string; idempotency_key: string; tenant: string; }
export interface ContactPlacedReply { }
export interface CallBackRequest { id: string; to: string; idempotency_key: string; tenant: string; }
export interface CallBackReply { }
export interface IntervalsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); queue: string; last: number; tenant: string; agent: string; agents: boolean; from_utc_ms: number; to_utc_ms: number; page_size: number; page_token: string; }
export interface IntervalsReply { as_of?: AsOf; interval_ms: number; queues: QueueInterval[]; sites: SiteInterval[]; agents: AgentInterval[]; next_page_token: string; incomplete: boolean; outgoing: OutgoingInterval[]; kept_from_utc_ms: number; reasons: ReasonInterval[]; }
export interface ReasonInterval { start_utc_ms: number; name: string; reason: string; contacts: number; time_ms: number; }
export interface ReportRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; subject: string; name: string; from_utc_ms: number; to_utc_ms: number; by: string; time_zone: string; together: boolean; page_token: string; team: string; }
export interface QueueInterval { start_ms: number; queue: string; offered: number; answered: number; answered_in_time: number; abandoned: number; abandoned_in_time: number; abandoned_short: number; ended_waiting: number; turned_away: number; wait_answered_ms: number; wait_abandoned_ms: number; wait_max_ms: number; handled: number; talk_ms: number; wrap_up_ms: number; offers: number; offers_failed: number; requeued: number; service_level_ppm?: number; service_level_2_ppm?: number; speed_of_answer_ms?: number; handle_time_ms?: number; overflowed_in: number; overflowed_out: number; refused_full: number; refused_closed: number; refused_away: number; ringing_ms: number; ring_time_ms?: number; callbacks: number; called_back: number; hold_ms: number; start_utc_ms: number; service_level_of_answered_ppm?: number; }
export interface SiteInterval { start_ms: number; site: string; answered: number; from_elsewhere: number; talk_ms: number; wrap_up_ms: number; ringing_ms: number; available_ms: number; not_ready_ms: number; occupancy_ppm?: number; start_utc_ms: number; refused_unavailable: number; }
export interface AgentInterval { start_ms: number; agent: string; site: string; offers: number; answered: number; missed: number; talk_ms: number; wrap_up_ms: number; ringing_ms: number; available_ms: number; not_ready_ms: number; occupancy_ppm?: number; start_utc_ms: number; team: string; }
export interface PlanRequest { weights: Record<string, number>; agents: MembershipChange[]; steps: number; every_ms: number; idempotency_key: string; tenant: string; strand: boolean; confirmation: string; }
export interface PlanForecast { horizon_ms: number; arrivals: number; arrived_within_ms: number; sites: SiteForecast[]; total?: SiteForecast; expected_change: number; }
export interface SiteForecast { site: string; before?: Prospect; after?: Prospect; }
export interface Prospect { mean_wait_ms?: number; contacts: number; abandoned: number; answered: number; }
export interface ProposePlanRequest { tenant: string; }
export interface PlanProposal { plan?: PlanRequest; }
export interface PutScheduleRequest { name: string; calendar: string; plan?: PlanRequest; idempotency_key: string; tenant: string; }
export interface RemoveScheduleRequest { name: string; idempotency_key: string; }
export interface ScheduleChangedReply { }
export interface Schedule { name: string; calendar: string; plan?: PlanRequest; state: string; next_turn_utc_ms: number; obstacle: string; }
export interface MembershipChange { agent: string; join: string[]; leave: string[]; }
export interface PlanPreview { as_of?: AsOf; moved: number; stranded: number; agents: number; places: PlacePreview[]; stranded_queues: StrandedQueue[]; confirmation: string; sites: PlacePreview[]; }
export interface StrandedQueue { queue: string; waiting: number; numbers: string[]; }
export interface PlacePreview { queue: string; site: string; waiting_before: number; waiting_after: number; agents_before: number; agents_after: number; expected_wait_before_ms?: number; expected_wait_after_ms?: number; }
export interface PlanReply { plan: number; left_sites: string[]; left_agents: string[]; }
export interface PlanStatusRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface PlanStatusReply { as_of?: AsOf; plans: Plan[]; schedules: Schedule[]; }
export interface Plan { id: number; state: string; taken: number; steps: number; every_ms: number; began_ago_ms: number; next_in_ms?: number; weights: WeightChange[]; agents: MembershipChange[]; }
export interface WeightChange { site: string; from: number; to: number; now: number; }
export interface UndoPlanRequest { plan: number; idempotency_key: string; tenant: string; strand: boolean; }
export interface ListCalendarsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListCalendarsReply { as_of?: AsOf; calendars: Calendar[]; }
export interface ShowCalendarRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); name: string; tenant: string; }
export interface Calendar { name: string; source: string; zone: string; open: boolean; next_opening: string; next_closing: string; known_until: string; spans: number; queues: string[]; }
export interface PutCalendarRequest { name: string; source: string; idempotency_key: string; tenant: string; }
export interface PutCalendarReply { zone: string; spans: number; known_until: string; notes: string[]; }
export interface RemoveCalendarRequest { name: string; idempotency_key: string; tenant: string; }
export interface RemoveCalendarReply { }
export interface Prompt { name: string; language: string; length_ms: number; content_id: string; first_set: boolean; text: string; placeholder: boolean; replaced: boolean; }
export interface ListPromptsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListPromptsReply { as_of?: AsOf; prompts: Prompt[]; }
export interface GetPromptRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; name: string; language: string; }
export interface GetPromptReply { prompt?: Prompt; audio: string; }
export interface PutPromptRequest { tenant: string; name: string; language: string; audio: string; idempotency_key: string; polish: boolean; }
export interface RemovePromptRequest { tenant: string; name: string; language?: string; idempotency_key: string; }
export interface RemovePromptReply { }
export interface ListCallerListsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListCallerListsReply { as_of?: AsOf; lists: CallerList[]; dial_region: string; }
export interface CallerList { name: string; callers: number; prefixes: number; numbers: string[]; outdated: number; do_not_call: boolean; registered: number; register_date_utc_ms: number; warnings: string[]; oldest_register_date_utc_ms: number; }
export interface LoadRegisterRequest { tenant: string; idempotency_key: string; load: number; begin?: RegisterBegin; part?: RegisterPart; finish?: RegisterFinish; check?: RegisterBegin; }
export interface ImportCallersRequest { file: string; encoding: string; sheet: string; columns: string[]; tenant: string; list: string; idempotency_key: string; }
export interface ImportRegisterRequest { file: string; encoding: string; sheet: string; columns: string[]; tenant: string; list: string; idempotency_key: string; date_utc_ms: number; dial_region: string; keep_earlier: boolean; skip_unreadable: boolean; yes: boolean; }
export interface FileReply { columns: FileColumn[]; values: ColumnValue[]; added: number; changed: number; removed: number; unchanged: number; left_out: number; notes: string[]; }
export interface RegisterBegin { list: string; date_utc_ms: number; changed_areas: number[]; numbers: number; }
export interface RegisterPart { after: number; numbers: number[]; }
export interface RegisterFinish { keep_earlier: boolean; }
export interface LoadRegisterReply { load: number; }
export interface UnloadRegisterRequest { tenant: string; idempotency_key: string; list: string; }
export interface ShowCallersRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); list: string; after: string; limit: number; tenant: string; }
export interface ShowCallersReply { as_of?: AsOf; callers: string[]; more: boolean; }
export interface ChangeCallersRequest { list: string; add: string[]; remove: string[]; idempotency_key: string; tenant: string; }
export interface ChangeCallersReply { as_shown: number[]; }
export interface CheckCallersReply { problem: string; problem_at: number; new: number; room: number; absent: number; }
export interface ListSkillsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); name: string; tenant: string; }
export interface ListSkillsReply { as_of?: AsOf; skills: SkillStatus[]; }
export interface SkillStatus { name: string; agents: number; queues: string[]; numbers: string[]; waiting: number; }
export interface RemoveSkillRequest { name: string; replace: string; drop: boolean; idempotency_key: string; tenant: string; }
export interface RemoveSkillReply { }
export interface ListTenantsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ListTenantsReply { as_of?: AsOf; tenants: Tenant[]; }
export interface Tenant { name: string; quotas?: Quotas; queues: number; numbers: number; agents: number; contacts: number; }
export interface Quotas { queues?: number; numbers?: number; agents?: number; contacts?: number; }
export interface PutTenantRequest { name: string; quotas?: Quotas; idempotency_key: string; }
export interface PutTenantReply { }
export interface RemoveTenantRequest { name: string; idempotency_key: string; }
export interface RemoveTenantReply { }
export interface ConfigDocument { name: string; text: string; }
export interface ConfigPlanRequest { documents: ConfigDocument[]; prune: boolean; version?: number; tenant: string; }
export interface ConfigPlan { as_of?: AsOf; base_version: number; problems: ConfigProblem[]; changes: ConfigChange[]; impact?: ConfigImpact; warnings: ConfigProblem[]; new_skills: string[]; summary: string; flows: ConfigFlowImpact[]; }
export interface ConfigProblem { file: string; line: number; column: number; message: string; lacks_emergency_trunk: boolean; }
export interface ConfigChange { kind: string; name: string; action: string; fields: ConfigFieldChange[]; file: string; line: number; }
export interface ConfigFieldChange { key: string; before?: string; after?: string; }
export interface ConfigImpact { offered: number; stranded: number; moved: number; overflowed: number; ended: number; queues: ConfigQueueImpact[]; more_follows: boolean; }
export interface ConfigQueueImpact { queue: string; waiting_before: number; waiting_after: number; agents_before: number; agents_after: number; expected_wait_before_ms?: number; expected_wait_after_ms?: number; stranded: number; over_length: number; }
export interface ConfigApplyRequest { documents: ConfigDocument[]; prune: boolean; base_version?: number; author: string; comment: string; idempotency_key: string; tenant: string; }
export interface ConfigRollbackRequest { version: number; keep_new: boolean; base_version?: number; author: string; comment: string; idempotency_key: string; tenant: string; }
export interface ConfigApplied { version: number; changes: number; }
export interface ConfigHistoryRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); version?: number; tenant: string; }
export interface ConfigHistory { as_of?: AsOf; version: number; versions: ConfigVersion[]; }
export interface ConfigVersion { version: number; first: number; ago_ms: number; made: string; author: string; comment: string; summary: string; restores: number; kept: boolean; document: string; changes: ConfigChange[]; against: number; credentials: string[]; }
export interface ConfigExportRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); version?: number; tenant: string; }
export interface ConfigExport { as_of?: AsOf; version: number; document: string; }
export interface WatchEventsRequest { start: ("EVENT_START_NOW" | "EVENT_START_OLDEST" | "EVENT_START_AT"); index: number; position: number; end: ("EVENT_END_NEVER" | "EVENT_END_NOW"); tenant: string; kinds: string[]; queue: string; agent: string; caller_numbers: ("CALLER_NUMBERS_HIDDEN" | "CALLER_NUMBERS_SHOWN"); }
export interface EventBatch { as_of?: AsOf; events: Event[]; next_index: number; next_position: number; caught_up: boolean; }
export interface Event { index: number; position: number; number: number; cluster_time_ms: number; utc_ms: number; tenant: string; kind: string; contact: string; queue: string; to_queue: string; agent: string; site: string; to_site: string; offer: number; caller: string; called: string; reason: string; waited_ms: number; in_queue_ms: number; ring_ms: number; talk_ms: number; place: number; came_as: number; priority: number; from: string; to: string; lasted_ms: number; queues: string[]; left_queues: string[]; thing: string; name: string; plan: number; came_as_to: number; channel: string; tries: number; to_agent: string; flow: string; step: string; rating: number; direction: string; due_utc_ms: number; emergency?: EmergencyCall; outcome: string; team: string; amount: number; lead: number; answers: Record<string, string>; review: string; reference: string; }
export interface Flow { name: string; numbers: string[]; exit_queues: string[]; steps: FlowStep[]; }
export interface FlowStep { name: string; does: string; callers: number; settings: string; ways: FlowWay[]; }
export interface FlowWay { when: string; to: string; }
export interface ListFlowsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; name: string; }
export interface ListFlowsReply { as_of?: AsOf; flows: Flow[]; }
export interface RemoveFlowRequest { name: string; idempotency_key: string; tenant: string; }
export interface ConfigFlowImpact { flow: string; step: string; fate: string; callers: number; contacts: string[]; }
export interface TestFlowRequest { tenant: string; number: string; keys: string; caller: string; at_utc_ms?: number; open?: boolean; answers: string[]; documents: ConfigDocument[]; }
export interface FlowTest { as_of?: AsOf; trail: TrailMark[]; end: string; to: string; language: string; skill: string; priority: number; attributes: Record<string, string>; keys_left: string; }
export interface ShowAnnouncementRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface Announcement { as_of?: AsOf; prompt: string; on_for_ms: number; }
export interface AnnounceRequest { tenant: string; prompt: string; idempotency_key: string; }
export interface AnnounceReply { }
export interface SumsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; last: number; from_utc_ms: number; to_utc_ms: number; flow: string; queue: string; agent: string; }
export interface StepSums { flow: string; step: string; entered: number; hung_up: number; no_input: number; wrong_input: number; otherwise: number; keys: Record<string, number>; }
export interface StepSumsReply { as_of?: AsOf; steps: StepSums[]; }
export interface RatingSums { name: string; asked: number; given: number; mean?: number; ratings: number[]; }
export interface RatingSumsReply { as_of?: AsOf; queues: RatingSums[]; agents: RatingSums[]; }
export interface Grant { role: string; agent: string; rights: string[]; teams: string[]; queues: string[]; all_tenants?: boolean; }
export interface Identity { name: string; tenant: string; grant?: Grant; expires_utc_ms: number; web_urls: string[]; calls: string[]; }
export interface ListWaysRequest { }
export interface ListWaysReply { sign_on: boolean; }
export interface WhoAmIRequest { }
export interface SignInRequest { name: string; password: string; code: string; tenant: string; }
export interface SignInReply { token: string; identity?: Identity; needs_code: boolean; }
export interface BeginSignOnRequest { web_url: string; for_console: boolean; asks_again: boolean; }
export interface BeginSignOnReply { url: string; ticket: string; }
export interface FinishSignOnRequest { ticket: string; code: string; }
export interface SignOutRequest { }
export interface SignOutReply { }
export interface ChangePasswordRequest { password: string; new_password: string; }
export interface SetSecondFactorRequest { password: string; key: string; code: string; }
export interface UserChangedReply { has_password: boolean; tokens: Token[]; }
export interface ListUsersRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; page_size: number; page_token: string; }
export interface ListSessionsReply { as_of?: AsOf; sessions: OpenSession[]; next_page_token: string; }
export interface OpenSession { name: string; tenant: string; grant?: Grant; way: string; expires_utc_ms: number; }
export interface ListUsersReply { as_of?: AsOf; users: User[]; next_page_token: string; }
export interface User { name: string; tenant: string; grant?: Grant; has_password: boolean; has_second_factor: boolean; sessions: number; is_locked: boolean; }
export interface PutUserRequest { name: string; tenant: string; grant?: Grant; password: string; idempotency_key: string; all_teams: boolean; all_queues: boolean; }
export interface UserRequest { name: string; tenant: string; idempotency_key: string; keep_tokens: boolean; }
export interface ListTokensRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListTokensReply { as_of?: AsOf; tokens: Token[]; }
export interface Token { name: string; tenant: string; grant?: Grant; expires_utc_ms: number; expired: boolean; creator: string; creator_removed: boolean; }
export interface CreateTokenRequest { name: string; tenant: string; grant?: Grant; lasts_ms: number; }
export interface CreateTokenReply { token: string; expires_utc_ms: number; }
export interface RevokeTokenRequest { name: string; tenant: string; idempotency_key: string; }
export interface RevokeTokenReply { }
export interface Provider { issuer: string; client_id: string; scopes: string[]; name_claim: string; role_claim: string; rules: RoleRule[]; }
export interface RoleRule { value: string; tenant: string; grant?: Grant; }
export interface ShowSignOnRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ShowSignOnReply { as_of?: AsOf; provider?: Provider; has_client_secret: boolean; redirect_urls: string[]; }
export interface SetSignOnRequest { provider?: Provider; client_secret: string; idempotency_key: string; }
export interface RemoveSignOnRequest { idempotency_key: string; }
export interface SignOnChangedReply { redirect_urls: string[]; }
export interface ListHostsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListHostsReply { as_of?: AsOf; hosts: Host[]; }
export interface Host { host: string; has_token: boolean; used_by: string[]; }
export interface PutHostRequest { host: string; token: string; tenant: string; idempotency_key: string; }
export interface RemoveHostRequest { host: string; tenant: string; idempotency_key: string; }
export interface HostChangedReply { }
export interface ListWebhooksRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListWebhooksReply { as_of?: AsOf; webhooks: Webhook[]; }
export interface Webhook { name: string; tenant: string; url: string; kinds: string[]; caller_numbers: ("CALLER_NUMBERS_HIDDEN" | "CALLER_NUMBERS_SHOWN"); state: string; failure: string; lag_ms: number; next_index: number; next_position: number; gaps: number; header_name: string; all_tenants?: boolean; }
export interface PutWebhookRequest { name: string; tenant: string; url: string; kinds: string[]; caller_numbers: ("CALLER_NUMBERS_HIDDEN" | "CALLER_NUMBERS_SHOWN"); new_secret: boolean; start?: ("EVENT_START_NOW" | "EVENT_START_OLDEST" | "EVENT_START_AT"); index: number; position: number; idempotency_key: string; header?: string; all_tenants?: boolean; all_kinds: boolean; }
export interface PutWebhookReply { secret: string; }
export interface WebhookRequest { name: string; tenant: string; idempotency_key: string; }
export interface TestWebhookReply { failure: string; took_ms: number; }
export interface RemoveWebhookReply { }
export interface ListAuditRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; from_utc_ms: number; to_utc_ms: number; author: string; object: string; page_size: number; page_token: string; }
export interface ListAuditReply { as_of?: AsOf; records: AuditRecord[]; next_page_token: string; incomplete: boolean; }
export interface AuditRecord { id: string; utc_ms: number; author: string; author_tenant: string; source: string; call: string; tenant: string; outcome: string; reason: string; count: number; objects: AuditObject[]; }
export interface AuditObject { kind: string; name: string; action: string; fields: ConfigFieldChange[]; }
export interface DrillStep { kind: string; site: string; other_site: string; node: string; hold_ms?: number; recovery_ms?: number; silence_ms?: number; return_ms?: number; real_wait_ms?: number; backup_age_ms?: number; accept_risks: boolean; }
export interface DrillRequest { name: string; steps: DrillStep[]; idempotency_key: string; }
export interface PreviewedStep { step?: DrillStep; title: string; about: string; notice: string; obstacles: string[]; risks: string[]; when_cut_off: CutOffChoice[]; }
export interface DrillPreview { steps: PreviewedStep[]; }
export interface RunDrillReply { id: number; }
export interface Drill { id: number; name: string; steps: string[]; started_by: string; began_utc_ms: number; ended_utc_ms: number; verdict: string; step_verdicts: string[]; stopped_by: string; phase: string; run_by: string; fault_ends_in_ms?: number; }
export interface DrillStatusRequest { id: number; }
export interface CallersNow { waiting: number; talking: number; longest_wait_ms: number; }
export interface DrillMeasure { step: string; of: string; what: string; target: string; measured: string; result: string; }
export interface DrillStatusReply { as_of?: AsOf; drill?: Drill; test_callers?: CallersNow; real_callers?: CallersNow; nodes_down: string[]; findings: string[]; measures: DrillMeasure[]; }
export interface StopDrillRequest { idempotency_key: string; }
export interface DrillChangedReply { }
export interface DrillReport { id: number; json: string; sha256: string; html: string; }
export interface ListDrillsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface DrillPass { site: string; drill: number; utc_ms: number; }
export interface DrillKind { name: string; about: string; last_passes: DrillPass[]; }
export interface DrillSchedule { name: string; steps: string[]; calendar: string; every_ms: number; next_utc_ms: number; last_drill: number; obstacle: string; }
export interface ListDrillsReply { as_of?: AsOf; kinds: DrillKind[]; drills: Drill[]; schedules: DrillSchedule[]; test_calls?: SetTestCallsRequest; encrypted: boolean; }
export interface ReadinessRequest { with_waits: boolean; }
export interface ReadinessCheck { topic: string; holds: boolean; text: string; }
export interface SiteReadiness { site: string; survived: boolean; checks: ReadinessCheck[]; wait_ms?: number; wait_without_ms?: number; when_cut_off: CutOffChoice[]; }
export interface CutOffChoice { choice: string; is_set: boolean; text: string; }
export interface ReadinessReply { sites: SiteReadiness[]; warnings: string[]; }
export interface PutDrillScheduleRequest { name: string; steps: DrillStep[]; calendar: string; every_ms: number; idempotency_key: string; }
export interface SetTestCallsRequest { on: boolean; trunk: string; number: string; idempotency_key: string; }
export interface SetDrillEncryptionRequest { on: boolean; idempotency_key: string; }
export interface MakeTestCallsRequest { }
export interface TestCall { from: string; to: string; connected_ms?: number; problem: string; }
export interface TestCallsReply { calls: TestCall[]; }
export interface Oversight { recording: string; pause_left_ms?: number; collecting: boolean; help_asked_ms?: number; supervisors: Supervision[]; agents_are_told: boolean; }
export interface Supervision { supervisor: string; mode: string; ringing: boolean; }
export interface CollectDigitsRequest { id: string; flow: string; idempotency_key: string; tenant: string; }
export interface SuperviseRequest { id: string; supervisor: string; mode: string; idempotency_key: string; tenant: string; }
export interface Recording { contact: string; state: string; queue: string; agents: string[]; caller: string; called: string; began_utc_ms: number; length_ms: number; expires_utc_ms: number; held: boolean; caller_was_told: boolean; sites: string[]; short_of_copies: boolean; marks: RecordingMark[]; storage: string; }
export interface RecordingMark { kind: string; from_ms: number; to_ms: number; name: string; }
export interface ListRecordingsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; from_utc_ms: number; to_utc_ms: number; queue: string; agent: string; caller: string; held: boolean; page_size: number; page_token: string; match_last_digits: boolean; length?: TimeRange; team: string; }
export interface ListRecordingsReply { as_of?: AsOf; recordings: Recording[]; next_page_token: string; incomplete: boolean; }
export interface RecordingAudio { recording?: Recording; audio: string; }
export interface EraseRecordingRequest { id: string; from_ms?: number; to_ms?: number; idempotency_key: string; tenant: string; }
export interface EraseRecordingReply { recording?: Recording; sites_behind: string[]; storage_behind: string; }
export interface HoldRecordingRequest { id: string; lift: boolean; idempotency_key: string; tenant: string; }
export interface Storage { name: string; endpoint: string; region: string; bucket: string; prefix: string; addressing: string; key_id: string; site: string; takes: string; read_only: boolean; waiting: number; oldest_wait_ms: number; missing: number; problem: string; }
export interface ListStoragesRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ListStoragesReply { as_of?: AsOf; storages: Storage[]; }
export interface PutStorageRequest { name: string; endpoint?: string; region?: string; bucket?: string; prefix?: string; addressing?: string; key_id?: string; secret_key?: string; site?: string; takes?: string; take_over: boolean; }
export interface TestStorageRequest { name: string; }
export interface TestStorageReply { nodes: StorageTrial[]; }
export interface StorageTrial { node: string; checks: StorageCheck[]; }
export interface StorageCheck { what: string; took_ms: number; failure: string; }
export interface RemoveStorageRequest { name: string; forget: boolean; }
export interface RemoveStorageReply { }
export interface ListTeamsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListTeamsReply { as_of?: AsOf; teams: Team[]; }
export interface Team { name: string; display_name: string; parent: string; agents: number; }
export interface RemoveTeamRequest { name: string; idempotency_key: string; tenant: string; }
export interface BoardRequest { tenant: string; team: string; queues: string[]; }
export interface BoardReply { as_of?: AsOf; tiles: Tile[]; states: Record<string, number>; }
export interface Tile { agent: string; display_name: string; team: string; work: string; reason: string; in_state_ms: number; contact: string; queue: string; on_hold_ms?: number; lacks_phone: boolean; asks_for_help: boolean; level: string; then: string; line?: LineQuality; }
export interface ListAlertsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface AlertList { alerts: Alert[]; total: number; as_of?: AsOf; }
export interface Alert { rule: string; measure: string; level: string; queue: string; agent: string; team: string; amount: number; since_ms: number; }
export interface AlertRule { name: string; measure: string; queue: string; team: string; amber?: number; red?: number; for_ms: number; problem: string; }
export interface ListAlertRulesReply { as_of?: AsOf; rules: AlertRule[]; }
export interface PutAlertRuleRequest { rule?: AlertRule; idempotency_key: string; tenant: string; }
export interface RemoveAlertRuleRequest { name: string; idempotency_key: string; tenant: string; }
export interface AlertRuleChangedReply { }
export interface SavedReport { name: string; title: string; subject: string; only: string; team: string; by: string; time_zone: string; period: string; at: string; calendar: string; mail_to: string[]; webhook: string; author: string; next_utc_ms: number; last_sent_utc_ms: number; failure: string; }
export interface ListSavedReportsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface ListSavedReportsReply { as_of?: AsOf; reports: SavedReport[]; has_mail_server: boolean; webhooks: string[]; }
export interface PutSavedReportRequest { report?: SavedReport; idempotency_key: string; tenant: string; }
export interface SavedReportRequest { name: string; idempotency_key: string; tenant: string; }
export interface SavedReportChangedReply { }
export interface MailServer { host: string; port: number; security: string; user: string; from: string; domains: string[]; }
export interface ShowMailRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); }
export interface ShowMailReply { as_of?: AsOf; server?: MailServer; }
export interface SetMailRequest { server?: MailServer; password: string; idempotency_key: string; }
export interface RemoveMailRequest { idempotency_key: string; }
export interface TestMailRequest { to: string; }
export interface MailChangedReply { }
export interface LinesState { as_of?: AsOf; node: string; cut_off: boolean; relays: LineRelay[]; lines: string[]; calls: LineCall[]; turn?: TurnServer; web_urls: string[]; }
export interface LineRelay { name: string; region: string; }
export interface TurnServer { urls: string[]; username: string; credential: string; }
export interface LineCall { id: string; kind: string; state: string; lines: string[]; contact: string; party: string; queue: string; auto_answer: boolean; }
export interface OpenLineRequest { agent: string; tenant: string; relay: string; offer: string; }
export interface OpenLineReply { line: string; answer: string; }
export interface LineCallRequest { agent: string; tenant: string; call: string; lines: string[]; }
export interface CallForHelpRequest { agent: string; tenant: string; number: string; lines: string[]; }
export interface LineReply { call: string; }
export interface WidgetRequest { number: string; secret: string; relay: string; offer: string; call: string; lines: string[]; claims: string; }
export interface LineQuality { agent: string; relay: string; loss_percent: number; jitter_ms: number; round_trip_ms?: number; }
export interface GetPlanningRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; }
export interface PlanningOverview { as_of?: AsOf; time_zone: string; absence_percent: number; grace_ms: number; imports: PlanningImport[]; marks: PlanningMark[]; patterns: ShiftPattern[]; }
export interface PlanningImport { id: number; queue: string; file: string; from_utc_ms: number; to_utc_ms: number; count: number; }
export interface PlanningMark { id: number; queue: string; from: string; to: string; hours: string; effect: string; amount: number; note: string; }
export interface ShiftPattern { name: string; hours: string; time_zone: string; agents: string[]; staff: Record<string, number>; queues: string[]; from: string; until: string; }
export interface SetPlanningRequest { time_zone?: string; absence_percent?: number; grace_ms?: number; idempotency_key: string; tenant: string; }
export interface PlanningChangedReply { id: number; }
export interface ImportRequest { file: string; file_name: string; time_zone: string; own_time_zone: string; dates: string; queue: string; named: string; agent: string; skip_unknown: boolean; idempotency_key: string; tenant: string; encoding: string; sheet: string; columns: string[]; values: string[]; handling_unit: string; yes: boolean; }
export interface ImportReply { import?: PlanningImport; time_zone: string; notes: string[]; reading: string[]; added_ms: number; removed_ms: number; columns: FileColumn[]; values: ColumnValue[]; findings: string[]; }
export interface FileColumn { place: number; title: string; role: string; }
export interface FileQuestion { needs: string; cause: string; line: number; column: string; value: string; choices: string[]; titles: string[]; }
export interface PutMarkRequest { mark?: PlanningMark; idempotency_key: string; tenant: string; }
export interface RemovePlanningRequest { id: number; idempotency_key: string; tenant: string; }
export interface PutPatternRequest { pattern?: ShiftPattern; own_time_zone: string; idempotency_key: string; tenant: string; }
export interface EndPatternRequest { name: string; from: string; idempotency_key: string; tenant: string; }
export interface ForecastRequest { queue: string; from: string; days: number; time_zone: string; ahead_days: number; page_token: string; tenant: string; }
export interface ForecastReply { time_zone: string; quarters: ForecastPeriod[]; days: ForecastPeriod[]; total?: ForecastPeriod; notes: string[]; next_page_token: string; }
export interface ForecastPeriod { start_utc_ms: number; offered: number; low: number; high: number; handling_s?: number; average: number; came?: number; error_percent?: number; average_error_percent?: number; in_range_percent?: number; }
export interface StaffingRequest { from: string; days: number; time_zone: string; queue: string; skill: string; site: string; lost_sites: string[]; help_at: string; need_only: boolean; all_tenants: boolean; page_token: string; tenant: string; }
export interface StaffingReply { time_zone: string; quarters: StaffingPeriod[]; hours: StaffingPeriod[]; total?: StaffingPeriod; by_queue: StaffingPeriod[]; by_skill: StaffingPeriod[]; by_site: StaffingPeriod[]; target_percent: number; suggestion: PatternCount[]; unreached_hours: number; notes: string[]; next_page_token: string; more_agents_for: AgentsFor[]; }
export interface AgentsFor { agents: number; queues: string[]; skills: string[]; }
export interface StaffingPeriod { start_utc_ms: number; name: string; offered: number; needed: number; scheduled: number; needed_hours: number; scheduled_hours: number; lacking_hours: number; service_level?: number; service_level_low?: number; service_level_high?: number; abandoned?: number; service_level_came?: number; service_level_with_all?: number; more_agents: Record<string, number>; service_level_with_more?: number; }
export interface PatternCount { name: string; hours: string; people: number; suggested: number; }
export interface AdviceRequest { time_zone: string; page_token: string; }
export interface Advice { time_zone: string; hours: SafeHour[]; schedules: ProposedSchedule[]; notes: string[]; next_page_token: string; }
export interface SafeHour { site: string; start_utc_ms: number; offered: number; late: number; service_level: number; }
export interface ProposedSchedule { name: string; hours: string; weights: Record<string, number>; }
export interface ShiftsRequest { from: string; days: number; time_zone: string; agent: string; team: string; page_token: string; tenant: string; }
export interface ShiftsReply { time_zone: string; shifts: Shift[]; next_page_token: string; }
export interface Shift { agent: string; site: string; people: number; from_utc_ms: number; to_utc_ms: number; pattern: string; }
export interface AdherenceReply { agents: AgentAdherence[]; notes: string[]; next_page_token: string; }
export interface AgentAdherence { agent: string; site: string; scheduled_ms: number; kept_ms: number; excused_ms: number; unplanned_ms: number; adherence_percent?: number; }
export interface AdherenceNowReply { time_zone: string; agents: AgentOnShift[]; }
export interface AgentOnShift { agent: string; site: string; state: string; reason: string; from_utc_ms: number; to_utc_ms: number; }
export interface ListCampaignsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; campaign: string; }
export interface ListCampaignsReply { as_of?: AsOf; campaigns: Campaign[]; }
export interface Campaign { name: string; description: string; queue: string; mode: string; state: string; notice: string; leads: number; fresh: number; waiting: number; previewed: number; ringing: number; talking: number; results: Record<string, number>; answered: number; abandoned: number; counted_since_utc_ms: number; abandoned_percent_max: number; allowance: number; answer_rate_ppm: number; mean_talk_ms: number; agents: number; automatic_agents: number; }
export interface CampaignRequest { campaign: string; idempotency_key: string; tenant: string; }
export interface Lead { numbers: string[]; name: string; reference: string; time_zone: string; consent_source: string; consent_ends_utc_ms: number; attributes: LeadAttribute[]; has_opted_out: boolean; refusal: string; shares_reference: boolean; unclear_mark: string; is_notice: boolean; }
export interface LeadAttribute { title: string; value: string; }
export interface AddLeadsRequest { campaign: string; leads: Lead[]; dial_region: string; tenant: string; by_reference: boolean; }
export interface ImportLeadsRequest { campaign: string; file: string; dial_region: string; dates: string; columns: string[]; time_zone: string; tenant: string; encoding: string; sheet: string; values: string[]; by_reference: boolean; }
export interface LeadChoice { leads: number[]; numbers: string[]; references: string[]; name: string; states: string[]; results: string[]; }
export interface ListLeadsRequest { campaign: string; choice?: LeadChoice; page_size: number; page_token: string; tenant: string; }
export interface ListLeadsReply { leads: CampaignLead[]; next_page_token: string; }
export interface CampaignLead { id: number; lead?: Lead; state: string; calls: number; result: string; last_utc_ms: number; }
export interface ChangeLeadsRequest { campaign: string; choice?: LeadChoice; dry_run: boolean; tenant: string; }
export interface ChangeLeadsReply { chosen: number; changed: number; unknown_numbers: number[]; unknown_references: string[]; unknown_leads: number[]; }
export interface LeadsReply { added: number; left_out: Record<string, number>; remarks: LeadRemark[]; notes: string[]; opted_out: number; values: ColumnValue[]; corrected: number; closed: number; columns: FileColumn[]; }
export interface ColumnValue { title: string; text: string; count: number; meaning: string; }
export interface LeadRemark { line: number; reason: string; text: string; question?: FileQuestion; }
export interface DecideLeadRequest { agent: string; contact: string; decision: string; idempotency_key: string; tenant: string; }
export interface DeskLead { contact: string; campaign: string; stage: string; lead?: Lead; number: string; try_number: number; preview_left_ms?: number; has_machine_message: boolean; has_opted_out: boolean; }
export interface ListAttemptsRequest { campaign: string; from_utc_ms: number; to_utc_ms: number; page_token: string; tenant: string; }
export interface ListAttemptsReply { attempts: CampaignAttempt[]; next_page_token: string; }
export interface CampaignAttempt { id: number; lead: number; began_utc_ms: number; number: string; name: string; reference: string; time_zone: string; consent_source: string; consent_ends_utc_ms: number; try_number: number; mode: string; shown_number: string; ring_ms: number; lasted_ms: number; result: string; has_opted_out: boolean; agent: string; contact: string; message: string[]; outcome: string; }
export interface ListFormsRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; purpose: string; }
export interface ListFormsReply { as_of?: AsOf; forms: Form[]; }
export interface Form { name: string; title: string; purpose: string; version: string; pages: number; fields: number; users: string[]; json: string; }
export interface ShowFormRequest { consistency: ("CONSISTENCY_LOCAL" | "CONSISTENCY_LINEARIZABLE"); tenant: string; name: string; version: string; idempotency_key: string; }
export interface PutFormRequest { tenant: string; json: string; replaces?: string; idempotency_key: string; }
export interface TestFormRequest { tenant: string; name: string; json: string; answers: Record<string, string>; attributes: Record<string, string>; }
export interface FormTest { flaws: FormFlaw[]; filled?: FilledForm; }
export interface FormFlaw { page: string; field: string; text: string; }
export interface FilledForm { form: string; version: string; title: string; purpose: string; pages: FormPage[]; next_page: string; outcome: string; score?: FormScore; page_count: number; notice: string; }
export interface FormPage { name: string; title: string; text: string; fields: FormField[]; collect: string; saved: boolean; }
export interface FormField { name: string; label: string; help: string; kind: string; choices: string[]; required: boolean; min?: number; max?: number; not_applicable: boolean; weight: number; fatal: boolean; answer: string; fault: string; points?: number; points_max: number; }
export interface FormScore { hundredths: number; fatal: boolean; }
export interface OpenScriptsRequest { tenant: string; id: string; agent: string; }
export interface OpenScriptsReply { scripts: FilledForm[]; survey?: FilledForm; }
export interface SavePageRequest { tenant: string; id: string; agent: string; form: string; page: string; answers: Record<string, string>; step: ("NEXT" | "STAY" | "TRY"); }
export interface FormAnswersRequest { tenant: string; form: string; from_utc_ms: number; to_utc_ms: number; queue: string; team: string; page_size: number; page_token: string; }
export interface ListAnswersReply { answers: FormAnswers[]; fields: string[]; next_page_token: string; incomplete: boolean; }
export interface FormAnswers { contact: string; began_utc_ms: number; version: string; queue: string; agents: string[]; last_page: string; finished: boolean; outcome: string; answers: Record<string, string>; erased: boolean; }
export interface FormReport { begun: number; finished: number; pages: PageSums[]; fields: FieldSums[]; counted_from_utc_ms: number; incomplete: boolean; contacts_min: number; }
export interface PageSums { name: string; title: string; reached: number; stopped: number; }
export interface FieldSums { name: string; label: string; kind: string; answered: number; counts: Count[]; mean?: Mean; measure: string; measured?: Mean; }
export interface Count { answer: string; count: number; }
export interface Mean { count: number; mean: number; margin?: number; }
export interface SearchArticlesRequest { tenant: string; text: string; queue: string; agent: string; page_size: number; page_token: string; }
export interface SearchArticlesReply { articles: Article[]; total: number; next_page_token: string; }
export interface Article { name: string; title: string; text: string; queues: string[]; changed_utc_ms: number; }
export interface ArticleRequest { tenant: string; name: string; agent: string; }
export interface ImportArticlesRequest { file: string; encoding: string; sheet: string; columns: string[]; tenant: string; }
export interface PutArticlesRequest { tenant: string; articles: Article[]; }
export interface ListReviewsRequest { tenant: string; agent: string; team: string; form: string; state: string; cause: string; contact: string; from_utc_ms: number; to_utc_ms: number; with_scorings: boolean; page_size: number; page_token: string; }
export interface ListReviewsReply { reviews: Review[]; next_page_token: string; incomplete: boolean; }
export interface ReviewRequest { tenant: string; id: string; agent: string; }
export interface Review { id: string; contact: string; began_utc_ms: number; agent: string; team: string; queue: string; form: string; version: string; cause: string; state: string; score?: FormScore; opened_utc_ms: number; scorings: Scoring[]; reviewers: string[]; remarks: ReviewRemark[]; blank?: FilledForm; recording?: Recording; task: string; may: string[]; erased: boolean; }
export interface Scoring { reviewer: string; given_utc_ms: number; filled?: FilledForm; comments: ReviewComment[]; }
export interface ReviewComment { text: string; field: string; at_ms?: number; }
export interface ReviewRemark { kind: string; by: string; utc_ms: number; text: string; }
export interface OpenReviewRequest { tenant: string; contact: string; agent: string; form: string; calibration: boolean; }
export interface DrawReviewsRequest { tenant: string; form: string; week_utc_ms: number; }
export interface DrawReviewsReply { from_utc_ms: number; calls: number; agents: number; opened: number; }
export interface ScoreReviewRequest { tenant: string; id: string; agent: string; answers: Record<string, string>; comments: ReviewComment[]; text: string; dry_run: boolean; }
export interface RespondToReviewRequest { tenant: string; id: string; agent: string; dispute: boolean; text: string; }
export interface CloseReviewRequest { tenant: string; id: string; withdraw: boolean; text: string; }
export interface QualityRequest { tenant: string; team: string; agent: string; queue: string; form: string; from_utc_ms: number; to_utc_ms: number; }
export interface QualityReply { all?: QualitySums; weeks: QualitySums[]; teams: QualitySums[]; agents: QualitySums[]; agents_hidden: boolean; open: number; disputed: number; incomplete: boolean; }
export interface QualitySums { name: string; from_utc_ms: number; random?: Mean; chosen?: Mean; rating?: Mean; csat?: Mean; nps?: Mean; fatal: number; }
export interface Calls {
  "Agents.ExtendWrapUp": [ExtendWrapUpRequest, AgentStateReply];
  "Agents.List": [ListAgentsRequest, ListAgentsReply];
  "Agents.LogIn": [LogInRequest, AgentStateReply];
  "Agents.LogOut": [LogOutRequest, AgentStateReply];
  "Agents.Put": [PutAgentRequest, PutReply];
  "Agents.ReadSheet": [ReadSheetRequest, Sheet];
  "Agents.Release": [ReleaseRequest, AgentStateReply];
  "Agents.Remove": [RemoveAgentRequest, PutReply];
  "Agents.SetNotReady": [SetNotReadyRequest, AgentStateReply];
  "Agents.SetPassword": [SetPasswordRequest, SetPasswordReply];
  "Agents.SetPasswords": [SetPasswordsRequest, BatchReply];
  "Agents.SetPin": [SetPinRequest, SetPasswordReply];
  "Agents.SetReady": [SetReadyRequest, AgentStateReply];
  "Agents.SetStates": [SetAgentStatesRequest, BatchReply];
  "Alerts.List": [ListAlertsRequest, AlertList];
  "Alerts.ListRules": [ListAlertsRequest, ListAlertRulesReply];
  "Alerts.PutRule": [PutAlertRuleRequest, AlertRuleChangedReply];
  "Alerts.RemoveRule": [RemoveAlertRuleRequest, AlertRuleChangedReply];
  "Articles.Import": [ImportArticlesRequest, FileReply];
  "Articles.Plan": [ImportArticlesRequest, FileReply];
  "Articles.Put": [PutArticlesRequest, PutReply];
  "Articles.Remove": [ArticleRequest, PutReply];
  "Articles.Search": [SearchArticlesRequest, SearchArticlesReply];
  "Articles.Show": [ArticleRequest, Article];
  "Audit.List": [ListAuditRequest, ListAuditReply];
  "Calendars.List": [ListCalendarsRequest, ListCalendarsReply];
  "Calendars.Put": [PutCalendarRequest, PutCalendarReply];
  "Calendars.Remove": [RemoveCalendarRequest, RemoveCalendarReply];
  "Calendars.Show": [ShowCalendarRequest, Calendar];
  "Callers.Change": [ChangeCallersRequest, ChangeCallersReply];
  "Callers.Check": [ChangeCallersRequest, CheckCallersReply];
  "Callers.Import": [ImportCallersRequest, FileReply];
  "Callers.ImportRegister": [ImportRegisterRequest, FileReply];
  "Callers.List": [ListCallerListsRequest, ListCallerListsReply];
  "Callers.LoadRegister": [LoadRegisterRequest, LoadRegisterReply];
  "Callers.Plan": [ImportCallersRequest, FileReply];
  "Callers.PlanRegister": [ImportRegisterRequest, FileReply];
  "Callers.Show": [ShowCallersRequest, ShowCallersReply];
  "Callers.UnloadRegister": [UnloadRegisterRequest, PutReply];
  "Campaigns.AddLeads": [AddLeadsRequest, LeadsReply];
  "Campaigns.CloseLeads": [ChangeLeadsRequest, ChangeLeadsReply];
  "Campaigns.Decide": [DecideLeadRequest, PutReply];
  "Campaigns.ImportLeads": [ImportLeadsRequest, LeadsReply];
  "Campaigns.List": [ListCampaignsRequest, ListCampaignsReply];
  "Campaigns.ListAttempts": [ListAttemptsRequest, ListAttemptsReply];
  "Campaigns.ListLeads": [ListLeadsRequest, ListLeadsReply];
  "Campaigns.Pause": [CampaignRequest, Campaign];
  "Campaigns.PlanLeads": [ImportLeadsRequest, LeadsReply];
  "Campaigns.Remove": [CampaignRequest, PutReply];
  "Campaigns.ReopenLeads": [ChangeLeadsRequest, ChangeLeadsReply];
  "Campaigns.Start": [CampaignRequest, Campaign];
  "Center.Watch": [WatchCenterRequest, CenterUpdate];
  "Cluster.Backup": [BackupRequest, BackupReply];
  "Cluster.ConfirmRestore": [ConfirmRestoreRequest, ConfirmRestoreReply];
  "Cluster.Diagnose": [DiagnoseRequest, Diagnosis];
  "Cluster.Drain": [DrainRequest, DrainReply];
  "Cluster.FinishUpgrade": [UpgradeRequest, UpgradeReply];
  "Cluster.HoldUpgrade": [UpgradeRequest, UpgradeReply];
  "Cluster.Init": [InitRequest, InitReply];
  "Cluster.Join": [JoinRequest, JoinReply];
  "Cluster.Links": [LinksRequest, LinksReply];
  "Cluster.PlanUpgrade": [PlanUpgradeRequest, UpgradePlan];
  "Cluster.Remove": [RemoveNodeRequest, RemoveNodeReply];
  "Cluster.Reseal": [ResealRequest, ResealReply];
  "Cluster.SetRole": [SetRoleRequest, SetRoleReply];
  "Cluster.Status": [StatusRequest, StatusReply];
  "Cluster.TransferLeader": [TransferLeaderRequest, TransferLeaderReply];
  "Config.Apply": [ConfigApplyRequest, ConfigApplied];
  "Config.Export": [ConfigExportRequest, ConfigExport];
  "Config.History": [ConfigHistoryRequest, ConfigHistory];
  "Config.Plan": [ConfigPlanRequest, ConfigPlan];
  "Config.Rollback": [ConfigRollbackRequest, ConfigApplied];
  "Contacts.Accept": [AnswerContactRequest, AnswerContactReply];
  "Contacts.Add": [AddContactRequest, AddContactReply];
  "Contacts.CallBack": [CallBackRequest, CallBackReply];
  "Contacts.Decline": [AnswerContactRequest, AnswerContactReply];
  "Contacts.End": [EndContactRequest, EndContactReply];
  "Contacts.Erase": [EraseCallerRequest, EraseCallerReply];
  "Contacts.Explain": [ExplainRequest, Explanation];
  "Contacts.GetVoicemail": [ShowContactRequest, Voicemail];
  "Contacts.GiveBack": [AnswerContactRequest, AnswerContactReply];
  "Contacts.List": [ListContactsRequest, ListContactsReply];
  "Contacts.ListErasures": [ListErasuresRequest, ListErasuresReply];
  "Contacts.Place": [PlaceContactRequest, ContactPlacedReply];
  "Contacts.Search": [SearchContactsRequest, SearchContactsReply];
  "Contacts.SetOutcome": [SetOutcomeRequest, SetOutcomeReply];
  "Contacts.SetPriority": [SetPriorityRequest, ContactPlacedReply];
  "Contacts.Show": [ShowContactRequest, Contact];
  "Contacts.Trace": [TraceRequest, TraceReply];
  "Conversations.AskForHelp": [ConversationRequest, ConversationReply];
  "Conversations.Collect": [CollectDigitsRequest, ConversationReply];
  "Conversations.Consult": [ThirdPartyRequest, ConversationReply];
  "Conversations.Drop": [DropPartyRequest, ConversationReply];
  "Conversations.Hold": [ConversationRequest, ConversationReply];
  "Conversations.Join": [ConversationRequest, ConversationReply];
  "Conversations.PauseRecording": [ConversationRequest, ConversationReply];
  "Conversations.Record": [ConversationRequest, ConversationReply];
  "Conversations.Resume": [ConversationRequest, ConversationReply];
  "Conversations.ResumeRecording": [ConversationRequest, ConversationReply];
  "Conversations.Supervise": [SuperviseRequest, ConversationReply];
  "Conversations.Transfer": [ThirdPartyRequest, ConversationReply];
  "Desk.CallerHistory": [CallerHistoryRequest, CallerHistoryReply];
  "Desk.Choices": [DeskChoicesRequest, DeskChoices];
  "Desk.Day": [DeskDayRequest, AgentInterval];
  "Desk.Directory": [DirectoryRequest, DirectoryReply];
  "Desk.DisplayNames": [DisplayNamesRequest, DisplayNamesReply];
  "Desk.Watch": [WatchDeskRequest, DeskState];
  "Dialling.Call": [CallRequest, CallReply];
  "Dialling.CancelPromise": [CancelPromiseRequest, PromiseReply];
  "Dialling.ListAbandoned": [AgentsListRequest, SearchContactsReply];
  "Dialling.ListEmergencyCalls": [ListEmergencyCallsRequest, ListEmergencyCallsReply];
  "Dialling.ListPromises": [AgentsListRequest, ListPromisesReply];
  "Dialling.ListRinging": [AgentsListRequest, ListRingingReply];
  "Dialling.PickUp": [PickUpRequest, CallReply];
  "Dialling.Promise": [PromiseRequest, PromiseReply];
  "Dialling.Test": [DialTestRequest, DialTestReply];
  "Drills.List": [ListDrillsRequest, ListDrillsReply];
  "Drills.MakeTestCalls": [MakeTestCallsRequest, TestCallsReply];
  "Drills.Preview": [DrillRequest, DrillPreview];
  "Drills.PutSchedule": [PutDrillScheduleRequest, DrillChangedReply];
  "Drills.Readiness": [ReadinessRequest, ReadinessReply];
  "Drills.RemoveSchedule": [RemoveScheduleRequest, DrillChangedReply];
  "Drills.Report": [DrillStatusRequest, DrillReport];
  "Drills.Run": [DrillRequest, RunDrillReply];
  "Drills.SetEncryption": [SetDrillEncryptionRequest, DrillChangedReply];
  "Drills.SetTestCalls": [SetTestCallsRequest, DrillChangedReply];
  "Drills.Status": [DrillStatusRequest, DrillStatusReply];
  "Drills.Stop": [StopDrillRequest, DrillChangedReply];
  "Events.Watch": [WatchEventsRequest, EventBatch];
  "Flows.Announce": [AnnounceRequest, AnnounceReply];
  "Flows.List": [ListFlowsRequest, ListFlowsReply];
  "Flows.Remove": [RemoveFlowRequest, PutReply];
  "Flows.ShowAnnouncement": [ShowAnnouncementRequest, Announcement];
  "Flows.Test": [TestFlowRequest, FlowTest];
  "Forms.List": [ListFormsRequest, ListFormsReply];
  "Forms.ListAnswers": [FormAnswersRequest, ListAnswersReply];
  "Forms.Put": [PutFormRequest, Form];
  "Forms.Remove": [ShowFormRequest, PutReply];
  "Forms.Report": [FormAnswersRequest, FormReport];
  "Forms.Show": [ShowFormRequest, Form];
  "Forms.Test": [TestFormRequest, FormTest];
  "Hosts.List": [ListHostsRequest, ListHostsReply];
  "Hosts.Put": [PutHostRequest, HostChangedReply];
  "Hosts.Remove": [RemoveHostRequest, HostChangedReply];
  "Lines.CallForHelp": [CallForHelpRequest, LineReply];
  "Lines.Close": [LineCallRequest, LineReply];
  "Lines.HangUp": [LineCallRequest, LineReply];
  "Lines.Open": [OpenLineRequest, OpenLineReply];
  "Lines.Ring": [LineCallRequest, LineReply];
  "Lines.Take": [LineCallRequest, LineReply];
  "Lines.Watch": [WatchDeskRequest, LinesState];
  "Mail.Remove": [RemoveMailRequest, MailChangedReply];
  "Mail.Set": [SetMailRequest, MailChangedReply];
  "Mail.Show": [ShowMailRequest, ShowMailReply];
  "Mail.Test": [TestMailRequest, MailChangedReply];
  "Phones.List": [ListPhonesRequest, ListPhonesReply];
  "Phones.Remove": [RemovePhoneRequest, PutReply];
  "Phones.Seat": [SeatRequest, SeatReply];
  "Phones.SetPassword": [SetPasswordRequest, SetPasswordReply];
  "Phones.SetPasswords": [SetPasswordsRequest, BatchReply];
  "Planning.AddShifts": [ImportRequest, ImportReply];
  "Planning.Adherence": [ShiftsRequest, AdherenceReply];
  "Planning.AdherenceNow": [ShiftsRequest, AdherenceNowReply];
  "Planning.Advise": [AdviceRequest, Advice];
  "Planning.EndPattern": [EndPatternRequest, PlanningChangedReply];
  "Planning.Forecast": [ForecastRequest, ForecastReply];
  "Planning.Get": [GetPlanningRequest, PlanningOverview];
  "Planning.ImportHistory": [ImportRequest, ImportReply];
  "Planning.ImportShifts": [ImportRequest, ImportReply];
  "Planning.PlanAddedShifts": [ImportRequest, ImportReply];
  "Planning.PlanHistory": [ImportRequest, ImportReply];
  "Planning.PlanShifts": [ImportRequest, ImportReply];
  "Planning.PutMark": [PutMarkRequest, PlanningChangedReply];
  "Planning.PutPattern": [PutPatternRequest, PlanningChangedReply];
  "Planning.Remove": [RemovePlanningRequest, PlanningChangedReply];
  "Planning.Set": [SetPlanningRequest, PlanningChangedReply];
  "Planning.Shifts": [ShiftsRequest, ShiftsReply];
  "Planning.Staffing": [StaffingRequest, StaffingReply];
  "Prompts.Get": [GetPromptRequest, GetPromptReply];
  "Prompts.List": [ListPromptsRequest, ListPromptsReply];
  "Prompts.Put": [PutPromptRequest, Prompt];
  "Prompts.Remove": [RemovePromptRequest, RemovePromptReply];
  "Queues.List": [ListQueuesRequest, ListQueuesReply];
  "Queues.ListNumbers": [ListNumbersRequest, ListNumbersReply];
  "Queues.PreviewChange": [PreviewChangeRequest, ChangePreview];
  "Queues.PreviewRetire": [RetireQueueRequest, RetirePreview];
  "Queues.Put": [PutQueueRequest, PutReply];
  "Queues.PutNumber": [PutNumberRequest, PutReply];
  "Queues.Remove": [RemoveQueueRequest, PutReply];
  "Queues.RemoveNumber": [RemoveNumberRequest, PutReply];
  "Queues.Retire": [RetireQueueRequest, RetireQueueReply];
  "Rebalance.Apply": [PlanRequest, PlanReply];
  "Rebalance.Forecast": [PlanRequest, PlanForecast];
  "Rebalance.Preview": [PlanRequest, PlanPreview];
  "Rebalance.Propose": [ProposePlanRequest, PlanProposal];
  "Rebalance.PutSchedule": [PutScheduleRequest, ScheduleChangedReply];
  "Rebalance.RemoveSchedule": [RemoveScheduleRequest, ScheduleChangedReply];
  "Rebalance.Status": [PlanStatusRequest, PlanStatusReply];
  "Rebalance.Undo": [UndoPlanRequest, PlanReply];
  "Recordings.Erase": [EraseRecordingRequest, EraseRecordingReply];
  "Recordings.Hold": [HoldRecordingRequest, Recording];
  "Recordings.List": [ListRecordingsRequest, ListRecordingsReply];
  "Recordings.Play": [ShowContactRequest, RecordingAudio];
  "Recordings.Show": [ShowContactRequest, Recording];
  "Reviews.Close": [CloseReviewRequest, Review];
  "Reviews.Draw": [DrawReviewsRequest, DrawReviewsReply];
  "Reviews.List": [ListReviewsRequest, ListReviewsReply];
  "Reviews.Open": [OpenReviewRequest, Review];
  "Reviews.Play": [ReviewRequest, RecordingAudio];
  "Reviews.Quality": [QualityRequest, QualityReply];
  "Reviews.Respond": [RespondToReviewRequest, Review];
  "Reviews.Score": [ScoreReviewRequest, Review];
  "Reviews.Show": [ReviewRequest, Review];
  "SavedReports.List": [ListSavedReportsRequest, ListSavedReportsReply];
  "SavedReports.Put": [PutSavedReportRequest, SavedReportChangedReply];
  "SavedReports.Remove": [SavedReportRequest, SavedReportChangedReply];
  "SavedReports.Send": [SavedReportRequest, SavedReportChangedReply];
  "Scripts.Open": [OpenScriptsRequest, OpenScriptsReply];
  "Scripts.Save": [SavePageRequest, FilledForm];
  "Sessions.BeginSignOn": [BeginSignOnRequest, BeginSignOnReply];
  "Sessions.ChangePassword": [ChangePasswordRequest, UserChangedReply];
  "Sessions.FinishSignOn": [FinishSignOnRequest, SignInReply];
  "Sessions.ListWays": [ListWaysRequest, ListWaysReply];
  "Sessions.SetSecondFactor": [SetSecondFactorRequest, UserChangedReply];
  "Sessions.SignIn": [SignInRequest, SignInReply];
  "Sessions.SignOut": [SignOutRequest, SignOutReply];
  "Sessions.WhoAmI": [WhoAmIRequest, Identity];
  "Settings.Change": [ChangeSettingsRequest, PutReply];
  "Settings.Describe": [DescribeSettingsRequest, SettingDefinitions];
  "Settings.Show": [ShowSettingsRequest, ShowSettingsReply];
  "SignOn.Remove": [RemoveSignOnRequest, SignOnChangedReply];
  "SignOn.Set": [SetSignOnRequest, SignOnChangedReply];
  "SignOn.Show": [ShowSignOnRequest, ShowSignOnReply];
  "Sites.List": [ListSitesRequest, ListSitesReply];
  "Sites.ServeAlone": [ServeAloneRequest, ServeAloneReply];
  "Sites.SetCap": [SetSiteCapRequest, SiteChangedReply];
  "Sites.SetState": [SetSiteStateRequest, SiteChangedReply];
  "Sites.SetWeight": [SetSiteWeightRequest, SiteChangedReply];
  "Skills.List": [ListSkillsRequest, ListSkillsReply];
  "Skills.Remove": [RemoveSkillRequest, RemoveSkillReply];
  "Statistics.Intervals": [IntervalsRequest, IntervalsReply];
  "Statistics.Ratings": [SumsRequest, RatingSumsReply];
  "Statistics.Report": [ReportRequest, IntervalsReply];
  "Statistics.Steps": [SumsRequest, StepSumsReply];
  "Storages.List": [ListStoragesRequest, ListStoragesReply];
  "Storages.Put": [PutStorageRequest, Storage];
  "Storages.Remove": [RemoveStorageRequest, RemoveStorageReply];
  "Storages.Test": [TestStorageRequest, TestStorageReply];
  "Teams.Board": [BoardRequest, BoardReply];
  "Teams.List": [ListTeamsRequest, ListTeamsReply];
  "Teams.Remove": [RemoveTeamRequest, PutReply];
  "Tenants.List": [ListTenantsRequest, ListTenantsReply];
  "Tenants.Put": [PutTenantRequest, PutTenantReply];
  "Tenants.Remove": [RemoveTenantRequest, RemoveTenantReply];
  "Tokens.Create": [CreateTokenRequest, CreateTokenReply];
  "Tokens.List": [ListTokensRequest, ListTokensReply];
  "Tokens.Revoke": [RevokeTokenRequest, RevokeTokenReply];
  "Trunks.List": [ListTrunksRequest, ListTrunksReply];
  "Trunks.Remove": [RemoveTrunkRequest, PutReply];
  "Trunks.SetPassword": [SetTrunkPasswordRequest, SetPasswordReply];
  "Trunks.Test": [TestTrunkRequest, TestTrunkReply];
  "Users.EndSessions": [UserRequest, UserChangedReply];
  "Users.List": [ListUsersRequest, ListUsersReply];
  "Users.ListSessions": [ListUsersRequest, ListSessionsReply];
  "Users.Put": [PutUserRequest, UserChangedReply];
  "Users.Remove": [UserRequest, UserChangedReply];
  "Users.RemoveSecondFactor": [UserRequest, UserChangedReply];
  "Users.SetPassword": [SetPasswordRequest, UserChangedReply];
  "Webhooks.List": [ListWebhooksRequest, ListWebhooksReply];
  "Webhooks.Put": [PutWebhookRequest, PutWebhookReply];
  "Webhooks.Remove": [WebhookRequest, RemoveWebhookReply];
  "Webhooks.Test": [WebhookRequest, TestWebhookReply];
  "Widgets.Call": [WidgetRequest, LineReply];
  "Widgets.Close": [WidgetRequest, LineReply];
  "Widgets.Get": [WidgetRequest, LinesState];
  "Widgets.HangUp": [WidgetRequest, LineReply];
  "Widgets.Open": [WidgetRequest, OpenLineReply];
  "Widgets.Take": [WidgetRequest, LineReply];
}

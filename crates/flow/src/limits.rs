//! Limits of call flows.

/// Steps of one flow. At the limit: the flow is refused.
pub const STEPS_MAX: usize = 100;
/// Steps that one call may take, in all flows together. At the limit: the caller goes to the number's queue.
pub const STEPS_TAKEN_MAX: u16 = 200;
/// Silent steps that one log entry runs for a caller. The next entry goes on.
pub const SILENT_STEPS_MAX: usize = 16;
/// Wrong or missing inputs after which a step goes on by itself, unless it names another number.
pub const USUAL_TRIES: u8 = 2;
/// The `tries` of a step. At the limit: the step is refused.
pub const TRIES_MAX: u8 = 9;
/// Prompts of one step or queue setting. At the limit: the setting is refused.
pub const PROMPTS_MAX: usize = 16;
/// Digits that one step collects. At the limit: the step is refused.
pub const DIGITS_MAX: usize = 32;
/// Attributes of one call. At the limit: further ones are left out.
pub const ATTRIBUTES_MAX: usize = 20;
/// Characters of an attribute's name or value.
pub const ATTRIBUTE_LEN_MAX: usize = 200;
/// Answers that an `ask` step tells apart.
pub const ANSWERS_MAX: usize = 32;
/// Length of a voicemail, or of an announcement by phone. At the limit: the recording ends.
pub const RECORDING_MS_MAX: u32 = 120_000;
/// How long before the end of a prompt the next step is decided. It covers a commit across continents.
pub const LEAD_MS: u32 = 600;
/// How long an agent who has heard a voicemail by phone has to press a key. Then the next one plays.
pub const LISTENER_CHOOSES_MS: u32 = 8_000;

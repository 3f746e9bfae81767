//! Limits of forms.

/// Pages of one form. At the limit: the form is refused.
pub const PAGES_MAX: usize = 60;
/// Fields of one form. At the limit: the form is refused.
pub const FIELDS_MAX: usize = 200;
/// Questions of one survey. At the limit: the form is refused.
pub const SURVEY_FIELDS_MAX: usize = 20;
/// One form as it is stored, in bytes. At the limit: the form is refused.
pub const FORM_BYTES_MAX: usize = 48 * 1024;
/// Choices of one field. At the limit: the form is refused.
pub const CHOICES_MAX: usize = 100;
/// Entries of one page's `go`. At the limit: the form is refused.
pub const WAYS_MAX: usize = 20;
/// Characters of a page's text. At the limit: the form is refused.
pub const PAGE_TEXT_LEN_MAX: usize = 8_000;
/// Characters of a condition. At the limit: the form is refused.
pub const CONDITION_LEN_MAX: usize = 500;
/// Brackets and `not` inside each other in a condition. At the limit: the form is refused.
pub const CONDITION_DEPTH_MAX: usize = 8;
/// Characters of one answer, or of one comment in a review. At the limit: it is refused.
pub const ANSWER_LEN_MAX: usize = 2_000;
/// All answers of one contact to one form, in bytes. At the limit: the page is refused, and earlier ones stay.
pub const ANSWERS_BYTES_MAX: usize = 20 * 1024;
/// The highest number that a survey can ask for. At the limit: the form is refused.
pub const KEYED_NUMBER_MAX: u64 = 999;

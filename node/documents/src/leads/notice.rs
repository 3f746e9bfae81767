//! A notice is a row that tells only when a person's consent ends. It adds no lead, and corrects nothing else.

use tandem_proto::api::v1 as api;

use super::NO_ZONE;

/// `None` if the row names no end, or opts its person out, which goes further.
#[must_use]
pub fn notice_of(row: &api::Lead) -> Option<api::Lead> {
    (row.consent_ends_utc_ms > 0 && !row.has_opted_out).then(|| api::Lead {
        numbers: row.numbers.clone(),
        name: row.name.clone(),
        reference: row.reference.clone(),
        shares_reference: row.shares_reference,
        consent_ends_utc_ms: row.consent_ends_utc_ms,
        refusal: row.refusal.clone(),
        time_zone: NO_ZONE.to_owned(),
        is_notice: true,
        ..api::Lead::default()
    })
}

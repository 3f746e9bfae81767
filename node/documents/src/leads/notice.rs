//! A notice is a row that tells only when a person's consent ends. It adds no lead, and corrects nothing else.

use tandem_proto::api::v1 as api;

/// A notice has this as its time zone. No such zone exists, so a node that does not know notices adds none as a lead.
const NOTICE_ZONE: &str = "(only the end of a consent)";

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
        time_zone: NOTICE_ZONE.to_owned(),
        ..api::Lead::default()
    })
}

#[must_use]
pub fn is_notice(row: &api::Lead) -> bool {
    row.time_zone == NOTICE_ZONE && row.consent_ends_utc_ms > 0 && !row.has_opted_out
}

//! For upgrade tests: a simulated next machine version appends a mark to each contact row. The mark
//! represents a new field in the table that can have the most rows.

use std::fmt::Debug;

use super::{Contact, ContactV1, contact_bytes, from_version_1};
use crate::{
    encode,
    ids::{ContactId, TenantId},
    row_map::Numbered,
    table::{MACHINE_VERSION, Row, TableTag},
};

/// The version without the mark.
const RELEASED: u8 = 2;
const MARK: &[u8] = b"next";

impl Row for Contact {
    type Key = ContactId;
    type RowMap<V: Clone + Debug> = Numbered<ContactId, V>;
    const TABLE: TableTag = TableTag::Contact;
    const VERSION: u8 = RELEASED + 1;

    fn key(&self) -> ContactId {
        self.id
    }
    fn tenant(&self) -> TenantId {
        self.tenant
    }
    fn write_key(id: &ContactId, to: &mut Vec<u8>) {
        to.extend_from_slice(&contact_bytes(*id));
    }
    fn version_under(machine_version: u16) -> u8 {
        if machine_version < MACHINE_VERSION { RELEASED } else { Self::VERSION }
    }
    fn encode_as(&self, version: u8, to: &mut Vec<u8>) -> Option<()> {
        (version >= RELEASED).then(|| encode::append(self, to))?;
        if version > RELEASED {
            to.extend_from_slice(MARK);
        }
        Some(())
    }
    fn decode(body: &[u8]) -> postcard::Result<(Self, &[u8])> {
        let body = body.strip_suffix(MARK).ok_or(postcard::Error::DeserializeUnexpectedEnd)?;
        postcard::take_from_bytes(body)
    }
    fn decode_older(version: u8, body: &[u8]) -> Option<Self> {
        match (version, postcard::take_from_bytes(body)) {
            (RELEASED, Ok((contact, []))) => Some(contact),
            _ => from_version_1::<ContactV1, _>(version, body),
        }
    }
}

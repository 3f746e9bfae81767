//! Finds the session description in a body of several parts (RFC 2046 section 5.1, RFC 5621): carriers
//! add location or ISUP data beside it. An emergency call passes such a location on.

use crate::limits::{LIST_VALUES_MAX, MULTIPART_DEPTH_MAX};
use crate::message::{HeaderName, Headers, MediaType};
use crate::meter::tick;
use crate::scan::unquote;
use crate::text::SipText;
use bytes::Bytes;
use std::collections::BTreeSet;

/// The session description of a body: the body itself for `application/sdp`, its first such part for
/// `multipart/*`, `None` for any other type or when no part is one.
pub fn sdp_part(content_type: &MediaType, body: &Bytes) -> Option<Bytes> {
    if content_type.is_sdp() {
        return Some(body.clone());
    }
    let is_sdp = |part: Bytes| content_of(&part).filter(|(kind, _)| kind.is_sdp());
    parts_of(content_type, body).find_map(is_sdp).map(|(_, content)| content)
}

/// The PIDF-LO documents in a message's body (RFC 6442), each as a part with its own headers.
pub fn location_parts(headers: &Headers, body: &Bytes) -> Vec<Bytes> {
    let is_location = |kind: &MediaType| kind.is("application", "pidf+xml");
    let Ok(Some(content_type)) = headers.content_type() else { return Vec::new() };
    if !is_location(&content_type) {
        let has_location =
            |part: &Bytes| content_of(part).is_some_and(|(kind, _)| is_location(&kind));
        return parts_of(&content_type, body).filter(has_location).collect();
    }
    let mut part = b"Content-Type: application/pidf+xml\r\n".to_vec();
    if let Some(id) = headers.first(&HeaderName::Other(SipText::from_static("Content-ID"))) {
        part.extend([b"Content-ID: ", id.as_bytes(), b"\r\n"].concat());
    }
    vec![[&part[..], b"\r\n", body, b"\r\n"].concat().into()]
}

/// A body with a session description and these further parts, and its Content-Type.
pub fn with_parts(description: &[u8], parts: &[Bytes]) -> (SipText, Bytes) {
    // No line of a part may begin with the boundary, so it differs from each at one place at least.
    let lines = parts.iter().flat_map(|part| part.split(|byte| *byte == b'\n'));
    let taken: BTreeSet<&[u8]> =
        lines.filter_map(|line| line.get(.."--tandem00000".len())).collect();
    let boundary = (0..).map(|number| format!("tandem{number:05x}"));
    let boundary = boundary
        .into_iter()
        .find(|it| !taken.contains(format!("--{it}").as_bytes()))
        .unwrap_or_default();
    let mut body = format!("--{boundary}\r\nContent-Type: application/sdp\r\n\r\n").into_bytes();
    body.extend([description, b"\r\n"].concat());
    for part in parts {
        body.extend([format!("--{boundary}\r\n").as_bytes(), part].concat());
    }
    body.extend(format!("--{boundary}--\r\n").into_bytes());
    (
        SipText::copy_of(&format!("multipart/mixed;boundary={boundary}")).unwrap_or_default(),
        body.into(),
    )
}

/// There are none unless the body is multipart. One that is multipart itself stands for its parts (RFC 5621 section 4.2).
fn parts_of(content_type: &MediaType, body: &Bytes) -> impl Iterator<Item = Bytes> + use<> {
    let mut all = own_parts(content_type, body);
    for _ in 1..MULTIPART_DEPTH_MAX {
        let opened = |part: Bytes| match content_of(&part) {
            Some((kind, content)) if kind.kind.eq_ignore_case("multipart") => {
                own_parts(&kind, &content)
            }
            _ => vec![part],
        };
        all = all.into_iter().take(LIST_VALUES_MAX).flat_map(opened).collect();
    }
    all.into_iter().take(LIST_VALUES_MAX)
}

fn own_parts(content_type: &MediaType, body: &Bytes) -> Vec<Bytes> {
    let is_multipart = content_type.kind.eq_ignore_case("multipart");
    let boundary = if is_multipart { content_type.params.value("boundary") } else { None };
    boundary.map(|boundary| parts(body, &unquote(boundary.as_bytes()))).unwrap_or_default()
}

/// The parts between the boundary lines; a last part without its closing line is cut off.
fn parts(body: &Bytes, boundary: &[u8]) -> Vec<Bytes> {
    let mut parts = Vec::new();
    if boundary.is_empty() || boundary.len() > BOUNDARY_BYTES_MAX {
        return parts;
    }
    let (mut part_start, mut at) = (None, 0);
    for line in body.split_inclusive(|b| *b == b'\n') {
        tick(line.len());
        let end = at + line.len();
        if let Some(mark) = boundary_mark(line, boundary) {
            if let Some(start) = part_start {
                parts.push(body.slice(start..at));
            }
            part_start = (mark == Mark::Next).then_some(end);
        }
        at = end;
    }
    parts
}

/// RFC 2046 section 5.1.1.
const BOUNDARY_BYTES_MAX: usize = 70;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mark {
    Next,
    Last,
}

fn boundary_mark(line: &[u8], boundary: &[u8]) -> Option<Mark> {
    let rest = line.trim_ascii_end().strip_prefix(b"--")?.strip_prefix(boundary)?;
    match rest {
        b"" => Some(Mark::Next),
        b"--" => Some(Mark::Last),
        _ => None,
    }
}

/// The type and the content of a part.
fn content_of(part: &Bytes) -> Option<(MediaType, Bytes)> {
    let mut at = 0;
    let mut kind = None;
    for line in part.split_inclusive(|b| *b == b'\n') {
        tick(line.len());
        at += line.len();
        let text = line.trim_ascii_end();
        if text.is_empty() {
            return Some((kind?, part.slice(at..)));
        }
        let Some(colon) = text.iter().position(|b| *b == b':') else { continue };
        let (name, value) = text.split_at(colon);
        if name.trim_ascii().eq_ignore_ascii_case(b"content-type") {
            let value = value.get(1..).unwrap_or_default().trim_ascii();
            let value = SipText::new(Bytes::copy_from_slice(value)).ok()?;
            kind = MediaType::parse(&value).ok();
        }
    }
    None
}

//! Turns a file that people import into text. A sheet of a workbook becomes the CSV that a spreadsheet would save of it, so
//! every import reads both by the same rules (`docs/operating/files.md`).

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use tandem_common::text::{self, Decoder, Encoding, NoText, UTF_8};

use crate::{
    file_error::{FileError, Needs, Question},
    workbook,
};

/// Room that is set aside before a file is read. Only leads and registers may have more.
const ROOM_BYTES_MAX: usize = 64 * 1024 * 1024;
// How such files begin. Every workbook that is read is a zip file.
const ZIP: &[u8] = b"PK\x03\x04";
const GZIP: &[u8] = b"\x1f\x8b";
const OLD_OFFICE: &[u8] = b"\xd0\xcf\x11\xe0";

/// What a file does not say about itself.
#[derive(Debug, Clone)]
pub struct SavedAs {
    pub encoding: &'static Encoding,
    /// The sheet of a workbook, by its name or its place from 1. Without it, only one sheet may have content.
    pub sheet: Option<String>,
    /// Otherwise a line break in a workbook's cell becomes a blank, and each line has the number of its row.
    pub keeps_line_breaks: bool,
}

impl Default for SavedAs {
    fn default() -> Self {
        Self { encoding: UTF_8, sheet: None, keeps_line_breaks: false }
    }
}

impl SavedAs {
    /// From the fields of a request, which may be empty.
    ///
    /// # Errors
    /// That the encoding is unknown.
    pub fn named(encoding: &str, sheet: &str) -> Result<Self, String> {
        let encoding = if encoding.is_empty() { UTF_8 } else { text::encoding_named(encoding)? };
        let sheet = (!sheet.is_empty()).then(|| sheet.to_owned());
        Ok(Self { encoding, sheet, ..Self::default() })
    }

    /// The text of a file. That of a workbook may have at most `bytes_max`, which also bounds what it unpacks to.
    ///
    /// # Errors
    /// Why it cannot be read, and what to do.
    pub fn text(&self, bytes: &[u8], bytes_max: usize) -> io::Result<String> {
        if bytes.starts_with(GZIP) {
            return Err(io::Error::other("it is packed; unpack it first"));
        }
        if bytes.starts_with(OLD_OFFICE) {
            return Err(io::Error::other(
                "it is an .xls file, or has a password; save it as .xlsx without one",
            ));
        }
        if bytes.starts_with(ZIP) {
            return workbook::as_csv(bytes, self, bytes_max).map_err(io::Error::other);
        }
        if self.sheet.is_some() {
            return Err(io::Error::other("it is no workbook, so it has no sheets; omit --sheet"));
        }
        let mended = mend_folded_letters(bytes);
        let bytes = mended.as_deref().unwrap_or(bytes);
        Decoder::new(self.encoding).decode(bytes, true).map_err(with_advice)
    }
}

/// True for the first bytes of a workbook or an archive, which cannot be read piece by piece.
#[must_use]
pub fn is_packed(bytes: &[u8]) -> bool {
    [ZIP, GZIP, OLD_OFFICE].iter().any(|mark| bytes.starts_with(mark))
}

/// Opens a file, or standard input for "-".
///
/// # Errors
/// What the system says.
pub fn open(file: &Path) -> io::Result<Box<dyn Read>> {
    Ok(if file.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(File::open(file)?) })
}

/// Reads all of it.
///
/// # Errors
/// What the system says, or that it is too large.
pub fn read(file: &Path, bytes_max: usize) -> io::Result<Vec<u8>> {
    read_from(open(file)?, bytes_max)
}

/// The same for a file that is open.
pub fn read_from(source: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    // Untouched room costs nothing, and growing would take three times as much.
    let mut bytes = Vec::with_capacity(bytes_max.min(ROOM_BYTES_MAX) + 1);
    if source.take(bytes_max as u64 + 1).read_to_end(&mut bytes)? > bytes_max {
        let mib = bytes_max >> 20;
        return Err(io::Error::other(format!(
            "it is larger than {mib} MiB; export it in several parts"
        )));
    }
    Ok(bytes)
}

pub(crate) fn with_advice(error: NoText) -> io::Error {
    match error {
        NoText::Malformed { line, .. } => io::Error::other(Question::new(Needs::Encoding, error.to_string()).line(line).or(
            "name its encoding, as --encoding windows-1252 for Excel in Western Europe and the Americas, windows-1250 in Central Europe, or windows-1251 for Cyrillic letters",
        )),
        NoText::Misnamed { .. } => io::Error::other(FileError::from(Question::new(Needs::Encoding, error.to_string()))),
        NoText::Binary => error.into(),
    }
}

/// iCalendar folds its lines by bytes, also within a letter (RFC 5545 section 3.1). The file would then be no UTF-8.
fn mend_folded_letters(bytes: &[u8]) -> Option<Vec<u8>> {
    let head = bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes).get(..15)?;
    if !head.eq_ignore_ascii_case(b"BEGIN:VCALENDAR") {
        return None;
    }
    let mut mended = Vec::with_capacity(bytes.len());
    for byte in bytes {
        if let (0x80..0xc0, [before @ .., b'\n', b' ' | b'\t']) = (byte, &mended[..]) {
            mended.truncate(before.strip_suffix(b"\r").unwrap_or(before).len());
        }
        mended.push(*byte);
    }
    Some(mended)
}

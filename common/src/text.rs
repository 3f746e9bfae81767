//! Turns the bytes of a file into text. A file is UTF-8, or UTF-16 with its byte order mark, unless its encoding is named.
//! Nothing is guessed, because a wrong guess garbles the title of a column that says who must not be called.

use std::io;

use encoding_rs::DecoderResult;
pub use encoding_rs::{Encoding, UTF_8};

/// A file with settings, certificates or a key, in bytes.
/// At the limit: refused.
const SMALL_FILE_BYTES_MAX: u64 = 1024 * 1024;

/// Reads a file with settings, certificates or a key.
///
/// # Errors
/// What the system says, or that the file is too large to be one of those.
pub fn read_small(path: &std::path::Path) -> std::io::Result<Vec<u8>> {
    use std::io::Read;
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path)?.take(SMALL_FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
    if read as u64 > SMALL_FILE_BYTES_MAX {
        return Err(std::io::Error::other("it is larger than 1 MiB"));
    }
    Ok(bytes)
}

/// The encoding with this name, such as `windows-1252`.
///
/// # Errors
/// What to write instead.
pub fn encoding_named(name: &str) -> Result<&'static Encoding, String> {
    Encoding::for_label_no_replacement(name.as_bytes()).ok_or_else(|| {
        "this encoding is unknown; write one such as windows-1252 or windows-1251".to_owned()
    })
}

/// Why bytes are no text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoText {
    #[error("line {line} is not {encoding}; save the file as UTF-8")]
    Malformed { line: usize, encoding: &'static str },
    #[error("it is no text; save it as UTF-8, and a spreadsheet as CSV, .xlsx or .ods")]
    Binary,
    #[error("it is UTF-8, and {encoding} would garble it; leave the encoding out, or name utf-8")]
    Misnamed { encoding: &'static str },
}

impl From<NoText> for io::Error {
    fn from(error: NoText) -> Self {
        Self::other(error)
    }
}

/// Decodes a file piece by piece, with LF behind each line.
pub struct Decoder {
    decoder: encoding_rs::Decoder,
    lines_before: usize,
    /// The last piece has ended with a CR, whose LF may begin the next one.
    is_after_cr: bool,
    allows_zeros: bool,
    /// `None` unless an encoding of one byte for each letter is named, and the bytes so far are UTF-8 too.
    as_utf8: Option<Utf8SoFar>,
}

/// Any bytes are a text in an encoding such as windows-1252, so its decoder never notices that it was named wrongly.
#[derive(Default)]
struct Utf8SoFar {
    is_beyond_ascii: bool,
    /// The beginning of a letter that goes on in the next piece.
    unfinished: Vec<u8>,
}

impl Utf8SoFar {
    /// `None` if these bytes are no UTF-8.
    fn followed_by(self, piece: &[u8]) -> Option<Self> {
        let joined;
        let bytes = if self.unfinished.is_empty() {
            piece
        } else {
            joined = [self.unfinished.as_slice(), piece].concat();
            joined.as_slice()
        };
        let whole = match std::str::from_utf8(bytes) {
            Ok(text) => text.len(),
            Err(error) if error.error_len().is_none() => error.valid_up_to(),
            Err(_) => return None,
        };
        Some(Self {
            is_beyond_ascii: self.is_beyond_ascii || !piece.is_ascii(),
            unfinished: bytes[whole..].to_vec(),
        })
    }
}

impl std::fmt::Debug for Decoder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.decoder.encoding().name())
    }
}

impl Decoder {
    /// A byte order mark overrules the encoding.
    #[must_use]
    pub fn new(encoding: &'static Encoding) -> Self {
        Self {
            decoder: encoding.new_decoder(),
            lines_before: 0,
            is_after_cr: false,
            allows_zeros: false,
            as_utf8: encoding.is_single_byte().then(Utf8SoFar::default),
        }
    }

    /// For a log, in which a crash may have left zero bytes. In other files they show that it is no text.
    #[must_use]
    pub fn of_log(encoding: &'static Encoding) -> Self {
        Self { allows_zeros: true, ..Self::new(encoding) }
    }

    /// The text of the next bytes, which may end within a letter.
    ///
    /// # Errors
    /// [`NoText`].
    pub fn decode(&mut self, bytes: &[u8], is_last: bool) -> Result<String, NoText> {
        let room = self.decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        let mut text = String::with_capacity(room.expect("the bytes are in memory"));
        let (result, _) =
            self.decoder.decode_to_string_without_replacement(bytes, &mut text, is_last);
        let ends_with_cr = text.ends_with('\r');
        if std::mem::replace(&mut self.is_after_cr, ends_with_cr) && text.starts_with('\n') {
            text.remove(0);
        }
        if text.contains('\r') {
            text = text.replace("\r\n", "\n").replace('\r', "\n");
        }
        self.lines_before += text.matches('\n').count();
        if !self.allows_zeros && text.contains('\0') {
            return Err(NoText::Binary);
        }
        if result != DecoderResult::InputEmpty {
            let encoding = self.decoder.encoding().name();
            return Err(NoText::Malformed { line: self.lines_before + 1, encoding });
        }
        self.as_utf8 = self.as_utf8.take().and_then(|so_far| so_far.followed_by(bytes));
        if is_last && self.is_misnamed() {
            return Err(NoText::Misnamed { encoding: self.decoder.encoding().name() });
        }
        Ok(text)
    }

    fn is_misnamed(&self) -> bool {
        let is_utf8 = |all: &Utf8SoFar| all.is_beyond_ascii && all.unfinished.is_empty();
        // A byte order mark may have overruled the name.
        self.decoder.encoding().is_single_byte() && self.as_utf8.as_ref().is_some_and(is_utf8)
    }
}

/// The text of a whole file whose encoding cannot be named, with LF behind each line.
///
/// # Errors
/// When it is no text.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    Ok(Decoder::new(UTF_8).decode(bytes, true)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAIN: &str = "# Müller\nmon 09:00–17:00\n";
    const WESTERN: &[u8] = b"# M\xfcller\r\nmon 09:00\x9617:00\r\n";

    // Goal: the same text comes out however it was saved, and wherever a piece ends.
    #[test]
    fn encodings_and_line_ends() {
        let wide = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
            let units = PLAIN.encode_utf16().flat_map(bytes);
            mark.into_iter().chain(units).collect::<Vec<u8>>()
        };
        let western = encoding_named("Windows-1252").expect("a known encoding");
        for (saved, encoding) in [
            (PLAIN.as_bytes().to_vec(), UTF_8),
            (format!("\u{feff}{PLAIN}").into_bytes(), western),
            (PLAIN.replace('\n', "\r\n").into_bytes(), UTF_8),
            (PLAIN.replace('\n', "\r").into_bytes(), UTF_8),
            (wide([0xff, 0xfe], u16::to_le_bytes), UTF_8),
            (wide([0xfe, 0xff], u16::to_be_bytes), UTF_8),
            (WESTERN.to_vec(), western),
        ] {
            for at in 0..saved.len() {
                let mut decoder = Decoder::new(encoding);
                let first = decoder.decode(&saved[..at], false).expect("a text");
                assert_eq!(first + &decoder.decode(&saved[at..], true).expect("a text"), PLAIN);
            }
        }
    }

    // Goal: UTF-8 is refused under the name of a one-byte encoding wherever a piece ends, and nothing else is.
    #[test]
    fn a_wrong_name_is_refused() {
        let western = encoding_named("windows-1252").expect("a known encoding");
        let misnamed = Err(NoText::Misnamed { encoding: "windows-1252" });
        for (saved, expected) in [
            ("Désinscrit\noui".as_bytes(), misnamed),
            (b"Phone\n1".as_slice(), Ok("Phone\n1")),
            (b"Ren\xe9".as_slice(), Ok("René")),
            (b"\xc3\xa9 \xe9 ".as_slice(), Ok("Ã© é ")),
        ] {
            for at in 0..=saved.len() {
                let mut decoder = Decoder::new(western);
                let first = decoder.decode(&saved[..at], false).expect("a text");
                let text = decoder.decode(&saved[at..], true).map(|rest| first + &rest);
                assert_eq!(text, expected.map(str::to_owned));
            }
        }
    }

    // Goal: no encoding is guessed, and the refusal names the line.
    #[test]
    fn nothing_is_guessed() {
        let decoded = |bytes: &[u8]| Decoder::new(UTF_8).decode(bytes, true);
        let malformed = NoText::Malformed { line: 3, encoding: "UTF-8" };
        assert_eq!(decoded(&[PLAIN.as_bytes(), WESTERN].concat()), Err(malformed));
        assert_eq!(decoded(b"PK\x03\x04\x14\0\0\0\xfc"), Err(NoText::Binary));
        assert!(encoding_named("ansi").is_err());
    }
}

//! Text files as people save them: with a byte order mark, in UTF-16 or an old code page, with other line ends. Node and
//! relay read one settings file, and must agree on what it says.

/// What Windows-1252 has from 0x80 on, where Latin-1 has control codes.
const WINDOWS: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}',
    '\u{90}', '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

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

/// The text of a file, with LF behind each line.
///
/// # Errors
/// When it is no text.
pub fn decode(bytes: &[u8]) -> std::io::Result<String> {
    let wide = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.chunks_exact(2).map(|pair| unit([pair[0], pair[1]])).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => wide(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => wide(rest, u16::from_be_bytes),
        bytes => {
            let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
            // What is no UTF-8 was saved by an old program, in letters of one byte.
            let old = |_| bytes.iter().copied().map(windows_letter).collect();
            std::str::from_utf8(bytes).map_or_else(old, str::to_owned)
        }
    };
    if text.contains('\0') {
        return Err(std::io::Error::other(
            "it is no text: save it as UTF-8, and a spreadsheet as CSV",
        ));
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

fn windows_letter(byte: u8) -> char {
    let own = usize::from(byte).checked_sub(0x80).and_then(|at| WINDOWS.get(at));
    own.copied().unwrap_or(char::from(byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: the same text comes out however it was saved; what is no text says so.
    #[test]
    fn encodings_and_line_ends() {
        let plain = "# Müller\nmon 09:00–17:00\n";
        let wide = |mark: [u8; 2], bytes: fn(u16) -> [u8; 2]| {
            let units = plain.encode_utf16().flat_map(bytes);
            mark.into_iter().chain(units).collect::<Vec<u8>>()
        };
        for saved in [
            plain.as_bytes().to_vec(),
            format!("\u{feff}{plain}").into_bytes(),
            plain.replace('\n', "\r\n").into_bytes(),
            plain.replace('\n', "\r").into_bytes(),
            wide([0xff, 0xfe], u16::to_le_bytes),
            wide([0xfe, 0xff], u16::to_be_bytes),
            b"# M\xfcller\r\nmon 09:00\x9617:00\r\n".to_vec(),
        ] {
            assert_eq!(decode(&saved).expect("a text"), plain);
        }
        let workbook = decode(b"PK\x03\x04\x14\0\0\0").expect_err("no text");
        assert!(workbook.to_string().contains("CSV"), "{workbook}");
    }
}

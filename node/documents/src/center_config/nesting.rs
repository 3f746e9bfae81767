//! How deep TOML nests and how much it holds, found before it is parsed.
//!
//! The parser limits brackets, and the parts of one dotted key, but not both together. A few kilobytes could make a
//! value thousands of levels deep, and reading or dropping it would overflow the stack.

use toml_parser::{Source, lexer::TokenKind};

/// Levels of brackets and dotted keys in a configuration file or a setting's value.
/// At the limit: refused.
pub(super) const NESTING_MAX: usize = 32;

/// Tables in the configuration files of one call; each part of a dotted key makes one.
/// At the limit: refused.
///
/// A table takes about a kilobyte of memory, however few bytes it is written with.
pub const TABLES_MAX: usize = 200_000;
/// Keys, values, signs and blanks in the configuration files of one call.
/// At the limit: refused.
pub const TOKENS_MAX: usize = 3_000_000;

/// True when these texts together have too many tables or tokens.
pub fn hold_too_much<'a>(texts: impl Iterator<Item = &'a str>) -> bool {
    let (mut tables, mut before) = (0, TokenKind::Newline);
    texts.flat_map(|text| Source::new(text).lex()).enumerate().any(|(count, token)| {
        tables += usize::from(match token.kind() {
            TokenKind::Dot | TokenKind::LeftCurlyBracket => true,
            TokenKind::LeftSquareBracket => before == TokenKind::Newline,
            _ => false,
        });
        if token.kind() != TokenKind::Whitespace {
            before = if token.kind() == TokenKind::Eof { TokenKind::Newline } else { token.kind() };
        }
        tables > TABLES_MAX || count >= TOKENS_MAX
    })
}

/// The byte at which a text nests too deeply, if it does.
pub(super) fn too_deep_at(text: &str) -> Option<usize> {
    // The open brackets: what closes each, and the depth before it.
    let mut open: Vec<(TokenKind, usize)> = Vec::new();
    let mut depth = 0;
    for token in Source::new(text).lex() {
        match token.kind() {
            TokenKind::Dot => depth += 1,
            TokenKind::LeftSquareBracket => {
                open.push((TokenKind::RightSquareBracket, depth));
                depth += 1;
            }
            TokenKind::LeftCurlyBracket => {
                open.push((TokenKind::RightCurlyBracket, depth));
                depth += 1;
            }
            TokenKind::Comma => depth = open.last().map_or(depth, |(_, before)| before + 1),
            TokenKind::Newline if open.is_empty() => depth = 0,
            other => {
                let closed = open.pop_if(|(closer, _)| *closer == other);
                depth = closed.map_or(depth, |(_, before)| before);
            }
        }
        if depth > NESTING_MAX {
            return Some(token.span().start());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: headers, braces and dots count as tables, over all files; lists do not.
    #[test]
    fn tables_at_their_limit() {
        let half = "[[a]]\nb.c = { d = [1] }\ne = {}\n".repeat(TABLES_MAX / 8);
        assert!(!hold_too_much([half.as_str(), &half].into_iter()));
        assert!(hold_too_much([half.as_str(), &half, "f.g = 1"].into_iter()));
    }

    // Goal: dots and brackets count together, up to the limit. Neighbours, strings and comments do not count.
    #[test]
    fn depth_at_its_limit() {
        let nested = |pairs| format!("{}1{}", "a.b = { ".repeat(pairs), " }".repeat(pairs));
        assert_eq!(too_deep_at(&nested(NESTING_MAX / 2)), None);
        assert_eq!(too_deep_at(&nested(NESTING_MAX / 2 + 1)), Some(8 * NESTING_MAX / 2 + 1));
        for flat in ["[[a.b]]\nc.d = [1]\n", "a = '[{.'\n# [{.\n"] {
            assert_eq!(too_deep_at(&flat.repeat(100)), None, "{flat}");
        }
        assert_eq!(too_deep_at(&format!("a = [{}]", "{ b.c = [1] },\n".repeat(100))), None);
    }
}

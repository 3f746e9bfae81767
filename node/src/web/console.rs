//! Serves the files of the console, which `tandem-console` has packed into the program.
//!
//! The console keeps its session as a token that only its own origin can read, and sends it in a header. There is no
//! cookie, so another site cannot make a request in a user's name.

use std::{borrow::Cow, io::Read};

use base64::{Engine, engine::general_purpose::STANDARD};
use hyper::{
    HeaderMap, StatusCode,
    header::{self, HeaderName, HeaderValue},
};
use sha2::{Digest, Sha256};

use super::routes::{Answer, whole, with};

/// The path of each file of the console, and its content as gzip.
pub type ConsoleFiles = &'static [(&'static str, &'static [u8])];

const PAGE: &str = "/index.html";
const WIDGET_PAGE: &str = "/call.html";

pub(super) struct Console {
    files: ConsoleFiles,
    /// One tag for all files, so that a browser never mixes those of two releases.
    tag: String,
    /// The hash of the page's only inline script, its import map.
    import_map_hash: String,
}

impl Console {
    pub(super) fn new(files: ConsoleFiles) -> Self {
        let all = files.iter().fold(Sha256::new(), |sum, (_, packed)| sum.chain_update(packed));
        let page = files.iter().find(|(path, _)| *path == PAGE);
        let page = page.map(|(_, packed)| unpacked(packed)).unwrap_or_default();
        let page = String::from_utf8_lossy(&page);
        let map = page
            .split_once("<script type=\"importmap\">")
            .and_then(|(_, rest)| rest.split_once("</script>"));
        Self {
            files,
            tag: format!("W/\"{}\"", STANDARD.encode(&all.finalize()[..12])),
            import_map_hash: STANDARD.encode(Sha256::digest(map.unwrap_or_default().0)),
        }
    }

    pub(super) fn file(&self, path: &str) -> Option<File<'_>> {
        let path = if path == "/" { PAGE } else { path };
        let (path, packed) = self.files.iter().find(|(known, _)| *known == path)?;
        Some(File { console: self, path, packed })
    }
}

fn unpacked(packed: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    flate2::read::GzDecoder::new(packed).read_to_end(&mut plain).expect("the build has packed it");
    plain
}

pub(super) struct File<'a> {
    console: &'a Console,
    path: &'static str,
    packed: &'static [u8],
}

impl File<'_> {
    pub(super) fn is_page(&self) -> bool {
        self.path == PAGE || self.is_widget()
    }

    pub(super) fn is_widget(&self) -> bool {
        self.path == WIDGET_PAGE
    }

    /// `origins` are those of all nodes: the page goes on at another one when its own is lost. `framers` are those that may
    /// show it in a frame.
    pub(super) fn answer(
        &self,
        asked: &HeaderMap,
        origins: &[String],
        framers: &[String],
    ) -> Answer {
        let Console { tag, import_map_hash, .. } = self.console;
        let has = |name, part: &str| {
            asked
                .get_all(name)
                .iter()
                .any(|value| value.to_str().is_ok_and(|text| text.contains(part)))
        };
        let takes_gzip = has(header::ACCEPT_ENCODING, "gzip");
        let kind = match self.path.rsplit('.').next() {
            Some("html") => "text/html; charset=utf-8",
            Some("css") => "text/css; charset=utf-8",
            Some("svg") => "image/svg+xml",
            Some("js" | "mjs") => "text/javascript; charset=utf-8",
            _ => "text/plain; charset=utf-8",
        };
        let answer = match (has(header::IF_NONE_MATCH, tag), takes_gzip) {
            (true, _) => whole(StatusCode::NOT_MODIFIED, kind, ""),
            (false, true) => {
                with(whole(StatusCode::OK, kind, self.packed), [(header::CONTENT_ENCODING, "gzip")])
            }
            (false, false) => whole(StatusCode::OK, kind, unpacked(self.packed)),
        };
        let alone = (HeaderName::from_static("cross-origin-opener-policy"), "same-origin");
        let mut answer = with(
            answer,
            [(header::CACHE_CONTROL, "no-cache"), (header::VARY, "accept-encoding, origin"), alone],
        );
        let policy = self.is_page().then(|| {
            (header::CONTENT_SECURITY_POLICY, Cow::Owned(policy(origins, framers, import_map_hash)))
        });
        for (name, text) in policy.into_iter().chain([(header::ETAG, Cow::Borrowed(tag.as_str()))])
        {
            answer.headers_mut().extend(HeaderValue::from_str(&text).map(|value| (name, value)));
        }
        answer
    }
}

fn policy(origins: &[String], framers: &[String], import_map_hash: &str) -> String {
    let framers = if framers.is_empty() { "'none'".to_owned() } else { framers.join(" ") };
    // A policy has no way to name an IPv6 address.
    let others = if origins.iter().any(|origin| origin.contains('[')) {
        "https:".to_owned()
    } else {
        origins.join(" ")
    };
    format!(
        "default-src 'none'; script-src 'self' 'sha256-{import_map_hash}'; style-src 'self'; img-src 'self'; media-src blob:; \
         connect-src 'self' {others}; base-uri 'none'; form-action 'none'; frame-ancestors {framers}; \
         require-trusted-types-for 'script'; trusted-types 'none'"
    )
}

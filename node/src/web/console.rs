//! Serves the files of the console, which `build.rs` has packed into the program.
//!
//! The console keeps its session as a token that only its own origin can read, and sends it in a header. There is no
//! cookie, so another site cannot make a request in a user's name.

use std::{borrow::Cow, io::Read, sync::LazyLock};

use base64::{Engine, engine::general_purpose::STANDARD};
use hyper::{
    HeaderMap, StatusCode,
    header::{self, HeaderName, HeaderValue},
};
use sha2::{Digest, Sha256};

use super::routes::{Answer, whole, with};

/// Each file's path, and its content as gzip.
static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/console.rs"));
const PAGE: &str = "/index.html";

/// One tag for all files, so that a browser never mixes those of two releases.
static TAG: LazyLock<String> = LazyLock::new(|| {
    let all = FILES.iter().fold(Sha256::new(), |sum, (_, packed)| sum.chain_update(packed));
    format!("W/\"{}\"", STANDARD.encode(&all.finalize()[..12]))
});

/// The hash of the page's only inline script, its import map.
static IMPORT_MAP: LazyLock<String> = LazyLock::new(|| {
    let page = file(PAGE)
        .map(|page| String::from_utf8_lossy(&page.unpacked()).into_owned())
        .unwrap_or_default();
    let map = page
        .split_once("<script type=\"importmap\">")
        .and_then(|(_, rest)| rest.split_once("</script>"));
    STANDARD.encode(Sha256::digest(map.unwrap_or_default().0))
});

pub(super) struct File {
    path: &'static str,
    packed: &'static [u8],
}

pub(super) fn file(path: &str) -> Option<File> {
    let path = if path == "/" { PAGE } else { path };
    FILES.iter().find(|(known, _)| *known == path).map(|(path, packed)| File { path, packed })
}

impl File {
    pub(super) fn is_page(&self) -> bool {
        self.path == PAGE
    }

    fn unpacked(&self) -> Vec<u8> {
        let mut plain = Vec::new();
        flate2::read::GzDecoder::new(self.packed)
            .read_to_end(&mut plain)
            .expect("the build has packed it");
        plain
    }

    /// `origins` are those of all nodes: the page goes on at another one when its own is lost.
    pub(super) fn answer(&self, asked: &HeaderMap, origins: &[String]) -> Answer {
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
        let answer = match (has(header::IF_NONE_MATCH, &TAG), takes_gzip) {
            (true, _) => whole(StatusCode::NOT_MODIFIED, kind, ""),
            (false, true) => {
                with(whole(StatusCode::OK, kind, self.packed), [(header::CONTENT_ENCODING, "gzip")])
            }
            (false, false) => whole(StatusCode::OK, kind, self.unpacked()),
        };
        let alone = (HeaderName::from_static("cross-origin-opener-policy"), "same-origin");
        let mut answer = with(
            answer,
            [(header::CACHE_CONTROL, "no-cache"), (header::VARY, "accept-encoding, origin"), alone],
        );
        let policy =
            self.is_page().then(|| (header::CONTENT_SECURITY_POLICY, Cow::Owned(policy(origins))));
        for (name, text) in policy.into_iter().chain([(header::ETAG, Cow::Borrowed(TAG.as_str()))])
        {
            answer.headers_mut().extend(HeaderValue::from_str(&text).map(|value| (name, value)));
        }
        answer
    }
}

fn policy(origins: &[String]) -> String {
    // A policy has no way to name an IPv6 address.
    let others = if origins.iter().any(|origin| origin.contains('[')) {
        "https:".to_owned()
    } else {
        origins.join(" ")
    };
    format!(
        "default-src 'none'; script-src 'self' 'sha256-{}'; style-src 'self'; img-src 'self'; media-src blob:; \
         connect-src 'self' {others}; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
         require-trusted-types-for 'script'; trusted-types 'none'",
        *IMPORT_MAP
    )
}

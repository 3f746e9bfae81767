//! Warns of the end of the operator's certificate, which no node keeps.

use std::path::Path;

use tandem_common::{identity::PeerIdentity, tls};

use super::{connect::Session, events::clock, output};

/// As long as for the certificates of nodes.
const NOTICE_S: i64 = 30 * 86_400;

/// Says so if the certificate that this command shows ends soon.
pub(super) fn warn(session: &Session) {
    let Some(file) = session.operator_certificate() else { return };
    let name = file.display();
    match ends_s(&file) {
        Ok(ends_s) if ends_s - jiff::Timestamp::now().as_second() >= NOTICE_S => {}
        Ok(ends_s) => output::say(&format!(
            "warning: {name} ends at {}; see \"Renew certificates\" in the manual",
            clock(ends_s.unsigned_abs().saturating_mul(1_000))
        )),
        Err(error) => output::say(&format!("warning: the end of {name} is not known: {error}")),
    }
}

fn ends_s(file: &Path) -> anyhow::Result<i64> {
    let chain = tls::certificates(file, &tls::read(file)?)?;
    Ok(PeerIdentity::from_chain(&chain)?.ends_s())
}

//! Which role a caller's certificate has.
//!
//! The roles and how they stand in certificates are in `tandem_common::identity`; making
//! certificates is in `cli::certs`.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use rustls::pki_types::CertificateDer;
use tandem_common::identity::{IdentityError, PeerIdentity, Role};
use tonic::{Request, Status, service::Interceptor};

/// Certificates that were read before: a connection shows the same one with each of its calls, and reading it costs as
/// much as a small call itself. TLS has checked at the handshake who may show it.
static READ: Mutex<BTreeMap<Vec<u8>, PeerIdentity>> = Mutex::new(BTreeMap::new());
/// How many are kept: one for each process of a large cluster and its operators.
const READ_MAX: usize = 1_024;

/// Who makes a call.
fn caller<T>(request: &Request<T>) -> Result<PeerIdentity, Status> {
    identity_of(&request.peer_certs().unwrap_or_default())
}

/// Whose certificate a connection has shown.
pub(crate) fn identity_of(chain: &[CertificateDer<'_>]) -> Result<PeerIdentity, Status> {
    let refused = |error: IdentityError| Status::permission_denied(error.to_string());
    let shown = chain.first().ok_or_else(|| refused(IdentityError::Missing))?;
    if let Some(known) = READ.lock().get(shown.as_ref()) {
        return Ok(known.clone());
    }
    let identity = PeerIdentity::from_der(shown).map_err(refused)?;
    let mut read = READ.lock();
    if read.len() >= READ_MAX {
        read.clear();
    }
    read.insert(shown.to_vec(), identity.clone());
    Ok(identity)
}

/// Refuses a call whose certificate has not this role and name: a certificate of one process must not
/// speak for another one.
///
/// # Errors
/// PERMISSION_DENIED, with what the certificate has.
pub fn require_name<T>(request: &Request<T>, role: Role, name: &str) -> Result<(), Status> {
    let required = caller(request)?.require_name(role, name);
    required.map_err(|error| Status::permission_denied(error.to_string()))
}

/// Looks at a call's certificate before its body is read: whoever may not call sends nothing large.
#[derive(Debug, Clone, Copy)]
pub struct Only(pub Role);

impl Interceptor for Only {
    fn call(&mut self, request: Request<()>) -> Result<Request<()>, Status> {
        require_role(&request, &[self.0]).map(|()| request)
    }
}

/// Refuses a call whose certificate has none of these roles.
///
/// # Errors
/// PERMISSION_DENIED, with what the certificate has.
pub fn require_role<T>(request: &Request<T>, roles: &[Role]) -> Result<(), Status> {
    let identity = caller(request)?;
    let mut last = Ok(());
    for role in roles {
        last = identity.require_role(*role);
        if last.is_ok() {
            return Ok(());
        }
    }
    last.map_err(|error| Status::permission_denied(error.to_string()))
}

//! How the ports share the limit of open files. Strangers can fill any of them, and must leave the store its files.

use std::sync::LazyLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// SIP connections, if the limit of open files allows so many. One address may have half of them.
/// At the limit: further ones are closed.
const SIP_CONNECTIONS_MAX: usize = 30_000;
/// Connections to `[api] listen`, and to `[web] listen`, if the limit of open files allows so many.
/// At the limit: further ones are closed.
const CONNECTIONS_MAX: usize = 16_384;
/// Open files that all these ports leave to the store, the cluster and probes; at most a quarter of all.
const FILES_RESERVED: usize = 2_048;

/// The connections that each port may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shares {
    pub(crate) sip: usize,
    pub(crate) web: usize,
    pub(crate) api: usize,
}

impl Shares {
    /// Raises the limit as far as the system allows. Containers may begin with 1,024.
    pub(crate) fn of_this_process() -> Self {
        static SHARES: LazyLock<Shares> = LazyLock::new(|| {
            let maximum = getrlimit(Resource::Nofile).maximum;
            if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
                tracing::warn!(%error, "the limit of open files could not be raised");
            }
            let files = getrlimit(Resource::Nofile).current;
            let shares =
                Shares::of(files.and_then(|files| files.try_into().ok()).unwrap_or(usize::MAX));
            if shares.sip < SIP_CONNECTIONS_MAX {
                let Shares { sip, web, api } = shares;
                tracing::warn!(
                    sip,
                    web,
                    api,
                    "the limit of open files leaves room for fewer connections than usual; raise its hard limit to 65536"
                );
            }
            shares
        });
        *SHARES
    }

    /// Phones come first, and then the desks in browsers.
    fn of(files: usize) -> Self {
        let room = files - FILES_RESERVED.min(files / 4);
        let sip = SIP_CONNECTIONS_MAX.min(room / 3 * 2);
        let web = CONNECTIONS_MAX.min((room - sip) / 4 * 3);
        Self { sip, web, api: CONNECTIONS_MAX.min(room - sip - web) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Goal: whatever the limit of open files is, all ports together cannot use it up, and the shipped limit costs none.
    #[test]
    fn connections_leave_files_to_the_rest() {
        for files in [256, 1_024, 8_192, 32_048, 65_536, usize::MAX] {
            let Shares { sip, web, api } = Shares::of(files);
            assert!(api > 0 && files - sip - web - api >= FILES_RESERVED.min(files / 4), "{files}");
        }
        assert_eq!(
            Shares::of(65_536),
            Shares { sip: SIP_CONNECTIONS_MAX, web: CONNECTIONS_MAX, api: CONNECTIONS_MAX }
        );
    }
}

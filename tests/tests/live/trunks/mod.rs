//! Carriers that demand registration, fail over and send early media.

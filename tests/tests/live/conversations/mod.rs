//! Transfers, consultations and shared phones, with real phones.

//! Decides whether a record may be stored, and which further writes a request implies.

pub(crate) mod implied_writes;
pub(crate) mod record_admission;

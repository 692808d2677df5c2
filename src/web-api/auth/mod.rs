//! Apps, passwords, second factors and invites.

pub(crate) mod access;
pub(crate) mod apps;
pub(crate) mod email;
pub(crate) mod invites;
pub(crate) mod totp;

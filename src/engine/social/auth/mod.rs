//! Authentication: which account a key acts for, and how keys are added and revoked.

pub(crate) mod collections;
pub(crate) mod sign_up_defences;

pub(crate) mod browsers;
pub(crate) mod devices;
pub(crate) mod invites;
pub(crate) mod issuers;
mod lockouts;
pub(crate) mod recovery;
pub(crate) mod sso;
pub(crate) mod totp;

#[cfg(test)]
mod tests;

//! Logging in, and the credentials of an account.

pub(crate) mod device;
pub(crate) mod login;
pub(crate) mod logout;
pub(crate) mod password;
pub(crate) mod profiles;
pub(crate) mod whoami;

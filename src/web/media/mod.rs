//! Media at a gateway: receiving uploads, processing and storing them, caching other servers' files, and serving both.

pub(crate) mod form;
pub(crate) mod remote;
mod response;
mod serve;
pub(crate) mod uploads;

pub(crate) use serve::routes;

//! Media at a gateway: receiving uploads, processing and storing them, caching other servers' files, and serving both.

pub mod form;
pub(crate) mod remote;
mod response;
mod serve;
pub mod uploads;

pub use serve::routes;

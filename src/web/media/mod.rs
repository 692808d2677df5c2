//! Uploads at a gateway: receiving files, processing and storing them, and serving them.

pub(crate) mod form;
mod serve;
pub(crate) mod uploads;

pub(crate) use serve::routes;

//! What all routes share: the gateway's state, authentication, middleware, TLS and rate limits.

mod account_cache;
pub(crate) mod app_slots;
pub mod app_tokens;
pub(crate) mod bearer;
pub mod browser;
pub mod caller;
mod connection;
mod exchange;
pub(crate) mod federation;
pub(crate) mod file_cache;
pub(crate) mod listener;
mod local_gateways;
pub(crate) mod middleware;
pub(crate) mod outages;
pub mod passwords;
mod rate_headers;
pub(crate) mod rate_limits;
pub mod restart;
pub mod routing;
pub mod samples;
mod site_cache;
pub mod staff;
pub mod state;
mod status_cache;
pub(crate) mod tls;
mod unknown_tokens;
pub(crate) mod upload_slots;

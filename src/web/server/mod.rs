//! What all routes share: the gateway's state, authentication, middleware, TLS and rate limits.

pub(crate) mod act_queue;
mod act_subject;
pub(crate) mod admins;
pub mod api_routes;
pub mod app_request;
pub(crate) mod app_slots;
pub mod app_tokens;
pub(crate) mod bearer;
pub mod browser;
pub(crate) mod caches;
pub mod caller;
pub mod connections;
pub(crate) mod federation;
pub(crate) mod former;
pub(crate) mod former_requests;
pub mod ip_blocks;
mod local_gateways;
pub(crate) mod middleware;
mod one_call;
mod owners;
pub mod passwords;
pub(crate) mod quotas;
pub mod routing;
pub mod samples;
pub mod staff;
pub mod state;
pub(crate) mod unknown_tokens;

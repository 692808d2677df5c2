//! Typed reads, by feature. Each function builds a query and names the type of its result, so no caller decodes a response.

pub mod accounts;
pub mod admin;
pub mod auth;
pub mod auto_delete;
pub mod federation;
pub mod notifications;
pub mod posts;
mod read;
pub mod records;
pub mod sign_up_guards;
pub mod site;
pub mod standing;
pub mod tags;
pub mod trends;
pub mod waves;

pub use read::Read;

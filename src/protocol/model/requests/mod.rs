//! What clients send, and what they get back.

pub mod accepted;
pub mod accounts;
pub mod act;
pub mod admin_views;
pub(crate) mod audit;
pub mod command;
pub mod credentials;
pub mod dated;
pub mod export;
mod notices;
pub mod notification_filter;
pub mod operation;
pub mod post_selection;
pub mod query;
mod query_class;
pub mod response;
pub mod standing_query;
mod strikes;
pub mod takeover;
pub mod trend;

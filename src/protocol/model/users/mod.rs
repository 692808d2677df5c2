//! Accounts, their protection and their settings.

pub mod access;
pub mod account;
pub mod admin;
pub mod auto_delete;
pub mod browser;
pub mod bulk;
pub mod inbox;
pub mod inbox_selection;
pub mod metrics;
pub(crate) mod notification_kind;
pub mod personal;
pub mod preferences;
pub mod sanction;
pub mod selection;
pub mod sign_up_guards;
pub mod site_notice;
pub mod sso;
pub mod standing;
pub mod strike;
pub(crate) mod totp;
pub mod wave;
mod web_visibility;

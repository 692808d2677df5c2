//! OAuth 2 for apps, and login for browsers.
//!
//! A gateway keeps no state between the steps of a flow, so each step may reach a different one. An app is registered as
//! a nameless user whose id is derived from its secret. An authorization code is a device code (see `gaggle device add`)
//! derived from the whole authorization request, so it can only be exchanged together with that request.

pub(crate) mod account_switch;
pub mod address_list;
mod applicants;
pub mod apps;
mod authorize;
mod codes;
mod error;
pub mod former;
pub mod login;
pub mod mail;
pub mod notice_mail;
pub(crate) mod pages;
pub mod redirects;
mod reset;
pub(crate) mod session;
pub mod sign_up_guards;
pub mod sign_ups;
pub mod tokens;

use crate::server::state::Routes;

/// The routes under `/oauth`, and those of browser sessions.
pub(crate) fn routes() -> Routes {
    authorize::routes()
        .merge(tokens::routes())
        .merge(session::routes())
        .merge(reset::routes())
        .merge(account_switch::routes())
}

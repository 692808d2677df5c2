//! Single sign-on through OpenID Connect.
//!
//! | module | job |
//! |---|---|
//! | [`login`] | the routes of a login, a link and a confirmation |
//! | [`first_login`] | the form that creates an account |
//! | [`checks`] | asks the provider regularly whether each member still belongs |
//! | [`members`] | finds the account of an identity, and stores what the provider says of it |
//! | [`provider`] | the requests to the provider, and the checks of its tokens |
//! | [`cookie`] | carries a login from one gateway to the next |
//!
//! The engine's `social::auth::sso` applies the stored results to every client.

pub(crate) mod checks;
mod cookie;
mod first_login;
mod login;
mod members;
mod provider;

pub use login::begin_link;
pub use members::{is_confirmed, member, resume};

use crate::server::state::Routes;

pub(crate) fn routes() -> Routes {
    login::routes().merge(first_login::routes())
}

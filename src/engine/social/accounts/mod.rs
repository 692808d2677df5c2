//! Accounts: registration, profiles and the directory of names.

pub(crate) mod attached;
pub(crate) mod collections;
pub(crate) mod directory;
pub(crate) mod namesakes;
pub(crate) mod profile;
pub(crate) mod ranking;
pub(crate) mod register;
pub(crate) mod suggestions;

use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;

/// The account with a name, if readers see its registration and it is not suspended.
pub(crate) fn resolve(view: View<'_>, name: &str) -> Result<UserId, Refusal> {
    names::resolve_name(view.rows, name)
        .filter(|user| profile::registration(view, *user).is_some())
        .ok_or_else(|| names::unknown(name))
}

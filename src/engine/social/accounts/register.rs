//! Registration: an account claims a name for a key.
//!
//! The earliest claim of a name owns it. Another account's claim of the same name, which is possible only during a
//! partition, is shown with a suffix. An account has one name: that of the earliest registration of its key.

#[cfg(test)]
mod tests;

use crate::social::auth::{devices, invites};
use crate::social::context::{Context, Source};
use crate::social::tables::names;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, UserId, UserName};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::users::account::{Login, Register};

/// The held registration that a login only confirms, whatever its request id was.
pub(crate) fn done_before(cx: Context<'_>, login: &Login) -> Option<(EntryId, Hlc)> {
    let (at, row) = names::registration(cx.rows, cx.user)?;
    let is_same = row.cause.entries.any_in(cx.held, at.origin) && row.registered.name.folded() == login.name.folded();
    is_same.then_some((EntryId { origin: at.origin, seq: row.cause.entries.seq }, at.hlc))
}

/// Rejects a key without an account, and an account that apps cannot tell from an earlier one, and so cannot block.
pub(crate) fn check_writer(cx: Context<'_>, user: UserId) -> Result<(), Refusal> {
    if names::short_id_owner(cx.rows, user) == Some(user) {
        return Ok(());
    }
    names::registration(cx.rows, user).ok_or_else(devices::not_registered)?;
    let message = "this account's key is too similar to an earlier account's: register again with a new key";
    if cx.is_import() { Ok(()) } else { Err(Refusal::new(ErrorCode::Suspended, message)) }
}

/// Admits a registration.
pub(crate) fn admit(cx: Context<'_>, Login { name, invite }: &Login) -> Result<Register, Refusal> {
    if cx.is_remote() {
        return admit_remote(cx, name);
    }
    let folded = name.folded();
    if let Some((_, row)) = names::registration(cx.rows, cx.user) {
        // The registration may be an orphan of a snapshot, so it is created again.
        if row.registered.name.folded() == folded {
            return Ok(row.registered);
        }
        let registered = row.registered.name;
        let message = format!(
            "this key is registered as {registered}, not as {name}: log in as {registered}, or with another key"
        );
        return Err(Refusal::new(ErrorCode::OtherName, message));
    }
    let taken = |message: String| Err(Refusal::new(ErrorCode::NameTaken, message));
    if name.is_reserved_in(&cx.rules.cluster) && !cx.is_takeover() {
        return taken(format!("the name {name} is reserved: choose another name"));
    }
    // An export may have names from before these rules, and two accounts that took the same name.
    if !cx.is_import() {
        if crate::social::former::is_unfinished(cx.rows) {
            return taken(format!(
                "the name {name} may be that of a member of the server that is moving in: try again later"
            ));
        }
        if folded.starts_with('-') {
            return taken(format!(
                "commands would read the name {name} as an option: choose one that does not start with '-'"
            ));
        }
        if names::owner(cx.rows, &folded).is_some() {
            // Otherwise the name comes first: in the CLI, its owner sends the same request from another device.
            if cx.rules.source == Source::Gateway || cx.hides_names() {
                invites::check_registration(cx, invite.as_ref())?;
            }
            let proof = match cx.rules.source {
                Source::Gateway => "its password or a code from another device",
                Source::User | Source::Import => {
                    "--password, or with --code and what `gaggle device add` prints on your other machine"
                }
            };
            return taken(format!(
                "the name {name} is taken: choose another one, or, if it is yours, log in with {proof}"
            ));
        }
        if names::has_twin(cx.rows, cx.user) {
            return Err(Refusal::new(
                ErrorCode::OtherName,
                "this key is too similar to another account's: log in with a new key",
            ));
        }
    }
    invites::check_registration(cx, invite.as_ref())?;
    Ok(Register { key: cx.key, name: name.clone() })
}

/// Admits a remote account, which needs no invite and claims no name.
fn admit_remote(cx: Context<'_>, name: &UserName) -> Result<Register, Refusal> {
    if names::has_twin(cx.rows, cx.user) {
        return Err(Refusal::new(ErrorCode::OtherName, "the id of this account is too similar to another account's"));
    }
    Ok(Register { key: cx.key, name: name.clone() })
}

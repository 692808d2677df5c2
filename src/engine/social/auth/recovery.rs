//! What a user gets back into an account with: recovery codes, and an e-mail address.

use super::invites::credential;
use super::totp;
use crate::replica::rows::{Table, Walk};
use crate::social::context::{Context, Source, bad_request};
use crate::social::model::access::{EmailAddress, Mailbox, Security};
use crate::social::model::collection::Collection;
use crate::social::moderation;
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;

/// The most accounts that are found for one address. A family may share one.
const MAILBOXES_MAX: usize = 5;

/// Rejects an address that no gateway has written. Otherwise users could confirm addresses that are not theirs.
pub(crate) fn check_address(cx: Context<'_>) -> Result<(), Refusal> {
    if cx.rules.source == Source::Door { Ok(()) } else { Err(bad_request("set your e-mail address in the web UI")) }
}

/// The state of an account's own protection.
pub(crate) fn security(view: View<'_>, user: UserId) -> Security {
    Security {
        recovery_codes: totp::recovery_codes_left(view.rows, view.upto, user),
        email: credential(view.rows, user, Collection::EmailAddress).get(),
    }
}

/// The active accounts with a confirmed address that have this name or this address. Addresses have no index, so looking
/// one up scans all accounts.
pub(crate) fn mailboxes(view: View<'_>, name_or_address: &str) -> Vec<Mailbox> {
    let rows = view.rows;
    let mailbox = |user| {
        let EmailAddress { address, confirmation } = credential(rows, user, Collection::EmailAddress).get()?;
        let is_usable = confirmation.is_none() && !moderation::is_suspended(rows, user);
        is_usable.then(|| Mailbox { user, name: names::shown_or_id(rows, user), address })
    };
    let text = name_or_address.trim().trim_start_matches('@');
    if !text.contains('@') {
        return names::resolve_name(rows, text).and_then(mailbox).into_iter().collect();
    }
    let mut found = Vec::new();
    rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        let candidate = names::parse_claim_key(key).and_then(|(_, _, user)| mailbox(user));
        found.extend(candidate.filter(|mailbox| mailbox.address.eq_ignore_ascii_case(text)));
        if found.len() < MAILBOXES_MAX { Walk::On } else { Walk::Stop }
    });
    found
}

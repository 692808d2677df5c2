//! What a user gets back into an account with: recovery codes, and an e-mail address.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::invites::credential;
use super::totp;
use crate::social::context::{Context, Source, bad_request};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::names;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::{dates, moderation};
use gaggle_base::convert::{address_spellings, is_same_address};
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::users::access::{EmailAddress, Mailbox, Security};
use gaggle_protocol::model::users::sign_up_guards::AddressHolder;

/// The most accounts that are found for one address. A family may share one.
const MAILBOXES_MAX: usize = 5;

/// Rejects an address that no gateway has written. Otherwise users could confirm addresses that are not theirs.
pub(crate) fn check_address(cx: Context<'_>) -> Result<(), Refusal> {
    if cx.rules.source == Source::Gateway || cx.is_takeover() {
        Ok(())
    } else {
        Err(bad_request("set your e-mail address in the web UI"))
    }
}

/// The state of an account's own protection.
pub(crate) fn security(view: View<'_>, user: UserId) -> Security {
    Security {
        recovery_codes: totp::recovery_codes_left(view.rows, view.upto, user),
        email: credential(view.rows, user, Collection::EmailAddress).get(),
    }
}

/// The active accounts with a confirmed address that have this name or this address.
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
    let mut found: Vec<Mailbox> = candidates(view, text).into_iter().filter_map(mailbox).collect();
    found.retain(|mailbox| is_same_address(&mailbox.address, text));
    found.sort_by_key(|mailbox| mailbox.name.to_ascii_lowercase());
    found.truncate(MAILBOXES_MAX);
    found
}

/// The accounts that have an address and are not deleted: first those that have confirmed it, then the newest.
pub(crate) fn holders(view: View<'_>, address: &str) -> Vec<AddressHolder> {
    let rows = view.rows;
    let holder = |user| {
        moderation::check_not_deleted(rows, user).ok()?;
        let stored: EmailAddress = credential(rows, user, Collection::EmailAddress).get()?;
        let (at, _) = view.unbounded().record(user, Collection::EmailAddress, &RecordKey::Own)?;
        is_same_address(&stored.address, address).then(|| AddressHolder {
            user,
            name: names::shown_or_id(rows, user),
            is_confirmed: stored.confirmation.is_none(),
            since: dates::of(rows, at.hlc),
        })
    };
    let mut found: Vec<AddressHolder> = candidates(view, address).into_iter().filter_map(holder).collect();
    found.sort_by_key(|holder| Reverse((holder.is_confirmed, holder.since)));
    found.truncate(MAILBOXES_MAX);
    found
}

/// The accounts that may have an address.
fn candidates(view: View<'_>, address: &str) -> Vec<UserId> {
    match Derived::open(view.rows) {
        Some(derived) => {
            let all = address_spellings(address).into_iter().chain([address.to_owned()]);
            Vec::from_iter(BTreeSet::from_iter(all.flat_map(|spelling| derived.ids(Index::Mailbox(&spelling)))))
        }
        None => Ids::accounts(view.rows).descending(None).collect(),
    }
}

//! The `Conversation` entity.

use std::collections::BTreeSet;
use std::num::NonZero;

use serde::Serialize;
use serde_json::value::RawValue;

use crate::entities::account::{Accounts, named};
use crate::entities::status::{Status, original};
use gaggle_base::id::UserId;
use gaggle_client::v2::Conversation;

/// A conversation, as one of its participants sees it.
#[derive(Serialize)]
pub struct Entity<'a> {
    id: String,
    unread: bool,
    /// The other participants. If there are none, it holds the viewer, because apps expect at least one account.
    accounts: Vec<&'a RawValue>,
    /// The number of further participants, whose accounts are deleted or suspended.
    #[serde(skip_serializing_if = "Option::is_none")]
    missing_accounts: Option<NonZero<usize>>,
    last_status: Status<'a>,
}

/// The entity of a conversation of the user `me`. `accounts` must hold those that its last message refers to.
pub fn conversation<'a>(one: &'a Conversation, me: UserId, accounts: &'a Accounts, base: &str) -> Option<Entity<'a>> {
    let names = std::iter::once(&one.last.author).chain(&one.last.details.recipient_names);
    let mut participants: Vec<_> = names.filter_map(|name| named(accounts, name)).collect();
    let details = &one.last.details;
    let mut missing = BTreeSet::from_iter(details.recipients().iter().copied().chain([details.user]));
    participants.iter().for_each(|account| _ = missing.remove(&account.profile.user));
    if participants.len() > 1 {
        participants.retain(|account| account.profile.user != me);
    }
    Some(Entity {
        id: one.id.to_string(),
        unread: one.unread,
        accounts: participants.into_iter().map(|account| &*account.json).collect(),
        missing_accounts: NonZero::new(missing.len()),
        last_status: original(&one.last, accounts, base)?,
    })
}

//! The `Conversation` entity.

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
    last_status: Status<'a>,
}

/// The entity of a conversation of the user `me`. `accounts` must hold those that its last message refers to.
pub fn conversation<'a>(one: &'a Conversation, me: UserId, accounts: &'a Accounts, base: &str) -> Option<Entity<'a>> {
    let names = std::iter::once(&one.last.author).chain(&one.last.details.recipient_names);
    let mut participants: Vec<_> = names.filter_map(|name| named(accounts, name)).collect();
    if participants.len() > 1 {
        participants.retain(|account| account.profile.user != me);
    }
    Some(Entity {
        id: one.id.to_string(),
        unread: one.unread,
        accounts: participants.into_iter().map(|account| &*account.json).collect(),
        last_status: original(&one.last, accounts, base)?,
    })
}

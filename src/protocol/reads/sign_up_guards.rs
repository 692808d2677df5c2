//! Sign-ups and the addresses of accounts. Only gateways read these, for themselves.

use super::read::{Read, decoder};
use crate::model::collection::Collection;
use crate::model::requests::query::Query;
use crate::model::users::access::{EmailAddress, SignUp};
use crate::model::users::sign_up_guards::{AddressHolder, Addresses, Decision, EntranceQuery};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// The addresses of each of these accounts or applicants.
pub fn addresses(users: Vec<UserId>, now: Wall) -> Read<Vec<Addresses>> {
    Read::tagged(Query::Entrance(EntranceQuery::Addresses(users, now)))
}

/// A few accounts that have an e-mail address, suspended ones too: first those that have confirmed it, then the newest.
pub fn holders(address: &str) -> Read<Vec<AddressHolder>> {
    Read::tagged(Query::Entrance(EntranceQuery::Holders(address.to_owned())))
}

/// The state of a sign-up, if it needed approval.
pub fn decision(user: UserId) -> Read<Option<Decision>> {
    Read::tagged(Query::Entrance(EntranceQuery::Decision(user)))
}

/// Whether an account cannot post until it confirms an e-mail address.
pub fn must_confirm(user: UserId) -> Read<bool> {
    Read::tagged(Query::Entrance(EntranceQuery::MustConfirm(user)))
}

/// The address that is to replace an account's confirmed one.
pub fn new_address(user: UserId) -> Read<Option<EmailAddress>> {
    Read::new(Query::Entrance(EntranceQuery::NewAddress(user)), decoder!(Value(value) => value.get()))
}

/// The e-mail address that the write with this timestamp has replaced, until compaction removes it.
pub fn replaced_address(user: UserId, at: Hlc) -> Read<Option<EmailAddress>> {
    let query = EntranceQuery::Replaced(user, Collection::EmailAddress, at);
    Read::new(Query::Entrance(query), decoder!(Value(value) => value.get()))
}

/// The sign-up that the write with this timestamp has decided, until compaction removes it.
pub fn decided_sign_up(user: UserId, at: Hlc) -> Read<Option<SignUp>> {
    let query = EntranceQuery::Replaced(user, Collection::SignUp, at);
    Read::new(Query::Entrance(query), decoder!(Value(value) => value.get()))
}

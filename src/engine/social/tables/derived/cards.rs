//! Builds and updates the [cards].
//!
//! They are added to finished derived rows, so an upgrade rebuilds nothing else, and each serves as soon as it is written.
//! A card changes only with a name, or with the first or last record of a collection. Other writes do not touch its page.

use std::iter::successors;

use super::source::Span;
use crate::replica::keys;
use crate::replica::payload::Effect;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::tables::cards::{self, Card, CardName};
use crate::social::tables::scan::{Direction, Ids, keys_in};
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::{RecordKey, key_of};

/// The key in Meta of the build's position in Users, which is `None` at its end. It sorts after the cards, so a rebuild
/// deletes it after them, and beside the state, which every commit reads too.
const POSITION: &[u8] = b"xs cards";
/// The accounts of a step. Each may take several pages from the disk, and all writes wait meanwhile.
const STEP_ACCOUNTS: usize = 32;

/// The key in Users at which the build continues, unless it is finished.
pub(super) fn position(rows: &dyn Rows) -> Option<Vec<u8>> {
    rows.get(Table::Meta, POSITION).and_then(|row| rows::decode(&row)).unwrap_or(Some(Vec::new()))
}

/// Writes the cards of up to `max` further accounts.
pub(super) fn step(rows: &mut dyn RowsMut, max: usize) {
    let Some(from) = position(rows) else { return };
    let mut span = Span { table: Table::Users, prefix: Vec::new(), from };
    let max = max.min(STEP_ACCOUNTS);
    let found = Vec::from_iter(std::iter::from_fn(|| span.take(rows)).map(|source| source.key).take(max + 1));
    found.iter().take(max).filter_map(|key| keys::parse_user(key)).for_each(|user| refresh(rows, user));
    rows.put(Table::Meta, POSITION, &rows::encode(&found.get(max)));
}

/// Updates the cards after an effect was written or removed.
pub(crate) fn update(rows: &mut dyn RowsMut, effect: &Effect<'_, Kind>, new: Option<&Payload>) {
    if effect.kind == Kind::Post {
        return;
    }
    let rivals = match Collection::of_key(effect.subject) {
        None => names::registration(rows, effect.user).map_or(Vec::new(), |(_, row)| names::claimants(rows, &row)),
        Some(Collection::RemoteActor) => Vec::new(),
        Some(Collection::RemoteHandle) => {
            keys::parse_user(&effect.subject[1..]).map_or(Vec::new(), |handle| handle_claimants(rows, handle))
        }
        Some(collection) => return update_collection(rows, effect.user, collection, new),
    };
    if rows.get(Table::Meta, POSITION).is_none() {
        return;
    }
    rivals.into_iter().filter(|user| *user != effect.user).chain([effect.user]).for_each(|user| refresh(rows, user));
}

fn update_collection(rows: &mut dyn RowsMut, user: UserId, collection: Collection, new: Option<&Payload>) {
    let Some(mut card) = Card::load(rows, user) else { return };
    let is_used = new.is_some() || View::of_all(rows).has_written(user, collection);
    match card.collections.binary_search(&(collection as u8)) {
        Err(at) if is_used => card.collections.insert(at, collection as u8),
        Ok(at) if !is_used => _ = card.collections.remove(at),
        Ok(_) | Err(_) => return,
    }
    rows.put(Table::Meta, &cards::key(user), &rows::encode(&card));
}

/// Up to two accounts that claim the handle with this hash. A third changes no other card.
fn handle_claimants(rows: &dyn Rows, handle: UserId) -> Vec<UserId> {
    Ids::owners_of(rows, Collection::RemoteHandle, &RecordKey::Id(handle)).descending(None).take(2).collect()
}

fn refresh(rows: &mut dyn RowsMut, user: UserId) {
    match compute(rows, user) {
        card if card == Card::load(rows, user) => {}
        Some(card) => rows.put(Table::Meta, &cards::key(user), &rows::encode(&card)),
        None => rows.delete(Table::Meta, &cards::key(user)),
    }
}

/// The card of an account, if it is registered.
fn compute(rows: &dyn Rows, user: UserId) -> Option<Card> {
    let (_, row) = names::registration(rows, user)?;
    let claim = if row.is_remote() {
        let is_claimed =
            |handle: &String| records::is_on(rows, user, Collection::RemoteHandle, &RecordKey::Id(key_of(handle)));
        let handle = remote::actor(rows, user).map(|actor| actor.handle).filter(is_claimed);
        handle.map(|handle| (handle_claimants(rows, key_of(&handle)), handle))
    } else {
        Some((names::claimants(rows, &row), row.registered.name.to_string()))
    };
    let name = match claim {
        Some((claimants, name)) if claimants == [user] => CardName::Sole(name),
        Some(_) => CardName::Contested,
        None => CardName::Missing,
    };
    let first_from = |collection: u8| {
        let range = (keys::join([&user.0, &[collection]]), keys::end(&user.0));
        keys_in(rows, Table::Settings, range, Direction::Ascending).next()?.get(keys::USER).copied()
    };
    Some(Card { collections: successors(first_from(0), |last| first_from(last.checked_add(1)?)).collect(), name })
}

/// Adds the cards that a store should have to a rebuild. A name may stay contested after its rival has gone.
pub(super) fn add_rebuilt(rows: &dyn Rows, built: &mut dyn RowsMut) {
    let Some(position) = rows.get(Table::Meta, POSITION) else { return };
    built.put(Table::Meta, POSITION, &position);
    for user in Ids::accounts(rows).descending(None) {
        let Some(mut card) = compute(rows, user) else { continue };
        if Card::load(rows, user).is_some_and(|stored| stored.name == CardName::Contested) {
            card.name = CardName::Contested;
        }
        built.put(Table::Meta, &cards::key(user), &rows::encode(&card));
    }
}

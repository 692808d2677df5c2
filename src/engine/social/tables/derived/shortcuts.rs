//! Indexes that spare a read the scan of all accounts: the remote ones, who has a note on an account, and when each author
//! last posted.
//!
//! Like the cards, they are added to finished derived rows, so an upgrade rebuilds nothing else. Each row is written by key,
//! and never counted. So the merge updates them from the start of the build, wherever that is.

use serde::{Deserialize, Serialize};

use super::index::{Index, NEWEST, PREFIX};
use super::read::Derived;
use super::source::Span;
use crate::replica::keys;
use crate::replica::payload::Effect;
use crate::replica::rows::{self, Rows, RowsMut, Table, Walk};
use crate::social::tables::scan::{Direction, Ids, keys_in};
use crate::social::tables::topic::Topic;
use crate::social::tables::{names, records, remote};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::DomainRule;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::record::{RecordKey, key_of};

/// The key in Meta of the build's position. It sorts after the rows, so a rebuild deletes it after them.
const POSITION: &[u8] = b"xs shortcuts";
/// The accounts of a step. Each may take several pages from the disk, and all writes wait meanwhile.
const STEP_ACCOUNTS: usize = 32;
/// The collections about accounts that are no toggles, and so have no inverse index of their own.
const NOTES: [Collection; 2] = [Collection::AccountNote, Collection::NotificationRequest];

/// The key at which the build continues.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Position {
    Accounts(Vec<u8>),
    End,
}

pub(super) fn position(rows: &dyn Rows) -> Option<Position> {
    rows::decode(&rows.get(Table::Meta, POSITION)?)
}

impl<'a> Derived<'a> {
    /// The derived rows, once they include the shortcuts.
    pub(crate) fn with_shortcuts(rows: &'a dyn Rows) -> Option<Self> {
        (position(rows)? == Position::End).then(|| Self::open(rows))?
    }

    /// The ids that directly follow the prefix of an index.
    pub(crate) fn accounts(self, index: Index<'_>) -> Ids<'a> {
        Ids { rows: self.0, table: Table::Meta, prefix: index.key(&[]) }
    }

    /// A timestamp that none of an author's posts and boosts is after.
    pub(crate) fn newest_of(self, author: UserId) -> Hlc {
        self.0.get(Table::Meta, &Index::Newest(author).key(&[])).and_then(|row| keys::clock(&row)).unwrap_or_default()
    }
}

/// The rows of an account, apart from its posts.
struct Account {
    user: UserId,
    keys: Vec<Vec<u8>>,
    /// Its inbox, for [`Index::AtInbox`].
    inbox: Option<UserId>,
    newest: Option<Hlc>,
}

impl Account {
    /// Only the rows that follow from the registration and the profile of a remote account.
    fn remote(rows: &dyn Rows, user: UserId) -> Self {
        let mut found = Self { user, keys: Vec::new(), inbox: None, newest: None };
        let Some((at, _)) = names::registration(rows, user).filter(|(_, row)| row.is_remote()) else { return found };
        found.keys.push(Index::Remote.dated(at.hlc, user));
        if let Some(actor) = remote::actor(rows, user) {
            let hosts = [actor.handle.rsplit('@').next(), actor.uri.split('/').nth(2)];
            let domains = hosts.into_iter().flatten().flat_map(DomainRule::covering);
            found.keys.extend(domains.map(|domain| Index::AtDomain(domain).dated(at.hlc, user)));
            // One inbox may serve several domains, of which only some are blocked.
            let inbox = *found.inbox.insert(key_of(rows::encode(&(&actor.inbox, hosts))));
            found.keys.extend([Index::Handle(&actor.handle), Index::AtInbox(inbox)].map(|index| index.key(&user.0)));
            found.keys.sort_unstable();
            found.keys.dedup();
        }
        found
    }

    fn load(rows: &dyn Rows, user: UserId) -> Self {
        let mut found = Self { newest: newest_item(rows, user), ..Self::remote(rows, user) };
        for of in NOTES {
            found.keys.extend(Ids::keys_of(rows, user, of).descending(None).map(|about| note_key(user, of, about)));
        }
        found
    }

    /// Adds or removes its rows.
    fn write(&self, rows: &mut dyn RowsMut, change: fn(&mut dyn RowsMut, &[u8])) {
        let first = |rows: &dyn Rows| {
            let prefix = Index::AtInbox(self.inbox?).key(&[]);
            let key = keys_in(rows, Table::Meta, (prefix.clone(), keys::end(&prefix)), Direction::Ascending).next()?;
            Some(Index::FirstAtInbox.key(&key[prefix.len()..]))
        };
        let before = first(rows);
        self.keys.iter().for_each(|key| change(rows, key));
        let after = first(rows);
        if before != after {
            before.into_iter().for_each(|key| remove(rows, &key));
            after.into_iter().for_each(|key| insert(rows, &key));
        }
        self.newest.into_iter().for_each(|at| raise_newest(rows, self.user, at));
    }
}

fn insert(rows: &mut dyn RowsMut, key: &[u8]) {
    rows.put(Table::Meta, key, &[]);
}

fn remove(rows: &mut dyn RowsMut, key: &[u8]) {
    rows.delete(Table::Meta, key);
}

fn note_key(user: UserId, collection: Collection, about: UserId) -> Vec<u8> {
    Index::Noted(about).key(&keys::join([&user.0, &[collection as u8]]))
}

/// The timestamp of the newest item in an author's list.
pub(crate) fn newest_item(rows: &dyn Rows, author: UserId) -> Option<Hlc> {
    let list = Topic::By(author).key();
    let key = keys_in(rows, Table::Topics, (list.clone(), keys::end(&list)), Direction::Descending).next()?;
    Some(keys::clock(&key[list.len()..])?.max(Hlc(1)))
}

fn raise_newest(rows: &mut dyn RowsMut, author: UserId, at: Hlc) {
    if Derived(rows).newest_of(author) < at {
        rows.put(Table::Meta, &Index::Newest(author).key(&[]), &keys::timestamp_of(at));
    }
}

/// Handles up to `max` further accounts.
pub(super) fn step(rows: &mut dyn RowsMut, max: usize) {
    let Position::Accounts(from) = position(rows).unwrap_or(Position::Accounts(Vec::new())) else { return };
    let mut span = Span { table: Table::Users, prefix: Vec::new(), from };
    let max = max.min(STEP_ACCOUNTS);
    let found = Vec::from_iter(std::iter::from_fn(|| span.take(rows)).map(|source| source.key).take(max + 1));
    for user in found.iter().take(max).filter_map(|key| keys::parse_user(key)) {
        Account::load(rows, user).write(rows, insert);
    }
    let next = found.get(max).cloned().map_or(Position::End, Position::Accounts);
    rows.put(Table::Meta, POSITION, &rows::encode(&next));
}

fn is_profile(effect: &Effect<'_, Kind>) -> bool {
    effect.kind == Kind::Register
        || (effect.kind == Kind::Record && Collection::of_key(effect.subject) == Some(Collection::RemoteActor))
}

/// Removes what an effect's change may outdate.
pub(crate) fn withdraw(rows: &mut dyn RowsMut, effect: &Effect<'_, Kind>) {
    if is_profile(effect) && position(rows).is_some() {
        Account::remote(rows, effect.user).write(rows, remove);
    }
}

/// Updates the rows after an effect was written or removed.
pub(crate) fn add(rows: &mut dyn RowsMut, effect: &Effect<'_, Kind>, new: Option<&Payload>) {
    let user = effect.user;
    let collection = Collection::of_key(effect.subject).filter(|_| effect.kind == Kind::Record);
    let is_item = new.is_some() && (effect.kind == Kind::Post || collection == Some(Collection::Boost));
    let note =
        collection.filter(|of| NOTES.contains(of)).and_then(|of| Some((of, keys::parse_user(&effect.subject[1..])?)));
    if !(is_item || note.is_some() || is_profile(effect)) || position(rows).is_none() {
        return;
    }
    if let Some((of, about)) = note {
        let change = if records::last(rows, user, of, &RecordKey::Account(about)).is_some() { insert } else { remove };
        change(rows, &note_key(user, of, about));
    } else if is_item {
        raise_newest(rows, user, effect.at.hlc.max(Hlc(1)));
    } else {
        Account::load(rows, user).write(rows, insert);
    }
}

/// Adds the shortcuts that a store should have to a rebuild. An author's timestamp stays after a delete.
pub(super) fn add_rebuilt(rows: &dyn Rows, built: &mut dyn RowsMut) {
    let Some(position) = position(rows) else { return };
    built.put(Table::Meta, POSITION, &rows::encode(&position));
    let times = keys::join([PREFIX, &[NEWEST]]);
    rows.ascend(Table::Meta, &times, &keys::end(&times), &mut |key, row| {
        built.put(Table::Meta, key, row);
        Walk::On
    });
    for user in [Ids::accounts(rows), Ids::record_owners(rows)].into_iter().flat_map(|all| all.descending(None)) {
        Account::load(rows, user).write(built, insert);
    }
}

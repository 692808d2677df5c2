//! Which keys each source contributes, and which sources depend on an effect.
//!
//! The rules see every stored row. `social::counts` states the same rules for counts as scans.

use super::classes::{self, ADDRESSING, Class, Classified, Form, QUOTING, Range};
use super::index::{Count, Index, account_in, day_of, name_in, parse_post, week_of};
use super::source::{Source, Span};
use super::trending::{RankedPost, trend_names};
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::Effect;
use crate::replica::rows::{Rows, Table};
use crate::social::tables::exclusions;
use crate::social::tables::names;
use crate::social::tables::policy::{Declared, Flag, Writers};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records::{self};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{boosts, remote};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::{stored_fold, terms};
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// Adds the keys that a record contributes.
pub(crate) type CountRule = fn(&mut Keys, LastWrite<'_>);

/// Gives the tables the rule that a collection's feature has declared.
pub(crate) trait Counted {
    fn count_rule(self) -> CountRule;
}

/// The last write of a record.
#[derive(Clone, Copy)]
pub(crate) struct LastWrite<'a> {
    pub(crate) rows: &'a dyn Rows,
    pub(crate) owner: UserId,
    pub(crate) at: Timestamp,
    pub(crate) record: &'a Record,
}

impl LastWrite<'_> {
    /// Since when the toggle is on.
    pub(crate) fn since(self) -> Timestamp {
        View::of_all(self.rows).on_since(self.owner, self.record.collection, &self.record.key).unwrap_or(self.at)
    }

    /// Whether its owner is suspended. A rule that uses this needs [`Flag::CountedWhileActive`].
    pub(crate) fn is_hidden(self) -> bool {
        is_suspended(self.rows, self.owner)
    }
}

/// The keys of a source.
#[derive(Debug, Default)]
pub(crate) struct Keys {
    /// What it contributes unless other rows interfere. This depends only on the source's own rows.
    pub(crate) usual: Vec<Vec<u8>>,
    /// What it contributes, given suspensions, removals, blocks, locks and what its account hides from visitors.
    pub(crate) actual: Vec<Vec<u8>>,
    /// The source, if it is a post that may trend.
    pub(super) ranked: Option<RankedPost>,
}

impl Keys {
    pub(super) fn of(rows: &dyn Rows, source: &Source) -> Self {
        let mut found = Self::default();
        let owner = source.key.first_chunk().copied().map_or(UserId::NOBODY, UserId);
        if source.table == Table::Users {
            found.add_account(rows, owner);
        } else if source.table == Table::Posts {
            if let Some(((at, author), row)) = keys::parse_listed(&source.key).zip(rows.get(Table::Posts, &source.key))
                && let Some(post) = PostRow::decode(&row)
            {
                found.add_post(rows, author, at, &post);
            }
        } else if let Some((at, row)) = records::last_with_prefix(rows, &source.key) {
            found.add_record(rows, owner, at, &row.record);
            if let Some((author, exclusion)) = exclusions::of_record(rows, owner, &row) {
                found.push(Index::Exclusions(author).key(&tagged::encode(&exclusion)));
            }
        }
        found
    }

    pub(crate) fn push(&mut self, key: Vec<u8>) {
        self.push_unless([key], || false);
    }

    pub(crate) fn push_unless(&mut self, keys: impl IntoIterator<Item = Vec<u8>>, is_excluded: impl FnOnce() -> bool) {
        let start = self.usual.len();
        self.usual.extend(keys);
        if !is_excluded() {
            self.actual.extend_from_slice(&self.usual[start..]);
        }
    }

    pub(crate) fn add_terms(&mut self, user: UserId, text: &str) {
        let end = [&[0][..], &user.0].concat();
        terms(&stored_fold(text)).for_each(|term| self.push(Index::Term(term).key(&end)));
    }

    fn add_account(&mut self, rows: &dyn Rows, user: UserId) {
        if let Some((at, row)) = names::registration(rows, user) {
            if !row.is_remote() {
                self.push(Index::Registered.dated(at.hlc, user));
                self.push(weekly(&week(at), Count::Registrations));
            }
            self.add_terms(user, row.registered.name.as_str());
        }
    }

    fn add_post(&mut self, rows: &dyn Rows, author: UserId, at: Timestamp, post: &PostRow<'_>) {
        if let Some(parent) = &post.reply_to {
            self.push(Index::Replies(parent).key(&[&author.0[..], &keys::timestamp(at)].concat()));
        }
        let classified = Classified::of(author, at, post);
        let class = actual_class(rows, classified.class, post);
        self.push_unless(classified.authored_keys(classified.class, author, post), || class != classified.class);
        if class != classified.class {
            self.actual.extend(classified.authored_keys(class, author, post));
        }
        self.add_to_inboxes(rows, author, &classified.position, post);
        let Some(restriction) = &post.extension.restriction else {
            return self.add_unrestricted(rows, author, at, post, &classified);
        };
        if let Some(conversation) = restriction.conversation(author) {
            for user in restriction.recipients.iter().chain([&author]) {
                self.push(Index::Conversations(*user).key(&conversation.0.0));
            }
        } else {
            let id = RecordKey::Post(PostId { author, request: post.cause.request.clone() });
            let addressed = restriction.recipients.iter().map(|user| Index::AddressedCount(author, *user).key(&[]));
            let counts = addressed.chain([Index::Account(author).count(Count::PrivatePosts)]);
            self.push_unless(counts, || records::has_owner(rows, Collection::Remove, &id));
        }
    }

    /// Adds a post to the class lists of the inboxes that have it, or one of its edits.
    fn add_to_inboxes(&mut self, rows: &dyn Rows, author: UserId, position: &[u8], post: &PostRow<'_>) {
        let extension = &post.extension;
        let key = |class, user, position: &[u8]| Class(class).key(Index::Received(user), position);
        let mut addressed = BTreeSet::from_iter(post.reply_to.iter().map(|parent| parent.author));
        addressed.remove(&author);
        match (&extension.restriction, &extension.federated) {
            (Some(restriction), _) => addressed.extend(restriction.named()),
            (None, Some(federated)) if extension.is_remote() => addressed.extend(&federated.mentions),
            (None, _) => {}
        }
        addressed.into_iter().for_each(|user| self.push(key(ADDRESSING, user, position)));
        if let Some(quoted) = extension.quote.as_ref().filter(|quoted| quoted.author != author) {
            self.push(key(QUOTING, quoted.author, position));
        }

        let id = || PostId { author, request: post.cause.request.clone() };
        let request = post.cause.revised.then(|| posts::request(rows, &id())).flatten();
        for edit in request.iter().flat_map(|request| &request.revisions) {
            let position = classes::position(edit.entry.timestamp(), author);
            self.actual.extend(edit.change.notifies.iter().flatten().map(|user| key(ADDRESSING, *user, &position)));
        }
    }

    fn add_unrestricted(
        &mut self,
        rows: &dyn Rows,
        author: UserId,
        at: Timestamp,
        post: &PostRow<'_>,
        classified: &Classified,
    ) {
        let id = RecordKey::Post(PostId { author, request: post.cause.request.clone() });
        let is_removed = records::has_owner(rows, Collection::Remove, &id);
        let is_hidden = is_removed || is_suspended(rows, author);
        self.push_unless(author_counts(author, classified), || is_removed);
        if !post.extension.is_remote() {
            self.push_unless([weekly(&week(at), Count::Posts), Index::WeeklyPosts(author).key(&week(at))], || {
                is_hidden
            });
        }
        let day = day_of(at.hlc.wall());
        for (hash, (kind, _)) in trend_names(post) {
            let keys = [
                Index::Usage(kind, day, hash).count(Count::Posts),
                Index::Uses(kind, day, hash).key(&author.0),
                Index::UsedIn(kind, day, hash).key(&[&author.0[..], &keys::timestamp(at)].concat()),
            ];
            self.push_unless(keys, || is_hidden);
        }
        self.ranked = RankedPost::of(author, at, post);

        let class = classified.class;
        let is_for_members = class.range() == Range::Members;
        let is_veiled = !is_for_members && !remote::web_visibility(rows, author).shows(post.presentation.as_deref());
        let actual = actual_class(rows, if is_veiled { class.veiled() } else { class }, post);
        self.push_unless(classified.public_keys(class), || is_hidden || actual != class);
        if actual != class && !is_hidden {
            self.actual.extend(classified.public_keys(actual));
        }

        let mut count = |of: &PostId, [all, for_members, veiled]: [Count; 3], is_excluded: bool| {
            let counts = [Some(all), is_for_members.then_some(for_members)].into_iter().flatten();
            self.push_unless(counts.map(|count| Index::Post(of).count(count)), || is_excluded);
            self.actual.extend((is_veiled && !is_excluded).then(|| Index::Post(of).count(veiled)));
        };
        if let Some(parent) = &post.reply_to {
            count(parent, [Count::Replies, Count::MembersReplies, Count::VeiledReplies], is_hidden);
        }
        if let Some(quoted) = &post.extension.quote {
            let is_excluded = is_hidden || records::is_on(rows, quoted.author, Collection::QuoteRevocation, &id);
            count(quoted, [Count::Quotes, Count::MembersQuotes, Count::VeiledQuotes], is_excluded);
        }
    }

    fn add_record(&mut self, rows: &dyn Rows, owner: UserId, at: Timestamp, record: &Record) {
        let collection = record.collection;
        let value = &record.value;
        if matches!(collection.policy().writers, Writers::Owner(max) if max < usize::MAX) {
            let count = if *value == Value::Off { Count::Tombstones } else { Count::Live };
            self.push(Index::Records(owner, collection).count(count));
        }
        let write = LastWrite { rows, owner, at, record };
        collection.count_rule()(self, write);
        // Likes are most of all writes, and a row for each would slow them.
        if collection != Collection::Like {
            self.add_listed_record(write);
        }
    }

    /// Adds a record to the class lists of the inboxes that have it, and a boost to that of its account.
    fn add_listed_record(&mut self, write: LastWrite<'_>) {
        let LastWrite { rows, owner, record, .. } = write;
        let position = LazyCell::new(|| classes::position(write.since(), owner));
        for topic in (record.collection.policy().topics)(owner, record) {
            if let Topic::Inbox(user) = topic {
                self.push(Class(record.collection as u8).key(Index::Received(user), &position));
            } else if topic == Topic::By(owner) {
                let key = |visibility| Class::of_boost(visibility).key(Index::Authored(owner), &position);
                self.usual.push(key(Visibility::Public));
                self.actual.push(key(boosts::visibility(rows, owner, &record.key).unwrap_or_default()));
            }
        }
    }
}

/// The class of a post, given what the author of its parent hides from visitors.
fn actual_class(rows: &dyn Rows, class: Class, post: &PostRow<'_>) -> Class {
    let hides_posts = |parent: &PostId| remote::web_visibility(rows, parent.author).hides().contains(&true);
    if class.form() == Form::Reply && post.reply_to.as_ref().is_some_and(hides_posts) { class.guarded() } else { class }
}

/// The counts of an account to which an unrestricted post adds.
fn author_counts(author: UserId, Classified { class, tags, .. }: &Classified) -> impl Iterator<Item = Vec<u8>> {
    let narrower = match (class.range(), class.visibility()) {
        (Range::Members, _) => Some(Count::MembersPosts),
        (_, Visibility::Unlisted) => Some(Count::UnlistedPosts),
        (_, _) => None,
    };
    let counts = narrower.into_iter().chain([Count::Posts]).map(move |count| Index::Account(author).count(count));
    counts.chain(tags.iter().map(move |tag| class.key(Index::TagUses(author, *tag), &[])))
}

/// The key that a count contributes in turn, while it has this value.
pub(super) fn key_of_count(key: &[u8], number: u32) -> Option<Vec<u8>> {
    if number == 0 {
        return None;
    }
    if let Some((kind, day, hash)) = name_in(key) {
        let authors = Index::Usage(kind, day, hash).count(Count::Authors);
        if key == authors {
            return Some(Index::Ranking(kind).ranked(day, number, &hash.0));
        }
        return key.starts_with(&Index::Uses(kind, day, hash).key(&[])).then_some(authors);
    }
    let user = account_in(key)?;
    if key == Index::Account(user).count(Count::Followers) {
        return Some(Index::Popular.key(&[&number.to_be_bytes()[..], &user.0].concat()));
    }
    key.strip_prefix(&Index::WeeklyPosts(user).key(&[])[..]).map(|week| weekly(week, Count::Authors))
}

/// The other sources whose actual keys may have changed with an effect.
pub(super) fn dependents(rows: &dyn Rows, effect: &Effect<'_, Kind>) -> Vec<Span> {
    let one = |source: Option<Source>| Vec::from_iter(source.map(|source| Span::new(source.table, source.key)));
    let followers = |user| Span::new(Table::SettingsBySubject, RecordKey::Account(user).subject(Collection::Follow));
    let collection = Collection::of_key(effect.subject);
    let key = effect.subject.get(1..).unwrap_or_default();
    match (effect.kind, collection, keys::parse_user(key)) {
        (Kind::Record, Some(Collection::WebVisibility), _) => vec![
            Span::new(Table::Topics, Topic::By(effect.user).key()),
            Span::new(Table::Topics, Topic::Inbox(effect.user).key()),
            Span::new(Table::Settings, records::collection_prefix(effect.user, Collection::Boost)),
        ],
        (Kind::Record, Some(Collection::Suspend), Some(user)) => {
            let counted = Collection::ALL.iter().filter(|collection| collection.has(Flag::CountedWhileActive));
            let own =
                counted.map(|&collection| Span::new(Table::Settings, records::collection_prefix(user, collection)));
            own.chain([followers(user), Span::new(Table::Topics, Topic::By(user).key())]).collect()
        }
        (Kind::Record, Some(Collection::ScreenedFollow), Some(followee)) => {
            one(Some(Source::record(effect.user, Collection::Follow, &RecordKey::Account(followee))))
        }
        (Kind::Record, Some(Collection::BoostVisibility), _) => {
            one(parse_post(key).map(|post| Source::record(effect.user, Collection::Boost, &RecordKey::Post(post))))
        }
        (Kind::Record, Some(Collection::Locked), _) => vec![followers(effect.user)],
        (Kind::Record, Some(Collection::Block | Collection::FollowApproval), Some(follower)) => {
            one(Some(Source::record(follower, Collection::Follow, &RecordKey::Account(effect.user))))
        }
        (Kind::Record, Some(Collection::Remove | Collection::QuoteRevocation), _) => one(post_with_key(rows, key)),
        (_, _, _) => Vec::new(),
    }
}

/// The post with this [`PostId::key`].
fn post_with_key(rows: &dyn Rows, key: &[u8]) -> Option<Source> {
    let post = parse_post(key)?;
    posts::find(rows, &post).map(|(at, _)| Source::post(post.author, at))
}

fn week(at: Timestamp) -> [u8; 2] {
    week_of(at.hlc.wall()).to_be_bytes()
}

fn weekly(week: &[u8], count: Count) -> Vec<u8> {
    Index::Weeks.key(&[week, &[count as u8]].concat())
}

fn is_suspended(rows: &dyn Rows, user: UserId) -> bool {
    records::has_owner(rows, Collection::Suspend, &RecordKey::Account(user))
}

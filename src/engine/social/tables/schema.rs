//! Connects the microblog's payload to the replication engine. Each method dispatches to the table of a kind.

use crate::replica::cutoff::Scope;
use crate::replica::digest::Digested;
use crate::replica::payload::{self, Cause, Effect, Known, Lifetime, MergeAction};
use crate::replica::rows::{self, Rows, Table};
use crate::replica::trim::Trim;
use crate::social::tables::policy::ValueType;
use crate::social::tables::policy::{self, Declared, Flag};
use crate::social::tables::search_state::SearchState;
use crate::social::tables::{backdated, derived, exclusions, files, item, jobs, names, posts, records, remote, topic};
use gaggle_base::capability;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::{Change, PostId, Revision};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::remote::FEDERATED_SINCE;
use gaggle_protocol::model::remote::is_remote_key;

/// The lists in which the effect appears. They depend on nothing else, so the order of entries does not matter.
pub(crate) fn topics(payload: &Payload, user: UserId) -> Vec<topic::Topic> {
    match payload {
        Payload::Post(post) => posts::topics(user, post),
        Payload::Record(record) => (record.collection.policy().topics)(user, record),
        Payload::Register(_) | Payload::Trim(_) | Payload::Revision(_) => Vec::new(),
    }
}

/// The name of what an entry of this user concerns: an account, a post or a hashtag.
pub(crate) fn concerns(payload: &Payload, rows: &dyn Rows, user: UserId) -> String {
    match payload {
        Payload::Record(record) => names::of_key(rows, user, &record.key),
        Payload::Revision(revision) => revision.post.request.to_string(),
        Payload::Register(_) | Payload::Post(_) | Payload::Trim(_) => names::shown_or_id(rows, user),
    }
}

impl payload::Payload for Payload {
    type Kind = Kind;
    type Change = Change;

    const EXPIRING: Kind = Kind::Post;
    const EXPIRING_TABLE: Table = Table::Posts;
    const OVERWRITING: Kind = Kind::Record;
    const OVERWRITING_TABLE: Table = Table::Settings;

    fn action(&self) -> MergeAction<'_, Change> {
        match self {
            Self::Register(_) | Self::Post(_) | Self::Record(_) => MergeAction::Effect,
            Self::Trim(trim) => MergeAction::Trim(trim.before),
            Self::Revision(Revision { post, change, .. }) => MergeAction::Revise(post.author, &post.request, change),
        }
    }

    fn trim(before: Hlc) -> Self {
        Self::Trim(Trim { before })
    }

    fn cutoff(scope: &Scope) -> Self {
        let is_dependent = matches!(scope, Scope::Writes(_, subject) if records::is_dependent(subject));
        let collection = if is_dependent { Collection::DependentCutoff } else { Collection::Cutoff };
        Self::Record(Record { collection, key: RecordKey::Own, value: Value::Typed(rows::encode(scope)) })
    }

    fn cutoff_scope(&self) -> Option<Scope> {
        let Self::Record(Record { collection, value: Value::Typed(bytes), .. }) = self else { return None };
        collection.has(Flag::Cutoffs).then(|| rows::decode(bytes))?
    }

    fn revision(author: UserId, request: RequestId, change: Change) -> Self {
        Self::Revision(Revision { post: PostId { author, request }, change })
    }

    fn is_delete(change: &Change) -> bool {
        change.is_delete()
    }

    fn is_prerequisite(&self) -> bool {
        matches!(self, Self::Record(record) if exclusions::may_reveal_posts(record))
    }

    fn may_conflict(&self, id: &RequestId) -> bool {
        use Collection::{Block, Boost, Fetched, Follow, FollowApproval, Like, Locked};
        let is_toggle =
            |collection| matches!(collection, Follow | FollowApproval | Locked | Block | Like | Boost | Fetched);
        // A reply and its parent may have reached different hosts.
        matches!(self, Self::Post(post) if post.extension.federated.is_some())
            || matches!(self, Self::Record(record) if is_toggle(record.collection))
            || matches!(self, Self::Record(record) if matches!(record.collection, Collection::Suspend | Collection::Silence))
            || (matches!(self, Self::Record(_)) && activity_id::parse(id).is_some())
    }

    fn can_end(subject: &[u8]) -> bool {
        Collection::of_key(subject) == Some(Collection::ScheduledPost)
    }

    fn ends_with_user(subject: &[u8]) -> bool {
        Collection::of_key(subject).is_some_and(Collection::ends_with_owner)
    }

    fn may_have_text(subject: &[u8]) -> bool {
        Collection::of_key(subject).is_some_and(|collection| !matches!(collection.policy().value, ValueType::Toggle))
    }

    fn is_erasable(id: &RequestId, kind: Kind, subject: &[u8]) -> bool {
        let is_part = |collection| matches!(collection, Collection::RemotePart | Collection::RemoteTally);
        activity_id::parse(id).is_some() || (kind == Kind::Record && Collection::of_key(subject).is_some_and(is_part))
    }

    fn is_replaceable(id: &RequestId) -> bool {
        gaggle_protocol::model::requests::takeover::is_replaceable(id)
    }

    fn may_have_erasable(rows: &dyn Rows) -> bool {
        remote::site_url(rows).is_some()
    }

    fn revised(self, change: &Change) -> Self {
        if let Self::Post(post) = self { Self::Post(post.revised(change)) } else { self }
    }

    fn check(&self, user: UserId, hlc: Hlc) -> Result<(), &'static str> {
        let require = |holds: bool, reason| if holds { Ok(()) } else { Err(reason) };
        require(self.backdated() <= Some(hlc), "a post that is dated after its entry")?;
        match self {
            Self::Register(register) => {
                require(UserId::of(&register.key) == user, "a registration for another account's key")
            }
            Self::Post(post) => {
                require(post.extension.replaced.is_none(), "a new post with replaced files").and(post.check(user))
            }
            Self::Record(record) if record.collection.has(Flag::Cutoffs) => {
                let fits = |scope: Scope| scope.owner() == user && Self::cutoff(&scope) == *self;
                require(self.cutoff_scope().is_some_and(fits), "a cutoff that does not match its scope")
            }
            Self::Record(record) => policy::check(record, user),
            Self::Trim(trim) => {
                require(user == UserId::NOBODY && trim.before <= hlc, "a trim of the future, or in an account's name")
            }
            Self::Revision(revision) => require(revision.post.author == user, "a revision of another account's post")
                .and(revision.change.check())
                .and(revision.change.restriction.iter().try_for_each(|restriction| restriction.check(user))),
        }
    }

    fn since(&self) -> u16 {
        match self {
            Self::Register(register) if is_remote_key(&register.key) => FEDERATED_SINCE,
            Self::Register(register) if register.name.as_str().len() > gaggle_base::limits::SHORT_NAME_CHARS_MAX => 17,
            Self::Register(_) => 0,
            Self::Post(post) if post.is_large() => post.extension.since().max(crate::replica::entry::LONG_SINCE),
            Self::Post(post) => post.extension.since(),
            Self::Record(record @ Record { collection: Collection::Cutoff, .. }) => match self.cutoff_scope() {
                Some(Scope::Entries(_)) => 12,
                Some(Scope::User(_) | Scope::Request(..)) => capability::ENDED_RECORDS,
                Some(Scope::Writes(..) | Scope::Forgettable) | None => record.since(),
            },
            Self::Record(record) => record.since(),
            Self::Trim(_) => 1,
            Self::Revision(revision) => revision.change.since(),
        }
    }

    fn backdated(&self) -> Option<Hlc> {
        if let Self::Post(post) = self { post.extension.created } else { None }
    }

    fn kind(&self) -> Kind {
        match self {
            Self::Register(_) => Kind::Register,
            Self::Post(_) => Kind::Post,
            Self::Record(_) => Kind::Record,
            Self::Trim(_) => Kind::Trim,
            Self::Revision(_) => Kind::Revision,
        }
    }

    fn subject(&self) -> Vec<u8> {
        match self {
            Self::Post(post) => post.subject(),
            Self::Record(record) => record.key.subject(record.collection),
            Self::Register(_) | Self::Trim(_) | Self::Revision(_) => Vec::new(),
        }
    }

    fn lifetime(kind: Kind, subject: &[u8]) -> Lifetime {
        match kind {
            Kind::Post | Kind::Revision => Lifetime::Expiring,
            Kind::Record if records::is_dependent(subject) => Lifetime::Dependent,
            Kind::Register | Kind::Record | Kind::Trim => Lifetime::Permanent,
        }
    }

    fn locate(effect: &Effect<'_, Kind>) -> (Table, Vec<u8>) {
        item::locate(effect)
    }

    fn to_row(&self, cause: &Cause) -> Vec<u8> {
        match self {
            Self::Register(register) => rows::encode(&(cause, register)),
            Self::Post(post) => posts::to_row(cause, post),
            Self::Record(record) => rows::encode(&(cause, record)),
            // These have no effect of their own.
            Self::Trim(_) | Self::Revision(_) => rows::encode(cause),
        }
    }

    fn from_row(kind: Kind, row: &[u8]) -> Option<Self> {
        match kind {
            Kind::Register => rows::decode::<names::UserRow>(row).map(|row| Self::Register(row.registered)),
            Kind::Post => posts::PostRow::decode(row)?.into_post().map(Self::Post),
            Kind::Record => rows::decode::<records::RecordRow>(row).map(|row| Self::Record(row.record)),
            Kind::Trim | Kind::Revision => None,
        }
    }

    fn unindex(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, old: Option<&Self>) {
        // A new post has nothing to withdraw.
        if effect.kind != Kind::Post || old.is_some() {
            derived::withdraw(rows, effect);
        }
        derived::shortcuts::withdraw(rows, effect);
        if effect.kind == Kind::Register {
            names::unindex(rows, effect.user);
        }
        if let Some(old) = old {
            topic::remove(rows, effect, &topics(old, effect.user));
            posts::count(rows, old, -1);
            files::remove(rows, effect, old);
        }
    }

    fn index(rows: &mut Digested<'_>, effect: &Effect<'_, Kind>, new: Option<(&Cause, &Self)>) {
        if let Some((cause, new)) = new {
            topic::add(rows, effect, &cause.entries, &topics(new, effect.user));
            posts::count(rows, new, 1);
            files::add(rows, effect, cause, new);
        }
        match effect.kind {
            Kind::Register => names::index(rows, effect.user),
            Kind::Record => {
                records::index(rows, effect.user, effect.subject);
                jobs::index(rows, effect.user, effect.subject);
            }
            Kind::Post | Kind::Trim | Kind::Revision => {}
        }
        derived::cards::update(rows, effect, new.map(|(_, payload)| payload));
        derived::shortcuts::add(rows, effect, new.map(|(_, payload)| payload));
        derived::add(rows, effect);
    }

    fn index_request(
        rows: &mut Digested<'_>,
        request: (UserId, &RequestId),
        old: Known<'_, Self>,
        new: Known<'_, Self>,
    ) {
        backdated::index(rows, old, new);
        posts::index_aliases(rows, old.0, new.0);
        posts::index_revisions(rows, request, old.1, new.1);
        // An edit that adds a mention has a position of its own in the inbox.
        if let Some(first) = new.0.first()
            && old.1.iter().chain(new.1).any(|known| known.change.notifies.is_some())
        {
            derived::refresh_post(rows, request.0, first.timestamp());
        }
    }

    fn is_index_due(rows: &dyn Rows, entries: u64) -> bool {
        SearchState::is_due(rows, entries) || derived::is_due(rows)
    }
}

/// An entry of the microblog.
pub type Entry = crate::replica::entry::Entry<Payload>;

//! The reads with which gateways send, verify and serve ActivityPub documents.

use super::outgoing::forwarding;
use super::outgoing::{present, reach, rejections};
use super::{missing, moves};
use crate::replica::meta;
use crate::replica::rows::{self, Walk};
use crate::social::accounts::profile;
use crate::social::blocks;
use crate::social::moderation::causes::{History, SANCTIONS};
use crate::social::moderation::{self, Hidden};
use crate::social::reports;
use crate::social::tables::follows::Follows;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::records::RecordRow;
use crate::social::tables::scan::Ids;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, records, remote};
use crate::social::viewer::Admitted;
use crate::social::viewer::{Filter, Reader, Viewer, consent};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::Follower;
use gaggle_protocol::model::federation::{
    AccountState, FederationQuery, Object, Outgoing, Page, Registration, RemoteAccount, SanctionState,
};
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::{RemoteEmoji, remote_id};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::response::QueryResponse;

pub(crate) fn read(view: View<'_>, user: UserId, query: &FederationQuery) -> Result<QueryResponse, Refusal> {
    if user != operator_id() {
        return Err(Refusal::new(ErrorCode::NotOperator, "only processes of the cluster may read for federation"));
    }
    let base = remote::site_url(view.rows).unwrap_or_default();
    let max = limits::ANSWER_PEOPLE_MAX;
    Ok(QueryResponse::Value(match query {
        FederationQuery::Lookup(uris) => {
            Value::of(&Vec::from_iter(uris.iter().take(max).map(|uri| lookup(view, &base, uri))))
        }
        FederationQuery::Uris(all) => Value::of(&Vec::from_iter(all.iter().take(max).map(|one| uri(view, &base, one)))),
        FederationQuery::Aliases(keys) => {
            Value::of(&Vec::from_iter(keys.iter().take(max).map(|key| crate::social::former::alias(view.rows, *key))))
        }
        FederationQuery::Account(user) => Value::of(&account(view, *user)),
        FederationQuery::RemoteAccounts(after) => Value::of(&remote_accounts(view, *after)),
        FederationQuery::RemoteAccount(user) => Value::of(&remote_account(view, *user)),
        FederationQuery::MissingPosts(from, to) => Value::of(&missing::due(view, *from..*to)),
        FederationQuery::KnowsPost(reader, post) => Value::of(&knows_post(view, *reader, post)),
        FederationQuery::Outbox(after) => Value::of(&outbox(view, Collection::Outbox, *after)),
        FederationQuery::Delayed(after) => Value::of(&outbox(view, Collection::Delayed, *after)),
        FederationQuery::Recipients(outgoing, after) => Value::of(&reach::recipients(view, outgoing, *after)),
        FederationQuery::Current(outgoing) => Value::of(&present::current(view.rows, outgoing)),
        FederationQuery::Followers(user, after) => Value::of(&followers(view.unbounded(), &base, *user, *after)),
        FederationQuery::Forwarder(forward) => Value::of(&forwarding::signer(view.unbounded(), forward)),
        FederationQuery::ReaderAtServer(user, post) => Value::of(&reports::reader_at_server(view, *user, post)),
        FederationQuery::Stamped(user, uri) => Value::of(&consent::quote_with_stamp(view, *user, uri)),
        FederationQuery::Move(old, new, after) => Value::of(&moves::writes(view, *old, *new, *after)),
        FederationQuery::Retraction { user, author, id } => Value::of(&retraction(view, *user, *author, *id)),
        FederationQuery::Media(owner, key) => {
            Value::of(&media(view, owner).into_iter().find(|url| key_of(url) == *key))
        }
        FederationQuery::Post(reader, post) => {
            let viewer = Viewer::new(view, *reader);
            let is_blocked = blocks::is_blocking(view.unbounded(), post.author, *reader);
            let found = view.post(post).and_then(|item| Reader::new(&viewer, Filter::Nothing).read(&item));
            let found = found.filter(|_| !reach::is_for_predecessor(view.rows, *reader, post));
            let found = found.filter(|_| !rejections::would_expose(view.rows, post, *reader));
            let posts = Vec::from_iter(found.filter(|post| post.details.federated.is_some() && !is_blocked));
            return Ok(QueryResponse::new_posts(posts, false, view.upto.clone()));
        }
    }))
}

/// A local post that stays on the site does not exist for other servers.
pub(super) fn lookup(view: View<'_>, base: &str, uri: &str) -> Option<Object> {
    let rows = view.rows;
    match Object::of_local_uri(base, uri) {
        Some(Object::Account(user) | Object::Post(PostId { author: user, .. })) if names::is_remote(rows, user) => None,
        Some(Object::Account(user)) => names::registration(rows, user).map(|_| Object::Account(user)),
        Some(Object::Post(post)) => remote::federated(rows, &post).map(|_| Object::Post(post)),
        None => {
            let account = || Some(remote_id(uri)).filter(|user| remote::actor(rows, *user).is_some());
            remote::post_by_uri(rows, uri).map(Object::Post).or_else(|| account().map(Object::Account))
        }
    }
}

fn knows_post(view: View<'_>, reader: UserId, post: &PostId) -> bool {
    let stays_on_site = posts::find(view.rows, post).is_some() && remote::federated(view.rows, post).is_none();
    !stays_on_site && Viewer::new(view, reader).may_know_stored_post(post)
}

fn uri(view: View<'_>, base: &str, object: &Object) -> Option<String> {
    Some(match object {
        Object::Account(user) if names::is_remote(view.rows, *user) => remote::actor(view.rows, *user)?.uri,
        Object::Account(user) => remote::local_account_uri(view.rows, base, *user),
        Object::Post(post) => remote::view(view.rows, post, remote::federated(view.rows, post)?.as_ref()).uri,
    })
}

fn account(view: View<'_>, user: UserId) -> Option<AccountState> {
    let rows = view.rows;
    let (at, row) = view.registration(user)?;
    let mut profile = profile::read_unmoderated(&Viewer::any(view, Admitted::Federated), user)?;
    if let Some(extras) = &mut profile.extras {
        // The actor publishes the attribution domains, which the API shows only to their owner.
        **extras = view.value(user, Collection::ProfileExtras, &RecordKey::Own).get().unwrap_or_default();
    }
    let migration = match &profile.remote {
        Some(remote) => remote.migration.clone(),
        None => view.value(user, Collection::Migration, &RecordKey::Own).get().unwrap_or_default(),
    };
    Some(AccountState {
        version: Some(meta::version(rows)),
        profile,
        registration: Registration(EntryId { origin: at.origin, seq: row.cause.entries.seq }, at.hlc),
        actor: remote::actor(rows, user),
        is_suspended: moderation::is_suspended(rows, user),
        is_deleted: moderation::check_not_deleted(rows, user).is_err(),
        is_followed: records::has_owner(rows, Collection::Follow, &RecordKey::Account(user)),
        migration,
    })
}

/// The next accounts of a list, and where it continues.
fn some_of(ids: Ids<'_>, after: Option<UserId>) -> (Vec<UserId>, Option<UserId>) {
    let found: Vec<UserId> = ids.descending(after).take(limits::FEDERATION_ACCOUNTS_SCANNED).collect();
    let next = found.get(limits::FEDERATION_ACCOUNTS_SCANNED - 1).copied();
    (found, next)
}

/// Suspended followers are included, because their follows return with them.
fn followers(view: View<'_>, base: &str, followee: UserId, after: Option<UserId>) -> Page<Follower> {
    let (users, next) = some_of(Ids::owners_of(view.rows, Collection::Follow, &RecordKey::Account(followee)), after);
    let follows = Follows::new(view);
    let is_remote = names::is_remote(view.rows, followee);
    let items = users.into_iter().filter(|user| names::is_remote(view.rows, *user) != is_remote).filter_map(|user| {
        let uri = uri(view, base, &Object::Account(user))?;
        let requested_at = follows.requested_at(user, followee)?.hlc;
        Some(Follower { user, uri, requested_at, is_pending: !follows.is_following(user, followee) })
    });
    Page { items: items.collect(), next }
}

fn remote_accounts(view: View<'_>, after: Option<UserId>) -> Page<RemoteAccount> {
    let (users, next) = some_of(Ids::accounts(view.rows), after);
    Page { items: users.into_iter().filter_map(|user| remote_account(view, user)).collect(), next }
}

fn remote_account(view: View<'_>, user: UserId) -> Option<RemoteAccount> {
    let actor = remote::actor(view.rows, user)?;
    let histories = SANCTIONS.map(|collection| History::load(view.rows, collection, user));
    let [suspension, silence] = histories.each_ref().map(|history| match history.by_staff_since() {
        _ if history.writes.last().is_none_or(|last| !last.is_on) => SanctionState::Off,
        Some(_) => SanctionState::ByModerator,
        None => SanctionState::ByDomain,
    });
    let by_server = SANCTIONS.into_iter().zip(&histories).filter_map(|(of, history)| history.by_server().map(|_| of));
    let suspended_at_origin = remote::profile(view.rows, user)?.suspended;
    let block = reach::DomainBlock::of(view.rows, user);
    let unconfirmed = block.filter(|block| block.confirmed.is_none()).map(|block| block.at.hlc);
    Some(RemoteAccount {
        user,
        uri: actor.uri,
        handle: actor.handle,
        suspension,
        silence,
        suspended_at_origin,
        unconfirmed,
        by_server: Some(by_server.collect()),
    })
}

fn outbox(view: View<'_>, collection: Collection, after: Option<UserId>) -> Page<(UserId, Outgoing)> {
    let mut keys = Vec::new();
    remote::each_in_outbox(view.rows, collection, after, &mut |key| {
        keys.push(key);
        if keys.len() < limits::OUTBOX_PAGE_MAX { Walk::On } else { Walk::Stop }
    });
    let item = |key: &UserId| {
        let (at, row) = view.record(operator_id(), collection, &RecordKey::Id(*key))?;
        // The write that has caused a new activity follows it in the log, and must be visible before it is read.
        let is_ready = collection == Collection::Delayed || view.upto.get(at.origin) > row.cause.entries.seq;
        Some((
            *key,
            row.record
                .value
                .get()
                .filter(|one: &Outgoing| is_ready || one.own_key().is_some() || one.repair_key() == *key)?,
        ))
    };
    Page { items: keys.iter().filter_map(item).collect(), next: keys.get(limits::OUTBOX_PAGE_MAX - 1).copied() }
}

fn retraction(view: View<'_>, user: UserId, author: UserId, id: UserId) -> Option<Operation> {
    let received = Merged::new(view, &[Source::all(Topic::Inbox(author))], None).take(limits::ANSWER_EFFECTS_MAX);
    received.filter(|item| item.user == user && item.kind == Kind::Record).find_map(|item| {
        let record = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record;
        let (_, first) = view.turned_on(user, record.collection, &record.key)?;
        let RecordKey::Post(post) = record.key else { return None };
        (key_of(first.cause.request.as_str()) == id).then(|| Operation::set_post(record.collection, post, Value::Off))
    })
}

/// The URLs of the files of a remote post or profile that is not hidden.
pub(crate) fn media(view: View<'_>, owner: &Object) -> Vec<String> {
    let rows = view.rows;
    let hidden = Hidden::new(view.rows);
    let url = |emoji: RemoteEmoji| emoji.url;
    match owner {
        Object::Account(user) => {
            let profile = remote::profile(rows, *user).filter(|_| !hidden.has_account(*user)).unwrap_or_default();
            profile.avatar.into_iter().chain(profile.header).chain(profile.emojis.into_iter().map(url)).collect()
        }
        Object::Post(post) => {
            let federated = remote::federated(rows, post).filter(|_| !hidden.has_post(post));
            let content = federated.and_then(|one| remote::view(rows, post, &one).remote).unwrap_or_default();
            content.media.into_iter().map(|media| media.url).chain(content.emojis.into_iter().map(url)).collect()
        }
    }
}

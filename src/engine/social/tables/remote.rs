//! Lookups of the site's URL, of remote accounts, and of remote posts by their URI.

use minicbor::Decode;
use minicbor::bytes::ByteVec;

use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::item::Item;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::{names, records};
use gaggle_base::id::UserId;
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{FederationSite, SITE_KEY, account_uri, post_uri};
use gaggle_protocol::model::former::{FormerAccount, former_id};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::{
    Body, Federated, FederatedView, RemoteActor, RemoteContent, RemoteProfile, RemoteState,
};
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::preferences::WebVisibility;

/// The last stored value of a record.
pub(crate) fn value(rows: &dyn Rows, owner: UserId, collection: Collection, key: &RecordKey) -> Value {
    records::last(rows, owner, collection, key).map_or(Value::Off, |(_, row)| row.record.value)
}

/// What an account shows to anonymous clients.
pub(crate) fn web_visibility(rows: &dyn Rows, user: UserId) -> WebVisibility {
    // Few accounts have chosen, and the inverse index has those on one page.
    if !records::is_on(rows, user, Collection::WebVisibility, &RecordKey::Own) {
        return WebVisibility::default();
    }
    WebVisibility::of(value(rows, user, Collection::WebVisibility, &RecordKey::Own))
}

/// Whether new posts leave the site.
pub(crate) fn is_federating(rows: &dyn Rows) -> bool {
    records::is_on(rows, operator_id(), Collection::Federating, &RecordKey::Own)
}

/// The site's identity, once it has federated.
pub(crate) fn site(rows: &dyn Rows) -> Option<FederationSite> {
    value(rows, operator_id(), Collection::FederationSite, &RecordKey::Id(SITE_KEY)).get()
}

/// The base of the site's URIs, once it has federated.
pub(crate) fn site_url(rows: &dyn Rows) -> Option<String> {
    Some(site(rows)?.url)
}

fn former_account(rows: &dyn Rows, user: UserId) -> Option<FormerAccount> {
    value(rows, operator_id(), Collection::FormerAccount, &RecordKey::Id(user)).get()
}

/// The URI of a local account, which a former server may have given it.
pub(crate) fn local_account_uri(rows: &dyn Rows, base: &str, user: UserId) -> String {
    former_account(rows, user).map_or_else(|| account_uri(base, user), |account| account.uri)
}

/// The same for a local post.
pub(crate) fn local_post_uri(rows: &dyn Rows, base: &str, post: &PostId) -> String {
    let former = former_id(post).and_then(|_| former_account(rows, post.author)?.post_uri(post));
    former.unwrap_or_else(|| post_uri(base, post))
}

pub(crate) fn actor(rows: &dyn Rows, user: UserId) -> Option<RemoteActor> {
    value(rows, user, Collection::RemoteActor, &RecordKey::Own).get()
}

/// The profile of a remote account. If a part of it is missing, it has only its URI.
pub(crate) fn profile(rows: &dyn Rows, user: UserId) -> Option<RemoteProfile> {
    let RemoteActor { uri, profile, .. } = actor(rows, user)?;
    Some(assemble(rows, user, &profile).unwrap_or_else(|| RemoteProfile { uri, ..RemoteProfile::default() }))
}

/// Decodes a body of an account's post or profile.
pub(crate) fn assemble<T: for<'a> Decode<'a, ()>>(rows: &dyn Rows, owner: UserId, body: &Body) -> Option<T> {
    tagged::decode(&whole(rows, owner, body)?).ok()
}

/// The bytes of a body, unless a part is missing.
pub(crate) fn whole(rows: &dyn Rows, owner: UserId, body: &Body) -> Option<Vec<u8>> {
    let mut bytes = body.head.clone();
    for key in &body.parts {
        bytes.extend_from_slice(&value(rows, owner, Collection::RemotePart, &RecordKey::Id(*key)).get::<ByteVec>()?);
    }
    Some(bytes)
}

/// What a viewer gets of a federated post. If a part is missing, the HTML is empty, and clients show the plain text.
pub(crate) fn view(
    rows: &dyn Rows,
    post: &PostId,
    Federated { mentions, remote, fetched }: &Federated,
) -> FederatedView {
    let updated = remote.as_ref().and_then(|remote| remote.updated);
    let remote = remote.as_ref().map(|remote| assemble::<RemoteContent>(rows, post.author, &remote.body));
    let remote = remote.map(Option::unwrap_or_default);
    let uri = match &remote {
        Some(content) => content.uri.clone(),
        None => local_post_uri(rows, &site_url(rows).unwrap_or_default(), post),
    };
    let mentions = mentions.iter().map(|user| (*user, names::shown_or_id(rows, *user))).collect();
    let fetched = fetched.filter(|_| updated.is_some());
    FederatedView { uri, mentions, remote, updated, fetched, ..FederatedView::default() }
}

/// What a stored post has if other servers know it.
pub(crate) fn federated(rows: &dyn Rows, post: &PostId) -> Option<Box<Federated>> {
    PostRow::decode(&posts::find(rows, post)?.1)?.extension.federated
}

/// The remote post with this URI. If several accounts of its server claim that, the first one has it.
pub(crate) fn post_by_uri(rows: &dyn Rows, uri: &str) -> Option<PostId> {
    post_by_key(rows, key_of(uri))
}

/// [`post_by_uri`] by the hash of the URI.
pub(crate) fn post_by_key(rows: &dyn Rows, key: UserId) -> Option<PostId> {
    let item = item_by_key(rows, key)?;
    Some(PostId { author: item.user, request: item.cause(rows)?.request })
}

/// The first post whose URI or alias has this key.
pub(crate) fn item_by_key(rows: &dyn Rows, key: UserId) -> Option<Item> {
    let prefix = Topic::Uri(key).key();
    let mut item = None;
    rows.ascend(Table::Topics, &prefix, &keys::end(&prefix), &mut |key, value| {
        item = Item::parse(Table::Topics, key, value);
        Walk::Stop
    });
    item
}

/// The parts of all versions of a remote post.
pub(crate) fn parts_of(rows: &dyn Rows, post: &PostId) -> Vec<UserId> {
    let Some(row) = posts::request(rows, post).map(|row| row.with_payload(rows, post.author)) else {
        return Vec::new();
    };
    let first = row.payload.as_ref().and_then(|payload| payload.federated());
    let versions = row.revisions.iter().filter_map(|known| known.change.federated.as_deref()).chain(first);
    let mut parts: Vec<UserId> = versions.flat_map(|one| &one.remote).flat_map(|one| one.body.parts.clone()).collect();
    parts.sort_unstable();
    parts.dedup();
    parts
}

/// Visits the records of an outbox collection that are not deleted, by ascending key.
pub(crate) fn each_in_outbox(
    rows: &dyn Rows,
    collection: Collection,
    after: Option<UserId>,
    visit: &mut dyn FnMut(UserId) -> Walk,
) {
    let prefix = vec![collection as u8];
    let from = after.map_or_else(|| prefix.clone(), |key| keys::end(&RecordKey::Id(key).subject(collection)));
    rows.ascend(Table::SettingsBySubject, &from, &keys::end(&prefix), &mut |key, _| {
        key.get(prefix.len()..prefix.len() + keys::USER).and_then(keys::parse_user).map_or(Walk::On, &mut *visit)
    });
}

/// The content of a post by this author, if it is a remote one.
pub(crate) fn content(rows: &dyn Rows, author: UserId, post: &PostRow<'_>) -> Option<RemoteContent> {
    assemble(rows, author, &post.extension.federated.as_ref()?.remote.as_ref()?.body)
}

/// The counts and the policy of a remote post. A local post costs no lookup.
pub(crate) fn state(rows: &dyn Rows, post: &PostId) -> RemoteState {
    let stored = |_| value(rows, post.author, Collection::RemoteState, &RecordKey::Post(post.clone())).get();
    activity_id::parse(&post.request).and_then(stored).unwrap_or_default()
}

/// The scheme, host and port of a remote account.
pub(crate) fn server_of(rows: &dyn Rows, user: UserId) -> Option<String> {
    Some(Vec::from_iter(actor(rows, user)?.uri.split('/').take(3)).join("/"))
}

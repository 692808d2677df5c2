//! Which posts can belong to a wave: those of newcomers that have a payload, and reach somebody who did not ask.

use std::collections::BTreeSet;
use std::iter::successors;

use super::payload::Content;
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::moderation::newcomers::Newcomers;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{Post, PostId};
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::remote::RemoteContent;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::wave::{Contact, Feature, Member};

/// The recipients of a post that count.
const RECIPIENTS_MAX: usize = 16;
/// The ancestors among which the start of a thread is looked for.
const DEPTH_MAX: usize = 20;
/// A recipient's newest posts, among which an invitation is looked for.
const INVITATIONS_MAX: usize = 10;

/// A post as a contact, if it is one. Imports are none, and neither are old posts that this site fetches.
pub(super) fn of(view: View<'_>, newcomers: &Newcomers<'_>, (at, author): Member, post: &Post) -> Option<Contact> {
    let date = newcomers.date(at);
    let is_remote = post.extension.is_remote();
    if post.extension.created.is_some() || !newcomers.had(author, date) {
        return None;
    }
    let addressed = addressed(view.rows, author, post);
    let is_flood = addressed.is_empty() && !is_remote && post.extension.restriction.is_none();
    let features = (is_flood || !addressed.is_empty()).then(|| features(view.rows, author, post));
    let features = features.filter(|features| !features.is_empty())?;
    let unasking = addressed.into_iter().filter(|user| !has_asked(view, *user, (at, author), post));
    let recipients = Vec::from_iter(unasking.take(RECIPIENTS_MAX).map(short));
    let thread = thread(view.rows, author, post);
    let is_reply = thread.is_some();
    let thread = short(thread.unwrap_or_else(|| key_of(at.0.to_be_bytes())));
    (is_flood || !recipients.is_empty()).then_some(Contact {
        at,
        author,
        date,
        is_remote,
        is_reply,
        thread,
        recipients,
        features,
    })
}

/// The same for the current version of a stored post.
pub(crate) fn of_stored(view: View<'_>, newcomers: &Newcomers<'_>, id: &PostId) -> Option<Contact> {
    let (at, row) = posts::find(view.rows, id)?;
    of(view, newcomers, (at.hlc, id.author), &PostRow::decode(&row)?.into_post()?)
}

/// The same for an author's post with a timestamp, which may be that of a retry.
pub(super) fn at(view: View<'_>, newcomers: &Newcomers<'_>, (at, author): Member) -> Option<Contact> {
    let prefix = keys::timestamp_of(posts::resolve_alias(view.rows, at).unwrap_or(at));
    let mut post = None;
    view.rows.ascend(Table::Posts, &prefix, &keys::end(&prefix), &mut |key, row| {
        if keys::parse_listed(key).is_some_and(|(_, user)| user == author) {
            post = PostRow::decode(row).and_then(PostRow::into_post);
        }
        Walk::On
    });
    of(view, newcomers, (at, author), &post?)
}

/// The features of a post.
pub(super) fn features(rows: &dyn Rows, author: UserId, post: &Post) -> Vec<Feature> {
    let body = post.extension.federated.as_ref().and_then(|federated| federated.remote.as_ref());
    let content: RemoteContent = body.and_then(|one| remote::assemble(rows, author, &one.body)).unwrap_or_default();
    let local = post.extension.attachments.iter().flatten().filter_map(|file| file.blurhash.as_deref());
    let pictures =
        content.media.iter().map(|file| file.blurhash.as_deref().unwrap_or(&file.url)).chain(local).collect();
    let text = &[post.warning(), &post.written().with_urls()].join(" ");
    let site = remote::site_url(rows).unwrap_or_default();
    Content { text, link: content.link.as_deref(), pictures }.features(&site, |name| is_known_server(rows, name))
}

/// Whether the site knows an account at a domain. While the index is being built, any domain may be known.
fn is_known_server(rows: &dyn Rows, name: &str) -> bool {
    let has_account = |derived: Derived<'_>| derived.dated(Index::AtDomain(name), TimeRange::ALL).next().is_some();
    name.contains('.') && !name.contains(['/', '@']) && Derived::with_shortcuts(rows).is_none_or(has_account)
}

/// The accounts that a post notifies. What other servers' accounts send each other does not concern this site.
fn addressed(rows: &dyn Rows, author: UserId, post: &Post) -> BTreeSet<UserId> {
    let notified = posts::topics(author, post).into_iter().filter_map(|topic| {
        let named = if let Topic::Mention(name) = &topic { names::resolve_name(rows, name) } else { None };
        if let Topic::Inbox(user) = topic { Some(user) } else { named }
    });
    let all = notified.chain(post.extension.federated.iter().flat_map(|federated| federated.mentions.iter().copied()));
    all.filter(|user| *user != author && !(post.extension.is_remote() && names::is_remote(rows, *user))).collect()
}

/// Whether a recipient follows the author, or has lately addressed the author or used one of the post's hashtags.
fn has_asked(view: View<'_>, user: UserId, (at, author): Member, post: &Post) -> bool {
    let rows = view.rows;
    let tags = Vec::from_iter(posts::named(post).filter(|topic| matches!(topic, Topic::Hashtag(_))));
    let invites =
        |own: Post| addressed(rows, user, &own).contains(&author) || posts::named(&own).any(|tag| tags.contains(&tag));
    let before = view.registration(user).map(|(registered, _)| keys::Timestamp { hlc: at, ..registered });
    let earlier = Merged::new(view.unbounded(), &[Source::all(Topic::By(user))], before).take(INVITATIONS_MAX);
    let stored = earlier.filter(|item| item.kind == Kind::Post).filter_map(|item| item.row(rows));
    records::is_on(rows, user, Collection::Follow, &RecordKey::Account(author))
        || stored.filter_map(|row| PostRow::decode(&row)?.into_post()).any(invites)
}

/// The hash of the first post of the thread in which a post responds to another account.
fn thread(rows: &dyn Rows, author: UserId, post: &Post) -> Option<UserId> {
    let parent = |id: &PostId| PostRow::decode(&posts::find(rows, id)?.1)?.reply_to;
    let first = post.reply_to.clone().or_else(|| post.extension.quote.clone());
    let ancestors = Vec::from_iter(successors(first, parent).take(DEPTH_MAX));
    let root = ancestors.last().filter(|_| ancestors.iter().any(|ancestor| ancestor.author != author));
    root.map(|root| key_of(root.key())).or_else(|| post.extension.federated.as_ref()?.missing_parent())
}

fn short(hash: UserId) -> u32 {
    hash.0.first_chunk().copied().map_or(0, u32::from_be_bytes)
}

//! Timelines: which lists each one merges, and what it omits.
//!
//! One index lists entries by topic: author, parent post, hashtag, mention or notified account. An entry's payload
//! alone determines its topics, so the index is independent of arrival order. Reads merge these lists and filter out
//! what is hidden.

mod arrivals;
pub(crate) mod featured_tags;
mod home;
mod page;
pub(crate) mod repair_notices;
mod sources;
pub mod streams;
pub(crate) mod trends;

pub(crate) use page::{Capacity, first_that_fit, item_bytes, newest_of};

use self::sources::Sources;
use crate::social::accounts;
use crate::social::blocks;
use crate::social::declaration::prelude::*;
use crate::social::tables::class_lists::Part;
use crate::social::tables::item::Item;
use crate::social::tables::lists::Source;
use crate::social::tables::spellings;
use crate::social::tables::topic::Topic;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::post_selection::{Omitted, PostOrigin, PostSelection};
use gaggle_protocol::model::requests::query::{PostsQuery, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
pub(crate) use gaggle_protocol::rejection::no_such_post;

pub(crate) const COLLECTIONS: &[Declaration] =
    &[declare(Collection::HomeRead, Own, Text(20), Owner(ANY), Local, WithOwner).verb("read", "read").flags(&[NoText])];

/// One page of a timeline that merges lists.
pub(crate) fn read(viewer: &Viewer<'_>, query: &PostsQuery) -> Result<QueryResponse, Refusal> {
    let moderator =
        matches!(query.of, Timeline::Readable | Timeline::Marked(Collection::Remove)).then(|| viewer.moderating());
    let viewer = moderator.as_ref().unwrap_or(viewer);
    let (mut sources, filter) = plan(viewer, &query.of)?;
    // Reads after a cursor, like streams, find imported and repaired posts by their replicated topics.
    if query.since.is_none() {
        sources.parts = parts(viewer, &query.of, &sources.lists, query.selection());
    }
    let reader = &mut Reader::new(viewer, filter).selecting(query.selection.as_deref());
    Ok(match (&query.since, query.after) {
        (Some(since), _) => {
            let page = page::after_cursor(reader, &sources, since, query);
            viewer.check_nothing_skipped()?;
            page
        }
        (None, Some(after)) => page::first_after(reader, &sources, after, query.limit),
        (None, None) => page::newest(reader, &sources, query),
    })
}

/// The lists that hold a timeline's posts, and what it omits. Timelines that merge no lists have none.
pub(crate) fn sources(viewer: &Viewer<'_>, of: &Timeline) -> Result<(Vec<Source>, Filter), Refusal> {
    plan(viewer, of).map(|(sources, filter)| (sources.reaching(Hlc::ZERO), filter))
}

/// [`sources()`], without opening any.
fn plan<'a>(viewer: &'a Viewer<'_>, of: &Timeline) -> Result<(Sources<'a>, Filter), Refusal> {
    let account = |name| accounts::resolve(viewer.view, name);
    let (topic, filter) = match of {
        Timeline::Home => return Ok((home::sources(viewer, Filter::Home), Filter::Home)),
        Timeline::HomeWithHistory => {
            return Ok((home::sources(viewer, Filter::HomeWithHistory), Filter::HomeWithHistory));
        }
        Timeline::List(id) => return Ok((home::of_list(viewer, *id), Filter::List(*id))),
        Timeline::Public => return Ok((Sources::of(vec![Source::POSTS]), Filter::Languages)),
        Timeline::Local => return Ok((Sources::of(vec![Source::POSTS]), Filter::Local)),
        Timeline::Remote => (Topic::Remote, Filter::Languages),
        Timeline::Readable => return Ok((Sources::of(vec![Source::POSTS]), Filter::Muted)),
        Timeline::By(name) => (Topic::By(account(name)?), Filter::Boosts),
        Timeline::Profile(name) => {
            let author = account(name)?;
            let is_blocked = blocks::is_blocking(viewer.view, viewer.user, author);
            (Topic::By(author), if is_blocked { Filter::Muted } else { Filter::MutedBoosts })
        }
        Timeline::PinnedBy(name) => (Topic::Marked(account(name)?, Collection::Pin), Filter::Nothing),
        Timeline::Hashtag(tag) => {
            return Ok((
                Sources::of(spellings::topics(viewer.view.rows, tag).map(Source::all).collect()),
                Filter::Public,
            ));
        }
        Timeline::Marked(Collection::Remove) => (Topic::Marked(operator_id(), Collection::Remove), Filter::Removed),
        Timeline::Marked(collection) => (Topic::Marked(viewer.user, *collection), Filter::Nothing),
        Timeline::Quotes(post) => (viewer.check_readable(post).map(|()| Topic::QuotesOf(post.clone()))?, Filter::Muted),
        Timeline::Direct => (Topic::Direct(viewer.user), Filter::Messages),
        Timeline::Conversation(id) => (Topic::Conversation(*id), Filter::Muted),
        Timeline::Thread(_)
        | Timeline::Context(_)
        | Timeline::Versions(_)
        | Timeline::Search(_)
        | Timeline::At(_)
        | Timeline::OwnBoost(_)
        | Timeline::One(_) => {
            return Ok((Sources::of(Vec::new()), Filter::Nothing));
        }
    };
    Ok((Sources::of(vec![Source::all(topic)]), filter))
}

/// The parts of a timeline's lists that have all of its selected posts, if it has class lists.
#[expect(clippy::wildcard_enum_match_arm, reason = "the other timelines are read whole")]
fn parts(viewer: &Viewer<'_>, of: &Timeline, lists: &[Source], selection: &PostSelection) -> Option<Vec<Part>> {
    let mut selection = selection.clone();
    match of {
        Timeline::By(_) => selection.omitted.push(Omitted::Boosts),
        Timeline::Profile(_) | Timeline::Public => {}
        Timeline::Local => selection.origin = selection.origin.or(Some(PostOrigin::Local)),
        // Nothing else tests that a post of this timeline is remote.
        Timeline::Remote => selection.origin = Some(PostOrigin::Remote),
        Timeline::Hashtag(tag) => selection.all_tags.push(tag.clone()),
        _ => return None,
    }
    match lists {
        [Source { topic: Some(Topic::By(author)), .. }] if viewer.is_blocked_by(*author) => Some(Vec::new()),
        [Source { topic: Some(Topic::By(author)), .. }] => viewer.authored_parts(*author, &selection),
        _ => viewer.public_part(&selection).map(|part| vec![part]),
    }
}

/// The first of these items that the viewer may read. Otherwise an error, so that a lagging host can send the client on.
pub(crate) fn one(viewer: &Viewer<'_>, items: impl IntoIterator<Item = Item>) -> Result<QueryResponse, Refusal> {
    let response = newest_of(&mut Reader::new(viewer, Filter::Nothing), items.into_iter(), viewer.view.upto.clone(), 1);
    if matches!(&response, QueryResponse::Posts { posts, .. } if !posts.is_empty()) {
        return Ok(response);
    }
    Err(no_such_post())
}

/// The viewer's boost of a post, if it is in effect.
pub(crate) fn own_boost(viewer: &Viewer<'_>, post: &PostId) -> Option<Item> {
    let (at, row) = viewer.view.turned_on(viewer.user, Collection::Boost, &RecordKey::Post(post.clone()))?;
    Some(Item::of_record(viewer.user, at, row))
}

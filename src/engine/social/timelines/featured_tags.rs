//! The hashtags that an account features, and how it has used them.

use super::sources::Sources;
use crate::social::dates;
use crate::social::tables::derived::classes::{Class, tag_hash};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::{Source, Stretch};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::post_selection::PostSelection;
use gaggle_protocol::model::users::personal::TagUse;

/// The hashtags that an account features.
pub(crate) fn names(view: View<'_>, owner: UserId) -> Vec<String> {
    let keys = view.keys_on(owner, Collection::FeaturedTag).into_iter();
    keys.filter_map(|(key, _)| if let RecordKey::Tag(tag) = key { Some(tag.into()) } else { None }).collect()
}

/// An author's public and unlisted posts with a hashtag, as far as the viewer may read them.
pub(crate) fn use_of(viewer: &Viewer<'_>, author: UserId, name: String) -> TagUse {
    let view = viewer.view;
    let unused = TagUse { name, posts: 0, last: None };
    if viewer.is_blocked_by(author) {
        return unused;
    }
    let selection =
        PostSelection { all_tags: vec![unused.name.clone()], ..PostSelection::within(Visibility::Unlisted) };
    let parts = viewer.authored_parts(author, &selection);
    let sources = Sources { parts, ..Sources::of(vec![Source::all(Topic::By(author))]) };
    let mut reader = Reader::new(viewer, Filter::Boosts).selecting(Some(&selection));
    let mut posts = sources.items(view, Stretch::newest(None), 1).filter(|item| reader.has(item));
    let Some(last) = posts.next() else { return unused };

    let mut count = 0;
    if let Some(derived) = Derived::open(view.rows) {
        let sees = viewer.sees_class_of(author);
        derived.each(Index::TagUses(author, tag_hash(&unused.name)), &[], &mut |key, number| {
            count += if key.first().is_some_and(|class| sees(Class(*class))) { number } else { 0 };
        });
    } else {
        count = posts.fold(1, |count, _| count + 1);
    }
    TagUse { posts: count, last: Some(dates::of(view.rows, last.timestamp.hlc)), ..unused }
}

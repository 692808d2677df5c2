//! The records that accompany posts.

use super::links;
use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::tables::posts;
use crate::social::tables::view::View;
use crate::social::viewer::Linked;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::posts::exclusion::ExclusionNode;
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::requests::act::Attempt;
use gaggle_protocol::model::users::personal::PostingDefaults;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::PostingDefaults, Own, typed::<PostingDefaults>(), Owner(ANY), Private, WithOwner)
        .verb("set defaults for", "set defaults for")
        .flags(&[NoText]),
    declare(Collection::LinkPreview, Post, typed::<LinkPreview>(), Operators, Local, Until(preview_end))
        .verb("preview", "previewed")
        .admission(admit_preview),
    declare(Collection::Loops, Post, typed::<Vec<UserId>>(), Operators, Local, WithSite)
        .verb("loop", "looped")
        .flags(&[NoText]),
    declare(Collection::Exclusions, Id, large::<ExclusionNode>(), Operators, Local, WithSite)
        .admission(only_primary)
        .flags(&[NoText]),
    declare(Collection::PostAttempt, OwnPost, typed::<Attempt>(), Owner(ANY), Local, WithOwner)
        .flags(&[KeepsHistory, NoText])
        .admission(only_primary),
];

fn admit_preview(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Post(post), Value::Typed(_)) = (&record.key, &record.value) else { return Ok(()) };
    links::check_preview(cx.rows, post, &record.value)
}

/// A preview ends with its post, and with the post of this site that it shows.
fn preview_end(rows: &dyn Rows, _: UserId, last: &Record, written: Hlc) -> Option<Wall> {
    let RecordKey::Post(post) = &last.key else { return None };
    let of_link = || match Linked::of(View::of_all(rows), &last.value.get::<LinkPreview>()?.url)? {
        Linked::Post(linked) => posts::gone_since(rows, &linked, written),
        Linked::Gone => Some(written),
    };
    posts::gone_since(rows, post, written).or_else(of_link).map(|at| dates::of(rows, at))
}

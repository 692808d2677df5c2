//! The records that accompany posts.

use super::links;
use crate::social::declaration::prelude::*;
use gaggle_protocol::model::posts::exclusion::ExclusionNode;
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::requests::act::Attempt;
use gaggle_protocol::model::users::personal::PostingDefaults;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::PostingDefaults, Own, typed::<PostingDefaults>(), Owner(ANY), Private)
        .verb("set defaults for", "set defaults for"),
    declare(Collection::LinkPreview, Post, typed::<LinkPreview>(), Operators, Local)
        .verb("preview", "previewed")
        .admission(admit_preview),
    declare(Collection::Loops, Post, typed::<Vec<UserId>>(), Operators, Local).verb("loop", "looped"),
    declare(Collection::Exclusions, Id, large::<ExclusionNode>(), Operators, Local).admission(only_primary),
    declare(Collection::PostAttempt, OwnPost, typed::<Attempt>(), Owner(ANY), Local)
        .flags(&[KeepsHistory])
        .admission(only_primary),
];

fn admit_preview(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Post(post), Value::Typed(_)) = (&record.key, &record.value) else { return Ok(()) };
    links::check_preview(cx.rows, post, &record.value)
}

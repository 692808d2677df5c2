//! The admission of scheduled posts, and of their publication. On one host, a post is either cancelled or published.
//! [`super::withdrawal`] decides between hosts.

use std::time::Duration;

use crate::social::declaration::prelude::*;
use crate::social::posts::publish;
use crate::social::posts::withdrawal::Generations;
use crate::social::tables::jobs;
use crate::social::tables::policy::long;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::micros;
use gaggle_protocol::model::job::{ScheduledPost, scheduled_key};
use gaggle_protocol::model::posts::post::Visibility;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(
        Collection::ScheduledPost,
        Id,
        long::<ScheduledPost, { limits::WIDE_BODY_BYTES_MAX }>(),
        Owner(ANY),
        Private,
        WithOwner,
    )
    .verb("schedule", "scheduled")
    .admission(check_record),
    declare(Collection::ScheduledMedia, Id, Media, Owner(ANY), Private, WithOwner).verb("schedule", "scheduled"),
];

/// How far a gateway's clock may be ahead of the primary's.
const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5);

/// Rejects a job's post unless its record is due. The user may have cancelled or moved it since the gateway read it.
pub(crate) fn check_publication(cx: Context<'_>) -> Result<(), Refusal> {
    scheduled_key(cx.id).filter(|_| cx.is_job()).map_or(Ok(()), |key| check_due(cx, key))
}

fn check_due(cx: Context<'_>, key: UserId) -> Result<(), Refusal> {
    let stored = cx.view().value(cx.user, Collection::ScheduledPost, &RecordKey::Id(key)).get::<ScheduledPost>();
    let latest = cx.wall.0.saturating_add(micros(CLOCK_SKEW_MAX));
    match stored.is_some_and(|post| post.failure.is_none() && post.at.0 <= latest) {
        true => Ok(()),
        false => Err(Refusal::new(ErrorCode::NotJoined, "this scheduled post was cancelled or is not due")),
    }
}

/// The admission of a write to `ScheduledPost`.
fn check_record(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (&RecordKey::Id(key), value) = (&record.key, &record.value) else { return Ok(()) };
    if cx.is_import() {
        return Ok(());
    }
    let generations = Generations::of(cx, key);
    if cx.is_job() && *value == Value::Off {
        // A move may have arrived between the job's publication and its clean-up.
        let error = || Refusal::new(ErrorCode::UnknownPost, "this scheduled post was moved");
        return if generations.is_moved() { Err(error()) } else { Ok(()) };
    }
    if generations.is_published() {
        return Err(Refusal::new(ErrorCode::UnknownPost, "this scheduled post is published already"));
    }
    if cx.is_job() {
        return check_due(cx, key);
    }
    let Value::Typed(bytes) = value else { return Ok(()) };
    if let Some(ScheduledPost { post, media, .. }) = value.get() {
        // A post that is only moved may be from before a lower limit.
        let stored = cx.view().value(cx.user, record.collection, &record.key).get::<ScheduledPost>();
        if stored.is_none_or(|stored| stored.post != post) {
            let warning = post.presentation.as_ref().and_then(|options| options.warning.as_ref());
            let checked = cx.text_limit().check(post.text.as_str(), warning.map_or("", |text| text.as_str()));
            checked.map_err(|error| bad_request(error.to_string()))?;
            publish::check_attachment_count(cx, media.len(), 0)?;
        }
        // A gateway leaves the visibility open only for a reply to a restricted post.
        publish::check_embeds(cx, &post, post.visibility.unwrap_or(Visibility::Private))?;
    }
    // A failure and a timestamp may be added later.
    if bytes.len() + ScheduledPost::FAILURE_BYTES_MAX + 32 > limits::LARGE_BODY_BYTES_MAX {
        return Err(bad_request("this post is too long to be scheduled: shorten it"));
    }
    let pending = jobs::live_keys(cx.rows, cx.user, Collection::ScheduledPost);
    let max = limits::SCHEDULED_POSTS_MAX;
    if pending.len() >= max && !pending.contains(&key) {
        return Err(bad_request(format!("you can schedule up to {max} posts: cancel one first")));
    }
    Ok(())
}

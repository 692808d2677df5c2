//! The posts that the values of records refer to.

use super::collection::Collection;
use super::job::ScheduledPost;
use super::posts::post::PostId;
use super::record::Value;
use super::users::admin::Report;
use super::users::personal::FilterRule;

/// Changes the id of each post that a value of this collection holds.
pub fn change_posts(collection: Collection, value: &mut Value, mut change: impl FnMut(&mut PostId)) {
    if collection == Collection::Report
        && let Some(mut report) = value.get::<Report>()
    {
        report.posts.iter_mut().for_each(change);
        *value = Value::of(&report);
    } else if collection == Collection::ScheduledPost
        && let Some(mut scheduled) = value.get::<ScheduledPost>()
    {
        scheduled.post.reply_to.iter_mut().chain(&mut scheduled.post.quote).for_each(change);
        *value = Value::of(&scheduled);
    } else if collection == Collection::FilterRule
        && let Some(FilterRule::Post(mut post, created)) = value.get()
    {
        change(&mut post);
        *value = Value::of(&FilterRule::Post(post, created));
    }
}

//! The admission of reports. A report opens its posts to moderators, so the reporter must be able to read them.

use crate::social::context::{Context, bad_request};
use crate::social::model::admin::Report;
use crate::social::model::record::Record;
use crate::social::tables::{names, records};
use crate::social::viewer::Viewer;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::limits;

/// Admits a write to the collection of reports.
pub(crate) fn check(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if cx.is_import() {
        return Ok(());
    }
    let is_new = records::last(cx.rows, cx.user, record.collection, &record.key).is_none();
    let Some(report) = record.value.get::<Report>().filter(|_| is_new) else {
        return Err(bad_request("a report cannot be changed or withdrawn"));
    };
    if report.account == cx.user {
        return Err(Refusal::new(ErrorCode::Oneself, "you cannot report yourself"));
    }
    if names::registration(cx.rows, report.account).is_none() {
        return Err(names::unknown(&format!("~{}", report.account)));
    }
    if report.posts.len() > limits::REPORT_POSTS_MAX {
        return Err(bad_request(format!("a report can have at most {} posts", limits::REPORT_POSTS_MAX)));
    }
    if report.posts.iter().any(|post| post.author != report.account) {
        return Err(bad_request("a report can only have posts of the reported account"));
    }
    let viewer = Viewer::new(cx.view(), cx.user, cx.scope);
    report.posts.iter().try_for_each(|post| viewer.check_readable(post))
}

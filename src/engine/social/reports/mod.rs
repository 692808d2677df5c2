//! Reports and the audit log. A report opens its posts to moderators, so the reporter must be able to read them.

use crate::social::declaration::prelude::*;
use crate::social::moderation::evidence;
use crate::social::records::checks::limit_acts;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use crate::social::tables::{posts, remote};
use crate::social::viewer::Viewer;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::users::admin::Report;
use gaggle_protocol::model::users::admin::{Event, Triage};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Report, Id, typed::<Report>(), Owner(limits::REPORTS_MAX), Private, Always(MODERATION))
        .verb("report", "reported")
        .flags(&[KeepsHistory, Confidential])
        .admission(check)
        .topics(list_for_staff),
    declare(Collection::ReportTriage, Id, typed::<Triage>(), Operators, Private, Always(MODERATION))
        .verb("decide", "decided")
        .flags(&[KeepsHistory, Confidential, ForModerators]),
    declare(Collection::Evidence, Id, Typed(Evidence::is_valid), Operators, Local, Until(evidence::end))
        .flags(&[KeepsHistory, Expires, AwaitsAllHosts])
        .admission(only_primary),
    declare(Collection::ForwardedReport, Id, Toggle, Owner(ANY), Local, Always(MODERATION))
        .verb("forward", "forwarded"),
    declare(Collection::AuditLog, Id, typed::<Event>(), Operators, Private, Always(MODERATION))
        .verb("log", "logged")
        .flags(&[KeepsHistory, Confidential])
        .topics(list_for_staff),
];

/// Admits a write to the collection of reports.
fn check(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if cx.is_import() {
        return Ok(());
    }
    let is_new = records::last(cx.rows, cx.user, record.collection, &record.key).is_none();
    let Some(report) = record.value.get::<Report>().filter(|_| is_new) else {
        return Err(bad_request("a report cannot be changed or withdrawn"));
    };
    limit_acts(cx, || report.check_length())?;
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
    let viewer = Viewer::new(cx.view(), cx.user);
    let check = |post| {
        viewer.check_readable(post).or_else(|error| reader_at_server(cx.view(), cx.user, post).map(drop).ok_or(error))
    };
    report.posts.iter().try_for_each(check)
}

/// An account on the server of a remote reporter that may read a restricted post. Mastodon signs a report with an actor of
/// the server, which is in no audience.
pub(crate) fn reader_at_server(view: View<'_>, reporter: UserId, post: &PostId) -> Option<UserId> {
    let server = remote::server_of(view.rows, reporter)?;
    let restriction = remote::federated(view.rows, post).and(posts::restriction(view.rows, post))?;
    let followers = (restriction.visibility == Visibility::Private)
        .then(|| Ids::owners_of(view.rows, Collection::Follow, &RecordKey::Account(post.author)).descending(None));
    restriction.named().chain(followers.into_iter().flatten()).find(|user| {
        remote::server_of(view.rows, *user).as_ref() == Some(&server)
            && Viewer::new(view, *user).check_readable(post).is_ok()
    })
}

fn list_for_staff(_: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value != Value::Off).then_some(Topic::Marked(operator_id(), record.collection)))
}

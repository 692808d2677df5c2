//! The admin API for reports.

use std::sync::Arc;

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::admin::listing;
use crate::common::paging::PageParams;
use crate::reports::ClassificationParams;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_client::v2::admin_model::{Category, Classification, Listing, ReportFilter, ReportView, Triage};
use gaggle_client::v2::reads;
use gaggle_client::v2::{Collection, Operation, PostView, RecordKey, TimeRange, Value};
use gaggle_web::entities::account::Account;
use gaggle_web::entities::admin::{self, Lookups};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Event, Moderator, Staff};

/// The reports that one transaction resolves.
const RESOLVED_AT_ONCE: u32 = 16;

pub(super) fn routes() -> ApiRoutes {
    let step = |step: Step| move |moderator, id| advance(moderator, id, step);
    ApiRoutes::new()
        .get("/api/v1/admin/reports", Scope("admin:read:reports"), list)
        .get("/api/v1/admin/reports/{id}", Scope("admin:read:reports"), show)
        .put("/api/v1/admin/reports/{id}", Scope("admin:write:reports"), classify)
        .post("/api/v1/admin/reports/{id}/assign_to_self", Scope("admin:write:reports"), step(Step::Assign))
        .post("/api/v1/admin/reports/{id}/reopen", Scope("admin:write:reports"), step(Step::Reopen))
        .post("/api/v1/admin/reports/{id}/resolve", Scope("admin:write:reports"), step(Step::Resolve))
        .post("/api/v1/admin/reports/{id}/unassign", Scope("admin:write:reports"), step(Step::Unassign))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Filter {
    resolved: Option<bool>,
    /// Together with `resolved`, it selects all reports.
    unresolved: Option<bool>,
    account_id: Option<String>,
    target_account_id: Option<String>,
}

async fn list(
    Moderator(staff): Moderator,
    uri: Uri,
    Params((params, filter)): Params<(PageParams, Filter)>,
) -> ApiResult {
    // The empty name matches no account.
    let name = |id: Option<String>| id.map(|id| ids::user_ref(&id).unwrap_or_default());
    let is_resolved = filter.resolved == Some(true);
    let filter = ReportFilter {
        is_resolved: (!is_resolved || filter.unresolved != Some(true)).then_some(is_resolved),
        by: name(filter.account_id),
        about: name(filter.target_account_id),
    };
    let range = listing::range(&params);
    let page = read(&staff, filter, range).await?;
    let visible = page.found.iter().filter(|(_, view)| staff.may_decide_about(view.report.account));
    let reports = entities(&staff, &visible.cloned().collect::<Vec<_>>()).await?;
    listing::respond(&staff, &uri, range, &page, &reports)
}

/// One page of reports.
async fn read(staff: &Staff, filter: ReportFilter, range: TimeRange) -> ApiResult<Listing<ReportView>> {
    staff.read(reads::admin::reports_at(filter, range, listing::now().wall())).await
}

async fn entities(staff: &Staff, reports: &[(Hlc, ReportView)]) -> ApiResult<Vec<serde_json::Value>> {
    let mut posts: Vec<&PostView> = Vec::new();
    for (_, report) in reports {
        posts.extend(report.posts.iter().map(|found| &found.post));
    }
    let mut accounts = listing::accounts_of(staff, &posts).await?;
    let gateway = &staff.caller.gateway;
    let pictures = gateway.site().await;
    let info = gateway.info().await;
    // A deleted account cannot be looked up, and its report still has its posts.
    for profile in reports.iter().map(|(_, report)| &report.target.profile).filter(|one| one.suspended.is_some()) {
        let author = Account::new(profile.clone(), &staff.caller.base, Arc::clone(&pictures))?;
        accounts.insert(profile.name.to_lowercase(), Some(Arc::new(author)));
    }
    let calendar = &staff.operator().calendar().await?;
    let with = Lookups { calendar, base: &staff.caller.base, pictures: &pictures, info: &info, accounts: &accounts };
    Ok(reports.iter().map(|(id, report)| admin::report(*id, report, &with)).collect())
}

/// The report with this id. Moderators do not see reports about themselves, which name the reporter.
pub(super) async fn find(staff: &Staff, id: &str) -> ApiResult<(Hlc, ReportView)> {
    let Hlc(id) = listing::timestamp(id)?;
    let after = Some(Hlc(id.saturating_sub(1)));
    let before = Some(Hlc(id.saturating_add(1)));
    let mut page =
        read(staff, ReportFilter::default(), TimeRange { before, after, limit: 1, ..TimeRange::default() }).await?;
    page.found.pop().filter(|(_, view)| staff.may_decide_about(view.report.account)).ok_or_else(ApiError::not_found)
}

async fn show(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let report = find(&staff, &id).await?;
    json(&entities(&staff, &[report]).await?.pop())
}

/// The audit event and the write that store a report's triage, if it has changed.
fn decision((id, report): (Hlc, &ReportView), action: &str, triage: &Triage) -> Option<(Event, Operation)> {
    let event = Event::new(action).account(report.report.account).detail(ids::of_timestamp(id));
    let op = Operation::set(Collection::ReportTriage, RecordKey::Id(report.key), Value::of(triage));
    (*triage != report.triage).then_some((event, op))
}

/// The audit event and the write that resolve a report, or `None` if it is already resolved.
pub(super) fn resolution(staff: &Staff, id: Hlc, report: &ReportView) -> Option<(Event, Operation)> {
    let resolved = report.triage.resolved.or_else(|| Some((staff.user, listing::now())));
    decision((id, report), "resolve_report", &Triage { resolved, ..report.triage.clone() })
}

/// Resolves the open reports about a suspended account, whose posts are all hidden now. Legal reports stay open, because
/// they may oblige staff to do more.
pub(super) async fn resolve_after_suspension(staff: &Staff, account: UserId) -> ApiResult<()> {
    let about = Some(format!("~{account}"));
    let filter = ReportFilter { is_resolved: Some(false), about, ..ReportFilter::default() };
    let mut range = TimeRange { limit: RESOLVED_AT_ONCE, ..TimeRange::default() };
    loop {
        let page = read(staff, filter.clone(), range).await?;
        let Some((last, _)) = page.found.last() else { return Ok(()) };
        range.before = Some(*last);
        let settled = page.found.iter().filter(|(_, report)| classification(report).category != Category::Legal);
        let (mut events, ops): (Vec<Event>, _) =
            settled.filter_map(|(id, report)| resolution(staff, *id, report)).unzip();
        if events.is_empty() {
            continue;
        }
        events.iter_mut().for_each(|event| event.by = Some(staff.user));
        // A retry finds other reports, so these writes must not take their ids from the request's key.
        match staff.caller.client.clone().acting(None).moderate(events, ops).await.map_err(ApiError::from) {
            // The sanction holds, and the reports can wait.
            Err(error) if error.is_out_of_space() => return Ok(()),
            result => result?,
        };
    }
}

/// How staff have classified a report, or else how its author has.
fn classification(view: &ReportView) -> &Classification {
    view.triage.classification.as_ref().unwrap_or(&view.report.classification)
}

/// Stores a decision, if there is one.
pub(super) async fn decide(staff: &Staff, decision: Option<(Event, Operation)>) -> ApiResult<()> {
    let Some((event, op)) = decision else { return Ok(()) };
    staff.act(event, op).await.map(drop)
}

/// A change of a report's state.
#[derive(Clone, Copy)]
enum Step {
    Assign,
    Unassign,
    Resolve,
    Reopen,
}

async fn advance(Moderator(staff): Moderator, Path(id): Path<String>, step: Step) -> ApiResult {
    let (at, report) = find(&staff, &id).await?;
    let found = (at, &report);
    let triage = report.triage.clone();
    let change = match step {
        Step::Assign => decision(found, "assign_report", &Triage { assigned: Some(staff.user), ..triage }),
        Step::Unassign => decision(found, "unassign_report", &Triage { assigned: None, ..triage }),
        Step::Reopen => decision(found, "reopen_report", &Triage { resolved: None, ..triage }),
        Step::Resolve => resolution(&staff, at, &report),
    };
    decide(&staff, change).await?;
    show(Moderator(staff), Path(id)).await
}

async fn classify(
    Moderator(staff): Moderator,
    Path(id): Path<String>,
    Params(params): Params<ClassificationParams>,
) -> ApiResult {
    let (at, report) = find(&staff, &id).await?;
    let before = classification(&report);
    let classification = params.apply(&staff.caller, before).await?;
    if classification != *before {
        let triage = Triage { classification: Some(classification), ..report.triage.clone() };
        decide(&staff, decision((at, &report), "classify_report", &triage)).await?;
    }
    show(Moderator(staff), Path(id)).await
}

//! Filing reports. Moderators read them through the admin API.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use serde::Deserialize;

use crate::common::{posts, users};
use gaggle_base::capability;
use gaggle_base::{convert, limits};
use gaggle_client::v2::admin_model::{Category, Classification, Report};
use gaggle_client::v2::{Action, Collection, Operation, RecordKey, Value, key_of};
use gaggle_web::entities::account::account;
use gaggle_web::entities::admin::own_report;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::params::rules::{Only, Rule};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Caller;
use gaggle_web::server::caller::User;
use gaggle_web::token::secret;

const REPORT: &[Rule] = &[Rule("collection_ids", Only::Empty, "collections")];

/// The space that the texts of its rules share in a report.
const WORDINGS_BYTES_MAX: usize = 600;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/v1/reports", Scope("write:reports"), create).with_rules(REPORT)
}

/// The parameters that classify a report.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ClassificationParams {
    category: Option<Category>,
    rule_ids: Vec<String>,
}

impl ClassificationParams {
    /// The classification after these parameters. Any rule makes it a violation, and only a violation has rules.
    pub(super) async fn apply(&self, caller: &Caller, before: &Classification) -> ApiResult<Classification> {
        let info = caller.gateway.info().await;
        let mut rules = BTreeMap::new();
        for id in self.rule_ids.iter().filter(|id| !id.is_empty()) {
            let rule = info.rules().find(|rule| rule.id.to_string() == *id);
            let rule = rule.ok_or_else(|| ApiError::invalid("Rule ids does not reference valid rules"))?;
            rules.insert(rule.id, rule.text);
        }
        if !rules.is_empty() {
            let start = |text: &&str| text[..text.floor_char_boundary(WORDINGS_BYTES_MAX / rules.len())].to_owned();
            let is_kept = caller.client.supports(capability::CASE_DETAILS).await?;
            let wordings = is_kept.then(|| rules.values().map(start).collect());
            return Ok(Classification { category: Category::Violation, rules: rules.into_keys().collect(), wordings });
        }
        Ok(match self.category {
            Some(category) if category != before.category => Classification { category, ..Classification::default() },
            Some(_) | None => before.clone(),
        })
    }
}

#[derive(Deserialize)]
struct ReportParams {
    account_id: String,
    #[serde(default)]
    status_ids: Vec<String>,
    comment: Option<String>,
    /// Whether the server of a remote account gets the report too, without the reporter's name.
    forward: Option<bool>,
}

async fn create(
    User(caller): User,
    headers: HeaderMap,
    Params((params, classification)): Params<(ReportParams, ClassificationParams)>,
) -> ApiResult {
    let comment = convert::plain(params.comment.as_deref().unwrap_or_default()).trim().to_owned();
    if params.status_ids.len() > limits::REPORT_POSTS_MAX {
        return Err(ApiError::invalid(format!("A report can have at most {} posts", limits::REPORT_POSTS_MAX)));
    }
    let target = users::find(&caller, &params.account_id).await?;
    let classification = classification.apply(&caller, &Classification::default()).await?;
    let mut report = Report { account: target.user, posts: Vec::new(), comment, classification };
    let mut created = Vec::new();
    for id in &params.status_ids {
        let post = posts::find(&caller.client, id).await?;
        // The report shows the post to moderators, and the token's holder may be one of them.
        caller.check_read_scope(&post)?;
        if !report.posts.contains(&post.post_id()) {
            report.posts.push(post.post_id());
            created.push(post.details.created);
        }
    }
    if report.check_length().is_err() {
        // The reporter's words come first.
        report.classification.wordings = None;
    }
    // Admission checks this too, but a far longer report would not fit into a frame.
    report.check_length().map_err(ApiError::invalid)?;
    let value = Value::of(&report);
    let given = headers.get("idempotency-key").filter(|key| !key.is_empty());
    let key = given.map_or_else(|| secret().map(key_of), |key| Ok(key_of(key.as_bytes())))?;
    let key_in = |period: Option<u64>| period.map_or(key, |period| key_of(format!("{key} {period}")));
    let id_of = |key| format!("report-{key}").parse();
    let key = key_in(caller.client.key_period(|period| id_of(key_in(period)).ok()).await?);
    let id = id_of(key).map_err(ApiError::internal)?;
    let is_forwarded = params.forward == Some(true) && target.remote.is_some() && caller.gateway.federation.is_some();
    let mut ops = vec![Operation::set(Collection::Report, RecordKey::Id(key), value)];
    ops.extend(is_forwarded.then(|| Operation::set(Collection::ForwardedReport, RecordKey::Id(key), Value::On)));
    let (written, _) = caller.client.perform_as(id, Action::Operations(ops), None).await?;
    let written = written.ok_or_else(|| ApiError::internal("the report was not stored"))?;
    let target = account(&target, &caller.base, &*caller.gateway.site().await);
    let date = caller.client.recent_date(written.accepted.hlc).await;
    let mut entity = own_report(written.accepted.hlc, date, &report, &created, &target);
    entity["forwarded"] = is_forwarded.into();
    json(&entity)
}

//! Actions on a selection of accounts, and their undo.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::admin::account_filter::{Filter, applicants};
use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_base::convert;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_client::v2::admin_model::Selection;
use gaggle_client::v2::bulk_model::{ACCOUNTS_MAX, BulkOrder, BulkOutcome, BulkView, Measure};
use gaggle_client::v2::{TimeRange, key_of, reads};
use gaggle_web::entities::account::handle;
use gaggle_web::entities::dates::wall_time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::jobs::bulk::advance;
use gaggle_web::params::{Params, ParamsWithNulls, Verbatim};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Moderator, Staff};

/// The accounts that a request may name. Their names must fit in one query.
const NAMED_MAX: usize = 1_000;
/// The ids that one query returns.
const IDS_AT_ONCE: u32 = 25_000;
/// The parameters of a new action. Others are rejected, because ignoring a misspelt filter would select more accounts.
const PARAMETERS: &str = "access_token account_ids active all by_domain disabled display_name email except_ids \
    invite_id invited_by ip local max_age max_id min_id origin pending permissions remote \
    role_ids sensitized silenced since_id staff status suspended text type username";
/// Those that select some of the accounts of an origin or a status.
const NARROWING: &str =
    "by_domain display_name email invite_id invited_by ip max_age min_id role_ids since_id username";

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/selection", Scope("admin:read:accounts"), count)
        .get("/api/gaggle/admin/bulk_actions", Scope("admin:read:accounts"), list)
        .post("/api/gaggle/admin/bulk_actions", Scope("admin:write:accounts"), create)
        .get("/api/gaggle/admin/bulk_actions/{id}", Scope("admin:read:accounts"), show)
        .post("/api/gaggle/admin/bulk_actions/{id}/undo", Scope("admin:write:accounts"), undo)
}

/// All selected accounts or sign-ups, the newest first.
async fn select(
    staff: &Staff,
    filter: &Filter,
    selection: Selection,
    mut range: TimeRange,
) -> ApiResult<Vec<(Hlc, UserId)>> {
    range.limit = IDS_AT_ONCE;
    range.from_oldest = false;
    if filter.is_empty() {
        return Ok(Vec::new());
    }
    if filter.is_pending() {
        return Ok(applicants(staff, &selection, range).await?.into_iter().map(|(at, one)| (at, one.key)).collect());
    }
    let mut all = Vec::new();
    loop {
        let page = staff.read(reads::admin::selected_ids(selection.clone(), range)).await?;
        (range.before, range.before_account) = page.found.last().copied().unzip();
        all.extend(page.found);
        if all.len() > ACCOUNTS_MAX {
            return Err(ApiError::invalid(format!(
                "A selection can have at most {ACCOUNTS_MAX} accounts. Add a filter"
            )));
        }
        if !page.is_full {
            return Ok(all);
        }
    }
}

/// The size of a selection, the follows that it touches, and the `max_id` that keeps later accounts out of it.
async fn count(
    Moderator(staff): Moderator,
    Params((named, page, filter)): Params<(Named, PageParams, Filter)>,
) -> ApiResult {
    let selection = Selection { among: named.among()?, ..filter.selection(&staff)? };
    let found = select(&staff, &filter, selection, filter.range(&staff, page).await?).await?;
    let targets = named.targets(&staff, &found);
    json(&json!({
        "count": found.len(),
        "max_id": found.first().map(|(at, _)| ids::of_timestamp(Hlc(at.0 + 1))),
        "accounts": targets.len(),
        "follows": staff.operator().count_follows(&targets).await?,
    }))
}

#[derive(Deserialize)]
struct ActionParams {
    r#type: Measure,
    text: Option<String>,
    /// Selects every account that the filter matches. It is explicit, so that a forgotten list does not mean everybody.
    all: Option<bool>,
}

/// The accounts that a request lists, and those that it leaves out.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Named {
    account_ids: Vec<String>,
    except_ids: BTreeSet<String>,
}

impl Named {
    /// The names of the listed accounts, or `None` for all.
    fn among(&self) -> ApiResult<Option<Vec<String>>> {
        let names: Option<Vec<String>> =
            self.account_ids.iter().filter(|id| !id.is_empty()).map(|id| ids::user_ref(id)).collect();
        let names = names.ok_or_else(|| ApiError::invalid("account_ids must be ids of accounts"))?;
        if names.len() > NAMED_MAX { Err(unclear_selection()) } else { Ok((!names.is_empty()).then_some(names)) }
    }

    /// The accounts to act on. The oldest comes first, so that restored sign-ups keep their order.
    fn targets(&self, staff: &Staff, found: &[(Hlc, UserId)]) -> Vec<UserId> {
        let accounts = found.iter().rev().map(|(_, user)| *user);
        accounts.filter(|user| *user != staff.user && !self.except_ids.contains(&ids::of_user(*user))).collect()
    }
}

fn unclear_selection() -> ApiError {
    ApiError::invalid(format!("Give either up to {NAMED_MAX} account_ids, or all=true and filters"))
}

/// All parameters of a request.
type Sent = BTreeMap<String, Verbatim>;

fn unknown_parameter(sent: &Sent) -> Option<&String> {
    sent.keys().find(|name| PARAMETERS.split(' ').all(|known| known != name.as_str()))
}

/// Rejects a filter that selects everybody by accident. A list ignores an empty parameter, as a form needs it to.
fn check_filter(filter: &Filter, selection: &Selection, range: TimeRange, sent: &[String]) -> ApiResult<()> {
    let is_unfiltered = *selection == Selection { now: selection.now, ..Selection::default() };
    if is_unfiltered && !filter.is_pending() && range.before.or(range.after).is_none() {
        return Err(ApiError::invalid("all=true needs a filter that is not empty, or max_id"));
    }
    let texts = [&selection.filter.name, &selection.filter.display_name, &selection.email];
    if texts.iter().any(|text| text.as_deref() == Some("")) {
        return Err(ApiError::invalid("A blank username, display_name or email would match every account"));
    }
    let is_narrowed = texts.iter().any(|text| text.is_some())
        || selection.needs_addresses()
        || selection.needs_invite()
        || selection.domain.is_some()
        || selection.filter.roles.is_some()
        || range.after.is_some();
    match NARROWING.split(' ').find(|name| !is_narrowed && sent.iter().any(|sent| sent == name)) {
        Some(name) => Err(ApiError::invalid(format!("An empty {name} would match every account"))),
        None => Ok(()),
    }
}

async fn create(
    Moderator(staff): Moderator,
    ParamsWithNulls((params, named, page, filter, sent), nulls): ParamsWithNulls<(
        ActionParams,
        Named,
        PageParams,
        Filter,
        Sent,
    )>,
) -> ApiResult {
    if let Some(name) = unknown_parameter(&sent) {
        return Err(ApiError::invalid(format!("{name} is not a parameter of a bulk action")));
    }
    if filter.is_pending() != (params.r#type == Measure::Reject) {
        return Err(ApiError::invalid("The type reject needs status=pending, and is the only one for that status"));
    }
    if params.r#type == Measure::Disable {
        staff.caller.require(gaggle_base::capability::BULK_DISABLE).await?;
    }
    let id = key_of(staff.caller.random()?);
    let operator = staff.operator();
    // The filter of a retry may no longer match.
    if operator.read(reads::admin::bulk_action(id)).await?.is_none() {
        let selection = Selection { among: named.among()?, ..filter.selection(&staff)? };
        let range = filter.range(&staff, page).await?;
        match (&selection.among, params.all == Some(true)) {
            (None, true) => check_filter(&filter, &selection, range, &Vec::from_iter(sent.into_keys().chain(nulls)))?,
            (Some(_), false) => {}
            (_, _) => return Err(unclear_selection()),
        }
        let accounts = named.targets(&staff, &select(&staff, &filter, selection, range).await?);
        if accounts.is_empty() {
            return Err(ApiError::invalid("No other account matches"));
        }
        let text = convert::plain(params.text.as_deref().unwrap_or_default()).trim().to_owned();
        let order = BulkOrder { measure: params.r#type, by: Some(staff.user), text, subject: None };
        operator.start_bulk(id, order, &accounts).await?;
    }
    advance(&staff.caller.gateway, id).await?;
    show(Moderator(staff), Path(id.to_string())).await
}

async fn undo(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    let (_, action) = find(&staff, &id).await?;
    staff.operator().undo_bulk(action.id, Some(staff.user)).await?;
    advance(&staff.caller.gateway, action.id).await?;
    show(Moderator(staff), Path(id)).await
}

async fn find(staff: &Staff, id: &str) -> ApiResult<(Hlc, BulkView)> {
    let id = id.parse().map_err(|_| ApiError::not_found())?;
    staff.read(reads::admin::bulk_action(id)).await?.ok_or_else(ApiError::not_found)
}

async fn show(Moderator(staff): Moderator, Path(id): Path<String>) -> ApiResult {
    json(&entities(&staff, &[find(&staff, &id).await?]).await?.pop())
}

async fn list(Moderator(staff): Moderator, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let range = listing::range(&params);
    let page = staff.read(reads::admin::bulk_actions(None, range)).await?;
    listing::respond(&staff, &uri, range, &page, &entities(&staff, &page.found).await?)
}

async fn entities(staff: &Staff, actions: &[(Hlc, BulkView)]) -> ApiResult<Vec<Json>> {
    let calendar = staff.operator().calendar().await?;
    let entity = |(at, action): &(Hlc, BulkView)| {
        json!({
            "id": action.id.to_string(),
            "created_at": wall_time(calendar.date(*at)),
            "type": action.order.measure,
            "text": action.order.text,
            "by_account_id": action.order.by.map(ids::of_user),
            "total": action.total,
            "done": action.done,
            "undone": action.is_undone,
            "finished": action.is_finished,
            "kept": action.kept.unwrap_or(0),
            "skipped": action.skipped.unwrap_or(0),
            "outcome": action.outcome.as_ref().map(outcome),
        })
    };
    Ok(actions.iter().map(entity).collect())
}

fn outcome(BulkOutcome { changed, skipped }: &BulkOutcome) -> Json {
    json!({
        "changed": Json::from_iter(changed.iter().map(|name| handle(name))),
        "skipped": Json::from_iter(skipped.iter().map(|(name, why)| json!({"acct": handle(name), "reason": why}))),
    })
}

//! Quotes: who may quote a status, the list of its quotes, and revoking one.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::commands::post_ref;
use crate::common::paging::PageParams;
use crate::common::posts::{at, find, status_response, timeline_response};
use crate::common::writes::toggle;
use crate::posts::reply_limits::ReplyParams;
use gaggle_client::v2::{Collection, Operation, PostRef, PostView, QuotePolicy, Timeline, Value};
use gaggle_client::v2::{Omitted, PostSelection};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::{Params, variant};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .put("/api/v1/statuses/{id}/interaction_policy", Scope("write:statuses"), change_policy)
        .get("/api/v1/statuses/{id}/quotes", Scope("read:statuses"), list)
        .post("/api/v1/statuses/{id}/quotes/{quote}/revoke", Scope("write:statuses"), revoke)
}

/// The parameters of a new or edited status that concern quotes.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct QuoteParams {
    quoted_status_id: Option<String>,
    /// The name that other servers use.
    quote_id: Option<String>,
    #[serde(deserialize_with = "policy_or_narrowest")]
    pub(super) quote_approval_policy: Option<QuotePolicy>,
}

/// Reads an optional policy. An unknown one becomes the narrowest, so that it never allows more than was meant.
pub(crate) fn policy_or_narrowest<'de, D: serde::Deserializer<'de>>(input: D) -> Result<Option<QuotePolicy>, D::Error> {
    Ok(Option::<String>::deserialize(input)?.map(|name| variant(&name).unwrap_or(QuotePolicy::Nobody)))
}

impl QuoteParams {
    /// The post to quote.
    pub(crate) fn quoted(&self) -> ApiResult<Option<PostRef>> {
        self.quoted_status_id.as_deref().or(self.quote_id.as_deref()).map(post_ref).transpose()
    }

    /// The new policy of an existing post, if it changes. Nobody else can quote a restricted one, whatever its policy.
    pub(crate) fn changed_policy(&self, post: &PostView) -> Option<QuotePolicy> {
        let current = post.details.quote_policy.unwrap_or(QuotePolicy::Nobody);
        self.quote_approval_policy.filter(|wanted| *wanted != current && !post.visibility().is_restricted())
    }
}

/// One of the caller's own posts.
async fn own(caller: &Caller, id: &str) -> ApiResult<PostView> {
    let post = find(&caller.client, id).await?;
    caller.check_read_scope(&post)?;
    if post.details.user == caller.me()?.user { Ok(post) } else { Err(ApiError::not_found()) }
}

async fn updated(caller: &Caller, post: &PostView) -> ApiResult {
    status_response(caller, &at(&caller.client, post.details.created).await?.ok_or_else(ApiError::not_found)?).await
}

/// Changes who may quote a post or reply to it, without an edit.
async fn change_policy(
    User(caller): User,
    Path(id): Path<String>,
    Params((quotes, replies)): Params<(QuoteParams, ReplyParams)>,
) -> ApiResult {
    let post = own(&caller, &id).await?;
    if quotes.quote_approval_policy.is_none() && !replies.is_given() {
        return Err(ApiError::unprocessable("quote_approval_policy is missing"));
    }
    let changes = [
        quotes.changed_policy(&post).map(|policy| (Collection::QuotePolicy, Value::of(&policy))),
        replies.changed(&caller, &post).await?.map(|policy| (Collection::ReplyPolicy, Value::of(&policy))),
    ];
    let ops = changes.into_iter().flatten().map(|(of, value)| Operation::set_post(of, post.post_id(), value));
    caller.client.write_in_batches(ops.collect()).await?;
    updated(&caller, &post).await
}

async fn list(caller: Caller, Path(id): Path<String>, uri: Uri, Params(page): Params<PageParams>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let selection = PostSelection::ALL.without([Omitted::WithoutQuote]);
    timeline_response(&caller, &uri, &page, &[Timeline::Quotes(post.post_id())], &selection).await
}

/// Withdraws the caller's post from a post that quotes it, and responds with that post.
async fn revoke(User(caller): User, Path((id, quote)): Path<(String, String)>) -> ApiResult {
    let post = own(&caller, &id).await?;
    let quote = find(&caller.client, &quote).await?;
    caller.check_read_scope(&quote)?;
    if quote.quoted().is_some_and(|quoted| quoted.post_id() != post.post_id()) {
        return Err(ApiError::not_found());
    }
    toggle(&caller.client, Operation::set_post(Collection::QuoteRevocation, quote.post_id(), Value::On)).await?;
    updated(&caller, &quote).await
}

//! A user's own blocks of whole servers.

use axum::http::Uri;
use serde::Deserialize;

use crate::common::paging::{PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_client::v2::{Collection, RecordKey, Value, key_of};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::jobs::domain_block;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

const PAGE_SIZE: PageSize = PageSize { default: 100, max: 200 };

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/domain_blocks", Scope("read:blocks"), list)
        .get("/api/v1/domain_blocks/preview", Scope("write:blocks"), preview)
        .post("/api/v1/domain_blocks", Scope("write:blocks"), block)
        .delete("/api/v1/domain_blocks", Scope("write:blocks"), unblock)
}

#[derive(Deserialize)]
struct DomainParams {
    domain: String,
}

impl DomainParams {
    /// The domain as handles have it.
    fn normalised(&self) -> ApiResult<String> {
        parse_domain(self.domain.trim()).ok_or_else(|| ApiError::invalid("Domain is not a valid domain name"))
    }
}

/// The blocked domains, the newest block first.
async fn list(User(caller): User, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let page = params.page(PAGE_SIZE);
    let records = caller.client.own_records(Collection::DomainBlock).await?;
    let records = records.into_iter().filter(|(_, at, _)| page.contains(*at));
    let mut found = Vec::from_iter(records.filter_map(|(_, at, value)| Some((at, value.get::<String>()?))));
    found.sort_by(|one, other| other.cmp(one));
    let count = found.len().min(to_usize(page.limit));
    let found = if page.is_upwards() { &found[found.len() - count..] } else { &found[..count] };
    let domains = Vec::from_iter(found.iter().map(|(_, domain)| domain));
    Ok(with_links(json(&domains)?, &caller, &uri, page.links(found)))
}

/// How many follows a block would end.
async fn preview(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    let domain = params.normalised()?;
    let following = domain_block::followed_at(&caller.client, &domain).await?;
    let followers = domain_block::followers_at(&caller, &domain).await?;
    json(&serde_json::json!({"following_count": following.len(), "followers_count": followers.len()}))
}

/// Blocks a server, and ends the follows between the user and its accounts. The block comes first: it already keeps
/// posts from those followers, however many transactions their removal takes.
async fn block(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    let domain = params.normalised()?;
    set(&caller, &domain, Value::of(&domain)).await?;
    domain_block::begin(&caller, &domain).await?;
    Ok(empty_object())
}

async fn unblock(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    set(&caller, &params.normalised()?, Value::Off).await?;
    Ok(empty_object())
}

async fn set(caller: &Caller, domain: &str, value: Value) -> ApiResult<()> {
    Ok(caller.client.put(Collection::DomainBlock, RecordKey::Id(key_of(domain)), value).await?)
}

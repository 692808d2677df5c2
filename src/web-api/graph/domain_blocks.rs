//! A user's own blocks of whole servers.

use axum::http::Uri;
use serde::Deserialize;

use crate::common::paging::{PageParams, PageSize, with_links};
use gaggle_base::convert::to_usize;
use gaggle_base::limits;
use gaggle_client::v2::{Client, Collection, Operation, Profile, Query, RecordKey, Related, Value, key_of, reads};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

const PAGE_SIZE: PageSize = PageSize { default: 100, max: 200 };

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/domain_blocks", Scope("read:blocks"), list)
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
    let (page, records) = (params.page(PAGE_SIZE), caller.client.own_records(Collection::DomainBlock).await?);
    let records = records.into_iter().filter(|(_, at, _)| page.contains(*at));
    let mut found = Vec::from_iter(records.filter_map(|(_, at, value)| Some((at, value.get::<String>()?))));
    found.sort_by(|one, other| other.cmp(one));
    let count = found.len().min(to_usize(page.limit));
    let found = if page.is_upwards() { &found[found.len() - count..] } else { &found[..count] };
    let domains = Vec::from_iter(found.iter().map(|(_, domain)| domain));
    Ok(with_links(json(&domains)?, &caller, &uri, page.links(found)))
}

/// Blocks a server, and ends the follows between the user and its accounts. The block comes first: it already keeps
/// posts from those followers, however many transactions their removal takes.
async fn block(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    let domain = params.normalised()?;
    set(&caller, &domain, Value::of(&domain)).await?;
    let stored = reads::records::value(Collection::DomainBlock, RecordKey::Id(key_of(&domain)));
    if caller.client.read(stored).await? == Value::Off {
        // This was a late retry, and the user has lifted the block since.
        return Ok(empty_object());
    }
    // A retry finds other accounts, so these writes must not take their ids from the request's key.
    let client = caller.client.clone().acting(None);
    remove_followers(&client, &domain, Related::To(format!("~{}", caller.me()?.user), Collection::Follow)).await?;
    remove_followers(&client, &domain, Related::FollowRequests).await?;
    unfollow(&client, &domain).await?;
    Ok(empty_object())
}

async fn unblock(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    set(&caller, &params.normalised()?, Value::Off).await?;
    Ok(empty_object())
}

async fn set(caller: &Caller, domain: &str, value: Value) -> ApiResult<()> {
    Ok(caller.client.put(Collection::DomainBlock, RecordKey::Id(key_of(domain)), value).await?)
}

async fn remove_followers(client: &Client, domain: &str, list: Related) -> ApiResult<()> {
    let mut before = None;
    loop {
        let page = client.profiles(Query::new_related(list.clone(), before, u32::MAX)).await?;
        let Some(last) = page.last() else { return Ok(()) };
        before = Some(last.user);
        client.write_in_batches(handles_at(domain, page).map(Operation::RemoveFollower).collect()).await?;
    }
}

/// Reads the user's records, because the list of followed accounts lacks pending requests.
async fn unfollow(client: &Client, domain: &str) -> ApiResult<()> {
    let name = |(key, _, _)| if let RecordKey::Account(user) = key { Some(format!("~{user}")) } else { None };
    let names = Vec::from_iter(client.own_records(Collection::Follow).await?.into_iter().filter_map(name));
    for names in names.chunks(limits::ANSWER_PEOPLE_MAX) {
        let page = client.profiles(Query::Profiles(names.to_vec())).await?;
        client.write_in_batches(handles_at(domain, page).map(Operation::unfollow).collect()).await?;
    }
    Ok(())
}

fn handles_at(domain: &str, profiles: Vec<Profile>) -> impl Iterator<Item = String> {
    let suffix = format!("@{domain}");
    profiles.into_iter().map(|profile| profile.name).filter(move |name| name.ends_with(&suffix))
}

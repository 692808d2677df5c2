//! Ends the follows between a user and a server that the user blocks. Any gateway can repeat every step.

use crate::error::ApiResult;
use crate::server::caller::Caller;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::ClientError;
use gaggle_client::v2::{Client, Collection, Profile, Query, RecordKey, Related, reads};

/// The job. `client` acts as the operators.
pub(super) async fn run(client: &Client, user: UserId, domain: &str) -> Result<(), ClientError> {
    loop {
        let ops = client.read(reads::admin::blocked_follows(user, domain.to_owned())).await?;
        if ops.is_empty() {
            return Ok(());
        }
        client.as_account(user).write_in_batches(ops).await?;
    }
}

/// Does the work within the request that has stored the block, so the follows are gone when that returns. If the request
/// is interrupted, the job finishes it.
pub async fn begin(caller: &Caller, domain: &str) -> ApiResult<()> {
    Ok(run(&caller.gateway.client(), caller.me()?.user, domain).await?)
}

/// The handles of the caller's followers at a domain.
pub async fn followers_at(caller: &Caller, domain: &str) -> ApiResult<Vec<String>> {
    listed_at(&caller.client, domain, Related::To(format!("~{}", caller.me()?.user), Collection::Follow)).await
}

async fn listed_at(client: &Client, domain: &str, list: Related) -> ApiResult<Vec<String>> {
    let mut handles = Vec::new();
    let mut before = None;
    loop {
        let page = client.profiles(Query::Related { accounts: list.clone(), before, limit: u32::MAX }).await?;
        let Some(last) = page.last() else { return Ok(handles) };
        before = Some(last.user);
        handles.extend(handles_at(domain, page));
    }
}

/// The handles at a domain that a user follows, or has asked to. The list of followed accounts would lack the latter.
pub async fn followed_at(client: &Client, domain: &str) -> ApiResult<Vec<String>> {
    let name = |(key, _, _)| if let RecordKey::Account(user) = key { Some(format!("~{user}")) } else { None };
    let names = Vec::from_iter(client.own_records(Collection::Follow).await?.into_iter().filter_map(name));
    let mut handles = Vec::new();
    for names in names.chunks(limits::ANSWER_PEOPLE_MAX) {
        handles.extend(handles_at(domain, client.profiles(Query::Profiles(names.to_vec())).await?));
    }
    Ok(handles)
}

fn handles_at(domain: &str, profiles: Vec<Profile>) -> impl Iterator<Item = String> {
    let suffix = format!("@{domain}");
    profiles.into_iter().map(|profile| profile.name).filter(move |name| name.ends_with(&suffix))
}

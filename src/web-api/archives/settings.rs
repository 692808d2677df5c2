//! The documents of an archive for which Mastodon has no format. They use the API's entities where there are some.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::feeds::filters;
use crate::graph::severed;
use crate::posts::reply_limits;
use gaggle_base::limits;
use gaggle_client::v2::personal::Note;
use gaggle_client::v2::{Client, Collection, Query, RecordKey, Related, reads};
use gaggle_web::entities::account::{handle, own_account};
use gaggle_web::entities::strike::strike;
use gaggle_web::error::ApiResult;
use gaggle_web::server::caller::Caller;

/// Each document with its name.
pub(super) async fn documents(caller: &Caller) -> ApiResult<Vec<(&'static str, Value)>> {
    let client = &caller.client;
    let me = caller.me()?;
    let hashtags = json!({
        "followed": hashtags(client, Collection::FollowTag).await?,
        "featured": hashtags(client, Collection::FeaturedTag).await?,
    });
    let relationships = json!({
        "followers": related(client, Related::To(format!("~{}", me.user), Collection::Follow)).await?,
        "featured": related(client, Related::Of(None, Collection::FeaturedAccount)).await?,
        "notes": notes(client).await?,
        "severed": severed::entities(client).await?,
    });
    let mut preferences = own_account(me, &caller.base, &*caller.gateway.site().await)["source"].take();
    preferences["interaction_policies"] = reply_limits::entity(reply_limits::defaults(client).await?);
    Ok(vec![
        ("preferences.json", preferences),
        ("filters.json", filters::entities(caller).await?),
        ("hashtags.json", hashtags),
        ("relationships.json", relationships),
        ("strikes.json", client.read(reads::standing::strikes()).await?.iter().map(strike).collect()),
    ])
}

async fn hashtags(client: &Client, collection: Collection) -> ApiResult<Vec<String>> {
    let tag = |(key, _, _)| if let RecordKey::Tag(tag) = key { Some(String::from(tag)) } else { None };
    Ok(client.own_records(collection).await?.into_iter().filter_map(tag).collect())
}

/// The handles in a list of accounts.
async fn related(client: &Client, list: Related) -> ApiResult<Vec<String>> {
    let mut all = Vec::new();
    let mut before = None;
    loop {
        let page = client.profiles(Query::Related { accounts: list.clone(), before, limit: u32::MAX }).await?;
        let Some(last) = page.last() else { return Ok(all) };
        before = Some(last.user);
        all.extend(page.iter().map(|account| handle(&account.name)));
    }
}

/// The user's private notes, by handle.
async fn notes(client: &Client) -> ApiResult<BTreeMap<String, String>> {
    let mut by_id = BTreeMap::new();
    let mut by_handle = BTreeMap::new();
    for (key, _, value) in client.own_records(Collection::AccountNote).await? {
        if let (RecordKey::Account(user), Some(Note { text })) = (key, value.get()) {
            by_id.insert(user, text);
        }
    }
    for names in Vec::from_iter(by_id.keys().map(|user| format!("~{user}"))).chunks(limits::ANSWER_PEOPLE_MAX) {
        let accounts = client.profiles(Query::Profiles(names.to_vec())).await?;
        by_handle.extend(accounts.iter().filter_map(|one| Some((handle(&one.name), by_id.remove(&one.user)?))));
    }
    Ok(by_handle)
}

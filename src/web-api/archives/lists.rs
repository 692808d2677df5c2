//! The user's lists of accounts and bookmarks, as Mastodon writes them in CSV.

use crate::common::domain;
use gaggle_archive::ListKind;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::v2::personal::AccountOptions;
use gaggle_client::v2::{Collection, PageOf, PostView, Profile, Query, Related, Timeline, reads};
use gaggle_web::entities::account::acct;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::former::post_uri;
use gaggle_web::server::caller::Caller;

/// The posts that are read at once.
const PAGE_POSTS: u32 = 100;

/// The name of each list's file.
pub(super) const FILES: &[(&str, ListKind)] = &[
    ("following_accounts.csv", ListKind::Follows),
    ("blocked_accounts.csv", ListKind::Blocks),
    ("muted_accounts.csv", ListKind::Mutes),
    ("lists.csv", ListKind::Lists),
    ("bookmarks.csv", ListKind::Bookmarks),
    ("blocked_domains.csv", ListKind::Domains),
];

/// The content of a list's file.
pub(super) async fn csv(caller: &Caller, kind: ListKind) -> ApiResult<Vec<u8>> {
    let domain = domain::own(&caller.gateway, &caller.base);
    let address = |account: &Profile| match account.remote {
        Some(_) => acct(account),
        None => format!("{}@{domain}", acct(account)),
    };
    let header = |titles: &[&str]| titles.iter().map(|title| (*title).to_owned()).collect::<Vec<_>>();
    let mut rows: Vec<Vec<String>> = Vec::new();
    match kind {
        ListKind::Follows => {
            rows.push(header(&["Account address", "Show boosts", "Notify on new posts", "Languages"]));
            for (account, AccountOptions { follow, notifies, .. }) in accounts(caller, Collection::Follow).await? {
                let shows_boosts = !follow.hides_boosts;
                rows.push(vec![
                    address(&account),
                    shows_boosts.to_string(),
                    notifies.to_string(),
                    follow.languages.join(", "),
                ]);
            }
        }
        ListKind::Blocks => {
            rows.extend(accounts(caller, Collection::Block).await?.iter().map(|(account, _)| vec![address(account)]));
        }
        ListKind::Mutes => {
            rows.push(header(&["Account address", "Hide notifications"]));
            for (account, options) in accounts(caller, Collection::Mute).await? {
                rows.push(vec![address(&account), (!options.mute.keeps_notifications).to_string()]);
            }
        }
        ListKind::Lists => {
            for (id, list) in caller.client.lists().await? {
                let members = caller.client.list_members(id).await?;
                rows.extend(members.iter().map(|member| vec![list.title.clone(), address(member)]));
            }
        }
        ListKind::Domains => {
            let blocks = caller.client.own_records(Collection::DomainBlock).await?;
            rows.extend(blocks.into_iter().filter_map(|(_, _, value)| Some(vec![value.get::<String>()?])));
        }
        ListKind::Bookmarks => {
            rows.extend(marked(caller, Collection::Bookmark).await?.into_iter().map(|uri| vec![uri]))
        }
    }
    let mut writer = csv::Writer::from_writer(Vec::new());
    rows.iter().try_for_each(|row| writer.write_record(row)).map_err(ApiError::internal)?;
    writer.into_inner().map_err(ApiError::internal)
}

/// The accounts about which the user has a toggle on, with the user's settings for each.
async fn accounts(caller: &Caller, collection: Collection) -> ApiResult<Vec<(Profile, AccountOptions)>> {
    let mut all = Vec::new();
    let mut before = None;
    loop {
        let query = Query::Related { accounts: Related::Of(None, collection), before, limit: u32::MAX };
        let page = caller.client.profiles(query).await?;
        let Some(last) = page.last() else { return Ok(all) };
        before = Some(last.user);
        for part in page.chunks(limits::ANSWER_PEOPLE_MAX) {
            let query = reads::accounts::options(part.iter().map(|account| account.user).collect());
            let mut options = caller.client.read(query).await?;
            options.resize(part.len(), AccountOptions::default());
            all.extend(part.iter().cloned().zip(options));
        }
    }
}

/// The permanent URLs of the posts that the user has liked or bookmarked, and may still read.
pub(super) async fn marked(caller: &Caller, collection: Collection) -> ApiResult<Vec<String>> {
    let mut all = Vec::new();
    let mut after = Hlc::ZERO;
    while let Some(page) = next_page(caller, Timeline::Marked(collection), &mut after).await? {
        all.extend(page.iter().map(|post| match &post.details.federated {
            Some(federated) => federated.uri.clone(),
            None => post_uri(&caller.base, &post.post_id()),
        }));
    }
    Ok(all)
}

/// The next posts of a timeline, the oldest first, or `None` at its end.
pub(super) async fn next_page(caller: &Caller, of: Timeline, after: &mut Hlc) -> ApiResult<Option<Vec<PostView>>> {
    let page = caller.client.page(of, PageOf::After(*after), PAGE_POSTS).await?;
    let Some(last) = page.last() else { return Ok(None) };
    *after = last.timestamp.hlc;
    Ok(Some(page))
}

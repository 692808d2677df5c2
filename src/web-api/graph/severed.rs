//! The follows that a block of a server or a suspension has cut, and restoring those that the user's own block has ended.

use serde::Deserialize;
use serde_json::{Value as Json, json};

use gaggle_base::limits;
use gaggle_client::v2::standing::{Cause, SeveredTie, Tie};
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of, reads};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::entities::account::handle;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/severed", Scope("read:follows"), async |User(caller): User| {
            json(&entities(&caller.client).await?)
        })
        .delete("/api/gaggle/severed", Scope("write:follows"), dismiss)
        .post("/api/gaggle/severed/restore", Scope("write:follows"), restore)
}

async fn all(client: &Client) -> ApiResult<Vec<SeveredTie>> {
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let page = client.read(reads::standing::severed(after)).await?;
        all.extend(page.items);
        after = page.next;
        if after.is_none() {
            all.sort_by(|one, other| (domain_of(one), &one.name).cmp(&(domain_of(other), &other.name)));
            return Ok(all);
        }
    }
}

fn domain_of(severed: &SeveredTie) -> Option<&str> {
    severed.name.rsplit_once('@').map(|(_, domain)| domain)
}

/// The user's severed ties, by domain and name.
pub(crate) async fn entities(client: &Client) -> ApiResult<Json> {
    let entity = |one: &SeveredTie| {
        json!({
            "account_id": ids::of_user(one.account),
            "acct": handle(&one.name),
            "domain": domain_of(one),
            "type": one.cause.name(),
            "following": one.tie.following,
            "followed_by": one.tie.follower,
        })
    };
    Ok(all(client).await?.iter().map(entity).collect())
}

#[derive(Deserialize)]
struct DomainParams {
    domain: String,
}

impl DomainParams {
    /// The domain, and the ties that the user's own block of it has ended.
    async fn ended(&self, client: &Client) -> ApiResult<(String, Vec<SeveredTie>)> {
        let domain =
            parse_domain(self.domain.trim()).ok_or_else(|| ApiError::invalid("Domain is not a valid domain name"))?;
        let mut found = all(client).await?;
        found.retain(|one| one.cause == Cause::OwnBlock && domain_of(one) == Some(domain.as_str()));
        Ok((domain, found))
    }
}

fn note(severed: &SeveredTie, left: Tie) -> Operation {
    let value = if left == Tie::default() { Value::Off } else { Value::of(&left) };
    Operation::set_account(Collection::SeveredTie, format!("~{}", severed.account), value)
}

async fn dismiss(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    let (_, ended) = params.ended(&caller.client).await?;
    let client = caller.client.clone().acting(None);
    client.write_in_batches(ended.iter().map(|one| note(one, Tie::default())).collect()).await?;
    Ok(empty_object())
}

/// Follows the accounts again. Former followers stay listed, because only they can renew their follows.
async fn restore(User(caller): User, Params(params): Params<DomainParams>) -> ApiResult {
    // A retry finds other accounts, so these writes must not take their ids from the request's key.
    let client = caller.client.clone().acting(None);
    let (domain, mut ended) = params.ended(&client).await?;
    if client.read(reads::records::value(Collection::DomainBlock, RecordKey::Id(key_of(&domain)))).await? != Value::Off
    {
        return Err(ApiError::unprocessable(format!("Unblock {domain} first")));
    }
    ended.retain(|one| one.tie.following);
    let mut skipped = 0;
    for batch in ended.chunks(limits::COMMAND_ITEMS_MAX / 2) {
        if !try_follow(&client, batch).await? {
            for one in batch.chunks(1) {
                skipped += usize::from(!try_follow(&client, one).await?);
            }
        }
    }
    caller.gateway.forget(&caller.me()?.name);
    json(&json!({"restored": ended.len() - skipped, "skipped": skipped}))
}

/// Follows all of these accounts, or none if one is suspended or separated from the user by a block.
async fn try_follow(client: &Client, batch: &[SeveredTie]) -> ApiResult<bool> {
    let mut ops = Vec::from_iter(batch.iter().map(|one| Operation::follow(format!("~{}", one.account))));
    ops.extend(batch.iter().map(|one| note(one, Tie { following: false, ..one.tie })));
    match client.write_all(ops).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::Blocked | ErrorCode::UnknownUser) => {
            Ok(false)
        }
        written => Ok(written.map(|()| true)?),
    }
}

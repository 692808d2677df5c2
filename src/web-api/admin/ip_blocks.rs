//! Mastodon's blocks of IP addresses. The audit log is permanent, so it names a block by its id and not by its range.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::admin::listing;
use crate::common::expiry;
use crate::common::paging::PageParams;
use gaggle_base::convert;
use gaggle_base::id::UserId;
use gaggle_client::v2::sign_up_guards::{IpBlock, IpRange, IpSeverity};
use gaggle_client::v2::{Collection, Operation, RecordKey, Stored, Value, key_of};
use gaggle_web::entities::dates::{now, wall_time};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::{Params, ParamsWithNulls, Verbatim, required};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::Visitor;
use gaggle_web::server::staff::{Admin, Event, Staff};

/// Each gateway reads all blocks every few seconds, and compares each request with those that deny access.
const BLOCKS_MAX: usize = 2_000;
const COMMENT_CHARS_MAX: usize = 500;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/admin/ip_blocks", Scope("admin:read:ip_blocks"), list)
        .post("/api/v1/admin/ip_blocks", Scope("admin:write:ip_blocks"), create)
        .get("/api/v1/admin/ip_blocks/{id}", Scope("admin:read:ip_blocks"), show)
        .put("/api/v1/admin/ip_blocks/{id}", Scope("admin:write:ip_blocks"), update)
        .delete("/api/v1/admin/ip_blocks/{id}", Scope("admin:write:ip_blocks"), destroy)
}

/// The `Admin::IpBlock` entity.
fn entity(key: UserId, block: &IpBlock) -> Json {
    json!({
        "id": ids::of_user(key),
        "ip": block.range.to_string(),
        "severity": block.severity,
        "comment": block.comment,
        "created_at": wall_time(block.created),
        "expires_at": block.expires.map(wall_time),
    })
}

/// The blocks in force, and those that have expired.
async fn blocks(staff: &Staff) -> ApiResult<(Vec<Stored<IpBlock>>, Vec<Stored<IpBlock>>)> {
    Ok(staff.operator().records::<IpBlock>().await?.into_iter().partition(|block| block.value.is_active(now())))
}

fn find<'a>(all: &'a [Stored<IpBlock>], id: &str) -> ApiResult<&'a Stored<IpBlock>> {
    all.iter().find(|block| ids::of_user(block.key) == id).ok_or_else(ApiError::not_found)
}

async fn list(Admin(staff): Admin, uri: Uri, Params(params): Params<PageParams>) -> ApiResult {
    let (active, _) = blocks(&staff).await?;
    let all: Vec<_> = active.iter().map(|block| (block.written, entity(block.key, &block.value))).collect();
    listing::respond_from(&staff, &uri, params, &all)
}

async fn show(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let (active, _) = blocks(&staff).await?;
    let block = find(&active, &id)?;
    json(&entity(block.key, &block.value))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BlockParams {
    ip: Option<String>,
    severity: Option<IpSeverity>,
    comment: Verbatim,
    expires_in: Verbatim,
}

fn parse_range(text: &str) -> ApiResult<IpRange> {
    text.parse().map_err(ApiError::invalid)
}

impl BlockParams {
    /// The block with the changes that the request names.
    fn apply(self, before: IpBlock, visitor: &Visitor) -> ApiResult<IpBlock> {
        let expiry = |seconds: String| expiry::after_seconds("expires_in", &seconds);
        let block = IpBlock {
            range: self.ip.as_deref().map_or(Ok(before.range), parse_range)?,
            severity: self.severity.unwrap_or(before.severity),
            comment: self.comment.0.map_or(before.comment, |text| convert::plain(text.trim())),
            created: before.created,
            expires: self.expires_in.0.map_or(Ok(before.expires), expiry)?,
        };
        if block.comment.chars().count() > COMMENT_CHARS_MAX {
            return Err(ApiError::invalid(format!("Comment is too long (maximum is {COMMENT_CHARS_MAX} characters)")));
        }
        if block.severity == IpSeverity::NoAccess && block.range.contains(visitor.ip) {
            return Err(ApiError::invalid(format!("This block would deny your own address {} access", visitor.ip)));
        }
        Ok(block)
    }
}

fn set(key: UserId, value: Value) -> Operation {
    Operation::set(Collection::IpBlock, RecordKey::Id(key), value)
}

/// This gateway applies the change at once, and the others within seconds.
async fn write(staff: &Staff, action: &str, key: UserId, value: Value) -> ApiResult<()> {
    staff.act(Event::new(action).detail(ids::of_user(key)), set(key, value)).await?;
    Ok(staff.caller.gateway.ip_blocks.reload(&staff.operator()).await?)
}

fn check_unique(all: &[Stored<IpBlock>], key: UserId, range: IpRange) -> ApiResult<()> {
    if all.iter().any(|other| other.key != key && other.value.range == range) {
        return Err(ApiError::invalid(format!("{range} is already blocked. Change or delete that block")));
    }
    Ok(())
}

async fn create(Admin(staff): Admin, visitor: Visitor, Params(params): Params<BlockParams>) -> ApiResult {
    let range = parse_range(required(params.ip.as_ref(), "ip")?)?;
    let severity = params.severity.ok_or_else(|| ApiError::invalid("Severity is required"))?;
    let new = IpBlock { range, severity, comment: String::new(), created: now(), expires: None };
    let block = params.apply(new, &visitor)?;
    let key = key_of(staff.caller.random()?);
    let (active, expired) = blocks(&staff).await?;
    check_unique(&active, key, range)?;
    if active.len() >= BLOCKS_MAX {
        return Err(ApiError::invalid(format!("A site can block at most {BLOCKS_MAX} ranges")));
    }
    staff.operator().write_in_batches(expired.iter().map(|old| set(old.key, Value::Off)).collect()).await?;
    write(&staff, "create_ip_block", key, Value::of(&block)).await?;
    json(&entity(key, &block))
}

async fn update(
    Admin(staff): Admin,
    visitor: Visitor,
    Path(id): Path<String>,
    ParamsWithNulls(mut params, nulls): ParamsWithNulls<BlockParams>,
) -> ApiResult {
    if nulls.iter().any(|name| name == "expires_in") {
        params.expires_in.0 = Some(String::new());
    }
    let (active, _) = blocks(&staff).await?;
    let known = find(&active, &id)?;
    let block = params.apply(known.value.clone(), &visitor)?;
    // Both sides of a partition may have blocked one range.
    if block.range != known.value.range {
        check_unique(&active, known.key, block.range)?;
    }
    write(&staff, "update_ip_block", known.key, Value::of(&block)).await?;
    json(&entity(known.key, &block))
}

async fn destroy(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let (active, _) = blocks(&staff).await?;
    write(&staff, "delete_ip_block", find(&active, &id)?.key, Value::Off).await?;
    Ok(empty_object())
}

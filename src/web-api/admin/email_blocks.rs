//! Mastodon's blocks of e-mail domains, and of single addresses in all their spellings. They leave existing accounts alone.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::admin::listing;
use crate::common::paging::PageParams;
use gaggle_base::time::Hlc;
use gaggle_client::v2::sign_up_guards::EmailBlock;
use gaggle_client::v2::{Collection, Operation, RecordKey, Stored, Value, operator_id};
use gaggle_federation::discovery::parse_domain;
use gaggle_web::entities::dates::time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::oauth::mail::read_address;
use gaggle_web::oauth::sign_up_guards::canonical_hash;
use gaggle_web::params::{Params, required};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Event, Staff};

/// A sign-up looks up only its own address, but these routes read all blocks.
const BLOCKS_MAX: usize = 10_000;

/// The two lists that the API makes of the blocks.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Domain,
    Canonical,
}

pub(super) fn routes() -> ApiRoutes {
    let list = |kind: Kind| move |admin, uri, page| list(admin, uri, page, kind);
    let show = |kind: Kind| move |admin, id| show(admin, id, kind);
    let destroy = |kind: Kind| move |admin, id| destroy(admin, id, kind);
    ApiRoutes::new()
        .get("/api/v1/admin/email_domain_blocks", Scope("admin:read:email_domain_blocks"), list(Kind::Domain))
        .post("/api/v1/admin/email_domain_blocks", Scope("admin:write:email_domain_blocks"), block_domain)
        .get("/api/v1/admin/email_domain_blocks/{id}", Scope("admin:read:email_domain_blocks"), show(Kind::Domain))
        .delete(
            "/api/v1/admin/email_domain_blocks/{id}",
            Scope("admin:write:email_domain_blocks"),
            destroy(Kind::Domain),
        )
        .get("/api/v1/admin/canonical_email_blocks", Scope("admin:read:canonical_email_blocks"), list(Kind::Canonical))
        .post("/api/v1/admin/canonical_email_blocks", Scope("admin:write:canonical_email_blocks"), block_address)
        .get(
            "/api/v1/admin/canonical_email_blocks/{id}",
            Scope("admin:read:canonical_email_blocks"),
            show(Kind::Canonical),
        )
        .delete(
            "/api/v1/admin/canonical_email_blocks/{id}",
            Scope("admin:write:canonical_email_blocks"),
            destroy(Kind::Canonical),
        )
        .post("/api/v1/admin/canonical_email_blocks/test", Scope("admin:read:canonical_email_blocks"), test_address)
}

/// The `Admin::EmailDomainBlock` or `Admin::CanonicalEmailBlock` entity. Rejected sign-ups are not counted, so there is no history.
fn entity(block: &EmailBlock, written: Hlc) -> Json {
    let id = ids::of_user(block.key());
    match block {
        EmailBlock::Domain(domain) => json!({"id": id, "domain": domain, "created_at": time(written), "history": []}),
        EmailBlock::Canonical(hash) => json!({"id": id, "canonical_email_hash": hash}),
    }
}

async fn blocks(staff: &Staff, kind: Kind) -> ApiResult<Vec<Stored<EmailBlock>>> {
    let mut all = staff.operator().records::<EmailBlock>().await?;
    all.retain(|block| matches!(block.value, EmailBlock::Domain(_)) == (kind == Kind::Domain));
    Ok(all)
}

async fn find(staff: &Staff, id: &str, kind: Kind) -> ApiResult<Stored<EmailBlock>> {
    blocks(staff, kind).await?.into_iter().find(|block| ids::of_user(block.key) == id).ok_or_else(ApiError::not_found)
}

/// The entity of a block, if it is stored.
async fn lookup(staff: &Staff, block: &EmailBlock) -> ApiResult<Option<Json>> {
    let key = RecordKey::Id(block.key());
    let stored = staff.operator().dated_account_record(operator_id(), Collection::EmailBlock, key).await?;
    Ok(stored.map(|(written, _)| entity(block, written)))
}

async fn list(Admin(staff): Admin, uri: Uri, Params(params): Params<PageParams>, kind: Kind) -> ApiResult {
    let all = blocks(&staff, kind).await?;
    let all: Vec<_> = all.iter().map(|block| (block.written, entity(&block.value, block.written))).collect();
    listing::respond_from(&staff, &uri, params, &all)
}

async fn show(Admin(staff): Admin, Path(id): Path<String>, kind: Kind) -> ApiResult {
    let block = find(&staff, &id, kind).await?;
    json(&entity(&block.value, block.written))
}

async fn write(staff: &Staff, action: &str, block: &EmailBlock, value: Value) -> ApiResult<()> {
    let detail = if let EmailBlock::Domain(domain) = block { domain.clone() } else { ids::of_user(block.key()) };
    let op = Operation::set(Collection::EmailBlock, RecordKey::Id(block.key()), value);
    staff.act(Event::new(action).detail(detail), op).await.map(drop)
}

/// Adds a block. A repeat is stored too, because another host may hold its removal.
async fn create(staff: &Staff, block: EmailBlock) -> ApiResult {
    if staff.operator().records::<EmailBlock>().await?.iter().filter(|other| other.value != block).count() >= BLOCKS_MAX
    {
        return Err(ApiError::invalid(format!("A site can block at most {BLOCKS_MAX} e-mail domains and addresses")));
    }
    write(staff, "create_email_block", &block, Value::of(&block)).await?;
    json(&lookup(staff, &block).await?.ok_or_else(ApiError::not_found)?)
}

async fn destroy(Admin(staff): Admin, Path(id): Path<String>, kind: Kind) -> ApiResult {
    write(&staff, "delete_email_block", &find(&staff, &id, kind).await?.value, Value::Off).await?;
    Ok(empty_object())
}

#[derive(Deserialize)]
struct DomainParams {
    domain: String,
    allow_with_approval: Option<bool>,
}

async fn block_domain(Admin(staff): Admin, Params(params): Params<DomainParams>) -> ApiResult {
    if params.allow_with_approval == Some(true) {
        return Err(ApiError::unsupported("approval by e-mail domain"));
    }
    let domain = parse_domain(params.domain.trim().trim_start_matches('@')).filter(|domain| !domain.contains(':'));
    let domain = domain.ok_or_else(|| ApiError::invalid("The domain must be a name such as example.org"))?;
    create(&staff, EmailBlock::Domain(domain)).await
}

#[derive(Deserialize)]
struct AddressParams {
    email: Option<String>,
    canonical_email_hash: Option<String>,
}

impl AddressParams {
    fn block(self) -> ApiResult<EmailBlock> {
        let hash = match self.canonical_email_hash.filter(|_| self.email.is_none()) {
            Some(hash) if hash.len() == 64 && hash.bytes().all(|byte| byte.is_ascii_hexdigit()) => hash.to_lowercase(),
            Some(_) => return Err(ApiError::invalid("The hash must have 64 hexadecimal digits")),
            None => canonical_hash(&read_address(required(self.email.as_ref(), "email")?)?),
        };
        Ok(EmailBlock::Canonical(hash))
    }
}

async fn block_address(Admin(staff): Admin, Params(params): Params<AddressParams>) -> ApiResult {
    create(&staff, params.block()?).await
}

async fn test_address(Admin(staff): Admin, Params(params): Params<AddressParams>) -> ApiResult {
    json(&Vec::from_iter(lookup(&staff, &params.block()?).await?))
}

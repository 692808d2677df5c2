//! The rules for other servers: Mastodon's domain blocks and allows, and block lists in CSV.
//!
//! A domain has at most one rule, so it cannot be both blocked and allowed. The rules that subscribed lists cause are
//! shown with those of admins, and a change of one makes it the admins' own.

use std::collections::BTreeMap;

use axum::extract::Path;
use axum::http::{Uri, header};
use axum::response::IntoResponse;
use data_encoding::HEXLOWER;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::paging::{PageParams, PageSize, with_links};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_base::{convert, limits};
use gaggle_client::v2::blocklist::CausedRule;
use gaggle_client::v2::federation_model::{DomainRule, Severity};
use gaggle_client::v2::{Collection, Operation, RecordKey, Stored, Value, key_of, tagged};
use gaggle_federation::discovery::parse_domain;
use gaggle_federation::domain_list::{self, DomainBlock};
use gaggle_web::entities::dates::time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Event, Staff};

const PAGE: PageSize = PageSize { default: 100, max: 200 };

/// The most bytes of a comment. A rule with two of them fits into a record.
const COMMENT_BYTES_MAX: usize = 1_800;
/// The most bytes of the rules in one request to the cluster.
const BATCH_BYTES_MAX: usize = limits::CLIENT_BODY_BYTES_MAX * 2 / 3;

/// The two lists that the API makes of the rules.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Block,
    Allow,
}

impl Kind {
    fn of(rule: &DomainRule) -> Self {
        if rule.severity == Severity::Allow { Self::Allow } else { Self::Block }
    }

    fn name(self) -> &'static str {
        if self == Self::Allow { "allow" } else { "block" }
    }
}

pub(super) fn routes() -> ApiRoutes {
    let list = |kind: Kind| move |admin, uri, page| list(admin, uri, page, kind);
    let show = |kind: Kind| move |admin, id| show(admin, id, kind);
    let destroy = |kind: Kind| move |admin, id| destroy(admin, id, kind);
    ApiRoutes::new()
        .get("/api/gaggle/admin/domain_blocks.csv", Scope("admin:read:domain_blocks"), export)
        .post("/api/gaggle/admin/domain_blocks.csv", Scope("admin:write:domain_blocks"), import)
        .get("/api/v1/admin/domain_blocks", Scope("admin:read:domain_blocks"), list(Kind::Block))
        .post("/api/v1/admin/domain_blocks", Scope("admin:write:domain_blocks"), block)
        .get("/api/v1/admin/domain_blocks/{id}", Scope("admin:read:domain_blocks"), show(Kind::Block))
        .put("/api/v1/admin/domain_blocks/{id}", Scope("admin:write:domain_blocks"), update)
        .delete("/api/v1/admin/domain_blocks/{id}", Scope("admin:write:domain_blocks"), destroy(Kind::Block))
        .get("/api/v1/admin/domain_allows", Scope("admin:read:domain_allows"), list(Kind::Allow))
        .post("/api/v1/admin/domain_allows", Scope("admin:write:domain_allows"), allow)
        .get("/api/v1/admin/domain_allows/{id}", Scope("admin:read:domain_allows"), show(Kind::Allow))
        .delete("/api/v1/admin/domain_allows/{id}", Scope("admin:write:domain_allows"), destroy(Kind::Allow))
}

/// The severities of a block in the API and in CSV.
const SEVERITIES: [(Severity, domain_list::Severity); 3] = [
    (Severity::Noop, domain_list::Severity::Noop),
    (Severity::Silence, domain_list::Severity::Silence),
    (Severity::Suspend, domain_list::Severity::Suspend),
];

fn listed_severity(rule: &DomainRule) -> Option<domain_list::Severity> {
    SEVERITIES.into_iter().find(|(stored, _)| *stored == rule.severity).map(|(_, listed)| listed)
}

fn severity_named(name: &str) -> ApiResult<Severity> {
    let found = SEVERITIES.into_iter().find(|(_, listed)| listed.as_str() == name);
    found.map(|(stored, _)| stored).ok_or_else(|| ApiError::invalid("The severity must be silence, suspend or noop"))
}

/// The `Admin::DomainBlock` or `Admin::DomainAllow` entity.
fn entity(Stored { key, written, value: rule }: &Stored<DomainRule>) -> Json {
    let id = ids::of_user(*key);
    let created_at = time(*written);
    let Some(severity) = listed_severity(rule) else {
        return json!({"id": id, "domain": rule.domain, "created_at": created_at});
    };
    let comment = |text: &String| (!text.is_empty()).then(|| text.clone());
    json!({
        "id": id,
        "domain": rule.domain,
        "digest": HEXLOWER.encode(ring::digest::digest(&ring::digest::SHA256, rule.domain.as_bytes()).as_ref()),
        "created_at": created_at,
        "severity": severity.as_str(),
        "reject_media": rule.rejects_media,
        "reject_reports": rule.rejects_reports,
        "private_comment": comment(&rule.private_comment),
        "public_comment": comment(&rule.public_comment),
        "obfuscate": rule.is_obfuscated.is_some(),
    })
}

/// The rules that admins have made, by their keys.
async fn rules(staff: &Staff) -> ApiResult<BTreeMap<UserId, Stored<DomainRule>>> {
    Ok(staff.operator().records().await?.into_iter().map(|rule| (rule.key, rule)).collect())
}

/// A rule in effect, and the URLs of the lists that cause it.
struct Shown {
    rule: Stored<DomainRule>,
    lists: Vec<String>,
}

impl Shown {
    fn entity(&self) -> Json {
        let mut entity = entity(&self.rule);
        if !self.lists.is_empty() {
            entity["blocklists"] = self.lists.clone().into();
        }
        entity
    }
}

/// The rules of a kind that are in effect.
async fn shown(staff: &Staff, kind: Kind) -> ApiResult<Vec<Shown>> {
    let mut all = Vec::from_iter(rules(staff).await?.into_values().map(|rule| Shown { rule, lists: Vec::new() }));
    if !staff.operator().blocklists().await?.is_empty() {
        let caused = staff.operator().domain_rules(None).await?;
        // Pages need a timestamp of its own for each rule, which no fetch changes.
        let listed = caused.in_effect.iter().filter_map(|(domain, CausedRule { rule, lists })| {
            let key = key_of(domain);
            let since = caused.list(*lists.first()?)?.value.subscribed;
            let written = Hlc(Hlc::at(since).0.saturating_sub(u64::from(u32::from_be_bytes(*key.0.first_chunk()?))));
            let lists = caused.sources(domain).into_iter().map(str::to_owned).collect();
            Some(Shown { rule: Stored { key, written, value: rule.clone() }, lists })
        });
        all.extend(listed);
    }
    all.retain(|shown| Kind::of(&shown.rule.value) == kind);
    Ok(all)
}

async fn find(staff: &Staff, id: &str, kind: Kind) -> ApiResult<Shown> {
    let mut all = shown(staff, kind).await?.into_iter();
    all.find(|shown| ids::of_user(shown.rule.key) == id).ok_or_else(ApiError::not_found)
}

async fn list(Admin(staff): Admin, uri: Uri, Params(params): Params<PageParams>, kind: Kind) -> ApiResult {
    let page = params.page(PAGE);
    let dated = shown(&staff, kind).await?.into_iter().map(|shown| (shown.rule.written, shown));
    let found = page.range().select(dated.collect(), |shown| Some(shown.entity()));
    let entities: Vec<&Json> = found.iter().map(|(_, entity)| entity).collect();
    Ok(with_links(json(&entities)?, &staff.caller, &uri, page.links(&found)))
}

async fn show(Admin(staff): Admin, Path(id): Path<String>, kind: Kind) -> ApiResult {
    json(&find(&staff, &id, kind).await?.entity())
}

fn set(domain: &str, value: Value) -> Operation {
    Operation::set(Collection::DomainRule, RecordKey::Id(key_of(domain)), value)
}

/// Makes this gateway apply a change at once. The others read it within seconds.
pub(super) async fn reload(staff: &Staff) -> ApiResult<()> {
    if let Some(federation) = &staff.caller.gateway.federation {
        federation.reload(&staff.operator()).await?;
    }
    Ok(())
}

/// Writes or deletes a rule, with an entry such as `create_domain_block` in the audit log.
async fn write(staff: &Staff, verb: &str, rule: &DomainRule, value: Value) -> ApiResult<()> {
    let severity = listed_severity(rule).map(|severity| format!(" ({})", severity.as_str())).unwrap_or_default();
    let event = Event::new(&format!("{verb}_domain_{}", Kind::of(rule).name()));
    staff.act(event.detail(format!("{}{severity}", rule.domain)), set(&rule.domain, value)).await?;
    reload(staff).await
}

/// Stores a rule, and responds with it.
async fn save(staff: &Staff, verb: &str, rule: &DomainRule) -> ApiResult {
    write(staff, verb, rule, Value::of(rule)).await?;
    json(&find(staff, &ids::of_user(key_of(&rule.domain)), Kind::of(rule)).await?.entity())
}

fn check_count(count: usize) -> ApiResult<()> {
    let max = limits::DOMAIN_RULES_MAX;
    let error = || ApiError::invalid(format!("A site can have at most {max} rules for domains"));
    (count <= max).then_some(()).ok_or_else(error)
}

#[derive(Deserialize)]
struct DomainParams {
    domain: String,
}

impl DomainParams {
    fn domain(&self, staff: &Staff) -> ApiResult<String> {
        let invalid = || ApiError::invalid("The domain must be a name such as example.org, without https:// or a path");
        let domain = parse_domain(self.domain.trim()).ok_or_else(invalid)?;
        if staff.caller.gateway.is_own_domain(&domain) {
            return Err(ApiError::invalid(format!("{domain} is this site's own domain")));
        }
        Ok(domain)
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct BlockParams {
    severity: Option<String>,
    reject_media: Option<bool>,
    reject_reports: Option<bool>,
    private_comment: Verbatim,
    public_comment: Verbatim,
    obfuscate: Option<bool>,
}

impl BlockParams {
    /// The rule with the changes that the request names.
    fn apply(self, before: DomainRule) -> ApiResult<DomainRule> {
        let comment = |Verbatim(text), before| match text.map(|text| convert::plain(&text).trim().to_owned()) {
            Some(text) if text.len() > COMMENT_BYTES_MAX => {
                Err(ApiError::invalid(format!("A comment can have at most {COMMENT_BYTES_MAX} bytes")))
            }
            text => Ok(text.unwrap_or(before)),
        };
        Ok(DomainRule {
            domain: before.domain,
            severity: self.severity.as_deref().map_or(Ok(before.severity), severity_named)?,
            rejects_media: self.reject_media.unwrap_or(before.rejects_media),
            rejects_reports: self.reject_reports.unwrap_or(before.rejects_reports),
            public_comment: comment(self.public_comment, before.public_comment)?,
            private_comment: comment(self.private_comment, before.private_comment)?,
            is_obfuscated: self.obfuscate.or(before.is_obfuscated).filter(|is_on| *is_on),
        })
    }
}

/// Adds a rule. A retry finds the same one.
async fn create(staff: &Staff, rule: DomainRule) -> ApiResult {
    let all = rules(staff).await?;
    match all.get(&key_of(&rule.domain)) {
        Some(known) if known.value == rule => json(&entity(known)),
        Some(known) => {
            let kind = Kind::of(&known.value).name();
            Err(ApiError::invalid(format!("{} is already {kind}ed. Change or delete that rule first", rule.domain)))
        }
        None => {
            check_count(all.len() + 1)?;
            save(staff, "create", &rule).await
        }
    }
}

async fn block(Admin(staff): Admin, Params((domain, params)): Params<(DomainParams, BlockParams)>) -> ApiResult {
    create(&staff, params.apply(DomainRule::new(domain.domain(&staff)?, Severity::Silence))?).await
}

async fn allow(Admin(staff): Admin, Params(domain): Params<DomainParams>) -> ApiResult {
    create(&staff, DomainRule::new(domain.domain(&staff)?, Severity::Allow)).await
}

async fn update(Admin(staff): Admin, Path(id): Path<String>, Params(params): Params<BlockParams>) -> ApiResult {
    let known = find(&staff, &id, Kind::Block).await?;
    let rule = params.apply(known.rule.value.clone())?;
    if rule == known.rule.value { json(&known.entity()) } else { save(&staff, "update", &rule).await }
}

async fn destroy(Admin(staff): Admin, Path(id): Path<String>, kind: Kind) -> ApiResult {
    let Shown { rule, lists } = find(&staff, &id, kind).await?;
    if let Some(list) = lists.first() {
        return Err(ApiError::invalid(format!("This block comes from {list}. Allow the domain, or unsubscribe")));
    }
    write(&staff, "delete", &rule.value, Value::Off).await?;
    Ok(empty_object())
}

async fn export(Admin(staff): Admin) -> ApiResult {
    let row = |Stored { value: rule, .. }: Stored<DomainRule>| {
        Some(DomainBlock {
            severity: listed_severity(&rule)?,
            domain: rule.domain,
            reject_media: rule.rejects_media,
            reject_reports: rule.rejects_reports,
            public_comment: rule.public_comment,
            obfuscate: rule.is_obfuscated.is_some(),
        })
    };
    let mut rows: Vec<DomainBlock> =
        shown(&staff, Kind::Block).await?.into_iter().filter_map(|shown| row(shown.rule)).collect();
    rows.sort_by(|a, b| a.domain.cmp(&b.domain));
    let headers = [
        (header::CONTENT_TYPE, "text/csv; charset=utf-8"),
        (header::CONTENT_DISPOSITION, "attachment; filename=\"domain_blocks.csv\""),
    ];
    Ok((headers, domain_list::write(&rows)).into_response())
}

#[derive(Deserialize)]
struct ImportParams {
    csv: String,
    /// Only checks the list. The number is that of the rules that earlier pieces of the same file would add.
    check_after: Option<u32>,
}

/// Adds and changes blocks, and weakens none. It skips unusable rows, the site's own domain, and allowed domains.
async fn import(Admin(staff): Admin, Params(params): Params<ImportParams>) -> ApiResult {
    let list = domain_list::parse(&params.csv);
    let known = rules(&staff).await?;
    if let Some(problem) = list.problem() {
        return Err(ApiError::invalid(problem));
    }
    let mut kept = Vec::new();
    // Of several rows for a domain, the last one counts.
    let rows: BTreeMap<UserId, DomainBlock> = list.blocks.into_iter().map(|row| (key_of(&row.domain), row)).collect();
    let mut changes = Vec::new();
    let mut added = 0;
    let mut skipped =
        Vec::from_iter(list.skipped.into_iter().map(|row| json!({"domain": row.domain, "reason": row.reason.name()})));
    for (key, mut row) in rows {
        let before = known.get(&key).map(|known| &known.value);
        let is_own = staff.caller.gateway.is_own_domain(&row.domain);
        if is_own || before.map(Kind::of) == Some(Kind::Allow) {
            skipped.push(json!({"domain": row.domain, "reason": if is_own { "own_domain" } else { "allowed" }}));
            continue;
        }
        row.public_comment.truncate(row.public_comment.floor_char_boundary(COMMENT_BYTES_MAX));
        let rule = DomainRule {
            domain: row.domain.clone(),
            severity: severity_named(row.severity.as_str())?,
            rejects_media: row.reject_media,
            rejects_reports: row.reject_reports,
            public_comment: row.public_comment,
            private_comment: String::new(),
            is_obfuscated: row.obfuscate.then_some(true),
        };
        let applied = DomainRule::covering(&rule.domain).find_map(|name| Some(&known.get(&key_of(name))?.value));
        if applied.is_some_and(|applied| rule.is_milder_than(applied)) {
            kept.push(rule.domain.clone());
        }
        let Some(rule) = rule.imported_over(applied) else {
            skipped.push(json!({"domain": row.domain, "reason": "covered"}));
            continue;
        };
        added += usize::from(before.is_none());
        changes.extend((before != Some(&rule)).then_some(rule));
    }
    check_count(known.len() + added + gaggle_base::convert::to_usize(params.check_after.unwrap_or(0)))?;
    if params.check_after.is_none() {
        write_batches(&staff, &changes).await?;
        reload(&staff).await?;
    }
    let mut report = json!({"added": added, "changed": changes.len() - added, "skipped": skipped.len()});
    if !skipped.is_empty() {
        report["skipped_rows"] = skipped.into();
    }
    for (key, names) in [("kept", kept), ("ignored_columns", list.ignored_columns)] {
        if !names.is_empty() {
            report[key] = names.into();
        }
    }
    json(&report)
}

/// Stores rules in as few requests as their size allows, each with one entry in the audit log.
async fn write_batches(staff: &Staff, mut rules: &[DomainRule]) -> ApiResult<()> {
    while !rules.is_empty() {
        let mut bytes = 0;
        let fits = |rule: &&DomainRule| {
            bytes += tagged::encode(*rule).len();
            bytes <= BATCH_BYTES_MAX
        };
        let (batch, rest) = rules.split_at(rules.iter().take(limits::COMMAND_ITEMS_MAX).take_while(fits).count());
        let domains: Vec<&str> = batch.iter().map(|rule| rule.domain.as_str()).collect();
        let ops = batch.iter().map(|rule| set(&rule.domain, Value::of(rule))).collect();
        staff.act_all(vec![Event::new("import_domain_blocks").detail(domains.join(", "))], ops).await?;
        rules = rest;
    }
    Ok(())
}

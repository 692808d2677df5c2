//! The servers that the site silences or blocks, if its admins publish them.

use data_encoding::HEXLOWER;
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use gaggle_base::topology::Readers;
use gaggle_client::v2::federation_model::{DomainRule, Severity};
use gaggle_web::error::ApiResult;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER};
use gaggle_web::server::caller::Visitor;

/// The setting of the site that publishes them. It is `true` or unset.
pub(crate) const SETTING: &str = "publish_blocks";

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/instance/domain_blocks", NO_USER, list)
}

/// A site that anonymous clients may not read publishes nothing.
async fn list(Visitor { gateway, .. }: Visitor) -> ApiResult {
    let is_published = gateway.topology.readers == Readers::Everybody && gateway.info().await.get(SETTING).is_some();
    let loaded = gateway.federation.as_ref().filter(|_| is_published).and_then(|federation| federation.loaded());
    json(&Vec::from_iter(loaded.iter().flat_map(|loaded| loaded.domain_rules()).filter_map(entity)))
}

/// The `DomainBlock` entity.
fn entity(rule: &DomainRule) -> Option<Value> {
    let names = [(Severity::Silence, "silence"), (Severity::Suspend, "suspend")];
    let (_, severity) = names.into_iter().find(|(severity, _)| *severity == rule.severity)?;
    Some(json!({
        "domain": rule.published_domain(),
        "digest": HEXLOWER.encode(digest(&SHA256, rule.domain.as_bytes()).as_ref()),
        "severity": severity,
        "comment": Some(&rule.public_comment).filter(|comment| !comment.is_empty()),
    }))
}

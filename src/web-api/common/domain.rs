//! The site's own domain. A site that federates has pinned one, and any other follows the request.

use gaggle_federation::authority;
use gaggle_web::server::state::Gateway;

/// The domain in the handles of local accounts. `base` is the base URL of the request.
pub(crate) fn own(gateway: &Gateway, base: &str) -> String {
    pinned(gateway).unwrap_or_else(|| base.split_once("://").map_or(base, |(_, host)| host).to_owned())
}

/// Whether a domain in lowercase is one of the site's names.
pub(crate) fn is_own(gateway: &Gateway, domain: &str) -> bool {
    gateway.base_of_host(domain).is_some() || pinned(gateway).is_some_and(|pinned| pinned == domain)
}

fn pinned(gateway: &Gateway) -> Option<String> {
    Some(authority(&gateway.federation.as_ref()?.loaded()?.identity.url).to_owned())
}

//! The site's own domain. A site that federates has pinned one, and any other follows the request.

use gaggle_web::server::state::Gateway;

/// The domain in the handles of local accounts. `base` is the base URL of the request.
pub(crate) fn own(gateway: &Gateway, base: &str) -> String {
    let pinned = gateway.federation.as_ref().and_then(|federation| federation.loaded());
    let requested = || base.split_once("://").map_or(base, |(_, host)| host).to_owned();
    pinned.map_or_else(requested, |loaded| loaded.identity.domain.clone())
}

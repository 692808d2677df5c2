//! Applies the rules for domains to the inboxes that an activity is meant for.

use std::collections::BTreeMap;

use url::Url;

use super::site::Site;
use crate::error::ApiResult;
use gaggle_client::v2::delivery_model::Recipient;
use gaggle_client::v2::federation_model::{Outgoing, Page, ServerId, Severity};
use gaggle_client::v2::reads;
use gaggle_federation::authority;

/// A server that an activity is meant for.
pub(super) struct Destination {
    /// Any of its inboxes.
    pub(super) url: Url,
    /// The inboxes that get the activity, unless the server [is blocked](is_blocked).
    pub(super) inboxes: Vec<Url>,
    /// Whether a recipient there is still suspended by a block. The suspension ends shortly after the rule.
    pub(super) has_suspended: bool,
}

/// Whether the site blocks the server of a URL.
pub(super) fn is_blocked(site: &Site, url: &Url) -> bool {
    site.federation.severity(&site.rules, authority(url)) == Severity::Suspend
}

/// Whether a rule covers an account. Its URI and its handle may have other domains than its inbox.
fn is_account_blocked(site: &Site, (uri, handle): &(String, String)) -> bool {
    let of_handle = handle.split_once('@').and_then(|(_, domain)| site.rules.of(domain));
    of_handle.is_some_and(|rule| rule.severity == Severity::Suspend)
        || uri.parse().is_ok_and(|uri| is_blocked(site, &uri))
}

/// The servers that get an activity, now or when their block ends.
pub(super) async fn of(site: &Site, outgoing: &Outgoing) -> ApiResult<BTreeMap<ServerId, Destination>> {
    let mut all = BTreeMap::new();
    let mut after = None;
    loop {
        let Page { items, next } =
            site.client.read(reads::federation::recipients(Box::new(outgoing.clone()), after)).await?;
        for Recipient { inbox, blocked } in items {
            let Ok(url) = inbox.parse::<Url>() else { continue };
            // An account that is blocked apart from its server must not hold up the others there.
            let is_open =
                site.check(&url).is_ok() && !blocked.as_ref().is_some_and(|one| is_account_blocked(site, one));
            if !is_open && !is_blocked(site, &url) {
                continue;
            }
            let new = || Destination { url: url.clone(), inboxes: Vec::new(), has_suspended: false };
            let server = all.entry(ServerId::of(&url.origin().ascii_serialization())).or_insert_with(new);
            server.has_suspended |= blocked.is_some();
            if blocked.is_none() && !server.inboxes.contains(&url) {
                server.inboxes.push(url);
            }
        }
        after = next;
        if after.is_none() {
            return Ok(all);
        }
    }
}

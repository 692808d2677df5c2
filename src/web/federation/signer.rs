//! Finds the remote account that has signed a request.

use axum::http::StatusCode;
use axum::http::request::Parts;
use url::Url;

use super::accounts::{self, Remote};
use super::fetch::Fetcher;
use super::site::{Site, is_transient};
use crate::error::{ApiError, ApiResult};
use crate::server::federation::Work;
use crate::server::former_requests::SentUri;
use crate::server::quotas::rate_limits::{Principal, address};
use gaggle_federation::signature::{Request, Signature};
use gaggle_federation::{Document, authority};

fn unauthorized(reason: impl std::fmt::Display) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, format!("The request is not validly signed: {reason}"))
}

/// [`parse_any`] for a server that the site federates with.
pub(super) fn parse(site: &Site, parts: &Parts, body: &[u8]) -> ApiResult<Signature> {
    let signature = parse_any(site, parts, body)?;
    site.check(signature.key_id()).map(|()| signature)
}

/// Checks all that needs no key: the date, the digest, and what the signature covers.
pub(super) fn parse_any(site: &Site, parts: &Parts, body: &[u8]) -> ApiResult<Signature> {
    let headers = parts.headers.iter().filter_map(|(name, value)| Some((name.as_str(), value.to_str().ok()?)));
    let target = parts.extensions.get::<SentUri>().map_or(&parts.uri, |SentUri(sent)| sent);
    let request = Request {
        method: parts.method.as_str(),
        scheme: site.identity.url.scheme(),
        authority: authority(&site.identity.url),
        path_and_query: target.path_and_query().map_or("/", |target| target.as_str()),
        headers: &headers.collect::<Vec<_>>(),
        body,
        now_seconds: site.now().0 / 1_000_000,
    };
    Signature::parse(&request).map_err(unauthorized)
}

fn has_signed(account: &Remote, signature: &Signature) -> bool {
    // Some servers name the actor instead of its key.
    let names = |id: &str| [id, &account.actor.uri].contains(&signature.key_id().as_str());
    account.actor.keys.iter().any(|(id, pem)| names(id) && signature.verify(pem))
}

/// The stored account whose key verifies a signature. `likely` is tried first.
pub(super) async fn among_stored(
    site: &Site,
    signature: &Signature,
    likely: Option<&Url>,
) -> ApiResult<Option<Remote>> {
    let key = signature.key_id().as_str();
    let owners = [key.split('#').next(), key.rsplit_once('/').map(|(owner, _)| owner)];
    for uri in likely.map(Url::as_str).into_iter().chain(owners.into_iter().flatten()) {
        if let Some(account) = accounts::stored(site, uri).await?.filter(|account| has_signed(account, signature)) {
            return Ok(Some(account));
        }
    }
    Ok(None)
}

/// Fetches a key that is new or has changed, and returns its owner if it verifies the signature.
pub(super) async fn fetch(fetcher: &mut Fetcher<'_>, parts: &Parts, signature: &Signature) -> ApiResult<Remote> {
    let site = fetcher.site;
    let key = signature.key_id();
    // The sender is not authenticated yet.
    let addr = address(&parts.extensions, &parts.headers, &site.gateway.topology.web);
    let _in_flight = site.gateway.rate_limits.begin(Principal::Address(addr))?;
    let limited = site.federation.take(Work::KeyFetch, &format!("{addr} {key}"));
    limited.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))?;
    let permanent = |error: ApiError| if is_transient(&error) { error } else { unauthorized(error.message()) };
    let mut actor = fetcher.document(key).await.map_err(permanent)?;
    if let Document::Key(key) = &actor {
        actor = fetcher.document(&key.owner).await.map_err(permanent)?;
    }
    let Document::Actor(actor) = actor else { return Err(unauthorized("its key has no owner")) };
    // Nothing is stored for a request that fails.
    if !actor.keys.iter().any(|own| [&own.id, &actor.id].contains(&key) && signature.verify(&own.pem)) {
        return Err(unauthorized("the signature does not match the key"));
    }
    accounts::store(fetcher, &actor, accounts::Source::Confirmation).await
}

//! ACME renewal information (ARI, RFC 9773): when the CA wants a certificate replaced, for example before it revokes it.

use instant_acme::CertificateIdentifier;
use serde_json::Value;
use url::Url;
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::AuthorityKeyIdentifier;

use crate::outbound::Outbound;

/// The seconds until the CA is asked again: by default, and the bounds of what it may ask for.
const PAUSE: u64 = 6 * 3_600;
const PAUSE_MIN: u64 = 60;
const PAUSE_MAX: u64 = 24 * 3_600;
const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// How the CA names a certificate, which is given as DER.
pub(super) fn identifier(der: &[u8]) -> Option<CertificateIdentifier<'static>> {
    let certificate = Certificate::from_der(der).ok()?.tbs_certificate;
    let issuer = certificate.get::<AuthorityKeyIdentifier>().ok()??.1.key_identifier?;
    Some(CertificateIdentifier::new(issuer.as_bytes().into(), certificate.serial_number.as_bytes().into()))
}

/// What the CA has said about one certificate. Times are in seconds since 1970.
#[derive(Debug, Default)]
pub(super) struct RenewalInfo {
    id: Option<String>,
    /// When to renew, if the CA has suggested a window.
    pub(super) renew_at: Option<u64>,
    ask_at: u64,
}

impl RenewalInfo {
    /// Forgets what was said about another certificate than this one. Returns whether the CA must be asked now.
    pub(super) fn follow(&mut self, certificate: &[u8], now: u64) -> bool {
        let id = identifier(certificate).map(|id| id.to_string());
        if id != self.id {
            *self = Self { id, ..Self::default() };
        }
        self.id.is_some() && (now >= self.ask_at || self.ask_at > now + PAUSE_MAX)
    }

    /// Asks the CA. If it has no valid response, its last suggestion stays.
    pub(super) async fn refresh(&mut self, http: &Outbound, directory: &str, now: u64) {
        let (renew_at, pause) = self.fetch(http, directory, now).await.unzip();
        self.renew_at = renew_at.or(self.renew_at);
        self.ask_at = now + pause.flatten().unwrap_or(PAUSE).clamp(PAUSE_MIN, PAUSE_MAX);
    }

    /// A time in the suggested window, and the pause that the CA asks for.
    async fn fetch(&self, http: &Outbound, directory: &str, now: u64) -> Option<(u64, Option<u64>)> {
        let id = self.id.as_ref()?;
        let (directory, _) = get(http, directory, now).await?;
        let url = format!("{}/{id}", directory["renewalInfo"].as_str()?.trim_end_matches('/'));
        let (info, pause) = get(http, &url, now).await?;
        let time = |key| {
            u64::try_from(info["suggestedWindow"][key].as_str()?.parse::<jiff::Timestamp>().ok()?.as_second()).ok()
        };
        let start = time("start")?;
        let end = time("end")?;
        if let Some(url) = info["explanationURL"].as_str() {
            tracing::info!(url, "the CA explains when the certificate must be renewed");
        }
        // The hash spreads the CA's load as a random choice would, and all gateways compute the same time.
        let draw = u64::from_le_bytes(*blake3::hash(id.as_bytes()).as_bytes().first_chunk()?);
        Some((start + draw.checked_rem(end.checked_sub(start)?)?, pause))
    }
}

/// A JSON document, and the seconds in its `Retry-After`.
async fn get(http: &Outbound, url: &str, now: u64) -> Option<(Value, Option<u64>)> {
    let fetched = http.get(&Url::parse(url).ok()?, "application/json", RESPONSE_BYTES_MAX).await;
    let fetched = fetched.inspect_err(|error| tracing::info!(%error, "cannot read the renewal information")).ok()?;
    let document = serde_json::from_slice(&fetched.body).ok().filter(|_| fetched.status.is_success())?;
    Some((document, fetched.retry_after(now)))
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use axum::{Router, routing};
    use rcgen::{CertificateParams, KeyIdMethod, KeyPair};
    use serde_json::json;
    use tokio::task::JoinSet;

    use super::*;

    fn certificate(serial: u64) -> Vec<u8> {
        let mut params = CertificateParams::default();
        params.serial_number = Some(serial.into());
        params.use_authority_key_identifier_extension = true;
        params.key_identifier_method = KeyIdMethod::PreSpecified(vec![1, 2, 3]);
        params.self_signed(&KeyPair::generate().unwrap()).unwrap().der().to_vec()
    }

    #[tokio::test]
    async fn the_window_holds_for_its_certificate_until_the_ca_names_another() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        let respond = |body: Value| routing::get(move || ready(([("retry-after", "600")], body.to_string())));
        let window = json!({"suggestedWindow": {"start": "1970-01-02T00:00:00Z", "end": "1970-01-02T01:00:00Z"}});
        let routes = Router::new().route("/dir", respond(json!({"renewalInfo": format!("{base}/ari/")})));
        let mut server = JoinSet::new();
        // A serial number whose first bit is set keeps its leading zero.
        server.spawn(axum::serve(listener, routes.route("/ari/AQID.AIdlQyE", respond(window))).into_future());

        let mut info = RenewalInfo::default();
        let http = Outbound::unguarded();
        let current = certificate(0x8765_4321);
        assert!(info.follow(&current, 0));
        info.refresh(&http, &format!("{base}/dir"), 0).await;
        assert_eq!([599, 600].map(|now| info.follow(&current, now)), [false, true]);
        info.refresh(&http, &format!("{base}/missing"), 600).await;
        assert!((86_400..90_000).contains(&info.renew_at.unwrap()) && !info.follow(&current, 601));
        assert!(info.follow(&certificate(1), 601) && info.renew_at.is_none());
    }
}

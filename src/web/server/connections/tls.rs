//! The TLS certificate that the gateway presents.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use axum_server::tls_rustls::RustlsConfig;
use rustls::ServerConfig;
use rustls::pki_types::UnixTime;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;

use gaggle_base::topology::Web;
use gaggle_client::Alarm;
use gaggle_node::certificate::KeyedChain;

/// The time in seconds since 1970.
pub(crate) fn unix_now() -> u64 {
    UnixTime::now().as_secs()
}

/// The certificate that a gateway presents. While there is none, handshakes fail.
#[derive(Debug)]
pub(crate) struct CurrentCertificate {
    /// The name that clients verify; `None` if it is unknown, as behind a proxy.
    name: Option<String>,
    // A plain mutex, because handshakes read it synchronously.
    state: Mutex<CertificateState>,
}

#[derive(Debug)]
struct CertificateState {
    chain: Option<KeyedChain>,
    /// What an operator should do if the chain is missing or defective.
    next_step: String,
}

impl CurrentCertificate {
    pub(crate) fn new(web: &Web, chain: Option<KeyedChain>, next_step: String) -> Arc<Self> {
        let name = web.host().filter(|_| !web.behind_proxy).map(str::to_owned);
        Arc::new(Self { name, state: Mutex::new(CertificateState { chain, next_step }) })
    }

    fn state(&self) -> MutexGuard<'_, CertificateState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn get(&self) -> Option<KeyedChain> {
        self.state().chain.clone()
    }

    /// Presents this chain in all later handshakes.
    pub(crate) fn set(&self, chain: KeyedChain) {
        self.state().chain = Some(chain);
    }

    /// Replaces the advice that [`Self::problem`] gives.
    pub(crate) fn set_next_step(&self, next_step: String) {
        self.state().next_step = next_step;
    }

    /// Why clients cannot connect at the time `now`.
    pub(crate) fn problem(&self, now: u64) -> Option<Alarm> {
        let state = self.state();
        let (code, problem) = match &state.chain {
            Some(chain) => chain.defect(self.name.as_deref(), now)?,
            None => ("no_certificate", "it has no certificate yet".to_owned()),
        };
        Some(Alarm::new(code, problem, &state.next_step))
    }

    /// A TLS configuration that always presents the current chain.
    pub(crate) fn config(self: Arc<Self>) -> RustlsConfig {
        let mut config = ServerConfig::builder().with_no_client_auth().with_cert_resolver(self);
        // With HTTP/2, browsers keep retrying on a dead connection for 20 seconds.
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        RustlsConfig::from_config(Arc::new(config))
    }
}

impl ResolvesServerCert for CurrentCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.get().map(|chain| chain.key)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};
    use rustls::pki_types::PrivateKeyDer;

    use super::*;

    const DAY: u64 = 24 * 3_600;

    #[test]
    fn a_certificate_must_be_current_and_for_the_name_in_the_url() {
        let key = KeyPair::generate().unwrap();
        let mut params = CertificateParams::new(["a.example".into()]).unwrap();
        params.not_before = date_time_ymd(1970, 1, 2);
        params.not_after = date_time_ymd(1970, 1, 4);
        let chain = vec![params.self_signed(&key).unwrap().der().clone()];
        let chain = KeyedChain::new(chain, PrivateKeyDer::Pkcs8(key.serialize_der().into())).unwrap();
        let code = |web: &Web, chain: Option<&KeyedChain>, now| {
            let problem = CurrentCertificate::new(web, chain.cloned(), "renew".into()).problem(now);
            problem.map(|problem| problem.code).unwrap_or_default()
        };
        let at = |url: &str| Web { url: Some(url.into()), ..Web::default() };
        let own = at("https://a.example:8443");
        let other = at("https://b.example");
        assert_eq!(code(&own, None, 2 * DAY), "no_certificate");
        assert_eq!(
            [0, DAY - 1, 3 * DAY, 3 * DAY + 1].map(|now| code(&own, Some(&chain), now)),
            ["certificate_too_new", "", "", "certificate_expired"]
        );
        assert_eq!(code(&other, Some(&chain), 2 * DAY), "certificate_name");
        assert_eq!(code(&Web { behind_proxy: true, ..other }, Some(&chain), 2 * DAY), "");
    }
}

//! The root certificates that this machine trusts. They change while a process runs, as with an update of `ca-certificates`.

use std::sync::{Arc, Mutex, PoisonError};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

/// The seconds after which the roots are read again: if a certificate has none of them, and in any case.
const AGE_AFTER_FAILURE: u64 = 20;
const AGE_MAX: u64 = 86_400;

/// The roots, and when they were read, in seconds since 1970.
static LOADED: Mutex<Option<(u64, Arc<RootCertStore>)>> = Mutex::new(None);

/// Reads the roots.
pub(super) fn read() -> RootCertStore {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    roots
}

/// The roots as they were at most so many seconds ago.
fn recent(now: UnixTime, age_max: u64) -> Arc<RootCertStore> {
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    loaded.take_if(|(at, _)| now.as_secs().abs_diff(*at) >= age_max);
    Arc::clone(&loaded.get_or_insert_with(|| (now.as_secs(), Arc::new(read()))).1)
}

/// Verifies a server as rustls does, against the machine's present roots.
#[derive(Debug)]
pub(super) struct MachineRoots(pub(super) WebPkiSupportedAlgorithms);

impl ServerCertVerifier for MachineRoots {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let own = ParsedCertificate::try_from(own)?;
        let verify = |age_max| {
            verify_server_cert_signed_by_trust_anchor(&own, &recent(now, age_max), intermediates, now, self.0.all)
        };
        verify(AGE_MAX).or_else(|_| verify(AGE_AFTER_FAILURE))?;
        verify_server_name(&own, name)?;
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}

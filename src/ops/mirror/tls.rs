//! TLS to a database, configured by libpq's `ssl` parameters and the files in `~/.postgresql`.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{
    CertificateDer, CertificateRevocationListDer, PrivateKeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme};
use x509_cert::Certificate;
use x509_cert::crl::CertificateList;
use x509_cert::der::Decode;

use super::chain::{self, Trust};
use super::parameters::{Parameters, unusable};
use crate::error::Error;
use gaggle_base::convert::text::read_pem;

/// The values of `sslmode`, in the order of their strictness.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Disable,
    /// TLS only if the server rejects plain text.
    Allow,
    /// Plain text only if TLS fails.
    Prefer,
    Require,
    /// The certificate must lead to a root.
    VerifyCa,
    /// It must also name the host.
    VerifyFull,
}

impl Mode {
    /// The mode that the parameters state, if they do.
    pub(super) fn of(parameters: &Parameters) -> Result<Option<Self>, Error> {
        let modes = [
            ("disable", Self::Disable),
            ("allow", Self::Allow),
            ("prefer", Self::Prefer),
            ("require", Self::Require),
            ("verify-ca", Self::VerifyCa),
            ("verify-full", Self::VerifyFull),
        ];
        let older = parameters.keyword("requiressl", &[("0", None), ("1", Some(Self::Require))])?.flatten();
        let mode = parameters.keyword("sslmode", &modes)?.or(older);
        if uses_system_roots(parameters) && mode.is_some_and(|mode| mode != Self::VerifyFull) {
            return Err(Error::invalid("sslrootcert=system needs sslmode=verify-full"));
        }
        Ok(mode)
    }
}

fn uses_system_roots(parameters: &Parameters) -> bool {
    parameters.text("sslrootcert").is_some_and(|value| value == "system")
}

/// Whether there is a file of roots. With one, libpq verifies the chain in every mode.
pub(super) fn has_roots(parameters: &Parameters) -> bool {
    parameters.file("sslrootcert", ROOTS).is_some_and(|file| file.exists())
}

/// The default of `sslrootcert`, in the home folder.
const ROOTS: &str = ".postgresql/root.crt";

/// Why a server's certificate was rejected, in the cases for which rustls gets only a message.
#[derive(Debug, Clone, Copy)]
pub(super) enum Rejection {
    Untrusted,
    WrongName,
}

/// The configuration for one connection, which may set `rejection`. Its files are read each time, because certificates are
/// renewed.
pub(super) fn config(
    parameters: &Parameters,
    mode: Mode,
    rejection: Arc<OnceLock<Rejection>>,
) -> Result<ClientConfig, Error> {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = Verifier::new(parameters, mode, provider.signature_verification_algorithms, rejection)?;
    let minors = [("tlsv1", 0), ("tlsv1.1", 1), ("tlsv1.2", 2), ("tlsv1.3", 3)];
    let min = parameters.keyword("ssl_min_protocol_version", &minors)?.unwrap_or(2);
    let max = parameters.keyword("ssl_max_protocol_version", &minors)?.unwrap_or(3);
    let versions = [(2, &rustls::version::TLS12), (3, &rustls::version::TLS13)].into_iter();
    let versions: Vec<_> =
        versions.filter_map(|(minor, version)| (min..=max).contains(&minor).then_some(version)).collect();
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
        .with_protocol_versions(&versions)
        .map_err(|_| Error::invalid("the database connection needs TLS 1.2 or 1.3"))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier));
    let mut config = match client_certificate(parameters, &provider)? {
        Some(certificate) => builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(certificate))),
        None => builder.with_no_client_auth(),
    };
    config.enable_sni = parameters.keyword("sslsni", &[("0", false), ("1", true)])?.unwrap_or(true);
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    Ok(config)
}

/// All objects of one kind in a PEM file, which must have at least one.
fn read_all<T: PemObject>(file: &Path, kind: &str) -> Result<Vec<T>, Error> {
    let pem = read_pem(file).map_err(|error| unusable(file, error))?;
    let all: Vec<T> = T::pem_slice_iter(&pem).collect::<Result<_, _>>().map_err(|error| unusable(file, error))?;
    if all.is_empty() { Err(unusable(file, format!("it holds no {kind} in PEM format"))) } else { Ok(all) }
}

fn client_certificate(parameters: &Parameters, provider: &CryptoProvider) -> Result<Option<CertifiedKey>, Error> {
    let is_allowed = parameters.keyword("sslcertmode", &[("disable", false), ("allow", true)])?.unwrap_or(true);
    let file = parameters.file("sslcert", ".postgresql/postgresql.crt").filter(|file| is_allowed && file.exists());
    let Some(file) = file else { return Ok(None) };
    let key_file = parameters.file("sslkey", ".postgresql/postgresql.key").unwrap_or_default();
    let metadata = key_file.metadata().map_err(|error| unusable(&key_file, error))?;
    // A key that root owns may be readable by a group, so that a service can use it.
    if metadata.mode() & if metadata.uid() == 0 { 0o037 } else { 0o077 } != 0 {
        return Err(unusable(&key_file, "other users can access it; run chmod 600 on it"));
    }
    let key = read_all::<PrivateKeyDer<'static>>(&key_file, "unencrypted private key")?.swap_remove(0);
    let key = provider.key_provider.load_private_key(key).map_err(|error| unusable(&key_file, error))?;
    // `CertifiedKey::from_der` would reject an X.509 v1 certificate.
    Ok(Some(CertifiedKey::new(read_all(&file, "certificate")?, key)))
}

/// The roots that a mode verifies against; `None` if it does not verify.
fn roots(parameters: &Parameters, mode: Mode) -> Result<Option<Vec<CertificateDer<'static>>>, Error> {
    let file = parameters.file("sslrootcert", ROOTS).unwrap_or_default();
    let is_named = parameters.bytes("sslrootcert").is_some();
    let is_stated = parameters.bytes("sslmode").is_some();
    // Public CAs issue certificates to everybody, so they prove something only together with the host name.
    if uses_system_roots(parameters) || (mode == Mode::VerifyFull && !is_named && !(is_stated && file.exists())) {
        let mut roots = rustls_native_certs::load_native_certs().certs;
        if !is_named && file.exists() {
            roots.extend(read_all::<CertificateDer<'static>>(&file, "certificate")?);
        }
        return Ok(Some(roots));
    }
    let read =
        || read_all(&file, "certificate").map_err(|error| error.hint("name the issuer's file with sslrootcert="));
    (mode >= Mode::VerifyCa || file.exists()).then(read).transpose()
}

/// Verifies a server's certificate as far as the mode asks for. The server must always prove the certificate's key.
#[derive(Debug)]
struct Verifier {
    /// The roots for webpki and for [`chain`]. `None` accepts every certificate.
    roots: Option<(RootCertStore, Vec<Certificate>)>,
    revoked: Vec<CertificateList>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
    rejection: Arc<OnceLock<Rejection>>,
}

impl Verifier {
    fn new(
        parameters: &Parameters,
        mode: Mode,
        algorithms: WebPkiSupportedAlgorithms,
        rejection: Arc<OnceLock<Rejection>>,
    ) -> Result<Self, Error> {
        let roots = roots(parameters, mode)?.map(|roots| {
            let mut store = RootCertStore::empty();
            let parsed = parse_all(&roots);
            store.add_parsable_certificates(roots);
            (store, parsed)
        });
        let mut revoked = Vec::new();
        if let Some(file) = parameters.file("sslcrl", ".postgresql/root.crl").filter(|file| file.exists()) {
            for list in read_all::<CertificateRevocationListDer<'static>>(&file, "revocation list")? {
                revoked
                    .push(CertificateList::from_der(&list).map_err(|_| unusable(&file, "it is not an X.509 v2 CRL"))?);
            }
        }
        Ok(Self { roots, revoked, checks_name: mode == Mode::VerifyFull, algorithms, rejection })
    }

    fn reject(&self, rejection: Rejection, message: String) -> rustls::Error {
        self.rejection.get_or_init(|| rejection);
        rustls::Error::General(message)
    }

    fn is_revoked(&self, certificate: &CertificateDer<'_>) -> bool {
        let Ok(Certificate { tbs_certificate: tbs, .. }) = Certificate::from_der(certificate) else {
            return !self.revoked.is_empty();
        };
        let lists = self.revoked.iter().map(|list| &list.tbs_cert_list).filter(|list| list.issuer == tbs.issuer);
        lists
            .flat_map(|list| list.revoked_certificates.iter().flatten())
            .any(|entry| entry.serial_number == tbs.serial_number)
    }
}

fn parse_all(certificates: &[CertificateDer<'_>]) -> Vec<Certificate> {
    certificates.iter().filter_map(|certificate| Certificate::from_der(certificate).ok()).collect()
}

fn public_key(certificate: &CertificateDer<'_>) -> Result<SubjectPublicKeyInfoDer<'static>, rustls::Error> {
    ParsedCertificate::try_from(certificate)
        .map(|parsed| parsed.subject_public_key_info())
        .or_else(|error| Certificate::from_der(certificate).ok().as_ref().and_then(chain::public_key).ok_or(error))
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        server: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some((store, roots)) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        if self.is_revoked(server) || intermediates.iter().any(|certificate| self.is_revoked(certificate)) {
            return Err(CertificateError::Revoked.into());
        }
        let algorithms = self.algorithms.all;
        let by_web_rules = ParsedCertificate::try_from(server).and_then(|parsed| {
            verify_server_cert_signed_by_trust_anchor(&parsed, store, intermediates, now, algorithms)?;
            if self.checks_name { verify_server_name(&parsed, name) } else { Ok(()) }
        });
        let Err(error) = by_web_rules else { return Ok(ServerCertVerified::assertion()) };
        let Ok(server) = Certificate::from_der(server) else { return Err(error) };
        if !(Trust { roots, algorithms, now }).accepts(&server, &parse_all(intermediates)) {
            // webpki's objection to the form of a certificate would mislead.
            let is_about_form = matches!(error, rustls::Error::InvalidCertificate(CertificateError::Other(_)));
            let reason = "the server's certificate has expired, or no trusted root has issued it";
            return Err(if is_about_form { self.reject(Rejection::Untrusted, reason.into()) } else { error });
        }
        if self.checks_name && !chain::is_for(&server, &name.to_str()) {
            return Err(
                self.reject(Rejection::WrongName, format!("the server's certificate is not for {}", name.to_str()))
            );
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let algorithms = schemes.flat_map(|(_, algorithms)| algorithms.iter().copied());
        match chain::is_signature(&public_key(certificate)?, algorithms, message, signed.signature()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature_with_raw_key(message, &public_key(certificate)?, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

//! The gateway's TLS certificate: loading it, reloading it when its file changes, and warning before it expires.

use std::error::Error;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use axum_server::tls_rustls::RustlsConfig;
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use webpki::{EndEntityCert, KeyUsage};

use crate::topology::Web;

/// The pause between checks for a changed file.
const RENEW_PAUSE: Duration = Duration::from_secs(10);
/// Seconds per day.
const DAY: u64 = 24 * 3_600;
/// A certificate counts as overdue for renewal this many days before it expires.
const LAST_DAYS: u64 = 10;

/// The paths of a TLS certificate and its private key.
#[derive(Debug, Clone)]
pub struct Certificate {
    cert: PathBuf,
    key: PathBuf,
}

impl Certificate {
    /// The certificate that a topology configures, if any. Its paths are relative to `base`.
    pub fn of(web: &Web, base: &Path) -> Option<Self> {
        web.tls.as_ref().map(|(cert, key)| Self { cert: base.join(cert), key: base.join(key) })
    }

    pub(crate) fn load(&self) -> io::Result<Arc<ServerConfig>> {
        let load = || -> Result<ServerConfig, Box<dyn Error>> {
            let chain = CertificateDer::pem_file_iter(&self.cert)?.collect::<Result<_, _>>()?;
            let key = PrivateKeyDer::from_pem_file(&self.key)?;
            Ok(ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key)?)
        };
        let (cert, key) = (self.cert.display(), self.key.display());
        let unusable =
            |error| io::Error::other(format!("cannot use the certificate {cert} with the key {key}: {error}"));
        let mut config = load().map_err(unusable)?;
        // With HTTP/2, browsers keep retrying on a dead connection for 20 seconds.
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(Arc::new(config))
    }

    /// Reloads the certificate whenever its file changes.
    pub(crate) async fn reload_on_change(self, config: RustlsConfig) {
        let changed = || std::fs::metadata(&self.cert).and_then(|file| file.modified()).ok();
        let mut last = changed();
        loop {
            tokio::time::sleep(RENEW_PAUSE).await;
            let now = changed();
            if now != last {
                match self.load() {
                    Ok(new) => {
                        config.reload_from_config(new);
                        last = now;
                    }
                    // The matching key may not have been written yet.
                    Err(error) => tracing::warn!(%error, "cannot load the new certificate; keeping the old one"),
                }
            }
        }
    }

    /// Describes why browsers cannot connect, or soon will not, to gateways run by the Unix user with this id. `now` is in
    /// seconds since 1970.
    pub fn trouble(&self, user: u32, now: u64) -> Option<String> {
        // The caller may be root, so the mode is checked instead of opening the file. Group access is assumed to work.
        let is_closed = |path: &Path| {
            let needed = if path.is_dir() { 0o011 } else { 0o044 };
            path.metadata().is_ok_and(|found| ![0, found.uid()].contains(&user) && found.mode() & needed == 0)
        };
        let files = [&self.cert, &self.key].map(|file| file.canonicalize().unwrap_or_else(|_| file.clone()));
        if let Some(file) = files.iter().flat_map(|file| file.ancestors()).find(|path| is_closed(path)) {
            return Some(format!("the processes cannot read {}", file.display()));
        }
        if let Err(error) = self.load() {
            return Some(error.to_string());
        }
        let (from, until) = validity(&CertificateDer::from_pem_file(&self.cert).ok()?)?;
        // Short-lived certificates are valid for only six days.
        let last = (LAST_DAYS * DAY).min(until.saturating_sub(from) / 8);
        let state = match until.checked_sub(now) {
            None => "has expired".to_owned(),
            Some(left) if left >= last => return None,
            Some(left) if left < DAY => "expires within a day".to_owned(),
            Some(left) => format!("expires within {} days", left / DAY + 1),
        };
        Some(format!("the certificate {} {state}", self.cert.display()))
    }
}

/// The start and end of a certificate's validity. webpki exposes them only in its errors.
fn validity(cert: &CertificateDer<'_>) -> Option<(u64, u64)> {
    let cert = EndEntityCert::try_from(cert).ok()?;
    let error_at = |seconds| {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        cert.verify_for_usage(&[], &[], &[], time, KeyUsage::server_auth(), None, None).err()
    };
    let webpki::Error::CertNotValidYet { not_before, .. } = error_at(0)? else { return None };
    let webpki::Error::CertExpired { not_after, .. } = error_at(u64::MAX)? else { return None };
    Some((not_before.as_secs(), not_after.as_secs()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use data_encoding::BASE64;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn problems_are_reported_before_browsers_see_them() {
        let folder = tempfile::tempdir().unwrap();
        let files = Certificate { cert: folder.path().join("c.pem"), key: folder.path().join("c.key") };
        let pem = |kind, der: &[u8]| format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", BASE64.encode(der));
        let renew = |last_day| {
            let (key, mut params) = (KeyPair::generate().unwrap(), CertificateParams::default());
            (params.not_before, params.not_after) = (date_time_ymd(1970, 1, 2), date_time_ymd(1970, 1, 1));
            params.not_after += Duration::from_secs(last_day * DAY);
            std::fs::write(&files.cert, pem("CERTIFICATE", params.self_signed(&key).unwrap().der())).unwrap();
            pem("PRIVATE KEY", &key.serialize_der())
        };
        let on = |day| files.trouble(0, day * DAY + 1).map(|text| text.split_once("c.pem ").unwrap().1.to_owned());
        std::fs::write(&files.key, renew(91)).unwrap();
        assert_eq!(on(80), None);
        assert_eq!(
            [85, 90, 91].map(|day| on(day).unwrap()),
            ["expires within 6 days", "expires within a day", "has expired"]
        );
        let key = renew(7);
        assert!(on(2).unwrap().starts_with("with the key"), "half a renewal");
        std::fs::write(&files.key, key).unwrap();
        assert_eq!(on(5), None, "one of six days is renewed later");
        std::fs::set_permissions(&files.key, PermissionsExt::from_mode(0o600)).unwrap();
        let owner = files.key.metadata().unwrap().uid();
        assert_eq!(files.trouble(owner, 5 * DAY), None);
        assert!(files.trouble(owner + 1, 5 * DAY).unwrap().starts_with("the processes cannot read"));
    }
}

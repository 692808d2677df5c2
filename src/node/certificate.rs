//! A gateway's TLS certificate: its files, and whether clients will accept it. The gateway and the operators' tools share it.

use std::error::Error;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use webpki::{EndEntityCert, KeyUsage};

use gaggle_base::convert::text::read_pem;
use gaggle_base::topology::Web;

/// Seconds per day.
const DAY: u64 = 24 * 3_600;
/// A certificate counts as overdue for renewal this many days before it expires.
const LAST_DAYS: u64 = 10;
/// A new certificate counts as valid this many seconds early, because this machine's clock may be behind the CA's.
const CLOCK_SKEW: u64 = 300;

/// A time in seconds since 1970, for a message.
pub fn shown_time(seconds: u64) -> String {
    let time = i64::try_from(seconds).ok().and_then(|seconds| jiff::Timestamp::from_second(seconds).ok());
    time.map_or_else(|| seconds.to_string(), |time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
}

/// The period in which a certificate is valid, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub from: u64,
    pub until: u64,
}

impl Validity {
    /// For how many seconds before its end operators are warned. Short-lived certificates are valid for only six days.
    pub fn warning_period(self) -> u64 {
        (LAST_DAYS * DAY).min(self.lifetime() / 8)
    }

    /// The length of the period.
    pub fn lifetime(self) -> u64 {
        self.until.saturating_sub(self.from)
    }
}

/// A certificate chain with its matching private key.
#[derive(Debug, Clone)]
pub struct KeyedChain {
    pub key: Arc<CertifiedKey>,
    /// `None` if the dates cannot be parsed.
    pub validity: Option<Validity>,
}

impl KeyedChain {
    /// Fails if the key does not belong to the first certificate.
    pub fn new(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<Self, rustls::Error> {
        let validity = chain.first().and_then(validity);
        let key = CertifiedKey::from_der(chain, key, &rustls::crypto::ring::default_provider())?;
        Ok(Self { key: Arc::new(key), validity })
    }

    /// Whether this is the first certificate of the chain.
    pub fn starts_with(&self, der: &[u8]) -> bool {
        self.key.cert.first().is_some_and(|first| first.as_ref() == der)
    }

    /// Why clients that connect to `name` at the time `now` reject it, as the code and the text of an alarm.
    pub fn defect(&self, name: Option<&str>, now: u64) -> Option<(&'static str, String)> {
        if let Some(name) = name.filter(|name| !self.is_for(name)) {
            return Some(("certificate_name", format!("its certificate is not for {name}")));
        }
        let Validity { from, until } = self.validity?;
        if now > until {
            return Some(("certificate_expired", format!("its certificate expired at {}", shown_time(until))));
        }
        (now + CLOCK_SKEW < from)
            .then(|| ("certificate_too_new", format!("its certificate is not valid before {}", shown_time(from))))
    }

    fn is_for(&self, name: &str) -> bool {
        let cert = self.key.cert.first().and_then(|first| EndEntityCert::try_from(first).ok());
        let name = ServerName::try_from(name.trim_matches(['[', ']'])).ok();
        cert.zip(name).is_some_and(|(cert, name)| cert.verify_is_valid_for_subject_name(&name).is_ok())
    }
}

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

    pub fn load(&self) -> io::Result<KeyedChain> {
        let load = || -> Result<KeyedChain, Box<dyn Error>> {
            let chain = CertificateDer::pem_slice_iter(&read_pem(&self.cert)?).collect::<Result<_, _>>()?;
            Ok(KeyedChain::new(chain, PrivateKeyDer::from_pem_slice(&read_pem(&self.key)?)?)?)
        };
        let cert = self.cert.display();
        let key = self.key.display();
        load()
            .map_err(|error| io::Error::other(format!("cannot use the certificate {cert} with the key {key}: {error}")))
    }

    /// What to do if the files are unusable.
    pub fn next_step(&self) -> String {
        format!("install a valid certificate as {}, and its key, readable by the gateway", self.cert.display())
    }

    /// The files of the certificate and of its key.
    pub fn paths(&self) -> [&Path; 2] {
        [&self.cert, &self.key]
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
        let validity = match self.load() {
            Ok(chain) => chain.validity?,
            Err(error) => return Some(error.to_string()),
        };
        let state = match validity.until.checked_sub(now) {
            None => "has expired".to_owned(),
            Some(left) if left >= validity.warning_period() => return None,
            Some(left) if left < DAY => "expires within a day".to_owned(),
            Some(left) => format!("expires within {} days", left / DAY + 1),
        };
        Some(format!("the certificate {} {state}", self.cert.display()))
    }
}

/// The start and end of a certificate's validity. webpki exposes them only in its errors.
fn validity(cert: &CertificateDer<'_>) -> Option<Validity> {
    let cert = EndEntityCert::try_from(cert).ok()?;
    let error_at = |seconds| {
        let time = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
        cert.verify_for_usage(&[], &[], &[], time, KeyUsage::server_auth(), None, None).err()
    };
    let webpki::Error::CertNotValidYet { not_before, .. } = error_at(0)? else { return None };
    let webpki::Error::CertExpired { not_after, .. } = error_at(u64::MAX)? else { return None };
    Some(Validity { from: not_before.as_secs(), until: not_after.as_secs() })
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
            let key = KeyPair::generate().unwrap();
            let mut params = CertificateParams::default();
            params.not_before = date_time_ymd(1970, 1, 2);
            params.not_after = date_time_ymd(1970, 1, 1);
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

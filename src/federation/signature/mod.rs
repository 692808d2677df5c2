//! HTTP signatures. Gaggle sends draft-cavage signatures, and accepts those and RFC 9421.
//!
//! [`Signature::parse`] checks everything that needs no key, so that a bad request causes no fetch.

mod cavage;
mod der;
pub mod encoding;
mod generate;
mod key;
mod request;
mod rfc9421;
#[cfg(test)]
mod tests;

use data_encoding::BASE64;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimePrinter;
use ring::digest::{SHA256, digest};
use url::{Position, Url};

use crate::origin::{authority, http_url};
pub use key::{KeyError, SigningKey};
pub(crate) use request::parameter;
pub use request::{Request, SignatureError};

/// The headers that sign a request: `Host`, `Date`, `Digest` if it has a body, and `Signature`.
pub fn sign(
    key: &SigningKey,
    key_id: &str,
    method: &str,
    url: &Url,
    body: Option<&[u8]>,
    now_seconds: u64,
) -> Vec<(&'static str, String)> {
    sign_with(key, key_id, method, url, body, now_seconds, None)
}

/// [`sign`], perhaps with a further header that the signature covers.
pub fn sign_with(
    key: &SigningKey,
    key_id: &str,
    method: &str,
    url: &Url,
    body: Option<&[u8]>,
    now_seconds: u64,
    further: Option<(&'static str, String)>,
) -> Vec<(&'static str, String)> {
    let now = i64::try_from(now_seconds).ok().and_then(|now| Timestamp::from_second(now).ok());
    let date = now.and_then(|now| DateTimePrinter::new().timestamp_to_rfc9110_string(&now).ok()).unwrap_or_default();
    let mut headers = vec![("Host", authority(url).to_owned()), ("Date", date)];
    headers.extend(body.map(|body| ("Digest", format!("SHA-256={}", BASE64.encode(digest(&SHA256, body).as_ref())))));
    headers.extend(further);

    let mut names = String::from("(request-target)");
    let mut text =
        format!("{names}: {} {}", method.to_ascii_lowercase(), &url[Position::BeforePath..Position::AfterQuery]);
    for (name, value) in &headers {
        let name = name.to_ascii_lowercase();
        text += &format!("\n{name}: {value}");
        names += &format!(" {name}");
    }
    let signature = BASE64.encode(&key.sign(text.as_bytes()));
    let value = format!(r#"keyId="{key_id}",algorithm="rsa-sha256",headers="{names}",signature="{signature}""#);
    headers.push(("Signature", value));
    headers
}

/// A request's signature that is recent and covers the request, but is not yet verified.
#[derive(Clone, Debug)]
pub struct Signature {
    key_id: Url,
    bytes: Vec<u8>,
    /// What the sender may have signed: the request with its query string, and without.
    texts: Vec<String>,
    covered: Vec<String>,
}

impl Signature {
    /// Reads the signature, and checks its time, the body's digest, and that it covers target, host, time and digest.
    pub fn parse(request: &Request<'_>) -> Result<Self, SignatureError> {
        let claim = match request.header("signature-input") {
            Some(input) => rfc9421::parse(request, &input)?,
            None => cavage::parse(request)?,
        };
        request.check_time(&claim)?;
        request.check_digest(&claim)?;
        let key_id = http_url(&claim.key_id).ok_or(SignatureError::Malformed)?;
        Ok(Self { key_id, bytes: claim.signature, texts: claim.texts, covered: claim.covered })
    }

    /// The id of the key that the sender claims to have used.
    pub fn key_id(&self) -> &Url {
        &self.key_id
    }

    /// Whether it covers the header with this lowercase name.
    pub fn covers(&self, header: &str) -> bool {
        self.covered.iter().any(|name| name == header)
    }

    /// Whether this key made the signature. It may be RSA of 2048 to 8192 bits (SPKI or PKCS #1), or Ed25519.
    pub fn verify(&self, pem: &str) -> bool {
        self.texts.iter().any(|text| key::verify(pem, text.as_bytes(), &self.bytes))
    }
}

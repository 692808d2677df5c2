//! Converts the keys and secrets of a former server.

use data_encoding::{BASE32_NOPAD, BASE64URL_NOPAD};
use serde::Deserialize;
use serde_json::value::RawValue;

use gaggle_client::v2::access::Totp;
use gaggle_client::v2::former::is_bcrypt;
use gaggle_federation::signature::{SigningKey, encoding};
use gaggle_protocol::model::job::{PushPolicy, PushSubscription};

/// An RSA key as Go writes it in JSON. Its numbers have hundreds of digits.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GoKey {
    n: Box<RawValue>,
    e: Box<RawValue>,
    d: Option<Box<RawValue>>,
    primes: Option<[Box<RawValue>; 2]>,
    precomputed: Option<Precomputed>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Precomputed {
    dp: Box<RawValue>,
    dq: Box<RawValue>,
    qinv: Box<RawValue>,
}

/// The big-endian bytes of a decimal number.
fn number(decimal: &RawValue) -> Option<Vec<u8>> {
    let mut bytes = vec![0];
    for digit in decimal.get().chars() {
        let mut carry = digit.to_digit(10)?;
        for byte in bytes.iter_mut().rev() {
            carry += u32::from(*byte) * 10;
            *byte = carry.to_le_bytes()[0];
            carry >>= 8;
        }
        if carry > 0 {
            bytes.insert(0, carry.to_le_bytes()[0]);
        }
    }
    Some(bytes)
}

fn valid(pkcs8: Vec<u8>) -> Option<Vec<u8>> {
    SigningKey::from_pkcs8(&pkcs8).is_ok().then_some(pkcs8)
}

/// A private key in Go's JSON, as PKCS #8.
pub(crate) fn private_of_json(text: &str) -> Option<Vec<u8>> {
    let GoKey { n, e, d, primes, precomputed } = serde_json::from_str(text).ok()?;
    let [p, q] = primes?;
    let Precomputed { dp, dq, qinv } = precomputed?;

    let mut fields = vec![vec![0]];
    for field in [n, e, d?, p, q, dp, dq, qinv] {
        fields.push(number(&field)?);
    }
    valid(encoding::pkcs8(&encoding::integers(&fields)))
}

/// A public key in Go's JSON, as PEM.
pub(crate) fn public_of_json(text: &str) -> Option<String> {
    let GoKey { n, e, .. } = serde_json::from_str(text).ok()?;
    Some(encoding::public_pem(&encoding::integers(&[number(&n)?, number(&e)?])))
}

/// A private key in either PEM format, as PKCS #8.
pub(crate) fn private_of_pem(pem: &str) -> Option<Vec<u8>> {
    let bytes = encoding::pem_content(pem)?;
    valid(encoding::pkcs8(&bytes)).or_else(|| valid(bytes))
}

/// Decodes either alphabet of Base64, with or without padding.
pub(crate) fn base64(text: &str) -> Option<Vec<u8>> {
    let text = text.trim().trim_end_matches('=').replace('+', "-").replace('/', "_");
    BASE64URL_NOPAD.decode(text.as_bytes()).ok()
}

/// A second factor from its secret in Base32, and the hashes of its recovery codes.
pub(crate) fn second_factor(secret: &str, mut codes: Vec<String>) -> Option<Totp> {
    let mut lenient = BASE32_NOPAD.specification();
    lenient.check_trailing_bits = false;
    let secret = secret.trim().trim_end_matches('=').to_ascii_uppercase();
    let secret = lenient.encoding().ok()?.decode(secret.as_bytes()).ok().filter(|secret| !secret.is_empty())?;

    codes.retain(|code| is_bcrypt(code));
    Some(Totp { former_codes: Some(codes), ..Totp::new(secret) })
}

/// A push subscription from its endpoint and its keys in Base64. It wants nothing yet.
pub(crate) fn subscription(endpoint: String, public_key: &str, auth: &str) -> Option<PushSubscription> {
    Some(PushSubscription {
        endpoint,
        public_key: base64(public_key)?,
        auth: base64(auth)?,
        is_standard: true,
        alerts: Vec::new(),
        policy: PushPolicy::All,
        sealed_token: Vec::new(),
        base: String::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decimal_number_of_any_length_becomes_its_bytes() {
        let bytes = |text: &str| number(&RawValue::from_string(text.to_owned()).unwrap());
        assert_eq!(bytes("65537"), Some(vec![1, 0, 1]));
        assert_eq!(bytes(&u128::MAX.to_string()), Some(vec![0xff; 16]));
        assert_eq!(bytes("-1"), None);
    }
}

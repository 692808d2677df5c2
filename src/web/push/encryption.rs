//! Encrypts a push message: as `aes128gcm` (RFC 8291), or as `aesgcm`, its fourth draft, which many apps still need.
//!
//! `tests/clients/web_push.py` decrypts both with an independent library.

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use data_encoding::BASE64URL_NOPAD;
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::error::Unspecified;
use ring::hkdf;
use ring::rand::{SystemRandom, generate};

use super::keys::Keys;
use gaggle_engine::jobs::PushSubscription;

/// The length of an uncompressed P-256 key.
const KEY_BYTES: u8 = 65;
const AUTH_BYTES: usize = 16;
/// The record size. A message is one record.
const RECORD_BYTES: u32 = 4_096;
/// How long a push service keeps a message for a device that is offline, in seconds.
const TTL: u32 = 48 * 3_600;

/// The output length of HKDF.
struct Length(usize);

impl hkdf::KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

fn derive<const N: usize>(salt: &[u8], secret: &[u8], info: &[&[u8]]) -> Result<[u8; N], Unspecified> {
    let mut output = [0; N];
    hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret).expand(info, Length(N))?.fill(&mut output)?;
    Ok(output)
}

/// A new public key of the sender, and the secret that it shares with the subscriber's.
fn agree(subscriber: &[u8]) -> Result<(Vec<u8>, Vec<u8>), Unspecified> {
    let private = EphemeralPrivateKey::generate(&ECDH_P256, &SystemRandom::new())?;
    let public = private.compute_public_key()?.as_ref().to_vec();
    Ok((public, agree_ephemeral(private, &UnparsedPublicKey::new(&ECDH_P256, subscriber), <[u8]>::to_vec)?))
}

/// Whether messages can be encrypted for this key and authentication secret.
pub fn is_valid_subscriber(public_key: &[u8], auth: &[u8]) -> bool {
    auth.len() == AUTH_BYTES && agree(public_key).is_ok()
}

/// The sender's public key, and the encrypted record.
fn encrypt(to: &PushSubscription, salt: &[u8], payload: &[u8]) -> Result<(Vec<u8>, Vec<u8>), Unspecified> {
    let (sender, shared) = agree(&to.public_key)?;
    let (secret, coding, context, mut record) = if to.is_standard {
        let secret = derive::<32>(&to.auth, &shared, &[b"WebPush: info\0", &to.public_key, &sender])?;
        // The delimiter of the last record.
        (secret, "aes128gcm", Vec::new(), [payload, &[2]].concat())
    } else {
        let secret = derive::<32>(&to.auth, &shared, &[b"Content-Encoding: auth\0"])?;
        let context = [&b"P-256\0"[..], &[0, KEY_BYTES], &to.public_key, &[0, KEY_BYTES], &sender].concat();
        // The length of the padding.
        (secret, "aesgcm", context, [&[0, 0][..], payload].concat())
    };
    let key = derive::<16>(salt, &secret, &[b"Content-Encoding: ", coding.as_bytes(), b"\0", &context])?;
    let nonce = Nonce::assume_unique_for_key(derive(salt, &secret, &[b"Content-Encoding: nonce\0", &context])?);
    LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key)?).seal_in_place_append_tag(
        nonce,
        Aad::empty(),
        &mut record,
    )?;
    Ok((sender, record))
}

/// The headers and the body of a message.
///
/// It has no `Topic`. FCM takes one as a collapse key, and keeps only four of those for a phone that is offline.
pub fn message(
    keys: &Keys,
    jwt: &str,
    to: &PushSubscription,
    payload: &[u8],
) -> Result<(HeaderMap, Vec<u8>), Unspecified> {
    let salt: [u8; 16] = generate(&SystemRandom::new())?.expose();
    let (sender, record) = encrypt(to, &salt, payload)?;
    let public = keys.public();
    let public = public.trim_end_matches('=');
    let mut headers = vec![
        ("content-type", "application/octet-stream".to_owned()),
        ("ttl", TTL.to_string()),
        ("urgency", "normal".to_owned()),
    ];
    let body = if to.is_standard {
        headers.extend([
            ("content-encoding", "aes128gcm".to_owned()),
            ("authorization", format!("vapid t={jwt},k={public}")),
        ]);
        [&salt[..], &RECORD_BYTES.to_be_bytes(), &[KEY_BYTES], &sender, &record].concat()
    } else {
        headers.extend([
            ("content-encoding", "aesgcm".to_owned()),
            ("authorization", format!("WebPush {jwt}")),
            ("encryption", format!("salt={}", BASE64URL_NOPAD.encode(&salt))),
            ("crypto-key", format!("dh={};p256ecdsa={public}", BASE64URL_NOPAD.encode(&sender))),
        ]);
        record
    };
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.insert(HeaderName::from_static(name), HeaderValue::try_from(value).map_err(|_| Unspecified)?);
    }
    Ok((map, body))
}

//! The cluster's VAPID key (RFC 8292), which signs messages and seals the access tokens of subscriptions.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::Duration;

use data_encoding::{BASE64URL, BASE64URL_NOPAD};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::error::Unspecified;
use ring::rand::{SystemRandom, generate};
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::json;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_engine::jobs::PushKey;

/// How long a signature is valid, in seconds. Push services allow a day, and clocks differ.
const SIGNATURE_LIFETIME: u64 = 12 * 3_600;
/// The most tokens that are kept for reuse.
const TOKENS_MAX: usize = 256;
/// How long the public key is cached. It changes only if both sides of a partition have created one.
const TTL: Duration = Duration::from_secs(10);
/// How long a request that only shows the public key waits for it.
const WAIT: Duration = Duration::from_secs(2);

/// The keys that derive from the stored one.
pub struct Keys {
    signing: EcdsaKeyPair,
    sealing: LessSafeKey,
}

fn unusable(_: Unspecified) -> ClientError {
    ClientError::Protocol("the cluster has no usable push key".into())
}

impl Keys {
    fn generate() -> Result<PushKey, Unspecified> {
        Ok(PushKey { key: EcdsaKeyPair::generate_pkcs8(&ES256, &SystemRandom::new())?.as_ref().to_vec() })
    }

    /// The stored form of a P-256 key pair that another server has made. The public key is uncompressed.
    pub fn import(private: &[u8; 32], public: &[u8; 65]) -> PushKey {
        // PKCS #8 as far as the private key, and between that and the public one. Both have a fixed length.
        const START: [u8; 36] = [
            0x30, 0x81, 0x87, 0x02, 0x01, 0x00, 0x30, 0x13, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, 0x06,
            0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, 0x04, 0x6d, 0x30, 0x6b, 0x02, 0x01, 0x01, 0x04, 0x20,
        ];
        const MIDDLE: [u8; 5] = [0xa1, 0x44, 0x03, 0x42, 0x00];
        PushKey { key: [&START[..], private, &MIDDLE, public].concat() }
    }

    /// The key of the record that holds the stored one.
    pub fn record_key() -> gaggle_base::id::UserId {
        key_of("vapid")
    }

    pub fn of(stored: &PushKey) -> Result<Self, Unspecified> {
        let sealing = UnboundKey::new(&AES_256_GCM, &blake3::derive_key("gaggle push tokens", &stored.key))?;
        let signing = EcdsaKeyPair::from_pkcs8(&ES256, &stored.key, &SystemRandom::new()).map_err(|_| Unspecified)?;
        Ok(Self { signing, sealing: LessSafeKey::new(sealing) })
    }

    /// Reads the cluster's key, and creates it if there is none. `client` acts as the operators.
    pub async fn load(client: &Client) -> Result<Self, ClientError> {
        let key = Self::record_key();
        let mut stored = client.record::<PushKey>(key).await?;
        if stored.is_none() {
            let value = Value::of(&Self::generate().map_err(unusable)?);
            // Every gateway uses this request id, so the earliest key is the only one.
            let id = "push-key".parse().map_err(|_| unusable(Unspecified))?;
            match client.write(Operation::set(Collection::PushKey, RecordKey::Id(key), value)).id(id).await {
                Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused => {}
                result => drop(result?),
            }
            stored = client.record::<PushKey>(key).await?;
        }
        stored.as_ref().ok_or(Unspecified).and_then(Self::of).map_err(unusable)
    }

    /// The public key, as Mastodon's API shows it: in URL-safe Base64, with padding.
    pub fn public(&self) -> String {
        BASE64URL.encode(self.signing.public_key().as_ref())
    }

    /// The JWT that identifies the site at `base` to the push service with this origin. `now` is in seconds since 1970.
    fn sign(&self, origin: &str, base: &str, now: u64) -> Result<String, Unspecified> {
        let claims = json!({"aud": origin, "exp": now + SIGNATURE_LIFETIME, "sub": base});
        let parts = [json!({"typ": "JWT", "alg": "ES256"}), claims];
        let signed = parts.map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
        let signature = self.signing.sign(&SystemRandom::new(), signed.as_bytes())?;
        Ok(format!("{signed}.{}", BASE64URL_NOPAD.encode(signature.as_ref())))
    }

    /// Encrypts an access token.
    pub fn seal(&self, token: &str) -> Result<Vec<u8>, Unspecified> {
        let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new())?.expose();
        let mut sealed = token.as_bytes().to_vec();
        self.sealing.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed)?;
        Ok([&nonce[..], &sealed].concat())
    }

    /// The inverse of [`Self::seal`]; `None` if another key sealed it.
    pub fn unseal(&self, sealed: &[u8]) -> Option<String> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let mut rest = rest.to_vec();
        let token = self.sealing.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut rest).ok()?;
        String::from_utf8(token.to_vec()).ok()
    }
}

/// Signed tokens with their times, by key, service and site. Apple asks senders to sign at most one an hour.
#[derive(Default)]
pub struct VapidTokens(std::sync::Mutex<BTreeMap<[String; 3], (u64, String)>>);

impl VapidTokens {
    /// The token for a push service. It is reused for half its lifetime. `now` is in seconds since 1970.
    pub(crate) fn get(&self, keys: &Keys, origin: &str, base: &str, now: u64) -> Result<String, Unspecified> {
        let mut tokens = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.retain(|_, (signed, _)| signed.abs_diff(now) < SIGNATURE_LIFETIME / 2);
        let key = [keys.public(), origin.to_owned(), base.to_owned()];
        if let Some((_, token)) = tokens.get(&key) {
            return Ok(token.clone());
        }
        let token = keys.sign(origin, base, now)?;
        if tokens.len() < TOKENS_MAX {
            tokens.insert(key, (now, token.clone()));
        }
        Ok(token)
    }
}

/// The public key, and when it was last asked for.
#[derive(Debug, Default)]
pub struct KeyCache(Mutex<(Option<Instant>, String)>);

impl KeyCache {
    /// The public key. It is empty until the cluster could store one: no request should fail over it.
    pub(crate) async fn public(&self, client: &Client) -> String {
        let (asked, known) = &mut *self.0.lock().await;
        if asked.is_none_or(|at| at.elapsed() >= TTL) {
            let loaded = timeout(WAIT, Keys::load(client)).await;
            if let Ok(Ok(keys)) = &loaded {
                *known = keys.public();
            }
            // A rejection is quick, and may end at any moment.
            *asked = (!matches!(loaded, Ok(Err(ClientError::Refused(_))))).then(Instant::now);
        }
        known.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_reused_for_six_hours_at_its_own_service() {
        let keys = Keys::of(&Keys::generate().unwrap()).unwrap();
        let tokens = VapidTokens::default();
        let token = |origin, hour: u64| tokens.get(&keys, origin, "https://site.test", hour * 3_600).unwrap();
        let first = token("a", 0);
        assert_eq!([token("a", 5), token("b", 5), token("a", 6)].map(|later| later == first), [true, false, false]);
    }

    #[test]
    fn only_the_key_that_sealed_a_token_opens_it() {
        let [one, other] = [(); 2].map(|()| Keys::of(&Keys::generate().unwrap()).unwrap());
        let sealed = one.seal("a.secret").unwrap();
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        assert_eq!(one.unseal(&sealed).as_deref(), Some("a.secret"));
        assert_eq!([other.unseal(&sealed), one.unseal(&sealed[..5])], [None, None]);
    }
}

//! Decrypts the columns that Rails has encrypted.

use std::io::Read as _;
use std::num::NonZeroU32;

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::pbkdf2::{self, PBKDF2_HMAC_SHA1, PBKDF2_HMAC_SHA256};

use crate::keys::base64;
use crate::source::row::Row;

const ROUNDS: NonZeroU32 = NonZeroU32::MIN.saturating_add(65_535);
/// The most bytes of a value. The longest ones are private keys.
const VALUE_BYTES_MAX: u64 = 64 << 10;

/// The keys that derive from the server's secrets. Mastodon accepts one from either hash.
#[derive(Default)]
pub(super) struct Secrets(Vec<LessSafeKey>);

impl Secrets {
    pub(super) fn derive(primary_key: &str, salt: &str) -> Self {
        let derive = |hash| {
            let mut key = [0; 32];
            pbkdf2::derive(hash, ROUNDS, salt.as_bytes(), primary_key.as_bytes(), &mut key);
            UnboundKey::new(&AES_256_GCM, &key).ok().map(LessSafeKey::new)
        };
        Self([PBKDF2_HMAC_SHA256, PBKDF2_HMAC_SHA1].into_iter().filter_map(derive).collect())
    }

    /// The text of an encrypted column.
    pub(super) fn decrypt(&self, row: &Row, column: &str) -> Option<String> {
        let message = row.object(column);
        let header = message.object("h");
        let nonce = base64(&header.text("iv")?)?;
        let sealed = [base64(&message.text("p")?)?, base64(&header.text("at")?)?].concat();
        let open = |key: &LessSafeKey| {
            let nonce = Nonce::try_assume_unique_for_key(&nonce).ok()?;
            key.open_in_place(nonce, Aad::empty(), &mut sealed.clone()).ok().map(|bytes| bytes.to_vec())
        };
        let bytes = self.0.iter().find_map(open)?;

        if !header.flag("c") {
            return String::from_utf8(bytes).ok();
        }
        let mut text = String::new();
        flate2::read::ZlibDecoder::new(&bytes[..]).take(VALUE_BYTES_MAX).read_to_string(&mut text).ok()?;
        Some(text)
    }
}

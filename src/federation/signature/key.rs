//! Our signing keys, and other servers' public keys.

use std::fmt;

use ring::rand::SystemRandom;
use ring::signature::{
    ED25519, RSA_PKCS1_2048_8192_SHA256, RSA_PKCS1_SHA256, RsaKeyPair, UnparsedPublicKey, VerificationAlgorithm,
};

use super::{der, generate};

/// Why a signing key is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The operating system gave no random bytes.
    #[error("the system's random number generator failed")]
    Random,
    /// The bytes are not a usable key.
    #[error("the key is not an RSA private key in PKCS #8 format")]
    Invalid,
}

/// An RSA private key.
pub struct SigningKey(RsaKeyPair);

impl SigningKey {
    /// Generates a 2048-bit key in PKCS #8 format. It can take a second of CPU time, so keep it off async threads.
    pub fn generate() -> Result<Vec<u8>, KeyError> {
        generate::pkcs8().map_err(|_| KeyError::Random)
    }

    /// Loads and validates a key in PKCS #8 format.
    pub fn from_pkcs8(bytes: &[u8]) -> Result<Self, KeyError> {
        RsaKeyPair::from_pkcs8(bytes).map(Self).map_err(|_| KeyError::Invalid)
    }

    /// The public key as SPKI in PEM format, for `publicKeyPem`.
    pub fn public_pem(&self) -> String {
        super::encoding::public_pem(self.0.public().as_ref())
    }

    #[expect(
        clippy::expect_used,
        reason = "the buffer has the modulus's length, and PKCS #1 padding needs no randomness"
    )]
    pub(super) fn sign(&self, message: &[u8]) -> Vec<u8> {
        let mut signature = vec![0; self.0.public().modulus_len()];
        self.0.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).expect("a valid key signs");
        signature
    }
}

impl fmt::Debug for SigningKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("SigningKey").finish_non_exhaustive()
    }
}

pub(super) fn verify(pem: &str, message: &[u8], signature: &[u8]) -> bool {
    let Some(bytes) = super::encoding::pem_content(pem) else { return false };
    let (algorithm, key) = read_spki(&bytes).unwrap_or((&RSA_PKCS1_2048_8192_SHA256, &bytes));
    UnparsedPublicKey::new(algorithm, key).verify(message, signature).is_ok()
}

fn read_spki(bytes: &[u8]) -> Option<(&'static dyn VerificationAlgorithm, &[u8])> {
    let (algorithm, rest) = der::read(der::SEQUENCE, der::read(der::SEQUENCE, bytes)?.0)?;
    let key = der::read(der::BIT_STRING, rest)?.0.strip_prefix(&[0])?;
    match algorithm {
        der::RSA => Some((&RSA_PKCS1_2048_8192_SHA256, key)),
        der::ED25519 => Some((&ED25519, key)),
        _ => None,
    }
}

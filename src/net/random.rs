//! Randomness for keys, codes, tokens and seeds.

use ring::rand::{SecureRandom, SystemRandom};

/// The operating system could not provide random bytes.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[error("cannot get random bytes from the operating system")]
pub struct NoRandomness;

/// Returns cryptographically secure random bytes from the operating system.
pub fn random_bytes<const N: usize>() -> Result<[u8; N], NoRandomness> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| NoRandomness)?;
    Ok(bytes)
}

//! Generates RSA-2048 keys, which `ring` cannot do. `crypto-primes` finds the primes, and this module encodes the key.
//!
//! The search does not run in constant time, which is acceptable because it runs once per key and on no outside input.
//! Every later use of the key goes through `ring`.

use std::num::NonZeroU32;

use crypto_bigint::{U1024, U2048};
use crypto_primes::hazmat::SmallFactorsSieve;
use crypto_primes::{Flavor, is_prime};
use ring::error::Unspecified;
use ring::rand::{SecureRandom, SystemRandom};

const EXPONENT: U2048 = U2048::from_u32(65537);

/// A new private key in PKCS #8 format.
pub(super) fn pkcs8() -> Result<Vec<u8>, Unspecified> {
    loop {
        let a = prime()?;
        let b = prime()?;
        if let Some(key) = private_key(&a.max(b), &a.min(b)) {
            return Ok(super::encoding::pkcs8(&key));
        }
    }
}

fn prime() -> Result<U2048, Unspecified> {
    let bits = NonZeroU32::new(U1024::BITS).ok_or(Unspecified)?;
    loop {
        let mut start = [0; U1024::BYTES];
        SystemRandom::new().fill(&mut start)?;
        // With the two top bits set, the product of two primes has its full length.
        start[0] |= 0b1100_0000;
        let mut sieve = SmallFactorsSieve::new(U1024::from_be_slice(&start), bits, false).map_err(|_| Unspecified)?;
        if let Some(prime) = sieve.find(|candidate| is_prime(Flavor::Any, candidate)) {
            return Ok(prime.resize());
        }
    }
}

/// The PKCS #1 key for primes `p > q`, if it meets the conditions of FIPS 186-4, appendix B.3.
fn private_key(p: &U2048, q: &U2048) -> Option<Vec<u8>> {
    let inverse = |value: &U2048, modulus: U2048| value.invert_mod(&modulus.to_nz().into_option()?).into_option();
    let p1 = *p - U2048::ONE;
    let q1 = *q - U2048::ONE;
    let d = inverse(&EXPONENT, p1.resize::<{ U1024::LIMBS }>().lcm(&q1.resize()))?;
    // Close primes and a small private exponent both make the modulus easy to factor.
    if (*p - q).bit_width() <= U1024::BITS - 99 || d.bit_width() <= U1024::BITS {
        return None;
    }
    let dp = inverse(&EXPONENT, p1)?;
    let dq = inverse(&EXPONENT, q1)?;
    let fields = [&U2048::ZERO, &p.wrapping_mul(q), &EXPONENT, &d, p, q, &dp, &dq, &inverse(q, *p)?];
    Some(super::encoding::integers(&fields.map(|field| field.to_be_bytes().to_vec())))
}

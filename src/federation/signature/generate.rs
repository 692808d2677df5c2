//! Generates RSA-2048 keys from random probable primes, with the conditions of FIPS 186-4, appendix B.3.
//!
//! `ring` cannot generate RSA keys. The arithmetic here does not run in constant time, which is acceptable because it
//! runs once per key and on no outside input. Every later use of the key goes through `ring`.

use dashu_int::UBig;
use dashu_int::fast_div::ConstDivisor;
use dashu_int::ops::{BitTest, Gcd};
use ring::error::Unspecified;
use ring::rand::{SecureRandom, SystemRandom};

use super::der;

const PRIME_BITS: usize = 1024;
const EXPONENT: u32 = 65537;
/// Miller-Rabin rounds. For random candidates of this size, 5 already give an error probability below 2^-112.
const ROUNDS: usize = 8;
/// Trial division by the primes below this bound removes most candidates far more cheaply than one round.
const SIEVE_BOUND: u32 = 4096;

/// A new private key in PKCS #8 format.
pub(super) fn pkcs8() -> Result<Vec<u8>, Unspecified> {
    let is_prime = |n: &u32| (2..=n.isqrt()).all(|divisor| !n.is_multiple_of(divisor));
    let small_primes: Vec<u32> = (3..SIEVE_BOUND).filter(is_prime).collect();
    loop {
        let (a, b) = (prime(&small_primes)?, prime(&small_primes)?);
        let (p, q) = if a > b { (a, b) } else { (b, a) };
        if let Some(key) = private_key(&p, &q) {
            let algorithm = der::write(der::SEQUENCE, &[der::RSA]);
            let key = der::write(der::OCTET_STRING, &[&key]);
            return Ok(der::write(der::SEQUENCE, &[&integer(&UBig::ZERO), &algorithm, &key]));
        }
    }
}

/// The PKCS #1 key for primes `p > q`, unless they are unsuitable.
fn private_key(p: &UBig, q: &UBig) -> Option<Vec<u8>> {
    let (e, p1, q1) = (UBig::from(EXPONENT), p - 1_u32, q - 1_u32);
    let d = inverse(&e, &p1 * &q1 / (&p1).gcd(&q1))?;
    // Close primes and a small private exponent both make the modulus easy to factor.
    if (p - q).bit_len() <= PRIME_BITS - 99 || d.bit_len() <= PRIME_BITS {
        return None;
    }
    let fields = [&UBig::ZERO, &(p * q), &e, &d, p, q, &(&d % p1), &(&d % q1), &inverse(q, p.clone())?];
    Some(der::write(der::SEQUENCE, &[&fields.map(integer).concat()]))
}

fn inverse(value: &UBig, modulus: UBig) -> Option<UBig> {
    ConstDivisor::new(modulus).reduce(value.clone()).inv().map(|inverse| inverse.residue())
}

fn integer(value: &UBig) -> Vec<u8> {
    let bytes = value.to_be_bytes();
    // DER integers are signed, and zero has one byte.
    let sign: &[u8] = if bytes.first().is_none_or(|byte| *byte >= 0x80) { &[0] } else { &[] };
    der::write(der::INTEGER, &[sign, &bytes])
}

fn random() -> Result<UBig, Unspecified> {
    let mut bytes = [0; PRIME_BITS / 8];
    SystemRandom::new().fill(&mut bytes)?;
    Ok(UBig::from_be_bytes(&bytes))
}

fn prime(small_primes: &[u32]) -> Result<UBig, Unspecified> {
    loop {
        let mut candidate = random()?;
        // With the two top bits set, the product of two primes has its full length.
        for bit in [0, PRIME_BITS - 2, PRIME_BITS - 1] {
            candidate.set_bit(bit);
        }
        if small_primes.iter().all(|prime| &candidate % *prime != 0) && is_probable_prime(&candidate)? {
            return Ok(candidate);
        }
    }
}

/// The Miller-Rabin test with random bases, for an odd number above 3.
fn is_probable_prime(n: &UBig) -> Result<bool, Unspecified> {
    let (modulus, minus_one) = (ConstDivisor::new(n.clone()), n - 1_u32);
    let twos = minus_one.trailing_zeros().ok_or(Unspecified)?;
    for _ in 0..ROUNDS {
        let base = random()? % (n - 3_u32) + 2_u32;
        let power = modulus.reduce(base).pow(&(&minus_one >> twos)).residue();
        let squares = std::iter::successors(Some(power.clone()), |power| Some(power * power % n));
        if power != UBig::ONE && (0..twos).zip(squares).all(|(_, square)| square != minus_one) {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn primes_pass_and_pseudoprimes_fail() {
        let below_power = |bits: usize, difference: u32| (UBig::from(1_u32) << bits) - difference;
        for prime in [5_u32.into(), 65537_u32.into(), below_power(255, 19), below_power(521, 1)] {
            assert_eq!(is_probable_prime(&prime), Ok(true), "{prime}");
        }
        // A Carmichael number, and a Mersenne number that is a strong pseudoprime to base 2.
        for composite in [(271_u64 * 541 * 811 * 1621).into(), below_power(257, 1)] {
            assert_eq!(is_probable_prime(&composite), Ok(false), "{composite}");
        }
    }
}

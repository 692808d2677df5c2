//! The encodings of RSA keys. Nothing here validates a key: [`SigningKey`](super::SigningKey) does.

use data_encoding::BASE64;

use super::der;

/// A sequence of unsigned big-endian numbers.
///
/// That of the modulus and the exponent is a public key in PKCS #1 format. A private key has a zero, those two, the private
/// exponent, both primes, both of their exponents and their coefficient.
pub fn integers(numbers: &[Vec<u8>]) -> Vec<u8> {
    let integer = |number: &Vec<u8>| {
        let bytes = Vec::from_iter(number.iter().copied().skip_while(|byte| *byte == 0));
        // DER integers are signed, and zero has one byte.
        let sign: &[u8] = if bytes.first().is_none_or(|byte| *byte >= 0x80) { &[0] } else { &[] };
        der::write(der::INTEGER, &[sign, &bytes])
    };
    der::write(der::SEQUENCE, &[&Vec::from_iter(numbers.iter().flat_map(integer))])
}

/// Converts a private key from PKCS #1 to PKCS #8.
pub fn pkcs8(pkcs1: &[u8]) -> Vec<u8> {
    let version = der::write(der::INTEGER, &[&[0]]);
    let algorithm = der::write(der::SEQUENCE, &[der::RSA]);
    der::write(der::SEQUENCE, &[&version, &algorithm, &der::write(der::OCTET_STRING, &[pkcs1])])
}

/// Converts a public key from PKCS #1 to SPKI in PEM format.
pub fn public_pem(pkcs1: &[u8]) -> String {
    let key = der::write(der::BIT_STRING, &[&[0], pkcs1]);
    let spki = der::write(der::SEQUENCE, &[&der::write(der::SEQUENCE, &[der::RSA]), &key]);
    let lines: String = spki.chunks(48).map(|line| BASE64.encode(line) + "\n").collect();
    format!("-----BEGIN PUBLIC KEY-----\n{lines}-----END PUBLIC KEY-----\n")
}

/// The bytes in the first block of a PEM text. Some servers replace the newlines with spaces, or use the wrong label.
pub fn pem_content(pem: &str) -> Option<Vec<u8>> {
    let body: String = pem.split("-----").nth(2)?.split_whitespace().collect();
    BASE64.decode(body.as_bytes()).ok()
}

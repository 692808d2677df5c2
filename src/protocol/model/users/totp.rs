//! Time-based one-time passwords (RFC 6238), and recovery codes.

use data_encoding::BASE32_NOPAD;
use ring::hmac;

use super::access::Totp;
use gaggle_base::time::Wall;

/// The time for which an app shows one code.
const STEP_MICROS: u64 = 30_000_000;

const RECOVERY_CODES: u8 = 10;

impl Totp {
    /// A second factor with the usual recovery codes.
    pub fn new(secret: Vec<u8>) -> Self {
        Self { secret, former_codes: None, salt: None }
    }

    fn code(&self, step: u64) -> String {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &self.secret), &step.to_be_bytes());
        let tag = tag.as_ref();
        let at = usize::from(tag[tag.len() - 1] & 0xf);
        let number = u32::from_be_bytes([tag[at] & 0x7f, tag[at + 1], tag[at + 2], tag[at + 3]]);
        format!("{:06}", number % 1_000_000)
    }

    /// Whether an app shows this code now, or one step earlier or later.
    pub fn is_current(&self, code: &str, now: Wall) -> bool {
        let step = now.0 / STEP_MICROS;
        (step.saturating_sub(1)..=step + 1).any(|step| self.code(step) == code)
    }

    /// The codes for a user who has lost the app. Deriving them from the secret is safe, because the secret already
    /// passes the second factor.
    pub fn recovery_codes(&self) -> impl Iterator<Item = String> {
        let count = self.former_codes.as_ref().map_or(usize::MAX, Vec::len);
        let salt = self.salt.as_ref().map_or(&[][..], |salt| &salt.0);
        (0..RECOVERY_CODES).take(count).map(move |number| {
            let bytes = blake3::derive_key("gaggle recovery code", &[&self.secret[..], &[number], salt].concat());
            BASE32_NOPAD.encode(&bytes[..10]).to_lowercase()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The last six digits of the SHA-1 vectors in appendix B of RFC 6238.
    #[test]
    fn a_code_is_that_of_the_rfc_and_is_valid_for_three_steps() {
        let totp = Totp::new(b"12345678901234567890".to_vec());
        for (seconds, code) in [(1_111_111_109, "081804"), (1_234_567_890, "005924"), (2_000_000_000, "279037")] {
            let valid =
                [0, 30, 60, 90, 120].map(|later| totp.is_current(code, Wall((seconds - 60 + later) * 1_000_000)));
            assert_eq!(valid, [false, true, true, true, false], "{seconds}");
        }
    }
}

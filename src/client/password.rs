//! Passwords. The cluster never receives a password, only a proof that a memory-hard function derives from it
//! ([`Operation::add_device_by_password`](crate::v2::Operation::add_device_by_password)), and stores only a hash of that.
//! With a stolen disk, each guess still costs this function's time and memory.

use argon2::{Algorithm, Argon2, Params, Version};
use data_encoding::HEXLOWER;

use crate::error::ClientError;
use gaggle_base::convert::text::BYTE_ORDER_MARK;
use gaggle_base::id::{PostText, UserName};

/// The minimum length of a password, in characters.
pub const PASSWORD_CHARS_MIN: usize = 8;
/// The maximum length of a new password, in characters.
pub const PASSWORD_CHARS_MAX: usize = 1_024;

/// What may be stored for a typed password, the likeliest first: an earlier `gaggle password < FILE` kept the byte order mark.
pub fn password_spellings(typed: &str) -> Vec<String> {
    vec![typed.to_owned(), format!("{BYTE_ORDER_MARK}{typed}")]
}

/// The proof of a password: 64 hexadecimal digits. It takes about 30 ms and 19 MiB (Argon2id, as OWASP recommends). The salt
/// derives from the names of the cluster and the account, so the client need not fetch it.
pub fn stretch_password(cluster: &str, name: &UserName, password: &str) -> Result<PostText, ClientError> {
    let failed = |error: argon2::Error| ClientError::Invalid(format!("this password cannot be used: {error}"));
    let salt = blake3::derive_key("gaggle password salt", format!("{cluster} {}", name.folded()).as_bytes());
    let params = Params::new(19 * 1_024, 2, 1, Some(32)).map_err(failed)?;
    let mut proof = [0; 32];
    let argon = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
    argon.hash_password_into(password.as_bytes(), &salt, &mut proof).map_err(failed)?;
    HEXLOWER.encode(&proof).parse().map_err(|error| ClientError::Invalid(format!("{error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_proves_one_person_of_one_cluster() {
        let proof = |cluster, name: &str| stretch_password(cluster, &name.parse().unwrap(), "hunter22").unwrap();
        assert_eq!(proof("c", "ann"), proof("c", "Ann"));
        assert_ne!(proof("c", "ann"), proof("c", "bob"));
        assert_ne!(proof("c", "ann"), proof("d", "ann"));
    }
}

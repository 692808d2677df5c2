//! Derives the keys of records from names.

use gaggle_base::id::{PublicKey, UserId};

/// The key of a record that is known by a name.
pub fn key_of(name: impl AsRef<[u8]>) -> UserId {
    UserId::of(&PublicKey(blake3::derive_key("gaggle record keys", name.as_ref())))
}

//! The decimal ids that apps see. The id of a post, boost or notification is the timestamp of its entry, which is unique
//! and grows with time, because apps sort and page by it.
//!
//! A post also has a permanent id, which its `uri` uses, and which is accepted wherever a status id is.

use data_encoding::HEXLOWER;

use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::{PostId, PostRef};

/// The bytes of a user id that an account id holds: enough to be unique, and few enough for apps that store 64 bits.
const USER_BYTES: usize = 7;

/// The most digits of a timestamp, which has 63 bits, and of an account id.
const TIMESTAMP_DIGITS: usize = 19;
const ACCOUNT_DIGITS: usize = 17;

/// The account id of a user. An account of a former server keeps the one that it had.
pub fn of_user(user: UserId) -> String {
    crate::former::account(user).map_or_else(|| short(user), |account| account.id.clone())
}

/// The number that a user's id starts with.
pub fn short(user: UserId) -> String {
    let mut bytes = [0; 8];
    bytes[8 - USER_BYTES..].copy_from_slice(&user.0[..USER_BYTES]);
    u64::from_be_bytes(bytes).to_string()
}

/// Converts an account id to a reference that the cluster accepts in place of a name.
pub fn user_ref(id: &str) -> Option<String> {
    Some(format!("~{}", HEXLOWER.encode(&user_bytes(id)?)))
}

fn user_bytes(id: &str) -> Option<[u8; USER_BYTES]> {
    if let Some(user) = crate::former::user_with_id(id) {
        return user.0.first_chunk().copied();
    }
    let bytes = id.parse::<u64>().ok()?.to_be_bytes();
    (bytes[0] == 0).then(|| bytes[1..].try_into().ok())?
}

/// The lowest user id that starts with this account id.
pub fn first_user(id: &str) -> Option<UserId> {
    let mut user = UserId::default();
    user.0[..USER_BYTES].copy_from_slice(&user_bytes(id)?);
    Some(user)
}

/// The highest user id that starts with the same account id.
pub fn last_user(mut user: UserId) -> UserId {
    user.0[USER_BYTES..].fill(u8::MAX);
    user
}

/// The place of an account in a list where several have one timestamp. It stays valid if the account leaves the list.
pub fn of_position(at: Hlc, user: UserId) -> String {
    format!("{:0TIMESTAMP_DIGITS$}{:0>ACCOUNT_DIGITS$}", at.0, short(user))
}

/// The timestamp and the [`first_user`] in an id from [`of_position`].
pub fn position(id: &str) -> Option<(Hlc, UserId)> {
    let (at, account) = id.split_at_checked(TIMESTAMP_DIGITS).filter(|(_, rest)| rest.len() == ACCOUNT_DIGITS)?;
    Some((Hlc(at.parse().ok()?), first_user(account)?))
}

/// The id of the entry with this timestamp.
pub fn of_timestamp(hlc: Hlc) -> String {
    hlc.0.to_string()
}

/// The timestamp in an id. Client libraries also build ids from dates, in Mastodon's millisecond format. Those are
/// recognised by their size: as Gaggle ids they would date from 1970.
pub fn timestamp(id: &str) -> Option<Hlc> {
    id.parse().ok().map(timestamp_of)
}

/// [`timestamp`] for an id that is already a number.
pub fn timestamp_of(id: u64) -> Hlc {
    date_in(id).map_or(Hlc(id), Hlc::at)
}

/// The date from which a client has built an id, if it has.
pub fn date_in(id: u64) -> Option<Wall> {
    (0x0100_0000_0000_0000..0x1000_0000_0000_0000).contains(&id).then(|| Wall((id >> 16) * 1_000))
}

/// The date in a ULID, which some servers use as ids: its first ten characters are milliseconds in Crockford's base 32.
pub fn date_of_ulid(id: &str) -> Option<Wall> {
    const DIGITS: &str = "0123456789ABCDEFGHJKMNPQRSTVWXYZ";
    if id.len() != 26 {
        return None;
    }
    let digits: Vec<usize> = id.chars().map(|digit| DIGITS.find(digit)).collect::<Option<_>>()?;
    let millis = digits.iter().take(10).fold(0, |number, digit| number << 5 | *digit as u64);
    Some(Wall(millis * 1_000))
}

/// The post or boost that a status id names.
pub fn post(id: &str) -> Option<PostRef> {
    timestamp(id).map(PostRef::Timestamp).or_else(|| PostId::from_slug(id).map(PostRef::Permanent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_is_found_by_its_id() {
        let user = UserId([0, 9, 8, 7, 6, 5, 4, 3, 2, 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(user_ref(&of_user(user)), Some("~00090807060504".to_owned()));
        assert!(first_user(&of_user(user)).unwrap() < user);
        assert_eq!(user_ref("99999999999999999999"), None);
        assert_eq!(user_ref("9999999999999999999"), None);
        assert_eq!(user_ref("ann"), None);
    }

    #[test]
    fn dates_as_mastodons_libraries_write_them_are_understood() {
        let now = Hlc::at(Wall(1_797_000_000_000_000));
        assert_eq!(timestamp(&((1_797_000_000_000_u64 << 16).to_string())), Some(now));
        assert_eq!(timestamp(&of_timestamp(now)), Some(now));
    }
}

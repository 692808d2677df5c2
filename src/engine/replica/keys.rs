//! Encodes and parses the keys of rows. Numbers are big-endian and of fixed width, so keys sort like their values.
//!
//! A change here changes the disk format and the digest. Tests with golden bytes guard against that.

pub(crate) use gaggle_base::convert::join;
use gaggle_base::id::{EntryId, HostId, Origin, RequestId, UserId};
use gaggle_base::time::Hlc;
pub use gaggle_protocol::order::Timestamp;

/// The length of a user id in a key.
pub(crate) const USER: usize = 16;
/// The length of a timestamp in a key.
pub(crate) const TIMESTAMP: usize = 28;
/// The length of an origin in a key.
pub(crate) const ORIGIN: usize = 20;

/// An origin: the host padded with zeros, then the incarnation.
pub fn origin(origin: Origin) -> [u8; ORIGIN] {
    let mut key = [0; ORIGIN];
    key[..16].copy_from_slice(&origin.host.to_bytes());
    key[16..].copy_from_slice(&origin.incarnation.to_be_bytes());
    key
}

/// A timestamp: the clock, then the origin; the order of the bytes is the order of timestamps.
pub fn timestamp(timestamp: Timestamp) -> [u8; TIMESTAMP] {
    let mut key = [0; TIMESTAMP];
    key[..8].copy_from_slice(&timestamp.hlc.0.to_be_bytes());
    key[8..].copy_from_slice(&origin(timestamp.origin));
    key
}

/// The key of a log entry: its origin, then its sequence number.
pub fn log(entry: EntryId) -> Vec<u8> {
    join([&origin(entry.origin), &entry.seq.0.to_be_bytes()])
}

/// An effect in a list that is sorted by timestamp. `list` is the prefix of the list's keys.
pub(crate) fn listed(list: &[u8], at: Timestamp, user: UserId) -> Vec<u8> {
    join([list, &timestamp(at), &user.0])
}

/// The prefix of all timestamps with this clock value.
pub fn timestamp_of(hlc: Hlc) -> [u8; 8] {
    hlc.0.to_be_bytes()
}

/// The key of a request: its id, a zero byte, then its user.
pub(crate) fn request(user: UserId, request: &RequestId) -> Vec<u8> {
    request_key(request, &user.0)
}

/// The key prefix of the requests with this id, from any user.
pub(crate) fn all_requests(request: &RequestId) -> Vec<u8> {
    request_key(request, &[])
}

fn request_key(request: &RequestId, user: &[u8]) -> Vec<u8> {
    join([request.as_str().as_bytes(), &[0], user])
}

/// The smallest key above this one.
pub(crate) fn after(key: &[u8]) -> Vec<u8> {
    join([key, &[0]])
}

/// The smallest key above all keys with this prefix; empty, which means the end of the table, if there is none.
pub(crate) fn end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            break;
        }
    }
    end
}

/// Whether a key is the [`end`] of a prefix.
pub(crate) fn is_end_of(prefix: &[u8], key: &[u8]) -> bool {
    let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
    key.split_last().map(|(last, start)| (*last, start)) == last.map(|at| (prefix[at] + 1, &prefix[..at]))
}

/// Reads a big-endian number that fills these bytes.
fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(bytes.try_into().ok()?))
}

/// Reads the hybrid clock value at the start of these bytes.
pub fn clock(bytes: &[u8]) -> Option<Hlc> {
    number(bytes.get(..8)?).map(Hlc)
}

/// Reads an origin that fills these bytes.
pub(crate) fn parse_origin(bytes: &[u8]) -> Option<Origin> {
    let host = HostId::from_bytes(bytes.get(..16)?.try_into().ok()?).ok()?;
    Some(Origin { host, incarnation: u32::from_be_bytes(bytes.get(16..)?.try_into().ok()?) })
}

/// Reads a timestamp that fills these bytes.
pub(crate) fn parse_timestamp(bytes: &[u8]) -> Option<Timestamp> {
    Some(Timestamp { hlc: clock(bytes)?, origin: parse_origin(bytes.get(8..)?)? })
}

/// Reads a user that fills these bytes.
pub(crate) fn parse_user(bytes: &[u8]) -> Option<UserId> {
    Some(UserId(bytes.try_into().ok()?))
}

/// Reads the end of a key that [`listed`] made.
pub(crate) fn parse_listed(key: &[u8]) -> Option<(Timestamp, UserId)> {
    let (_, user) = key.split_at_checked(key.len().checked_sub(USER)?)?;
    let at = key.get(key.len().checked_sub(USER + TIMESTAMP)?..key.len() - USER)?;
    Some((parse_timestamp(at)?, parse_user(user)?))
}

/// Reads a key of the table of requests.
pub(crate) fn parse_request(key: &[u8]) -> Option<(UserId, RequestId)> {
    let (id, user) = key.split_at_checked(key.len().checked_sub(USER + 1)?)?;
    Some((parse_user(&user[1..])?, std::str::from_utf8(id).ok()?.parse().ok()?))
}

//! The defences against sign-up abuse, and what staff know about where an account comes from.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::collection::Collection;
use crate::model::key::key_of;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// The bits that precede an IPv4 address in its IPv6 form.
const MAPPED_PREFIX: u8 = 96;

/// A range of IP addresses. Its text is in CIDR notation, or a single address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct IpRange {
    #[n(0)]
    first: IpAddr,
    #[n(1)]
    prefix: u8,
}

impl IpRange {
    /// Whether an address is in the range. An IPv4 address may be in its IPv6 form.
    pub fn contains(&self, addr: IpAddr) -> bool {
        IpNet::new(self.first, self.prefix).is_ok_and(|range| range.contains(&addr.to_canonical()))
    }
}

impl FromStr for IpRange {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let range = text.parse::<IpNet>().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
        let range = range.ok_or("The IP must be an address or a range, such as 192.0.2.0/24")?;
        let first = range.network().to_canonical();
        let skipped = if first == range.network() { 0 } else { MAPPED_PREFIX };
        Ok(Self { first, prefix: range.prefix_len().saturating_sub(skipped) })
    }
}

impl fmt::Display for IpRange {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}/{}", self.first, self.prefix)
    }
}

/// What a block of IP addresses does, from the mildest to the strictest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum IpSeverity {
    #[n(0)]
    SignUpRequiresApproval,
    #[n(1)]
    SignUpBlock,
    #[n(2)]
    NoAccess,
}

/// A block of a range of IP addresses.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct IpBlock {
    #[n(0)]
    pub range: IpRange,
    #[n(1)]
    pub severity: IpSeverity,
    #[n(2)]
    pub comment: String,
    #[n(3)]
    pub created: Wall,
    #[n(4)]
    pub expires: Option<Wall>,
}

impl IpBlock {
    /// Whether it has not expired.
    pub fn is_active(&self, now: Wall) -> bool {
        self.expires.is_none_or(|expires| now < expires)
    }
}

/// E-mail addresses that no account may newly use.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum EmailBlock {
    /// Those at a domain and its subdomains. The name is in lowercase ASCII.
    #[n(0)]
    Domain(#[n(0)] String),
    /// The spellings of one address, by the hexadecimal SHA-256 hash of its canonical form.
    #[n(1)]
    Canonical(#[n(0)] String),
}

impl EmailBlock {
    /// The key of its record.
    pub fn key(&self) -> UserId {
        match self {
            Self::Domain(domain) => key_of(format!("@{domain}")),
            Self::Canonical(hash) => key_of(hash),
        }
    }
}

/// Identifies an applicant at a login, also after a rejection has removed the sign-up and its password. It has no `Debug`.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Applicant {
    #[n(0)]
    pub user: UserId,
    /// The hash of the stretched password.
    #[n(1)]
    pub password: UserId,
}

/// The state of a sign-up that needs approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Decision {
    #[n(0)]
    Pending,
    #[n(1)]
    Approved,
    #[n(2)]
    Rejected,
}

/// The addresses of an account or an applicant, for staff.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Addresses {
    #[n(0)]
    pub email: Option<String>,
    /// Whether the e-mail address is confirmed. Without one, whether the account needs none.
    #[n(1)]
    pub is_confirmed: bool,
    /// Where a recent sign-up came from.
    #[n(2)]
    pub ip: Option<IpAddr>,
}

/// An account that has entered an e-mail address.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct AddressHolder {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub is_confirmed: bool,
    /// When the address was entered or confirmed.
    #[n(3)]
    pub since: Wall,
}

/// A read that a gateway sends for itself. [`crate::reads::sign_up_guards`] describes each.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum EntranceQuery {
    #[n(0)]
    Addresses(#[n(0)] Vec<UserId>, #[n(1)] Wall),
    #[n(1)]
    Holders(#[n(0)] String),
    #[n(2)]
    Decision(#[n(0)] UserId),
    #[n(3)]
    MustConfirm(#[n(0)] UserId),
    #[n(4)]
    NewAddress(#[n(0)] UserId),
    /// An account's sign-up or e-mail address, as it was before a timestamp.
    #[n(5)]
    Replaced(#[n(0)] UserId, #[n(1)] Collection, #[n(2)] Hlc),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_one_spelling() {
        for (typed, shown, inside, outside) in [
            (" 192.0.2.77/24", "192.0.2.0/24", "::ffff:192.0.2.255", "192.0.3.0"),
            ("192.0.2.7", "192.0.2.7/32", "192.0.2.7", "192.0.2.6"),
            ("::ffff:192.0.2.0/120", "192.0.2.0/24", "192.0.2.1", "192.0.1.255"),
            ("2001:DB8::1", "2001:db8::1/128", "2001:db8::1", "2001:db8::2"),
            ("0.0.0.0/0", "0.0.0.0/0", "203.0.113.1", "2001:db8::1"),
        ] {
            let range: IpRange = typed.parse().unwrap();
            assert_eq!(range.to_string(), shown);
            assert!(range.contains(inside.parse().unwrap()) && !range.contains(outside.parse().unwrap()), "{typed}");
        }
        assert!(["", "192.0.2", "192.0.2.0/33", "example.org"].iter().all(|text| text.parse::<IpRange>().is_err()));
    }
}

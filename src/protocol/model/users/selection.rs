//! How staff select among all accounts, local and remote.

use minicbor::{Decode, Encode};
use serde::Deserialize;

use super::admin::AccountFilter;
use super::sign_up_guards::{Addresses, IpRange};
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;

/// Where an account is at home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Deserialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum AccountOrigin {
    #[n(0)]
    Local,
    #[n(1)]
    Remote,
}

/// The accounts that meet all of these conditions.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Selection {
    /// The conditions on the account's state and name.
    #[n(0)]
    pub filter: AccountFilter,
    #[n(1)]
    pub origin: Option<AccountOrigin>,
    /// The domain of the handle. After `*.`, it includes its subdomains.
    #[n(2)]
    pub domain: Option<String>,
    /// The hash of the invite that it registered with.
    #[n(3)]
    pub invite: Option<UserId>,
    /// The name of the account that created that invite.
    #[n(4)]
    pub invited_by: Option<String>,
    /// The start of the e-mail address in lowercase, or `@` and its domain.
    #[n(5)]
    pub email: Option<String>,
    /// Where it signed up from.
    #[n(6)]
    pub ip: Option<IpRange>,
    /// It has one of these names.
    #[n(7)]
    pub among: Option<Vec<String>>,
    /// The time of the request, by which IP addresses expire.
    #[n(8)]
    pub now: Wall,
}

impl Selection {
    /// Whether it has a condition on addresses.
    pub fn needs_addresses(&self) -> bool {
        self.email.is_some() || self.ip.is_some()
    }

    /// Whether it has a condition on invites.
    pub fn needs_invite(&self) -> bool {
        self.invite.is_some() || self.invited_by.is_some()
    }

    /// Whether an account's addresses meet its conditions.
    pub fn has_addresses(&self, Addresses { email, ip, .. }: &Addresses) -> bool {
        let all = gaggle_base::convert::address_spellings(&email.as_deref().unwrap_or_default().to_lowercase());
        let fits = |text: &str| {
            all.iter().any(|one| if text.starts_with('@') { one.ends_with(text) } else { one.starts_with(text) })
        };
        self.email.as_deref().is_none_or(fits) && self.ip.is_none_or(|range| ip.is_some_and(|ip| range.contains(ip)))
    }
}

/// The invite that an account registered with.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Invitation {
    /// The hash of its text.
    #[n(0)]
    pub invite: UserId,
    /// The member of staff who created it.
    #[n(1)]
    pub by: Option<UserId>,
}

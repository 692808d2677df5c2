//! A user's own blocks of whole servers.
//!
//! Such a block has the effects of [a block](crate::social::blocks) on every account whose handle has that domain. Subdomains are
//! other servers. The value of a record is the domain, and its key is the hash of that.

pub(crate) mod follows;
#[cfg(test)]
mod tests;

use crate::replica::rows::Rows;
use crate::social::declaration::prelude::*;
use crate::social::tables::remote;
use gaggle_protocol::model::record::key_of;

/// The longest DNS name, with a port.
const DOMAIN_BYTES_MAX: usize = 253 + ":65535".len();

pub(crate) const COLLECTIONS: &[Declaration] =
    &[declare(Collection::DomainBlock, Id, typed::<String>(), Owner(FEW), Private, WithOwner)
        .verb("block", "blocked")
        .flags(&[Listed])
        .admission(check_domain)
        .blocks(key_for)];

/// The key of the record that would block an account; `None` for a local one.
pub(crate) fn key_for(rows: &dyn Rows, account: UserId) -> Option<RecordKey> {
    let handle = remote::actor(rows, account)?.handle;
    Some(RecordKey::Id(key_of(handle.rsplit_once('@')?.1)))
}

/// Rejects a record that would match no handle.
fn check_domain(_: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(domain) = record.value.get::<String>() else { return Ok(()) };
    let is_normal = domain.bytes().all(|byte| byte.is_ascii_graphic() && !byte.is_ascii_uppercase());
    if is_normal && (1..=DOMAIN_BYTES_MAX).contains(&domain.len()) && record.key == RecordKey::Id(key_of(&domain)) {
        return Ok(());
    }
    Err(bad_request("a domain block needs a domain in lowercase ASCII, and its hash as the key"))
}

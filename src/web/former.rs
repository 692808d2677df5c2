//! The ids, names and URIs that accounts keep from a server that the site has taken over.
//!
//! They never change, and the id of such an account derives from its URI. So one table serves the whole process, and code
//! that only formats an id needs no gateway. On most sites it stays empty.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use gaggle_base::id::UserId;
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::{PostId, federation_model};

/// The start of the path with which a member of the staff opens the copy of an unfinished takeover. A token follows.
pub const VIEWER_LINK: &str = "/rehearsal/";

static TABLE: OnceLock<RwLock<Table>> = OnceLock::new();

#[derive(Default)]
struct Table {
    accounts: BTreeMap<UserId, Arc<FormerAccount>>,
    /// By their ids in the API.
    users: BTreeMap<String, UserId>,
}

/// Adds an account to the table.
pub(crate) fn remember(user: UserId, account: FormerAccount) {
    let mut table = TABLE.get_or_init(RwLock::default).write().unwrap_or_else(PoisonError::into_inner);
    table.users.insert(account.id.clone(), user);
    table.accounts.insert(user, Arc::new(account));
}

/// How the former server has published an account, if it has.
pub(crate) fn account(user: UserId) -> Option<Arc<FormerAccount>> {
    TABLE.get()?.read().unwrap_or_else(PoisonError::into_inner).accounts.get(&user).cloned()
}

/// The local account that had this id in the former server's API.
pub(crate) fn user_with_id(id: &str) -> Option<UserId> {
    TABLE.get()?.read().unwrap_or_else(PoisonError::into_inner).users.get(id).copied()
}

/// An account's name as the former server has spelled it. Other servers compare it with the one that they have stored.
pub(crate) fn spelling(user: UserId, name: &str) -> Option<String> {
    Some(account(user)?.name.clone()).filter(|former| former.eq_ignore_ascii_case(name))
}

/// The URI of a local account.
pub fn account_uri(base: &str, user: UserId) -> String {
    account(user).map_or_else(|| federation_model::account_uri(base, user), |account| account.uri.clone())
}

/// The URI of a local post.
pub fn post_uri(base: &str, post: &PostId) -> String {
    let former = account(post.author).and_then(|account| account.post_uri(post));
    former.unwrap_or_else(|| federation_model::post_uri(base, post))
}

/// The URL that the former server has published for an account's inbox or one of its collections.
pub(crate) fn collection(user: UserId, name: &str) -> Option<String> {
    let path = match name {
        "inbox" | "outbox" | "followers" | "following" => name,
        "featured" => "collections/featured",
        _ => return None,
    };
    Some(format!("{}/{path}", account(user)?.uri))
}

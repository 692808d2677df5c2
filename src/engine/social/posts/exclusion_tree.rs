//! Ties each restricted post and edit to its author's [exclusions](crate::social::model::exclusion) (P12).
//!
//! The tree is a function of the exclusions. So a post writes only the nodes that have changed, and hosts that write
//! the same node write the same request.

use crate::replica::requests::RequestRow;
use crate::replica::rows::Table;
use crate::replica::{keys, meta};
use crate::social::context::Context;
use crate::social::model::collection::Collection;
use crate::social::model::exclusion::{self, Exclusion, ExclusionKind, ExclusionNode, FANOUT};
use crate::social::model::payload::Payload;
use crate::social::model::post::{Audience, Revision, Visibility};
use crate::social::model::record::{Record, RecordKey, Value, key_of, operator_id};
use crate::social::model::tagged;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::{exclusions, posts};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;

/// The operators' records that a tree still needs, each with its request id.
type NewNodes = Vec<(RequestId, Record)>;

/// Puts the root into a restricted post or edit. Returns the nodes that must be written before it.
pub(crate) fn attach(cx: Context<'_>, payload: &mut Payload) -> NewNodes {
    let mut nodes = NewNodes::new();
    let mut root = |audience: &Audience| build(cx, current(cx, audience), 0, &mut nodes);
    match payload {
        _ if cx.version < limits::VERSION_10 => {}
        Payload::Post(post) => post.extension.audience.iter_mut().for_each(|one| one.exclusions = root(one)),
        Payload::Revision(Revision { post, change }) if !change.is_delete() => {
            change.exclusions = posts::audience(cx.rows, post).as_ref().and_then(root);
        }
        Payload::Register(_) | Payload::Record(_) | Payload::Trim(_) | Payload::Revision(_) => {}
    }
    nodes
}

/// The caller's exclusions that matter to an audience, sorted.
fn current(cx: Context<'_>, audience: &Audience) -> Vec<Exclusion> {
    let mut all: Vec<Exclusion> = if audience.visibility == Visibility::Direct {
        let all = audience.recipients.iter().flat_map(|account| exclusions::of_account(cx.rows, cx.user, *account));
        all.filter(|one| one.kind == ExclusionKind::Block).collect()
    } else {
        of_all_accounts(cx).into_iter().chain(exclusions::lock(cx.rows, cx.user)).collect()
    };
    // A write that only an unfinished snapshot has brought may never reach other hosts.
    if meta::has_unheld(cx.rows) {
        let row = |one: &Exclusion| RequestRow::<Payload>::get(cx.rows, one.record(cx.user).0, &one.request);
        all.retain(|one| row(one).is_none_or(|row| row.first_in(cx.held).is_some()));
    }
    all.sort_unstable();
    all.dedup();
    all
}

/// The caller's blocks and unfollows. While their index is being built, this looks up every account.
fn of_all_accounts(cx: Context<'_>) -> Vec<Exclusion> {
    let Some(derived) = Derived::open(cx.rows) else {
        let accounts = keys_in(cx.rows, Table::Users, (Vec::new(), Vec::new()), Direction::Ascending);
        let accounts = accounts.filter_map(|key| keys::parse_user(key.get(..keys::USER)?));
        return accounts.flat_map(|account| exclusions::of_account(cx.rows, cx.user, account)).collect();
    };
    let mut found = Vec::new();
    derived.each(Index::Exclusions(cx.user), &[], &mut |key, _| found.extend(tagged::decode::<Exclusion>(key).ok()));
    found
}

/// The hash of the subtree with these exclusions; `None` if it is empty.
fn build(cx: Context<'_>, exclusions: Vec<Exclusion>, depth: usize, nodes: &mut NewNodes) -> Option<UserId> {
    if exclusions.is_empty() {
        return None;
    }
    let mut node = ExclusionNode { author: cx.user, exclusions, children: Vec::new() };
    if node.exclusions.len() > limits::EXCLUSION_LEAF_MAX && depth < size_of::<UserId>() {
        let mut parts = vec![Vec::new(); FANOUT];
        node.exclusions.drain(..).for_each(|one| parts[exclusion::path(one.account)[depth]].push(one));
        node.children = parts.into_iter().map(|part| build(cx, part, depth + 1, nodes)).collect();
    }
    let bytes = tagged::encode(&node);
    let hash = key_of(&bytes);
    let (collection, key) = (Collection::Exclusions, RecordKey::Id(hash));
    if cx.view().record(operator_id(), collection, &key).is_none() {
        let request = uuid::Builder::from_random_bytes(hash.0).into_uuid().into();
        nodes.push((request, Record { collection, key, value: Value::Typed(bytes) }));
    }
    Some(hash)
}

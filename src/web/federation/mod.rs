//! ActivityPub: the effects between the protocol (`gaggle_federation`) and the engine (`social::federation`).
//!
//! | module | job |
//! |---|---|
//! | [`site`] | the site's URIs, and what all other modules share |
//! | [`fetch`], [`signer`] | signed requests for documents; who has signed a request |
//! | [`accounts`], [`posts`] | store remote accounts and posts |
//! | [`drafts`], [`policies`] | a remote post and its interaction policy as they are stored |
//! | [`consent`] | requests for approval, and the responses to ours |
//! | [`reply_limits`] | publishes who may reply, and responds to replies |
//! | [`threads`], [`profiles`] | walk the replies to a post, and the collections of an account |
//! | [`verified_links`] | verifies the links in profiles |
//! | [`relays`](incoming::relays) | subscribes to relays, and stores what they pass on |
//! | [`inbox`](incoming::inbox), [`activities`](incoming::activities) | verify an activity, and apply it |
//! | [`third_party`](incoming::third_party), [`reports`](incoming::reports) | an activity that another account passes on; a `Flag` |
//! | [`forwarding`] | passes a remote author's signed activity on to the followers of local accounts |
//! | [`unknown`](incoming::unknown) | an activity about something that only another host may know |
//! | [`deferred`](incoming::deferred), [`replay`](incoming::replay) | store such an activity, and apply it later |
//! | [`follows`](incoming::follows) | corrects a server that believes in a follow which this site lacks |
//! | [`moves`](incoming::moves) | carries follows, blocks and the like over to an account's successor |
//! | [`resolve`], [`backfill`] | fetch what a user searches for or opens |
//! | [`missing`] | fetches the posts again that their server did not find |
//! | [`documents`], [`envelopes`] | local accounts, posts and activities as documents |
//! | [`serve`] | the routes that other servers read |
//! | [`delivery`], [`recipients`] | send the outbox; who gets an activity now, and who after a block |
//! | [`fetchers`] | remembers which servers have fetched a post |
//! | [`followers`] | synchronises followers with other servers |
//! | [`sanctions`], [`upkeep`] | the site's identity, the rules for domains, and the expiry of remote posts |
//! | [`blocklists`] | subscriptions to lists of blocked domains |
//!
//! `docs/design/federation.md` explains the design, and `tests/it/federation` tests it between clusters.

pub mod accounts;
pub mod backfill;
pub mod blocklists;
mod consent;
mod delivery;
mod documents;
pub mod drafts;
mod envelopes;
mod fetch;
mod fetchers;
mod followers;
mod forwarding;
pub mod incoming;
mod missing;
mod policies;
mod posts;
mod profiles;
mod recipients;
mod reply_limits;
pub mod resolve;
mod sanctions;
pub mod serve;
mod signer;
pub mod site;
mod threads;
pub(crate) mod upkeep;
pub mod verified_links;

use crate::server::state::Routes;

/// The routes of inboxes and collections. Accounts and posts share their URLs with the web UI ([`serve::negotiate`]).
pub(crate) fn routes() -> Routes {
    incoming::inbox::routes().merge(serve::routes())
}

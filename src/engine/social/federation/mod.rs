//! The engine's side of federation. `docs/design/federation.md` explains the whole.
//!
//! | part | job |
//! |---|---|
//! | `commands::inbox` | turns a received activity into ordinary operations |
//! | `posts::federated` | decides whether a post leaves the site |
//! | [`outbox`](outgoing::outbox) | adds an activity to the transaction of each write that other servers must learn of |
//! | [`present`](outgoing::present) | compares a queued activity with the present state |
//! | [`reach`](outgoing::reach) | decides which servers get an activity |
//! | `forwarding` | decides whose followers get a remote author's reply, edit or delete from this site |
//! | `moves` | carries users' choices about an account over to its successor |
//! | [`restoration`] | restores a deleted remote account that its server serves again |
//! | [`reads`] | what gateways need to send, verify and serve |
//! | [`arrivals`] | distinguishes a retried activity from a new one with the same id |
//! | [`settle`] | makes likes, boosts, follows, blocks and votes agree with activities that arrive in any order |
//! | [`versions`] | orders the versions of a remote post |
//! | [`merges`] | corrects other servers after two hosts have acted concurrently |
//! | `corrections` | writes records that no request has caused, and defers them during a snapshot |
//! | [`orphans`], [`missing`] | joins replies to parents that arrive later; hides posts that their server does not find |
//! | [`expiry`] | finds the remote posts and activities that nobody here needs any more |
//! | [`accounts`], `history` | which remote accounts, and which old writes of their toggles, are still needed |
//! | [`size`] | keeps responses with long remote posts and profiles within a frame |
//! | `jobs::delivery` | decides what is sent when |

pub(crate) mod accounts;
pub(crate) mod arrivals;
pub(crate) mod collections;
pub(crate) mod expiry;
mod history;
pub(crate) mod merges;
pub(crate) mod missing;
mod moves;
pub(crate) mod orphans;
pub(crate) mod outgoing;
pub(crate) mod reads;
pub(crate) mod restoration;
pub(crate) mod settle;
pub(crate) mod size;
pub(crate) mod versions;

#[cfg(test)]
mod tests;

use crate::replica::rows::Rows;
use crate::social::tables::remote;
use gaggle_base::id::UserId;
use gaggle_protocol::model::federation::is_of_gaggle;

/// Whether an account is on another Gaggle. That never reuses the id of an activity, and responds to every follow.
fn is_at_gaggle(rows: &dyn Rows, user: UserId) -> bool {
    remote::actor(rows, user).is_some_and(|actor| is_of_gaggle(&actor.uri))
}

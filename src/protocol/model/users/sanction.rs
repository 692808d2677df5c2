//! The causes of a suspension or a silence, and the steps that begin and end them.
//!
//! The released format of a sanction is a toggle, which has no space for a cause. So the request id of each write encodes
//! its [`Step`]. Only this module knows those ids.

use minicbor::{Decode, Encode};

use super::bulk::Pass;
use crate::model::key::key_of;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Wall;

const BLOCK: &str = "domain-";
const ORIGIN: &str = "domain-origin-";
const UNBLOCK: &str = "domain-end-";
const REVOKE: &str = "revoke-";
const DERIVED: &str = "derived";

/// What has imposed or lifted a sanction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Source {
    /// A decision of staff or operators about this account alone.
    #[n(0)]
    Decision,
    /// The bulk action with this id, which may be the suspension of a wave.
    #[n(1)]
    Bulk(#[n(0)] UserId),
    /// The site's rule for the account's server.
    #[n(2)]
    Block,
    /// The account's own server.
    #[n(3)]
    Origin,
}

impl Source {
    /// Whether staff can end it for one account. The others end only with their rule, or at the account's server.
    pub fn is_staff(self) -> bool {
        matches!(self, Self::Decision | Self::Bulk(_))
    }
}

/// What a write of a sanction means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Adds a cause.
    Impose(Source),
    /// Ends all causes that staff have added so far.
    Lift(Source),
    /// Ends the cause that a block or the account's server has added.
    Unblock,
    /// Takes back the step whose request id has this hash, after an undo or an appeal.
    Revoke(UserId),
    /// Only makes the toggle agree with the causes.
    Derive,
    /// Replaces all causes by at most one. Earlier releases wrote this once they had found that no other remained.
    Reset(Option<Source>),
}

impl Step {
    /// The meaning of a write.
    #[expect(clippy::fn_params_excessive_bools, reason = "the value of a toggle")]
    pub fn of(id: &RequestId, is_on: bool) -> Self {
        let text = id.as_str();
        let hash = |prefix: &str| text.strip_prefix(prefix)?.trim_start_matches('-').split('-').next()?.parse().ok();
        let by_staff = Pass::Apply.action_of(id).map_or(Source::Decision, Source::Bulk);
        match (hash(REVOKE), Pass::undone_write(id)) {
            (Some(step), _) => Self::Revoke(step),
            (_, Some(lift)) if is_on => Self::Revoke(key_of(lift)),
            (_, Some(_)) => Self::Reset(None),
            _ if hash(DERIVED).is_some() => Self::Derive,
            _ if text.starts_with(UNBLOCK) => Self::Unblock,
            _ if text.starts_with(BLOCK) && !is_on => Self::Reset(None),
            _ if text.starts_with(ORIGIN) => Self::Impose(Source::Origin),
            // An undo of release 822c9c7a has left the sanction to the block. A gateway's id has a UUID instead.
            _ if hash(BLOCK).is_some() => Self::Reset(Some(Source::Block)),
            _ if text.starts_with(BLOCK) => Self::Impose(Source::Block),
            _ if is_on => Self::Impose(by_staff),
            _ => Self::Lift(by_staff),
        }
    }

    /// The request id for this step. `seed` distinguishes it from equal steps; for those of staff it is the id.
    #[expect(clippy::expect_used, reason = "a short word and hexadecimal digits are a valid id")]
    pub fn request_id(self, seed: &RequestId) -> RequestId {
        let hash = key_of(seed.as_str()).to_string();
        let id = match self {
            Self::Impose(Source::Decision | Source::Bulk(_)) | Self::Lift(_) => return seed.clone(),
            Self::Derive => format!("{DERIVED}-{hash}"),
            Self::Reset(_) => format!("{BLOCK}{hash}"),
            Self::Impose(Source::Block) => format!("{BLOCK}{hash:.24}"),
            Self::Impose(Source::Origin) => format!("{ORIGIN}{hash:.24}"),
            Self::Unblock => format!("{UNBLOCK}{hash:.24}"),
            Self::Revoke(step) => format!("{REVOKE}{step}-{hash:.24}"),
        };
        id.parse().expect("a derived id is valid")
    }
}

/// A cause that holds, as staff see it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct CauseView {
    #[n(0)]
    pub measure: super::strike::Measure,
    #[n(1)]
    pub source: Source,
    #[n(2)]
    pub date: Wall,
    /// The name of the moderator or admin.
    #[n(3)]
    pub by: Option<String>,
    /// The start of its reason.
    #[n(4)]
    pub reason: String,
    /// The key of the strike against which the user can appeal.
    #[n(5)]
    pub strike: Option<UserId>,
    /// Whether its bulk action suspends a wave.
    #[n(6)]
    pub is_wave: bool,
}

impl CauseView {
    /// Its type in the API.
    pub fn type_name(&self) -> &'static str {
        match self.source {
            Source::Decision => "decision",
            Source::Bulk(_) if self.is_wave => "wave",
            Source::Bulk(_) => "bulk_action",
            Source::Block => "domain_block",
            Source::Origin => "own_server",
        }
    }
}

/// The follows that a sanction of some accounts touches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode, serde::Serialize)]
#[cbor(map)]
pub struct FollowCounts {
    /// The follows by those accounts.
    #[n(0)]
    pub following: u64,
    /// Those of them that come from other servers, and that a suspension therefore ends in time.
    #[n(1)]
    pub remote_following: u64,
    /// The follows of those accounts.
    #[n(2)]
    pub followers: u64,
}

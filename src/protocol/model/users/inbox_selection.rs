//! Which notifications a page for an app has.

use minicbor::{Decode, Encode};

use super::notification_kind::NotificationKind;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// The newest members of a group that a page names.
pub const GROUP_SAMPLE: usize = 8;

/// How much a page says about each group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum GroupDetail {
    /// Its first notification.
    #[n(0)]
    First,
    /// Also a [sample](GROUP_SAMPLE) of the others, and their number.
    #[n(1)]
    Counted,
}

/// The conditions that a notification must meet. The default has none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct InboxSelection {
    /// Only those after this position.
    #[n(0)]
    pub after: Option<Hlc>,
    /// Whether the page has the oldest ones, and starts with those.
    #[n(1)]
    pub from_oldest: bool,
    /// Only these kinds.
    #[n(2)]
    pub kinds: Option<Vec<NotificationKind>>,
    /// Only those from the account with this id and name.
    #[n(3)]
    pub by: Option<(UserId, String)>,
    /// The kinds of which each [group](crate::model::users::site_notice::GROUP_SPAN_US) counts once towards the limit. A
    /// group has the likes of a post, its boosts, the follows or the sign-ups of half a day.
    #[n(4)]
    pub grouped: Option<(Vec<NotificationKind>, GroupDetail)>,
    /// The [types](super::site_notice::Subject::type_name) of the site's notices that are left out.
    #[n(5)]
    pub omitted_notices: Vec<String>,
}

impl InboxSelection {
    /// Whether it can have a notification of this kind.
    pub fn has_kind(&self, kind: NotificationKind) -> bool {
        self.kinds.as_ref().is_none_or(|kinds| kinds.contains(&kind))
    }
}

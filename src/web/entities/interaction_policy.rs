//! GoToSocial's `InteractionPolicy` entity, of which only the part on replies can limit anybody here.

use serde::ser::{Serialize, SerializeMap, Serializer};
use serde_json::{Value, json};

use gaggle_client::v2::{PostDetails, ReplyBarrier, ReplyPolicy, Visibility};

/// Who may reply to a status, and whether its reader may.
#[derive(Clone, serde::Serialize)]
pub(super) struct OfStatus {
    can_reply: Rule,
}

#[derive(Clone)]
struct Rule {
    groups: &'static [&'static str],
    barrier: Option<ReplyBarrier>,
}

impl OfStatus {
    pub(super) fn new(post: &PostDetails) -> Self {
        let groups = post.reply_policy.unwrap_or_default().names(post.visibility());
        Self { can_reply: Rule { groups, barrier: post.reply_barrier } }
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        let me = |barrier| (self.barrier == barrier).then_some("me");
        let mut map = out.serialize_map(Some(2))?;
        map.serialize_entry("automatic_approval", &Vec::from_iter(self.groups.iter().copied().chain(me(None))))?;
        map.serialize_entry("manual_approval", me(Some(ReplyBarrier::Approval)).as_slice())?;
        map.end()
    }
}

/// The whole policy of a new post with this visibility.
pub fn of_new(replies: ReplyPolicy, visibility: Visibility) -> Value {
    let rule = |groups: &[&str]| json!({"automatic_approval": groups, "manual_approval": []});
    let readers = ReplyPolicy::Everybody.names(visibility);
    json!({
        "can_favourite": rule(readers),
        "can_reply": rule(replies.names(visibility)),
        "can_reblog": rule(if visibility.is_restricted() { &["author"] } else { readers }),
    })
}

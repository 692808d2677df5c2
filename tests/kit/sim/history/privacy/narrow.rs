//! The rules for the audiences that no post names: what an author hides from visitors, and followers-only boosts.
//!
//! Members make these choices once, and never undo them. So a choice holds at a host that is sure to have its entry.

use std::collections::BTreeMap;

use gaggle_base::id::{EntryId, UserId};
use gaggle_client::v2::{Collection, PostId, Record, RecordKey, Visibility, WebVisibility};

use super::HostState;

/// The entries of the members' choices.
#[derive(Debug, Default)]
pub(crate) struct Choices {
    /// By author: each entry, and the widest visibility that it hides from visitors.
    hidden: BTreeMap<UserId, Vec<(EntryId, Visibility)>>,
    /// By the account that boosts, and the post.
    pub(crate) private_boosts: BTreeMap<(UserId, PostId), Vec<EntryId>>,
}

impl Choices {
    pub(super) fn add(&mut self, entry: EntryId, owner: UserId, record: &Record) {
        if record.collection == Collection::WebVisibility {
            let widest =
                if record.value.get() == Some(WebVisibility::None) { Visibility::Public } else { Visibility::Unlisted };
            self.hidden.entry(owner).or_default().push((entry, widest));
        } else if let (Collection::BoostVisibility, RecordKey::Post(post)) = (record.collection, &record.key) {
            self.private_boosts.entry((owner, post.clone())).or_default().push(entry);
        }
    }

    /// Whether a host must hide an author's posts of this visibility from visitors.
    pub(super) fn hides(&self, host: &HostState, author: UserId, visibility: Visibility) -> bool {
        let mut choices = self.hidden.get(&author).into_iter().flatten();
        choices.any(|(entry, widest)| host.sure.holds(*entry) && visibility >= *widest)
    }

    /// Whether a host must show a boost only to its account's followers.
    pub(super) fn restricts(&self, host: &HostState, by: UserId, post: &PostId) -> bool {
        self.private_boosts.get(&(by, post.clone())).into_iter().flatten().any(|entry| host.sure.holds(*entry))
    }
}

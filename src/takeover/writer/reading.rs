//! Plans what members have set up for reading: lists, filters and how far they have read.

use super::plan::Plan;
use super::state::{Attention, Skip, Writer};
use crate::items::{Conversation, Filter, List, Markers};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::personal::{FilterRule, ListMember, Marker};
use gaggle_client::v2::{Collection, RecordKey, Value, key_of};
use gaggle_protocol::model::numbered::{key, member_key};
use gaggle_web::ids;

/// A remote post has the date at which it was written, which may be this long before its notification, in microseconds.
const DELIVERY_DELAY: u64 = 86_400_000_000;

/// The id of a list, a filter or a rule: its date in milliseconds, and 20 bits of a hash.
fn number(plan: &Plan, created: Wall, purpose: &str) -> u64 {
    let [a, b, c, ..] = plan.key(purpose).0;
    (created.0 / 1_000) << 20 | u64::from(u32::from_be_bytes([0, a, b, c]) >> 4)
}

impl Writer {
    /// The timestamp that a post has got, which is its id in the API.
    pub(super) fn timestamp(&self, post: &str) -> Result<Hlc, Skip> {
        self.post(post)?;
        self.batch.timestamps.get(post).copied().ok_or_else(|| Skip::Omitted(format!("the post {post} was not taken")))
    }

    pub(super) fn list(&self, plan: &mut Plan, list: &List) -> Result<(), Skip> {
        let owner = Some(self.account(&list.by)?.key);
        let id = number(plan, list.created, "list");
        plan.set(owner, (Collection::List, key(id, 0)), Value::of(&list.settings), None);
        plan.alias(Alias::List, &list.id, &id.to_string());

        for member in &list.members {
            let Ok(account) = self.account(member).map(|account| account.user) else {
                plan.narrow(format!("its member {member} was not taken"));
                continue;
            };
            plan.set(
                owner,
                (Collection::ListMember, member_key(id, account)),
                Value::of(&ListMember { account }),
                None,
            );
        }
        Ok(())
    }

    pub(super) fn filter(&self, plan: &mut Plan, filter: &Filter) -> Result<(), Skip> {
        let owner = Some(self.account(&filter.by)?.key);
        let id = number(plan, filter.created, "filter");
        plan.set(owner, (Collection::Filter, key(id, 0)), Value::of(&filter.settings), None);
        plan.alias(Alias::Filter, &filter.id, &id.to_string());

        let mut rules =
            Vec::from_iter(filter.keywords.iter().map(|(text, whole)| FilterRule::Keyword(text.clone(), *whole)));
        for post in &filter.posts {
            match (self.post(post), self.timestamp(post)) {
                (Ok((post, _)), Ok(timestamp)) => rules.push(FilterRule::Post(post, timestamp)),
                (_, _) => plan.narrow(format!("the post {post} was not taken")),
            }
        }
        for (rule, rule_id) in rules.iter().zip(id + 1..) {
            plan.set(owner, (Collection::FilterRule, key(id, rule_id)), Value::of(rule), None);
        }
        Ok(())
    }

    /// Remembers that a member's list has a conversation. [`Self::markers`] writes that.
    pub(super) fn conversation(&mut self, plan: &mut Plan, listed: &Conversation) -> Result<(), Skip> {
        let Conversation { id, of, last_post, is_unread } = listed;
        let user = self.account(of)?.user;
        let conversation = *self.messages.get(&key_of(last_post)).ok_or("its last message was not taken")?;
        let attention = self.conversations.get_mut(&user).and_then(|all| all.get_mut(&conversation));
        let attention = attention.ok_or("its account cannot read its last message")?;

        *attention = (*attention).max(if *is_unread { Attention::Unread } else { Attention::Read });
        plan.alias(Alias::Conversation, id, &conversation.to_string());
        Ok(())
    }

    /// Makes sure that nothing is unread again. It comes after everything that notifies.
    pub(super) fn markers(&self, plan: &mut Plan, markers: &Markers) -> Result<(), Skip> {
        let account = self.account(&markers.of)?;
        let now = self.batch.now;
        let home = markers.home.as_ref().and_then(|id| {
            let date = || ids::date_of_ulid(id).or_else(|| ids::date_in(id.parse().ok()?)).map(Hlc::at);
            self.timestamp(id).ok().or_else(date)
        });
        let cleared = markers.oldest_notification.map_or(now, |oldest| Wall(oldest.0.saturating_sub(DELIVERY_DELAY)));

        let timestamps = [
            (Collection::NotificationsRead, Some(Hlc::at(markers.unread_after.unwrap_or(now)))),
            (Collection::NotificationsCleared, Some(Hlc::at(cleared))),
            (Collection::HomeRead, home),
        ];
        for (collection, timestamp) in timestamps {
            if let Some(text) = timestamp.and_then(|timestamp| timestamp.0.to_string().parse().ok()) {
                plan.set_own(account.key, collection, Value::Text(text));
            }
        }

        for (conversation, attention) in self.conversations.get(&account.user).into_iter().flatten() {
            let collection = match attention {
                Attention::Removed => Collection::ConversationRemoved,
                Attention::Read => Collection::ConversationRead,
                Attention::Unread => continue,
            };
            let marker = Value::of(&Marker { upto: Hlc::at(now) });
            plan.set(Some(account.key), (collection, RecordKey::Id(conversation.0)), marker, None);
        }
        Ok(())
    }
}

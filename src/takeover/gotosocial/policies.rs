//! Converts interaction policies. Gaggle limits only replies and quotes, and has no manual approval.

use crate::items::{Act, Item, RemoteRule, Target};
use crate::source::row::Row;
use gaggle_client::v2::{Collection, QuotePolicy, ReplyDefaults, ReplyPolicy, Value, Visibility};

/// One rule of a policy, unless it is null.
fn rule(policy: &Row, name: &str) -> Option<Row> {
    Some(policy.json(name)).filter(serde_json::Value::is_object).map(Row::of)
}

/// What stays of one policy.
#[derive(Default)]
pub(super) struct Limits {
    pub(super) replies: Option<ReplyPolicy>,
    /// Nobody quotes a post that not everybody could boost.
    pub(super) quotes: Option<QuotePolicy>,
    pub(super) narrowings: Vec<&'static str>,
}

impl Limits {
    /// The limits in a column, for a post with this visibility. A rule that is null limits nobody, but an empty one everybody.
    pub(super) fn of(row: &Row, column: &str, visibility: Visibility) -> Self {
        let policy = row.object(column);
        let rule = |name| rule(&policy, name);
        let mut limits = Self::default();
        if visibility == Visibility::Direct {
            return limits;
        }

        let readers = if visibility.is_restricted() { "followers" } else { "public" };
        let is_limited = |rule: &Row| !rule.list("Always").iter().any(|name| name == readers || name == "public");
        if let Some(replies) = rule("CanReply") {
            let always = replies.list("Always");
            let groups =
                always.iter().map(String::as_str).filter(|name| matches!(*name, "public" | "followers" | "following"));
            limits.replies = ReplyPolicy::named(groups).ok();
            let has_others = !replies.list("WithApproval").is_empty() || always.iter().any(|name| name.contains("://"));
            let reason = "those who needed approval to reply, or whom it named, can no longer reply";
            limits.narrowings.extend(has_others.then_some(reason));
        }

        let limits_boosts = !visibility.is_restricted() && rule("CanAnnounce").as_ref().is_some_and(is_limited);
        limits.quotes = limits_boosts.then_some(QuotePolicy::Nobody);
        if limits_boosts || rule("CanLike").as_ref().is_some_and(is_limited) {
            limits.narrowings.push("its limits on likes and boosts end");
        }
        limits
    }
}

/// The rules of a remote post. They stay whole, because its own server applies them.
pub(super) fn remote_rules(post: &Row) -> Vec<RemoteRule> {
    let policy = post.object("interaction_policy");
    let convert = |(stored, name)| {
        let rule = rule(&policy, stored)?;
        Some(RemoteRule { name, automatic: rule.list("Always"), manual: rule.list("WithApproval") })
    };
    let names = [("CanLike", "canLike"), ("CanReply", "canReply"), ("CanAnnounce", "canAnnounce")];
    names.into_iter().filter_map(convert).collect()
}

/// The items for the defaults in the settings of an account.
pub(super) fn defaults(account: &str, settings: &Row) -> Vec<Item> {
    let all =
        [("public", Visibility::Public), ("unlocked", Visibility::Unlisted), ("followers_only", Visibility::Private)];
    let all = all.map(|(name, visibility)| Limits::of(settings, &format!("interaction_policy_{name}"), visibility));
    let [public, unlisted, private] = all.each_ref().map(|limits| limits.replies.unwrap_or_default());
    let defaults = ReplyDefaults { public, unlisted, private };

    let record = Act::of(account, Collection::ReplyDefaults, Target::Own).with(Value::of(&defaults));
    let narrowings = all.iter().flat_map(|limits| &limits.narrowings);
    let narrowings = narrowings.map(|reason| Item::Narrowed(format!("for each new post, {reason}")));
    (defaults != ReplyDefaults::default()).then(|| record.into()).into_iter().chain(narrowings).collect()
}

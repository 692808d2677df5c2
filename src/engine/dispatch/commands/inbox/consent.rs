//! Stores a remote author's approvals of quotes and replies, and revokes those of quotes.

use super::steps::{Sender, update};
use crate::dispatch::commands::plan::Plan;
use crate::social::tables::names;
use crate::social::tables::posts::{self, PostRow};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::{Interaction, Stamps};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value};

fn stamps(sender: Sender<'_>, key: &RecordKey) -> Stamps {
    sender.view.value(sender.user, Collection::Stamps, key).get().unwrap_or_default()
}

/// The approval of a local post is sent on to its readers, so only the first one counts, and only that of its target.
pub(super) fn approve(sender: Sender<'_>, plan: &mut Plan, post: &PostId, interaction: Interaction, stamp: &str) {
    let rows = sender.view.rows;
    let key = RecordKey::Post(post.clone());
    let is_quote = interaction == Interaction::Quote;
    let target = posts::find(rows, post).and_then(|(_, row)| {
        PostRow::decode(&row).and_then(|row| if is_quote { row.extension.quote } else { row.reply_to })
    });
    // The stamp of a remote quote is stored before that quote.
    if names::is_remote(rows, post.author) || target.is_some_and(|target| target.author == sender.user) {
        let mut all = stamps(sender, &key);
        let own = if is_quote { &mut all.quote } else { &mut all.reply };
        own.get_or_insert_with(|| stamp.to_owned());
        update(sender, plan, Collection::Stamps, key, Value::of(&all));
    }
}

pub(super) fn revoke(sender: Sender<'_>, plan: &mut Plan, quote: &PostId) {
    update(sender, plan, Collection::QuoteRevocation, RecordKey::Post(quote.clone()), Value::On);
    remove_stamp(sender, plan, quote);
}

/// Without a revocation, this makes a quote pending again.
pub(super) fn remove_stamp(sender: Sender<'_>, plan: &mut Plan, quote: &PostId) {
    let key = RecordKey::Post(quote.clone());
    if let all @ Stamps { quote: Some(_), .. } = stamps(sender, &key) {
        update(sender, plan, Collection::Stamps, key, Value::of(&Stamps { quote: None, ..all }));
    }
}

//! Imports the privacy settings of an archive's account, each only if it is stricter than the one here.

use serde_json::json;

use super::old_profile::Choices;
use super::profile::IMPORTED;
use super::report::{Error, Report};
use gaggle_base::capability;
use gaggle_client::v2::{
    Action, Client, Collection, Operation, Preferences, Profile, ProfileUpdate, RecordKey, ReplyDefaults, Value, reads,
};

impl Choices {
    pub(super) async fn import(&self, client: &Client, me: &Profile, report: &mut Report) -> Result<(), Error> {
        let preferences = Preferences::of(me);
        let mut update = ProfileUpdate::default();
        let mut parts = Vec::new();

        for (collection, here, part) in [
            (Collection::SearchOptOut, me.search_opt_out, "search opt-out"),
            (Collection::NoIndex, me.noindex, "hiding from search engines"),
            (Collection::HiddenFollows, me.hides_follows, "hiding follows"),
        ] {
            if self.toggles.contains(&collection) && here.is_none() {
                update.ops.push(Operation::set_own(collection, Value::On));
                parts.push(part);
            }
        }
        if self.web_visibility > me.web_visibility.unwrap_or_default() {
            update.ops.push(Operation::set_own(Collection::WebVisibility, self.web_visibility.value()));
            parts.push("hiding from visitors");
        }
        if self.visibility > me.default_visibility.unwrap_or(preferences.visibility()) {
            update.visibility = Some(self.visibility);
            parts.push("default visibility");
        }
        if self.quote_policy > preferences.quote_policy.unwrap_or_default() {
            update.preferences.push(json!({"quote_policy": self.quote_policy}).to_string());
            parts.push("who can quote");
        }
        if self.members_only == Some(true) || self.feed == Some(false) {
            client.require(capability::NARROW_DEFAULTS).await?;
        }
        if self.members_only == Some(true) && preferences.members_only != Some(true) {
            update.preferences.push(json!({"members_only": true}).to_string());
            parts.push("posts for members only");
        }
        if self.feed == Some(false) && preferences.feed != Some(false) {
            update.preferences.push(json!({"feed": false}).to_string());
            parts.push("hiding the feed");
        }
        if self.replies != ReplyDefaults::default() {
            let stored = client.read(reads::records::value(Collection::ReplyDefaults, RecordKey::Own)).await?;
            if stored.get::<ReplyDefaults>().unwrap_or_default() == ReplyDefaults::default() {
                update.ops.push(Operation::set_own(Collection::ReplyDefaults, Value::of(&self.replies)));
                parts.push("who can reply");
            }
        }
        let locks = self.is_locked && !me.locked;
        update.locked = locks.then_some(true);

        if locks || !parts.is_empty() {
            client.perform(Action::UpdateProfile(update)).await?;
        }
        if locks {
            report.note("new followers now need your approval, as on the old site", &me.name);
        }
        parts.into_iter().for_each(|part| report.note(IMPORTED, part));
        Ok(())
    }
}

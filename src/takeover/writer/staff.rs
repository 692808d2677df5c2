//! Plans the moderators' history, the emoji, and what the site tells its members of the takeover.

use super::plan::Plan;
use super::state::{Skip, Writer};
use crate::items::{Act, Decision, Media, Target};
use gaggle_base::time::Wall;
use gaggle_base::{convert, limits};
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Collection, RecordKey, Value};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};
use gaggle_protocol::model::users::strike::{Measure, Strike};

impl Writer {
    /// Writes entries of the audit log, as many as the text needs. A warning that holds also becomes a strike.
    pub(super) fn decision(&self, plan: &mut Plan, decision: &Decision) -> Result<(), Skip> {
        let account = decision.about.as_ref().map(|id| self.account(id)).transpose()?.map(|account| account.user);
        let by = decision.by.as_ref().and_then(|id| self.account(id).ok()).map(|account| account.user);
        let text = convert::plain(&decision.text);
        let chars = Vec::from_iter(text.chars());
        let pieces = Vec::from_iter(chars.chunks(limits::AUDIT_DETAIL_CHARS_MAX).map(String::from_iter));

        // The log has the newest entry first, so the first piece gets the latest date.
        for (number, index) in (0..).zip((0..pieces.len().max(1)).rev()) {
            let event = Event { by, action: decision.action.to_owned(), account, detail: pieces.get(index).cloned() };
            let key = (Collection::AuditLog, RecordKey::Id(plan.key(&format!("entry {index}"))));
            plan.set(None, key, Value::of(&event), Some(Wall(decision.at.0 + 10 * number)));
        }
        plan.require();
        if let Some(account) = account.filter(|_| decision.is_warning) {
            let key = (Collection::Strike, RecordKey::Id(Strike::key(account, plan.key("strike").0)));
            plan.set(None, key, Value::of(&Strike::new(account, Measure::Warn, &text)), Some(decision.at));
        }
        Ok(())
    }

    /// Gaggle ignores the case of a name, so only the first of two such emoji is taken.
    pub(super) fn emoji(&mut self, plan: &mut Plan, name: &str, media: &Media) -> Result<(), Skip> {
        if self.emoji.contains(name) {
            return Err("its name differs only in case from that of an earlier one: rename it".into());
        }
        self.picture(plan, &Act::of_staff(Collection::Emoji, Target::Tag(name.to_owned())), media)?;
        self.emoji.insert(name.to_owned());
        Ok(())
    }

    /// The notification that tells an account what it has lost, if that is a member.
    pub(crate) fn notice(&self, account: &str, text: String, now: Wall) -> Option<Plan> {
        let user = self.account(account).ok().map(|account| account.user).filter(|user| self.is_local(*user))?;
        let mut plan = Plan::new(format!("the notification of {account}"), now);
        let notice = SiteNotice { to: Addressee::Account(user), subject: Subject::Narrowed { text } };
        plan.set(None, (Collection::SiteNotice, RecordKey::Id(plan.key("notice"))), Value::of(&notice), None);
        Some(plan)
    }
}

//! Passes each item to the function for its kind.

use super::plan::Plan;
use super::state::{Skip, Writer};
use crate::items::Item;
use gaggle_base::time::Hlc;
use gaggle_client::v2::Collection;
use gaggle_client::v2::former::Alias;
use gaggle_web::ids;

impl Writer {
    /// Adds the requests for the items of one row to its plan. The first item decides whether the row is taken.
    pub(crate) fn plan(&mut self, plan: &mut Plan, items: &[Item]) -> Result<(), Skip> {
        for (index, item) in items.iter().enumerate() {
            match self.item(plan, item) {
                Err(Skip::Omitted(reason)) if index > 0 => plan.narrow(reason),
                result => result?,
            }
        }
        Ok(())
    }

    fn item(&mut self, plan: &mut Plan, item: &Item) -> Result<(), Skip> {
        match item {
            Item::Narrowed(reason) => plan.narrow(reason),
            Item::Member(member) => self.member(plan, member)?,
            Item::Remote { id, handle, document } => self.remote_account(plan, id, handle, document)?,
            Item::Act(act) => {
                self.act(plan, act, act.value.clone())?;
                self.count(act.by.as_deref(), act.collection)?;
                self.note_staff(act);
            }
            Item::Follow(follow) => {
                self.follow(plan, follow)?;
                self.count(Some(&follow.by), Collection::Follow)?;
            }
            Item::Deletion { by, post } => self.deletion(plan, by, post)?,
            Item::Post(post) => self.new_post(plan, post)?,
            Item::Scheduled(post) => self.scheduled_post(plan, post)?,
            Item::Boost(act, visibility) => self.boost(plan, act, *visibility)?,
            Item::Vote(act, choices) => self.vote(plan, act, choices)?,
            Item::Picture(act, media) => self.picture(plan, act, media)?,
            Item::PollId { id, post } => plan.alias(Alias::Poll, id, &ids::of_timestamp(self.timestamp(post)?)),
            Item::MutedThread { by, posts } => self.muted_thread(plan, by, posts)?,
            Item::List(list) => self.list(plan, list)?,
            Item::Filter(filter) => self.filter(plan, filter)?,
            Item::Report(report) => self.report(plan, report)?,
            Item::Decision(decision) => self.decision(plan, decision)?,
            Item::Emoji(name, media) => self.emoji(plan, name, media)?,
            Item::AutoDelete(by, policy) => self.auto_delete(plan, by, policy)?,
            Item::App(app) => super::logins::app(plan, app)?,
            Item::Token(token) => self.token(plan, token)?,
            Item::Conversation(conversation) => self.conversation(plan, conversation)?,
            Item::Markers(markers) => self.markers(plan, markers)?,
            Item::NotificationId(id, at) => plan.alias(Alias::Notification, id, &ids::of_timestamp(Hlc::at(*at))),
            Item::Contact(account) => self.contact(plan, account)?,
        }
        Ok(())
    }
}

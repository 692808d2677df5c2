//! What arrives for CHAT and the prompt: answers, and what the feed of the timeline tells.

use crate::chat::completion::POSTS_MAX;
use crate::chat::{Bell, Chat, Effect, Place, Until};
use crate::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::{Paint, at_place, day_text, minutes_text, told_deleted};
use crate::posts::KnownPost;
use crate::short_id::short_id;
use gaggle_base::id::RequestId;
use gaggle_client::PostId;
use gaggle_client::v2::{NotificationKind, PostView, StreamEvent};

/// People of whom the live area may tell that they posted.
const LATELY_MAX: usize = 20;
/// Printed posts of which a change is told.
const PRINTED_MAX: usize = 500;

impl Chat {
    /// Takes the answer to a post or a command, with what it printed.
    pub(crate) fn handle_answer(&mut self, id: &RequestId, answer: Result<String, Failure>) -> Vec<Effect> {
        let at = self.pending.iter().position(|pending| pending.id == *id);
        match answer {
            Ok(printed) => {
                self.unsure.retain(|_, unsure| unsure != id);
                if let Some(at) = at {
                    self.pending[at].is_answered = true;
                    self.drop_done();
                }
                let printed = printed.trim_end();
                // The feed need not tell it again.
                self.printed.retain(|(post, _)| !printed.starts_with(&told_deleted(post.request.as_str())));
                if printed.is_empty() { Vec::new() } else { vec![Effect::Print(printed.to_owned())] }
            }
            Err(failure) => {
                let pending = at.map(|at| self.pending.remove(at));
                let (typed, until) = pending.map_or_else(Default::default, |pending| (pending.typed, pending.until));
                // Other commands do no harm twice, and typed again later they may mean something else.
                let verb = typed.trim_start_matches('/').split_whitespace().next().unwrap_or_default().to_lowercase();
                let is_post = until == Until::Shown || ["post", "reply", "dm"].contains(&verb.as_str());
                if is_post && failure.kind == Kind::OutcomeUnknown {
                    self.unsure.insert(typed.clone(), id.clone());
                }
                match until {
                    Until::Shown => self.give_back(&typed, &failure),
                    // The Up key brings a command back.
                    Until::Answered => vec![self.refused(&typed, &failure)],
                }
            }
        }
    }

    /// Offers these posts to Tab: commands have shown them.
    pub(crate) fn add_posts(&mut self, posts: &[KnownPost]) {
        for post in &posts[posts.len().saturating_sub(POSTS_MAX)..] {
            let about = format!("{}: {}", escape(&post.author), escape(&post.text));
            self.known.add_post(&short_id(post.id.request.as_str()), about);
        }
    }

    /// Leaves out what is no longer on its way. At the prompt there is no feed that would show a post.
    pub(super) fn drop_done(&mut self) {
        let has_feed = self.place == Place::Chat;
        self.pending.retain(|pending| !pending.is_answered || (has_feed && pending.until == Until::Shown));
    }

    /// Takes what the feed of the timeline and the notifications tells.
    pub(crate) fn handle_item(&mut self, item: &StreamEvent) -> Vec<Effect> {
        match item {
            StreamEvent::Post(post) => self.handle_post(post),
            StreamEvent::Edited(post) => self.handle_edit(post),
            StreamEvent::Deleted { post, .. } if self.is_printed(post) && !self.is_deleting(post) => {
                vec![Effect::Print(self.output.deleted_text(post.request.as_str()))]
            }
            StreamEvent::Deleted { .. } | StreamEvent::Gone { .. } => Vec::new(),
            StreamEvent::Notification { notification, .. } => match (notification.kind, &notification.post) {
                // It may be somebody's whom the person has not joined.
                (NotificationKind::Mention | NotificationKind::Reply, Some(post)) => self.handle_post(post),
                _ => {
                    self.known.people.insert(notification.by.clone());
                    let time = minutes_text(notification.created_at());
                    let line = || self.output.notification_at(&time, notification);
                    vec![Effect::Print(at_place(self.prefix(), line))]
                }
            },
            _ => Vec::new(),
        }
    }

    fn is_printed(&self, post: &PostId) -> bool {
        self.printed.iter().any(|(printed, _)| printed == post)
    }

    fn note_printed(&mut self, post: &PostView) {
        self.printed.push_front((post.post_id(), post.details.edited));
        self.printed.truncate(PRINTED_MAX);
    }

    /// Whether a command that was typed here, and has no answer yet, will tell that one's own post is gone.
    fn is_deleting(&self, post: &PostId) -> bool {
        let is_delete = |typed: &str| typed.trim_start_matches([' ', '/']).to_ascii_lowercase().starts_with("delete");
        let mut commands = self.pending.iter().filter(|pending| pending.until == Until::Answered);
        post.author == self.me.user && commands.any(|command| is_delete(&command.typed))
    }

    /// After a pause, the feed tells a post with its newest text, and then the edits.
    fn handle_edit(&mut self, post: &PostView) -> Vec<Effect> {
        let id = post.post_id();
        let known = self.printed.iter().find(|(printed, _)| *printed == id).map(|(_, edited)| *edited);
        // Of one's own posts, an older one may be edited, too.
        let is_news = known.map_or(post.details.user == self.me.user, |edited| edited != post.details.edited);
        if !is_news {
            return Vec::new();
        }
        self.printed.retain(|(printed, _)| *printed != id);
        self.note_printed(post);
        vec![self.line(post)]
    }

    pub(super) fn handle_post(&mut self, post: &PostView) -> Vec<Effect> {
        self.pending.retain(|pending| pending.id != post.id);
        self.unsure.retain(|_, unsure| *unsure != post.id);
        if self.is_printed(&post.post_id()) && post.details.boosted_by.is_none() {
            // It came as a notification, too.
            return Vec::new();
        }
        self.note_printed(post);
        self.known.add_post(
            &short_id(post.id.as_str()),
            format!("{}: {}", escape(&post.author), escape(&post.headline().replace('\n', " "))),
        );
        let at = post.listed_at();
        let author = post.details.boosted_by.as_ref().unwrap_or(&post.author);
        if *author != self.me.name {
            self.lately.retain(|(name, _)| name != author);
            self.lately.insert(0, (author.clone(), at));
            self.lately.truncate(LATELY_MAX);
            self.known.people.insert(author.clone());
        }
        let mut effects = Vec::new();
        let day = day_text(at);
        if day != self.day {
            effects.push(Effect::Print(self.output.paint(Paint::Dim, &day)));
            self.day = day;
        }
        effects.push(self.line(post));
        if self.bell == Bell::On && self.is_for_me(post) {
            effects.push(Effect::Ring);
        }
        effects
    }

    fn line(&self, post: &PostView) -> Effect {
        let name = if self.is_for_me(post) { Paint::Attention } else { Paint::Name };
        let line = || self.output.post_at(&minutes_text(post.listed_at()), name, post);
        Effect::Print(at_place(self.prefix(), line))
    }

    /// Whether a post mentions the user, is addressed to the user, or replies to one of the user's posts.
    fn is_for_me(&self, post: &PostView) -> bool {
        let is_reply = post.details.reply_to.as_ref().is_some_and(|to| to.author == self.me.user);
        let names_me = |name: &str| name.eq_ignore_ascii_case(&self.me.name);
        let is_recipient = post.details.recipients().contains(&self.me.user);
        post.author != self.me.name && (is_reply || is_recipient || post.mentions().any(names_me))
    }
}

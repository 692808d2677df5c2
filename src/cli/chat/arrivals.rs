//! Handles what the cluster sends to CHAT and the prompt: responses to requests, and the events of the live feed.

use crate::chat::completion::POSTS_MAX;
use crate::chat::{Bell, Chat, Effect, Place, Until};
use crate::display::escape::escape;
use crate::display::short_id::short_id;
use crate::failure::{Failure, Kind};
use crate::output::{Paint, at_place, day_text, minutes_text, told_deleted};
use crate::posts::KnownPost;
use gaggle_base::id::RequestId;
use gaggle_client::PostId;
use gaggle_client::v2::{NotificationKind, PostView, StreamEvent};

/// The most recent authors that are remembered for the live area's status line.
const RECENT_AUTHORS_MAX: usize = 20;
/// The most printed posts that are remembered, so that their edits and deletions can be reported.
const PRINTED_MAX: usize = 500;

impl Chat {
    /// Handles the result of a post or a command. On success, `answer` is the text to print.
    pub(crate) fn handle_answer(&mut self, id: &RequestId, answer: Result<String, Failure>) -> Vec<Effect> {
        let at = self.pending.iter().position(|pending| pending.id == *id);
        match answer {
            Ok(printed) => {
                self.retry_ids.retain(|_, retry_id| retry_id != id);
                if let Some(at) = at {
                    self.pending[at].is_answered = true;
                    self.drop_done();
                }
                let printed = printed.trim_end();
                // If this reports a deletion, forget the post, so that the feed does not report it again.
                self.printed.retain(|(post, _)| !printed.starts_with(&told_deleted(post.request.as_str())));
                if printed.is_empty() { Vec::new() } else { vec![Effect::Print(printed.to_owned())] }
            }
            Err(failure) => {
                let pending = at.map(|at| self.pending.remove(at));
                let (typed, until) = pending.map_or_else(Default::default, |pending| (pending.typed, pending.until));
                // Only posts keep their request id for a retry. Other commands are harmless to repeat, and the same
                // line may mean something else later.
                let verb = typed.trim_start_matches('/').split_whitespace().next().unwrap_or_default().to_lowercase();
                let is_post = until == Until::Shown || ["post", "reply", "dm"].contains(&verb.as_str());
                if is_post && failure.kind == Kind::OutcomeUnknown {
                    self.retry_ids.insert(typed.clone(), id.clone());
                }
                match until {
                    Until::Shown => self.restore_input(&typed, &failure),
                    // A command is not restored to the input, because the Up key recalls it.
                    Until::Answered => vec![self.refused(&typed, &failure)],
                }
            }
        }
    }

    /// Adds posts that a command has shown to the candidates for Tab completion.
    pub(crate) fn add_posts(&mut self, posts: &[KnownPost]) {
        for post in &posts[posts.len().saturating_sub(POSTS_MAX)..] {
            let about = format!("{}: {}", escape(&post.author), escape(&post.text));
            self.known.add_post(&short_id(post.id.request.as_str()), about);
        }
    }

    /// Removes finished requests. In CHAT, a post stays pending until the feed shows it. The prompt has no feed.
    pub(super) fn drop_done(&mut self) {
        let has_feed = self.place == Place::Chat;
        self.pending.retain(|pending| !pending.is_answered || (has_feed && pending.until == Until::Shown));
    }

    /// Handles an event of the live feed, which carries the home timeline and notifications.
    pub(crate) fn handle_item(&mut self, item: &StreamEvent) -> Vec<Effect> {
        match item {
            StreamEvent::Post(post) => self.handle_post(post),
            StreamEvent::Edited(post) => self.handle_edit(post),
            StreamEvent::Deleted { post, .. } if self.is_printed(post) && !self.is_deleting(post) => {
                vec![Effect::Print(self.output.deleted_text(post.request.as_str()))]
            }
            StreamEvent::Deleted { .. } | StreamEvent::Gone { .. } => Vec::new(),
            StreamEvent::Notification { notification, .. } => match (notification.kind, &notification.post) {
                // Print the post itself, because the user may not follow its author.
                (NotificationKind::Mention | NotificationKind::Reply, Some(post)) => self.handle_post(post),
                _ => {
                    self.known.people.insert(notification.by.clone());
                    let time = minutes_text(notification.created_at());
                    let line = || self.output.notification_at(&time, notification);
                    vec![Effect::Print(at_place(self.prefix(), line))]
                }
            },
        }
    }

    fn is_printed(&self, post: &PostId) -> bool {
        self.printed.iter().any(|(printed, _)| printed == post)
    }

    fn note_printed(&mut self, post: &PostView) {
        self.printed.push_front((post.post_id(), post.details.edited));
        self.printed.truncate(PRINTED_MAX);
    }

    /// Whether the post is the user's own and a `delete` command is pending, whose response will report the deletion.
    fn is_deleting(&self, post: &PostId) -> bool {
        let is_delete = |typed: &str| typed.trim_start_matches([' ', '/']).to_ascii_lowercase().starts_with("delete");
        let mut commands = self.pending.iter().filter(|pending| pending.until == Until::Answered);
        post.author == self.me.user && commands.any(|command| is_delete(&command.typed))
    }

    /// Prints an edited post, unless this revision was already printed. That happens after a pause, when the feed
    /// delivers a post with its latest text and then its edits.
    fn handle_edit(&mut self, post: &PostView) -> Vec<Effect> {
        let id = post.post_id();
        let known = self.printed.iter().find(|(printed, _)| *printed == id).map(|(_, edited)| *edited);
        // Edits of the user's own posts are shown even if the original was never printed.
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
        self.retry_ids.retain(|_, retry_id| *retry_id != post.id);
        if self.is_printed(&post.post_id()) && post.details.boosted_by.is_none() {
            // A post can arrive twice: in the timeline and as a notification.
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
            self.recent_authors.retain(|(name, _)| name != author);
            self.recent_authors.insert(0, (author.clone(), at));
            self.recent_authors.truncate(RECENT_AUTHORS_MAX);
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

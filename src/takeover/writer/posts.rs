//! Plans posts with their edits, and scheduled posts.

use std::collections::BTreeSet;

use super::media::alias_files;
use super::plan::{Plan, name_of};
use super::remote_posts;
use super::state::{Account, KnownPoll, KnownPost, Relations, Skip, Writer};
use super::text::{fit, fit_line};
use crate::items::{self, Post, Version};
use crate::memo::Effect;
use gaggle_base::id::{PostText, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::text::{Format, NO_TEXT, TextLimit};
use gaggle_client::v2::consent::Stamps;
use gaggle_client::v2::former::{Alias, former_post};
use gaggle_client::v2::remote::{ENDLESS_POLL_SECONDS, RemoteTally};
use gaggle_client::v2::{
    Attachment, Change, Collection, NewPost, Operation, Poll, PostId, Presentation, RecordKey, Revision, Value,
    Visibility, key_of,
};
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::job::ScheduledPost;
use gaggle_protocol::model::posts::app::PostApp;
use gaggle_web::ids;

/// The most bytes of the earlier versions of a post that are taken. A host admits only its share of a post's history.
const HISTORY_BYTES_MAX: usize = limits::EDIT_HISTORY_BYTES_MAX / 32;
/// The most characters of a content warning that are taken, if its post is too long with it.
const WARNING_CHARS_MAX: usize = 1_000;

/// The last versions of a post that the cluster has space for.
fn kept_versions<'a>(plan: &mut Plan, versions: &'a [Version]) -> &'a [Version] {
    let bytes = |version: &Version| {
        let descriptions = version.media.iter().map(|media| 300 + media.description.as_ref().map_or(0, String::len));
        version.text.len() + version.warning.len() + descriptions.sum::<usize>()
    };
    let mut total = 0;
    let fits = |version: &&Version| {
        total += bytes(version);
        total <= HISTORY_BYTES_MAX
    };
    let count = 1 + versions.iter().rev().skip(1).take(limits::WIDE_EDITS_MAX - 1).take_while(fits).count();
    if count < versions.len() {
        plan.narrow(format!("it keeps the last {count} of its {} versions", versions.len()));
    }
    &versions[versions.len().saturating_sub(count)..]
}

/// The poll of a post with this date.
fn poll_of(poll: &items::Poll, created: Wall) -> Poll {
    let seconds = poll.ends.and_then(|ends| u32::try_from(ends.0.saturating_sub(created.0) / 1_000_000).ok());
    Poll {
        options: poll.options.iter().map(|(option, _)| option.replace(char::is_control, " ")).collect(),
        seconds: seconds.unwrap_or(ENDLESS_POLL_SECONDS),
        multiple: poll.is_multiple,
        hide_totals: poll.hides_totals == Some(true),
    }
}

/// Stores the result of a local poll that has ended. The former server may have deleted votes that it has counted.
fn keep_result(plan: &mut Plan, by: Account, post: &PostId, poll: &items::Poll) {
    let counts = Vec::from_iter(poll.options.iter().map(|(_, votes)| *votes));
    let votes = counts.iter().fold(0, |sum, count| count.saturating_add(sum));
    if votes > 0 {
        let tally = RemoteTally { counts, voters: poll.voters.unwrap_or(votes), ends: None };
        plan.set(Some(by.key), (Collection::RemoteTally, RecordKey::Post(post.clone())), Value::of(&tally), None);
    }
}

/// One version as a request has it.
struct Content {
    text: PostText,
    presentation: Box<Presentation>,
    attachments: Vec<Attachment>,
}

impl Writer {
    /// The post that another one refers to, if it was taken. Most posts come after those that they refer to.
    fn referred(&self, own: &str, other: Option<&String>) -> Result<Option<(PostId, KnownPost)>, Skip> {
        let Some(other) = other.filter(|other| *other != own) else { return Ok(None) };
        let may_come = !self.has_all_posts && (other.len(), other.as_str()) > (own.len(), own);
        if may_come || self.waiting.contains(other) {
            return Err(Skip::Later);
        }
        Ok(self.post(other).ok())
    }

    fn relations(&self, plan: &mut Plan, post: &Post, author: Account) -> Result<Relations, Skip> {
        let parent = self.referred(&post.id, post.parent.as_ref())?;
        let quote = self.referred(&post.id, post.quote.as_ref().map(|quote| &quote.post))?;
        if post.quote.is_some() && quote.is_none() {
            plan.narrow("the post that it quotes was not taken");
        }

        let mut seen = BTreeSet::from([author.user]);
        let known = post.recipients.iter().filter_map(|id| self.account(id).ok());
        let mut recipients = Vec::from_iter(known.map(|account| account.user).filter(|user| seen.insert(*user)));
        // Other servers have their copies, so members are preferred.
        recipients.sort_by_key(|user| !self.is_local(*user));
        if recipients.len() > limits::POST_RECIPIENTS_MAX && post.visibility.is_restricted() {
            plan.narrow(format!("it keeps {} of its {} recipients", limits::POST_RECIPIENTS_MAX, recipients.len()));
        }
        recipients.truncate(limits::POST_RECIPIENTS_MAX);
        recipients.sort_unstable();

        // A remote reply keeps its date only if that follows its parent's.
        let earliest = parent.as_ref().filter(|_| post.remote.is_some()).map(|(_, known)| Wall(known.date.0 + 10));
        let date = plan.past(post.created).max(earliest.unwrap_or_default());
        let has_narrow_target = parent.iter().chain(&quote).any(|(_, known)| known.is_narrow);
        plan.is_ordered = has_narrow_target;
        let [parent, quote] = [parent, quote].map(|post| post.map(|(id, _)| id));
        Ok(Relations { parent, quote, recipients, date, has_narrow_target })
    }

    fn content(&self, plan: &mut Plan, post: &Post, version: &Version, appendix: &str) -> Result<Content, Skip> {
        let is_local = |domain: &str| self.domains.iter().any(|own| own.eq_ignore_ascii_case(domain));
        let text = Format::of(version.is_markdown).shorten_local_mentions(&version.text, is_local) + appendix;
        let fits = TextLimit::of_site(Some(limits::LONG_POST_CHARS_MAX)).check(&text, &version.warning).is_ok();
        let [text_max, warning_max] =
            if fits { [usize::MAX; 2] } else { [limits::LONG_POST_CHARS_MAX - WARNING_CHARS_MAX, WARNING_CHARS_MAX] };

        let presentation = Presentation {
            warning: fit_line(plan, "content warning", &version.warning, warning_max),
            sensitive: version.is_sensitive,
            unlisted: post.visibility == Visibility::Unlisted,
            language: version.language.as_ref().and_then(|language| language.parse().ok()),
        };
        let text = fit(plan, "text", &text, text_max).or_else(|| NO_TEXT.parse().ok()).ok_or("it has no text")?;
        Ok(Content { text, presentation: Box::new(presentation), attachments: self.attachments(plan, &version.media) })
    }

    /// The request for the first of some versions of a local post, and the text that each of them ends with.
    fn request(
        &self,
        plan: &mut Plan,
        post: &Post,
        first: &Version,
        with: &Relations,
    ) -> Result<(NewPost, String), Skip> {
        let mut poll = post.poll.as_ref().map(|poll| Box::new(poll_of(poll, with.date)));
        let mut appendix = String::new();
        if let Some(reason) = poll.as_ref().and_then(|poll| poll.check().err()) {
            plan.narrow(format!("its poll is now text, because {reason}"));
            let options = post.poll.iter().flat_map(|poll| &poll.options);
            appendix = options.map(|(option, votes)| format!("\n{option} ({votes})")).collect();
            poll = None;
        }

        let Content { text, presentation, attachments } = self.content(plan, post, first, &appendix)?;
        let to = with.recipients.iter().filter(|_| post.visibility.is_restricted());
        let request = NewPost {
            reply_to: with.parent.clone(),
            presentation: Some(presentation),
            visibility: Some(post.visibility),
            to: to.copied().map(name_of).collect(),
            attachments: Some(attachments).filter(|all| !all.is_empty()),
            poll,
            quote: with.quote.clone(),
            quote_policy: post.quote_policy,
            reply_policy: post.reply_policy,
            app: post.app.as_ref().map(|(name, website)| Box::new(PostApp::new(name, website.as_deref()))),
            is_markdown: first.is_markdown.filter(|is_markdown| *is_markdown),
            members_only: post.is_local_only.then_some(true),
            ..NewPost::new(text)
        };
        Ok((request, appendix))
    }

    /// Writes a local post, and returns its id and its poll.
    fn local_post(
        &self,
        plan: &mut Plan,
        post: &Post,
        by: Account,
        with: &Relations,
    ) -> Result<(PostId, Option<Poll>), Skip> {
        let id = former_post(by.user, &post.id).ok_or("its id is invalid")?;
        let versions = kept_versions(plan, &post.versions);
        let (first, edits) = versions.split_first().ok_or("it has no text")?;
        let (request, appendix) = self.request(plan, post, first, with)?;
        let poll = request.poll.as_deref().cloned();
        let alias = Alias::Post.key(&post.id);

        let request = NewPost { created: Some(Hlc::at(with.date)), former: Some(alias), ..request };
        let mut revisions = Vec::new();
        let mut at = with.date;
        for (number, version) in (1..).zip(edits) {
            let Content { text, presentation, attachments } = self.content(plan, post, version, &appendix)?;
            let change = Change {
                text: Some(text),
                presentation: Some(presentation),
                attachments: Some(attachments),
                is_markdown: version.is_markdown,
                ..Change::default()
            };
            at = version.at.max(Wall(at.0 + 10));
            let op = Operation::Revision(Revision { post: id.clone(), change });
            revisions.push(plan.request(Some(by.key), plan.id(&format!("edit {number}")), op, Some(at)));
        }
        plan.push(Some(by.key), id.request.clone(), Operation::Post(request), None).edits = revisions;

        let mut aliased = BTreeSet::new();
        for media in versions.iter().flat_map(|version| &version.media).filter(|one| aliased.insert(&one.original.path))
        {
            if let Ok(attachment) = self.attachment(plan, media) {
                alias_files(plan, by.user, media, &attachment);
            }
        }
        Ok((id, poll))
    }

    pub(super) fn new_post(&mut self, plan: &mut Plan, post: &Post) -> Result<(), Skip> {
        let by = self.account(&post.by)?;
        let with = self.relations(plan, post, by)?;
        let (id, poll) = match (&post.remote, &self.actor(by.user)) {
            (None, None) => self.local_post(plan, post, by, &with)?,
            (Some(remote), Some(author)) => {
                remote_posts::write(plan, (&self.base, self.began), author, post, remote, &with)?
            }
            (_, _) => return Err("it is not on the server of its author".into()),
        };

        let key = key_of(&post.id);
        if let Some(poll) = poll {
            let ends = Wall(with.date.0 + u64::from(poll.seconds) * 1_000_000);
            let ends = Some(ends).filter(|_| poll.seconds != ENDLESS_POLL_SECONDS);
            self.polls.insert(key, KnownPoll { fingerprint: poll.fingerprint(), ends });
            if post.remote.is_none() {
                self.end_poll(plan, by.key, id.clone(), ends);
                if let Some(result) = post.poll.as_ref().filter(|_| ends.is_some_and(|ends| ends == plan.past(ends))) {
                    keep_result(plan, by, &id, result);
                }
            }
        }
        if let Some((quoted, stamp)) =
            with.quote.as_ref().zip(post.quote.as_ref().and_then(|quote| quote.stamp.as_ref()))
        {
            self.stamp(plan, &id, quoted.author, stamp);
        }
        if post.visibility == Visibility::Direct {
            self.cause(Effect::Message(key, with.recipients.iter().copied().chain([by.user]).collect()));
        }

        let is_narrow = post.visibility.is_restricted() || post.is_local_only || with.has_narrow_target;
        let uri = activity_id::parse(&id.request).map(|(_, uri)| uri);
        self.cause(Effect::Post {
            key,
            by: post.by.clone(),
            date: with.date,
            visibility: post.visibility,
            is_narrow,
            uri,
        });
        Ok(())
    }

    pub(super) fn deletion(&self, plan: &mut Plan, by: &str, post: &str) -> Result<(), Skip> {
        let (post, _) = self.post(post)?;
        plan.push(Some(self.account(by)?.key), plan.id("deletion"), Operation::delete(post), None);
        Ok(())
    }

    /// Keeps the URI of the approval of a quote.
    fn stamp(&self, plan: &mut Plan, quote: &PostId, approver: UserId, uri: &str) {
        if let Some((key, _)) = self.actors.get(&approver) {
            let stamps = Stamps { quote: Some(uri.to_owned()), reply: None };
            plan.set(Some(*key), (Collection::Stamps, RecordKey::Post(quote.clone())), Value::of(&stamps), None);
        } else if let Some(path) = uri.strip_prefix(&self.base) {
            plan.alias(Alias::Stamp, &quote.slug(), uri);
            plan.alias(Alias::Path, path, &format!("/ap/{approver}/quotes/{}", quote.slug()));
        }
    }

    pub(super) fn scheduled_post(&self, plan: &mut Plan, post: &Post) -> Result<(), Skip> {
        let by = self.account(&post.by)?;
        let with = Relations { date: post.created, ..self.relations(plan, post, by)? };
        let version = post.versions.last().ok_or("it has no text")?;
        let (mut request, _) = self.request(plan, post, version, &with)?;

        let attachments = request.attachments.take().unwrap_or_default();
        for attachment in &attachments {
            plan.set(
                Some(by.key),
                (Collection::ScheduledMedia, attachment.files.id.key()),
                Value::of(attachment),
                None,
            );
        }
        // Its id in the API is a timestamp, which must differ from those of the account's other scheduled posts.
        let [a, b, c, d, ..] = plan.key("id").0;
        let created = Hlc::at(Wall(plan.past(post.created).0 - u64::from(u32::from_be_bytes([a, b, c, d]))));
        let media = attachments.iter().map(|attachment| attachment.files.id).collect();
        let scheduled = ScheduledPost { at: post.created, post: request, media, created: Some(created), failure: None };
        plan.set(
            Some(by.key),
            (Collection::ScheduledPost, RecordKey::Id(plan.key("key"))),
            Value::of(&scheduled),
            None,
        );
        plan.require();

        plan.alias(Alias::ScheduledPost, &post.id, &ids::of_timestamp(created));
        for media in &version.media {
            if let Ok(attachment) = self.attachment(plan, media) {
                alias_files(plan, by.user, media, &attachment);
            }
        }
        Ok(())
    }
}

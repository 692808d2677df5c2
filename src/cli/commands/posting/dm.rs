//! `dm`: sends a direct message, shows a conversation, or lists the conversations.

use clap::Args;
use serde_json::json;

use crate::commands::posting::post::{self, other_mentions};
use crate::display::escape::escape;
use crate::display::when::Reading;
use crate::failure::Failure;
use crate::input::post_text;
use crate::options::RequestOptions;
use crate::output::{Paint, post_json, prefix};
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::convert::to_usize;
use gaggle_base::id::RequestId;
use gaggle_base::limits;
use gaggle_client::PageOf;
use gaggle_client::v2::{Conversation, ConversationId, Operation, Timeline};

/// Send or read direct messages
#[derive(Debug, Args)]
#[command(
    after_help = "Direct messages are not end-to-end encrypted: operators can read them.\n\nExamples:\n  gaggle dm bob 'Lunch at noon?'\n  gaggle dm bob    # show the conversation and mark it as read\n  gaggle dm        # list your conversations"
)]
pub(crate) struct Dm {
    /// A user name or a name@domain, or several separated by commas; omit it to list your conversations
    name: Option<String>,
    /// The message; omit it to show the conversation
    #[arg(allow_hyphen_values = true)]
    text: Option<String>,
    /// Maximum number of messages or conversations to show
    #[arg(short = 'n', value_name = "N", default_value_t = limits::TIMELINE_POSTS,
          value_parser = clap::value_parser!(u32).range(1..=i64::from(limits::TIMELINE_POSTS_MAX)))]
    count: u32,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Dm {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let mut names = self.name.as_deref().map(recipients).transpose()?;
        for name in names.iter_mut().flatten() {
            *name = session.local_name(name).await;
        }
        match (names, self.text) {
            (Some(to), Some(text)) => send(session, self.request.id(session.client()), to, &text).await,
            (Some(names), None) => show(session, names, self.count).await,
            (None, _) => list(session, self.count).await,
        }
    }
}

/// Splits `ann,@bob`. A trailing comma is an error: in `/dm ann, bob hi`, bob would not be a recipient.
fn recipients(list: &str) -> Result<Vec<String>, Failure> {
    let names: Vec<String> = list.split(',').map(|name| name.trim().trim_start_matches('@').to_owned()).collect();
    if names.iter().any(String::is_empty) {
        return Err(Failure::usage("a user name is empty").hint("separate names with commas and no spaces: ann,bob"));
    }
    Ok(names)
}

async fn send(session: &Session, id: RequestId, to: Vec<String>, text: &str) -> Result<(), Failure> {
    // A direct message reaches every user that it mentions, which would surprise an author who only writes about them.
    for name in other_mentions(&session.local_text(text).await, &to) {
        if session.may_reach(name).await? {
            return Err(Failure::usage(format!("not sent: @{name} is mentioned, and would receive the message too"))
                .hint(format!("remove the @, or send it to {},{name}", to.join(","))));
        }
    }
    let answer = session.write(id.clone(), Operation::direct(to, post_text(text)?), None).await?;
    post::print(session.output(), "sent", &id, &answer)
}

async fn show(session: &Session, names: Vec<String>, count: u32) -> Result<(), Failure> {
    let client = session.client();
    let output = session.output();
    let mut participants = vec![client.who_am_i().await?.user];
    for name in &names {
        participants.push(client.profile(Some(session.account_name(name).await?)).await?.user);
    }
    let id = ConversationId::of(participants);
    let messages = session.timeline(Timeline::Conversation(id), count, None).await?.posts;
    if let Some(first) = messages.first().filter(|_| messages.len() == to_usize(count) && !output.is_json()) {
        let before = PageOf::Newest { before: Some(first.details.created) };
        if !client.page(Timeline::Conversation(id), before, 1).await?.is_empty() {
            output.notice("more", "earlier messages are not shown: pass a larger -n");
        }
    }
    session.show_list(&messages, Reading::Now)?;
    let Some(last) = messages.last() else {
        if !output.is_json() {
            output.notice("nothing-found", &format!("no direct messages with {}", names.join(", ")));
        }
        return Ok(());
    };
    if client.conversation(id).await?.is_some_and(|conversation| conversation.unread)
        && let Err(failure) = session.write_anew(Operation::read_conversation(id, last.details.created), None).await
    {
        // A user who is over the write quota can still read.
        output.notice("not-kept", &format!("not marked as read: {}", failure.message));
    }
    Ok(())
}

/// Lists the most recent conversations, the newest last.
async fn list(session: &Session, count: u32) -> Result<(), Failure> {
    let client = session.client();
    let output = session.output();
    let mut found: Vec<Conversation> = Vec::new();
    while found.len() < to_usize(count) {
        let page = client.conversations(found.last().map(|oldest| oldest.last.details.created), count).await?;
        if page.is_empty() {
            break;
        }
        found.extend(page);
    }
    found.truncate(to_usize(count));
    let me = client.who_am_i().await?.name;
    for conversation in found.iter().rev() {
        print(session, &me, conversation)?;
    }
    if found.is_empty() && !output.is_json() {
        output.notice("nothing-found", &format!("no conversations yet; start one: {}dm NAME TEXT", prefix()));
    }
    Ok(())
}

fn print(session: &Session, me: &str, Conversation { id, last, unread, .. }: &Conversation) -> Result<(), Failure> {
    let output = session.output();
    session.keep_ids(std::slice::from_ref(last));
    let participants = last.details.recipient_names.iter().chain([&last.author]);
    let mut with: Vec<&str> = participants.map(String::as_str).filter(|name| *name != me).collect();
    with.sort_unstable();
    if output.is_json() {
        let value = json!({"conversation": id.to_string(), "with": with, "unread": unread, "last": post_json(last)});
        return output.print(value, "");
    }
    let time = output.paint(Paint::Dim, &output.time(last.created_at(), Reading::Now));
    let names = output.paint(Paint::Name, &escape(&if with.is_empty() { me.to_owned() } else { with.join(",") }));
    let state = if *unread { output.paint(Paint::Attention, " [unread]") } else { String::new() };
    let author = if last.author == me { "you".to_owned() } else { escape(&last.author) };
    let first_line = escape(last.headline().trim().lines().next().unwrap_or_default());
    output.text_line(&format!("{time}  {names}{state}  {author}: {first_line}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mention_must_not_add_a_recipient_unnoticed() {
        let to = recipients("ann,@Bob").unwrap();
        assert!(other_mentions("@ann and @bob, mail carl@example.org", &to).is_empty());
        assert_eq!(other_mentions("@ann, do not tell @carl or @bob@example.org", &to), ["carl", "bob@example.org"]);
        assert!(recipients("ann,").is_err());
    }
}

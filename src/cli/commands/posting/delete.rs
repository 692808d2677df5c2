//! `delete`: deletes one of the user's posts, with guards against deleting the wrong one.

use clap::Args;
use serde_json::json;

use crate::display::escape::{escape, escape_lines};
use crate::display::short_id::short_id;
use crate::failure::Failure;
use crate::options::RequestOptions;
use crate::output::told_deleted;
use crate::output::{Paint, prefix};
use crate::posts;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::limits;
use gaggle_client::PostId;
use gaggle_client::v2::{Operation, PostDetails, PostView, Timeline};

/// Delete one of your posts permanently
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle delete last")]
pub(crate) struct Delete {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Delete {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        refuse_boost(session, &self.post).await?;
        let id = self.request.id(session.client());
        let post = session.post_for(&id, &self.post).await?;
        let output = session.output();
        if output.is_json() {
            return session.write(id, Operation::delete(post), None).await?.print_post(output, "deleted");
        }
        // Print the text, so that a post that was deleted by mistake can be posted again. A retry finds no text.
        let text = text_of(session, &post).await.map(|text| format!(": {}", escape_lines(&text))).unwrap_or_default();
        let answer = session.write(id, Operation::delete(post), None).await?;
        let deleted = &answer.written.accepted.name;
        answer.print(output, json!({"id": deleted}), &(told_deleted(deleted) + &text))?;
        if self.post == "last" {
            // Ignore errors, because the post is gone. A failure would invite a retry, which would delete the next one.
            let _ = print_last(session).await;
        }
        Ok(())
    }
}

/// Rejects the URL of a boost, because a user who meant to remove the boost would lose the post itself.
async fn refuse_boost(session: &Session, text: &str) -> Result<(), Failure> {
    let Some(made) = posts::clock_of_link(text) else { return Ok(()) };
    let found = session.timeline(Timeline::At(made), 1, None).await?.posts.pop();
    let Some(PostView { id, details: PostDetails { boosted_by: Some(name), .. }, .. }) = found else { return Ok(()) };
    let id = short_id(id.as_str());
    let prefix = prefix();
    let message = format!("this URL points to a boost by {}, not to the post {id}", escape(&name));
    let hint = format!("`{prefix}unboost {id}` removes your boost; `{prefix}delete {id}` deletes the post");
    Err(Failure::usage(message).hint(hint))
}

/// Prints which post `last` means now, since repeating the command would delete that one too.
async fn print_last(session: &Session) -> Result<(), Failure> {
    let Ok(post) = session.find_post("last").await else { return Ok(()) };
    let Some(text) = text_of(session, &post).await else { return Ok(()) };
    let text = format!("your last post is now {}: {}", short_id(post.request.as_str()), escape_lines(&text));
    session.output().line(&session.output().paint(Paint::Dim, &text))
}

async fn text_of(session: &Session, post: &PostId) -> Option<String> {
    let versions = session.timeline(Timeline::Versions(post.clone()), limits::TIMELINE_POSTS_MAX, None).await;
    versions.ok()?.posts.pop().map(|post| post.text)
}

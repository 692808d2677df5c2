//! `reply`.

use clap::Args;

use crate::commands::posting::post::{self, Audience, Labels};
use crate::failure::{Failure, Kind};
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::error::ErrorCode;
use gaggle_client::v2::{NewPost, PostId, PostView, Timeline, Visibility};

/// Reply to a post
#[derive(Debug, Args)]
#[command(mut_arg("visibility", |visibility| visibility.help("Who can read the reply; default: the parent's visibility, or your profile's setting if that is narrower")))]
#[command(
    after_help = "A followers-only or direct reply also goes to the parent's author and recipients.\n\nExample:\n  gaggle reply 7hd4mc 'I agree'"
)]
pub(crate) struct Reply {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    /// The text of the reply
    #[arg(allow_hyphen_values = true)]
    text: String,
    #[command(flatten)]
    labels: Labels,
    #[command(flatten)]
    audience: Audience,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Reply {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let reply = self.labels.before(&self.text)?;
        let id = self.request.id(session.client());
        let parent = session.parent_for(&id, &self.post).await?;
        let visibility = self.audience.visibility;
        // Without a visibility, the cluster copies the parent's, and its participants.
        let is_restricted = visibility.is_some_and(Visibility::is_restricted);
        let to = if is_restricted { participants(session, &parent).await? } else { Vec::new() };
        post::publish(session, id, NewPost { reply_to: Some(parent), visibility, to, ..reply }).await
    }
}

/// The author and the recipients of a post, by account id.
async fn participants(session: &Session, post: &PostId) -> Result<Vec<String>, Failure> {
    let found = match session.timeline(Timeline::One(post.clone()), 1, None).await {
        // The write decides: it may be the retry of a reply that was stored before its parent was deleted.
        Err(failure) if failure.kind == Kind::Refused(ErrorCode::UnknownPost) => Vec::new(),
        page => page?.posts,
    };
    let mut users = vec![post.author];
    for PostView { details, .. } in found {
        if details.remote().is_some() && details.restriction.is_some() {
            // It can have readers whom it does not address, such as the author of the post that it quotes.
            users.extend(details.mentioned_ids());
        } else {
            users.extend(details.recipients());
        }
    }
    Ok(users.iter().map(|user| format!("~{user}")).collect())
}

//! `poll` and `vote`.

use clap::Args;

use crate::commands::posting::post::{self, Audience, Labels};
use crate::failure::Failure;
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::v2::{NewPost, Operation, Poll, Timeline};

/// Publish a post with a poll
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle poll 'When shall we meet?' Monday Friday --duration 3d")]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct NewPoll {
    /// The text of the post
    text: String,
    /// Two to ten options
    #[arg(value_name = "OPTION", required = true)]
    options: Vec<String>,
    /// How long the poll stays open, such as 30m, 6h or 7d; at most a month
    #[arg(long, value_name = "TIME", default_value = "1d", value_parser = seconds)]
    duration: u32,
    /// Let voters choose several options
    #[arg(long)]
    multiple: bool,
    /// Hide the count of each option until the poll ends
    #[arg(long)]
    hide_totals: bool,
    #[command(flatten)]
    labels: Labels,
    #[command(flatten)]
    audience: Audience,
    #[command(flatten)]
    request: RequestOptions,
}

fn seconds(text: &str) -> Result<u32, &'static str> {
    let duration = gaggle_base::convert::duration(text);
    duration.and_then(|duration| u32::try_from(duration.as_secs()).ok()).ok_or("expected a time such as 30m, 6h or 7d")
}

impl UserCommand for NewPoll {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let poll =
            Poll { multiple: self.multiple, hide_totals: self.hide_totals, ..Poll::new(&self.options, self.duration) };
        poll.check().map_err(|problem| Failure::usage(problem.to_owned()))?;
        let visibility = self.audience.visibility;
        let id = self.request.id(session.client());
        let post = NewPost { poll: Some(Box::new(poll)), visibility, ..self.labels.before(&self.text)? };
        post::publish(session, id, post).await
    }
}

/// Vote in a poll
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle vote 7hd4mc 2")]
pub(crate) struct Vote {
    /// A post id from `gaggle timeline`, or a post URL
    post: String,
    /// The numbers of your options, counted from 1
    #[arg(value_name = "NUMBER", required = true, value_parser = clap::value_parser!(u32).range(1..))]
    choices: Vec<u32>,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Vote {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let id = self.request.id(session.client());
        let post = session.post_for(&id, &self.post).await?;
        let found = session.timeline(Timeline::One(post.clone()), 1, None).await?.posts.pop();
        let view = found.and_then(|found| found.details.poll);
        let view = view.ok_or_else(|| Failure::usage("this post has no poll".to_owned()))?;
        let op = Operation::vote(post, &view.poll, self.choices.iter().map(|number| number - 1));
        session.write(id, op, None).await?.print_post(session.output(), "voted in")
    }
}

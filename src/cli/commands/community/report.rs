//! `report`.

use clap::{Args, ValueEnum};
use serde_json::json;

use crate::display::short_id::short_id;
use crate::failure::{Failure, Retry};
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::convert;
use gaggle_client::v2::admin_model::{self, Classification};
use gaggle_client::v2::{Action, Collection, Operation, RecordKey, Value, key_of};

/// Report a post to the moderators; they can then read it, even if it is private
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle report 7hd4mc --category spam --comment 'The third advert today'")]
pub(crate) struct Report {
    /// A post id from `gaggle timeline`, or a post URL
    post: String,
    /// What the moderators should know
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// The kind of problem; a violation breaks the site's rules
    #[arg(long, value_name = "KIND", value_enum, default_value_t = Category::Other)]
    category: Category,
    /// Also send the report to the server of a remote post, without your name
    #[arg(long)]
    forward: bool,
    #[command(flatten)]
    request: RequestOptions,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Category {
    Spam,
    Legal,
    Violation,
    Other,
}

impl UserCommand for Report {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let comment = convert::plain(self.comment.as_deref().unwrap_or_default()).trim().to_owned();
        let category = match self.category {
            Category::Spam => admin_model::Category::Spam,
            Category::Legal => admin_model::Category::Legal,
            Category::Violation => admin_model::Category::Violation,
            Category::Other => admin_model::Category::Other,
        };
        let id = self.request.id(session.client());
        let classification = Classification { category, ..Classification::default() };
        let post = session.post_for(&id, &self.post).await?;
        let report = admin_model::Report { account: post.author, posts: vec![post.clone()], comment, classification };
        if report.check_length().is_err() {
            return Err(Failure::usage("the comment is too long").hint("shorten it"));
        }
        // The key follows from the request id, so that a retry is the same report.
        let key = RecordKey::Id(key_of(id.as_str()));
        let op = Operation::set(Collection::Report, key.clone(), Value::of(&report));
        let written = if self.forward {
            if session.client().profile(Some(format!("~{}", post.author))).await?.remote.is_none() {
                return Err(Failure::usage("this post is not from another server").hint("leave out --forward"));
            }
            let ops = vec![op, Operation::set(Collection::ForwardedReport, key, Value::On)];
            session.change(Retry::ById, id, Action::Operations(ops), None).await?
        } else {
            session.write(id, op, None).await?
        };
        let post = post.request.as_str();
        written.print(session.output(), json!({"id": post}), &format!("reported {}", short_id(post)))
    }
}

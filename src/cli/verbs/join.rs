//! `join`.

use clap::Args;

use crate::cli::failure::Failure;
use crate::cli::options::RequestOptions;
use crate::cli::runner::PersonVerb;
use crate::cli::session::Session;
use crate::client::{Set, Setting, Subject, Value, WriteOp};
use crate::id::Hashtag;

/// Follow a user or hashtag; your timeline shows their posts from now on
#[derive(Debug, Args)]
#[command(visible_alias = "follow", after_help = "Examples:\n  gaggle join bob\n  gaggle join '#gaggle'")]
pub(crate) struct Join {
    /// A user name or a '#hashtag'
    name: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl PersonVerb for Join {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let answer = session.write(self.request.id(session.client()), join(self.name, Value::On)?, None).await?;
        answer.print_person(session.output(), "following")
    }
}

/// Joins or leaves whoever, or whatever, this names.
pub(super) fn join(name: String, value: Value) -> Result<WriteOp, Failure> {
    if !name.starts_with('#') {
        return Ok(WriteOp::set_person(Setting::Join, name, value));
    }
    let tag =
        Hashtag::fold(&name).parse().map_err(|error| Failure::usage(format!("invalid hashtag {name}: {error}")))?;
    Ok(WriteOp::Set(Set { setting: Setting::FollowTag, subject: Subject::Tag(tag), value }))
}

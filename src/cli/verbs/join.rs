//! `join`.

use clap::Args;

use crate::cli::failure::Failure;
use crate::cli::options::RequestOptions;
use crate::cli::runner::PersonVerb;
use crate::cli::session::Session;
use crate::client::{Set, Setting, Subject, Value, WriteOp};
use crate::id::Hashtag;

/// Join (follow) somebody, or a hashtag: what is posted from now on is in your timeline
#[derive(Debug, Args)]
#[command(visible_alias = "follow", after_help = "Examples:\n  gaggle join bob\n  gaggle join '#gaggle'")]
pub(crate) struct Join {
    /// The name as `gaggle list` shows it, or a hashtag
    name: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl PersonVerb for Join {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let answer = session.write(self.request.id(session.client()), join(self.name, Value::On)?, None).await?;
        answer.print_person(session.output(), "joined")
    }
}

/// Joins or leaves whoever, or whatever, this names.
pub(super) fn join(name: String, value: Value) -> Result<WriteOp, Failure> {
    if !name.starts_with('#') {
        return Ok(WriteOp::set_person(Setting::Join, name, value));
    }
    let tag = Hashtag::fold(&name).parse().map_err(|error| Failure::usage(format!("{name} is no hashtag: {error}")))?;
    Ok(WriteOp::Set(Set { setting: Setting::FollowTag, subject: Subject::Tag(tag), value }))
}

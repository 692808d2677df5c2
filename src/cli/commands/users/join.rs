//! `join`.

use clap::Args;
use serde_json::json;

use crate::display::escape::escape;
use crate::failure::Failure;
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::id::Hashtag;
use gaggle_base::id::spelling::SIGNS;
use gaggle_client::v2::{Collection, FollowState, Operation, RecordKey, Value};

/// Follow a user or hashtag; your timeline shows their posts from now on
#[derive(Debug, Args)]
#[command(
    visible_alias = "follow",
    after_help = "Examples:\n  gaggle join bob\n  gaggle join bob@example.org\n  gaggle join '#gaggle'"
)]
pub(crate) struct Join {
    /// A user name, a name@domain or a '#hashtag'
    name: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Join {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let answer = session.write(self.request.id(session.client()), join(self.name, Value::On)?, None).await?;
        let name = &answer.written.accepted.name;
        let requested = is_requested(session, name).await;
        let text = match requested {
            Some(false) => format!("following {}", escape(name)),
            Some(true) if name.contains('@') => format!("sent a follow request to {} on another server", escape(name)),
            Some(true) => format!("sent a follow request to {}, whose account is locked", escape(name)),
            None => format!("following {}, subject to approval if the account is locked", escape(name)),
        };
        answer.print(session.output(), json!({"name": name, "requested": requested}), &text)
    }
}

/// Whether the follow awaits approval; `None` if the lookup fails, which must not fail a follow that is stored.
async fn is_requested(session: &Session, name: &str) -> Option<bool> {
    if name.starts_with(SIGNS) {
        return Some(false);
    }
    let found = session.client().relationships(vec![name.to_owned()]).await.ok()?;
    Some(found.iter().any(|relationship| relationship.outgoing == FollowState::Requested))
}

/// Follows or unfollows a user or a `#hashtag`.
pub(crate) fn join(name: String, value: Value) -> Result<Operation, Failure> {
    if !name.starts_with(SIGNS) {
        return Ok(Operation::set_account(Collection::Follow, name, value));
    }
    let tag =
        Hashtag::fold(&name).parse().map_err(|error| Failure::usage(format!("invalid hashtag {name}: {error}")))?;
    Ok(Operation::set(Collection::FollowTag, RecordKey::Tag(tag), value))
}

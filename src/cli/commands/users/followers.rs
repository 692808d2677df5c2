//! `requests` and `followers`: who may follow an account, and so read its followers-only posts.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::options::RequestOptions;
use crate::output::prefix;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::error::ErrorCode;
use gaggle_client::ListPart;
use gaggle_client::v2::{FollowState, Operation, Related};

/// List or answer follow requests
#[derive(Debug, Args)]
#[command(mut_arg("id", |id| id.global(true)))]
#[command(
    after_help = "Only a locked account gets follow requests: see `gaggle profile --locked`.\n\nExamples:\n  gaggle requests\n  gaggle requests accept bob"
)]
pub(crate) struct Requests {
    #[command(subcommand)]
    decision: Option<Decision>,
    #[command(flatten)]
    request: RequestOptions,
}

#[derive(Debug, Subcommand)]
enum Decision {
    /// Let a user follow you and read all your followers-only posts
    #[command(after_help = "Example:\n  gaggle requests accept bob")]
    Accept {
        /// A user name
        name: String,
    },
    /// Reject a follow request; the user can send another
    #[command(after_help = "Example:\n  gaggle requests reject bob")]
    Reject {
        /// A user name
        name: String,
    },
}

impl UserCommand for Requests {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let (operation, done) = match self.decision {
            None => return print(session, &session.names(Related::FollowRequests).await?, "no follow requests"),
            Some(Decision::Accept { name }) => (Operation::approve_follower(name), "accepted the follow request of"),
            Some(Decision::Reject { name }) => {
                check_not_follower(session, &name).await?;
                (Operation::RemoveFollower(name), "rejected the follow request of")
            }
        };
        session.write(self.request.id(session.client()), operation, None).await?.print_person(session.output(), done)
    }
}

/// The operation that rejects a request also removes a follower, which `reject` does not mean.
async fn check_not_follower(session: &Session, name: &str) -> Result<(), Failure> {
    let found = session.client().relationships(vec![name.to_owned()]).await?;
    if found.iter().all(|relationship| relationship.incoming != FollowState::Following) {
        return Ok(());
    }
    let hint = format!("to remove the follower, use `{}followers remove {name}`", prefix());
    Err(Failure::new(Kind::Refused(ErrorCode::NotJoined), format!("{name} already follows you; {hint}")).hint(hint))
}

/// List or remove your followers
#[derive(Debug, Args)]
#[command(mut_arg("id", |id| id.global(true)))]
#[command(after_help = "Examples:\n  gaggle followers\n  gaggle followers remove bob")]
pub(crate) struct Followers {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    request: RequestOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Remove a follower; unless your account is locked, the user can follow you again
    #[command(after_help = "Example:\n  gaggle followers remove bob")]
    Remove {
        /// A user name
        name: String,
    },
}

impl UserCommand for Followers {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let Some(Action::Remove { name }) = self.action else {
            return print(session, &session.client().list(ListPart::JoinedBy).await?, "no followers");
        };
        let answer = session.write(self.request.id(session.client()), Operation::RemoveFollower(name), None).await?;
        answer.print_person(session.output(), "removed the follower")
    }
}

/// Prints one name per line.
fn print(session: &Session, names: &[String], if_empty: &str) -> Result<(), Failure> {
    let output = session.output();
    if names.is_empty() && !output.is_json() {
        output.notice("nothing-found", if_empty);
    }
    names.iter().try_for_each(|name| output.print(json!({"name": name}), &escape(name)))
}

//! `lists`: lists of followed accounts, each with its own timeline.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::prefix;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::v2::personal::ListSettings;

/// Show or change your lists of followed users
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle lists create Friends\n  gaggle lists add Friends bob\n  gaggle timeline --list Friends"
)]
pub(crate) struct Lists {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Debug, Args)]
struct Membership {
    /// The list's title or id
    list: String,
    /// A user name
    name: String,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a list
    #[command(after_help = "Example:\n  gaggle lists create Friends")]
    Create {
        /// The title
        title: String,
        /// Hide the members' posts from your home timeline
        #[arg(long)]
        exclusive: bool,
    },
    /// Delete a list; you still follow its members
    #[command(after_help = "Example:\n  gaggle lists delete Friends")]
    Delete {
        /// The list's title or id
        list: String,
    },
    /// Show the members of a list
    #[command(after_help = "Example:\n  gaggle lists members Friends")]
    Members {
        /// The list's title or id
        list: String,
    },
    /// Add a user whom you follow to a list
    #[command(after_help = "Example:\n  gaggle lists add Friends bob")]
    Add(Membership),
    /// Remove a user from a list
    #[command(after_help = "Example:\n  gaggle lists remove Friends bob")]
    Remove(Membership),
}

/// The id of the one list with this id or title.
pub(crate) async fn find(session: &Session, wanted: &str) -> Result<u64, Failure> {
    let mut lists = session.client().lists().await?;
    lists.retain(|(id, list)| id.to_string() == wanted || list.title.to_lowercase() == wanted.to_lowercase());
    let problem = match lists.as_slice() {
        [(id, _)] => return Ok(*id),
        [] => format!("you have no list {wanted:?}"),
        [..] => format!("several lists have the title {wanted:?}: use an id"),
    };
    Err(Failure::usage(problem).hint(format!("`{}lists` shows your lists", prefix())))
}

impl UserCommand for Lists {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let client = session.client();
        let output = session.output();
        let done = |id: u64, text: String| output.print(json!({"id": id.to_string()}), &escape(&text));
        match self.action {
            None => {
                let lists = client.lists().await?;
                if lists.is_empty() && !output.is_json() {
                    output.notice("nothing-found", "no lists");
                }
                lists.iter().try_for_each(|(id, list)| {
                    let fields = json!({"id": id.to_string(), "title": list.title, "exclusive": list.exclusive});
                    output.print(fields, &format!("{id}  {}", escape(&list.title)))
                })
            }
            Some(Action::Create { title, exclusive }) => {
                let id = client.create_list(&ListSettings { exclusive, ..ListSettings::titled(&title) }).await?;
                done(id, format!("created the list {title}"))
            }
            Some(Action::Delete { list }) => {
                let id = find(session, &list).await?;
                client.delete_list(id).await?;
                done(id, format!("deleted the list {list}"))
            }
            Some(Action::Members { list }) => {
                let members = client.list_members(find(session, &list).await?).await?;
                members.iter().try_for_each(|one| output.print(json!({"name": one.name}), &escape(&one.name)))
            }
            Some(Action::Add(Membership { list, name })) => {
                let id = find(session, &list).await?;
                client.add_to_list(id, client.profile(Some(session.local_name(&name).await)).await?.user).await?;
                done(id, format!("added {name} to {list}"))
            }
            Some(Action::Remove(Membership { list, name })) => {
                let id = find(session, &list).await?;
                client.remove_from_list(id, client.profile(Some(session.local_name(&name).await)).await?.user).await?;
                done(id, format!("removed {name} from {list}"))
            }
        }
    }
}

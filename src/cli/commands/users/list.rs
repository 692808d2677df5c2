//! `list`.

use clap::Args;
use serde_json::{Map, json};

use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::Paint;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::ListPart;
use gaggle_client::v2::{Collection, Related};

/// List all users, the users you follow, your followers, and your mutes and blocks
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle list")]
pub(crate) struct List {}

impl UserCommand for List {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let client = session.client();
        let output = session.output();
        let mut parts = vec![
            ("users", client.list(ListPart::Users).await?),
            ("joined", client.list(ListPart::Joined).await?),
            ("joined_by", client.list(ListPart::JoinedBy).await?),
        ];
        for (part, setting) in [("muted", Collection::Mute), ("blocked", Collection::Block)] {
            let names = session.names(Related::Of(None, setting)).await?;
            // Most people hide nobody, and need no empty line about it.
            if !names.is_empty() {
                parts.push((part, names));
            }
        }
        let tags = client.followed_tags().await?;
        if !tags.is_empty() {
            parts.push(("hashtags", tags.into_iter().map(|tag| format!("#{tag}")).collect()));
        }
        let line = |(part, names): &(&str, Vec<String>)| {
            let shown = names.iter().map(|name| escape(name)).collect::<Vec<_>>().join(", ");
            let title = match *part {
                "joined" => "following",
                "joined_by" => "followers",
                key => key,
            };
            let title = output.paint(Paint::Name, title);
            format!("{title} ({}): {shown}", names.len()).trim_end().to_owned()
        };
        let text = parts.iter().map(line).collect::<Vec<_>>().join("\n");
        let value = parts.into_iter().map(|(part, names)| (part.to_owned(), json!(names))).collect::<Map<_, _>>();
        output.print(value.into(), &text)
    }
}

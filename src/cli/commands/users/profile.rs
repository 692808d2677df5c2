//! `profile`: what people show of themselves.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use crate::display::escape::{escape, escape_lines};
use crate::display::when::Reading;
use crate::failure::{Failure, Kind, Retry};
use crate::input::text_within;
use crate::options::visibility;
use crate::output::{Output, Paint, rfc3339, seconds_text};
use crate::runner::UserCommand;
use crate::session::Session;
use crate::session::gateway::Uploader;
use gaggle_base::limits;
use gaggle_client::text::TextLimit;
use gaggle_client::v2::{Action, Collection, Operation, Profile, Timeline, Value, Visibility};
use gaggle_federation::html;

/// Show or edit a profile, or delete your account
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle profile bob\n  gaggle profile --display-name 'Ann B.' --about 'I like geese'\n  gaggle profile --locked --default-visibility followers"
)]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line")]
pub(crate) struct ShowProfile {
    /// A user name or a name@domain; default: your own
    name: Option<String>,
    /// Set your display name (up to 100 characters; '' clears it)
    #[arg(long, value_name = "TEXT", conflicts_with = "name")]
    display_name: Option<String>,
    /// Set your bio (up to 5,000 characters; '' clears it)
    #[arg(long, value_name = "TEXT", conflicts_with = "name")]
    about: Option<String>,
    /// Set your avatar to this picture ('' removes it)
    #[arg(long, value_name = "FILE", conflicts_with = "name")]
    avatar: Option<OsString>,
    /// Set the header of your profile to this picture ('' removes it)
    #[arg(long, value_name = "FILE", conflicts_with = "name")]
    header: Option<OsString>,
    /// Require your approval for new followers
    #[arg(long, conflicts_with_all = ["name", "unlocked"])]
    locked: bool,
    /// Let anyone follow you, and accept all pending requests
    #[arg(long, conflicts_with = "name")]
    unlocked: bool,
    /// Set who can read your new posts unless you pass --visibility
    #[arg(long, value_name = "WHO", value_parser = visibility(), conflicts_with = "name")]
    default_visibility: Option<Visibility>,
    /// Permanently delete your account and all your posts; pass your user name to confirm
    #[arg(long, value_name = "YOUR_NAME", conflicts_with_all = ["name", "display_name", "about", "avatar", "header", "locked", "unlocked", "default_visibility"])]
    delete: Option<String>,
}

impl UserCommand for ShowProfile {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let name = match &self.name {
            Some(name) => Some(session.account_name(name).await?),
            None => None,
        };
        let mut profile = session.client().profile(name).await?;
        if let Some(name) = self.delete {
            return delete(session, &profile.name, &name).await;
        }
        // A text that is refused here must not leave the other one changed.
        let mut ops = Vec::new();
        for (setting, text) in [(Collection::DisplayName, self.display_name), (Collection::About, self.about)] {
            if let Some(text) = text {
                let value = if text.trim().is_empty() {
                    Value::Off
                } else {
                    Value::Text(text_within(&text, TextLimit::of_site(Some(limits::WIDE_ABOUT_CHARS_MAX)))?)
                };
                ops.push(Operation::set_own(setting, value));
            }
        }
        if self.locked || self.unlocked {
            ops.push(Operation::set_own(Collection::Locked, if self.locked { Value::On } else { Value::Off }));
        }
        ops.extend(self.default_visibility.map(Operation::set_default_visibility));
        set_pictures(session, [("avatar", self.avatar), ("header", self.header)]).await?;
        if !ops.is_empty() {
            // Also what seems to be so already: a host that is out of reach may have another text.
            if let (Some(answer), _) =
                session.perform(Retry::Anew, session.new_id(), Action::Operations(ops), None).await?
            {
                answer.warn_of_copies(session.output());
            }
            profile = session.client().profile(None).await?;
        }
        print(session.output(), &profile)?;
        if session.output().is_json() {
            return Ok(());
        }
        let pinned = session.timeline(Timeline::PinnedBy(profile.name), limits::TIMELINE_POSTS, None).await?.posts;
        if !pinned.is_empty() {
            session.output().line("pinned:")?;
        }
        session.show_list(&pinned, Reading::Now)
    }
}

async fn set_pictures(session: &Session, pictures: [(&str, Option<OsString>); 2]) -> Result<(), Failure> {
    let pictures: Vec<(&str, PathBuf)> =
        pictures.into_iter().filter_map(|(name, path)| Some((name, path?.into()))).collect();
    if pictures.is_empty() {
        return Ok(());
    }
    let files: Vec<PathBuf> =
        pictures.iter().map(|(_, path)| path.clone()).filter(|path| !path.as_os_str().is_empty()).collect();
    let uploader = Uploader::open(session, &files).await?;
    let mut result = Ok(());
    for (name, path) in &pictures {
        result = uploader.profile_picture(name, path).await;
        if result.is_err() {
            break;
        }
        session.output().aside(&format!("{name} saved"));
    }
    uploader.close(result).await
}

async fn delete(session: &Session, own: &str, named: &str) -> Result<(), Failure> {
    if !own.eq_ignore_ascii_case(named) {
        return Err(Failure::usage(format!("you are logged in as {own}, not {named}: nothing was deleted")));
    }
    let posts = session.client().delete_account().await.map_err(|error| {
        let mut failure = Failure::from(error);
        failure.message += " (some posts may already be deleted)";
        if failure.kind == Kind::OutcomeUnknown { failure.hint("run the command again") } else { failure }
    })?;
    session
        .output()
        .print(json!({"name": own, "posts": posts}), &format!("deleted the account {own} and {posts} posts"))
}

/// Prints a profile.
pub(crate) fn print(output: Output, profile: &Profile) -> Result<(), Failure> {
    let Profile { name, display_name, posts, following, followers, locked, remote, .. } = profile;
    // The plain text of a remote bio is only its start.
    let about = remote.as_ref().map_or_else(|| profile.about.clone(), |remote| html::to_text(&remote.note));
    let mut value = json!({
        "name": name,
        "display_name": display_name,
        "about": about,
        "posts": posts,
        "joined": following,
        "joined_by": followers,
        "since": rfc3339(profile.created_at()),
        "locked": locked,
    });
    // The cluster reports these two only to the owner.
    let mut own = String::new();
    if let Some(visibility) = profile.default_visibility {
        value["default_visibility"] = json!(visibility.name());
        let name = if visibility == Visibility::Private { "followers" } else { visibility.name() };
        own += &format!(", default visibility: {name}");
    }
    if profile.follow_requests > 0 {
        value["follow_requests"] = json!(profile.follow_requests);
        own += &format!(", follow requests: {}", profile.follow_requests);
    }
    let lock = if *locked { " [locked]" } else { "" };
    let also = if display_name.is_empty() { String::new() } else { format!(" ({})", escape(display_name)) };
    let about = if about.is_empty() { String::new() } else { format!("\n    {}", escape_lines(&about)) };
    let name = output.paint(Paint::Name, &escape(name));
    let counts = format!("posts: {posts}, following: {following}, followers: {followers}{own}");
    let counts = match remote {
        Some(remote) => {
            let url = remote.url.as_ref().unwrap_or(&remote.uri);
            value["uri"] = json!(remote.uri);
            value["url"] = json!(url);
            format!("{}; known here: {counts}", escape(url))
        }
        None => format!("{counts}, registered {}", seconds_text(profile.created_at())),
    };
    if output.is_json() {
        output.print(value, "")
    } else {
        output.text_line(&format!("{name}{lock}{also}: {counts}{about}"))
    }
}

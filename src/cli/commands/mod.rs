//! The commands. Each has a file with its arguments, help, example and `run` method, which picks one of the ways to run
//! a command in [`runner`](crate::runner).
//!
//! To add a command, write its file and list it in [`GROUPS`]. To offer it at the prompt and in CHAT, also list it in
//! [`interactive::in_session`]. [`users::join`] is a short example, and [`posting::switches`] defines several similar
//! toggles. A command that writes takes [`RequestOptions`](crate::options::RequestOptions), whose request id makes it
//! safe to retry after an outage.

mod account;
mod cluster;
mod community;
mod completion;
mod data;
pub(crate) mod interactive;
mod man;
mod monitoring;
mod posting;
mod reading;
mod users;

use clap::builder::Styles;
use clap::{ArgMatches, Command};

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::CliCommand;
use posting::switches::Un;

/// All commands, grouped and ordered as in `gaggle --help`.
const GROUPS: &[Group] = &[
    Group {
        title: "Everyday",
        rows: &[
            Row {
                summary: "Write, change and delete posts",
                entries: &[
                    entry::<posting::post::Post>("post"),
                    entry::<posting::reply::Reply>("reply"),
                    entry::<posting::quote::Quote>("quote"),
                    entry::<posting::poll::NewPoll>("poll"),
                    entry::<posting::edit::Edit>("edit"),
                    entry::<posting::delete::Delete>("delete"),
                ],
            },
            Row {
                summary: "Read and find posts",
                entries: &[
                    entry::<reading::timeline::ShowTimeline>("timeline"),
                    entry::<reading::thread::Thread>("thread"),
                    entry::<reading::search::Search>("search"),
                ],
            },
            Row {
                summary: "Live chat, messages, notifications",
                entries: &[
                    entry::<interactive::chat::Chat>("chat"),
                    entry::<posting::dm::Dm>("dm"),
                    entry::<reading::notifications::Notifications>("notifications"),
                ],
            },
            Row {
                summary: "Follow users (also: join, leave)",
                entries: &[
                    entry::<users::join::Join>("join"),
                    entry::<users::leave::Leave>("leave"),
                    entry::<users::list::List>("list"),
                ],
            },
            Row {
                summary: "React to a post",
                entries: &[
                    entry::<posting::switches::Like>("like"),
                    entry::<posting::switches::Boost>("boost"),
                    entry::<posting::switches::Bookmark>("bookmark"),
                    entry::<posting::switches::Pin>("pin"),
                    entry::<posting::poll::Vote>("vote"),
                    entry::<community::report::Report>("report"),
                ],
            },
            Row {
                summary: "Undo a reaction",
                entries: &[
                    entry::<Un<posting::switches::Like>>("unlike"),
                    entry::<Un<posting::switches::Boost>>("unboost"),
                    entry::<Un<posting::switches::Bookmark>>("unbookmark"),
                    entry::<Un<posting::switches::Pin>>("unpin"),
                ],
            },
        ],
    },
    Group {
        title: "Account",
        rows: &[
            Row {
                summary: "Register, log in, switch accounts",
                entries: &[
                    entry::<account::login::Login>("login"),
                    entry::<account::logout::Logout>("logout"),
                    entry::<account::whoami::Whoami>("whoami"),
                    entry::<account::profiles::ListProfiles>("profiles"),
                ],
            },
            Row {
                summary: "Edit your profile, choose followers",
                entries: &[
                    entry::<users::profile::ShowProfile>("profile"),
                    entry::<users::followers::Requests>("requests"),
                    entry::<users::followers::Followers>("followers"),
                    entry::<reading::lists::Lists>("lists"),
                ],
            },
            Row {
                summary: "Log in from apps and other machines",
                entries: &[
                    entry::<account::password::Password>("password"),
                    entry::<account::device::Device>("device"),
                ],
            },
        ],
    },
    Group {
        title: "Moderation",
        rows: &[
            Row {
                summary: "Hide or block a user",
                entries: &[
                    entry::<posting::switches::Mute>("mute"),
                    entry::<posting::switches::Block>("block"),
                    entry::<Un<posting::switches::Mute>>("unmute"),
                    entry::<Un<posting::switches::Block>>("unblock"),
                ],
            },
            Row {
                summary: "Manage users and posts (operators)",
                entries: &[
                    entry::<community::admin::Admin>("admin"),
                    entry::<community::invite::Invite>("invite"),
                    entry::<posting::switches::Suspend>("suspend"),
                    entry::<posting::switches::Remove>("remove"),
                    entry::<community::wave::Wave>("wave"),
                ],
            },
            Row {
                summary: "Set the site's pictures (operators)",
                entries: &[entry::<community::site::Emoji>("emoji"), entry::<community::site::Icon>("icon")],
            },
        ],
    },
    Group {
        title: "Cluster",
        rows: &[
            Row {
                summary: "Set machines up, move a server in",
                entries: &[
                    entry::<cluster::init::Init>("init"),
                    entry::<cluster::host::Host>("host"),
                    entry::<cluster::keepalived::Keepalived>("keepalived"),
                    entry::<data::takeover::Takeover>("takeover"),
                ],
            },
            Row {
                summary: "Start and stop processes",
                entries: &[
                    entry::<cluster::up::Up>("up"),
                    entry::<cluster::node::Node>("node"),
                    entry::<cluster::drain::Drain>("drain"),
                    entry::<cluster::restart::Restart>("restart"),
                ],
            },
            Row {
                summary: "Check health and configuration",
                entries: &[
                    entry::<monitoring::status::Status>("status"),
                    entry::<monitoring::events::Events>("events"),
                    entry::<monitoring::alerts::Alerts>("alerts"),
                    entry::<monitoring::doctor::Doctor>("doctor"),
                    entry::<cluster::config::Config>("config"),
                ],
            },
            Row {
                summary: "Copy and recover data",
                entries: &[
                    entry::<data::backup::Backup>("backup"),
                    entry::<data::export::Export>("export"),
                    entry::<data::import::Import>("import"),
                    entry::<data::mirror::Mirror>("mirror"),
                    entry::<data::store::Store>("store"),
                ],
            },
            Row {
                summary: "Manage media, HTTPS, other servers",
                entries: &[
                    entry::<data::media::Media>("media"),
                    entry::<cluster::cert::Cert>("cert"),
                    entry::<community::federation::Federation>("federation"),
                ],
            },
        ],
    },
    Group {
        title: "Tools",
        rows: &[
            Row {
                summary: "Measure performance and failover",
                entries: &[entry::<monitoring::bench::Bench>("bench"), entry::<monitoring::drill::Drill>("drill")],
            },
            Row {
                summary: "Shell completion and man pages",
                entries: &[entry::<completion::Completion>("completion"), entry::<man::Man>("man")],
            },
        ],
    },
];

/// A section of `gaggle --help`.
struct Group {
    title: &'static str,
    rows: &'static [Row],
}

/// Related commands that share one line of `gaggle --help`.
struct Row {
    summary: &'static str,
    entries: &'static [Entry],
}

/// All commands.
pub(crate) fn all() -> impl Iterator<Item = &'static Entry> {
    GROUPS.iter().flat_map(|group| group.rows).flat_map(|row| row.entries)
}

/// The grouped list of commands in `gaggle --help`, in clap's styles.
pub(crate) fn overview() -> String {
    let styles = Styles::default();
    let heading = styles.get_header();
    let literal = styles.get_literal();
    let names = |row: &Row| row.entries.iter().map(Entry::shown_name).collect::<Vec<_>>().join(", ");
    let width = GROUPS.iter().flat_map(|group| group.rows).map(|row| names(row).len()).max().unwrap_or_default();
    let line = |row: &Row| format!("  {literal}{:width$}{literal:#}  {}\n", names(row), row.summary);
    let section = |group: &Group| {
        format!("{heading}{}:{heading:#}\n{}", group.title, group.rows.iter().map(line).collect::<String>())
    };
    GROUPS.iter().map(section).collect()
}

/// A command's name, and the functions that define and run it.
pub(crate) struct Entry {
    name: &'static str,
    add_arguments: fn(Command) -> Command,
    run: fn(&ArgMatches, &Context) -> Result<(), Failure>,
}

const fn entry<V: CliCommand>(name: &'static str) -> Entry {
    let run = |matches: &ArgMatches, context: &Context| match V::from_arg_matches(matches) {
        Ok(verb) => verb.run(context),
        Err(error) => Err(Failure::usage(error.to_string())),
    };
    Entry { name, add_arguments: V::augment_args, run }
}

impl Entry {
    /// Its name in `gaggle --help`, which uses the familiar aliases of `join` and `leave`.
    fn shown_name(&self) -> &'static str {
        match self.name {
            "join" => "follow",
            "leave" => "unfollow",
            name => name,
        }
    }

    /// The command's definition for clap.
    pub(crate) fn command(&self) -> Command {
        (self.add_arguments)(Command::new(self.name))
    }

    /// Replaces a hint about `--id` if this command has no such option.
    fn advise(&self, failure: Failure) -> Failure {
        if !failure.hints_at_id || interactive::in_session::is_write(&self.command()) {
            return failure;
        }
        failure.hint("check whether it took effect before you retry")
    }
}

/// Runs the command of this name.
pub(crate) fn run(name: &str, matches: &ArgMatches, context: &Context) -> Result<(), Failure> {
    match all().find(|entry| entry.name == name) {
        Some(entry) => (entry.run)(matches, context).map_err(|failure| entry.advise(failure)),
        None => Err(Failure::usage(format!("unknown command {name}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_client::ClientError;

    #[test]
    fn hints_suggest_the_id_flag_only_for_commands_that_have_it() {
        for (name, takes_id) in [("like", true), ("post", true), ("profile", false), ("device", false)] {
            let entry = all().find(|entry| entry.name == name).unwrap();
            let unknown = ClientError::OutcomeUnknown { id: "a".parse().unwrap(), why: "no answer".into() };
            let hint = entry.advise(unknown.into()).hint.unwrap();
            assert_eq!(hint.contains("--id a"), takes_id, "{name}: {hint}");
        }
    }
}

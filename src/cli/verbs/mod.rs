//! The verbs, a file each: arguments, help, an example, and `run`, which names the way in which the verb runs
//! ([`runner`](crate::runner)).
//!
//! A new verb is a file here, and its line in [`GROUPS`]. If people use it in a session, too, it has a line in [`commands`]. [`join`] is a
//! short one to begin with. [`switches`] has several that differ only in what they switch. One that writes takes
//! [`RequestOptions`](crate::options::RequestOptions): a session repeats it after an outage, and with one id it is done once.

mod admin;
mod alerts;
mod backup;
mod bench;
mod cert;
mod chat;
mod commands;
mod completion;
mod config;
mod delete;
mod device;
mod dm;
mod doctor;
mod drain;
mod drill;
mod edit;
mod events;
mod export;
mod federation;
mod followers;
mod host;
mod import;
mod import_own;
mod init;
mod invite;
mod join;
mod keepalived;
mod leave;
mod list;
mod lists;
mod login;
mod logout;
mod man;
mod media;
mod mirror;
mod node;
mod notifications;
mod password;
mod poll;
mod post;
mod profile;
mod profiles;
pub(crate) mod prompt;
mod quote;
mod reply;
mod report;
mod restart;
mod search;
mod site;
mod status;
mod switches;
mod thread;
mod timeline;
mod up;
mod whoami;

use clap::builder::Styles;
use clap::{ArgMatches, Command};

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::Verb;
use switches::Un;

/// All commands, grouped and ordered as in `gaggle --help`.
const GROUPS: &[Group] = &[
    Group {
        title: "Everyday",
        rows: &[
            Row {
                summary: "Write, change and delete posts",
                entries: &[
                    entry::<post::Post>("post"),
                    entry::<reply::Reply>("reply"),
                    entry::<quote::Quote>("quote"),
                    entry::<poll::NewPoll>("poll"),
                    entry::<edit::Edit>("edit"),
                    entry::<delete::Delete>("delete"),
                ],
            },
            Row {
                summary: "Read and find posts",
                entries: &[
                    entry::<timeline::ShowTimeline>("timeline"),
                    entry::<thread::Thread>("thread"),
                    entry::<search::Search>("search"),
                ],
            },
            Row {
                summary: "Live chat, messages, notifications",
                entries: &[
                    entry::<chat::Chat>("chat"),
                    entry::<dm::Dm>("dm"),
                    entry::<notifications::Notifications>("notifications"),
                ],
            },
            Row {
                summary: "Follow users (also: join, leave)",
                entries: &[entry::<join::Join>("join"), entry::<leave::Leave>("leave"), entry::<list::List>("list")],
            },
            Row {
                summary: "React to a post",
                entries: &[
                    entry::<switches::Like>("like"),
                    entry::<switches::Boost>("boost"),
                    entry::<switches::Bookmark>("bookmark"),
                    entry::<switches::Pin>("pin"),
                    entry::<poll::Vote>("vote"),
                    entry::<report::Report>("report"),
                ],
            },
            Row {
                summary: "Undo a reaction",
                entries: &[
                    entry::<Un<switches::Like>>("unlike"),
                    entry::<Un<switches::Boost>>("unboost"),
                    entry::<Un<switches::Bookmark>>("unbookmark"),
                    entry::<Un<switches::Pin>>("unpin"),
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
                    entry::<login::Login>("login"),
                    entry::<logout::Logout>("logout"),
                    entry::<whoami::Whoami>("whoami"),
                    entry::<profiles::ListProfiles>("profiles"),
                ],
            },
            Row {
                summary: "Edit your profile, choose followers",
                entries: &[
                    entry::<profile::ShowProfile>("profile"),
                    entry::<followers::Requests>("requests"),
                    entry::<followers::Followers>("followers"),
                    entry::<lists::Lists>("lists"),
                ],
            },
            Row {
                summary: "Log in from apps and other machines",
                entries: &[entry::<password::Password>("password"), entry::<device::Device>("device")],
            },
        ],
    },
    Group {
        title: "Moderation",
        rows: &[
            Row {
                summary: "Hide or block a user",
                entries: &[
                    entry::<switches::Mute>("mute"),
                    entry::<switches::Block>("block"),
                    entry::<Un<switches::Mute>>("unmute"),
                    entry::<Un<switches::Block>>("unblock"),
                ],
            },
            Row {
                summary: "Manage users and posts (operators)",
                entries: &[
                    entry::<admin::Admin>("admin"),
                    entry::<invite::Invite>("invite"),
                    entry::<switches::Suspend>("suspend"),
                    entry::<switches::Remove>("remove"),
                ],
            },
            Row {
                summary: "Set the site's pictures (operators)",
                entries: &[entry::<site::Emoji>("emoji"), entry::<site::Icon>("icon")],
            },
        ],
    },
    Group {
        title: "Cluster",
        rows: &[
            Row {
                summary: "Set machines up, add and remove them",
                entries: &[
                    entry::<init::Init>("init"),
                    entry::<host::Host>("host"),
                    entry::<keepalived::Keepalived>("keepalived"),
                ],
            },
            Row {
                summary: "Start and stop processes",
                entries: &[
                    entry::<up::Up>("up"),
                    entry::<node::Node>("node"),
                    entry::<drain::Drain>("drain"),
                    entry::<restart::Restart>("restart"),
                ],
            },
            Row {
                summary: "Check health and configuration",
                entries: &[
                    entry::<status::Status>("status"),
                    entry::<events::Events>("events"),
                    entry::<alerts::Alerts>("alerts"),
                    entry::<doctor::Doctor>("doctor"),
                    entry::<config::Config>("config"),
                ],
            },
            Row {
                summary: "Copy data out and in",
                entries: &[
                    entry::<backup::Backup>("backup"),
                    entry::<export::Export>("export"),
                    entry::<import::Import>("import"),
                    entry::<mirror::Mirror>("mirror"),
                ],
            },
            Row {
                summary: "Manage media, HTTPS, other servers",
                entries: &[
                    entry::<media::Media>("media"),
                    entry::<cert::Cert>("cert"),
                    entry::<federation::Federation>("federation"),
                ],
            },
        ],
    },
    Group {
        title: "Tools",
        rows: &[
            Row {
                summary: "Measure performance and failover",
                entries: &[entry::<bench::Bench>("bench"), entry::<drill::Drill>("drill")],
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
    let (heading, literal) = (styles.get_header(), styles.get_literal());
    let names = |row: &Row| row.entries.iter().map(Entry::shown_name).collect::<Vec<_>>().join(", ");
    let width = GROUPS.iter().flat_map(|group| group.rows).map(|row| names(row).len()).max().unwrap_or_default();
    let line = |row: &Row| format!("  {literal}{:width$}{literal:#}  {}\n", names(row), row.summary);
    let section = |group: &Group| {
        format!("{heading}{}:{heading:#}\n{}", group.title, group.rows.iter().map(line).collect::<String>())
    };
    GROUPS.iter().map(section).collect()
}

/// A verb by its name.
pub(crate) struct Entry {
    name: &'static str,
    add_arguments: fn(Command) -> Command,
    run: fn(&ArgMatches, &Context) -> Result<(), Failure>,
}

const fn entry<V: Verb>(name: &'static str) -> Entry {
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

    /// What clap parses.
    pub(crate) fn command(&self) -> Command {
        (self.add_arguments)(Command::new(self.name))
    }

    /// Replaces a hint about `--id` if this command has no such option.
    fn advise(&self, failure: Failure) -> Failure {
        if !failure.hints_at_id || commands::is_write(&self.command()) {
            return failure;
        }
        failure.hint("check whether it took effect before you retry")
    }
}

/// Runs the verb of this name.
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
    fn nobody_is_told_to_use_a_flag_that_the_verb_does_not_have() {
        for (name, takes_id) in [("like", true), ("post", true), ("profile", false), ("device", false)] {
            let entry = all().find(|entry| entry.name == name).unwrap();
            let unknown = ClientError::OutcomeUnknown { id: "a".parse().unwrap(), why: "no answer".into() };
            let hint = entry.advise(unknown.into()).hint.unwrap();
            assert_eq!(hint.contains("--id a"), takes_id, "{name}: {hint}");
        }
    }
}

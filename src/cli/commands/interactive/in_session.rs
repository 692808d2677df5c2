//! Parses and describes the commands that are available at the prompt and, with a leading slash, in CHAT.

use std::pin::Pin;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command};

use crate::chat::{CommandHelp, Names};
use crate::commands::account::whoami;
use crate::commands::community::report;
use crate::commands::posting::switches::Un;
use crate::commands::posting::{delete, dm, edit, post, quote, reply, switches};
use crate::commands::reading::{notifications, search, thread, timeline};
use crate::commands::users::{followers, join, leave, list, profile};
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::input::{is_option, option_in};
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::id::RequestId;

/// The available commands, in the order of HELP.
const ALL: &[Entry] = &[
    entry::<list::List>("list"),
    entry::<join::Join>("join"),
    entry::<leave::Leave>("leave"),
    entry::<post::PostText>("post"),
    entry::<reply::Reply>("reply"),
    entry::<quote::Quote>("quote"),
    entry::<dm::Dm>("dm"),
    entry::<edit::Edit>("edit"),
    entry::<delete::Delete>("delete"),
    entry::<switches::Like>("like"),
    entry::<switches::Boost>("boost"),
    entry::<switches::Bookmark>("bookmark"),
    entry::<switches::Pin>("pin"),
    entry::<thread::Thread>("thread"),
    entry::<timeline::ShowTimeline>("timeline"),
    entry::<search::Search>("search"),
    entry::<notifications::Notifications>("notifications"),
    entry::<profile::ShowProfile>("profile"),
    entry::<followers::Requests>("requests"),
    entry::<followers::Followers>("followers"),
    entry::<switches::Mute>("mute"),
    entry::<switches::Block>("block"),
    entry::<report::Report>("report"),
    entry::<Un<switches::Like>>("unlike"),
    entry::<Un<switches::Boost>>("unboost"),
    entry::<Un<switches::Bookmark>>("unbookmark"),
    entry::<Un<switches::Pin>>("unpin"),
    entry::<Un<switches::Mute>>("unmute"),
    entry::<Un<switches::Block>>("unblock"),
    entry::<whoami::Whoami>("whoami"),
];

type Running = Pin<Box<dyn Future<Output = Result<(), Failure>> + Send>>;

struct Entry {
    name: &'static str,
    add_arguments: fn(Command) -> Command,
    run: fn(ArgMatches, Session) -> Running,
}

const fn entry<V: UserCommand + 'static>(name: &'static str) -> Entry {
    let run = |matches: ArgMatches, session: Session| -> Running {
        Box::pin(async move {
            match V::from_arg_matches(&matches) {
                Ok(verb) => verb.run_in(&session).await,
                Err(error) => Err(Failure::arguments(&error)),
            }
        })
    };
    Entry { name, add_arguments: V::augment_args, run }
}

/// A parsed command. It is safe to run repeatedly, because a write keeps its request id.
#[derive(Clone)]
pub(crate) struct Parsed {
    entry: &'static Entry,
    matches: ArgMatches,
}

impl Parsed {
    /// The name of the command.
    pub(crate) fn name(&self) -> &'static str {
        self.entry.name
    }

    /// Whether the command only reads: it takes no request id, or lacks the subcommand or text that would make it a
    /// write.
    pub(crate) fn is_question(&self) -> bool {
        let command = self.entry.command();
        let lacks_subcommand = command.has_subcommands() && self.matches.subcommand().is_none();
        let has_text = command.get_positionals().any(|argument| argument.get_id() == "text");
        !is_write(&command) || lacks_subcommand || (has_text && !self.matches.contains_id("text"))
    }

    pub(crate) fn run(&self, session: &Session) -> Running {
        (self.entry.run)(self.matches.clone(), session.clone())
    }
}

/// The error for an unknown command, with a hint that suits the mode.
fn unknown_command(prefix: &str, verb: &str) -> Failure {
    let hint = match prefix {
        "" => "type help for a list, or run `gaggle --help` in a shell for all commands".to_owned(),
        _ => format!("type {prefix}help for a list, or // to start a post with a slash"),
    };
    Failure::usage(format!("unknown command {prefix}{}", escape(verb))).hint(hint)
}

/// Parses a line such as `reply 7hd4mc I agree`. A text argument extends to the end of the line. `prefix` is what users
/// type before a command, and is used only in messages.
pub(crate) fn parse(prefix: &str, line: &str, id: &RequestId) -> Result<Parsed, Failure> {
    let (verb, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
    let named = |entry: &&Entry| entry.command().get_name_and_visible_aliases().contains(&verb.to_lowercase().as_str());
    let entry = ALL.iter().find(named).ok_or_else(|| unknown_command(prefix, verb))?;
    let command = entry.command();
    let options = format!("{prefix}help {} lists its options", entry.name);
    let arguments = split(rest);
    if arguments.len() <= command.get_positionals().count().max(1)
        && arguments.last().is_some_and(|last| ["--help", "-h"].contains(&last.as_str()))
    {
        return Err(Failure::usage("--help is not available here").hint(options));
    }
    let mut words = vec![entry.name];
    // Fix the request id now, so that retries of the write reuse it.
    if is_write(&command) {
        words.extend(["--id", id.as_str()]);
    }
    let last = command.get_positionals().last();
    if last.is_some_and(clap::Arg::is_allow_hyphen_values_set) {
        words.extend(up_to_text(&command, rest));
        if let Some(text) = words.last().filter(|text| is_option(text)) {
            return Err(Failure::usage(format!("option {text} is not available here"))
                .hint("to use it as the text, put it in quotes"));
        }
        let is_open = |text: &&&str| quoted(text).is_none_or(|(_, after)| !after.is_empty());
        if let Some(option) = words.last().filter(is_open).and_then(|text| option_in(text)) {
            let hint = format!("{options}, which go before the text; to post it as text, put the whole text in quotes");
            return Err(Failure::usage(format!("option {option} is not available here")).hint(hint));
        }
        if let Some((text, after)) = words.last().copied().and_then(quoted) {
            if after.trim_start().starts_with("--") {
                return Err(Failure::usage("options cannot follow the text, which runs to the end of the line"));
            }
            // Strip the quotes as a shell would, because users copy commands from there.
            if after.is_empty() {
                words.pop();
                words.push(text);
            }
        }
    } else {
        words.extend(arguments.iter().map(String::as_str));
    }
    let write = format!("usage: {prefix}{} {}", entry.name, usage(&command));
    let has_options = arguments.iter().any(|word| word.starts_with("--"));
    let refused = |error: clap::Error| match has_options && error.kind() != ErrorKind::MissingRequiredArgument {
        true => Failure::arguments(&error).hint(format!("put quotes around text with spaces; {options}")),
        false => Failure::arguments(&error).hint(write.trim_end()),
    };
    let matches = command.try_get_matches_from(words).map_err(refused)?;
    if matches.try_get_one::<bool>("follow").ok().flatten() == Some(&true) {
        return Err(Failure::usage("--follow is not available here").hint("chat shows your timeline live"));
    }
    Ok(Parsed { entry, matches })
}

/// Splits the arguments of a command whose last one is a text: options, `--`, then the positional arguments. Options before
/// the text are recognised only if their value is always one word, as for `--visibility` and `-n`.
fn up_to_text<'a>(command: &Command, line: &'a str) -> Vec<&'a str> {
    let flag = |option: &clap::Arg| match option.get_short() {
        Some(short) => Some(format!("-{short}")),
        None => option.get_long().filter(|_| !option.get_possible_values().is_empty()).map(|long| format!("--{long}")),
    };
    let flags: Vec<String> = command.get_arguments().filter_map(flag).collect();
    let next =
        |rest: &'a str| rest.split_once(char::is_whitespace).map_or((rest, ""), |(word, rest)| (word, rest.trim()));
    let mut options = Vec::new();
    let mut positionals = vec!["--"];
    let mut rest = line.trim();
    while !rest.is_empty() {
        let (word, after) = next(rest);
        if flags.iter().any(|flag| word.split('=').next() == Some(flag)) {
            let (value, after) = if word.contains('=') { ("", after) } else { next(after) };
            options.extend([word, value].into_iter().filter(|word| !word.is_empty()));
            rest = after;
        } else if positionals.len() < command.get_positionals().count() {
            positionals.push(word);
            rest = after;
        } else {
            positionals.push(std::mem::take(&mut rest));
        }
    }
    [options, positionals].concat()
}

/// If `text` starts with a quoted string, returns that string's contents and the rest of the text.
fn quoted(text: &str) -> Option<(&str, &str)> {
    let quoted = ['"', '\''].into_iter().find_map(|quote| text.strip_prefix(quote)?.split_once(quote));
    quoted.filter(|(_, after)| after.is_empty() || after.starts_with(char::is_whitespace))
}

/// Whether a command takes the id of a request.
pub(crate) fn is_write(command: &Command) -> bool {
    command.get_arguments().any(|argument| argument.get_id() == "id")
}

/// Splits a line into words. Quotes group words, as in `--about="two words"`. Shell rules would not do, because `it's`
/// would open a string and `#tag` a comment.
fn split(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut rest = line.trim_start();
    while !rest.is_empty() {
        let option =
            rest.split_inclusive(['=', ' ']).next().filter(|word| word.starts_with("--") && word.ends_with('='));
        let (option, value) = rest.split_at(option.map_or(0, str::len));
        let (word, after) = quoted(value).or_else(|| value.split_once(char::is_whitespace)).unwrap_or((value, ""));
        words.push(format!("{option}{word}"));
        rest = after.trim_start();
    }
    words
}

/// Describes each command, for HELP and Tab completion.
pub(crate) fn help() -> Vec<CommandHelp> {
    let help = |entry: &Entry| {
        let command = entry.command();
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let first = command.get_positionals().next().map(|argument| argument.get_id().as_str());
        CommandHelp {
            name: entry.name.to_owned(),
            arguments: usage(&command),
            // The first half of the sentence is enough here.
            about: about
                .split([',', ';', ':'])
                .next()
                .unwrap_or_default()
                .split(" and ")
                .next()
                .unwrap_or_default()
                .into(),
            names: match first {
                Some("name") => Names::Person,
                Some("post") => Names::Post,
                Some(_) | None => Names::Other,
            },
            options: command
                .get_subcommands()
                .map(subcommand)
                .chain(command.get_arguments().filter_map(option))
                .collect(),
        }
    };
    ALL.iter().map(help).collect()
}

/// A subcommand with its arguments, and what it does.
fn subcommand(command: &Command) -> String {
    let usage = format!("{} {}", command.get_name(), usage(command));
    format!("{usage:<20} {}", command.get_about().unwrap_or_default())
}

/// An option that can be used here, and what it does.
fn option(argument: &clap::Arg) -> Option<String> {
    let is_usable = |name: &&str| !argument.is_hide_set() && !["id", "follow", "warning"].contains(name);
    let name = argument.get_long().filter(is_usable)?;
    let value = argument.get_value_names().filter(|_| argument.get_action().takes_values()).and_then(<[_]>::first);
    let usage = format!("--{name} {}", value.map(ToString::to_string).unwrap_or_default());
    let values = argument.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
    let values = values.map(|value| value.get_name().to_owned()).collect::<Vec<_>>().join(", ");
    let values = if values.is_empty() { values } else { format!(" [{values}]") };
    Some(format!("{usage:<20} {}{values}", argument.get_help()?))
}

/// The arguments, such as `POST TEXT`.
fn usage(command: &Command) -> String {
    let name = |argument: &clap::Arg| argument.get_id().as_str().to_uppercase();
    command.get_positionals().map(name).collect::<Vec<_>>().join(" ")
}

impl Entry {
    fn command(&self) -> Command {
        (self.add_arguments)(Command::new(self.name)).disable_help_flag(true).disable_help_subcommand(true)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(line: &str) -> Result<Parsed, Failure> {
        parse("", line, &"x".parse().unwrap())
    }

    #[test]
    fn a_text_reaches_to_the_end_of_the_line() {
        let reply = parsed("reply 7hd4mc --help  'me'\nplease").unwrap();
        assert_eq!(reply.matches.get_one::<String>("post").unwrap(), "7hd4mc");
        assert_eq!(reply.matches.get_one::<String>("text").unwrap(), "--help  'me'\nplease");
        let post = parsed("POST --help  'me'").unwrap();
        assert_eq!(post.matches.get_one::<String>("text").unwrap(), "--help  'me'");
        let search = parsed("search wild geese").unwrap();
        assert_eq!(search.matches.get_many::<String>("words").unwrap().count(), 2);
    }

    #[test]
    fn a_text_that_was_copied_from_a_shell_means_the_same() {
        let text = |line| parsed(line).map(|parsed| parsed.matches.get_one::<String>("text").unwrap().clone());
        assert_eq!(text("post 'Hello, world'").unwrap(), "Hello, world");
        assert_eq!(text("reply last \"Fine, thank you\"").unwrap(), "Fine, thank you");
        assert_eq!(text("post 'tis the season, isn't it").unwrap(), "'tis the season, isn't it");
        assert_eq!(text("post 'a' and 'b'").unwrap(), "'a' and 'b'");
        assert!(text("post 'Hello, world' --as ann").is_err());
    }

    #[test]
    fn a_visibility_goes_before_the_text_and_is_never_published_as_text() {
        for line in [
            "post --visibility followers for  you",
            "reply last --visibility=private for  you",
            "reply --visibility followers last 'for  you'",
        ] {
            let matches = parsed(line).unwrap().matches;
            assert_eq!(matches.get_one("visibility"), Some(&gaggle_client::v2::Visibility::Private), "{line}");
            assert_eq!(matches.get_one::<String>("text").unwrap(), "for  you");
        }
        for mistake in ["hi --visibility direct", "--visibilty direct hi", "--private hi", "--visibility friends hi"] {
            assert!(parsed(&format!("post {mistake}")).is_err(), "{mistake}");
        }
    }

    #[test]
    fn dm_and_requests_read_or_write_depending_on_their_arguments() {
        for (line, reads) in [
            ("dm", true),
            ("dm bob -n 50", true),
            ("dm bob see you", false),
            ("requests", true),
            ("requests accept bob", false),
            ("followers remove bob", false),
        ] {
            assert_eq!(parsed(line).unwrap().is_question(), reads, "{line}");
        }
    }

    #[test]
    fn quotes_keep_words_together() {
        let profile = parsed("profile --display-name \"Robert the Great\" --about \"\"").unwrap();
        assert_eq!(profile.matches.get_one::<String>("display_name").unwrap(), "Robert the Great");
        assert_eq!(profile.matches.get_one::<String>("about").unwrap(), "");
        assert_eq!(split("it's #wild  'two words' 5\" long '"), ["it's", "#wild", "two words", "5\"", "long", "'"]);
        assert_eq!(split("--about='two words' x=\"a b\""), ["--about=two words", "x=\"a", "b\""]);
    }

    #[test]
    fn command_names_ignore_case_and_have_aliases() {
        assert_eq!(parsed("LIST").unwrap().name(), "list");
        assert_eq!(parsed("Follow ann~3f2a").unwrap().name(), "join");
        assert_eq!(parsed("unfollow ann").unwrap().name(), "leave");
        for (line, undoes) in [("like 7hd4mc", false), ("like 7hd4mc --undo", true), ("Unlike 7hd4mc", true)] {
            assert_eq!(parsed(line).unwrap().matches.get_flag("undo"), undoes, "{line}");
        }
    }

    #[test]
    fn parse_errors_suggest_the_correct_usage() {
        let text = |line: &str| parsed(line).map(|_| ()).unwrap_err().to_text();
        assert_eq!(
            text("dance"),
            "gaggle: unknown command dance; type help for a list, or run `gaggle --help` in a shell for all commands"
        );
        assert_eq!(text("unmute"), "gaggle: missing: <NAME>; usage: unmute NAME");
        assert!(text("post --help").ends_with("; help post lists its options"), "and nothing is posted");
        assert!(text("edit last --help").ends_with("; help edit lists its options"));
        assert_eq!(text("like --undo"), "gaggle: missing: <POST>; usage: like POST");
        assert!(text("profile --about I like geese").ends_with("with spaces; help profile lists its options"));
        assert_eq!(text("reply 7hd4mc"), "gaggle: missing: <TEXT>; usage: reply POST TEXT");
        assert!(text("list all").ends_with("; usage: list"), "{}", text("list all"));
        for line in ["post", "reply last", "edit last"].map(|verb| format!("{verb} --warning film he dies")) {
            assert!(text(&line).contains("option --warning is not available"), "the spoiler is not posted");
        }
        assert!(text("reply last he dies --warning=film").contains("option --warning is not available"));
        assert!(text("post 'Dune' is great --as bob").contains("option --as is not available"));
        assert!(parsed("post 'try --as bob'").is_ok());
        assert!(text("timeline --follow").contains("chat shows your timeline live"));
    }

    #[test]
    fn help_is_short() {
        for CommandHelp { name, arguments, about, .. } in help() {
            assert!(name.len() + arguments.len() <= 14 && (1..=42).contains(&about.len()), "{name}: {about}");
        }
    }
}

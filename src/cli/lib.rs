//! The command line: parses the arguments, runs a command, prints the result.
//!
//! Each command is a file in [`commands`]. They share, from the bottom up: [`escape`](display::escape) and [`output`] (printing),
//! [`failure`] (errors and exit statuses), [`options`] and [`arguments`] (flags), [`input`], [`posts`], [`short_id`](display::short_id)
//! and [`when`](display::when) (texts, posts and times as users type them), [`profile`] and [`context`] (the account and the cluster),
//! [`reach`] (notices while no process responds), [`session`] (a user's session), [`runner`] (the ways in which a
//! command runs), [`cluster`] (the bridge to the operator tools), and [`chat`] (the prompt and CHAT on a terminal).
//! [`complete`] provides shell completion.

mod arguments;
mod chat;
mod cluster;
mod commands;
mod complete;
mod context;
mod display;
mod failure;
mod folder_owner;
mod input;
mod journal;
mod options;
mod output;
mod posts;
mod profile;
mod reach;
mod runner;
mod screen;
mod session;
mod status;
mod table;
mod tasks;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::builder::Styles;
use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser};

use context::Context;
use failure::Failure;
use options::GlobalOptions;
use output::Output;
use profile::Profiles;

/// The program, without its commands.
#[derive(Debug, Parser)]
#[command(
    name = "gaggle",
    version = gaggle_net::version::get(),
    about = "A highly available microblog. With no command, opens an interactive prompt.",
    after_help = "Example: run `gaggle up`, then `gaggle login ann` and `gaggle post 'hello'` in another terminal.\n\nThe topology file defaults to the one that `gaggle init` wrote, then topology/lenss.toml, the profile's, /etc/gaggle/topology.toml, and the built-in reference cluster. Commands that act as a user go to the cluster of that user's profile.\n\nExit status: 0 success, 1 failure, 2 usage error, 3 unknown user or post, 4 nothing to change, 5 not authenticated or not allowed, 6 cluster unreachable, 7 outcome unknown, 8 degraded, 130 interrupted."
)]
struct Program {
    #[command(flatten)]
    options: GlobalOptions,
}

/// The whole command line, with every command.
fn command_line() -> clap::Command {
    let program = Program::command().subcommands(commands::all().map(commands::Entry::command));
    complete::attach(arguments::as_typed(program).help_template(help_template()))
}

/// The layout of `gaggle --help`. It groups the commands and leaves the rest to `gaggle man`, to fit one screen.
fn help_template() -> String {
    let commands = commands::overview();
    let heading = *Styles::default().get_header();
    format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{commands}\n{heading}Options:{heading:#}\n{{options}}\n\n\
         To start, run `gaggle up`; then, in another terminal, `gaggle login ann`.\n\
         `gaggle COMMAND --help` has examples; `gaggle man` has the exit statuses.\n"
    )
}

/// Runs the command line, and returns its exit status. The gateways that it starts serve `api`.
pub fn run(arguments: Vec<OsString>, api: gaggle_web::Api) -> ExitCode {
    if let Some(status) = gaggle_media::run_if_child(&arguments) {
        return status;
    }
    if complete::answer(command_line, &arguments) {
        return ExitCode::SUCCESS;
    }
    let parsed = command_line().try_get_matches_from(&arguments);
    let parsed = parsed.and_then(|matches| Ok((GlobalOptions::from_arg_matches(&matches)?, matches)));
    let (output, result) = match parsed {
        Ok((options, matches)) => {
            (options.output(), check_text(&matches, &arguments).and_then(|()| execute(options, &matches, api)))
        }
        Err(error) if !error.use_stderr() => {
            // Help and version are not failures, even if the reader closes standard output early.
            let _ = error.print();
            return ExitCode::SUCCESS;
        }
        Err(error) => {
            let is_json =
                arguments.iter().take_while(|argument| *argument != "--").any(|argument| argument == "--json");
            let output = if is_json { Output::for_programs() } else { Output::for_people() };
            (output, Err(usage_failure(&error, &arguments)))
        }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            output.failure(&failure);
            ExitCode::from(failure.kind.exit_status())
        }
    }
}

/// A text may begin with a hyphen. But a mistyped option must not be published.
fn check_text(matches: &ArgMatches, arguments: &[OsString]) -> Result<(), Failure> {
    let text = matches.subcommand().and_then(|(_, verb)| verb.try_get_one::<String>("text").ok()?);
    let is_literal = arguments.contains(&"--".into());
    if matches!(matches.subcommand_name(), Some("edit" | "reply" | "quote" | "dm"))
        && text.is_some_and(|text| text == "-")
        && !is_literal
    {
        return Err(
            Failure::usage("only `post` reads standard input").hint("pass the text as an argument: \"$(cat FILE)\"")
        );
    }
    match text.filter(|text| input::is_option(text)) {
        Some(text) if !is_literal => {
            Err(Failure::usage(format!("unknown option {text}")).hint("to use it as the text, put -- before it"))
        }
        Some(_) | None => Ok(()),
    }
}

fn execute(mut options: GlobalOptions, matches: &ArgMatches, api: gaggle_web::Api) -> Result<(), Failure> {
    options.fill_in(|name| std::env::var_os(name))?;
    let context = Context { output: options.output(), options, profiles: Profiles::open()?, command_line, api };
    match matches.subcommand() {
        Some((name, matches)) => commands::run(name, matches, &context),
        None => commands::interactive::prompt::run_without_command(&context),
    }
}

/// Formats a usage error as one line, like every failure: the problem, and a tip or a pointer to the help.
fn usage_failure(error: &clap::Error, arguments: &[OsString]) -> Failure {
    let text = error.render().to_string();
    // A user who types an unknown flag does not want to pass it as a value.
    let mut tips = text.lines().filter_map(|line| line.trim().strip_prefix("tip: "));
    let tip = tips.find(|tip| !tip.starts_with("to pass "));
    let known = command_line();
    let verb = arguments.iter().find_map(|argument| known.find_subcommand(argument.to_str()?));
    let Some(verb) = verb else {
        return Failure::arguments(error).hint(tip.unwrap_or("see `gaggle --help`"));
    };
    let name = verb.get_name();
    if matches!(error.kind(), ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand | ErrorKind::MissingSubcommand) {
        let actions = verb.get_subcommands().map(|action| format!("gaggle {name} {}", action.get_name()));
        let hint = format!("use {}", actions.collect::<Vec<_>>().join(" or "));
        return Failure::usage(format!("{name} needs a subcommand")).hint(hint);
    }
    let is_unknown = error.kind() == ErrorKind::UnknownArgument;
    let written = |argument: &clap::Arg| {
        let flag = argument.get_long().map(|flag| format!("--{flag}"));
        let flag = flag.or_else(|| argument.get_short().map(|flag| format!("-{flag}")));
        flag.unwrap_or_else(|| argument.get_id().as_str().to_uppercase())
    };
    let arguments: Vec<_> = verb.get_arguments().map(written).collect();
    let hint = if let Some(tip) = tip {
        tip.to_owned()
    } else if is_unknown && verb.get_positionals().any(clap::Arg::is_allow_hyphen_values_set) {
        format!("put quotes around text with spaces; `gaggle {name} --help` lists the options")
    } else if is_unknown && !arguments.is_empty() {
        format!("gaggle {name} takes {}", arguments.join(", "))
    } else {
        format!("see `gaggle {name} --help`")
    };
    Failure::arguments(error).hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<ArgMatches, clap::Error> {
        command_line().try_get_matches_from(line.split(' '))
    }

    #[test]
    fn every_command_has_help_and_an_example() {
        command_line().debug_assert();
        for verb in command_line().get_subcommands() {
            assert!(verb.get_about().is_some(), "{} has no help", verb.get_name());
            let help = verb.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.contains("Example"), "{} has no example", verb.get_name());
        }
    }

    #[test]
    fn the_overview_names_every_command_and_fits_a_screen() {
        let help = command_line().term_width(80).try_get_matches_from(["gaggle", "--help"]).unwrap_err().to_string();
        assert!(help.lines().count() <= 40 && help.lines().all(|line| line.len() <= 80), "{help}");
        assert!(help.contains("Everyday:\n  post, "), "{help}");
        let words: Vec<&str> = help.split([' ', ',', ')', '\n']).collect();
        for command in command_line().get_subcommands() {
            assert!(words.contains(&command.get_name()), "{} is missing:\n{help}", command.get_name());
        }
    }

    #[test]
    fn aliases_and_flags_after_the_command_are_understood() {
        for (alias, verb) in [("follow bob", "join"), ("unfollow bob --id x", "leave"), ("post", "post")] {
            assert_eq!(parse(&format!("gaggle {alias}")).unwrap().subcommand_name(), Some(verb));
        }
        let reply = parse("gaggle reply 7hd4mc yes").unwrap();
        let reply = reply.subcommand_matches("reply").unwrap();
        assert_eq!(reply.get_one::<String>("post").unwrap(), "7hd4mc", "completion keeps the order of arguments");
        let matches = parse("gaggle status --timeout 0.5 --via lenss3 --json").unwrap();
        let options = GlobalOptions::from_arg_matches(&matches).unwrap();
        assert_eq!(options.timeout.as_millis(), 500);
        assert!(options.json && options.via.is_some());
    }

    #[test]
    fn values_that_are_not_allowed_are_refused() {
        for line in [
            "timeline -n 100001",
            "post x --ack some",
            "login a.b",
            "node seventeen-letters",
            "list --timeout 0",
            "fly",
        ] {
            assert_eq!(parse(&format!("gaggle {line}")).unwrap_err().exit_code(), 2, "{line}");
        }
        assert!(parse("gaggle join bob --id a/1").is_ok());
        assert!(command_line().try_get_matches_from(["gaggle", "join", "bob", "--id", "a b"]).is_err());
    }

    #[test]
    fn usage_errors_are_one_line() {
        let failure = |line: &str| {
            let arguments: Vec<OsString> = line.split(' ').map(Into::into).collect();
            usage_failure(&parse(line).unwrap_err(), &arguments)
        };
        let unknown = failure("gaggle lits --json");
        assert_eq!(unknown.kind.exit_status(), 2);
        assert_eq!(unknown.message, "unrecognized subcommand 'lits'");
        assert!(unknown.hint.unwrap().contains("list"));
        let missing = failure("gaggle node --json");
        assert_eq!(missing.message, "missing: <ID>");
        assert_eq!(missing.hint.unwrap(), "see `gaggle node --help`");
        let alone = failure("gaggle device").to_text();
        let actions = "gaggle device add or gaggle device list or gaggle device revoke";
        assert_eq!(alone, format!("gaggle: device needs a subcommand; use {actions}"));
        let actions = "use gaggle config get or gaggle config set or gaggle config unset or gaggle config check";
        assert_eq!(failure("gaggle config --json").hint.unwrap(), actions);
        let flag = failure("gaggle profile --name Ann");
        assert_eq!(flag.message, "unexpected argument '--name' found");
        assert!(flag.hint.unwrap().starts_with("gaggle profile takes NAME, --display-name, "));
        assert_eq!(failure("gaggle join ann bob").hint.unwrap(), "gaggle join takes NAME, --id");
        let level = failure("gaggle post x --ack none");
        assert_eq!(level.message, "invalid value 'none' for '--ack <LEVEL>' [possible values: host, peer, all]");
    }
}

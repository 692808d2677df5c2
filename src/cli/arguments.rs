//! Reads the arguments of all commands as people type them: `~` in paths, any case in keywords, `localhost` in addresses, and
//! texts that come from a file.

use std::any::TypeId;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::builder::{OsStringValueParser, PathBufValueParser, StringValueParser, TypedValueParser};
use clap::{Arg, Command};

use gaggle_base::convert::{path, text};
use gaggle_base::topology::socket_addr;

/// The arguments that hold a user's text.
const TEXTS: [&str; 7] = ["text", "comment", "warning", "alt", "about", "display_name", "words"];
/// The arguments that hold a path or the empty string.
const OPTIONAL_PATHS: [&str; 2] = ["avatar", "header"];

/// Applies these rules to a command and its subcommands.
pub(super) fn as_typed(command: Command) -> Command {
    command.mut_args(argument_as_typed).mut_subcommands(as_typed)
}

/// A path from an argument or an environment variable.
pub(super) fn typed_path(typed: impl AsRef<Path>) -> PathBuf {
    path::as_meant(typed.as_ref(), Path::new(""))
}

fn argument_as_typed(argument: Arg) -> Arg {
    let id = argument.get_id().as_str();
    let value = argument.get_value_parser().type_id();
    if !argument.get_action().takes_values() {
        argument
    } else if value == TypeId::of::<PathBuf>() {
        argument.value_parser(PathBufValueParser::new().map(typed_path))
    } else if value == TypeId::of::<OsString>() && OPTIONAL_PATHS.contains(&id) {
        argument.value_parser(OsStringValueParser::new().map(|typed| typed_path(typed).into_os_string()))
    } else if value == TypeId::of::<String>() && TEXTS.contains(&id) {
        argument.value_parser(StringValueParser::new().map(|typed| text::of_argument(&typed)))
    } else if value == TypeId::of::<SocketAddr>() {
        argument.value_parser(|typed: &str| socket_addr(typed).ok_or("it must be IP:PORT"))
    } else {
        let has_keywords = !argument.get_possible_values().is_empty();
        argument.ignore_case(has_keywords)
    }
}

//! The flags of all commands, and those that several commands share.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use tracing_subscriber::EnvFilter;

use crate::arguments::typed_path;
use crate::failure::Failure;
use crate::output::Output;
use gaggle_base::id::{HostId, RequestId, UserName};
use gaggle_base::topology::AckLevel;
use gaggle_client::v2::{Client, Visibility};

/// The flags of all commands.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct GlobalOptions {
    /// The cluster's topology file [env: GAGGLE_TOPOLOGY]
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) topology: Option<PathBuf>,
    /// Use this profile [env: GAGGLE_AS]
    #[arg(long = "as", global = true, value_name = "NAME")]
    pub(crate) profile: Option<UserName>,
    /// Connect to this host instead of the assigned one
    #[arg(long, global = true, value_name = "HOST")]
    pub(crate) via: Option<HostId>,
    /// How long to wait for a response
    #[arg(long, global = true, value_name = "SECONDS", default_value = "30", value_parser = seconds)]
    pub(crate) timeout: Duration,
    /// Print one JSON object per line
    #[arg(long, global = true)]
    pub(crate) json: bool,
}

impl GlobalOptions {
    /// Whom this command prints for.
    pub(crate) fn output(&self) -> Output {
        if self.json { Output::for_programs() } else { Output::for_people() }
    }

    /// Takes from the environment what no flag says. An empty variable counts as not set, as for GAGGLE_HOME and NO_COLOR;
    /// clap's own way would refuse it.
    pub(crate) fn fill_in(&mut self, variable: impl Fn(&str) -> Option<OsString>) -> Result<(), Failure> {
        let variable = |name: &str| variable(name).filter(|value| !value.as_encoded_bytes().trim_ascii().is_empty());
        if self.topology.is_none() {
            self.topology = variable("GAGGLE_TOPOLOGY").map(typed_path);
        }
        if self.profile.is_none()
            && let Some(name) = variable("GAGGLE_AS")
        {
            let parsed = name.to_string_lossy().trim().parse();
            let refused =
                |error| Failure::usage(format!("GAGGLE_AS: {error}")).hint("`gaggle profiles` lists the profiles");
            self.profile = Some(parsed.map_err(refused)?);
        }
        Ok(())
    }
}

/// `--id`, for commands that write once.
#[derive(Debug, Args)]
pub(crate) struct RequestOptions {
    /// Request id; retrying with the same id takes effect only once
    #[arg(long, value_name = "ID")]
    id: Option<RequestId>,
}

impl RequestOptions {
    /// The id that was given, or a new one.
    pub(crate) fn id(self, client: &Client) -> RequestId {
        self.id.unwrap_or_else(|| client.new_request_id())
    }
}

/// Parses a visibility. The command line calls Mastodon's `private` `followers`, and accepts both.
pub(crate) fn visibility() -> impl TypedValueParser<Value = Visibility> {
    let followers = PossibleValue::new("followers").alias("private");
    PossibleValuesParser::new(["public".into(), "unlisted".into(), followers, "direct".into()])
        .try_map(|text| text.to_ascii_lowercase().parse::<Visibility>())
}

/// `--log`, for commands that start processes.
#[derive(Debug, Args)]
pub(crate) struct LogOptions {
    /// Log level: error, warn, info, debug, or a filter such as info,quinn=debug [env: GAGGLE_LOG]
    #[arg(long = "log", value_name = "FILTER")]
    filter: Option<String>,
}

impl LogOptions {
    /// The filter, which can be read; `info` if nothing else is said.
    pub(crate) fn filter(self) -> Result<String, Failure> {
        let variable = || std::env::var("GAGGLE_LOG").ok().filter(|text| !text.trim().is_empty());
        let filter = self.filter.or_else(variable).map_or_else(|| "info".to_owned(), |filter| filter.trim().to_owned());
        EnvFilter::try_new(&filter).map_err(|error| {
            Failure::usage(format!("invalid log filter {filter:?}: {error}")).hint("try `--log debug`")
        })?;
        Ok(filter)
    }
}

/// Reads a number of seconds.
pub(crate) fn seconds(text: &str) -> Result<Duration, String> {
    let number = text.trim().trim_end_matches(['s', 'S']).trim_end();
    let seconds: f64 = number.parse().map_err(|_| "must be a number of seconds".to_owned())?;
    if !(seconds > 0.0 && seconds <= 86_400.0) {
        return Err("must be more than 0 and at most 86400 seconds".into());
    }
    Duration::try_from_secs_f64(seconds).map_err(|error| error.to_string())
}

/// Reads `host`, `peer` or `all`.
pub(crate) fn ack_level() -> impl TypedValueParser<Value = AckLevel> {
    PossibleValuesParser::new(["host", "peer", "all"]).map(|text| match text.to_ascii_lowercase().as_str() {
        "host" => AckLevel::Host,
        "all" => AckLevel::All,
        _ => AckLevel::Peer,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_filter_that_cannot_be_read_is_refused() {
        let filter = |text: &str| LogOptions { filter: Some(text.to_owned()) }.filter();
        assert_eq!(filter("info,quinn=debug"), Ok("info,quinn=debug".to_owned()));
        assert_eq!(filter("gaggle=loud").unwrap_err().kind.exit_status(), 2);
    }

    #[test]
    fn flags_win_over_the_environment() {
        let environment = |name: &str| (name == "GAGGLE_AS").then(|| OsString::from("bob"));
        let filled = |flag: Option<&str>, variable: &dyn Fn(&str) -> Option<OsString>| {
            let profile = flag.map(|name| name.parse().unwrap());
            let timeout = Duration::from_secs(1);
            let mut options = GlobalOptions { topology: None, profile, via: None, timeout, json: false };
            options.fill_in(variable).map(|()| options.profile.map(|name| name.to_string()))
        };
        assert_eq!(filled(None, &environment), Ok(Some("bob".into())));
        assert_eq!(filled(Some("ann"), &environment), Ok(Some("ann".into())));
        assert_eq!(filled(None, &|_| Some(OsString::new())), Ok(None));
        assert_eq!(filled(None, &|_| Some("a b".into())).unwrap_err().kind.exit_status(), 2);
    }
}

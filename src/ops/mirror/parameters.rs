//! The parameters of a database connection, from where libpq takes them: the connection string, then the service file, then
//! the environment.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::conninfo::{self, Pairs};
use crate::error::Error;
use gaggle_base::convert::{path, text};
use gaggle_base::limits::CONFIGURATION_BYTES_MAX;

/// Each key that is accepted, and its environment variable if it has one.
const KEYS: &[(&str, &str)] = &[
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("port", "PGPORT"),
    ("dbname", "PGDATABASE"),
    ("user", "PGUSER"),
    ("password", "PGPASSWORD"),
    ("passfile", "PGPASSFILE"),
    ("service", "PGSERVICE"),
    ("options", "PGOPTIONS"),
    ("application_name", "PGAPPNAME"),
    ("fallback_application_name", ""),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("tcp_user_timeout", ""),
    ("keepalives", ""),
    ("keepalives_idle", ""),
    ("keepalives_interval", ""),
    ("keepalives_count", ""),
    ("keepalives_retries", ""),
    ("target_session_attrs", "PGTARGETSESSIONATTRS"),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("sslmode", "PGSSLMODE"),
    ("requiressl", "PGREQUIRESSL"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslcrl", "PGSSLCRL"),
    ("sslcert", "PGSSLCERT"),
    ("sslkey", "PGSSLKEY"),
    ("sslcertmode", "PGSSLCERTMODE"),
    ("sslsni", "PGSSLSNI"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION"),
    ("gssencmode", "PGGSSENCMODE"),
    // These cannot change the result: text is always UTF-8, and there is no compression, GSSAPI or encrypted key.
    ("client_encoding", ""),
    ("sslcompression", ""),
    ("sslpassword", ""),
    ("krbsrvname", ""),
    ("gsslib", ""),
    ("gssdelegation", ""),
];
/// Keys that ask for a check that is not implemented. Ignoring them would be unsafe.
const UNSUPPORTED: &[(&str, &str)] =
    &[("requirepeer", "PGREQUIREPEER"), ("require_auth", "PGREQUIREAUTH"), ("sslcrldir", "PGSSLCRLDIR")];

/// Looks up an environment variable.
pub(super) type Environment<'a> = &'a dyn Fn(&str) -> Option<OsString>;

/// The merged parameters. It has no `Debug`, because it holds the password.
pub(super) struct Parameters {
    values: BTreeMap<String, OsString>,
    home: Option<PathBuf>,
}

impl Parameters {
    /// Merges a connection string with its service and the environment.
    pub(super) fn new(address: &str, environment: Environment<'_>) -> Result<Self, Error> {
        let variable = |name: &str| environment(name).filter(|value| !value.is_empty());
        let pairs = conninfo::parse(address).map_err(|reason| Error::invalid(format!("database address: {reason}")))?;
        let home = variable("HOME").map(PathBuf::from).or_else(std::env::home_dir);
        let mut merged = Self { values: pairs.into_iter().collect(), home };
        let service = merged.bytes("service").map(OsStr::to_owned).or_else(|| variable("PGSERVICE"));
        let service = service.map(|name| merged.service(name.to_string_lossy().trim(), &variable)).transpose()?;
        let named = KEYS.iter().chain(UNSUPPORTED).filter(|(_, name)| !name.is_empty());
        let variables = named.filter_map(|(key, name)| Some(((*key).to_owned(), variable(name)?)));
        for (key, value) in service.into_iter().flatten().chain(variables) {
            merged.values.entry(key).or_insert(value);
        }
        let is_known = |key: &str| KEYS.iter().chain(UNSUPPORTED).any(|(known, _)| *known == key);
        if let Some(key) = merged.values.keys().find(|key| !is_known(key)) {
            return Err(Error::invalid(format!("database address: unknown option `{key}`")));
        }
        if let Some((key, name)) = UNSUPPORTED.iter().find(|(key, _)| merged.bytes(key).is_some()) {
            return Err(Error::invalid(format!("database address: `{key}` ({name}) is not supported")));
        }
        Ok(merged)
    }

    /// The section of the user's service file with this name, or else of the system's.
    fn service(&self, name: &str, variable: Environment<'_>) -> Result<Pairs, Error> {
        let own = variable("PGSERVICEFILE").map(PathBuf::from);
        let own = own.or_else(|| Some(self.home.as_ref()?.join(".pg_service.conf")));
        let system = variable("PGSYSCONFDIR").map_or_else(|| "/etc/postgresql-common".into(), PathBuf::from);
        for file in own.into_iter().chain([system.join("pg_service.conf")]) {
            let text = match text::read_file(&path::as_meant(&file, Path::new("")), CONFIGURATION_BYTES_MAX) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                text => text.map_err(|error| unusable(&file, error))?,
            };
            let mut lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
            if lines.any(|line| line == format!("[{name}]")) {
                let section = lines.take_while(|line| !line.starts_with('['));
                let pair =
                    |line: &str| line.split_once('=').map(|(key, value)| (key.trim().into(), value.trim().into()));
                let pairs: Option<Pairs> = section.map(pair).collect();
                return pairs.ok_or_else(|| unusable(&file, format!("a line of [{name}] has no `=`")));
            }
        }
        Err(Error::invalid(format!("no service file defines the service {name}")))
    }

    /// A value as it was given. An empty one stands for the default.
    pub(super) fn bytes(&self, key: &str) -> Option<&OsStr> {
        self.values.get(key).map(OsString::as_os_str).filter(|value| !value.is_empty())
    }

    /// A value as text.
    pub(super) fn text(&self, key: &str) -> Option<Cow<'_, str>> {
        self.bytes(key).map(OsStr::to_string_lossy)
    }

    /// The meaning of a value that must be one of some lowercase keywords.
    pub(super) fn keyword<T: Copy>(&self, key: &str, choices: &[(&str, T)]) -> Result<Option<T>, Error> {
        let Some(value) = self.text(key) else { return Ok(None) };
        let choice = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value.trim()));
        choice.map(|(_, meaning)| Some(*meaning)).ok_or_else(|| {
            let words: Vec<_> = choices.iter().map(|(word, _)| *word).collect();
            Error::invalid(format!("database address: {key} must be one of {}", words.join(", ")))
        })
    }

    /// The file that a key names, or else this one in the home folder.
    pub(super) fn file(&self, key: &str, default: &str) -> Option<PathBuf> {
        let named = self.bytes(key).map(|file| path::as_meant(Path::new(file), Path::new("")));
        named.or_else(|| Some(self.home.as_ref()?.join(default)))
    }
}

/// The error for a file that a connection needs.
pub(super) fn unusable(file: &Path, reason: impl std::fmt::Display) -> Error {
    Error::invalid(format!("cannot use {}: {reason}", file.display()))
}

//! Connects to a database as `psql` does with the same connection string, environment and files.
//!
//! The exception is the default of `sslmode`. libpq's, `prefer`, lets anybody on the network read the password, so it is the
//! default only on loopback without `sslrootcert`. Otherwise the default is `verify-full`.

use std::net::IpAddr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rustls::{ClientConfig, RootCertStore};
use tokio_postgres::config::{SslMode, SslNegotiation};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client as Database, Config};
use tokio_postgres_rustls::MakeRustlsConnect;

use super::parameters::{Environment, Parameters};
use super::passfile;
use super::tls::{self, Mode, Rejection};
use crate::error::Error;
use gaggle_client::random_bytes;

/// The default connect and TCP timeouts, and how long a statement may take before the operator is notified.
pub(super) const DATABASE_TIMEOUT: Duration = Duration::from_secs(10);
const PLAINTEXT: &str =
    "the database connection is not encrypted: sslmode=verify-full requires TLS, and sslmode=disable accepts this";
const DEFAULT_PORT: u16 = 5432;
/// Where distributions put the server's socket. PostgreSQL's own default is `/tmp`.
const SOCKET_FOLDER: &str = "/var/run/postgresql";
/// The keys that the client library understands as libpq does.
const PLAIN_KEYS: [&str; 7] = [
    "options",
    "keepalives",
    "keepalives_idle",
    "keepalives_interval",
    "tcp_user_timeout",
    "channel_binding",
    "sslnegotiation",
];

/// One of the servers that are tried in turn.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Server {
    /// A DNS name, an IP address or the folder of a socket.
    host: String,
    /// The address to connect to, instead of resolving `host`.
    address: Option<IpAddr>,
    port: u16,
    mode: Mode,
}

/// Why a connection attempt failed, as far as that decides the hint or the next attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    NoTls,
    ClientCertificate,
    WrongName,
    Untrusted,
    Password,
    Other,
}

impl Obstacle {
    fn of(error: &tokio_postgres::Error, rejection: Option<Rejection>) -> Self {
        let io = std::error::Error::source(error).and_then(|source| source.downcast_ref::<std::io::Error>());
        let tls = io.and_then(|io| io.get_ref()?.downcast_ref::<rustls::Error>());
        match (rejection, tls) {
            (Some(Rejection::WrongName), _) => Self::WrongName,
            (Some(Rejection::Untrusted), _)
            | (None, Some(rustls::Error::InvalidCertificate(_) | rustls::Error::NoCertificatesPresented)) => {
                Self::Untrusted
            }
            (None, _) if error.code() == Some(&SqlState::INVALID_PASSWORD) => Self::Password,
            // tokio-postgres and the server distinguish the remaining cases only by their text.
            (None, _) => match describe(error) {
                text if text.contains("does not support TLS") => Self::NoTls,
                text if text.contains("client certificate") => Self::ClientCertificate,
                text if text.contains("password") => Self::Password,
                _ => Self::Other,
            },
        }
    }

    /// `passfile` is why the password file was not used.
    fn hint(self, passfile: Option<&Error>) -> &str {
        match self {
            Self::NoTls => "on a trusted network, add sslmode=disable to the address",
            Self::ClientCertificate => "name yours with sslcert= and sslkey=",
            Self::WrongName => "use a host name that it has, or sslmode=verify-ca",
            Self::Untrusted => "if you trust it, name its issuer's file with sslrootcert=",
            Self::Password => passfile.map_or("set the password in PGPASSWORD or ~/.pgpass", |error| &error.message),
            Self::Other => "check the address",
        }
    }
}

/// A failed connection attempt.
struct Failure {
    obstacle: Obstacle,
    error: Error,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { obstacle: Obstacle::Other, error }
    }
}

/// Opens connections to one database.
pub struct Connector {
    parameters: Parameters,
    /// The settings that all servers share.
    config: Config,
    servers: Vec<Server>,
    /// `connect_timeout`, which limits a whole attempt.
    timeout: Option<Duration>,
}

impl Connector {
    /// Checks a connection string, and completes it from this process's environment.
    pub fn new(address: &str) -> Result<Self, Error> {
        Self::with_environment(address, &|name| std::env::var_os(name))
    }

    fn with_environment(address: &str, environment: Environment<'_>) -> Result<Self, Error> {
        let parameters = Parameters::new(address, environment)?;
        parameters.keyword("gssencmode", &[("disable", ()), ("prefer", ())])?;
        let mut servers = servers(&parameters)?;
        if parameters.keyword("load_balance_hosts", &[("disable", false), ("random", true)])? == Some(true) {
            let first = usize::from(u16::from_le_bytes(random_bytes()?)) % servers.len();
            servers.rotate_left(first);
        }
        let seconds = parameters.text("connect_timeout").map(|text| text.trim().parse::<i64>());
        let seconds = seconds.transpose().map_err(|_| invalid("connect_timeout must be a number of seconds"))?;
        let timeout = seconds.filter(|seconds| *seconds > 0).map(|seconds| Duration::from_secs(seconds.unsigned_abs()));
        Ok(Self { config: shared_config(&parameters)?, parameters, servers, timeout })
    }

    /// A warning for the operator if the `sslmode` lets an attacker on the network impersonate the server.
    pub fn warning(&self) -> Option<&'static str> {
        let is_open = |server: &Server| match server.mode {
            Mode::Allow | Mode::Prefer => true,
            Mode::Require => !tls::has_roots(&self.parameters),
            Mode::Disable | Mode::VerifyCa | Mode::VerifyFull => false,
        };
        let is_exposed =
            self.servers.iter().any(|server| is_open(server) && !is_loopback(&server.host, server.address));
        is_exposed.then_some("this sslmode does not verify the database's identity; sslmode=verify-full does")
    }

    /// Connects to the first server that accepts, with a warning if it fell back to plaintext.
    /// The error has the reasons of all attempts.
    pub async fn connect(&self) -> Result<(Database, Option<&'static str>), Error> {
        let mut errors: Vec<Error> = Vec::new();
        for server in &self.servers {
            let attempts: &[SslMode] = match server.mode {
                Mode::Disable => &[SslMode::Disable],
                Mode::Allow => &[SslMode::Disable, SslMode::Require],
                Mode::Prefer => &[SslMode::Require, SslMode::Disable],
                Mode::Require | Mode::VerifyCa | Mode::VerifyFull => &[SslMode::Require],
            };
            for ssl in attempts {
                match self.attempt(server, *ssl).await {
                    Ok(database) => {
                        let is_fallback = *ssl == SslMode::Disable && server.mode != Mode::Disable;
                        return Ok((database, is_fallback.then_some(PLAINTEXT)));
                    }
                    // TLS is optional in these modes, so the other attempt has the reason.
                    Err(Failure { obstacle: Obstacle::NoTls, .. }) if server.mode < Mode::Require => {}
                    Err(Failure { error, .. }) if errors.iter().any(|known| known.message == error.message) => {}
                    Err(Failure { error, .. }) => errors.push(error),
                }
            }
        }
        let joined = errors.into_iter().reduce(|all, next| Error { message: format!("{all}; {next}"), ..all });
        Err(joined.unwrap_or_else(|| invalid("there is no host")))
    }

    #[expect(clippy::disallowed_methods, reason = "the connection's task ends when the returned client is dropped")]
    async fn attempt(&self, server: &Server, ssl: SslMode) -> Result<Database, Failure> {
        let mut config = self.config.clone();
        config.host(&server.host).port(server.port).ssl_mode(ssl);
        if let Some(address) = server.address {
            config.hostaddr(address);
        }
        // As in libpq, an unusable password file matters only if the server asks for a password.
        let stored = if config.get_password().is_none() { self.stored_password(server) } else { Ok(None) };
        if let Ok(Some(password)) = &stored {
            config.password(password);
        }
        let rejection = Arc::new(OnceLock::new());
        let tls = if ssl == SslMode::Disable {
            ClientConfig::builder().with_root_certificates(RootCertStore::empty()).with_no_client_auth()
        } else {
            tls::config(&self.parameters, server.mode, Arc::clone(&rejection))?
        };
        let connecting = config.connect(MakeRustlsConnect::new(tls));
        let connected = tokio::time::timeout(self.timeout.unwrap_or(Duration::MAX), connecting).await;
        let connected = connected.map_err(|_| Error::failed("database: no connection within connect_timeout"))?;
        let (database, connection) = connected.map_err(|error| {
            let obstacle = Obstacle::of(&error, rejection.get().copied());
            Failure { obstacle, error: Error::failed(describe(&error)).hint(obstacle.hint(stored.as_ref().err())) }
        })?;
        // If the connection fails, the next statement reports it.
        tokio::spawn(async move { drop(connection.await) });
        Ok(database)
    }

    fn stored_password(&self, server: &Server) -> Result<Option<String>, Error> {
        let Some(file) = self.parameters.file("passfile", ".pgpass") else { return Ok(None) };
        let host = if server.host == default_socket_folder() { "localhost" } else { &server.host };
        let user = self.config.get_user().unwrap_or_default();
        passfile::look_up(&file, [host, &server.port.to_string(), self.config.get_dbname().unwrap_or(user), user])
    }
}

fn invalid(reason: &str) -> Error {
    Error::invalid(format!("database address: {reason}"))
}

fn default_socket_folder() -> &'static str {
    if Path::new(SOCKET_FOLDER).is_dir() { SOCKET_FOLDER } else { "/tmp" }
}

fn is_loopback(host: &str, address: Option<IpAddr>) -> bool {
    address.or(host.parse().ok()).map_or(host.eq_ignore_ascii_case("localhost"), |ip| ip.is_loopback())
}

/// The servers in the lists `host`, `hostaddr` and `port`. There is at least one.
fn servers(parameters: &Parameters) -> Result<Vec<Server>, Error> {
    let list = |key: &str| -> Vec<String> {
        parameters.text(key).iter().flat_map(|text| text.split(',')).map(|item| item.trim().to_owned()).collect()
    };
    let hosts = list("host");
    let addresses = list("hostaddr");
    let ports = list("port");
    let count = hosts.len().max(addresses.len()).max(1);
    let stated = Mode::of(parameters)?;
    if [&hosts, &addresses].iter().any(|list| ![0, count].contains(&list.len()))
        || ![0, 1, count].contains(&ports.len())
    {
        return Err(invalid("the lists host, hostaddr and port differ in length"));
    }
    let item = |list: &[String], index: usize| list.get(index).filter(|item| !item.is_empty()).cloned();
    let server = |index: usize| {
        let address = item(&addresses, index).map(|text| text.parse::<IpAddr>());
        let address = address.transpose().map_err(|_| invalid("hostaddr must be an IP address"))?;
        let port = item(&ports, if ports.len() == 1 { 0 } else { index }).map_or(Ok(DEFAULT_PORT), |text| text.parse());
        let port = port.map_err(|_| invalid("port must be a number up to 65535"))?;
        let host = item(&hosts, index).or(address.map(|ip| ip.to_string()));
        let host = host.unwrap_or_else(|| default_socket_folder().to_owned());
        let mode = match stated {
            // A socket never has TLS.
            _ if host.starts_with('/') && address.is_none() => Mode::Disable,
            Some(mode) => mode,
            None if is_loopback(&host, address) && parameters.bytes("sslrootcert").is_none() => Mode::Prefer,
            None => Mode::VerifyFull,
        };
        Ok(Server { host, address, port, mode })
    };
    (0..count).map(server).collect()
}

fn shared_config(parameters: &Parameters) -> Result<Config, Error> {
    let seconds = DATABASE_TIMEOUT.as_secs();
    let mut text = format!("connect_timeout={seconds} keepalives_idle={seconds} tcp_user_timeout={seconds}000");
    let renamed = [
        ("connect_timeout", "connect_timeout"),
        ("keepalives_count", "keepalives_retries"),
        ("keepalives_retries", "keepalives_retries"),
        ("fallback_application_name", "application_name"),
        ("application_name", "application_name"),
        ("dbname", "dbname"),
        ("user", "user"),
    ];
    for (key, name) in PLAIN_KEYS.map(|key| (key, key)).into_iter().chain(renamed) {
        let value = parameters.text(key).map(|value| value.replace('\\', "\\\\").replace('\'', "\\'"));
        text.extend(value.map(|value| format!(" {name}='{value}'")));
    }
    let sessions = [("any", "any"), ("read-write", "read-write"), ("primary", "read-write")];
    let session = parameters.keyword("target_session_attrs", &sessions)?;
    text.extend(session.map(|session| format!(" target_session_attrs={session}")));
    let mut config: Config = text.parse().map_err(|error| Error::invalid(describe(&error)))?;
    if config.get_ssl_negotiation() == SslNegotiation::Direct
        && Mode::of(parameters)?.is_some_and(|mode| mode < Mode::Require)
    {
        return Err(invalid("sslnegotiation=direct needs sslmode=require or stricter"));
    }
    if config.get_user().is_none() {
        config.user(whoami::username().map_err(|_| invalid("it names no user, and the login name is unknown"))?);
    }
    if let Some(password) = parameters.bytes("password") {
        config.password(password.as_bytes());
    }
    Ok(config)
}

/// Formats an error with its sources, because the library's own message says little.
pub fn describe(error: &tokio_postgres::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
    format!("database: {}", causes.map(ToString::to_string).collect::<Vec<_>>().join(": "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connector(address: &str, variables: &[(&str, &str)]) -> Result<Connector, Error> {
        let variables =
            [variables, &[("HOME", "/nonexistent"), ("PGSYSCONFDIR", "/nonexistent"), ("PGUSER", "ann")]].concat();
        Connector::with_environment(address, &|name| variables.iter().find(|one| one.0 == name).map(|one| one.1.into()))
    }

    #[test]
    fn a_network_is_crossed_unverified_only_on_request_and_with_a_warning() {
        for (address, mode, warns) in [
            ("host=db.example", Mode::VerifyFull, false),
            ("host=localhost hostaddr=192.0.2.1", Mode::VerifyFull, false),
            ("host=localhost sslrootcert=system", Mode::VerifyFull, false),
            ("postgres://[::1]", Mode::Prefer, false),
            ("sslmode=verify-full", Mode::Disable, false),
            ("host=db.example sslmode=require", Mode::Require, true),
            ("host=db.example sslmode=Prefer", Mode::Prefer, true),
        ] {
            let connector = connector(address, &[]).unwrap();
            assert_eq!((connector.servers[0].mode, connector.warning().is_some()), (mode, warns), "{address}");
        }
    }

    #[test]
    fn the_address_wins_over_the_environment() {
        let variables = [("PGHOST", "a,b"), ("PGPORT", "7"), ("PGDATABASE", "other"), ("PGPASSWORD", "it's")];
        let Connector { servers, config, .. } = connector("postgres:///sh'op", &variables).unwrap();
        assert_eq!(servers.iter().map(|one| (&*one.host, one.port)).collect::<Vec<_>>(), [("a", 7), ("b", 7)]);
        assert_eq!((config.get_dbname(), config.get_password()), (Some("sh'op"), Some(&b"it's"[..])));
    }

    #[test]
    fn what_cannot_be_honoured_is_rejected() {
        for (address, reason) in [
            ("colour=red", "unknown option `colour`"),
            ("sslmode=verify", "must be one of disable, allow"),
            ("sslmode=require sslrootcert=system", "needs sslmode=verify-full"),
            ("gssencmode=require", "gssencmode must be"),
            ("requirepeer=postgres", "is not supported"),
            ("host=a,b port=1,2,3", "differ in length"),
            ("port=http", "port must be"),
            ("service=none", "no service file"),
        ] {
            assert!(connector(address, &[]).err().unwrap().message.contains(reason), "{address}");
        }
    }
}

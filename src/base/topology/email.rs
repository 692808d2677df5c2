//! The `[email]` table: the SMTP server through which gateways send invites and password resets.

use std::path::PathBuf;

use lettre::message::Mailbox;
use serde::Deserialize;
use toml::Spanned;
use url::{Host, Url};

use super::source::{Source, TopologyError};
use crate::id::UserId;

/// How the connection to the server is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SmtpSecurity {
    Tls,
    /// The server must offer STARTTLS.
    StartTls,
    /// For a server on the same machine.
    Plain,
}

/// A checked `[email]` table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Email {
    pub from: Mailbox,
    pub host: String,
    pub port: u16,
    pub security: SmtpSecurity,
    /// The user name, and the file whose first line is the password.
    pub login: Option<(String, PathBuf)>,
    /// The admin who chose the server; `None` for an operator.
    pub admin: Option<UserId>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawEmail {
    from: Spanned<String>,
    smtp: Spanned<String>,
    username: Option<Spanned<String>>,
    password_file: Option<Spanned<PathBuf>>,
}

impl RawEmail {
    pub(super) fn check(&self, source: &Source<'_>) -> Result<Email, TopologyError> {
        let reason = "from must be an e-mail address, such as \"Chess club <social@example.org>\"";
        let from = self.from.get_ref().parse().map_err(|_| source.error(self.from.span(), reason))?;
        // The URL is not quoted, because it may contain a secret.
        let reason =
            "smtp must be \"smtp://HOST\" or \"smtps://HOST\", optionally followed by :PORT, and without credentials";
        let (host, port, security) =
            server(self.smtp.get_ref()).ok_or_else(|| source.error(self.smtp.span(), reason))?;
        let reason = "username and password_file must be set together";
        let login = match (&self.username, &self.password_file) {
            (Some(name), Some(file)) => Some((name.get_ref().clone(), file.get_ref().clone())),
            (None, None) => None,
            (Some(name), None) => return Err(source.error(name.span(), reason)),
            (None, Some(file)) => return Err(source.error(file.span(), reason)),
        };
        Ok(Email { from, host, port, security, login, admin: None })
    }
}

fn server(text: &str) -> Option<(String, u16, SmtpSecurity)> {
    let url = Url::parse(text).ok()?;
    let has_more = !url.username().is_empty() || url.password().or(url.query()).or(url.fragment()).is_some();
    let host = match url.host().filter(|_| !has_more && ["", "/"].contains(&url.path()))? {
        Host::Ipv6(ip) => ip.to_string(),
        host @ (Host::Domain(_) | Host::Ipv4(_)) => host.to_string(),
    };
    let is_local = host == "localhost" || host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let (port, security) = match url.scheme() {
        "smtps" => (465, SmtpSecurity::Tls),
        "smtp" if is_local => (25, SmtpSecurity::Plain),
        "smtp" => (587, SmtpSecurity::StartTls),
        _ => return None,
    };
    Some((host, url.port().unwrap_or(port), security))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_server_on_loopback_is_used_without_tls() {
        assert_eq!(server("smtp://mail.example"), Some(("mail.example".into(), 587, SmtpSecurity::StartTls)));
        assert_eq!(server("smtps://mail.example/"), Some(("mail.example".into(), 465, SmtpSecurity::Tls)));
        assert_eq!(server("smtp://127.0.0.1:2525"), Some(("127.0.0.1".into(), 2525, SmtpSecurity::Plain)));
        assert_eq!(server("smtp://[::1]"), Some(("::1".into(), 25, SmtpSecurity::Plain)));
        for invalid in
            ["", "mail.example:587", "smtp://", "http://h", "smtp://ann:secret@h", "smtp://h/x", "smtp://h?tls=no"]
        {
            assert_eq!(server(invalid), None, "{invalid}");
        }
    }
}

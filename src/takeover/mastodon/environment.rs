//! The settings of a Mastodon that are outside its database.

use std::collections::BTreeMap;
use std::path::Path;

use super::secrets::Secrets;
use crate::source::row::{Fault, Row};
use gaggle_base::convert::text::read_file;
use gaggle_ops::error::Error;

const FILE_BYTES_MAX: usize = 1 << 20;
/// The id of the server's own account.
pub(super) const SERVER_ACCOUNT: &str = "-99";

pub(super) struct Environment {
    variables: BTreeMap<String, String>,
    /// The base of the site's URIs.
    pub(super) url: String,
    pub(super) secrets: Secrets,
}

/// The variables that a takeover needs. Other lines are skipped, because Docker allows values that the parser rejects.
const USED: [&str; 24] = [
    "ACTIVE_RECORD_ENCRYPTION_KEY_DERIVATION_SALT",
    "ACTIVE_RECORD_ENCRYPTION_PRIMARY_KEY",
    "ALTERNATE_DOMAINS",
    "AUTHORIZED_FETCH",
    "DISALLOW_UNAUTHENTICATED_API_ACCESS",
    "EMAIL_DOMAIN_ALLOWLIST",
    "EMAIL_DOMAIN_BLACKLIST",
    "EMAIL_DOMAIN_DENYLIST",
    "EMAIL_DOMAIN_WHITELIST",
    "LIMITED_FEDERATION_MODE",
    "LOCAL_DOMAIN",
    "LOCAL_HTTPS",
    "MAX_TOOT_CHARS",
    "OIDC_ENABLED",
    "OIDC_ISSUER",
    "OIDC_UID_FIELD",
    "OMNIAUTH_ONLY",
    "OMNIAUTH_ONLY",
    "RAILS_ENV",
    "SINGLE_USER_MODE",
    "VAPID_PRIVATE_KEY",
    "VAPID_PUBLIC_KEY",
    "WEB_DOMAIN",
    "WHITELIST_MODE",
];

/// The used variables that have a value. An error never quotes a line, which may hold a secret.
fn variables(text: &str) -> Result<BTreeMap<String, String>, String> {
    let mut found = BTreeMap::new();
    for (number, line) in (1..).zip(text.lines()) {
        let Some((name, written)) = line.split_once('=') else { continue };
        let name = name.trim().trim_start_matches("export ").trim();
        if !USED.contains(&name) {
            continue;
        }

        // The parser would take `$NAME` from this program's environment. And in `true#x`, only Mastodon sees a comment.
        let written = written.split(" #").next().unwrap_or_default().trim();
        let is_ambiguous = !written.starts_with('\'') && written.contains(['$', '#']);
        match dotenvy::from_read_iter(line.as_bytes()).next() {
            Some(Ok((name, value))) if !is_ambiguous => found.insert(name, value),
            _ => return Err(format!("line {number}: write the value of {name} in full, and in single quotes")),
        };
    }
    found.retain(|_, value| !value.is_empty());
    Ok(found)
}

impl Environment {
    pub(super) fn read(path: &Path) -> Result<Self, Error> {
        let text = read_file(path, FILE_BYTES_MAX);
        let text = text.map_err(|error| Error::invalid(format!("cannot read {}: {error}", path.display())))?;
        let variables =
            variables(&text).map_err(|why| Error::invalid(format!("cannot read {}: {why}", path.display())))?;

        let get = |name: &str| variables.get(name).map(String::as_str);
        let host = get("WEB_DOMAIN").or(get("LOCAL_DOMAIN"));
        let host = host.ok_or_else(|| Error::invalid(format!("{} has no LOCAL_DOMAIN", path.display())))?;
        let is_https = get("RAILS_ENV").is_none_or(|mode| mode == "production") || get("LOCAL_HTTPS") == Some("true");
        let url = format!("{}://{}", if is_https { "https" } else { "http" }, host.to_lowercase());
        let secrets =
            get("ACTIVE_RECORD_ENCRYPTION_PRIMARY_KEY").zip(get("ACTIVE_RECORD_ENCRYPTION_KEY_DERIVATION_SALT"));
        let secrets = secrets.map(|(key, salt)| Secrets::derive(key, salt)).unwrap_or_default();
        Ok(Self { variables, url, secrets })
    }

    pub(super) fn get(&self, name: &str) -> Option<&str> {
        debug_assert!(USED.contains(&name), "{name} is not read");
        self.variables.get(name).map(String::as_str)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.get(name) == Some("true")
    }

    /// The provider for single sign-on, if Mastodon knows its users by their subjects, as Gaggle does.
    pub(super) fn issuer(&self) -> Option<&str> {
        let has_subjects = self.get("OIDC_UID_FIELD").is_none_or(|claim| claim == "sub");
        self.get("OIDC_ISSUER").filter(|_| self.is_on("OIDC_ENABLED") && has_subjects)
    }

    /// Whether it federates only with the domains that it allows.
    pub(super) fn is_allow_list(&self) -> bool {
        self.get("LIMITED_FEDERATION_MODE").or(self.get("WHITELIST_MODE")) == Some("true")
    }

    /// Whether visitors can read nothing.
    pub(super) fn is_private(&self) -> bool {
        self.is_allow_list() || self.is_on("DISALLOW_UNAUTHENTICATED_API_ACCESS")
    }

    /// The URI of a local account, which its row lacks.
    pub(super) fn actor_uri(&self, account: &Row) -> Result<String, Fault> {
        let id = account.required("id")?;
        let path = match account.choice("id_scheme", &[("", false), ("0", false), ("1", true)])? {
            _ if id == SERVER_ACCOUNT => "/actor".to_owned(),
            true => format!("/ap/users/{id}"),
            false => format!("/users/{}", account.required("username")?),
        };
        Ok(format!("{}{path}", self.url))
    }

    /// The URI of any account.
    pub(super) fn uri(&self, account: &Row) -> Result<String, Fault> {
        if account.has("domain") { super::ostatus::account_uri(account) } else { self.actor_uri(account) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_may_be_exported_quoted_and_commented() {
        for line in ["WEB_DOMAIN=b=", " export WEB_DOMAIN = b= # $5", "WEB_DOMAIN=\"b=\" # c", "WEB_DOMAIN='b='\r"] {
            assert_eq!(variables(line), Ok([("WEB_DOMAIN".to_owned(), "b=".to_owned())].into()), "{line}");
        }
        assert_eq!(variables("# WEB_DOMAIN=b\n\nWEB_DOMAIN=\nLOCAL_DOMAIN\n"), Ok(BTreeMap::new()));
    }

    #[test]
    fn only_a_used_line_must_be_valid_and_its_error_has_no_value() {
        let text = "SMTP_FROM_ADDRESS=Ann's site <a@b.example>\nLIMITED_FEDERATION_MODE=true\n";
        assert_eq!(variables(text).unwrap()["LIMITED_FEDERATION_MODE"], "true");

        for value in ["top secret", "$SECRET", "\"secret", "true#secret"] {
            let error = variables(&format!("A=1\nVAPID_PRIVATE_KEY={value}")).unwrap_err();
            assert_eq!(error, "line 2: write the value of VAPID_PRIVATE_KEY in full, and in single quotes");
        }
        assert_eq!(variables("VAPID_PRIVATE_KEY='a $b'").unwrap()["VAPID_PRIVATE_KEY"], "a $b");
    }
}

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

/// The name and the value in a line such as `export NAME="value" # comment`.
fn variable(line: &str) -> Option<(String, String)> {
    let line = line.trim();
    let (name, value) = line.strip_prefix("export ").unwrap_or(line).split_once('=')?;
    let value = value.trim();
    let quoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.split(quote).next());
    let value = quoted.unwrap_or_else(|| value.split('#').next().unwrap_or_default().trim());
    (!name.starts_with('#')).then(|| (name.trim().to_owned(), value.to_owned()))
}

impl Environment {
    pub(super) fn read(path: &Path) -> Result<Self, Error> {
        let text = read_file(path, FILE_BYTES_MAX);
        let text = text.map_err(|error| Error::invalid(format!("cannot read {}: {error}", path.display())))?;
        let mut variables = BTreeMap::from_iter(text.lines().filter_map(variable));
        variables.retain(|_, value| !value.is_empty());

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
        self.variables.get(name).map(String::as_str)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.get(name) == Some("true")
    }

    /// Whether it federates only with the domains that it allows.
    pub(super) fn is_allow_list(&self) -> bool {
        self.get("LIMITED_FEDERATION_MODE").or(self.get("WHITELIST_MODE")) == Some("true")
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
        if account.has("domain") { account.required("uri") } else { self.actor_uri(account) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_may_be_exported_quoted_and_commented() {
        for line in ["A=b=", " export A = b= # c", "A=\"b=\" # c", "A='b='\r"] {
            assert_eq!(variable(line), Some(("A".to_owned(), "b=".to_owned())), "{line}");
        }
        assert_eq!([variable("# A=b"), variable("")], [None, None]);
    }
}

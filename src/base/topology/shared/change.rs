//! Validates a change of the cluster's settings before it is stored.

use super::copy::Setting;
use super::keys::{FILE_ONLY, KEYS, Key, Kind};
use super::layers::Layers;
use crate::id::UserId;
use crate::limits::SETTING_BYTES_MAX;
use crate::time::Wall;
use crate::topology::model::Topology;
use crate::topology::source::TopologyError;

/// A topology with all the keys that other keys depend on. It serves to validate a value that has no effect yet.
const COMPLETE: &str = r#"
cluster = "c"
email = { from = "a@c.invalid", smtp = "smtp://c.invalid", username = "a", password_file = "p" }
media = { s3 = "s3://b" }
sso = { issuer = "https://c.invalid", client_id = "a", client_secret = "b" }
host = [{ name = "a", process = [{ id = "a", role = "worker", addr = "127.0.0.1:1" }] }]
"#;

/// Why a change is rejected. No message quotes a secret.
#[derive(Debug, thiserror::Error)]
pub enum SettingError {
    /// No key has this name.
    #[error("there is no setting {0:?}")]
    Unknown(String),
    /// The key is a name, an address or a path.
    #[error("{0} is set only in each machine's topology file")]
    FileOnly(String),
    /// The value of this key does not have this form.
    #[error("{0} must be {1}")]
    Form(&'static str, &'static str),
    /// The value of this key does not fit in a record.
    #[error("{0} is longer than {SETTING_BYTES_MAX} bytes")]
    TooLong(&'static str),
    /// This key has two new values.
    #[error("{0} is given twice")]
    Repeated(&'static str),
    /// The parser rejects the result.
    #[error("{}", .0.reason())]
    Invalid(#[from] TopologyError),
}

/// A new value for a key, or its removal.
pub struct Change {
    /// The key.
    pub key: &'static Key,
    value: Option<String>,
    admin: Option<UserId>,
}

impl Key {
    /// Finds a key by its name, in any spelling that a topology file accepts.
    pub fn find(typed: &str) -> Result<&'static Self, SettingError> {
        // What follows a `=` may be a secret.
        let name = typed.split('=').next().unwrap_or_default().trim().to_ascii_lowercase().replace('-', "_");
        match KEYS.iter().find(|key| key.name == name || key.path() == name) {
            Some(key) if typed.contains('=') => {
                Err(SettingError::Form(key.name, "separated from its value by a space"))
            }
            Some(key) => Ok(key),
            None if FILE_ONLY.contains(&name.as_str()) || name.starts_with("host.") => {
                Err(SettingError::FileOnly(name))
            }
            None => Err(SettingError::Unknown(name)),
        }
    }
}

impl Change {
    /// Removes the cluster's value.
    pub fn unset(key: &'static Key) -> Self {
        Self { key, value: None, admin: None }
    }

    /// The same change, made by an admin instead of an operator.
    #[must_use]
    pub fn by(self, admin: UserId) -> Self {
        Self { admin: Some(admin), ..self }
    }

    /// Sets a value, if it has the key's type. For a key that names a file, `text` is the content.
    pub fn set(key: &'static Key, text: &str) -> Result<Self, SettingError> {
        let text = key.extract(text);
        if text.len() > SETTING_BYTES_MAX {
            return Err(SettingError::TooLong(key.name));
        }
        let lowercase = text.to_ascii_lowercase();
        let (value, form) = match key.kind {
            Kind::Number => {
                let number = text.replace('_', "").parse::<i64>().ok().filter(|number| *number >= 0);
                (number.map(|number| number.to_string()), "a whole number")
            }
            Kind::Flag => (lowercase.parse::<bool>().is_ok().then_some(lowercase), "true or false"),
            Kind::Credentials => {
                let is_complete = ["access_key_id", "secret_access_key"].iter().all(|name| lowercase.contains(name));
                (is_complete.then_some(text), "a file with AWS_ACCESS_KEY_ID=... and AWS_SECRET_ACCESS_KEY=...")
            }
            Kind::Text | Kind::Secret | Kind::Password => {
                let is_line = !text.is_empty() && !text.contains(char::is_control);
                let is_keyword = matches!(key.name, "ack" | "people.registration");
                (is_line.then_some(if is_keyword { lowercase } else { text }), "one line of text")
            }
        };
        let value = value.ok_or(SettingError::Form(key.name, form))?;
        if !key.is_file() && key.needs().next().is_some() {
            Topology::parse_overridden(COMPLETE, "", &[(key.path(), Some(key.literal(&value)))].into())?;
        }
        Ok(Self { key, value: Some(value), admin: None })
    }
}

impl Layers {
    /// Validates changes together. Returns the layers with them, and the settings to store.
    pub fn changed(&self, changes: &[Change], now: Wall) -> Result<(Self, Vec<Setting>), SettingError> {
        // A pending edit would hide the new value from the validation.
        let mut after = self.clone();
        after.copy = self.adopt(now);
        let stamp = after.copy.next_stamp(now);
        let mut settings = Vec::<Setting>::new();
        for Change { key, value, admin } in changes {
            if settings.iter().any(|setting| setting.key == key.name) {
                return Err(SettingError::Repeated(key.name));
            }
            settings.push(Setting {
                key: key.name.to_owned(),
                stamp,
                file_of: None,
                value: value.clone(),
                admin: *admin,
            });
        }
        after.copy.merge(settings.clone());
        let known = self.resolve("")?.rejected;
        let is_set = |table| changes.iter().any(|change| change.key.table() == table && change.value.is_some());
        match after.resolve("")?.rejected.into_iter().find(|(table, _)| is_set(*table) || !known.contains_key(table)) {
            Some((_, error)) => Err(error.into()),
            None => Ok((after, settings)),
        }
    }
}

//! The settings of a GoToSocial that its database lacks.

use std::ops::RangeInclusive;
use std::path::Path;

use yaml_rust2::{Yaml, YamlLoader};

use gaggle_base::convert::text::read_file;
use gaggle_base::limits;
use gaggle_ops::error::Error;

const FILE_BYTES_MAX: usize = 1 << 20;
/// GoToSocial's defaults.
const POST_CHARS: usize = 5_000;
const ATTACHMENTS: usize = 6;

/// Its configuration file, if that is given.
pub(super) struct Config(Option<Yaml>);

/// The value under a key, in any letter case.
fn member<'a>(mapping: &'a Yaml, name: &str) -> Option<&'a Yaml> {
    let is_meant = |key: &Yaml| key.as_str().is_some_and(|key| key.eq_ignore_ascii_case(name));
    mapping.as_hash()?.iter().find(|(key, value)| is_meant(key) && !value.is_null()).map(|(_, value)| value)
}

fn unreadable(name: &str, value: &str, expected: &str) -> Error {
    Error::invalid(format!("the configuration has {name}: {value:?}, which is not {expected}"))
}

impl Config {
    pub(super) fn read(path: Option<&Path>) -> Result<Self, Error> {
        let Some(path) = path else { return Ok(Self(None)) };
        let invalid = |error: String| Error::invalid(format!("cannot read {}: {error}", path.display()));
        let text = read_file(path, FILE_BYTES_MAX).map_err(|error| invalid(error.to_string()))?;
        let settings = YamlLoader::load_from_str(&text).map_err(|error| invalid(error.to_string()))?.pop();
        let config = Self(Some(settings.unwrap_or(Yaml::Null)));
        // GoToSocial does not start without a host, so any other file lacks settings that the server has had.
        if config.text("host").is_none() {
            return Err(invalid("it has no `host`, so it is not the configuration of a GoToSocial".to_owned()).hint(
                "write settings from the environment into a YAML file: GTS_ACCOUNT_DOMAIN becomes account-domain",
            ));
        }
        Ok(config)
    }

    pub(super) fn is_given(&self) -> bool {
        self.0.is_some()
    }

    /// A setting in lowercase.
    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.verbatim(name).map(|text| text.to_lowercase())
    }

    /// The provider for single sign-on, if that is on.
    pub(super) fn issuer(&self) -> Result<Option<String>, Error> {
        let is_on = self.is_on("oidc-enabled")?;
        Ok(self.verbatim("oidc-issuer").filter(|_| is_on))
    }

    /// The settings of a single sign-on that admits the same people.
    pub(super) fn sso_settings(&self) -> Vec<String> {
        let groups = |(old, new): (&str, &str)| {
            let listed = self.value(old).and_then(Yaml::as_vec).into_iter().flatten().filter_map(Yaml::as_str);
            let names = self.verbatim(old).unwrap_or_else(|| Vec::from_iter(listed).join(", "));
            (!names.is_empty()).then(|| format!("{new} {names:?}"))
        };
        let names = [("oidc-allowed-groups", "sso.allowed_groups"), ("oidc-admin-groups", "sso.admin_groups")];
        let only = "sso.only true once every member is linked".to_owned();
        names.into_iter().filter_map(groups).chain([only]).collect()
    }

    /// The file may also nest a setting under the first word of its name.
    fn value(&self, name: &str) -> Option<&Yaml> {
        let all = self.0.as_ref()?;
        let nested = || name.split_once('-').and_then(|(group, rest)| member(member(all, group)?, rest));
        member(all, name).or_else(nested)
    }

    /// A setting, whether it is quoted or not.
    fn verbatim(&self, name: &str) -> Option<String> {
        let text = match self.value(name)? {
            Yaml::String(text) | Yaml::Real(text) => text.trim().to_owned(),
            Yaml::Integer(number) => number.to_string(),
            Yaml::Boolean(flag) => flag.to_string(),
            Yaml::Array(_) | Yaml::Hash(_) | Yaml::Alias(_) | Yaml::Null | Yaml::BadValue => return None,
        };
        Some(text).filter(|text| !text.is_empty())
    }

    pub(super) fn is_on(&self, name: &str) -> Result<bool, Error> {
        match self.text(name).as_deref() {
            Some("true" | "t" | "1") => Ok(true),
            None | Some("false" | "f" | "0") => Ok(false),
            Some(other) => Err(unreadable(name, other, "true or false")),
        }
    }

    /// A limit, as far as the cluster allows it.
    fn limit(&self, name: &str, default: usize, allowed: RangeInclusive<usize>) -> Result<String, Error> {
        let parse = |text: String| text.parse().map_err(|_| unreadable(name, &text, "a whole number"));
        let value = self.text(name).map_or(Ok(default), parse)?;
        Ok(value.clamp(*allowed.start(), *allowed.end()).to_string())
    }

    pub(super) fn is_allow_list(&self) -> Result<bool, Error> {
        match self.text("instance-federation-mode").as_deref() {
            None | Some("blocklist") => Ok(false),
            Some("allowlist") => Ok(true),
            Some(other) => Err(crate::source::schema::stop(format!("the instance-federation-mode {other:?}"))),
        }
    }

    /// The settings of a cluster that behaves alike.
    pub(super) fn settings(&self) -> Result<Vec<(&'static str, String)>, Error> {
        let characters =
            self.limit("statuses-max-chars", POST_CHARS, limits::POST_CHARS_MAX..=limits::LONG_POST_CHARS_MAX)?;
        let attachments = self.limit(
            "statuses-media-max-files",
            ATTACHMENTS,
            limits::POST_ATTACHMENTS_MAX..=limits::WIDE_ATTACHMENTS_MAX,
        )?;
        let is_open = self.is_on("accounts-registration-open")?;

        let mut settings = vec![
            ("federation.signed_fetches", "true".to_owned()),
            ("people.public", "true".to_owned()),
            ("people.registration", if is_open { "open" } else { "invite" }.to_owned()),
            ("posts.max_characters", characters),
            ("posts.max_attachments", attachments),
        ];
        settings.extend(self.is_allow_list()?.then(|| ("federation.allow_list", "true".to_owned())));
        Ok(settings)
    }
}

//! The settings of a GoToSocial that its database lacks.

use std::path::Path;

use yaml_rust2::{Yaml, YamlLoader};

use gaggle_base::convert::text::read_file;
use gaggle_base::limits;
use gaggle_ops::error::Error;

const FILE_BYTES_MAX: usize = 1 << 20;
/// GoToSocial's defaults.
const POST_CHARS: i64 = 5_000;
const ATTACHMENTS: i64 = 6;

/// Its configuration file, if that is given.
pub(super) struct Config(Option<Yaml>);

impl Config {
    pub(super) fn read(path: Option<&Path>) -> Result<Self, Error> {
        let Some(path) = path else { return Ok(Self(None)) };
        let invalid = |error: String| Error::invalid(format!("cannot read {}: {error}", path.display()));
        let text = read_file(path, FILE_BYTES_MAX).map_err(|error| invalid(error.to_string()))?;
        let settings = YamlLoader::load_from_str(&text).map_err(|error| invalid(error.to_string()))?.pop();
        let settings = settings.filter(Yaml::is_hash).ok_or_else(|| invalid("it has no settings".to_owned()))?;
        Ok(Self(Some(settings)))
    }

    pub(super) fn is_given(&self) -> bool {
        self.0.is_some()
    }

    /// A setting. The file may also nest it under the first word of its name.
    fn get(&self, name: &str) -> Option<&Yaml> {
        let all = self.0.as_ref()?;
        let nested = name.split_once('-').map(|(group, rest)| &all[group][rest]);
        [&all[name]].into_iter().chain(nested).find(|value| !value.is_badvalue() && !value.is_null())
    }

    pub(super) fn text(&self, name: &str) -> Option<String> {
        self.get(name)?.as_str().filter(|text| !text.is_empty()).map(str::to_lowercase)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.get(name).and_then(Yaml::as_bool) == Some(true)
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
        let number = |name, default, least: usize, most: usize| {
            let value = self.get(name).and_then(Yaml::as_i64).unwrap_or(default);
            usize::try_from(value).unwrap_or(least).clamp(least, most).to_string()
        };
        let characters = number("statuses-max-chars", POST_CHARS, limits::POST_CHARS_MAX, limits::LONG_POST_CHARS_MAX);
        let attachments =
            number("statuses-media-max-files", ATTACHMENTS, limits::POST_ATTACHMENTS_MAX, limits::WIDE_ATTACHMENTS_MAX);
        let is_open = self.is_on("accounts-registration-open");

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

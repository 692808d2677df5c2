//! The keys of `[media]` that put files in an S3-compatible bucket.

use std::path::PathBuf;

use toml::Spanned;
use url::Url;

use super::source::{Source, TopologyError};

/// The default of `cache`.
const CACHE_BYTES: u64 = 2_000_000_000;

/// The bucket that holds the media files, and this host's cache of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BucketConfig {
    /// The store's scheme, host and port. `None` for an `s3://` URL, which leaves that to the AWS variables.
    pub endpoint: Option<String>,
    pub name: String,
    /// The start of all keys, without outer slashes. It may be empty.
    pub prefix: String,
    /// A file that replaces the AWS variables of the environment, relative to the topology file.
    pub credentials: Option<PathBuf>,
    /// The size to which the cache is trimmed.
    pub cache_bytes: u64,
    /// Whether unused files are deleted. A restore turns that off, because the original cluster may still use them.
    pub may_delete: bool,
}

impl BucketConfig {
    /// The bucket at a URL, with the default cache.
    pub(super) fn at(url: &str, credentials: Option<PathBuf>) -> Option<Self> {
        let (endpoint, name, prefix) = location(url)?;
        Some(Self { endpoint, name, prefix, credentials, cache_bytes: CACHE_BYTES, may_delete: true })
    }

    /// Validates `s3` and `cache`.
    pub(super) fn check(
        source: &Source<'_>,
        s3: &Spanned<String>,
        cache: Option<&Spanned<String>>,
        credentials: Option<PathBuf>,
    ) -> Result<Self, TopologyError> {
        // The URL is not quoted, because it may contain a secret.
        let reason = "s3 must be \"https://HOST/BUCKET\" or \"s3://BUCKET\", optionally followed by /PREFIX, and without \
                      credentials; names may have letters, digits, '.', '_' and '-'";
        let bucket = Self::at(s3.get_ref(), credentials).ok_or_else(|| source.error(s3.span(), reason))?;
        let cache_bytes = cache.map_or(Ok(CACHE_BYTES), |cache| {
            let reason = "cache must be a whole number of MB, GB or TB, such as \"10 GB\"";
            size(cache.get_ref()).ok_or_else(|| source.error(cache.span(), reason))
        })?;
        Ok(Self { cache_bytes, ..bucket })
    }
}

/// The endpoint, bucket and prefix in a URL.
fn location(text: &str) -> Option<(Option<String>, String, String)> {
    let url = Url::parse(text).ok()?;
    let (endpoint, path) = match url.scheme() {
        "s3" if url.port().is_none() => (None, format!("/{}{}", url.host_str()?, url.path())),
        "http" | "https" => (Some(url.origin().ascii_serialization()), url.path().to_owned()),
        _ => return None,
    };
    let has_more = !url.username().is_empty() || url.password().or(url.query()).or(url.fragment()).is_some();
    let is_name = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
    };
    let path = path.strip_prefix('/')?.trim_end_matches('/');
    let (name, prefix) = path.split_once('/').unwrap_or((path, ""));
    (!has_more && path.split('/').all(is_name)).then(|| (endpoint, name.to_owned(), prefix.to_owned()))
}

/// The bytes of a size such as `10 GB`.
pub(super) fn size(text: &str) -> Option<u64> {
    let units = [("MB", 1_000_000), ("GB", 1_000_000_000), ("TB", 1_000_000_000_000)];
    let text = text.to_ascii_uppercase();
    let (number, unit) = units.into_iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, unit)))?;
    number.trim().parse::<u64>().ok()?.checked_mul(unit).filter(|bytes| *bytes > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_the_endpoint_the_bucket_and_a_prefix() {
        let found = |endpoint: Option<&str>, prefix: &str| Some((endpoint.map(Into::into), "b".into(), prefix.into()));
        assert_eq!(location("s3://b"), found(None, ""));
        assert_eq!(location("s3://b/one/two/"), found(None, "one/two"));
        assert_eq!(location("http://[::1]:3900/b/one"), found(Some("http://[::1]:3900"), "one"));
        assert_eq!(location("https://s3.example/b/"), found(Some("https://s3.example"), ""));
        let invalid = [
            "",
            "b",
            "s3://",
            "s3://b:1",
            "ftp://h/b",
            "https://h",
            "https://k:s@h/b",
            "s3://b?x",
            "s3://b/a b",
            "s3://b//c",
        ];
        for text in invalid {
            assert_eq!(location(text), None, "{text}");
        }
    }

    #[test]
    fn a_size_has_a_unit() {
        assert_eq!([size("1MB"), size("10 gb")], [Some(1_000_000), Some(10_000_000_000)]);
        for text in ["10", "0 GB", "-1 GB", "1.5 GB", "99999999999 TB", "GB"] {
            assert_eq!(size(text), None, "{text}");
        }
    }
}

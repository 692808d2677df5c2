//! Builds the S3 client from the topology and the AWS variables.
//!
//! The client always gets a static key. Without one, `object_store` would ask the instance metadata service, so a missing
//! key is an error before any client exists.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use object_store::StaticCredentialProvider;
use object_store::aws::{AmazonS3, AmazonS3Builder, AwsCredential};
use url::{Host, Url};

use super::http::{Connector, Patience, Signer};
use gaggle_base::convert::text::read_file;
use gaggle_base::topology::BucketConfig;

/// The largest credentials file.
const FILE_BYTES_MAX: usize = 64 << 10;

/// Why there is no client for the bucket. No message quotes a value, which may be a secret.
#[derive(Debug, thiserror::Error)]
pub(super) enum AccessError {
    #[error("{0}: {1}")]
    File(PathBuf, io::Error),
    #[error("{0} is not set")]
    Unset(&'static str),
    #[error("{0} must be ASCII without spaces")]
    Malformed(String),
    #[error("the endpoint is not a URL: {0}")]
    Endpoint(#[from] url::ParseError),
    #[error("the endpoint must use https, unless it is on loopback or AWS_ALLOW_HTTP is true")]
    Plaintext,
    #[error("cannot set TLS up: {0}")]
    Tls(io::Error),
    #[error(transparent)]
    Library(#[from] object_store::Error),
}

/// The AWS variables, by their uppercase names.
struct Variables(BTreeMap<String, String>);

impl Variables {
    fn of_environment() -> Self {
        let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Self(all.filter(|(name, _)| name.starts_with("AWS_")).collect())
    }

    fn read(path: &Path) -> Result<Self, AccessError> {
        read_file(path, FILE_BYTES_MAX)
            .map(|text| Self::parse(&text))
            .map_err(|error| AccessError::File(path.to_owned(), error))
    }

    /// Reads `NAME=VALUE` lines: an environment file, or the default profile of an AWS credentials file.
    fn parse(text: &str) -> Self {
        let mut variables = BTreeMap::new();
        let mut is_default = true;
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                is_default = line == "[default]";
            } else if let Some((name, value)) = line.split_once('=').filter(|_| is_default) {
                let name = name.trim_start_matches("export ").trim().to_ascii_uppercase();
                let name = format!("AWS_{}", name.trim_start_matches("AWS_"));
                variables.insert(name, value.trim().trim_matches(['"', '\'']).to_owned());
            }
        }
        Self(variables)
    }

    /// The first of these variables that is set. Values go into headers and URLs.
    fn get(&self, names: &[&str]) -> Result<Option<String>, AccessError> {
        match names.iter().find_map(|name| self.0.get_key_value(*name).filter(|(_, value)| !value.is_empty())) {
            Some((name, value)) if !value.bytes().all(|byte| byte.is_ascii_graphic()) => {
                Err(AccessError::Malformed(name.clone()))
            }
            found => Ok(found.map(|(_, value)| value.clone())),
        }
    }

    fn credential(&self) -> Result<AwsCredential, AccessError> {
        let required = |name: &'static str| self.get(&[name])?.ok_or(AccessError::Unset(name));
        Ok(AwsCredential {
            key_id: required("AWS_ACCESS_KEY_ID")?,
            secret_key: required("AWS_SECRET_ACCESS_KEY")?,
            token: self.get(&["AWS_SESSION_TOKEN"])?,
        })
    }

    fn region(&self) -> Result<String, AccessError> {
        Ok(self.get(&["AWS_REGION", "AWS_DEFAULT_REGION"])?.unwrap_or_else(|| "us-east-1".to_owned()))
    }

    fn endpoint(&self, configured: Option<&str>) -> Result<Url, AccessError> {
        let named = self.get(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"])?;
        let amazon = format!("https://s3.{}.amazonaws.com", self.region()?);
        let url = Url::parse(configured.or(named.as_deref()).unwrap_or(&amazon))?;
        let is_loopback = url.host().is_some_and(|host| match host {
            Host::Domain(name) => name == "localhost",
            Host::Ipv4(ip) => ip.is_loopback(),
            Host::Ipv6(ip) => ip.is_loopback(),
        });
        let allows_http = is_loopback || self.get(&["AWS_ALLOW_HTTP"])?.is_some_and(|value| value == "true");
        if url.scheme() == "https" || (url.scheme() == "http" && allows_http) {
            return Ok(url);
        }
        Err(AccessError::Plaintext)
    }
}

/// A client for the bucket. `base` is the folder of the topology file. Reads files, and sends nothing.
pub(super) fn client(config: &BucketConfig, base: &Path, patience: Patience) -> Result<AmazonS3, AccessError> {
    let file = config.credentials.as_ref().map(|path| Variables::read(&base.join(path)));
    let variables = file.transpose()?.unwrap_or_else(Variables::of_environment);
    let credential = variables.credential()?;
    let endpoint = variables.endpoint(config.endpoint.as_deref())?;
    let signer = Signer { credential: variables.credential()?, region: variables.region()? };
    AmazonS3Builder::new()
        .with_credentials(Arc::new(StaticCredentialProvider::new(credential)))
        .with_skip_signature(true)
        .with_http_connector(Connector::new(&endpoint, signer, patience).map_err(AccessError::Tls)?)
        .with_endpoint(endpoint.as_str())
        .with_region(variables.region()?)
        .with_bucket_name(&config.name)
        // Not every store has the bulk request.
        .with_disable_bulk_delete(true)
        .with_retry(patience.retry_config())
        .build()
        .map_err(AccessError::Library)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_kinds_of_file_give_a_key() {
        let environment =
            "export AWS_ACCESS_KEY_ID=\"id\"\r\n# AWS_REGION=no\r\nAWS_SECRET_ACCESS_KEY=a=\r\nAWS_REGION=r";
        let profiles =
            "[default]\naws_access_key_id = id\naws_secret_access_key = a=\nregion = r\n[other]\nregion = no";
        for variables in [environment, profiles].map(Variables::parse) {
            let key = variables.credential().unwrap();
            assert_eq!([key.key_id, key.secret_key, variables.region().unwrap()], ["id", "a=", "r"]);
        }
    }

    #[test]
    fn a_missing_or_malformed_key_is_an_error() {
        let error = |text| Variables::parse(text).credential().unwrap_err().to_string();
        assert_eq!(error("AWS_ROLE_ARN=role"), "AWS_ACCESS_KEY_ID is not set");
        assert_eq!(error("AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY="), "AWS_SECRET_ACCESS_KEY is not set");
        assert_eq!(error("AWS_ACCESS_KEY_ID=i\u{1}d"), "AWS_ACCESS_KEY_ID must be ASCII without spaces");
    }

    #[test]
    fn plain_http_needs_loopback_or_permission() {
        let endpoint = |text, configured| Variables::parse(text).endpoint(configured).map(String::from);
        assert_eq!(endpoint("AWS_ENDPOINT_URL=http://127.0.0.1:1", None).unwrap(), "http://127.0.0.1:1/");
        assert_eq!(endpoint("AWS_ENDPOINT_URL=http://[::1]", Some("https://s3.test")).unwrap(), "https://s3.test/");
        assert!(endpoint("", Some("http://s3.test")).unwrap_err().to_string().contains("https"));
        assert!(endpoint("AWS_ALLOW_HTTP=true", Some("http://s3.test")).is_ok());
        assert!(endpoint("AWS_ENDPOINT_URL=localhost:3900", None).is_err());
    }
}

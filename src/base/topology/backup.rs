//! The `[backup]` table: where the cluster keeps its automatic backups.

use std::num::NonZeroU16;
use std::path::PathBuf;

use serde::Deserialize;
use toml::Spanned;

use super::bucket::BucketConfig;
use super::source::{Source, TopologyError};

/// The default of `keep`.
const KEEP: usize = 7;
/// The length of an X25519 recipient of `age`.
const RECIPIENT_CHARS: usize = 62;

/// A checked `[backup]` table that names a destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupConfig {
    /// Where backups go.
    pub to: BackupTarget,
    /// How many backups stay; at least one.
    pub keep: usize,
    /// The `age` recipient. Its form is checked, but not its checksum.
    pub encrypt_to: Option<String>,
}

/// The destination of automatic backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BackupTarget {
    /// A folder, relative to the topology file.
    Folder(PathBuf),
    /// A bucket. Its `cache_bytes` has no meaning.
    Bucket(BucketConfig),
}

impl BackupTarget {
    /// Reads a path or the URL of a bucket. `credentials` is a bucket's file of AWS variables.
    pub fn parse(text: &str, credentials: Option<PathBuf>) -> Option<Self> {
        if text.contains("://") {
            return BucketConfig::at(text, credentials).map(Self::Bucket);
        }
        (!text.is_empty()).then(|| Self::Folder(text.into()))
    }

    /// The folder, or the bucket's credentials file.
    pub(super) fn path_mut(&mut self) -> Option<&mut PathBuf> {
        match self {
            Self::Folder(folder) => Some(folder),
            Self::Bucket(bucket) => bucket.credentials.as_mut(),
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawBackup {
    to: Option<Spanned<String>>,
    keep: Option<NonZeroU16>,
    encrypt_to: Option<Spanned<String>>,
    s3_credentials: Option<PathBuf>,
    #[serde(default)]
    pub(super) drill: bool,
}

impl RawBackup {
    /// Validates the table. The other keys may be set before `to`, so that the first backup is already encrypted. No error
    /// quotes a value, which may be a private key or contain a password.
    pub(super) fn check(&self, source: &Source<'_>) -> Result<Option<BackupConfig>, TopologyError> {
        let is_recipient = |text: &str| text.starts_with("age1") && text.len() == RECIPIENT_CHARS;
        if let Some(text) = self.encrypt_to.as_ref().filter(|text| !is_recipient(text.get_ref())) {
            return Err(source.error(text.span(), "encrypt_to must be the public key that age-keygen prints: age1..."));
        }
        let Some(text) = &self.to else { return Ok(None) };
        let reason = "to must be a folder, \"https://HOST/BUCKET\" or \"s3://BUCKET\", optionally followed by /PREFIX, \
                      and without credentials";
        let to = BackupTarget::parse(text.get_ref(), self.s3_credentials.clone());
        Ok(Some(BackupConfig {
            to: to.ok_or_else(|| source.error(text.span(), reason))?,
            keep: self.keep.map_or(KEEP, |keep| usize::from(keep.get())),
            encrypt_to: self.encrypt_to.as_ref().map(|text| text.get_ref().clone()),
        }))
    }
}

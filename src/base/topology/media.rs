//! The `[media]` table: the limits of uploads, and how files are maintained.

use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;

use super::bucket::BucketConfig;
use super::source::{Source, TopologyError};

/// The settings for pictures, video and audio.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MediaConfig {
    /// The largest picture that may be uploaded.
    pub picture_bytes: u64,
    /// The most pixels of a picture.
    pub picture_pixels: u64,
    /// The largest video or audio file.
    pub video_bytes: u64,
    /// The most that one account may keep.
    pub quota_bytes: u64,
    /// Each file is read and verified once in this time.
    pub scrub: Duration,
}

impl Default for MediaConfig {
    fn default() -> Self {
        RawMedia::default().config()
    }
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawMedia {
    picture_megabytes: Option<NonZeroU32>,
    picture_megapixels: Option<NonZeroU32>,
    video_megabytes: Option<NonZeroU32>,
    quota_megabytes: Option<NonZeroU32>,
    scrub_seconds: Option<NonZeroU32>,
    s3: Option<Spanned<String>>,
    s3_credentials: Option<Spanned<PathBuf>>,
    s3_delete: Option<bool>,
    cache: Option<Spanned<String>>,
}

impl RawMedia {
    /// The bucket, if the table names one.
    pub(super) fn bucket(&self, source: &Source<'_>) -> Result<Option<BucketConfig>, TopologyError> {
        let cache = self.cache.as_ref();
        let credentials = self.s3_credentials.as_ref();
        match (&self.s3, cache.map(Spanned::span).or(credentials.map(Spanned::span))) {
            (Some(s3), _) => {
                let bucket = BucketConfig::check(source, s3, cache, credentials.map(|path| path.get_ref().clone()))?;
                Ok(Some(BucketConfig { may_delete: self.s3_delete.unwrap_or(true), ..bucket }))
            }
            (None, Some(span)) => Err(source.error(span, "cache and s3_credentials need s3")),
            (None, None) => Ok(None),
        }
    }

    /// The table with the defaults filled in.
    pub(super) fn config(&self) -> MediaConfig {
        let or = |value: Option<NonZeroU32>, default: u64| value.map_or(default, |value| value.get().into());
        MediaConfig {
            picture_bytes: or(self.picture_megabytes, 16) * 1_000_000,
            // Phones sold as 50 or 64 megapixels have slightly more.
            picture_pixels: or(self.picture_megapixels, 65) * 1_000_000,
            video_bytes: or(self.video_megabytes, 100) * 1_000_000,
            quota_bytes: or(self.quota_megabytes, 5_000) * 1_000_000,
            scrub: Duration::from_secs(or(self.scrub_seconds, 14 * 24 * 3_600)),
        }
    }
}

//! The files at a destination. `docs/reference/file-formats.md` describes them, and `tests/formats` pins them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::clock::timestamp;
use gaggle_base::id::HostId;
use gaggle_base::time::Wall;
use gaggle_engine::replica::position::Position;
use gaggle_node::files::Content;

/// The version of this layout.
pub(super) const FORMAT: u32 = 1;
/// The hexadecimal digits of a checksum, and of a media file's name.
const SUM_DIGITS: usize = 32;
/// The time in a backup's id.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// The folder of all series of backups.
pub(super) const BACKUPS: &str = "backups";
/// The extension of a [`Manifest`], which is written last and makes a backup exist.
pub(super) const MANIFEST: &str = "manifest";
/// The extension of an [`Index`], which is written first.
pub(super) const INDEX: &str = "index";
/// The extension of the rows: a backup file without media.
pub(super) const ROWS: &str = "rows";
/// The extension of an [`Inventory`].
pub(super) const INVENTORY: &str = "inventory";
/// The extension of the file that exists while a host may delete media files.
pub(super) const PRUNING: &str = "pruning";

/// The names of the media files that a backup needs.
pub(super) type Index = BTreeSet<String>;

/// The id of a backup, such as `12-20261229T030000Z-a`. The number orders a series, because clocks can be wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BackupId {
    pub(super) number: u64,
    /// When its rows were read, in seconds since 1970.
    pub seconds: u64,
    /// The host that made it.
    pub host: HostId,
}

impl BackupId {
    /// When its rows were read.
    pub fn made(self) -> Wall {
        Wall(self.seconds.saturating_mul(1_000_000))
    }

    /// The key of one of its files.
    pub(super) fn key(self, series: &str, extension: &str) -> String {
        format!("{BACKUPS}/{series}/{self}.{extension}")
    }
}

impl fmt::Display for BackupId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}-{}-{}", self.number, timestamp(self.made()).strftime(TIME), self.host)
    }
}

impl FromStr for BackupId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = || {
            let mut parts = text.splitn(3, '-');
            let number = parts.next()?.parse().ok()?;
            let time = jiff::civil::DateTime::strptime(TIME, parts.next()?).ok()?;
            let seconds = jiff::tz::Offset::UTC.to_timestamp(time).ok()?.as_second().try_into().ok()?;
            Some(Self { number, seconds, host: parts.next()?.parse().ok()? })
        };
        parse().filter(|id| id.to_string() == text).ok_or("expected an id from `gaggle backup list`")
    }
}

/// A finished backup.
#[derive(Debug, Clone)]
pub struct Backup {
    /// The folder of its cluster's backups. Two clusters with the same name have different ones.
    pub series: String,
    pub id: BackupId,
    /// `None` if it is damaged, or has a newer format.
    pub manifest: Option<Manifest>,
}

/// What hosts and `backup list` can know about a backup without its key.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Manifest {
    pub(super) format: u32,
    /// The cluster's name.
    pub cluster: String,
    /// The start of the `age` recipient, if it is encrypted.
    pub encrypted_to: Option<String>,
    /// How far the history of its rows had come.
    #[serde(flatten)]
    pub(super) position: Position,
    /// The ids of the series' backups that belong to another history, although this one's vector may cover theirs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unknown: BTreeSet<String>,
    pub(super) rows: Checksum,
    pub(super) inventory: Checksum,
    /// The media files that it has.
    pub media_files: u64,
    /// Their total size.
    pub media_bytes: u64,
    /// The needed media files that no reachable host had.
    pub missing_media_files: u64,
    /// The hosts that were unreachable, and whose writes it may lack.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unreached_hosts: BTreeSet<String>,
}

impl Manifest {
    /// The stored size without media files.
    pub fn bytes(&self) -> u64 {
        self.rows.bytes.saturating_add(self.inventory.bytes)
    }

    /// Whether it has less than half of the writes of another backup.
    pub(super) fn lacks_most_of(&self, other: &Self) -> bool {
        let own = &self.position.vector;
        let other = &other.position.vector;
        let shared = other.iter().map(|(origin, seq)| own.get(origin).map_or(0, |own| *own.min(seq)));
        shared.map(u128::from).sum::<u128>() * 2 < other.values().copied().map(u128::from).sum()
    }
}

/// What a restore needs beside the rows. It holds secrets, and is encrypted like them.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Inventory {
    /// The text of the host's topology file.
    pub(crate) topology: String,
    /// TOML that replaces keys of that file: the URL, ACME, DNS and the failover command, as far as `gaggle config set`
    /// has changed them.
    pub(crate) network: String,
    /// The content of the files that the settings name, by keys such as `acme.ca`.
    pub(crate) files: BTreeMap<String, String>,
    /// The URL of the media bucket.
    pub(crate) media_bucket: Option<String>,
    /// The hash and size of each media file, by its name at the destination.
    pub(super) media: BTreeMap<String, (String, u64)>,
}

/// Identifies stored bytes, so that they can be verified without the key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Checksum {
    pub(super) blake3: String,
    pub(super) bytes: u64,
}

impl From<Content> for Checksum {
    fn from(content: Content) -> Self {
        Self { blake3: format!("{:.SUM_DIGITS$}", content.hash), bytes: content.bytes }
    }
}

/// The shortened hash of a text.
pub(super) fn sum(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..SUM_DIGITS].to_owned()
}

/// The folder of a series' media files.
pub(super) fn media_folder(series: &str) -> String {
    format!("media/{series}")
}

/// The key of one copy of a media file.
pub(super) fn media_key(series: &str, name: &str, stored: &Checksum) -> String {
    format!("{}/{name}-{}-{}", media_folder(series), stored.blake3, stored.bytes)
}

/// The inverse of [`media_key`], for the last part of the key.
pub(super) fn parse_media_key(file: &str) -> Option<(&str, Checksum)> {
    let is_sum = |text: &&str| text.len() == SUM_DIGITS && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    let mut parts = file.splitn(3, '-');
    let name = parts.next().filter(is_sum)?;
    let blake3 = parts.next().filter(is_sum)?.to_owned();
    Some((name, Checksum { blake3, bytes: parts.next()?.parse().ok()? }))
}

/// A line of JSON, and a line with its checksum.
pub(super) fn encode(value: &impl Serialize) -> serde_json::Result<String> {
    serde_json::to_string(value).map(|json| format!("{json}\n{}\n", sum(&json)))
}

/// The inverse of [`encode`]; `None` if the bytes are damaged.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let (json, found) = str::from_utf8(bytes).ok()?.strip_suffix('\n')?.split_once('\n')?;
    (sum(json) == found).then(|| serde_json::from_str(json).ok())?
}

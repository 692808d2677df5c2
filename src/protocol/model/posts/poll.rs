//! Polls and votes. A poll is a field of its post, and a vote is a record of the voter.

use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::{tagged, text};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::{convert, limits};

/// The bytes of all options together.
const OPTIONS_BYTES_MAX: usize = 4_000;

/// A poll as its author wrote it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode, Serialize, Deserialize)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Poll {
    /// The options. In an edit, a poll without options removes the post's poll.
    #[n(0)]
    pub options: Vec<String>,
    /// The seconds from the post's timestamp to the end. It is relative, so that a retry is the same request.
    #[n(1)]
    pub seconds: u32,
    /// Whether a voter may choose several options.
    #[n(2)]
    pub multiple: bool,
    /// Whether the count of each option is hidden from everybody until the end.
    #[n(3)]
    pub hide_totals: bool,
}

impl Poll {
    /// A single-choice poll. The options are trimmed, and blank ones are dropped.
    pub fn new(options: &[String], seconds: u32) -> Self {
        let clean = |option: &String| convert::plain(option).split_whitespace().collect::<Vec<_>>().join(" ");
        let options = options.iter().map(clean).filter(|option| !option.is_empty()).collect();
        Self { options, seconds, ..Self::default() }
    }

    /// When it ends, if its post has this timestamp.
    pub fn end(&self, created: Hlc) -> Wall {
        Wall(created.wall().0.saturating_add(u64::from(self.seconds) * 1_000_000))
    }

    /// Identifies the options and the kind of choice. An edit that changes either leaves the earlier votes uncounted.
    pub fn fingerprint(&self) -> u64 {
        let hash = blake3::derive_key("gaggle poll", &tagged::encode(&(&self.options, self.multiple)));
        hash.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte))
    }

    /// The bytes of its options.
    pub fn content_bytes(&self) -> usize {
        self.options.iter().map(|option| option.len() + 8).sum()
    }

    /// Rejects a poll that no entry may hold.
    pub fn check(&self) -> Result<(), &'static str> {
        let options = &self.options;
        if !(2..=limits::POLL_OPTIONS_MAX).contains(&options.len()) {
            return Err("a poll needs 2 to 10 options");
        }
        if options.iter().any(|option| option.is_empty() || option.chars().any(char::is_control)) {
            return Err("an option of a poll must be one line of text");
        }
        if options.iter().enumerate().any(|(at, option)| options[..at].contains(option)) {
            return Err("the options of a poll must differ");
        }
        if self.content_bytes() > OPTIONS_BYTES_MAX { Err("the options of the poll are too long") } else { Ok(()) }
    }

    /// Rejects long options. Only admission counts characters, because that depends on the Unicode version.
    pub fn check_length(&self) -> Result<(), &'static str> {
        let fits = self.options.iter().all(|option| text::graphemes(option) <= limits::POLL_OPTION_CHARS_MAX);
        if fits { Ok(()) } else { Err("an option of a poll can have at most 100 characters") }
    }
}

/// The value of a vote record.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Vote {
    /// The [`Poll::fingerprint`] of the poll as the voter saw it.
    #[n(0)]
    pub poll: u64,
    /// The indexes of the chosen options, ascending.
    #[n(1)]
    pub choices: Vec<u32>,
}

/// A poll with its results, as a viewer gets it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct PollView {
    /// The poll.
    #[n(0)]
    pub poll: Poll,
    /// When it ends.
    #[n(1)]
    pub ends: Wall,
    /// Whether the cluster has recorded its end. That follows `ends` after a moment.
    #[n(2)]
    pub closed: bool,
    /// The number of accounts that have voted.
    #[n(3)]
    pub voters: u32,
    /// The number of choices that they have made.
    #[n(4)]
    pub votes: u32,
    /// The votes for each option; `None` while they are hidden.
    #[n(5)]
    pub counts: Option<Vec<u32>>,
    /// The indexes of the options that the viewer chose.
    #[n(6)]
    pub own_choices: Vec<u32>,
    /// Whether the viewer wrote the poll, and so cannot vote.
    #[n(7)]
    pub is_own: bool,
}

impl PollView {
    /// Whether voting is over at this time.
    pub fn has_ended(&self, now: Wall) -> bool {
        self.closed || now >= self.ends
    }
}

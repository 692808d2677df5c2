//! How far the derived rows are built.

use serde::{Deserialize, Serialize};

use super::source::Source;
use crate::replica::rows::{self, Rows, RowsMut, Table};

/// The key in Meta of the state. It is no other key's prefix, or a cached value that has read it would depend on those.
pub(crate) const STATE_KEY: &[u8] = b"xstate";

/// The version of the layout and the rules, and those of the Unicode tables.
type Format = (u8, (u8, u8, u8), (u8, u8, u8));

/// Rows in any other format are rebuilt.
const FORMAT: Format = (7, char::UNICODE_VERSION, unicode_normalization::UNICODE_VERSION);

/// The phases of a build, in order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum State {
    /// Earlier derived rows are being deleted.
    Clearing,
    /// The lists of hashtags and mentions are being checked, from this key on.
    Pruning(Vec<u8>),
    /// The sources with ids below this one have contributed their keys.
    Adding(Vec<u8>),
    Ready,
}

impl State {
    /// The stored state; `None` if no build has made progress.
    pub(super) fn load(rows: &dyn Rows) -> Option<Self> {
        let stored = rows::decode::<(Format, Self)>(&rows.get(Table::Meta, STATE_KEY)?);
        Some(stored.filter(|(format, _)| *format == FORMAT).map_or(Self::Clearing, |(_, state)| state))
    }

    pub(super) fn save(&self, rows: &mut dyn RowsMut) {
        if *self == Self::Clearing {
            rows.delete(Table::Meta, STATE_KEY);
        } else {
            rows.put(Table::Meta, STATE_KEY, &rows::encode(&(FORMAT, self)));
        }
    }

    /// Whether a source's keys are stored, and so must follow its changes.
    pub(super) fn covers(&self, source: &Source) -> bool {
        match self {
            Self::Clearing | Self::Pruning(_) => false,
            Self::Adding(next) => source.id() < *next,
            Self::Ready => true,
        }
    }
}

//! The `[store]` table.

use serde::Deserialize;
use toml::Spanned;

use super::bucket::size;
use super::source::{Source, TopologyError};
use crate::limits::STORE_LIMIT_MIN;

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
pub(super) struct RawStore {
    max_size: Option<Spanned<String>>,
}

impl RawStore {
    /// The size limit in bytes, if the table has one.
    pub(super) fn limit(&self, source: &Source<'_>) -> Result<Option<u64>, TopologyError> {
        let Some(text) = &self.max_size else { return Ok(None) };
        let message = format!("max_size must be at least {} MB, and look like \"500 GB\"", STORE_LIMIT_MIN / 1_000_000);
        let bytes = size(text.get_ref()).filter(|bytes| *bytes >= STORE_LIMIT_MIN);
        bytes.map(Some).ok_or_else(|| source.error(text.span(), message))
    }
}

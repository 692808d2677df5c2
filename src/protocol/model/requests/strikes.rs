//! The write that informs a user of a decision.

use super::operation::Operation;
use crate::model::collection::Collection;
use crate::model::record::{RecordKey, Value};
use crate::model::users::strike::Strike;

impl Strike {
    /// The write of its record.
    pub fn write(&self, seed: impl AsRef<[u8]>) -> Operation {
        Operation::set(Collection::Strike, RecordKey::Id(Self::key(self.account, seed)), Value::of(self))
    }
}

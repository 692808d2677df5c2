//! The write that informs a user of a decision.

use super::operation::Operation;
use crate::model::collection::Collection;
use crate::model::record::{RecordKey, Value};
use crate::model::users::strike::{Measure, Strike};

impl Strike {
    /// The write of its record.
    pub fn write(&self, seed: impl AsRef<[u8]>) -> Operation {
        Operation::set(Collection::Strike, RecordKey::Id(Self::key(self.account, seed)), Value::of(self))
    }

    /// The collection and the key of its sanction. A warning has none.
    pub fn sanction<A>(&self, account: A) -> Option<(Collection, RecordKey<A>)> {
        match self.measure {
            Measure::Warn => None,
            Measure::Silence => Some((Collection::Silence, RecordKey::Account(account))),
            Measure::Suspend => Some((Collection::Suspend, RecordKey::Account(account))),
            Measure::RemovePost => Some((Collection::Remove, RecordKey::Post(self.post.clone()?))),
        }
    }
}

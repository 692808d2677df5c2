//! The write of a site notice.

use super::operation::Operation;
use crate::model::collection::Collection;
use crate::model::record::{Record, RecordKey, Value};
use crate::model::users::site_notice::SiteNotice;
use gaggle_base::id::UserId;

impl SiteNotice {
    /// Its record. Two hosts that choose the same key cause one notification.
    pub fn record<A>(&self, key: UserId) -> Record<A> {
        Record { collection: Collection::SiteNotice, key: RecordKey::Id(key), value: Value::of(self) }
    }

    /// The write of its record.
    pub fn operation(&self, key: UserId) -> Operation {
        Operation::Record(self.record(key))
    }
}

//! The dates of bare timestamps. Posts, notifications and profiles come with theirs.

use std::time::Duration;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::reads;

/// How far a new timestamp may seem ahead because its response was delayed.
const LEAD_IGNORED: Duration = Duration::from_secs(2);

impl Client {
    /// The cluster's calendar.
    pub async fn calendar(&self) -> Result<Calendar, ClientError> {
        self.read(reads::site::calendar()).await
    }

    /// The date of a recent timestamp. It costs a query only while timestamps are ahead of the clock. If that fails, it is
    /// the time in the timestamp: a write that has succeeded must not fail for its date.
    pub async fn recent_date(&self, hlc: Hlc) -> Wall {
        if hlc.wall() <= self.time_in(LEAD_IGNORED) {
            return hlc.wall();
        }
        self.calendar().await.unwrap_or_default().date(hlc)
    }

    /// The time of the host that responded last, which ignores a clock that most hosts contradict.
    pub fn cluster_time(&self) -> Wall {
        self.time_in(Duration::ZERO)
    }
}

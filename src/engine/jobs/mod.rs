//! Decides which gateway runs which background job, and when. Pure: times are arguments.
//!
//! | part | job |
//! |---|---|
//! | `tasks` | finds the jobs in the tables and the log |
//! | [`turns`] | the order of the gateways, and backoff |
//! | [`scheduler`] | what one gateway starts |
//! | [`delivery`] | which activity goes to which other server when |
//! | [`incidents`] | which alarms become alerts |
//! | [`services`] | which failures of an outside service become alarms |
//! | `web::jobs` | runs it |
//!
//! No decision here is exclusive: both sides of a partition run a job. Its write has an id that derives from the task, so the
//! effects merge into one. A message to the outside is sent at least once.

mod delivery;
mod incidents;
mod scheduler;
mod services;
#[cfg(test)]
mod simulation;
mod turns;
mod waves;

pub use delivery::{Attempt, Deliveries, Progress};
pub use gaggle_protocol::model::cluster::alert::{ActiveAlarm, Channel, Incident, StaffTopic, Stage};
pub use gaggle_protocol::model::job::{Job, PushKey, PushPolicy, PushSubscription, ScheduledPost, Task};
pub use incidents::{IncidentTracker, NOTICE_EVENTS_MAX, Observation};
pub use scheduler::{Batch, RUN_MAX, Reach, Scheduler, begin, fail, tried_for};
pub use services::{ServiceFailure, ServiceWatch};
pub use turns::{Backoff, Turns};
pub use waves::WaveDetector;

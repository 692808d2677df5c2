//! The limits of compound requests.

use std::time::Duration;

/// The operations, audit events or uploads that one command may list. More get `BadRequest`.
pub const COMMAND_ITEMS_MAX: usize = 32;
/// The posts that one transaction deletes with their account. All other writes of the host wait for it.
pub const DELETED_AT_ONCE: usize = 128;
/// After this, a job continues the deletion of an account, in case its client has stopped.
pub const DELETION_TAKEOVER: Duration = Duration::from_secs(60);
/// Bytes of the value of a cluster setting, which must fit in a record with its key. More is rejected.
pub const SETTING_BYTES_MAX: usize = 3_500;

//! Wire and cluster versions. A new message, collection or merge rule is gated on one of them.

/// The wire and cluster version that adds the cluster's own records and process reports.
pub const VERSION_5: u16 = 5;
/// The wire and cluster version that adds media, and the current rules for parsing and counting text.
pub const VERSION_6: u16 = 6;
/// The wire and cluster version that adds jobs, administration, polls, lists and the other collections that apps use.
pub const VERSION_7: u16 = 7;
/// The wire and cluster version that adds pulses, packed rows and the search index's dictionaries.
pub const VERSION_8: u16 = 8;
/// The wire and cluster version that adds compound requests, evidence in reports and the original times of imports.
pub const VERSION_9: u16 = 9;
/// The wire and cluster version that adds repair between replicas, compaction and the cluster's events.
pub const VERSION_10: u16 = 10;
/// The wire and cluster version that adds federation.
pub const VERSION_11: u16 = 11;
/// The wire and cluster version that adds the erasure of expired remote posts.
pub const VERSION_12: u16 = 12;
/// The wire and cluster version that adds the acts of apps, and notices of late notifications.
pub const VERSION_13: u16 = 13;
/// The wire and cluster version that orders an app's writes by when they were sent, and lets their keys expire.
pub const VERSION_14: u16 = 14;
/// The wire and cluster version that adds the lock of a suspended account.
pub const VERSION_15: u16 = 15;
/// The wire and cluster version that adds forwarded activities and long posts.
pub const VERSION_16: u16 = 16;
/// The wire and cluster version that lets a late act take effect at the time of its arrival.
pub const VERSION_17: u16 = 17;

/// The wire and cluster version that gives each post and boost one audience.
pub const VERSION_18: u16 = 18;

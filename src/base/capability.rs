//! The wire or cluster version from which each capability may be used.
//!
//! Code that waits for an upgrade names its reason here. Collections and the fields of posts state their own versions.

use crate::limits;

/// Processes report their gateways, alarms and gauges.
pub const PROCESS_REPORTS: u16 = limits::VERSION_5;
/// The current rules for parsing and counting text.
pub const TEXT_SYNTAX: u16 = limits::VERSION_6;
/// Lists of accounts and hashtags are ordered by time.
pub const LISTS_BY_TIME: u16 = limits::VERSION_6;
/// Background jobs.
pub const JOBS: u16 = limits::VERSION_7;
/// Quotes and their policies.
pub const QUOTES: u16 = limits::VERSION_7;
/// Heartbeats outside QUIC.
pub const PULSES: u16 = limits::VERSION_8;
/// The search index has dictionaries.
pub const SEARCH_DICTIONARIES: u16 = limits::VERSION_8;
/// Compound requests.
pub const COMMANDS: u16 = limits::VERSION_9;
/// Imported writes keep their original time.
pub const BACKDATING: u16 = limits::VERSION_9;
/// A report keeps a copy of its posts.
pub const EVIDENCE: u16 = limits::VERSION_9;
/// Dates are corrected after a wrong clock.
pub const CALENDAR: u16 = limits::VERSION_10;
/// Settings replicate.
pub const CLUSTER_SETTINGS: u16 = limits::VERSION_10;
/// Overwritten writes are removed.
pub const COMPACTION: u16 = limits::VERSION_10;
/// Hosts keep local counts and indexes.
pub const DERIVED_ROWS: u16 = limits::VERSION_10;
/// Accounts and posts whose ids collide are distinguished.
pub const DISTINCT_IDS: u16 = limits::VERSION_10;
/// A restricted post names the blocks and unfollows that precede it.
pub const EXCLUSIONS: u16 = limits::VERSION_10;
/// A gateway's streams share one QUIC stream.
pub const MULTIPLEXING: u16 = limits::VERSION_10;
/// Replicas repair each other.
pub const REPAIR: u16 = limits::VERSION_10;
/// Silences, warnings and orders to delete an account.
pub const SANCTIONS: u16 = limits::VERSION_10;
/// Link previews have pictures.
pub const PREVIEW_IMAGES: u16 = limits::VERSION_10;
/// Staff are notified of reports, sign-ups and incidents.
pub const STAFF_ALERTS: u16 = limits::VERSION_10;
/// A scheduled post that another host has cancelled is withdrawn.
pub const WITHDRAWAL: u16 = limits::VERSION_10;
/// Remote accounts and the outbox.
pub const FEDERATION: u16 = limits::VERSION_11;
/// Expired remote posts and accounts are erased.
pub const ERASURE: u16 = limits::VERSION_12;
/// An app's writes have deadlines and keys, and its late notifications move.
pub const ACTS: u16 = limits::VERSION_13;
/// The primary merges the changes of a filter.
pub const FILTER_UPDATES: u16 = limits::VERSION_13;
/// Former followers, consent, relays, and the counts and whole text of remote posts.
pub const FULL_FEDERATION: u16 = limits::VERSION_13;
/// Large tables are compressed, in disk format 3.
pub const PACKED_ROWS: u16 = limits::VERSION_13;
/// An app's `Idempotency-Key` expires.
pub const KEY_EXPIRY: u16 = limits::VERSION_14;
/// The primary checks a late write of an app against its user's later acts.
pub const ACT_ORDER: u16 = limits::VERSION_14;
/// Notifications from the site.
pub const SITE_NOTICES: u16 = limits::VERSION_14;
/// A follow by a silenced local account needs approval.
pub const SCREENED_LOCAL_FOLLOWS: u16 = limits::VERSION_14;
/// Bulk actions and users' domain blocks are jobs, and admins can list remote accounts.
pub const BULK_ACTIONS: u16 = limits::VERSION_14;
/// Defences against sign-up abuse, letters to users, and the automatic deletion of a user's old posts.
pub const ENTRANCE: u16 = limits::VERSION_14;
/// Strikes, appeals, severed follows, and reports that outlive their accounts.
pub const STANDING: u16 = limits::VERSION_14;
/// Remote replies join their parents later, a missing remote post is only hidden, and an undone activity's id counts again.
pub const INBOX_RECOVERY: u16 = limits::VERSION_14;
/// Public posts go to relays, and changes to the servers that have fetched a post.
pub const WIDER_REACH: u16 = limits::VERSION_14;
/// The site records when every host knows of the block of a domain.
pub const KNOWN_BLOCKS: u16 = limits::VERSION_14;
/// Spam waves are detected, and staff can remove trends.
pub const WAVES: u16 = limits::VERSION_14;
/// Hosts keep a card for each account, which an older process would not update.
pub const CARDS: u16 = limits::VERSION_14;
/// Staff can lock a suspended account.
pub const SUSPENSION_LOCKS: u16 = limits::VERSION_15;
/// Compaction removes a finished scheduled post, whatever its request ids are.
pub const FINAL_CUTOFFS: u16 = limits::VERSION_15;
/// An empty host may clone the store of another.
pub const CLONING: u16 = limits::VERSION_15;
/// A deferred activity names its signer and the hosts that it waits for.
pub const DEFERRED_CONTEXT: u16 = limits::VERSION_15;
/// A sanction follows from its causes, and the follows of a suspended remote account end as late as possible.
pub const SANCTION_CAUSES: u16 = limits::VERSION_15;
/// A wave records whether all its first senders were remote.
pub const WAVE_ORIGINS: u16 = limits::VERSION_15;
/// Hosts keep further indexes, and the search index names slices of its blocks. An older process would corrupt both.
pub const SHORTCUTS: u16 = limits::VERSION_15;
/// An account has a language for its e-mails, and chooses those of the public timelines.
pub const LANGUAGES: u16 = limits::VERSION_15;
/// The site forwards signed activities, and fetches a post again that contradicts a forwarded one.
pub const FORWARDING: u16 = limits::VERSION_16;
/// A remote post gains readers by an edit or a quote, and a remote boost can be unlisted.
pub const REMOTE_AUDIENCES: u16 = limits::VERSION_16;
/// A post names the app that wrote it.
pub const POST_APPS: u16 = limits::VERSION_16;
/// A page of posts comes with its accounts, and the primary applies an author's preferences to a new post.
pub const ONE_CALL: u16 = limits::VERSION_16;
/// A relay can decode the offer to omit some of its reports.
pub const QUIET_STREAMS: u16 = limits::VERSION_16;
/// An entry may be large: a long post, alt text, profile field or document of the site.
pub const LONG_TEXTS: u16 = limits::VERSION_16;
/// The write of a late request takes effect at the time of its arrival, whatever its place in the log.
pub const LATE_ACTS: u16 = limits::VERSION_17;
/// A short video without sound is marked as an animation.
pub const LOOPS: u16 = limits::VERSION_17;
/// A post may be written in Markdown.
pub const MARKDOWN: u16 = limits::VERSION_17;
/// Posts can be kept from visitors or for members, a boost can be for followers, and a login can be barred.
pub const NARROW_AUDIENCES: u16 = limits::VERSION_17;
/// The limits of names, profiles, attachments and edits are those of other servers.
pub const WIDE_LIMITS: u16 = limits::VERSION_17;
/// Handles may have another domain than the site.
pub const HANDLE_DOMAIN: u16 = limits::VERSION_17;
/// A site can take another server over, and keep its identities.
pub const TAKEOVER: u16 = limits::VERSION_17;
/// A restricted post can be for members only, a boost is one command, and copies of a site say which follows are requests.
pub const ONE_AUDIENCE: u16 = limits::VERSION_18;
/// The records of a deleted account, and text that no reader can get, are removed.
pub const ENDED_RECORDS: u16 = limits::VERSION_18;
/// The search index has the addresses of links that have a text.
pub const SEARCHED_LINKS: u16 = limits::VERSION_18;
/// A remote poll can end early, and a job can fetch a remote account again.
pub const LATE_UPDATES: u16 = limits::VERSION_18;

//! Bounds on what other servers send. Each one says whether the excess is rejected, cut or dropped.

/// A larger document is rejected. A long article fits, even with its source and a second copy in `contentMap`.
pub const DOCUMENT_BYTES_MAX: usize = 512 * 1024;
/// More deeply nested JSON is rejected before it is parsed, which bounds recursion. Real documents need about 10 levels.
pub const JSON_DEPTH_MAX: usize = 32;
/// Sanitised HTML is cut at this size, which holds about 20,000 words.
pub const HTML_BYTES_MAX: usize = 128 * 1024;
/// More deeply nested elements lose their tags. Building an HTML tree takes time quadratic in its depth.
pub const HTML_DEPTH_MAX: usize = 24;
/// The HTML of a biography is cut at this size, because every post in an API response repeats it.
pub const SUMMARY_BYTES_MAX: usize = 16 * 1024;
/// The HTML of a profile field is cut at this size, which holds one link of the greatest length and its label.
pub const FIELD_BYTES_MAX: usize = 2 * URL_BYTES_MAX + 512;
/// A longer URL counts as missing. Browsers and proxies commonly stop at about this length.
pub const URL_BYTES_MAX: usize = 2000;
/// A post with more recipients is rejected. Each costs a lookup, and dropping some would hide the post from them.
pub const RECIPIENTS_MAX: usize = 500;
/// Further mentions, hashtags or emoji are dropped, counting each kind separately. Each costs a lookup or an index row.
pub const TAGS_MAX: usize = 100;
/// Further attachments are dropped. Each can cost a download; Pixelfed's albums have up to 20.
pub const ATTACHMENTS_MAX: usize = 20;
/// Further options of a poll are dropped. Most servers allow between 4 and 20.
pub const POLL_OPTIONS_MAX: usize = 50;
/// Further profile fields are dropped. Most servers allow between 4 and 16.
pub const FIELDS_MAX: usize = 16;
/// Further keys of an actor are dropped. An actor has one, or two while it rotates them.
pub const KEYS_MAX: usize = 4;
/// A longer PEM key counts as missing. An 8192-bit RSA key takes about 1,500 bytes.
pub const PEM_BYTES_MAX: usize = 4096;
/// Further aliases of an actor are dropped. An account gains one with each move.
pub const ALIASES_MAX: usize = 20;
/// Further items of a collection page are dropped. Some servers list all replies to a post on one page.
pub const PAGE_ITEMS_MAX: usize = 500;
/// Further objects of a report, or actors in a rule of an interaction policy, are dropped. Each costs a lookup.
pub const ITEMS_MAX: usize = 100;
/// Display names, titles, field names and poll options are cut at this length, because they are shown on one line.
pub const NAME_CHARS_MAX: usize = 255;
/// A longer username, hashtag, shortcode or blurhash counts as missing. The first three become parts of table keys.
pub const WORD_BYTES_MAX: usize = 200;
/// Content warnings, alt text and report comments are cut at this length, which exceeds what most servers allow.
pub const DESCRIPTION_CHARS_MAX: usize = 5000;
/// An older signature is rejected. As in Mastodon, the window allows for wrong clocks and slow queues.
pub const SIGNATURE_AGE_SECONDS_MAX: u64 = 12 * 3600;
/// A signature dated further in the future, or expired for longer, is rejected.
pub const CLOCK_SKEW_SECONDS_MAX: u64 = 3600;
/// A signature that covers more components is rejected, which bounds the signed text. Real ones cover fewer than 10.
pub const SIGNED_COMPONENTS_MAX: usize = 32;

const _: () = assert!(FIELD_BYTES_MAX <= SUMMARY_BYTES_MAX && SUMMARY_BYTES_MAX <= HTML_BYTES_MAX);

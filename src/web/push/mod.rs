//! Web Push: the cluster's key, and the encryption of messages. `web::jobs` decides what is sent.

mod encryption;
mod keys;
mod unsubscribe;

pub use encryption::{is_valid_subscriber, message};
pub use keys::{KeyCache, Keys, VapidTokens};
pub use unsubscribe::Subscriber;

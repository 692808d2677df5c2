//! The URL in each push message with which a relay ends a subscription, because its app was removed from the phone.

use data_encoding::BASE64URL_NOPAD;
use ring::error::Unspecified;

use super::keys::Keys;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_engine::jobs::PushSubscription;

/// One endpoint of one token. A later subscription of that token has another.
#[derive(Debug, Clone, Copy)]
pub struct Subscriber {
    owner: UserId,
    /// The key of the subscription's record.
    key: UserId,
    /// The hash of its endpoint.
    endpoint: UserId,
}

impl Subscriber {
    pub(crate) fn new(owner: UserId, key: UserId, subscription: &PushSubscription) -> Self {
        Self { owner, key, endpoint: key_of(&subscription.endpoint) }
    }

    /// The URL that ends it. Only the cluster can read its last part.
    pub(crate) fn url(self, keys: &Keys, base: &str) -> Result<String, Unspecified> {
        let sealed = keys.seal(&format!("{} {} {}", self.owner, self.key, self.endpoint))?;
        Ok(format!("{base}/api/web/push_subscriptions/{}", BASE64URL_NOPAD.encode(&sealed)))
    }

    /// The inverse of [`Self::url`], for that last part.
    pub fn parse(keys: &Keys, token: &str) -> Option<Self> {
        let text = keys.unseal(&BASE64URL_NOPAD.decode(token.as_bytes()).ok()?)?;
        let mut parts = text.split(' ').map(|part| part.parse().ok());
        Some(Self { owner: parts.next()??, key: parts.next()??, endpoint: parts.next()?? })
    }

    /// Ends the subscription, unless the app has replaced it. `client` acts as the operators.
    pub async fn unsubscribe(self, client: &Client) -> Result<(), ClientError> {
        let key = RecordKey::Id(self.key);
        let stored = client.account_record(self.owner, Collection::PushSubscription, key).await?;
        if stored.get::<PushSubscription>().is_none_or(|stored| key_of(&stored.endpoint) != self.endpoint) {
            return Ok(());
        }
        let op = Operation::set(Collection::PushSubscription, RecordKey::Id(self.key), Value::Off);
        client.as_account(self.owner).write_unless(ErrorCode::NotJoined, op).await
    }
}

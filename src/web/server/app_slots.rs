//! Bounded storage for what anonymous clients create: the registrations and tokens of apps that no user has authorized.
//!
//! Each kind has a fixed number of slots, and an item's id selects one. A new item overwrites an old one, so nothing has
//! to expire and no tombstones accumulate. The gateway draws several secrets for it, and takes the first whose slot is
//! free, or else the one whose slot is oldest. A site with few apps therefore keeps them all.
//!
//! A gateway claims a slot from reading it until writing it. Gateways do not coordinate, so two items that different ones
//! store at the same moment get the same slot once in [`SLOTS`] times.

use axum::http::StatusCode;

use crate::error::{ApiError, ApiResult};
use crate::server::state::Gateway;
use crate::token::secret;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::Hlc;
use gaggle_client::token_key;
use gaggle_client::v2::access::AppSlot;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, reads};
use gaggle_net::places::Place;

/// The slots of each kind. Stored items cannot be found if this changes.
const SLOTS: u16 = 1 << 14;
/// The most secrets that are drawn for one item.
const DRAWS_MAX: usize = 8;

/// A new secret. No other request at this gateway gets its slot until this is dropped.
pub(crate) struct Claim {
    pub(crate) secret: String,
    _slot: Place<PublicKey>,
}

/// The slots of one kind of item.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Slots(&'static str);

impl Slots {
    pub(crate) const APPS: Self = Self("app");
    pub(crate) const TOKENS: Self = Self("token");

    /// The key that owns the slot for this id.
    fn owner(self, UserId([first, second, ..]): UserId) -> PublicKey {
        token_key(&format!("{} slot {}", self.0, u16::from_be_bytes([first, second]) % SLOTS))
    }

    async fn read(self, gateway: &Gateway, id: UserId) -> ApiResult<Option<(Hlc, Value)>> {
        let client = gateway.client();
        let owner = UserId::of(&self.owner(id));
        Ok(client.read(reads::records::of_account(owner, Collection::AppSlot, RecordKey::Own)).await?)
    }

    /// The item with this id, unless another has replaced it.
    pub(crate) async fn get(self, gateway: &Gateway, id: UserId) -> ApiResult<Option<AppSlot>> {
        let item = self.read(gateway, id).await?.and_then(|(_, value)| value.get::<AppSlot>());
        Ok(item.filter(|item| UserId::of(&item.key) == id))
    }

    /// A new secret with this prefix, whose slot is free or old. Keep the claim until the item is stored.
    pub(crate) async fn draw(self, gateway: &Gateway, prefix: &str) -> ApiResult<Claim> {
        let mut taken = Vec::new();
        for _ in 0..DRAWS_MAX {
            let text = format!("{prefix}{}", secret()?);
            let id = UserId::of(&token_key(&text));
            let Some(slot) = gateway.slot_claims.take(self.owner(id)) else { continue };
            let claim = Claim { secret: text, _slot: slot };
            let Some((written, _)) = self.read(gateway, id).await? else { return Ok(claim) };
            taken.push((written, claim));
        }
        let oldest = taken.into_iter().min_by_key(|(written, _)| *written).map(|(_, claim)| claim);
        oldest.ok_or_else(|| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "Too many apps are registering. Try again"))
    }

    /// Stores an item at every reachable host.
    pub(crate) async fn put(self, gateway: &Gateway, key: PublicKey, text: &str) -> ApiResult<()> {
        let op = Operation::set_own(Collection::AppSlot, Value::of(&AppSlot { key, text: text.to_owned() }));
        let client = gateway.client().on_behalf_of(self.owner(UserId::of(&key)));
        client.write(op).ack(gaggle_client::AckLevel::All).await?;
        Ok(())
    }
}

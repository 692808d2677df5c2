//! Extractors for moderators and admins. The gateway checks the role first, and the primary checks it again in the
//! transaction of each write and of each [`Staff::read`].

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;

use crate::error::{ApiError, ApiResult};
use crate::server::caller::{Caller, User};
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
pub use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Client, Collection, Operation, Profile, Role, Value, reads};
use gaggle_protocol::model::record::operator_key;

/// A user with a role.
pub struct Staff {
    pub caller: Caller,
    pub user: UserId,
    pub role: Role,
}

/// A moderator or an admin. Other users get 403.
pub struct Moderator(pub Staff);

/// An admin. Other users get 403.
pub struct Admin(pub Staff);

impl FromRequestParts<Arc<Gateway>> for Moderator {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        Staff::with_role(parts, gateway, Role::Moderator).await.map(Self)
    }
}

impl FromRequestParts<Arc<Gateway>> for Admin {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, gateway: &Arc<Gateway>) -> ApiResult<Self> {
        Staff::with_role(parts, gateway, Role::Admin).await.map(Self)
    }
}

impl Staff {
    async fn with_role(parts: &mut Parts, gateway: &Arc<Gateway>, least: Role) -> ApiResult<Self> {
        let User(caller) = User::from_request_parts(parts, gateway).await?;
        // The cached profile would outlive a revoked role or token, and the cluster checks neither for an operator.
        let me = caller.client.profile(None).await?;
        match me.role.filter(|role| *role >= least) {
            Some(role) => Ok(Self { caller, user: me.user, role }),
            None => Err(ApiError::new(StatusCode::FORBIDDEN, format!("This action needs the {} role", least.name()))),
        }
    }

    /// Sends one of [`reads::admin`] for the user.
    pub async fn read<T>(&self, read: reads::Read<T>) -> ApiResult<T> {
        Ok(self.caller.client.read(read).await?)
    }

    /// A client that acts as an operator.
    pub fn operator(&self) -> Client {
        self.caller.gateway.client()
    }

    /// A client for audited writes that only operators may send. The primary checks the role of the user whom the event names.
    pub fn delegate(&self) -> Client {
        self.caller.client.on_behalf_of(operator_key())
    }

    /// Performs a write as an operator, with an entry in the audit log. Returns whether it changed anything.
    pub async fn act(&self, event: Event, op: Operation) -> ApiResult<bool> {
        self.act_all(vec![event], vec![op]).await
    }

    /// [`Self::act`] for several writes in one transaction.
    pub async fn act_all(&self, mut events: Vec<Event>, ops: Vec<Operation>) -> ApiResult<bool> {
        events.iter_mut().for_each(|event| event.by = Some(self.user));
        Ok(self.caller.client.moderate(events, ops).await?)
    }

    /// Whether the user may decide a case about an account. Only an admin may decide their own: a site may have no other staff.
    pub fn may_decide_about(&self, account: UserId) -> bool {
        account != self.user || self.role == Role::Admin
    }

    /// Rejects an action against an account whose role is not lower, which includes the user's own.
    pub fn check_outranks(&self, other: &Profile) -> ApiResult<()> {
        if other.role < Some(self.role) {
            return Ok(());
        }
        Err(ApiError::new(StatusCode::FORBIDDEN, "This action is not allowed against an equal or higher role"))
    }
}

/// Whether the site has no account yet.
pub(crate) async fn is_new_site(gateway: &Gateway) -> bool {
    gateway.client().read(reads::site::totals()).await.is_ok_and(|(accounts, _)| accounts == 0)
}

/// Offers the admin role to the account that has just registered at a new site. If the cluster declines, operators can still
/// grant the role.
pub(crate) async fn offer_admin(gateway: &Gateway, user: UserId) {
    let op = Operation::set_account(Collection::AdminOffer, format!("~{user}"), Value::On);
    if let Err(error) = gateway.client().write(op).await {
        tracing::info!(%error, "the first account is not offered the admin role: use `gaggle admin grant`");
    }
}

//! Finds the account of an identity, and stores what the provider says about it. No name or address leads to an account.

use axum::http::StatusCode;

use crate::error::{ApiError, ApiResult};
use crate::oauth::mail;
use crate::server::caller::Caller;
use gaggle_base::capability;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::Hlc;
use gaggle_base::topology::Sso;
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::sso::{Member, Standing};
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Role, Value, operator_id};

/// How often one identity may delete its account and begin again.
const ACCOUNTS_MAX: u8 = 16;

/// The account of an identity.
pub(super) enum Found {
    Account(UserId),
    /// It has none yet, and would get one with this first key.
    Vacant(PublicKey),
}

pub(super) async fn stored(operator: &Client, user: UserId) -> Result<Option<Member>, ClientError> {
    Ok(operator.account_record(operator_id(), Collection::SsoMember, RecordKey::Id(user)).await?.get())
}

pub(super) async fn is_revoked(operator: &Client, user: UserId, member: &Member) -> Result<bool, ClientError> {
    if member.linked.is_none() {
        return Ok(false);
    }
    let lockout = operator.dated_account_record(operator_id(), Collection::Invite, RecordKey::Id(user)).await?;
    Ok(member.is_revoked_by(lockout.map_or(Hlc::ZERO, |(at, _)| at)))
}

/// An account's tie to a provider, if it has one.
pub async fn member(operator: &Client, user: UserId) -> Result<Option<Member>, ClientError> {
    if !operator.supports(capability::SINGLE_SIGN_ON).await? {
        return Ok(None);
    }
    match stored(operator, user).await? {
        Some(member) if !is_revoked(operator, user, &member).await? => Ok(Some(member)),
        Some(_) | None => Ok(None),
    }
}

/// Whether the caller has just logged in at the provider again, in this browser. `None` unless the caller can do that.
pub async fn is_confirmed(caller: &Caller) -> ApiResult<Option<bool>> {
    if caller.gateway.settings.sso.is_none() {
        return Ok(None);
    }
    let operator = caller.gateway.client();
    let own = caller.token.as_ref().map(|token| UserId::of(&token.key()));
    let holds = |(device, until)| Some(device) == own && operator.cluster_time() <= until;
    Ok(member(&operator, caller.user()?).await?.map(|member| member.confirmed.is_some_and(holds)))
}

/// Ends a pause until the next check, as staff have decided.
pub async fn resume(operator: &Client, user: UserId) -> Result<(), ClientError> {
    if let Some(member) = member(operator, user).await?.filter(|member| member.standing == Standing::Paused) {
        let member = Member { standing: Standing::Belongs, checked: operator.cluster_time(), ..member };
        operator.put_record(user, &member).await?;
    }
    Ok(())
}

/// The first key of an identity's account. Both sides of a partition derive the same, and so create one account. The secret
/// keeps others from telling whose account an id is.
fn first_key(config: &Sso, identity: UserId, number: u8) -> PublicKey {
    let input = [&identity.0[..], &[number], config.client_secret.as_bytes()].concat();
    PublicKey(blake3::derive_key("gaggle single sign-on account", &input))
}

/// What has become of an account that an identity may have.
#[derive(PartialEq, Eq)]
enum Fate {
    Unregistered,
    Held,
    /// Its user has deleted it, or it belongs to no identity or another one now.
    Lost,
}

async fn fate(operator: &Client, user: UserId, identity: UserId) -> ApiResult<Fate> {
    if mail::account(operator, user).await?.is_some() {
        // An export has the accounts of identities, but no member's record.
        return Ok(match stored(operator, user).await? {
            Some(member) if member.identity != identity || is_revoked(operator, user, &member).await? => Fate::Lost,
            Some(_) | None => Fate::Held,
        });
    }
    let suspension = async |owner| operator.account_record(owner, Collection::Suspend, RecordKey::Account(user)).await;
    if suspension(operator_id()).await? == Value::On {
        return Err(ApiError::new(StatusCode::FORBIDDEN, "Your account here was suspended, and has been deleted"));
    }
    Ok(if suspension(user).await? == Value::On { Fate::Lost } else { Fate::Unregistered })
}

pub(super) async fn find(operator: &Client, config: &Sso, identity: UserId) -> ApiResult<Found> {
    let known = operator.account_record(operator_id(), Collection::SsoAccount, RecordKey::Id(identity)).await?.get();
    if let Some(user) = known
        && fate(operator, user, identity).await? == Fate::Held
    {
        return Ok(Found::Account(user));
    }
    for key in (0..ACCOUNTS_MAX).map(|number| first_key(config, identity, number)) {
        match fate(operator, UserId::of(&key), identity).await? {
            Fate::Unregistered => return Ok(Found::Vacant(key)),
            Fate::Held => return Ok(Found::Account(UserId::of(&key))),
            Fate::Lost => {}
        }
    }
    Err(ApiError::new(StatusCode::FORBIDDEN, "You have deleted too many accounts here. Ask an administrator for one"))
}

/// Ties an account to an identity, and waits for every reachable host.
pub(super) async fn store(operator: &Client, user: UserId, member: &Member) -> Result<(), ClientError> {
    let ops = vec![
        Operation::set(Collection::SsoMember, RecordKey::Id(user), Value::of(member)),
        Operation::set(Collection::SsoAccount, RecordKey::Id(member.identity), Value::of(&user)),
    ];
    operator.moderate(Vec::new(), ops).await.map(drop)
}

/// Removes that tie.
pub(super) async fn remove(operator: &Client, user: UserId, identity: UserId) -> Result<(), ClientError> {
    let owner = operator.account_record(operator_id(), Collection::SsoAccount, RecordKey::Id(identity)).await?.get();
    // The account of a deleted user stays known, so that a suspension outlasts a change of the secret.
    if owner == Some(user) && mail::account(operator, user).await?.is_some() {
        operator.put(Collection::SsoAccount, RecordKey::Id(identity), Value::Off).await?;
    }
    operator.put(Collection::SsoMember, RecordKey::Id(user), Value::Off).await
}

/// Stores a member with an entry in the audit log.
pub(super) async fn store_logged(
    operator: &Client,
    user: UserId,
    member: &Member,
    action: &str,
) -> Result<(), ClientError> {
    let op = Operation::set(Collection::SsoMember, RecordKey::Id(user), Value::of(member));
    operator.moderate(vec![Event::new(action).account(user)], vec![op]).await.map(drop)
}

fn is_in(groups: &[String], named: &[String]) -> bool {
    groups.iter().any(|group| named.contains(group))
}

/// Where the settings put somebody in these groups.
pub(super) fn standing(config: &Sso, groups: Option<&[String]>) -> Standing {
    let staff = [&config.admin_groups, &config.moderator_groups];
    match groups {
        None if config.uses_groups() => Standing::GroupsUnknown,
        Some(groups) if !config.allowed_groups.is_empty() => {
            let is_allowed = staff.into_iter().chain([&config.allowed_groups]).any(|named| is_in(groups, named));
            if is_allowed { Standing::Belongs } else { Standing::Paused }
        }
        Some(_) | None => Standing::Belongs,
    }
}

/// The role that groups give. One for which the settings name no group is given by hand, and stays.
pub(super) fn role(config: &Sso, groups: &[String], current: Option<Role>) -> Option<Role> {
    let has = |(role, named): &(Role, &Vec<String>)| {
        if named.is_empty() { current == Some(*role) } else { is_in(groups, named) }
    };
    [(Role::Admin, &config.admin_groups), (Role::Moderator, &config.moderator_groups)]
        .into_iter()
        .find(has)
        .map(|(role, _)| role)
}

/// Gives an account the role of its groups. An absent claim changes nothing.
pub(super) async fn apply_role(
    operator: &Client,
    config: &Sso,
    user: UserId,
    groups: Option<&[String]>,
) -> Result<(), ClientError> {
    let Some(groups) = groups else { return Ok(()) };
    let current = operator.account_record(operator_id(), Collection::Role, RecordKey::Account(user)).await?.get();
    let wanted = role(config, groups, current);
    if wanted == current { Ok(()) } else { set_role(operator, user, wanted).await }
}

pub(super) async fn set_role(operator: &Client, user: UserId, role: Option<Role>) -> Result<(), ClientError> {
    let (event, op) = Role::change(user, role);
    operator.moderate(vec![event], vec![op]).await.map(drop)
}

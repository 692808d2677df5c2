//! Credentials, invites, sign-ups and OAuth apps.

use super::{invites, recovery, sso};
use crate::replica::keys::{self, Timestamp};
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::declaration::prelude::*;
use crate::social::tables::records::{self, RecordRow};
use gaggle_protocol::model::former::{REHASH, is_bcrypt};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::users::access::{AppSlot, EmailAddress, InviteTerms, SignUp, Totp};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Device, Id, Toggle, Owner(ANY), Local, WithOwner)
        .verb("add", "added")
        .flags(&[KeepsHistory, Credential])
        .counts(index_device),
    declare(Collection::DeviceCode, Id, Text(20), Owner(ANY), Local, WithOwner)
        .verb("offer", "offered")
        .flags(&[Credential, NoText]),
    declare(Collection::DeviceName, Id, Text(100), Owner(ANY), Local, WithOwner).verb("name", "named"),
    declare(Collection::Password, Own, Text(limits::BCRYPT_HASH_CHARS), Owner(ANY), Secret, WithOwner)
        .verb("set", "set")
        .flags(&[PrecedesAccount, Credential, Restorable])
        .admission(admit_password),
    declare(Collection::Totp, Own, typed::<Totp>(), Owner(ANY), Secret, Until(invites::revoked_at))
        .verb("set", "set")
        .flags(&[Credential])
        .admission(admit_second_factor),
    declare(Collection::EmailAddress, Own, typed::<EmailAddress>(), Owner(ANY), Secret, Until(invites::revoked_at))
        .verb("set", "set")
        .flags(&[Credential])
        .admission(admit_address)
        .counts(index_address),
    declare(Collection::NewEmailAddress, Own, typed::<EmailAddress>(), Owner(ANY), Secret, Until(invites::revoked_at))
        .verb("set", "set")
        .flags(&[Credential])
        .admission(admit_address),
    declare(Collection::Invite, Id, Text(20), Operators, Local, WithSite)
        .verb("invite", "invited")
        .flags(&[ForModerators, Credential, NoText])
        .admission(admit_invite),
    declare(Collection::InviteTerms, Id, typed::<InviteTerms>(), Operators, Cluster, WithSite)
        .verb("invite", "invited")
        .flags(&[ForModerators]),
    declare(Collection::SignUpApproval, Own, Toggle, Operators, Local, WithSite)
        .verb("require approval by", "required approval by"),
    declare(Collection::SignUp, Id, typed::<SignUp>(), Operators, Cluster, WithSite).flags(&[Restorable]),
    declare(Collection::App, Own, Text(1_000), Owner(ANY), Local, Always("its owner is an app"))
        .verb("register", "registered")
        .flags(&[PrecedesAccount]),
    declare(Collection::AppToken, Own, Text(10), Owner(ANY), Local, Always("its owner is an app"))
        .verb("issue", "issued")
        .flags(&[PrecedesAccount, NoText]),
    declare(Collection::AppSlot, Own, large::<AppSlot>(), Owner(ANY), Local, Always("its owner is an app"))
        .verb("register", "registered")
        .flags(&[PrecedesAccount, NoText]),
];

/// Gateways verify bcrypt hashes, and a hash states its own cost. So only a takeover may store one.
fn admit_password(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Value::Text(hash) = &record.value else { return Ok(()) };
    if hash.as_str().chars().count() > limits::PASSWORD_HASH_CHARS && !cx.is_takeover() {
        return Err(bad_request("this kind of record cannot have that value"));
    }

    // The user may have chosen another password while a gateway was checking the former one.
    let has_former = || super::devices::password(cx.rows, cx.user).is_some_and(|stored| is_bcrypt(stored.as_str()));
    if *cx.id != derived_id(REHASH, cx.user) {
        return sso::check_may_use_password(cx, cx.user);
    }
    if has_former() { Ok(()) } else { Err(bad_request("this password was changed meanwhile")) }
}

fn admit_second_factor(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if record.value.get().is_some_and(|totp: Totp| totp.former_codes.is_some()) && !cx.is_takeover() {
        return Err(bad_request("only a takeover stores the recovery codes of a former server"));
    }
    Ok(())
}

fn admit_invite(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let RecordKey::Id(hash) = &record.key else { return Ok(()) };
    invites::check_write(cx, *hash, &record.value)
}

fn admit_address(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Value::Typed(_) = &record.value else { return Ok(()) };
    recovery::check_address(cx)
}

fn index_address(keys: &mut Keys, write: LastWrite<'_>) {
    let Some(EmailAddress { address, .. }) = write.record.value.get() else { return };
    keys.push(Index::Mailbox(&address).key(&write.owner.0));
}

fn index_device(keys: &mut Keys, write: LastWrite<'_>) {
    let key @ RecordKey::Id(device) = &write.record.key else { return };
    if write.record.value == Value::On {
        keys.push(Index::Keys(write.owner, Collection::Device).dated(write.at.hlc, *device));
    } else {
        keys.push(Index::Revoked.key(&device.0));
    }
    if let Some(revoked) = last_revocation(write.rows, write.owner, key) {
        keys.push(Index::Revocations(write.owner).dated(revoked.hlc, *device));
    }
}

fn last_revocation(rows: &dyn Rows, owner: UserId, device: &RecordKey) -> Option<Timestamp> {
    let prefix = records::prefix(owner, Collection::Device, device);
    let mut found = None;
    rows.descend(Table::Settings, &prefix, &keys::end(&prefix), &mut |key, value| {
        found = RecordRow::parse(key, value).filter(|(_, row)| !row.is_on()).map(|(at, _)| at);
        if found.is_some() { Walk::Stop } else { Walk::On }
    });
    found
}

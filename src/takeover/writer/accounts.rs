//! Plans local and remote accounts.

use serde_json::Value as Json;

use super::plan::{Plan, name_of};
use super::state::{Skip, Writer};
use super::text::{fit, fit_line};
use crate::items::{Member, Profile};
use crate::memo::Effect;
use gaggle_base::id::{PublicKey, UserId, UserName};
use gaggle_base::limits;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_client::v2::access::{EmailAddress, SignUp};
use gaggle_client::v2::admin_model::Text;
use gaggle_client::v2::former::{Alias, FormerKey, former_key, is_bcrypt};
use gaggle_client::v2::remote::{Body, RemoteActor, remote_key};
use gaggle_client::v2::{Collection, Operation, Preferences, ProfileExtras, RecordKey, Value, key_of, sso, tagged};
use gaggle_federation::Document;
use gaggle_protocol::model::activity_id::{self, Purpose};
use gaggle_protocol::model::users::auto_delete::Policy;
use gaggle_web::federation::accounts;
use gaggle_web::ids;

/// The start of 1995.
const BEFORE_ANY_FOLLOW: Wall = Wall(788_918_400_000_000);
/// The most characters in the reason of a sign-up.
const REASON_CHARS_MAX: usize = 500;

/// Locks an account before anybody has followed it, so that each follow needs its approval. The dates of all locks differ,
/// because the cluster has space for only a few hundred writes in one microsecond.
fn lock(plan: &mut Plan, key: PublicKey) {
    let [a, b, c, d, ..] = UserId::of(&key).0;
    let at = Wall(BEFORE_ANY_FOLLOW.0 + u64::from(u32::from_be_bytes([a, b, c, d])));
    // The inbox gives the lock of a remote account this id.
    plan.set(Some(key), (Collection::Locked, RecordKey::Own), Value::On, Some(at)).request.id =
        Purpose::Activity.id(key_of("lock"));
}

fn password(plan: &mut Plan, key: PublicKey, member: &Member) {
    let hash = member.login.password.as_ref().filter(|hash| is_bcrypt(hash)).and_then(|hash| hash.parse().ok());
    if let Some(hash) = hash {
        plan.set(Some(key), (Collection::Password, RecordKey::Own), Value::Text(hash), Some(member.created));
    }
}

/// Ties an account to its user at the provider for single sign-on. The site has no token of that user until the next login.
fn link(plan: &mut Plan, user: UserId, identity: UserId, created: Wall) {
    let member = sso::Member {
        identity,
        client: UserId::NOBODY,
        // The old server may have linked it to an existing account, so a reset must be able to revoke it.
        linked: Some(Hlc::at(created)),
        refresh_token: None,
        checked: Wall(0),
        standing: sso::Standing::Belongs,
        confirmed: None,
    };
    plan.set(None, (Collection::SsoMember, RecordKey::Id(user)), Value::of(&member), None);
    plan.set(None, (Collection::SsoAccount, RecordKey::Id(identity)), Value::of(&user), None);
}

fn profile(plan: &mut Plan, key: PublicKey, profile: &Profile) {
    let display_name = fit_line(plan, "display name", &profile.display_name, limits::WIDE_DISPLAY_NAME_CHARS_MAX);
    let bio = fit(plan, "bio", &profile.bio, limits::WIDE_ABOUT_CHARS_MAX);
    let mut preferences = profile.preferences.clone();
    let extras =
        ProfileExtras { fields: Preferences::split_off_fields(&mut preferences.fields), ..profile.extras.clone() };
    let preferences = serde_json::to_string(&preferences).ok().and_then(|json| json.parse().ok());

    let texts =
        [(Collection::DisplayName, display_name), (Collection::About, bio), (Collection::Preferences, preferences)];
    for (collection, text) in texts {
        if let Some(text) = text {
            plan.set_own(key, collection, Value::Text(text));
        }
    }
    if extras != ProfileExtras::default() {
        plan.set_own(key, Collection::ProfileExtras, Value::of(&extras));
    }
}

impl Writer {
    pub(super) fn member(&mut self, plan: &mut Plan, member: &Member) -> Result<(), Skip> {
        let Member { account, created, login, .. } = member;
        self.meet_account(&account.id);
        let name: UserName =
            account.name.parse().map_err(|error| Skip::Omitted(format!("its name is invalid: {error}")))?;
        let key = former_key(&account.uri);
        let user = UserId::of(&key);

        if let Some(reason) = &member.application {
            let reason = fit(plan, "reason", reason, REASON_CHARS_MAX).map(String::from).unwrap_or_default();
            let sign_up = SignUp { key, name, reason, email: login.email.clone(), device: String::new() };
            plan.set(None, (Collection::SignUp, RecordKey::Id(user)), Value::of(&sign_up), Some(*created));
        } else {
            plan.push(Some(key), plan.id("register"), Operation::register(name), Some(*created));
            self.add_account(&account.id, key, member.is_locked, &[]);
            self.members.insert(user, (key, account.name.clone()));
        }
        if member.is_locked && member.application.is_none() {
            lock(plan, key);
        }
        // Without its second factor, an account must not get its password.
        if let Some(totp) = &login.second_factor {
            plan.set(Some(key), (Collection::Totp, RecordKey::Own), Value::of(totp), Some(*created));
        }
        plan.set(None, (Collection::FormerAccount, RecordKey::Id(user)), Value::of(account), None);
        plan.require();

        if let Some(key) = member.key.clone() {
            plan.set(None, (Collection::FormerKey, RecordKey::Id(user)), Value::of(&FormerKey { key }), None);
        } else {
            plan.narrow("its key cannot be read, so it signs with the site's key");
        }
        password(plan, key, member);
        if member.application.is_some() {
            plan.narrow("once it is approved, it logs in with its name until it has confirmed its address again");
            if login.identity.is_some() {
                plan.narrow(
                    "it is not linked to its single sign-on, which would skip the approval, \
                     so it may need a password reset",
                );
            }
            return Ok(());
        }
        if let Some(address) = login.email.clone() {
            let address = Value::of(&EmailAddress { address, confirmation: None });
            plan.set(Some(key), (Collection::EmailAddress, RecordKey::Own), address, Some(*created));
        }
        login.identity.into_iter().for_each(|identity| link(plan, user, identity, *created));
        // Nobody has the first key, so no list of devices should show it.
        plan.push(Some(key), plan.id("first key"), Operation::revoke_device(user), None);
        profile(plan, key, &member.profile);
        Ok(())
    }

    /// Writes what the inbox would write for this document.
    pub(super) fn remote_account(
        &mut self,
        plan: &mut Plan,
        id: &str,
        handle: &str,
        document: &Json,
    ) -> Result<(), Skip> {
        let parsed = gaggle_federation::parse(document.to_string().as_bytes());
        let Document::Actor(actor) = parsed.map_err(|error| Skip::Omitted(error.to_string()))? else {
            return Err("it has no inbox".into());
        };
        let mut draft = accounts::draft(&actor, handle.to_lowercase());
        let parts = accounts::set_profile(&mut draft.actor, &accounts::profile(&actor, None));
        let parts = parts.map_err(|_| "its profile is too large")?;
        let name = draft.actor.registered_name().ok_or("its handle is invalid")?;
        let key = remote_key(&draft.actor.uri);
        let user = UserId::of(&key);

        plan.push(Some(key), activity_id::registration(), Operation::register(name), None);
        lock(plan, key);
        for (part, bytes) in parts {
            plan.set(Some(key), (Collection::RemotePart, RecordKey::Id(part)), Value::of(&bytes), None);
        }
        plan.set(Some(key), (Collection::RemoteHandle, RecordKey::Id(key_of(&draft.actor.handle))), Value::On, None);
        plan.set_own(key, Collection::RemoteActor, Value::of(&draft.actor));
        plan.require();

        let values = [
            (Collection::DisplayName, draft.display_name.map(Value::Text)),
            (Collection::About, draft.about.map(Value::Text)),
            (Collection::SearchOptOut, (!draft.indexable).then_some(Value::On)),
        ];
        for (collection, value) in values {
            if let Some(value) = value {
                plan.set_own(key, collection, value);
            }
        }
        plan.alias(Alias::Account, id, &ids::short(user));
        let actor = RemoteActor { keys: Vec::new(), profile: Body::default(), ..draft.actor };
        self.cause(Effect::Remote(id.to_owned(), key, tagged::encode(&actor)));
        Ok(())
    }

    /// The policy deletes nothing on its first day, so that its member can check it.
    pub(super) fn auto_delete(&self, plan: &mut Plan, by: &str, policy: &Policy) -> Result<(), Skip> {
        let saved = self.batch.now;
        let policy = Policy { saved, ..policy.clone() }.delayed(Wall(saved.0 + micros(DAY)));
        plan.set_own(self.account(by)?.key, Collection::AutoDelete, Value::of(&policy));
        Ok(())
    }

    pub(super) fn contact(&self, plan: &mut Plan, account: &str) -> Result<(), Skip> {
        let text = Text { text: name_of(self.account(account)?.user) };
        let key = RecordKey::Tag("contact_account".parse().map_err(|_| "the setting has no name")?);
        plan.set(None, (Collection::SiteSetting, key), Value::of(&text), None);
        Ok(())
    }
}

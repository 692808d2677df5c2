//! Plans apps, their tokens and their push subscriptions. The cluster gets only hashes of secrets and tokens.

use super::plan::Plan;
use super::state::{Skip, Writer};
use super::text::fit_line;
use crate::items::{self, Act, Target};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_client::token_key;
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, RecordKey, Value};
use gaggle_protocol::model::job::PushSubscription;
use gaggle_web::scopes::Scopes;
use gaggle_web::server::app_tokens::VALID;
use gaggle_web::token::{Token, app_of_secret};

/// The most characters in the name of a device.
const DEVICE_NAME_CHARS_MAX: usize = 100;

pub(super) fn app(plan: &mut Plan, app: &items::App) -> Result<(), Skip> {
    let text = app.registration.to_text().map_err(|_| "its name, website and redirect URIs are too long")?;
    plan.set_own(token_key(&app.secret), Collection::App, Value::Text(text));
    plan.alias(Alias::Client, &app.client_id, &app_of_secret(&app.secret).to_string());
    Ok(())
}

impl Writer {
    /// Remembers who has a role.
    pub(super) fn note_staff(&mut self, act: &Act) {
        if let (Collection::Role, Target::Account(id)) = (act.collection, &act.on) {
            self.staff.extend(self.account(id).ok().map(|account| account.user));
        }
    }

    /// The name and the first key of each member who has a role.
    pub(crate) fn staff(&self) -> impl Iterator<Item = (&str, PublicKey)> {
        self.staff.iter().filter_map(|user| self.members.get(user)).map(|(key, name)| (name.as_str(), *key))
    }

    pub(super) fn token(&self, plan: &mut Plan, token: &items::Token) -> Result<(), Skip> {
        if token.text.contains('.') {
            return Err("it has a dot, like the tokens that Gaggle issues".into());
        }
        let app = token.app_secret.as_ref().map(|secret| app_of_secret(secret).to_string()).unwrap_or_default();
        let Some(of) = &token.of else {
            let pattern = Token::pattern_of_former_app(&app);
            let valid = Value::Text(VALID.parse().map_err(|_| "it has no state")?);
            plan.set_own(token_key(&Token::text_of_former(&pattern, &token.text)), Collection::AppToken, valid);
            plan.alias(Alias::Token, &token.text, &pattern);
            return Ok(());
        };

        let owner = Some(self.account(of)?.key);
        let pattern = Token::pattern_of_former(Scopes::of(&token.scopes), &app);
        let text = Token::text_of_former(&pattern, &token.text);
        let device = || RecordKey::Id(UserId::of(&token_key(&text)));
        plan.set(owner, (Collection::Device, device()), Value::On, token.created);
        plan.alias(Alias::Token, &token.text, &pattern);
        plan.require();

        if let Some(name) = fit_line(plan, "app's name", &token.app_name, DEVICE_NAME_CHARS_MAX) {
            plan.set(owner, (Collection::DeviceName, device()), Value::Text(name), None);
        }
        let Some(subscription) = token.push.clone() else { return Ok(()) };
        match self.push_keys.as_ref().and_then(|keys| keys.seal(&text).ok()) {
            Some(sealed_token) => {
                let subscription = PushSubscription { sealed_token, base: self.base.clone(), ..subscription };
                plan.set(owner, (Collection::PushSubscription, device()), Value::of(&subscription), None);
            }
            None => plan.narrow("its push subscription ends, because the server's key for push messages is missing"),
        }
        Ok(())
    }
}

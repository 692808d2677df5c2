//! Creates an account for somebody else. Only operators and processes of the cluster may.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::capability;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{InvalidName, PublicKey, UserId, UserName};
use gaggle_base::time::Wall;
use gaggle_base::topology::Settings;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::command::{Action, ProfileUpdate};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::access::{CreatedAccount, EmailAddress};
use gaggle_protocol::model::users::admin::Event;

/// An account that staff create.
#[derive(Debug, Clone)]
pub struct NewAccount {
    /// Its name.
    pub name: UserName,
    /// An address, which counts as confirmed.
    pub email: Option<String>,
    /// Whether it is for a bot.
    pub is_bot: bool,
    /// The admin; `None` for an operator.
    pub by: Option<UserId>,
    /// The random code with which its user logs in once.
    pub code: String,
    /// When that code expires.
    pub until: Wall,
}

impl NewAccount {
    /// Whether the site can e-mail its user how to choose a password, and that is of use.
    pub fn gets_welcome(&self, settings: &Settings) -> bool {
        self.email.is_some() && settings.email.is_some() && (self.is_bot || !settings.engine.is_sso_only)
    }
}

#[doc(hidden)]
impl Client {
    /// Creates an account that has no credential but a login code. With the same code, it completes an interrupted attempt.
    pub async fn create_account(&self, account: &NewAccount) -> Result<UserId, ClientError> {
        let NewAccount { name, email, is_bot, by, code, until } = account;
        let invalid = |error: InvalidName| ClientError::Invalid(error.to_string());
        self.require(capability::SINGLE_SIGN_ON).await?;
        let key = PublicKey(blake3::derive_key("gaggle created account", code.as_bytes()));
        let user = UserId::of(&key);

        match self.relationships(vec![name.to_string()]).await?.first() {
            Some(owner) if owner.user == user => {}
            Some(_) => return Err(Refusal::new(ErrorCode::NameTaken, format!("the name {name} is taken")).into()),
            None => {
                let created = Value::of(&CreatedAccount { is_bot: *is_bot });
                self.put(Collection::CreatedAccount, RecordKey::Id(user), created).await?;
                self.on_behalf_of(key).write(Operation::register(name.clone())).await?;
            }
        }

        // The lockout revokes the key of the registration, which would be listed as a device.
        let login = [Operation::lockout(user), Operation::invite_back(user, code, *until)];
        let event = Event { by: *by, ..Event::new("create_account").account(user) };
        self.moderate(vec![event], login.into_iter().collect::<Result<_, _>>().map_err(invalid)?).await?;

        let address = email.clone().map(|address| Value::of(&EmailAddress { address, confirmation: None }));
        let update = ProfileUpdate {
            ops: Vec::from_iter(address.map(|address| Operation::set_own(Collection::EmailAddress, address))),
            preferences: Vec::from_iter(is_bot.then(|| r#"{"bot":true}"#.to_owned())),
            ..ProfileUpdate::default()
        };
        if update != ProfileUpdate::default() {
            self.as_account(user).perform(Action::UpdateProfile(update)).await?;
        }
        Ok(user)
    }
}

//! Access tokens. A token contains its scopes, its app and 32 random bytes. The key derived from the whole text (see
//! [`token_key`]) is registered as a device of the user, so a gateway keeps no list of tokens, and an altered token is
//! simply unknown.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;

use crate::client::{random_bytes, token_key};
use crate::id::{PublicKey, UserId};
use crate::web::error::{ApiError, ApiResult};

/// The scopes that apps may request. Nearly all apps request `push`, although push notifications are unsupported.
pub(crate) const SCOPES: [&str; 5] = ["read", "write", "follow", "push", "profile"];
/// Mastodon's other scopes. An app may request them, but they are never granted.
const IGNORED_SCOPES: [&str; 2] = ["admin", "crypto"];

/// The prefix that marks the token of a sign-up.
const SIGN_UP_PREFIX: &str = "p.~";

/// The prefix of an app's own token, which belongs to no user.
const APP_PREFIX: &str = "app.";

/// What a token permits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent permissions")]
pub(crate) struct Scopes {
    pub(crate) read: bool,
    pub(crate) write: bool,
    /// Manage the password and devices. Only browser sessions have this; no app is granted it.
    pub(crate) account: bool,
}

impl Scopes {
    /// The scopes of a browser session.
    pub(crate) const ALL: Self = Self { read: true, write: true, account: true };

    /// Parses the output of [`granted`]. With neither `read` nor `write`, an app can only identify its user.
    pub(crate) fn from_names(names: &str) -> Self {
        let has = |scope| names.split(' ').any(|word| word == scope);
        Self { read: has("read"), write: has("write"), account: false }
    }

    /// Describes the scopes on the authorization page.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self { read: false, write: false, .. } => "see your profile",
            Self { write: false, .. } => "read everything that your account can read",
            Self { read: false, .. } => "post and make changes on your behalf",
            Self { .. } => "read everything that your account can read, and post and make changes on your behalf",
        }
    }
}

/// The scopes granted for a request, or `None` if one is unknown. Granular scopes are widened: `write:statuses` and
/// `follow` both grant all of `write`.
pub(crate) fn granted(asked: &str) -> Option<String> {
    let asked: Vec<&str> = asked.split_whitespace().filter_map(|word| word.split(':').next()).collect();
    let is_granted = |word: &&str| asked.contains(word) || (*word == "write" && asked.contains(&"follow"));
    let is_known = asked.iter().all(|word| SCOPES.contains(word) || IGNORED_SCOPES.contains(word));
    is_known.then(|| SCOPES.into_iter().filter(is_granted).collect::<Vec<_>>().join(" "))
}

/// The letter that starts a token.
impl fmt::Display for Scopes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self { account: true, .. } => "p",
            Self { read: true, write: true, .. } => "a",
            Self { read: false, write: true, .. } => "w",
            Self { read: true, .. } => "r",
            Self { .. } => "i",
        })
    }
}

impl FromStr for Scopes {
    type Err = ();
    fn from_str(letter: &str) -> Result<Self, ()> {
        match letter {
            "p" => Ok(Self::ALL),
            "a" => Ok(Self { read: true, write: true, account: false }),
            "w" => Ok(Self { read: false, write: true, account: false }),
            "r" => Ok(Self { read: true, write: false, account: false }),
            "i" => Ok(Self { read: false, write: false, account: false }),
            _ => Err(()),
        }
    }
}

/// An access token.
#[derive(Clone)]
pub(crate) struct Token {
    text: String,
    pub(crate) scopes: Scopes,
}

impl Token {
    /// Creates a random token, optionally for an app.
    pub(crate) fn new(scopes: Scopes, app: Option<&str>) -> ApiResult<Self> {
        let app = app.map(|app| format!(".{app}")).unwrap_or_default();
        Ok(Self { text: format!("{scopes}.{}{app}", secret()?), scopes })
    }

    /// Creates the token of a browser session.
    pub(crate) fn of_browser() -> ApiResult<Self> {
        Self::new(Scopes::ALL, None)
    }

    /// Derives the token of a browser sign-up, so that a retry gets the same one.
    pub(crate) fn of_sign_up(attempt: &str, password: &str) -> Self {
        let secret = blake3::derive_key("gaggle sign-up", format!("{attempt} {password}").as_bytes());
        Self { text: format!("{SIGN_UP_PREFIX}{}", BASE64URL_NOPAD.encode(&secret)), scopes: Scopes::ALL }
    }

    /// Whether a browser may supply this token for a login. A sign-up token would let it replace the password without
    /// knowing the current one.
    pub(crate) fn is_for_login(&self) -> bool {
        self.scopes.account && !self.text.starts_with(SIGN_UP_PREFIX)
    }

    /// Parses a token. Returns `None` if no gateway could have issued it.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (scopes, _) = text.split_once('.')?;
        Some(Self { text: text.to_owned(), scopes: scopes.parse().ok()? })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// The id of the app that holds the token.
    pub(crate) fn app(&self) -> Option<&str> {
        self.text.split('.').nth(2)
    }

    /// The device key that acts for the user.
    pub(crate) fn key(&self) -> PublicKey {
        token_key(&self.text)
    }
}

/// The id of the app with this client secret.
pub(crate) fn app_of_secret(secret: &str) -> UserId {
    UserId::of(&token_key(secret))
}

/// An app's own token, as issued by the `client_credentials` grant.
pub(crate) fn app_token(id: &str, secret: &str) -> String {
    format!("{APP_PREFIX}{id}.{secret}")
}

/// The app whose own token this is, if it is one.
pub(crate) fn app_of_token(token: &str) -> Option<UserId> {
    let (id, secret) = token.strip_prefix(APP_PREFIX)?.split_once('.')?;
    Some(app_of_secret(secret)).filter(|app| app.to_string() == id)
}

/// 32 random bytes as text.
pub(crate) fn secret() -> ApiResult<String> {
    Ok(BASE64URL_NOPAD.encode(&random_bytes::<32>().map_err(ApiError::internal)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_says_what_it_allows() {
        for (asked, names) in [
            ("read write follow push", "read write follow push"),
            ("read read:accounts", "read"),
            ("write:media", "write"),
            ("follow", "write follow"),
            ("profile", "profile"),
            ("read admin:write", "read"),
        ] {
            assert_eq!(granted(asked).as_deref(), Some(names));
            let scopes = Scopes::from_names(names);
            let token = Token::new(scopes, Some("app")).unwrap();
            let read = Token::parse(token.text()).unwrap();
            assert_eq!((read.scopes, read.key(), read.app()), (scopes, token.key(), Some("app")), "{names}");
            assert_eq!((scopes.read, scopes.write), (names.contains("read"), names.contains("write")), "{names}");
            assert!(!scopes.account, "no app may manage the account");
        }
        assert_eq!((granted("read garbage"), granted("read+write")), (None, None));
        let read_only = Token::new(Scopes::from_names("read"), None).unwrap();
        let forged = Token::parse(&read_only.text().replacen("r.", "a.", 1)).unwrap();
        assert_ne!(forged.key(), read_only.key(), "a changed token is another one");
        assert!(Token::parse("x.y").is_none() && Token::parse("abc").is_none());
    }
}

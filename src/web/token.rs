//! Access tokens. A user's token is `KIND.SECRET.APP.SCOPES`. The key derived from the whole text (see [`token_key`]) is
//! registered as a device of the user, so a gateway keeps no list of tokens, and an altered token is simply unknown.
//!
//! `KIND` is `p` for a browser session. For an app it holds the top-level scopes, which apply if `SCOPES` is missing, as in
//! the tokens of release 2f6f3f83. A gateway of that release ignores `SCOPES`.

use data_encoding::{BASE32_NOPAD, BASE64URL_NOPAD};

use crate::error::{ApiError, ApiResult};
use crate::scopes::Scopes;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_client::{random_bytes, read_code, token_key};

/// The prefix that marks the token of a sign-up.
const SIGN_UP_PREFIX: &str = "p.~";
/// What precedes a secret that is the whole token of a former server.
const FORMER_MARK: &str = "!";

/// The scopes of an app's token that lists none. Each may look up its own user.
fn scopes_of_kind(kind: &str) -> Option<Scopes> {
    Some(Scopes::of(match kind {
        "a" => "read write push profile",
        "w" => "write push profile",
        "r" => "read push profile",
        "i" => "push profile",
        _ => return None,
    }))
}

/// A user's access token.
#[derive(Clone)]
pub struct Token {
    text: String,
    key: PublicKey,
    pub scopes: Scopes,
}

impl Token {
    /// Creates a random token for an app. `app` is empty for a sign-up that names no app.
    pub fn new(scopes: Scopes, app: &str) -> ApiResult<Self> {
        Ok(Self::of(Self::text_of(scopes, &secret()?, app), scopes))
    }

    fn text_of(scopes: Scopes, secret: &str, app: &str) -> String {
        let kind = match ["read", "write"].map(|scope| scopes.widened().allows(scope)) {
            [true, true] => "a",
            [false, true] => "w",
            [true, false] => "r",
            [false, false] => "i",
        };
        format!("{kind}.{secret}.{app}.{}", scopes.to_hex())
    }

    /// The text of a former server's token without that token, which takes the place of the secret.
    pub fn pattern_of_former(scopes: Scopes, app: &str) -> String {
        Self::text_of(scopes, FORMER_MARK, app)
    }

    /// The same for an app's own token.
    pub fn pattern_of_former_app(app: &str) -> String {
        format!("app.{app}.{FORMER_MARK}")
    }

    /// Completes such a pattern.
    pub fn text_of_former(pattern: &str, token: &str) -> String {
        pattern.replacen(FORMER_MARK, &format!("{FORMER_MARK}{token}"), 1)
    }

    /// The token as its app knows it.
    pub fn as_issued(&self) -> &str {
        self.text.split('.').nth(1).and_then(|secret| secret.strip_prefix(FORMER_MARK)).unwrap_or(&self.text)
    }

    fn of(text: String, scopes: Scopes) -> Self {
        Self { key: token_key(&text), text, scopes }
    }

    /// Creates the token of a browser session.
    pub fn of_browser() -> ApiResult<Self> {
        Ok(Self::of_session(format!("p.{}", secret()?)))
    }

    fn of_session(text: String) -> Self {
        Self::of(text, Scopes::of("read write push profile admin:read admin:write"))
    }

    /// Derives the token of a browser sign-up, so that a retry gets the same one.
    pub(crate) fn of_sign_up(attempt: &str, password: &str) -> Self {
        let secret = blake3::derive_key("gaggle sign-up", format!("{attempt} {password}").as_bytes());
        Self::of_session(format!("{SIGN_UP_PREFIX}{}", BASE64URL_NOPAD.encode(&secret)))
    }

    /// Whether it is the token of a browser session. Only those may manage the password and the devices.
    pub fn is_session(&self) -> bool {
        self.text.starts_with("p.")
    }

    /// Whether a browser may supply this token for a login. A sign-up token would let it replace the password without
    /// knowing the current one.
    pub(crate) fn is_for_login(&self) -> bool {
        self.is_session() && !self.text.starts_with(SIGN_UP_PREFIX)
    }

    /// Parses a token. Returns `None` if no gateway could have issued it.
    pub fn parse(text: &str) -> Option<Self> {
        let (kind, rest) = text.split_once('.')?;
        if kind == "p" {
            return Some(Self::of_session(text.to_owned()));
        }
        let coarse = scopes_of_kind(kind)?;
        Some(Self::of(text.to_owned(), rest.split('.').nth(2).map_or(Some(coarse), Scopes::from_hex)?))
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// The id of the app that holds the token.
    pub fn app(&self) -> Option<&str> {
        self.text.split('.').nth(2).filter(|app| !app.is_empty())
    }

    /// The device key that acts for the user.
    pub fn key(&self) -> PublicKey {
        self.key
    }
}

/// The id of the app with this client secret.
pub fn app_of_secret(secret: &str) -> UserId {
    UserId::of(&token_key(secret))
}

/// 32 random bytes as text.
pub fn secret() -> ApiResult<String> {
    Ok(BASE64URL_NOPAD.encode(&random_bytes::<32>().map_err(ApiError::internal)?))
}

/// 80 random bits in the form of an invite or a login code.
pub fn typed_code() -> ApiResult<String> {
    code_of(random_bytes().map_err(ApiError::internal)?)
}

/// [`typed_code`] from these random bytes.
pub fn code_of(random: [u8; 32]) -> ApiResult<String> {
    Ok(read_code(&BASE32_NOPAD.encode(&random[..10]))?.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_says_what_it_allows() {
        for (names, kind) in [
            ("read write follow push", "a."),
            ("read:accounts", "r."),
            ("write:media", "w."),
            ("follow", "w."),
            ("profile", "i."),
        ] {
            let token = Token::new(Scopes::of(names), "app").unwrap();
            let read = Token::parse(token.text()).unwrap();
            assert_eq!((read.scopes.to_string().as_str(), read.key(), read.app()), (names, token.key(), Some("app")));
            assert!(token.text().starts_with(kind), "older gateways read only the kind: {names}");
            assert!(!read.is_session(), "no app may manage the account");
        }
        let read_only = Token::new(Scopes::of("read"), "").unwrap();
        let changed = Token::parse(&read_only.text().replace("..1", "..3")).unwrap();
        assert_ne!(changed.key(), read_only.key(), "a changed token is another one");
        assert!(Token::parse("x.y").is_none() && Token::parse("abc").is_none());
    }

    #[test]
    fn a_released_token_keeps_its_scopes() {
        for (text, expected) in [
            ("a.x.app", [true; 3]),
            ("r.x", [true, false, true]),
            ("w.x.app", [false, true, true]),
            ("i.x.app", [false, false, true]),
        ] {
            let scopes = Token::parse(text).unwrap().scopes;
            assert_eq!(
                ["read:mutes", "write:statuses", "profile"].map(|scope| scopes.allows(scope)),
                expected,
                "{text}"
            );
        }
    }
}

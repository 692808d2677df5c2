//! Access tokens. A token says what it allows and which app has it, and has 32 random bytes; the key that is made of all of it
//! is a device of the person (see [`token_key`]). So no door keeps a list of tokens, and a changed token is an unknown one.

use std::fmt;
use std::str::FromStr;

use data_encoding::BASE64URL_NOPAD;

use crate::client::{random_bytes, token_key};
use crate::id::PublicKey;
use crate::web::error::{ApiError, ApiResult};

/// What apps may ask for. Almost all ask for `push`, too, though there are no push messages.
pub(super) const WORDS: [&str; 5] = ["read", "write", "follow", "push", "profile"];
/// What Mastodon has besides. An app may ask for these, but gets only the others.
const OTHER_WORDS: [&str; 2] = ["admin", "crypto"];

/// How the token of a sign-up begins, and no other.
const OF_SIGN_UP: &str = "p.~";

/// What an app may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "as OAuth has them")]
pub(super) struct Scopes {
    pub(super) read: bool,
    pub(super) write: bool,
    /// Change what lets the person in. No app is granted that: it is for browsers in which the person logged in.
    pub(super) account: bool,
}

impl Scopes {
    /// Everything.
    pub(super) const ALL: Self = Self { read: true, write: true, account: true };

    /// Reads what [`granted`] says. Without `read` and `write`, an app may only know whose token it has.
    pub(super) fn of_words(words: &str) -> Self {
        let has = |scope| words.split(' ').any(|word| word == scope);
        Self { read: has("read"), write: has("write"), account: false }
    }

    /// What somebody is asked to allow.
    pub(super) fn in_words(self) -> &'static str {
        match self {
            Self { read: false, write: false, .. } => "know who you are",
            Self { write: false, .. } => "read what you can read",
            Self { read: false, .. } => "write in your name",
            Self { .. } => "read and write in your name",
        }
    }
}

/// The words for what an app gets that asks for this; none if one is unknown. Reading and writing have no parts here: `write:statuses` is
/// all of `write`, and who may `follow` may write.
pub(super) fn granted(asked: &str) -> Option<String> {
    let asked: Vec<&str> = asked.split_whitespace().filter_map(|word| word.split(':').next()).collect();
    let is_granted = |word: &&str| asked.contains(word) || (*word == "write" && asked.contains(&"follow"));
    let is_known = asked.iter().all(|word| WORDS.contains(word) || OTHER_WORDS.contains(word));
    is_known.then(|| WORDS.into_iter().filter(is_granted).collect::<Vec<_>>().join(" "))
}

/// As one letter.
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
pub(super) struct Token {
    text: String,
    pub(super) scopes: Scopes,
}

impl Token {
    /// A new one, perhaps for an app.
    pub(super) fn new(scopes: Scopes, app: Option<&str>) -> ApiResult<Self> {
        let app = app.map(|app| format!(".{app}")).unwrap_or_default();
        Ok(Self { text: format!("{scopes}.{}{app}", secret()?), scopes })
    }

    /// One for a browser in which the person logs in.
    pub(super) fn of_browser() -> ApiResult<Self> {
        Self::new(Scopes::ALL, None)
    }

    /// One for a browser in which somebody signs up: the same for the same secrets.
    pub(super) fn of_sign_up(attempt: &str, password: &str) -> Self {
        let secret = blake3::derive_key("gaggle sign-up", format!("{attempt} {password}").as_bytes());
        Self { text: format!("{OF_SIGN_UP}{}", BASE64URL_NOPAD.encode(&secret)), scopes: Scopes::ALL }
    }

    /// Whether a browser may choose it for a login. With one of a sign-up, it could then set the password without knowing the present one.
    pub(super) fn is_for_login(&self) -> bool {
        self.scopes.account && !self.text.starts_with(OF_SIGN_UP)
    }

    /// Reads a token; none if no door gives out such.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (scopes, _) = text.split_once('.')?;
        Some(Self { text: text.to_owned(), scopes: scopes.parse().ok()? })
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    /// The app that has it.
    pub(super) fn app(&self) -> Option<&str> {
        self.text.split('.').nth(2)
    }

    /// The key that speaks for the person.
    pub(super) fn key(&self) -> PublicKey {
        token_key(&self.text)
    }
}

/// 32 random bytes as text.
pub(super) fn secret() -> ApiResult<String> {
    let bytes = random_bytes::<32>()
        .map_err(|error| ApiError::new(axum::http::StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?;
    Ok(BASE64URL_NOPAD.encode(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_says_what_it_allows() {
        for (asked, words) in [
            ("read write follow push", "read write follow push"),
            ("read read:accounts", "read"),
            ("write:media", "write"),
            ("follow", "write follow"),
            ("profile", "profile"),
            ("read admin:write", "read"),
        ] {
            assert_eq!(granted(asked).as_deref(), Some(words));
            let scopes = Scopes::of_words(words);
            let token = Token::new(scopes, Some("app")).unwrap();
            let read = Token::parse(token.text()).unwrap();
            assert_eq!((read.scopes, read.key(), read.app()), (scopes, token.key(), Some("app")), "{words}");
            assert_eq!((scopes.read, scopes.write), (words.contains("read"), words.contains("write")), "{words}");
            assert!(!scopes.account, "no app may keep the account");
        }
        assert_eq!((granted("read garbage"), granted("read+write")), (None, None));
        let read_only = Token::new(Scopes::of_words("read"), None).unwrap();
        let forged = Token::parse(&read_only.text().replacen("r.", "a.", 1)).unwrap();
        assert_ne!(forged.key(), read_only.key(), "a changed token is another one");
        assert!(Token::parse("x.y").is_none() && Token::parse("abc").is_none());
    }
}

//! The JSON in the `Preferences` record.

use serde::{Deserialize, Serialize};

use super::account::Profile;
pub use super::web_visibility::WebVisibility;
use crate::model::posts::post::NewPost;
use crate::model::posts::post::{Presentation, Visibility};
use crate::model::posts::quote::QuotePolicy;
use gaggle_base::convert;

/// The account settings that only apps use.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub struct Preferences {
    pub bot: bool,
    pub discoverable: bool,
    /// The default visibility of the user's posts, as stored before cluster version 4.
    pub privacy: String,
    pub sensitive: bool,
    pub language: Option<String>,
    /// Who may quote a new post that names no policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub quote_policy: Option<QuotePolicy>,
    /// What that default was before its first change. It still applies to the posts that are stored without a policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_quote_policy: Option<QuotePolicy>,
    /// `Some(true)` if the posts of apps that name no format are Markdown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub markdown: Option<bool>,
    /// `Some(true)` if a new post that names no such choice is for members only, unless it is a reply or a direct message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub members_only: Option<bool>,
    /// `Some(false)` if the account has no RSS feed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub feed: Option<bool>,
    /// The name-value fields shown on the profile.
    pub fields: Vec<(String, String)>,
}

/// What a new post takes from its author's preferences, beside a language that it lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
pub struct Defaults {
    /// Whether the app has left open if the post is sensitive.
    #[n(0)]
    pub sensitive: bool,
    /// Set if it has left open whether a post that is no reply is for members only. Since cluster version 18.
    #[n(1)]
    pub audience: Option<bool>,
}

impl Default for Preferences {
    fn default() -> Self {
        Self {
            bot: false,
            discoverable: true,
            privacy: "public".to_owned(),
            sensitive: false,
            language: None,
            quote_policy: None,
            first_quote_policy: None,
            markdown: None,
            members_only: None,
            feed: None,
            fields: Vec::new(),
        }
    }
}

impl Preferences {
    /// Parses the preferences of a profile, and adds the fields in its extras.
    pub fn of(profile: &Profile) -> Self {
        let mut read = Self::parse(&profile.preferences);
        let more = profile.extras.iter().flat_map(|extras| &extras.fields);
        read.fields.extend(more.map(|(name, value)| (convert::plain(name), convert::plain(value))));
        read
    }

    /// Leaves the first fields, as many as fit into the record of the preferences. Returns the others, which belong in the
    /// extras.
    pub fn split_off_fields(fields: &mut Vec<(String, String)>) -> Vec<(String, String)> {
        /// Four labels and values of 100 characters, as JSON.
        const CHARS_MAX: usize = 4 * 208 + 1;
        let fits = |count: &usize| serde_json::json!(fields[..*count]).to_string().chars().count() <= CHARS_MAX;
        let kept = (0..=fields.len().min(4)).rfind(fits).unwrap_or(0);
        fields.split_off(kept)
    }

    /// Parses the text of the record. An invalid one has the defaults.
    pub fn parse(text: &str) -> Self {
        let mut read: Self = serde_json::from_str(text).unwrap_or_default();
        // JSON escapes hide control characters from the cluster's validation, and terminal apps would execute them.
        for text in read.fields.iter_mut().flat_map(|(name, value)| [name, value]) {
            *text = convert::plain(text);
        }
        read
    }

    /// The preferences with the members of a JSON object replaced. A null keeps the current value.
    pub(crate) fn patched(&self, patch: &str) -> serde_json::Result<Self> {
        let mut merged = serde_json::to_value(self)?;
        let patch: serde_json::Map<_, _> = serde_json::from_str(patch)?;
        for (name, value) in patch.into_iter().filter(|(_, value)| !value.is_null()) {
            merged[name] = value;
        }

        let mut after: Self = serde_json::from_value(merged)?;
        if after.stored_quote_policy() != self.stored_quote_policy() {
            after.first_quote_policy = Some(self.stored_quote_policy());
        }
        Ok(after)
    }

    /// Who may quote the posts that are stored without a policy. No change of the default alters it.
    pub fn stored_quote_policy(&self) -> QuotePolicy {
        self.first_quote_policy.or(self.quote_policy).unwrap_or_default()
    }

    /// The policy that a new post stores. Most need none, and so keep the shortest format.
    pub fn quote_policy_of_new(&self, requested: Option<QuotePolicy>) -> Option<QuotePolicy> {
        let policy = requested.or(self.quote_policy).unwrap_or_default();
        let is_implied = policy == QuotePolicy::Public && self.stored_quote_policy() == QuotePolicy::Public;
        (!is_implied).then_some(policy)
    }

    /// The visibility in [`Self::privacy`]. An unknown one must not widen an audience.
    pub fn visibility(&self) -> Visibility {
        self.privacy.parse().unwrap_or(Visibility::Private)
    }

    /// Completes a new post.
    pub fn apply(&self, defaults: Defaults, post: &mut NewPost) {
        let usual = self.presentation();
        let mut options = post.presentation.take().unwrap_or_default();
        options.sensitive |= defaults.sensitive && usual.sensitive;
        options.language = options.language.take().or(usual.language);
        post.presentation = (*options != Presentation::default()).then_some(options);
        post.is_markdown = post.is_markdown.or(self.markdown).filter(|is_markdown| *is_markdown);
        if defaults.audience.is_some() && self.members_only == Some(true) && post.visibility != Some(Visibility::Direct)
        {
            post.members_only = Some(true);
        }
    }

    /// The default presentation of the user's posts, apart from their visibility.
    pub fn presentation(&self) -> Presentation {
        let language = self.language.as_ref().and_then(|language| language.parse().ok());
        Presentation { sensitive: self.sensitive, language, ..Presentation::default() }
    }
}

//! Calls for administration. Only operators and processes of the cluster may use them.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::capability;
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::site::category;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Event;

impl Client {
    /// Performs writes together with their entries in the audit log, and waits for every reachable host. Returns whether
    /// they changed anything.
    pub async fn moderate(&self, events: Vec<Event>, ops: Vec<Operation>) -> Result<bool, ClientError> {
        match self.perform_as(self.new_request_id(), Action::Moderate(events, ops), Some(AckLevel::All)).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() => Ok(false),
            result => result.map(|_| true),
        }
    }

    /// Puts emoji into a category, or with an empty one into none. `by` is an admin.
    #[doc(hidden)]
    pub async fn sort_emoji(&self, names: &[Hashtag], typed: &str, by: Option<UserId>) -> Result<(), ClientError> {
        self.require(capability::EMOJI_CATEGORIES).await?;
        let value = category(typed).map_err(ClientError::Invalid)?.map_or(Value::Off, Value::Text);
        let known = self.site_pictures().await?.emoji;
        if let Some(name) = names.iter().find(|name| !known.contains_key(name.as_str())) {
            return Err(ClientError::Invalid(format!("there is no emoji :{name}:")));
        }

        let set =
            |name: &Hashtag| Operation::set(Collection::EmojiCategory, RecordKey::Tag(name.clone()), value.clone());
        let listed = Vec::from_iter(names.iter().map(Hashtag::as_str)).join(", ");
        self.moderate(vec![Event { by, ..Event::new("sort_emoji").detail(listed) }], Vec::new()).await?;
        self.write_in_batches(names.iter().map(set).collect()).await
    }
}

//! Routes each task to its feature.

use std::sync::Arc;

use super::auto_delete;
use super::push::{Message, Pusher};
use super::slot::Slot;
use super::{animations, id_collisions, poll_end, preview, publish, severance};
use crate::error::ApiError;
use crate::federation::incoming::account_updates;
use crate::federation::incoming::third_party;
use crate::hosting::alerts::delivery;
use crate::oauth::{mail, notice_mail};
use crate::outbound::OutboundError;
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_client::ClientError;
use gaggle_client::v2::Action;
use gaggle_engine::jobs::Task;

/// Makes one attempt. A task that can never succeed returns `Ok` too.
pub(super) async fn perform(
    gateway: &Arc<Gateway>,
    pusher: &Pusher,
    task: &Task,
    slot: &mut Slot,
) -> Result<(), Retry> {
    match task {
        Task::BlockDomain(user, domain, _) => Ok(super::domain_block::run(&gateway.client(), *user, domain).await?),
        Task::Bulk(id) => Ok(gateway.client().run_bulk(*id).await?),
        Task::EndFollows(user, at) => {
            while gateway.client().perform(Action::EndFollows(*user, *at)).await?.has_more {}
            Ok(())
        }
        Task::AutoDelete(user, cause, from) => auto_delete::run(&gateway.client(), *user, *cause, *from).await,
        Task::DeleteAccount(user) => Ok(gateway.client().as_account(*user).finish_deletion().await.map(drop)?),
        Task::EndPoll(post, user, end, _) => {
            Ok(poll_end::run(&gateway.client(), post, *user, *end, task.request_id()).await?)
        }
        Task::Preview(post, link, _) => Ok(preview::run(gateway, post, link, task.request_id()).await?),
        Task::FindLoops(post, _) => Ok(Box::pin(animations::run(gateway, post, task.request_id())).await?),
        Task::Publish(owner, key) => Ok(publish::run(&gateway.client(), *owner, *key).await?),
        Task::Mail(base, message) => mail::send(gateway, task, base, message).await,
        Task::Letter(user, cause, letter) => notice_mail::run(gateway, task.key(), *user, *cause, letter).await,
        Task::AnnounceSeverance(block) => Ok(severance::announce(&gateway.client(), block).await?),
        Task::SuspendTwin(user) => Ok(id_collisions::suspend(&gateway.client(), *user, task.request_id()).await?),
        Task::Push(owner, key, at) => {
            pusher.run(gateway, Message { owner: *owner, key: *key, at: *at, topic: None }, slot).await
        }
        Task::PushStaff(owner, key, at, topic) => {
            pusher.run(gateway, Message { owner: *owner, key: *key, at: *at, topic: Some(topic) }, slot).await
        }
        Task::Refetch(post, updated, deadline) => {
            Box::pin(third_party::refetch(gateway, post, *updated, *deadline)).await
        }
        Task::RefetchAccount(user, _) => Box::pin(account_updates::refetch(gateway, *user)).await,
        Task::Alert(key, at, channel) => delivery::run(gateway, *key, *at, *channel).await,
    }
}

impl From<ClientError> for Retry {
    fn from(error: ClientError) -> Self {
        Self::of(error)
    }
}

impl From<OutboundError> for Retry {
    fn from(error: OutboundError) -> Self {
        Self::of(error)
    }
}

impl From<ApiError> for Retry {
    fn from(error: ApiError) -> Self {
        Self::of(error.message())
    }
}

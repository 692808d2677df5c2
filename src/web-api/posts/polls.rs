//! Polls: reading them, voting, and the parameters that create and edit them.

use axum::extract::Path;
use serde::Deserialize;

use crate::common::commands::{perform, post_ref, read_scope, returned_post};
use crate::common::posts::find;
use gaggle_client::v2::{Action, Poll, PostView};
use gaggle_web::entities::account::named;
use gaggle_web::entities::{dates, poll};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::backfill;
use gaggle_web::params::{Number, Params};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// Clients recognise this error by Mastodon's wording.
const ALREADY_VOTED: &str = "You have already voted on this poll";

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/polls/{id}", Scope("read:statuses"), read).post(
        "/api/v1/polls/{id}/votes",
        Scope("write:statuses"),
        vote,
    )
}

/// The `poll` parameter of a new or edited status.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct PollParams {
    poll: Fields,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Fields {
    options: Vec<String>,
    expires_in: Number,
    multiple: Option<bool>,
    hide_totals: Option<bool>,
}

impl PollParams {
    /// The poll of a new post. Only options make a poll: some apps send its other fields with every post.
    pub(crate) fn for_new(&self) -> ApiResult<Option<Box<Poll>>> {
        let Some(poll) = self.requested() else { return Ok(None) };
        let seconds = self.seconds().ok_or_else(missing_duration)?;
        Ok(Some(Box::new(Poll { seconds, ..poll })))
    }

    /// What an edit does to the poll of a post; `None` keeps it. As in Mastodon, an edit without options removes it, and
    /// `expires_in` counts from the edit.
    pub(crate) fn for_edit(&self, post: &PostView) -> ApiResult<Option<Box<Poll>>> {
        let before = post.details.poll.as_deref();
        let now = dates::now();
        let Some(mut poll) = self.requested() else { return Ok(before.map(|_| Box::default())) };
        if before.is_some_and(|view| view.has_ended(now) && view.poll.fingerprint() == poll.fingerprint()) {
            return Ok(None);
        }
        let elapsed = now.0.saturating_sub(post.created_at().0).div_ceil(1_000_000);
        let restarted =
            self.seconds().map(|seconds| seconds.saturating_add(u32::try_from(elapsed).unwrap_or(u32::MAX)));
        poll.seconds = restarted.or(before.map(|view| view.poll.seconds)).ok_or_else(missing_duration)?;
        // Apps cannot read this flag, so an edit that omits it must not reveal the counts.
        poll.hide_totals = self.poll.hide_totals.unwrap_or(before.is_some_and(|view| view.poll.hide_totals));
        Ok(Some(Box::new(poll)))
    }

    fn requested(&self) -> Option<Poll> {
        let Fields { options, multiple, hide_totals, .. } = &self.poll;
        let multiple = multiple.unwrap_or(false);
        let hide_totals = hide_totals.unwrap_or(false);
        Some(Poll { multiple, hide_totals, ..Poll::new(options, 0) }).filter(|poll| !poll.options.is_empty())
    }

    fn seconds(&self) -> Option<u32> {
        self.poll.expires_in.0.filter(|seconds| *seconds > 0).map(|seconds| u32::try_from(seconds).unwrap_or(u32::MAX))
    }
}

fn missing_duration() -> ApiError {
    ApiError::invalid("A poll needs poll[expires_in], a positive number of seconds")
}

async fn poll_response(caller: &Caller, post: &PostView) -> ApiResult {
    let accounts = caller.accounts([post.author.clone()].into()).await?;
    let poll = named(&accounts, &post.author).and_then(|author| poll::of_post(post, &author.site, &caller.base));
    json(&poll.ok_or_else(ApiError::not_found)?)
}

async fn read(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let mut post = find(&caller.client, &id).await?;
    if backfill::post(&caller, &post).await {
        post = find(&caller.client, &id).await?;
    }
    poll_response(&caller, &post).await
}

#[derive(Deserialize)]
struct VoteParams {
    #[serde(default)]
    choices: Vec<String>,
}

async fn vote(User(caller): User, Path(id): Path<String>, Params(params): Params<VoteParams>) -> ApiResult {
    let choices: Result<Vec<u32>, _> = params.choices.iter().map(|choice| choice.parse()).collect();
    let choices = choices.map_err(|_| ApiError::invalid("Each of choices must be the index of an option"))?;
    let outcome = perform(&caller, Action::Vote(post_ref(&id)?, read_scope(&caller), choices)).await?;
    if outcome.unchanged.is_some() {
        return Err(ApiError::invalid(ALREADY_VOTED));
    }
    poll_response(&caller, &returned_post(&caller, outcome).await?).await
}

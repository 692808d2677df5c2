//! Read markers: how far a user has read the home timeline and the notifications.

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::common::inbox::{self, Window, stored_timestamp};
use gaggle_base::time::Hlc;
use gaggle_client::v2::Client;
use gaggle_client::v2::{Action, Collection, RecordKey, reads};
use gaggle_web::entities::dates::wall_time;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::app_request::Batch;
use gaggle_web::server::caller::{Caller, User};

/// Each marker's name, and the setting that stores it.
const MARKERS: [(&str, Collection); 2] =
    [("home", Collection::HomeRead), ("notifications", Collection::NotificationsRead)];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/markers", Scope("read:statuses"), read).post(
        "/api/v1/markers",
        Scope("write:statuses"),
        save,
    )
}

#[derive(Deserialize)]
struct ReadParams {
    #[serde(default)]
    timeline: Vec<String>,
}

async fn read(User(caller): User, Params(params): Params<ReadParams>) -> ApiResult {
    let mut found = Map::new();
    for (name, collection) in MARKERS {
        if params.timeline.iter().any(|wanted| wanted == name) {
            let read = stored_timestamp(&caller.client, collection).await?;
            if read > Hlc::ZERO {
                found.insert(name.to_owned(), marker(&caller.client, read).await);
            }
        }
    }
    json(&found)
}

async fn marker(client: &Client, read: Hlc) -> Value {
    let date = client.recent_date(read).await;
    json!({"last_read_id": ids::of_timestamp(read), "version": 1, "updated_at": wall_time(date)})
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SaveParams {
    home: Position,
    notifications: Position,
}

#[derive(Default, Deserialize)]
struct Position {
    last_read_id: Option<String>,
}

/// The positions in the home timeline and in the notifications.
type Positions = (Option<Hlc>, Option<Hlc>);

fn positions(params: SaveParams) -> ApiResult<Positions> {
    let invalid = || ApiError::unprocessable("last_read_id is not a valid id");
    let parse =
        |position: Position| position.last_read_id.map(|id| ids::timestamp(&id).ok_or_else(invalid)).transpose();
    Ok((parse(params.home)?, parse(params.notifications)?))
}

/// The one action that has the effect of saving these positions in order.
async fn merge(caller: &Caller, all: Vec<Positions>) -> ApiResult<Action> {
    let home = all.iter().rev().find_map(|(home, _)| *home);
    let mut notifications = None::<Hlc>;
    for read in all.into_iter().filter_map(|(_, notifications)| notifications) {
        if notifications.is_none() {
            // An app that has the id from a stream has stored no checkpoint.
            Window::open(&caller.client).await?;
        }
        // Some apps count unread notifications up to the one with exactly this id.
        let read = inbox::find(caller, read).await?.map_or(read, |one| one.timestamp.hlc);
        // As in the planner, this marker moves back only from the future.
        notifications = notifications.filter(|earlier| earlier.wall() <= caller.client.cluster_time()).max(Some(read));
    }
    Ok(Action::MarkRead { home, notifications })
}

/// Apps save markers while their user scrolls, which can be more often than a disk commits.
async fn save(User(caller): User, mut batch: Batch, Params(params): Params<SaveParams>) -> ApiResult {
    let own @ (home, mut notifications) = positions(params)?;
    let mut outcome = None;
    if !batch.is_saved() {
        let action = merge(&caller, [vec![own], batch.take_successors(positions)].concat()).await?;
        outcome = Some(caller.client.perform(action).await?);
        batch.on_saved();
    }
    if let Some(read) = &mut notifications {
        let marker = reads::records::value(Collection::NotificationsRead, RecordKey::Own);
        let stored = match outcome {
            Some(outcome) => caller.client.read_after(outcome, marker).await?,
            None => caller.client.read(marker).await?,
        };
        *read = stored.into_text().and_then(|id| ids::timestamp(id.as_str())).unwrap_or(*read);
    }
    let mut saved = Map::new();
    for ((name, _), read) in MARKERS.into_iter().zip([home, notifications]) {
        if let Some(read) = read {
            saved.insert(name.to_owned(), marker(&caller.client, read).await);
        }
    }
    json(&saved)
}

//! Read markers: how far a user has read the home timeline and the notifications.

use axum::routing::get;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::client::v2::Collection;
use crate::time::Hlc;
use crate::web::api::common::inbox::{self, stored_timestamp};
use crate::web::api::common::writes::set_text;
use crate::web::entities::dates::time;
use crate::web::error::{ApiError, ApiResult};
use crate::web::ids;
use crate::web::params::Params;
use crate::web::response::json;
use crate::web::server::caller::User;
use crate::web::server::state::Routes;

/// Each marker's name, and the setting that stores it.
const MARKERS: [(&str, Collection); 2] =
    [("home", Collection::HomeRead), ("notifications", Collection::NotificationsRead)];

pub(super) fn routes() -> Routes {
    Routes::new().route("/api/v1/markers", get(read).post(save))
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
            found.extend((read > Hlc::ZERO).then(|| (name.to_owned(), marker(read))));
        }
    }
    json(&found)
}

fn marker(read: Hlc) -> Value {
    json!({"last_read_id": ids::of_timestamp(read), "version": 1, "updated_at": time(read)})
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

async fn save(User(caller): User, Params(params): Params<SaveParams>) -> ApiResult {
    let mut found = Map::new();
    for ((name, collection), position) in MARKERS.into_iter().zip([params.home, params.notifications]) {
        if let Some(id) = &position.last_read_id {
            let mut read =
                ids::timestamp(id).ok_or_else(|| ApiError::unprocessable("last_read_id is not a valid id"))?;
            let before = stored_timestamp(&caller.client, collection).await?;
            // Some apps count unread notifications up to the one with exactly this id.
            if collection == Collection::NotificationsRead && read != before {
                read = inbox::find(&caller, read).await?.map_or(read, |one| one.timestamp.hlc);
            }
            // A device that was offline must not move the marker back. A marker in the future was a mistake, and may move.
            let is_kept = collection == Collection::NotificationsRead && before.wall() <= caller.client.time();
            let read = if is_kept { read.max(before) } else { read };
            // Every change is stored in the log, and apps send the same position repeatedly.
            if read != before {
                set_text(&caller.client, collection, &ids::of_timestamp(read)).await?;
            }
            found.insert(name.to_owned(), marker(read));
        }
    }
    json(&found)
}

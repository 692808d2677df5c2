//! The site's icon at its fixed URLs: the one that operators have set, or else the built-in one.

use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderMap, Uri};
use axum::response::{IntoResponse, Redirect, Response};

use crate::entities::attachment::original_url;
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};
use crate::ui::assets;
use gaggle_client::v2::operator_id;

pub(super) fn routes() -> Routes {
    Routes::new().route("/favicon.ico", get(icon)).route("/icon.png", get(icon)).route("/icon.svg", get(icon))
}

async fn icon(State(gateway): State<Arc<Gateway>>, uri: Uri, headers: HeaderMap) -> Response {
    let path = gateway.site().await.icon.as_ref().and_then(|icon| original_url(icon, operator_id(), ""));
    match path {
        Some(path) => Redirect::temporary(&path).into_response(),
        None => assets::named(uri, headers).await,
    }
}

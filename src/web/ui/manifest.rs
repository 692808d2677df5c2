//! The web app manifest, with the site's name, description and icon.

use std::sync::Arc;

use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use serde_json::Value;

use crate::error::{ApiError, ApiResult};
use crate::server::routing::get;
use crate::server::state::{Gateway, Routes};

/// The manifest of a site without settings.
const DEFAULT: &str = include_str!("../static/manifest.webmanifest");

pub(super) fn routes() -> Routes {
    Routes::new().route("/manifest.webmanifest", get(manifest))
}

async fn manifest(State(gateway): State<Arc<Gateway>>) -> ApiResult {
    let info = gateway.info().await;
    let pictures = gateway.site().await;
    let mut manifest: Value = serde_json::from_str(DEFAULT).map_err(ApiError::internal)?;
    for (key, text) in [("name", info.name()), ("short_name", info.name()), ("description", info.get("description"))] {
        if let Some(text) = text {
            manifest[key] = text.into();
        }
    }
    // An uploaded icon is a PNG at both URLs.
    if let (Some(icons), Some(_)) = (manifest["icons"].as_array_mut(), &pictures.icon) {
        icons.retain(|icon| icon["type"] == "image/png");
    }
    let headers = [(header::CONTENT_TYPE, "application/manifest+json"), (header::CACHE_CONTROL, "no-cache")];
    Ok((headers, manifest.to_string()).into_response())
}

//! The fault buttons of `gaggle up --demo`. A gateway only passes requests on to that command, which owns the processes.

use std::io;
use std::time::Duration;

use axum::body::Bytes;
use axum::http::HeaderMap;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use gaggle_node::demo::DemoFolder;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::browser::is_cross_origin;
use gaggle_web::server::caller::User;
use gaggle_web::server::state::Gateway;

/// The limits of the command's response.
const TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_BYTES_MAX: u64 = 64 << 10;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().post("/api/gaggle/demo", Scope("write"), act)
}

/// The demo's faults and measurements; `None` in any other cluster.
pub(crate) async fn state(gateway: &Gateway) -> Option<Value> {
    exchange(gateway.demo.as_ref()?, b"null").await.ok()
}

/// Injects or ends a fault. Another website may not, even with a token.
async fn act(User(caller): User, headers: HeaderMap, request: Bytes) -> ApiResult {
    let demo = caller.gateway.demo.as_ref().ok_or_else(ApiError::not_found)?;
    if is_cross_origin(&headers, &caller.base) {
        return Err(ApiError::cross_origin(&caller.base));
    }
    let response = exchange(demo, &request).await.map_err(ApiError::internal)?;
    response["error"].as_str().map_or_else(|| json(&response), |error| Err(ApiError::unprocessable(error)))
}

async fn exchange(demo: &DemoFolder, request: &[u8]) -> io::Result<Value> {
    let call = async {
        let mut stream = UnixStream::connect(demo.socket()).await?;
        let mut response = Vec::new();
        stream.write_all(request).await?;
        stream.shutdown().await?;
        stream.take(RESPONSE_BYTES_MAX).read_to_end(&mut response).await?;
        serde_json::from_slice(&response).map_err(io::Error::from)
    };
    tokio::time::timeout(TIMEOUT, call).await?
}

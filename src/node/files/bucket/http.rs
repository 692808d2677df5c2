//! The HTTP client under `object_store`. It uses no proxy and follows no redirect, so it reaches only the endpoint.

use std::io;
use std::time::Duration;

use async_trait::async_trait;
use axum::body::Body;
use http_body_util::BodyExt;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use url::Url;

use crate::files::http_client::{self, HttpClientBuilder};

const CONNECT_WAIT: Duration = Duration::from_secs(3);

/// A pool of connections. They run on the runtime that opens them.
#[derive(Debug, Clone)]
pub(super) struct Connector(http_client::HttpClient);

impl Connector {
    /// Loads the machine's root certificates if the endpoint needs them.
    pub(super) fn new(endpoint: &Url) -> io::Result<Self> {
        HttpClientBuilder::for_urls(&[endpoint], CONNECT_WAIT)?.build().map(Self)
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // The kind decides whether the request is retried.
        let response = self.0.request(request.map(Body::new)).await.map_err(|error| {
            HttpError::new(if error.is_connect() { HttpErrorKind::Connect } else { HttpErrorKind::Request }, error)
        })?;
        let interrupted = |error| HttpError::new(HttpErrorKind::Interrupted, error);
        Ok(response.map(|body| HttpResponseBody::new(body.map_err(interrupted))))
    }
}

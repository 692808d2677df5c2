//! The requests to a LibreTranslate server. Each failure counts towards its alarm.

use std::sync::Arc;
use std::time::Duration;

use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout};

use crate::error::{ApiError, ApiResult};
use crate::hosting::services::{Service, ServiceError, Watched};
use crate::outbound::Outbound;
use crate::server::caches::translation_cache::{Languages, Translated};
use crate::server::caller::Caller;
use crate::server::state::Gateway;
use gaggle_base::topology::Translation;

/// How long a translation may take, and how long it may wait for its turn. Apps give up after about half a minute.
const TIME_MAX: Duration = Duration::from_secs(20);
const WAIT_MAX: Duration = Duration::from_secs(5);
/// How long the list of languages may take, and how long it is kept: after a success, and after a failure.
const LANGUAGES_TIME_MAX: Duration = Duration::from_secs(5);
const LANGUAGES_TTL: Duration = Duration::from_mins(10);
const FAILURE_TTL: Duration = Duration::from_secs(2);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

pub(super) struct Server<'a> {
    gateway: &'a Gateway,
    pub(super) config: &'a Translation,
}

#[derive(Deserialize)]
struct Language {
    code: String,
    targets: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    translated_text: Vec<String>,
    /// An object, or one for each text.
    #[serde(default)]
    detected_language: Value,
}

/// It has no `Retry-After`, which would make clients repeat the request for as long as the server fails.
fn unavailable() -> ApiError {
    ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "The translation service is not available. Try again later")
}

impl<'a> Server<'a> {
    pub(super) fn of(gateway: &'a Gateway) -> Option<Self> {
        Some(Self { gateway, config: gateway.settings.translation.as_ref()? })
    }

    /// The server's languages. While it fails, they are the last known ones.
    pub(super) async fn languages(&self) -> ApiResult<Arc<Languages>> {
        let mut cached = self.gateway.translations.languages.lock().await;
        if cached.as_ref().is_none_or(|(until, _)| *until <= Instant::now()) {
            *cached = Some(match self.call::<Vec<Language>>("languages", None).await {
                Ok(all) => {
                    let all = all.into_iter().map(|language| (language.code, language.targets));
                    (Instant::now() + LANGUAGES_TTL, Arc::new(all.collect()))
                }
                Err(error) => {
                    self.report(Err(&error));
                    (Instant::now() + FAILURE_TTL, cached.take().map(|(_, known)| known).unwrap_or_default())
                }
            });
        }
        cached.as_ref().map(|(_, known)| Arc::clone(known)).filter(|known| !known.is_empty()).ok_or_else(unavailable)
    }

    /// Translates pieces of HTML. Readers who ask for the same at once cause one request.
    pub(super) async fn translate(
        &self,
        caller: &Caller,
        texts: Vec<String>,
        source: &str,
        target: &str,
    ) -> ApiResult<Arc<Translated>> {
        if texts.is_empty() {
            return Ok(Arc::new(Translated { texts, detected: None }));
        }
        let mut request = json!({"q": texts, "source": source, "target": target, "format": "html"});
        let key = blake3::hash(request.to_string().as_bytes());
        if let Some(api_key) = &self.config.api_key {
            request["api_key"] = api_key.as_str().into();
        }

        let cache = &self.gateway.translations;
        let ask = async {
            caller.gateway.rate_limits.translation(caller.principal)?;
            let _turn = timeout(WAIT_MAX, cache.requests.acquire()).await.map_err(|_| unavailable())?;
            let translated =
                self.call("translate", Some(request)).await.and_then(|response| read(response, texts.len()));
            self.report(translated.as_ref().map(drop));
            translated.map(Arc::new).map_err(|_| unavailable())
        };
        cache.texts().get_or_insert_async(&key, ask).await
    }

    fn report(&self, outcome: Result<(), &ServiceError>) {
        if let Err(error) = outcome {
            tracing::info!(%error, "the translation service has failed");
        }
        Watched::new(self.gateway, Service::Translation).report(outcome);
    }

    async fn call<T: DeserializeOwned>(&self, path: &str, body: Option<Value>) -> Result<T, ServiceError> {
        let url = self.config.url.join(path).map_err(ServiceError::refusal)?;
        let (method, time_max) =
            if body.is_some() { (Method::POST, TIME_MAX) } else { (Method::GET, LANGUAGES_TIME_MAX) };
        let headers = HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static("application/json"))]);
        let content = (headers, body.map(|body| body.to_string().into_bytes()).unwrap_or_default());
        let response =
            Outbound::for_configured_server(None, time_max).request(method, url, content, RESPONSE_BYTES_MAX).await;

        // The server's own words could quote a post or the key, so no error has them.
        let response = ServiceError::check(response, RESPONSE_BYTES_MAX)?;
        match response.status.as_u16() {
            200 => serde_json::from_slice(&response.body)
                .map_err(|_| ServiceError::refusal(format!("its response to /{path} is not that of LibreTranslate"))),
            403 => Err(ServiceError::refusal("it rejects translation.api_key")),
            400 => Err(ServiceError::outage("it rejects the request: it may need a key, or limit the length of texts")),
            _ => Err(ServiceError::refusal(format!("it responds to /{path} with {}", response.status))),
        }
    }
}

fn read(
    Response { translated_text: texts, detected_language }: Response,
    count: usize,
) -> Result<Translated, ServiceError> {
    if texts.len() != count {
        return Err(ServiceError::refusal(format!("it returns {} texts for {count}", texts.len())));
    }
    let first = detected_language.get(0).unwrap_or(&detected_language);
    Ok(Translated { texts, detected: first["language"].as_str().map(str::to_owned) })
}

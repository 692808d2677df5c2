//! Does what only a gateway can: it stores files, and fetches from other servers. The command logs in at one over HTTP,
//! with a single-use code, and logs out when it is done.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::request::Builder;
use axum::http::{Method, Request, StatusCode, header};
use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use serde_json::{Value as Json, json};
use tokio_util::io::ReaderStream;

use super::Session;
use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use gaggle_base::error::ErrorCode;
use gaggle_base::error::Reason;
use gaggle_base::id::UserId;
use gaggle_client::v2::{Attachment, MediaId, Operation};
use gaggle_client::{AckLevel, random_bytes, read_code, token_key};
use gaggle_node::files::http_client::{HttpClient, HttpClientBuilder};
use gaggle_protocol::wire::previous;

/// How long the login code is valid.
const CODE_LIFETIME: Duration = Duration::from_secs(120);
const CONNECT_WAIT: Duration = Duration::from_secs(5);
/// How long a login may take, and an upload with its processing.
const LOGIN_WAIT: Duration = Duration::from_secs(30);
const UPLOAD_WAIT: Duration = Duration::from_secs(3_600);
/// How often each gateway is tried, and the pause between two rounds.
const ROUNDS: usize = 3;
const ROUND_PAUSE: Duration = Duration::from_secs(1);
/// How often something that a gateway has stored is looked up at the session's host, which may get it later.
pub(super) const LOOKUPS: usize = 50;
pub(super) const LOOKUP_PAUSE: Duration = Duration::from_millis(100);
/// How long a gateway may take to fetch from another server, and to say whether the site federates.
const FETCH_WAIT: Duration = Duration::from_secs(20);
const PROBE_WAIT: Duration = Duration::from_secs(12);
/// A response may hold a long remote post.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// The body of a request.
enum Content<'a> {
    Empty,
    Json(Json),
    /// A multipart form with one file under this name.
    File(&'a str, &'a Path),
}

/// A login at the cluster's gateways. It must be [closed](Self::close).
pub(crate) struct Uploader<'a> {
    session: &'a Session,
    http: HttpClient,
    token: String,
}

impl<'a> Uploader<'a> {
    /// Logs in as the session's user, after checking that these files can be read.
    pub(crate) async fn open(session: &'a Session, files: &[PathBuf]) -> Result<Self, Failure> {
        for path in files {
            open_file(path).await?;
        }
        if session.gateways().is_empty() {
            let failure = Failure::usage("files are uploaded through a gateway, and no address of one is known");
            return Err(
                failure.hint("log in with a topology file that sets `url` under [web], or `http` for a process")
            );
        }
        let http = HttpClientBuilder::for_urls(session.gateways(), CONNECT_WAIT).and_then(HttpClientBuilder::build);
        let uploader = Self { session, http: http.map_err(failed)?, token: format!("p.{}", secret()?) };
        let username = session.who_am_i().await?.name;
        let code = read_code(&secret()?)?;
        let offer = Operation::offer_code(code.as_str(), session.client().time_in(CODE_LIFETIME));
        session.write_anew(offer.map_err(failed)?, Some(AckLevel::All)).await?;
        let login = Content::Json(json!({"username": username, "code": code, "token": uploader.token}));
        match uploader.request(Method::POST, "/login", &login).await {
            Ok(_) => Ok(uploader),
            Err(failure) => uploader.close(Err(failure)).await,
        }
    }

    /// Uploads a file for a post.
    pub(crate) async fn attachment(&self, path: &Path) -> Result<Attachment, Failure> {
        let upload = self.request(Method::POST, "/api/v1/media", &Content::File("file", path)).await?;
        let id: MediaId = upload["id"].as_str().unwrap_or_default().parse().map_err(failed)?;
        for _ in 0..LOOKUPS {
            if let Some(attachment) = self.session.client().upload(id).await? {
                return Ok(attachment);
            }
            tokio::time::sleep(LOOKUP_PAUSE).await;
        }
        Err(Failure::failed("the upload has not reached the host that serves this command").hint("run it again"))
    }

    /// Sets the `avatar` or the `header`, or removes it if the path is empty.
    pub(crate) async fn profile_picture(&self, name: &str, path: &Path) -> Result<(), Failure> {
        match path.as_os_str().is_empty() {
            true => self.request(Method::DELETE, &format!("/api/v1/profile/{name}"), &Content::Empty).await,
            false => {
                self.request(Method::PATCH, "/api/v1/accounts/update_credentials", &Content::File(name, path)).await
            }
        }
        .map(drop)
    }

    /// Makes the site fetch a handle or a URL. Returns the results of the search, or why it has failed.
    pub(super) async fn resolve(&self, text: &str) -> Result<Json, Failure> {
        let query: String = form_urlencoded::byte_serialize(text.as_bytes()).collect();
        let mut last = String::new();
        for base in self.session.gateways() {
            let request = Request::get(format!("{base}/api/v2/search?resolve=true&limit=1&q={query}"));
            let request = request.header(header::AUTHORIZATION, format!("Bearer {}", self.token));
            match get(&self.http, request, FETCH_WAIT).await {
                Ok((StatusCode::OK, found)) => return Ok(found),
                Ok((status, body)) => last = body["error"].as_str().unwrap_or(status.as_str()).to_owned(),
                Err(failure) => last = format!("{base}: {}", failure.message),
            }
        }
        Err(failed(last))
    }

    /// Revokes the token, and passes the result of the work on.
    pub(crate) async fn close<T>(self, result: Result<T, Failure>) -> Result<T, Failure> {
        // Waiting for every host also lets this session see what the gateway wrote. The token was never stored, so it
        // is harmless if this fails.
        let revoke = Operation::revoke_device(UserId::of(&token_key(&self.token)));
        let _ = self.session.write_anew(revoke, Some(AckLevel::All)).await;
        result
    }

    /// Sends a request to one gateway after another, until one accepts or rejects it.
    async fn request(&self, method: Method, path: &str, content: &Content<'_>) -> Result<Json, Failure> {
        let wait = if matches!(content, Content::File(..)) { UPLOAD_WAIT } else { LOGIN_WAIT };
        let mut last = String::new();
        for _ in 0..ROUNDS {
            for base in self.session.gateways() {
                let request =
                    Request::builder().method(&method).uri(format!("{base}{path}")).header(header::ORIGIN, base);
                let request = match path {
                    "/login" => request,
                    _ => request.header(header::AUTHORIZATION, format!("Bearer {}", self.token)),
                };
                let request = with_content(request, content).await?;
                let (status, body) = match send(&self.http, request, wait).await {
                    Ok(response) => response,
                    Err(failure) => {
                        last = format!("{base}: {}", failure.message);
                        continue;
                    }
                };
                let message = body["error_description"].as_str().or(body["error"].as_str());
                let message = escape(message.unwrap_or(status.as_str())).to_string();
                match status.as_u16() {
                    200 => return Ok(body),
                    408 | 429 | 502..=504 => last = format!("{base}: {message}"),
                    code => {
                        let reason = body["reason"].as_str().and_then(Reason::named).or(previous::reason_in(&message));
                        return Err(Failure { reason, ..rejection(code, content, &message) });
                    }
                }
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
        Err(Failure::new(Kind::Unreachable, format!("no gateway is available ({last})")).hint("see `gaggle status`"))
    }
}

/// Whether the site federates, which it does if it has a server actor. `None` if no gateway says.
///
/// The gateway of a site that does is also asked for the domain of its handles, unless that is known.
pub(super) async fn federates(gateways: &[String], handle_domain: &OnceLock<String>) -> Option<bool> {
    let http = HttpClientBuilder::for_urls(gateways, CONNECT_WAIT).and_then(HttpClientBuilder::build).ok()?;
    for base in gateways {
        let response = get(&http, Request::get(format!("{base}/actor")), PROBE_WAIT).await;
        if let Ok((StatusCode::OK | StatusCode::NOT_FOUND, actor)) = response {
            let federates = actor["inbox"].is_string();
            if federates
                && handle_domain.get().is_none()
                && let Ok((_, site)) = get(&http, Request::get(format!("{base}/api/gaggle/site")), PROBE_WAIT).await
                && let Some(domain) = site["domain"].as_str()
            {
                handle_domain.get_or_init(|| domain.to_owned());
            }
            return Some(federates);
        }
    }
    None
}

async fn get(http: &HttpClient, request: Builder, wait: Duration) -> Result<(StatusCode, Json), Failure> {
    send(http, request.body(Body::empty()).map_err(failed)?, wait).await
}

async fn send(http: &HttpClient, request: Request<Body>, wait: Duration) -> Result<(StatusCode, Json), Failure> {
    let cause = |error: &dyn std::error::Error| failed(error.source().unwrap_or(error));
    let exchange = async {
        let (head, body) = http.request(request).await.map_err(|error| cause(&error))?.into_parts();
        let bytes = to_bytes(Body::new(body), RESPONSE_BYTES_MAX).await.map_err(|error| cause(&error))?;
        Ok((head.status, serde_json::from_slice(&bytes).unwrap_or_default()))
    };
    tokio::time::timeout(wait, exchange).await.map_err(|_| failed("timed out"))?
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::failed(error.to_string())
}

fn secret() -> Result<String, Failure> {
    Ok(HEXLOWER.encode(&random_bytes::<16>()?))
}

fn rejection(status: u16, content: &Content<'_>, message: &str) -> Failure {
    let kind = match status {
        413 | 422 => Kind::Refused(ErrorCode::BadRequest),
        507 => Kind::Refused(ErrorCode::DiskFull),
        _ => Kind::Failed,
    };
    match content {
        Content::File(_, path) => Failure::new(kind, format!("{}: {message}", path.display())),
        Content::Empty | Content::Json(_) => Failure::new(kind, message),
    }
}

/// Opens a regular file, and returns its size too.
async fn open_file(path: &Path) -> Result<(tokio::fs::File, u64), Failure> {
    let unreadable = |reason: String| Failure::usage(format!("cannot read {}: {reason}", path.display()));
    let metadata = tokio::fs::metadata(path).await.map_err(|error| unreadable(error.to_string()))?;
    if !metadata.is_file() {
        return Err(unreadable("it is not a regular file".to_owned()));
    }
    Ok((tokio::fs::File::open(path).await.map_err(|error| unreadable(error.to_string()))?, metadata.len()))
}

async fn with_content(request: Builder, content: &Content<'_>) -> Result<Request<Body>, Failure> {
    match content {
        Content::Empty => request.body(Body::empty()),
        Content::Json(json) => request.header(header::CONTENT_TYPE, "application/json").body(json.to_string().into()),
        Content::File(name, path) => {
            let (file, bytes) = open_file(path).await?;
            let boundary = secret()?;
            let head =
                format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"; filename=\"upload\"\r\n\r\n");
            let tail = format!("\r\n--{boundary}--\r\n");
            let length = bytes + (head.len() + tail.len()) as u64;
            let text = |text: String| stream::iter([Ok(Bytes::from(text))]);
            request
                .header(header::CONTENT_TYPE, format!("multipart/form-data; boundary={boundary}"))
                .header(header::CONTENT_LENGTH, length)
                .body(Body::from_stream(
                    text(head).chain(ReaderStream::with_capacity(file, 128 << 10)).chain(text(tail)),
                ))
        }
    }
    .map_err(failed)
}

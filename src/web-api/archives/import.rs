//! Receives a file as the body of a request, imports it, and streams the progress as lines of JSON.

use std::convert::Infallible;
use std::fs::File;
use std::path::Path;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Query, Request};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;

use gaggle_archive::{self as archive, Destination, ListKind, Options, Picture, Report, ResolveError, UploadError};
use gaggle_base::limits;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{Attachment, Collection, Operation, Value, Visibility};
use gaggle_federation::discovery::Handle;
use gaggle_media::Purpose;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::resolve;
use gaggle_web::federation::site::Site;
use gaggle_web::media::{form, uploads};
use gaggle_web::server::browser::locale_of_errors;
use gaggle_web::server::caller::{Caller, User};

/// The interval between two lines of the response.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Deserialize)]
struct ImportParams {
    #[serde(default)]
    name: String,
    list: Option<ListKind>,
    visibility: Option<Visibility>,
}

/// One line of the response.
#[derive(Clone, Default, Serialize)]
struct State {
    #[serde(flatten)]
    report: Report,
    /// Whether this is the last line.
    finished: bool,
    /// Why the import stopped early.
    error: Option<String>,
}

/// The import continues if the client disconnects. If the gateway dies, the client sends the file to another.
pub(super) async fn start(User(caller): User, request: Request) -> ApiResult {
    let invalid = |error: axum::extract::rejection::QueryRejection| ApiError::unprocessable(error.body_text());
    let Query(ImportParams { name, list, visibility }) = Query::try_from_uri(request.uri()).map_err(invalid)?;
    let bytes = declared_bytes(&request)?;
    let locale = locale_of_errors(request.headers());
    let slots = &caller.gateway.upload_slots;
    let caller = caller.clone().detached();
    let permit = slots.archive(caller.me()?.user)?;
    let reserved = slots.upload(caller.me()?.user, bytes)?;
    let scratch = caller.gateway.files.scratch(reserved.all_reserved())?;
    let file = receive(request.into_body(), scratch.path()).await?;
    let (sender, receiver) = watch::channel(State::default());
    caller.gateway.tasks.clone().spawn(async move {
        let options = Options { name, list, visibility, scratch: scratch.path().to_owned() };
        let destination = InGateway { caller, sender };
        let mut report = Report::default();
        let result = archive::import(&destination.caller.client, &destination, file, options, &mut report).await;
        destination.caller.me().into_iter().for_each(|me| destination.caller.gateway.forget(&me.name));
        drop((permit, scratch));
        let error = result.err().map(|error| locale.translate(&error.to_string()));
        destination.sender.send_replace(State { report, finished: true, error });
    });
    let lines = stream::unfold(Some(receiver), async |receiver| {
        let mut receiver = receiver?;
        let ended = tokio::time::timeout(PROGRESS_INTERVAL, receiver.wait_for(|state| state.finished)).await.is_ok();
        let line = serde_json::to_string(&*receiver.borrow()).ok()? + "\n";
        Some((Ok::<_, Infallible>(line), (!ended).then_some(receiver)))
    });
    let headers = [("content-type", "application/x-ndjson"), ("x-accel-buffering", "no")];
    Ok((headers, Body::from_stream(lines)).into_response())
}

/// The length of the body, which decides whether the disk has space for it.
fn declared_bytes(request: &Request) -> ApiResult<u64> {
    let length = request.headers().get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    match length {
        None => Err(ApiError::unprocessable("Send the file as the body, with its Content-Length")),
        Some(0) => Err(ApiError::unprocessable("The file is empty. Choose the file that you have downloaded")),
        Some(bytes) if bytes > limits::ARCHIVE_BYTES_MAX => {
            let message = format!("An archive can have at most {} GiB", limits::ARCHIVE_BYTES_MAX >> 30);
            Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, message))
        }
        Some(bytes) => Ok(bytes),
    }
}

/// Writes a body to a file without a name, which no crash can leave behind.
async fn receive(body: Body, folder: &Path) -> ApiResult<File> {
    let mut file = tokio::fs::File::from_std(tempfile::tempfile_in(folder).map_err(ApiError::internal)?);
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        file.write_all(&chunk.map_err(ApiError::bad_request)?).await.map_err(ApiError::internal)?;
    }
    file.flush().await.map_err(ApiError::internal)?;
    Ok(file.into_std().await)
}

struct InGateway {
    caller: Caller,
    sender: watch::Sender<State>,
}

impl InGateway {
    async fn store(&self, file: &Path, purpose: Purpose) -> ApiResult<Attachment> {
        let clean = form::from_file(&self.caller, file, purpose).await?.process(&self.caller).await?;
        let upload = clean.store(&self.caller, uploads::new_id()?).await?;
        uploads::save(&self.caller, &upload).await.map(|()| upload)
    }
}

fn upload_error(error: ApiError) -> UploadError {
    let message = error.message().to_owned();
    let reason = error.reason();
    match error.into_response().status().as_u16() {
        413 | 422 => UploadError::unprocessable(reason, message),
        429 | 503 => UploadError::Later(message),
        _ => UploadError::Fatal(message),
    }
}

impl Destination for InGateway {
    async fn upload(&self, file: &Path) -> Result<Attachment, UploadError> {
        self.store(file, Purpose::Attachment).await.map_err(upload_error)
    }

    async fn set_picture(&self, picture: Picture, file: &Path) -> Result<(), UploadError> {
        let (purpose, collection) = match picture {
            Picture::Avatar => (Purpose::Avatar, Collection::Avatar),
            Picture::Header => (Purpose::Header, Collection::Header),
        };
        let upload = self.store(file, purpose).await.map_err(upload_error)?;
        let written = self.caller.client.write(Operation::set_own(collection, Value::of(&upload))).await;
        // Otherwise it expires in a day.
        let _ = self.caller.client.end_upload(upload.files.id).await;
        written.map(drop).map_err(|error| upload_error(error.into()))
    }

    async fn resolve(&self, address: &str) -> Option<Result<Object, ResolveError>> {
        let gateway = &self.caller.gateway;
        if gateway.federation.is_none() || Handle::parse(address).is_some_and(|one| gateway.is_own_domain(&one.domain))
        {
            return None;
        }
        let found = async { resolve::any(&Site::required(gateway).await?, address).await };
        let reason = |error: ApiError| match error.is_client_error() {
            true => ResolveError::NotFound,
            false => ResolveError::Unreachable,
        };
        Some(Box::pin(found).await.map_err(reason))
    }

    fn progress(&self, report: &Report) {
        self.sender.send_modify(|state| state.report.clone_from(report));
    }
}

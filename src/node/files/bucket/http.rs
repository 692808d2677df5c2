//! The HTTP client under `object_store`. It uses no proxy and follows no redirect, so it reaches only the endpoint.
//!
//! A request may take any time while its bytes move, because nobody knows the speed of the link or how many share it.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use axum::body::{Body, Bytes};
use axum::http::{HeaderValue, Method, Request, header};
use data_encoding::BASE64;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use md5::{Digest, Md5};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{BackoffConfig, ClientOptions, RetryConfig};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use url::Url;

use crate::files::http_client::{self, HttpClientBuilder};
use gaggle_base::limits;

const CONNECT_WAIT: Duration = Duration::from_secs(3);
/// The bytes by which the progress of an upload is measured. The client buffers 16 of them.
const CHUNK_BYTES: usize = 4 << 10;
/// The bytes that may be in buffers, where their progress cannot be seen.
const BUFFERED_BYTES: usize = 256 << 10;
/// The further time that a store has to join the parts of an upload.
const ASSEMBLY_WAIT: Duration = Duration::from_secs(300);
/// The reason of a request that has stalled.
pub(super) const NO_RESPONSE: &str = "it does not respond";

/// How long a client keeps trying. Some stores routinely respond with 500 or 503.
#[derive(Debug, Clone, Copy)]
pub(super) struct Patience {
    /// How long a request may make no progress.
    wait: Duration,
    retries: usize,
    /// The kind of a stalled request's error, which decides whether it is retried.
    stalled: HttpErrorKind,
}

impl Patience {
    /// Users wait meanwhile, and their clients retry too.
    pub(super) const MEDIA: Self = Self { wait: limits::BUCKET_WAIT, retries: 4, stalled: HttpErrorKind::Unknown };
    /// One failed request among thousands would fail the backup.
    pub(super) const BACKUP: Self = Self { wait: limits::FILE_STALL_MAX, retries: 15, stalled: HttpErrorKind::Timeout };

    /// Only the number of retries is limited, because a first attempt on a slow link may take many minutes.
    pub(super) fn retry_config(self) -> RetryConfig {
        let backoff = BackoffConfig { base: 3.0, ..BackoffConfig::default() };
        RetryConfig { max_retries: self.retries, retry_timeout: limits::BACKUP_RUN_MAX, backoff }
    }

    /// How long a request may show no progress. It has up to three times as long while its buffers drain.
    fn wait_for(self, method: &Method, bytes: usize) -> Duration {
        let assembly = if method == Method::POST && bytes > 0 { ASSEMBLY_WAIT } else { Duration::ZERO };
        self.wait.mul_f64(1.0 + 2.0 * bytes.min(BUFFERED_BYTES) as f64 / BUFFERED_BYTES as f64) + assembly
    }
}

/// Signs requests in place of `object_store`, which cannot add `Content-MD5`. Amazon rejects that header unless it is signed.
#[derive(Debug)]
pub(super) struct Signer {
    pub(super) credential: AwsCredential,
    pub(super) region: String,
}

impl Signer {
    /// Adds the checksum that buckets with object lock demand, and then the signature. Every store knows `Content-MD5`,
    /// while some reject Amazon's newer checksum headers.
    async fn sign(&self, request: HttpRequest) -> Result<Request<Bytes>, HttpError> {
        let (mut head, body) = request.into_parts();
        let body = body.collect().await?.to_bytes();
        if head.method == Method::PUT
            && let Ok(checksum) = HeaderValue::try_from(BASE64.encode(&Md5::digest(&body)))
        {
            head.headers.insert("content-md5", checksum);
        }
        let mut request = HttpRequest::from_parts(head, body.clone().into());
        let signed = AwsAuthorizer::new(&self.credential, "s3", &self.region).try_authorize(&mut request, None);
        signed.map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
        Ok(request.map(|_| body))
    }
}

/// A pool of connections. They run on the runtime that opens them.
#[derive(Debug, Clone)]
pub(super) struct Connector {
    client: http_client::HttpClient,
    signer: Arc<Signer>,
    patience: Patience,
    /// Until the store has responded once, silence is not retried: the URL may be wrong, or an outage may continue.
    has_responded: Arc<AtomicBool>,
}

impl Connector {
    /// Loads the machine's root certificates if the endpoint needs them.
    pub(super) fn new(endpoint: &Url, signer: Signer, patience: Patience) -> io::Result<Self> {
        let client = HttpClientBuilder::for_urls(&[endpoint], CONNECT_WAIT)?.build()?;
        Ok(Self { client, signer: Arc::new(signer), patience, has_responded: Arc::default() })
    }

    fn retried_as(&self, kind: HttpErrorKind) -> HttpErrorKind {
        if self.has_responded.load(Ordering::Relaxed) { kind } else { HttpErrorKind::Unknown }
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

fn no_response(kind: HttpErrorKind) -> HttpError {
    HttpError::new(kind, io::Error::other(NO_RESPONSE))
}

/// Notes in `progress` when the connection takes a chunk.
fn metered(request: Request<Bytes>, progress: watch::Sender<Instant>) -> Request<Body> {
    let (mut head, mut rest) = request.into_parts();
    if rest.is_empty() {
        return Request::from_parts(head, Body::empty());
    }
    head.headers.insert(header::CONTENT_LENGTH, rest.len().into());
    let chunks = std::iter::from_fn(move || {
        progress.send_replace(Instant::now());
        (!rest.is_empty()).then(|| io::Result::<Bytes>::Ok(rest.split_to(CHUNK_BYTES.min(rest.len()))))
    });
    Request::from_parts(head, Body::from_stream(stream::iter(chunks)))
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let Patience { wait, stalled, .. } = self.patience;
        let upload_wait = self.patience.wait_for(request.method(), request.body().content_length());
        let request = self.signer.sign(request).await?;
        let progress = watch::Sender::new(Instant::now());
        let moved_at = || *progress.borrow();
        let mut sending = pin!(self.client.request(metered(request, progress.clone())));
        let response = loop {
            match timeout_at(moved_at() + upload_wait, &mut sending).await {
                Ok(Ok(response)) => break response,
                Ok(Err(error)) if error.is_connect() => {
                    return Err(HttpError::new(self.retried_as(HttpErrorKind::Connect), error));
                }
                Ok(Err(error)) if moved_at().elapsed() < wait => {
                    return Err(HttpError::new(HttpErrorKind::Request, error));
                }
                Err(_) if moved_at().elapsed() < upload_wait => {}
                Ok(Err(_)) | Err(_) => return Err(no_response(self.retried_as(stalled))),
            }
        };
        self.has_responded.store(true, Ordering::Relaxed);
        Ok(response.map(|body| {
            let frames = stream::try_unfold(body, move |mut body| async move {
                let frame = timeout(wait, body.frame()).await.map_err(|_| no_response(stalled))?.transpose();
                let frame = frame.map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;
                Ok(frame.map(|frame| (frame, body)))
            });
            HttpResponseBody::new(StreamBody::new(frames))
        }))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpSocket;

    use super::*;

    /// Uploads 3 MB to a server that reads `chunks` times 10 kB, which takes twice as long as a stall may.
    async fn upload(chunks: usize) -> Result<HttpResponse, HttpError> {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(32 << 10).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let url: Url = format!("http://{}/", socket.local_addr().unwrap()).parse().unwrap();
        let listener = socket.listen(1).unwrap();
        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            for _ in 0..chunks {
                stream.read_exact(&mut [0; 10_000]).await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            if chunks == 300 {
                stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf").await.unwrap();
            }
            stream
        };
        let credential = AwsCredential { key_id: "id".into(), secret_key: "secret".into(), token: None };
        let signer = Signer { credential, region: "here".into() };
        let connector =
            Connector::new(&url, signer, Patience { wait: Duration::from_secs(1), ..Patience::MEDIA }).unwrap();
        let (result, _open) =
            tokio::join!(connector.call(Request::put(url.as_str()).body(vec![0; 3_000_000].into()).unwrap()), serve);
        let (head, body) = result?.into_parts();
        assert!(body.bytes().await.unwrap_err().to_string().contains(NO_RESPONSE), "the response stalls");
        Ok(HttpResponse::from_parts(head, String::new().into()))
    }

    #[tokio::test]
    async fn a_slow_transfer_continues_and_a_stalled_one_fails() {
        let (slow, stalled) = tokio::join!(upload(300), upload(10));
        assert_eq!(slow.unwrap().status(), 200);
        assert!(stalled.unwrap_err().to_string().contains(NO_RESPONSE));
    }
}

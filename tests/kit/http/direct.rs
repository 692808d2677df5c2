//! Sends requests straight to a gateway's router if it is in this process, and over TCP otherwise.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::{Arc, Mutex, mpsc};

use axum::body::{Body, Bytes};
use axum::http::{Request, Response, header};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;
use ureq::config::ConfigBuilder;
use ureq::middleware::MiddlewareNext;
use ureq::typestate::AgentScope;
use ureq::{Agent, SendBody};

use crate::processes::PATIENCE;

/// Calls a gateway's router.
pub type Router = Arc<dyn Fn(Request<Body>) -> BoxFuture<'static, Response<Body>> + Send + Sync>;

/// The routers in this process with their runtimes, by address.
static ROUTERS: Mutex<BTreeMap<String, (Handle, Router)>> = Mutex::new(BTreeMap::new());

/// Requests to an address go to a router until this is dropped.
pub struct Registration(String);

impl Registration {
    pub fn new(address: String, runtime: Handle, router: Router) -> Self {
        ROUTERS.lock().unwrap().insert(address.clone(), (runtime, router));
        Self(address)
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        ROUTERS.lock().unwrap().remove(&self.0);
    }
}

/// An agent for which no status is an error. It never follows the redirect of a router in this process.
pub fn agent() -> ConfigBuilder<AgentScope> {
    Agent::config_builder().http_status_as_error(false).middleware(send)
}

fn send(request: Request<SendBody>, next: MiddlewareNext) -> Result<Response<ureq::Body>, ureq::Error> {
    let address = request.uri().authority().unwrap().to_string();
    let found = ROUTERS.lock().unwrap().get(&address).cloned();
    let Some((runtime, router)) = found else { return next.handle(request) };
    let (mut parts, body) = request.into_parts();
    let mut bytes = Vec::new();
    body.into_reader().read_to_end(&mut bytes)?;
    parts.uri = parts.uri.path_and_query().unwrap().as_str().parse().unwrap();
    parts.headers.entry(header::HOST).or_insert(address.parse().unwrap());
    parts.headers.entry(header::CONTENT_LENGTH).or_insert(bytes.len().into());
    let response = wait(&runtime, async move { router(Request::from_parts(parts, bytes.into())).await })?;
    Ok(response.map(|body| ureq::Body::builder().reader(BodyReader::new(&runtime, body))))
}

/// Blocks until a runtime has run a future. Unlike `block_on`, it also works within an async test.
fn wait<T: Send + 'static>(runtime: &Handle, future: impl Future<Output = T> + Send + 'static) -> io::Result<T> {
    let (sender, result) = mpsc::sync_channel(1);
    runtime.spawn(async move { drop(sender.send(future.await)) });
    result.recv_timeout(PATIENCE).map_err(io::Error::other)
}

/// A response's body. As with a socket, the gateway writes ahead of the reader, and stops when the reader is dropped.
struct BodyReader {
    chunks: Mutex<mpsc::Receiver<Result<Bytes, axum::Error>>>,
    unread: Bytes,
    _task: AbortOnDropHandle<()>,
}

impl BodyReader {
    fn new(runtime: &Handle, body: Body) -> Self {
        let (sender, chunks) = mpsc::channel();
        let task = runtime.spawn(async move {
            let mut body = body.into_data_stream();
            while body.next().await.is_some_and(|chunk| sender.send(chunk).is_ok()) {}
        });
        Self { chunks: Mutex::new(chunks), unread: Bytes::new(), _task: AbortOnDropHandle::new(task) }
    }
}

impl Read for BodyReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            match self.chunks.get_mut().unwrap().recv_timeout(PATIENCE) {
                Err(mpsc::RecvTimeoutError::Disconnected) => return Ok(0),
                chunk => self.unread = chunk.map_err(io::Error::other)?.map_err(io::Error::other)?,
            }
        }
        self.unread.split_to(buffer.len().min(self.unread.len())).as_ref().read(buffer)
    }
}

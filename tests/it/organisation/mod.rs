//! Single sign-on, limits on replies, translation and subscribed blocklists.

mod blocklists;
pub(crate) mod provider;
mod replies;
mod sso;
mod translation;
pub(crate) mod visitor;

use std::net::Ipv4Addr;

use axum::Router;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

pub(crate) use translation::Translator;

/// An HTTP server on loopback, which ends when it is dropped.
struct Server {
    url: String,
    _task: AbortOnDropHandle<std::io::Result<()>>,
}

impl Server {
    #[expect(clippy::disallowed_methods, reason = "the handle ends the task")]
    async fn start(routes: Router) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let task = tokio::spawn(axum::serve(listener, routes).into_future());
        Self { url, _task: AbortOnDropHandle::new(task) }
    }
}

/// Waits until `gaggle status` has an alarm with a text, or none.
async fn wait_for_alarm(site: &Single, text: Option<&str>) {
    eventually("the alarms", async || {
        let status = site.gaggle(&["status"], b"").await;
        let is_so = match text {
            Some(text) => status.status != Some(0) && status.out.contains(text),
            None => status.status == Some(0),
        };
        if is_so { Ok(()) } else { Err(status) }
    })
    .await;
}

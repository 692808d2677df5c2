//! A gateway inside another program, which calls its router directly. `tests/api` runs many in one process.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request};
use axum::response::Response;
use futures_util::future::{BoxFuture, FutureExt as _, LocalBoxFuture};
use tokio::runtime::{Builder, Runtime};

use super::{Api, CurrentGateway, GatewayOptions, Opened, build_runtime, respond, serve};
use crate::outbound::SimulatedNetwork;
use crate::server::connections::connection::Connection;
use crate::server::connections::listener::{Port, bind};
use crate::server::state::Gateway;
use gaggle_base::topology::Settings;
use gaggle_client::MemoryBackend;
use gaggle_net::ClientEndpoint;

/// A gateway whose engine is in the same process. It also serves plain HTTP, for WebSockets and other programs.
#[derive(Clone)]
pub struct EmbeddedGateway {
    addr: SocketAddr,
    network: Option<(SimulatedNetwork, ClientEndpoint)>,
    current: CurrentGateway,
}

impl EmbeddedGateway {
    pub fn new(addr: SocketAddr) -> Self {
        Self { addr, network: None, current: CurrentGateway::default() }
    }

    /// A gateway whose requests to other servers go to a simulation, and that reaches other hosts through an endpoint.
    pub fn simulated(addr: SocketAddr, network: SimulatedNetwork, endpoint: ClientEndpoint) -> Self {
        Self { network: Some((network, endpoint)), ..Self::new(addr) }
    }

    /// Its state, once it has connected to its engine.
    pub fn state(&self) -> Option<Arc<Gateway>> {
        self.current.states.borrow().last()?.upgrade()
    }

    /// A runtime for one gateway, which the calling thread must run.
    pub fn runtime() -> io::Result<Runtime> {
        build_runtime(Builder::new_current_thread())
    }

    /// Serves until it is dropped.
    pub fn run(
        self,
        options: GatewayOptions,
        settings: Settings,
        backend: MemoryBackend,
        api: Api,
    ) -> LocalBoxFuture<'static, io::Result<()>> {
        Box::pin(async move {
            let listener = bind(self.addr, Port::Exclusive)?;
            let opened = Opened {
                listener,
                certificate: None,
                backend: Some(backend),
                network: self.network,
                current: self.current,
            };
            serve(&options, &settings, opened, api).await
        })
    }

    /// Passes a request through the middleware and the router, on the gateway's runtime. Until the gateway has connected
    /// to its engine, every path is unknown.
    pub fn call(&self, mut request: Request) -> BoxFuture<'static, Response> {
        request.extensions_mut().insert(ConnectInfo(self.addr));
        request.extensions_mut().insert(Arc::new(Connection::direct()));
        respond(self.current.router.borrow().clone(), request).map(|Ok(response)| response).boxed()
    }
}

//! axum's `get` and `post` for boxed handlers.
//!
//! A dozen of axum's service types are compiled separately for each type of handler, and there are hundreds of
//! handlers. Boxed handlers share one copy. Combine them with `merge`, because the chained methods of a `MethodRouter`
//! do not box.

use std::sync::Arc;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use futures_util::future::BoxFuture;

use super::state::Gateway;

pub(super) type Responding = BoxFuture<'static, Response>;

/// The handlers of one path.
type Methods = MethodRouter<Arc<Gateway>>;

#[derive(Clone)]
pub(super) struct Boxed(pub(super) Arc<dyn Fn(Request, Arc<Gateway>) -> Responding + Send + Sync>);

impl Boxed {
    pub(super) fn new<T>(handler: impl Handler<T, Arc<Gateway>, Future = Responding>) -> Self {
        Self(Arc::new(move |request, gateway| handler.clone().call(request, gateway)))
    }

    // Inlined, it would instantiate axum's types in the caller's crate.
    #[inline(never)]
    pub(super) fn on(self, method: MethodFilter) -> Methods {
        on(method, self)
    }
}

impl Handler<(), Arc<Gateway>> for Boxed {
    type Future = Responding;

    fn call(self, request: Request, gateway: Arc<Gateway>) -> Responding {
        self.0(request, gateway)
    }
}

/// Routes `GET` and `HEAD` requests to a handler.
pub fn get<T>(handler: impl Handler<T, Arc<Gateway>, Future = Responding>) -> Methods {
    Boxed::new(handler).on(MethodFilter::GET)
}

/// Routes `POST` requests to a handler.
pub fn post<T>(handler: impl Handler<T, Arc<Gateway>, Future = Responding>) -> Methods {
    Boxed::new(handler).on(MethodFilter::POST)
}

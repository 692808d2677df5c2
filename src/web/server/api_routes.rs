//! Declares the routes of the client API. Each has a method, a path, the scope that it needs, and a handler.
//!
//! A route attaches its scope and rules to the request, and the extractors enforce them.

use std::sync::Arc;

use axum::extract::DefaultBodyLimit;
use axum::handler::Handler;
use axum::http::Method;
use axum::response::Response;
use axum::routing::MethodFilter;
use futures_util::FutureExt as _;

use super::caller::Access;
pub use super::caller::Access::{Public, Scope};
use super::one_call;
use super::routing::{Boxed, Responding};
use super::state::{Gateway, Routes};
use crate::params::rules::{Rule, Rules};

/// For handlers that never act as a user: they serve everyone, or always fail. No token has this scope.
pub const NO_USER: Access = Public("none");

/// One method of one path.
pub struct ApiRoute {
    pub method: Method,
    pub path: &'static str,
    pub access: Access,
    /// See [`ApiRoutes::in_one_call`].
    pub is_one_call: bool,
    filter: MethodFilter,
    rules: &'static [Rule],
    body_limit: Option<DefaultBodyLimit>,
    handler: Boxed,
}

/// A list of routes.
#[derive(Default)]
#[must_use]
pub struct ApiRoutes(Vec<ApiRoute>);

macro_rules! methods {
    ($($name:ident $method:ident),*) => {$(
        #[doc = concat!("Adds a route for `", stringify!($method), "` requests.")]
        pub fn $name<T>(
            self,
            path: &'static str,
            access: Access,
            handler: impl Handler<T, Arc<Gateway>, Future = Responding>,
        ) -> Self {
            self.push(Method::$method, MethodFilter::$method, path, access, Boxed::new(handler))
        }
    )*};
}

impl ApiRoutes {
    pub fn new() -> Self {
        Self::default()
    }

    methods!(get GET, post POST, put PUT, patch PATCH, delete DELETE);

    fn push(
        mut self,
        method: Method,
        filter: MethodFilter,
        path: &'static str,
        access: Access,
        handler: Boxed,
    ) -> Self {
        self.0.push(ApiRoute {
            method,
            path,
            access,
            is_one_call: false,
            filter,
            rules: &[],
            body_limit: None,
            handler,
        });
        self
    }

    /// Names the parameters of the last route of which only the default is supported.
    pub fn with_rules(mut self, rules: &'static [Rule]) -> Self {
        if let Some(route) = self.0.last_mut() {
            route.rules = rules;
        }
        self
    }

    /// Serves the last route [in one call](one_call). Its handler's caller may lack a profile.
    pub fn in_one_call(mut self) -> Self {
        if let Some(route) = self.0.last_mut() {
            let inner = route.handler.clone();
            route.is_one_call = true;
            route.handler =
                Boxed(Arc::new(move |request, gateway| one_call::serve(inner.clone(), request, gateway).boxed()));
        }
        self
    }

    /// Lets the last route receive uploads. Its handler must limit their size.
    pub fn without_body_limit(mut self) -> Self {
        if let Some(route) = self.0.last_mut() {
            route.body_limit = Some(DefaultBodyLimit::disable());
        }
        self
    }

    /// Changes the responses of all routes so far.
    pub fn map_responses(mut self, change: fn(Response) -> Response) -> Self {
        for route in &mut self.0 {
            let inner = route.handler.clone();
            route.handler = Boxed(Arc::new(move |request, gateway| inner.0(request, gateway).map(change).boxed()));
        }
        self
    }

    pub fn merge(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    pub fn iter(&self) -> impl Iterator<Item = &ApiRoute> {
        self.0.iter()
    }

    /// In Mastodon's API, `PATCH` does whatever `PUT` does.
    pub fn into_router(mut self) -> Routes {
        let patched = Vec::from_iter(self.iter().filter(|route| route.method == Method::PATCH).map(|route| route.path));
        for route in &mut self.0 {
            if route.method == Method::PUT && route.path.starts_with("/api/v") && !patched.contains(&route.path) {
                route.filter = route.filter.or(MethodFilter::PATCH);
            }
        }
        self.0.into_iter().fold(Routes::new(), |router, route| {
            let ApiRoute { path, access, filter, rules, body_limit, handler, .. } = route;
            let handler = Boxed(Arc::new(move |mut request, gateway| {
                request.extensions_mut().insert(access);
                request.extensions_mut().insert(Rules(rules));
                if let Some(limit) = body_limit {
                    limit.apply(&mut request);
                }
                handler.0(request, gateway)
            }));
            router.route(path, handler.on(filter))
        })
    }
}

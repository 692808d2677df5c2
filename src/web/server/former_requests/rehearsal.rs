//! Lets the staff read the copy of a former server between two passes of its takeover.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};

use crate::error::ApiError;
use crate::former::VIEWER_LINK;
use crate::server::browser::{cookie, set_cookie};
use crate::server::state::Gateway;
use crate::token::Token;
use gaggle_base::id::PublicKey;

fn viewer_token(viewers: &[PublicKey], text: &str) -> Option<Token> {
    Token::parse(text).filter(|token| viewers.contains(&token.key()))
}

/// The response that logs a browser in, if the request is for the link of a viewer.
pub(super) fn open_link(gateway: &Gateway, viewers: &[PublicKey], request: &Request) -> Option<Response> {
    let token = viewer_token(viewers, request.uri().path().strip_prefix(VIEWER_LINK)?)?;
    let mut response = Redirect::to("/").into_response();
    set_cookie(&mut response, request.headers(), &gateway.base(request.headers()).ok()?, Some(&token));
    Some(response)
}

/// Whether a request has the session of a viewer.
pub(super) fn is_of_viewer(gateway: &Gateway, viewers: &[PublicKey], request: &Request) -> bool {
    let session = gateway.base(request.headers()).ok().and_then(|base| cookie(request.headers(), &base));
    session.is_some_and(|text| viewer_token(viewers, &text).is_some())
}

/// The response to a viewer's write, which the next pass would not undo. After a 503, the web UI would keep a post and send
/// it again later.
pub(super) fn read_only() -> Response {
    ApiError::new(StatusCode::FORBIDDEN, "This is a copy of a site that is moving, and you can only read it")
        .into_response()
}

//! Lets the staff read the copy of a former server between two passes of its takeover.

use axum::extract::Request;
use axum::response::{IntoResponse, Redirect};

use super::Translated;
use crate::former::VIEWER_LINK;
use crate::server::browser::{cookie, set_cookie};
use crate::server::state::Gateway;
use crate::token::Token;
use gaggle_base::id::PublicKey;

/// What becomes of a request of one of the viewers; `None` for any other. Nobody may write, because the next pass would not
/// undo that.
pub(super) fn admit(gateway: &Gateway, viewers: &[PublicKey], request: Request) -> Option<Translated> {
    let base = gateway.base(request.headers()).ok().filter(|_| request.method().is_safe())?;
    let of_viewer = |text: &str| Token::parse(text).filter(|token| viewers.contains(&token.key()));

    if let Some(text) = request.uri().path().strip_prefix(VIEWER_LINK) {
        let mut response = Redirect::to("/").into_response();
        set_cookie(&mut response, request.headers(), &base, Some(&of_viewer(text)?));
        return Some(Translated::Response(response));
    }
    of_viewer(&cookie(request.headers(), &base)?).map(|_| Translated::Request(request))
}

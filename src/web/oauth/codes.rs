//! Authorization codes.

use crate::client::GRANT;
use crate::id::UserId;
use crate::web::error::ApiResult;
use crate::web::ids;
use crate::web::token::secret;

/// The redirect URI of apps that cannot receive a redirect. The user copies the code into the app.
pub(super) const OUT_OF_BAND: &str = "urn:ietf:wg:oauth:2.0:oob";

/// Creates a code that names its user and scopes.
pub(super) fn new_code(user: UserId, scope: &str) -> ApiResult<String> {
    // No scope contains a hyphen, and no encoding changes one.
    Ok(format!("{}.{}.{}", ids::of_user(user), scope.replace(' ', "-"), secret()?))
}

/// The user and the scopes that a code names.
pub(super) fn parse_code(code: &str) -> Option<(String, String)> {
    let mut parts = code.split('.');
    Some((ids::user_ref(parts.next()?)?, parts.next()?.replace('-', " ")))
}

/// Derives the device code from a code and its request. The app could derive it too, but only a gateway may redeem it.
pub(super) fn device_code(code: &str, client_id: &str, redirect_uri: &str, challenge: &str) -> String {
    let parts = [code, client_id, redirect_uri, challenge].join("\n");
    let code = data_encoding::HEXLOWER.encode(&blake3::derive_key("gaggle authorization code", parts.as_bytes()));
    format!("{GRANT}{code}")
}

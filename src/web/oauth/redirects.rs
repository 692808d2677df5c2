//! Redirect URIs: which ones an app may register, and which requests match them.

use url::Url;

/// The redirect URI of apps that cannot receive a redirect. The user copies the code into the app.
pub(super) const OUT_OF_BAND: &str = "urn:ietf:wg:oauth:2.0:oob";

/// Schemes that make a browser run or show content instead of contacting an app.
const FORBIDDEN_SCHEMES: [&str; 6] = ["about", "blob", "data", "file", "javascript", "vbscript"];
const LOOPBACK_ORIGINS: [&str; 3] = ["http://127.0.0.1", "http://[::1]", "http://localhost"];

/// Whether a URI has a scheme that no link to an app may have.
pub fn has_forbidden_scheme(uri: &str) -> bool {
    let scheme = uri.trim_start().split(':').next().unwrap_or_default();
    FORBIDDEN_SCHEMES.iter().any(|forbidden| scheme.eq_ignore_ascii_case(forbidden))
}

/// Why a URI cannot be registered (RFC 6749, section 3.1.2), if it cannot.
pub fn problem(uri: &str) -> Option<&'static str> {
    // Without the slashes, a browser resolves a web URL against ours.
    let is_absolute =
        |url: Url| !url.is_special() || uri.split_once(':').is_some_and(|(_, rest)| rest.starts_with("//"));
    if uri.contains('#') || uri.contains(char::is_control) {
        Some("can't contain a fragment or a control character")
    } else if has_forbidden_scheme(uri) {
        Some("has a scheme that is forbidden by the server")
    } else {
        // The URL standard has no underscores in schemes, but Android apps use them.
        let standard = uri.split_once(':').map(|(scheme, rest)| format!("{}:{rest}", scheme.replace('_', "-")));
        (!Url::parse(&standard.unwrap_or_default()).is_ok_and(is_absolute)).then_some("must be an absolute URI")
    }
}

/// The redirect URI for a request, if the app has registered it. The request may omit the only one, or the out-of-band URI.
pub(super) fn resolve<'a>(registered: &'a [String], requested: Option<&'a str>) -> Option<&'a str> {
    let uri = match (requested, registered) {
        (Some(uri), _) => uri,
        (None, [only]) => only.as_str(),
        (None, _) => OUT_OF_BAND,
    };
    // A native app listens on whichever port is free (RFC 8252, section 7.3).
    let is_match = |known: &String| known == uri || loopback(known).is_some_and(|known| Some(known) == loopback(uri));
    // Earlier releases registered any scheme.
    (registered.iter().any(is_match) && !has_forbidden_scheme(uri)).then_some(uri)
}

/// The parts before and after the port of a loopback URL.
fn loopback(uri: &str) -> Option<(&str, &str)> {
    let (origin, rest) = LOOPBACK_ORIGINS.iter().find_map(|origin| Some((*origin, uri.strip_prefix(origin)?)))?;
    let (port, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let is_port = |digits: &str| !digits.starts_with('+') && digits.parse::<u16>().is_ok();
    (port.is_empty() || port.strip_prefix(':').is_some_and(is_port)).then_some((origin, path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_app_keeps_its_uris_except_scripts() {
        let registered = ["my_app://back", "javascript:alert(1)"].map(str::to_owned);
        assert_eq!(resolve(&registered, Some("my_app://back")), Some("my_app://back"));
        assert_eq!(resolve(&registered, Some("javascript:alert(1)")), None);
        assert_eq!(resolve(&registered[1..], None), None);
    }
}

//! The URLs that federation accepts, and their origins.

use url::Url;

use crate::limits::URL_BYTES_MAX;

/// Parses an absolute HTTP or HTTPS URL of bounded length that holds no credentials.
pub fn http_url(text: &str) -> Option<Url> {
    if text.len() > URL_BYTES_MAX {
        return None;
    }
    let url = Url::parse(text).ok()?;
    let has_credentials = !url.username().is_empty() || url.password().is_some();
    // Percent-encoding can make the URL longer than its text.
    (matches!(url.scheme(), "http" | "https") && !has_credentials && url.as_str().len() <= URL_BYTES_MAX).then_some(url)
}

/// Whether two URLs have the same scheme, host and port.
pub fn same_origin(a: &Url, b: &Url) -> bool {
    a.origin() == b.origin()
}

/// The host of a URL, with the port unless it is the scheme's default.
pub fn authority(url: &Url) -> &str {
    &url[url::Position::BeforeHost..url::Position::AfterPort]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_includes_scheme_and_port() {
        let same = |other| same_origin(&http_url("https://a.example/x").unwrap(), &http_url(other).unwrap());
        assert!(same("https://A.example:443/y"));
        assert!(!same("https://a.example:8443/x") && !same("http://a.example/x") && !same("https://b.a.example/x"));
    }

    #[test]
    fn only_plain_http_urls_are_accepted() {
        let expanding = format!("https://a.example/{}", "é".repeat(500));
        for text in ["javascript:x", "/path", "ftp://a.example/", "https://bank.example@a.example/", &expanding] {
            assert_eq!(http_url(text), None, "{text}");
        }
    }
}

//! The gateways of a cluster on one machine. They have no common address, so a page that one has served may use the others.
//!
//! Browsers send a host's cookie to all its ports. Only the ports of these gateways count as our own origin.

use axum::http::{HeaderMap, HeaderValue, header};

use gaggle_base::topology::Topology;

/// The ports of the gateways on 127.0.0.1; none if the site has a URL or TLS.
#[derive(Debug)]
pub struct LocalGateways(Vec<u16>);

impl LocalGateways {
    pub(crate) fn of(topology: &Topology) -> Self {
        let is_direct = topology.web.url.is_none() && topology.web.tls.is_none() && !topology.web.behind_proxy;
        let all = topology.processes().filter_map(|process| process.http);
        Self(
            all.filter(|addr| is_direct && addr.ip() == std::net::Ipv4Addr::LOCALHOST)
                .map(|addr| addr.port())
                .collect(),
        )
    }

    /// Their origins under the host name of a request, if there are several and it was sent to one of them.
    pub fn origins(&self, request: &HeaderMap) -> Vec<String> {
        let host = request.get(header::HOST).and_then(|host| host.to_str().ok()?.split_once(':'));
        match host.filter(|(_, port)| self.0.len() > 1 && port.parse().is_ok_and(|port| self.0.contains(&port))) {
            Some((name @ ("127.0.0.1" | "localhost"), _)) => {
                self.0.iter().map(|port| format!("http://{name}:{port}")).collect()
            }
            _ => Vec::new(),
        }
    }

    /// If a page of another of these gateways sent the request, marks it as same-origin and returns that page's origin.
    pub(super) fn adopt(&self, request: &mut HeaderMap) -> Option<HeaderValue> {
        let origin = request.get(header::ORIGIN)?.clone();
        let own = HeaderValue::try_from(format!("http://{}", request.get(header::HOST)?.to_str().ok()?)).ok()?;
        if origin == own || !self.origins(request).iter().any(|known| origin == *known) {
            return None;
        }
        request.insert(header::ORIGIN, own);
        request.insert("sec-fetch-site", HeaderValue::from_static("same-origin"));
        Some(origin)
    }
}

/// Lets the page with this origin send the cookie and read the response.
pub(super) fn share_with(origin: HeaderValue, response: &mut HeaderMap) {
    response.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    response.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    let allowed = HeaderValue::from_static("Content-Type, Idempotency-Key, X-Account");
    response.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, allowed);
    response.append(header::VARY, HeaderValue::from_static("origin"));
}

/// Extends a page's content security policy to data and media from these origins. Code still comes only from its own.
pub(super) fn extend_policy(origins: &[String], response: &mut HeaderMap) {
    let Some(policy) = response.get_mut(header::CONTENT_SECURITY_POLICY).filter(|_| !origins.is_empty()) else {
        return;
    };
    let http = origins.join(" ");
    let mut text = String::from_utf8_lossy(policy.as_bytes()).into_owned();
    let both = format!("{http} {}", http.replace("http:", "ws:"));
    for (directive, sources) in [("img-src 'self'", &http), ("media-src 'self'", &http), ("connect-src 'self'", &both)]
    {
        text = text.replace(directive, &format!("{directive} {sources}"));
    }
    if let Ok(extended) = HeaderValue::try_from(text) {
        *policy = extended;
    }
}

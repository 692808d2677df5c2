//! The syntax of DNS names and of the addresses that contain them.

use std::net::{Ipv4Addr, SocketAddr};

/// The longest DNS name and label (RFC 1035).
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;
/// The name that always means loopback (RFC 6761).
pub(super) const LOCALHOST: &str = "localhost";

/// Whether the text is a DNS name. A numeric last label is rejected, so that a mistyped IP address is not taken for one.
pub fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
    };
    let ends_in_number = text.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    text.len() <= NAME_BYTES_MAX && text.split('.').all(is_label) && !ends_in_number
}

/// A DNS name as resolvers and browsers send it: in lowercase, in punycode and without a final dot.
pub fn dns_name(typed: &str) -> Option<String> {
    let name = idna::domain_to_ascii(typed).unwrap_or_else(|_| typed.to_ascii_lowercase());
    Some(name.strip_suffix('.').unwrap_or(&name).to_owned()).filter(|name| is_dns_name(name))
}

/// Splits `NAME:PORT` into the [`dns_name`] and the port.
pub(super) fn name_and_port(text: &str) -> Option<(String, u16)> {
    let (name, port) = text.rsplit_once(':')?;
    Some((dns_name(name)?, port.parse().ok()?))
}

/// An address to bind: `IP:PORT` or `localhost:PORT`, possibly written as an `http://` URL.
pub fn socket_addr(typed: &str) -> Option<SocketAddr> {
    let text = typed.trim().to_ascii_lowercase();
    let text = text.strip_prefix("http://").map_or(text.as_str(), |url| url.trim_end_matches('/'));
    match name_and_port(text) {
        Some((name, port)) if name == LOCALHOST => Some((Ipv4Addr::LOCALHOST, port).into()),
        Some(_) | None => text.parse().ok(),
    }
}

/// A URL as browsers send it in `Origin`: in lowercase and punycode, without the default port or a final slash. `None` unless it
/// is a scheme and a host.
pub fn origin(typed: &str) -> Option<String> {
    let url = typed.trim().trim_end_matches('/').to_ascii_lowercase();
    let (scheme, authority) =
        url.split_once("://").filter(|(_, rest)| !rest.is_empty() && !rest.contains(['/', ' ']))?;
    let default_port = match scheme {
        "https" => ":443",
        "http" => ":80",
        _ => return None,
    };
    let port_start = authority.rfind(':').filter(|_| !authority.ends_with(']'));
    let (host, port) = authority.split_at(port_start.unwrap_or(authority.len()));
    let host = dns_name(host).unwrap_or_else(|| host.to_owned());
    Some(format!("{scheme}://{host}{}", if port == default_port { "" } else { port }))
}

/// The address of a process whose name is not resolved. QUIC refuses to connect to it.
pub(super) fn unresolved(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))
}

//! The syntax of DNS names and of the addresses that contain them.

use std::net::{Ipv4Addr, SocketAddr};

/// The longest DNS name and label (RFC 1035).
const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;

/// Whether the text is a DNS name. A numeric last label is rejected, so that a mistyped IP address is not taken for one.
pub(crate) fn is_dns_name(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
    };
    let ends_in_number = text.rsplit('.').next().is_some_and(|last| last.bytes().all(|byte| byte.is_ascii_digit()));
    text.len() <= NAME_BYTES_MAX && text.split('.').all(is_label) && !ends_in_number
}

/// Splits `NAME:PORT` into the lowercase name and the port.
pub(super) fn name_and_port(text: &str) -> Option<(String, u16)> {
    let (name, port) = text.rsplit_once(':')?;
    is_dns_name(name).then_some((name.to_ascii_lowercase(), port.parse().ok()?))
}

/// The address of a process whose name is not resolved. QUIC refuses to connect to it.
pub(super) fn unresolved(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::UNSPECIFIED, port))
}

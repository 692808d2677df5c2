//! The syntax of PostgreSQL's connection strings: URLs, `key=value` lists and database names.
//!
//! No error repeats any part of the string, because it may contain a password.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use percent_encoding::percent_decode_str;

/// Keys and values in the order of the string. A later value replaces an earlier one.
pub(super) type Pairs = Vec<(String, OsString)>;

/// Why a connection string is invalid.
#[derive(Debug, thiserror::Error)]
pub(super) enum SyntaxError {
    #[error("a URL must start with postgres:// or postgresql://")]
    Scheme,
    #[error("a word has no `=`; put single quotes around a value with spaces")]
    Word,
    #[error("a quoted value has no closing quote")]
    Quote,
    #[error("a parameter of the URL has no `=`")]
    Parameter,
    #[error("an IPv6 address must be written as [ADDRESS] or [ADDRESS]:PORT")]
    Ipv6,
}

/// Parses a connection string in any of its forms.
pub(super) fn parse(text: &str) -> Result<Pairs, SyntaxError> {
    let text = text.trim();
    match text.split_once("://").filter(|(scheme, _)| !scheme.contains('=')) {
        Some((scheme, rest)) if ["postgres", "postgresql"].contains(&&*scheme.to_ascii_lowercase()) => url(rest),
        Some(_) => Err(SyntaxError::Scheme),
        None if text.contains('=') || text.is_empty() => list(text),
        None => Ok(vec![("dbname".into(), text.into())]),
    }
}

/// `key=value key='a value'`, in which a backslash escapes the next character.
fn list(mut text: &str) -> Result<Pairs, SyntaxError> {
    let mut pairs = Pairs::new();
    while !text.is_empty() {
        let pair = text.split_once('=').map(|(key, rest)| (key.trim_end(), rest.trim_start()));
        let (key, rest) = pair.filter(|(key, _)| !key.contains(char::is_whitespace)).ok_or(SyntaxError::Word)?;
        let is_quoted = rest.starts_with('\'');
        let mut chars = rest[usize::from(is_quoted)..].chars();
        let mut value = String::new();
        loop {
            match chars.next() {
                Some('\\') => value.extend(chars.next()),
                Some('\'') if is_quoted => break,
                Some(char) if is_quoted || !char.is_whitespace() => value.push(char),
                None if is_quoted => return Err(SyntaxError::Quote),
                Some(_) | None => break,
            }
        }
        pairs.push((key.to_owned(), value.into()));
        text = chars.as_str().trim_start();
    }
    Ok(pairs)
}

/// `[user[:password]@][host[:port][,...]][/dbname][?key=value[&...]]`. The `url` crate rejects several hosts, and a user
/// without a host.
fn url(text: &str) -> Result<Pairs, SyntaxError> {
    let is_in_query = |before: &str| before.contains('/') && before.contains('?');
    let (credentials, rest) = text.split_once('@').filter(|(before, _)| !is_in_query(before)).unwrap_or(("", text));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, dbname) = rest.split_once('/').unwrap_or((rest, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = servers.split(',').map(host_and_port).collect::<Result<_, _>>()?;
    let host = hosts.join(",");
    let port = ports.join(",");
    let parts = [("user", user), ("password", password), ("host", &host), ("port", &port), ("dbname", dbname)];
    let mut pairs: Vec<(&str, &str)> = parts.into_iter().filter(|(_, value)| !value.is_empty()).collect();
    for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
        pairs.push(match parameter.split_once('=').ok_or(SyntaxError::Parameter)? {
            // JDBC's spelling.
            ("ssl", "true") => ("sslmode", "require"),
            pair => pair,
        });
    }
    let decode = |(key, value): (&str, &str)| {
        let key = percent_decode_str(key).decode_utf8_lossy().into_owned();
        (key, OsString::from_vec(percent_decode_str(value).collect()))
    };
    Ok(pairs.into_iter().map(decode).collect())
}

fn host_and_port(server: &str) -> Result<(&str, &str), SyntaxError> {
    let Some(ipv6) = server.strip_prefix('[') else { return Ok(server.split_once(':').unwrap_or((server, ""))) };
    let parts = ipv6.split_once("]:").or_else(|| Some((ipv6.strip_suffix(']')?, "")));
    parts.ok_or(SyntaxError::Ipv6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_forms_give_the_same_keys() {
        for (text, expected) in [
            ("postgres://", ""),
            ("shop\n", "dbname=shop"),
            ("postgresql://ann:p%40ss:w/d@db:5/shop", "user=ann|password=p@ss:w/d|host=db|port=5|dbname=shop"),
            ("postgres://[::1]:5,b,[::2]/?ssl=true", "host=::1,b,::2|port=5,,|sslmode=require"),
            (
                "postgres://%2Frun%2Fpg/a?user=ann@b&options=-c%20x%3D1+",
                "host=/run/pg|dbname=a|user=ann@b|options=-c x=1+",
            ),
            ("postgres://ann@/shop?host=/run", "user=ann|dbname=shop|host=/run"),
            ("host = db\n password='it\\'s a://b' user=a\\ b port=''", "host=db|password=it's a://b|user=a b|port="),
        ] {
            let pairs = parse(text).unwrap().into_iter().map(|(key, value)| format!("{key}={}", value.display()));
            assert_eq!(pairs.collect::<Vec<_>>().join("|"), expected, "{text}");
        }
        for wrong in ["mysql://db", "password='open", "password=two words", "postgres://[::1/a", "postgres://?a"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}

//! A web server for link previews.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use super::posts::eventually;

/// Waits for the next request, responds with a header and a body, and returns the request's path.
pub fn respond(server: &TcpListener, header: &str, body: &[u8]) -> String {
    let (mut socket, _) = eventually("a request", || server.accept().ok());
    socket.set_nonblocking(false).unwrap();
    let head: Vec<String> =
        BufReader::new(&socket).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    write!(socket, "HTTP/1.1 200 OK\r\n{header}\r\ncontent-length: {}\r\n\r\n", body.len()).unwrap();
    socket.write_all(body).unwrap();
    head[0].split(' ').nth(1).unwrap().to_owned()
}

//! An SMTP server on loopback that keeps what it receives. `tests/it/access/mail.rs` tests the protocol against a real one.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

use super::posts::eventually;

/// The recipient and the text of each message.
type Messages = Mutex<Vec<(String, String)>>;

/// A command and its negative response, and whether that was sent.
type Refusal = Mutex<(Option<[&'static str; 2]>, bool)>;

/// The server. It takes any login, and ends with the process.
pub struct Mailbox {
    port: u16,
    messages: Arc<Messages>,
    refusal: Arc<Refusal>,
}

impl Mailbox {
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let mailbox =
            Self { port: listener.local_addr().unwrap().port(), messages: Arc::default(), refusal: Arc::default() };
        let messages = Arc::clone(&mailbox.messages);
        let refusal = Arc::clone(&mailbox.refusal);
        let accept = move || listener.incoming().flatten().for_each(|stream| drop(serve(&stream, &messages, &refusal)));
        thread::Builder::new().spawn(accept).unwrap();
        mailbox
    }

    /// The table of a topology file that sends e-mail here.
    pub fn settings(&self) -> String {
        format!("[email]\nfrom = 'club@example.org'\nsmtp = 'smtp://127.0.0.1:{}'\n", self.port)
    }

    /// Waits for a message to an address that contains a text, and removes it.
    pub fn take(&self, to: &str, part: &str) -> String {
        eventually(&format!("an e-mail to {to} with {part:?}"), || {
            let mut messages = self.messages.lock().unwrap();
            let at = messages.iter().position(|(recipient, text)| recipient == to && text.contains(part))?;
            Some(messages.remove(at).1)
        })
    }

    /// From now on answers a command with a negative response, or none.
    pub fn refuse(&self, refusal: Option<[&'static str; 2]>) {
        *self.refusal.lock().unwrap() = (refusal, false);
    }

    /// Whether the present refusal was sent.
    pub fn has_refused(&self) -> bool {
        self.refusal.lock().unwrap().1
    }

    /// The recipients of the messages that were not taken.
    pub fn unread(&self) -> Vec<String> {
        self.messages.lock().unwrap().iter().map(|(to, _)| to.clone()).collect()
    }
}

fn serve(mut stream: &TcpStream, messages: &Messages, refusal: &Refusal) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines().map_while(Result::ok);
    let mut to = None;
    stream.write_all(b"220 localhost\r\n")?;
    while let Some(line) = lines.next() {
        let command = line.split(' ').next().unwrap_or_default();
        if let (Some([refused, response]), was_sent) = &mut *refusal.lock().unwrap()
            && *refused == command
        {
            *was_sent = true;
            write!(stream, "{response}\r\n")?;
            continue;
        }
        match command {
            "EHLO" => stream.write_all(b"250-localhost\r\n250-AUTH PLAIN\r\n")?,
            "AUTH" => {
                stream.write_all(b"235 2.7.0 welcome\r\n")?;
                continue;
            }
            "MAIL" => to = None,
            "RCPT" => to = line.split(['<', '>']).nth(1).map(str::to_owned),
            "DATA" => {
                stream.write_all(b"354 go on\r\n")?;
                let text = Vec::from_iter(lines.by_ref().take_while(|line| line != ".")).join("\n");
                messages.lock().unwrap().push((to.take().unwrap(), decoded(&text)));
            }
            "QUIT" => return stream.write_all(b"221 bye\r\n"),
            _ => return stream.write_all(b"502 not implemented\r\n"),
        }
        stream.write_all(b"250 OK\r\n")?;
    }
    Ok(())
}

/// A message with its body decoded.
fn decoded(message: &str) -> String {
    let (head, body) = message.split_once("\n\n").unwrap();
    let bytes = if head.contains("Encoding: base64") {
        data_encoding::BASE64.decode(body.replace('\n', "").as_bytes()).unwrap()
    } else if head.contains("Encoding: quoted-printable") {
        let body = body.replace("=\n", "");
        let mut parts = body.split('=');
        let first = parts.next().unwrap().bytes();
        let escaped = parts.flat_map(|part| u8::from_str_radix(&part[..2], 16).into_iter().chain(part[2..].bytes()));
        first.chain(escaped).collect()
    } else {
        body.into()
    };
    format!("{head}\n\n{}", String::from_utf8(bytes).unwrap().replace('\r', ""))
}

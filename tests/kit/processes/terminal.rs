//! A command on a pseudo-terminal, which a test reads and types into.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};

use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, OptionalActions, Winsize, tcgetattr, tcsetattr, tcsetwinsize};
use tokio::process::Child;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::processes::{Cluster, PATIENCE};

/// A terminal that records the output, and responds to no escape sequence.
pub struct Terminal {
    /// The user's end.
    pub keys: File,
    /// The end of the program, so that its modes can be seen afterwards.
    pub line: File,
    pub shown: mpsc::UnboundedReceiver<Vec<u8>>,
    /// The output that no call of `shows` has consumed.
    pub text: String,
    pub program: Child,
}

impl Terminal {
    pub fn start(cluster: &Cluster, arguments: &[&str]) -> Self {
        Self::of_kind("xterm", (24, 80), cluster, arguments)
    }

    pub fn of_kind(kind: &str, (ws_row, ws_col): (u16, u16), cluster: &Cluster, arguments: &[&str]) -> Self {
        let keys = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&keys).unwrap();
        unlockpt(&keys).unwrap();
        let size = Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&keys, size).unwrap();
        let name = ptsname(&keys, Vec::new()).unwrap().into_string().unwrap();
        let line = OpenOptions::new().read(true).write(true).open(name).unwrap();
        let mut command = cluster.command(arguments);
        command.stdin(line.try_clone().unwrap()).stdout(line.try_clone().unwrap()).stderr(line.try_clone().unwrap());
        let program = command.env("TERM", kind).kill_on_drop(true).spawn().unwrap();
        let (sender, shown) = mpsc::unbounded_channel();
        let keys = File::from(keys);
        let mut screen = keys.try_clone().unwrap();
        std::thread::Builder::new().spawn(move || read(&mut screen, &sender)).unwrap();
        Self { keys, line, shown, text: String::new(), program }
    }

    /// Waits until this word is shown.
    pub async fn shows(&mut self, word: &str) {
        while !self.text.contains(word) {
            let bytes = timeout(PATIENCE, self.shown.recv()).await;
            let bytes = bytes.unwrap_or_else(|_| panic!("{word} is not shown: {:?}", self.text)).expect("a screen");
            self.text.push_str(&String::from_utf8_lossy(&bytes));
        }
        let end = self.text.find(word).unwrap() + word.len();
        self.text.drain(..end);
    }

    /// Waits until this text is shown, in whatever colours.
    pub async fn shows_in_any_colour(&mut self, text: &str) {
        loop {
            let mut parts = self.text.split("\u{1b}[");
            let mut plain = parts.next().unwrap().to_owned();
            plain.extend(parts.map(|part| part.split_once(char::is_alphabetic).map_or("", |(_, rest)| rest)));
            if let Some((_, rest)) = plain.split_once(text) {
                self.text = rest.to_owned();
                return;
            }
            let bytes = timeout(PATIENCE, self.shown.recv()).await;
            let bytes = bytes.unwrap_or_else(|_| panic!("{text} is not shown: {plain:?}")).expect("a screen");
            self.text.push_str(&String::from_utf8_lossy(&bytes));
        }
    }

    pub fn types(&mut self, text: &str) {
        self.keys.write_all(text.as_bytes()).unwrap();
    }

    /// Whether lines are edited by the terminal, as a shell expects.
    pub fn is_given_back(&self) -> bool {
        tcgetattr(&self.line).unwrap().local_modes.contains(LocalModes::ICANON | LocalModes::ECHO)
    }

    /// Switches to line mode without echo, as a shell does while the program is stopped.
    pub fn wait_for_enter(&self) {
        let mut modes = tcgetattr(&self.line).unwrap();
        modes.local_modes |= LocalModes::ICANON;
        tcsetattr(&self.line, OptionalActions::Now, &modes).unwrap();
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.program.id().unwrap().try_into().unwrap()).unwrap(), signal).unwrap();
    }

    pub async fn status(&mut self) -> Option<i32> {
        timeout(PATIENCE, self.program.wait()).await.expect("an end").unwrap().code()
    }
}

/// Forwards the output.
fn read(screen: &mut File, sender: &mpsc::UnboundedSender<Vec<u8>>) {
    let mut bytes = [0; 4096];
    while let Ok(count) = screen.read(&mut bytes) {
        if sender.send(bytes[..count].to_vec()).is_err() {
            return;
        }
    }
}

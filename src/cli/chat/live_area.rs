//! Draws the live area at the bottom of the terminal, and prints above it, into the terminal's own scrollback.
//!
//! All moves of the cursor are relative to the place where it stood last, and the terminal is never asked for anything: its
//! answer could be lost or late, most of all while somebody resizes it. A terminal that becomes narrower wraps the rows of the
//! live area before this program knows. So the rows that the old live area takes now are counted from what was drawn
//! ([`View::rows_above_cursor`]).
//!
//! A copy of the input may stay in the scrollback:
//! - if something is drawn in the moment between the change of the terminal and the signal that tells it, and the input was wider
//!   than the terminal is then;
//! - if the live area stands at the top of the screen. A terminal that wraps it moves its first rows into the scrollback, where
//!   nothing can clear them.

use std::io::{self, Write, stdin, stdout};
use std::os::fd::{AsFd, OwnedFd};
use std::sync::Once;
use std::time::Duration;

use crossterm::cursor::{MoveToColumn, MoveUp, Show};
use crossterm::event::{self, DisableBracketedPaste, EnableBracketedPaste, Event};
use crossterm::style::Print;
use crossterm::terminal::{self, BeginSynchronizedUpdate, Clear, ClearType, EndSynchronizedUpdate};
use crossterm::{execute, queue};
use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::retry_on_intr;
use rustix::process::{Signal as ProcessSignal, kill_current_process_group};
use rustix::termios::{OptionalActions, tcgetattr, tcsetattr};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::Instant;

use crate::chat::view::View;
use crate::failure::Kind;
use crate::wrap::{cut, painted_rows, size};

/// The size of a terminal has settled when it has not changed for so long. While somebody drags its border, what we know of the
/// size is old: tmux tells it every 250 ms.
const RESIZE_WAIT: Duration = Duration::from_millis(300);
/// After Ctrl-Z, nothing is drawn for so long, unless the signal to go on comes.
const CONTINUE_WAIT: Duration = Duration::from_millis(100);
/// How long this process may take to end after its terminal was closed.
const END_WAIT: Duration = Duration::from_secs(2);

/// The live area of a terminal. Dropping it gives the terminal back as it was.
pub(crate) struct LiveArea {
    /// What was drawn last.
    view: View,
    keys: AsyncFd<OwnedFd>,
    resized: Signal,
    continued: Signal,
    settled_at: Instant,
}

impl LiveArea {
    /// Takes the terminal: keys come one by one from now on.
    pub(crate) fn open() -> io::Result<Self> {
        give_back_at_a_panic();
        end_with_terminal(stdin().as_fd().try_clone_to_owned()?)?;
        let keys = watch(stdin().as_fd().try_clone_to_owned()?)?;
        let resized = signal(SignalKind::window_change())?;
        let continued = signal(SignalKind::from_raw(ProcessSignal::CONT.as_raw()))?;
        take()?;
        Ok(Self { view: View::default(), keys, resized, continued, settled_at: Instant::now() })
    }

    /// Waits for keys, for what is pasted, and for another size of the terminal. Takes the terminal again when this process goes on
    /// after it was stopped. Cancel-safe.
    pub(crate) async fn events(&mut self) -> io::Result<Vec<Event>> {
        loop {
            let events = waiting_events(self.keys.get_ref())?;
            if !events.is_empty() {
                return Ok(events);
            }
            tokio::select! {
                ready = self.keys.readable() => ready?.clear_ready(),
                _ = self.resized.recv() => {
                    self.settled_at = Instant::now() + RESIZE_WAIT;
                    return Ok(Vec::new());
                }
                _ = self.continued.recv() => {
                    // A shell had the terminal meanwhile. What it wrote there stays.
                    self.view = View::default();
                    self.settled_at = Instant::now();
                    give_back();
                    take()?;
                    return Ok(Vec::new());
                }
            }
        }
    }

    /// Nothing should be drawn before this time.
    pub(crate) fn settled_at(&self) -> Instant {
        self.settled_at
    }

    /// Prints these texts above the live area, and shows this view in it.
    pub(crate) fn draw(&mut self, printed: &[String], view: View) -> io::Result<()> {
        let (rows, columns) = size();
        let view = view.fit(rows);
        let mut bytes = Vec::new();
        // Terminals that know this show all changes at once.
        queue!(bytes, BeginSynchronizedUpdate)?;
        self.clear(&mut bytes, columns)?;
        for row in printed.iter().flat_map(|text| painted_rows(text, columns)) {
            write!(bytes, "{row}\r\n")?;
        }
        write!(bytes, "{}", view.rows.join("\r\n"))?;
        let (row, column) = view.cursor;
        move_up(&mut bytes, view.rows.len().saturating_sub(row + 1))?;
        // Writes again what stands before the cursor: how many columns it takes, each terminal knows best.
        let before = view.rows.get(row).map(|row| cut(row, column)).unwrap_or_default();
        write!(bytes, "\r{before}")?;
        queue!(bytes, EndSynchronizedUpdate)?;
        self.view = view;
        print(&bytes)
    }

    pub(crate) fn ring(&self) -> io::Result<()> {
        execute!(stdout(), Print('\u{7}'))
    }

    /// Stops this process as Ctrl-Z does.
    pub(crate) fn suspend(&mut self) -> io::Result<()> {
        self.leave()?;
        // The shell waits for all processes that it started for this command.
        kill_current_process_group(ProcessSignal::TSTP)?;
        // The signal to go on comes soon, or never where no shell could have sent it.
        self.settled_at = Instant::now() + CONTINUE_WAIT;
        take()
    }

    /// Clears the live area, and gives the terminal back.
    fn leave(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.clear(&mut bytes, size().1)?;
        self.view = View::default();
        let printed = print(&bytes);
        give_back();
        printed
    }

    /// Sets the cursor to the beginning of the live area, and clears all from there on.
    fn clear(&self, bytes: &mut Vec<u8>, columns: usize) -> io::Result<()> {
        move_up(bytes, self.view.rows_above_cursor(columns))?;
        // What is cleared from the first character of the screen on, tmux moves into the scrollback.
        queue!(bytes, MoveToColumn(1), Clear(ClearType::FromCursorDown), MoveToColumn(0), Clear(ClearType::CurrentLine))
    }
}

impl Drop for LiveArea {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to give back.
        let _ = self.leave();
    }
}

/// Terminals move by one row if they are told to move by none.
fn move_up(bytes: &mut Vec<u8>, rows: usize) -> io::Result<()> {
    if rows > 0 { queue!(bytes, MoveUp(cells(rows))) } else { Ok(()) }
}

/// A number of rows or columns, as terminals count them.
fn cells(count: usize) -> u16 {
    u16::try_from(count).unwrap_or(u16::MAX)
}

fn print(bytes: &[u8]) -> io::Result<()> {
    let mut stdout = stdout().lock();
    stdout.write_all(bytes)?;
    stdout.flush()
}

#[expect(deprecated, reason = "the danger is a type whose descriptor changes, and that of an OwnedFd does not")]
fn watch(keys: OwnedFd) -> io::Result<AsyncFd<OwnedFd>> {
    AsyncFd::with_interest(keys, Interest::READABLE)
}

/// What has arrived, without waiting.
fn waiting_events(keys: &OwnedFd) -> io::Result<Vec<Event>> {
    let mut events = Vec::new();
    loop {
        let has_keys = has_keys(keys)?;
        if !event::poll(Duration::ZERO)? {
            if has_keys {
                // crossterm is told of keys once, and forgets them if a signal comes with them, or more than it reads at once. They would wait
                // for the next key. Setting the terminal's modes makes the kernel tell of them again.
                tcsetattr(keys, OptionalActions::Now, &tcgetattr(keys)?)?;
            }
            return Ok(events);
        }
        events.push(event::read()?);
    }
}

/// Whether keys can be read. Fails when the terminal is closed: crossterm would read its end again and again, and never return.
fn has_keys(keys: &OwnedFd) -> io::Result<bool> {
    let mut state = [PollFd::new(keys, PollFlags::IN)];
    // A signal may come meanwhile, such as that of another size.
    retry_on_intr(|| rustix::event::poll(&mut state, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })))?;
    if state[0].revents().intersects(PollFlags::HUP | PollFlags::ERR) {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "closed"));
    }
    Ok(state[0].revents().contains(PollFlags::IN))
}

/// Ends this process some time after the terminal was closed. If that happens just before crossterm reads, it does so again
/// and again, and nothing else runs.
fn end_with_terminal(keys: OwnedFd) -> io::Result<()> {
    let wait = move || {
        while rustix::event::poll(&mut [PollFd::new(&keys, PollFlags::empty())], None).is_err() {}
        std::thread::sleep(END_WAIT);
        std::process::exit(Kind::Interrupted.exit_status().into());
    };
    std::thread::Builder::new().name("terminal".into()).spawn(wait).map(drop)
}

fn take() -> io::Result<()> {
    terminal::enable_raw_mode()?;
    execute!(stdout(), EnableBracketedPaste).inspect_err(|_| give_back())
}

/// Ends what [`take`] began.
fn give_back() {
    let _ = execute!(stdout(), DisableBracketedPaste, Show);
    let _ = terminal::disable_raw_mode();
}

/// A panic may end this process at once, and its message needs a sane terminal.
fn give_back_at_a_panic() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if terminal::is_raw_mode_enabled().unwrap_or_default() {
                let _ = execute!(stdout(), MoveToColumn(0), Clear(ClearType::FromCursorDown));
                give_back();
            }
            print(panic);
        }));
    });
}

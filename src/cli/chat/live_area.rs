//! Draws the live area at the bottom of the terminal, and prints above it, into the terminal's own scrollback.
//!
//! All cursor movements are relative, and the cursor's position is never queried, because the terminal's response could
//! be late or lost, especially during a resize. A terminal that becomes narrower rewraps the live area before this
//! program notices. The height of the old live area is therefore computed from what was drawn
//! ([`View::rows_above_cursor`]).
//!
//! A stale copy of the input can remain in the scrollback in two cases:
//! - The area is drawn between a resize and its SIGWINCH, and the input is wider than the resized terminal.
//! - The area is at the top of the screen. Rewrapping then pushes its first rows into the scrollback, where they cannot
//!   be cleared.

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
use crate::display::wrap::{cut, painted_rows, size};
use crate::failure::Kind;

/// How long drawing pauses after a resize. While the user drags the window's border, the known size is stale, because
/// tmux reports it only every 250 ms.
const RESIZE_WAIT: Duration = Duration::from_millis(300);
/// How long drawing pauses after Ctrl-Z, unless SIGCONT arrives first.
const CONTINUE_WAIT: Duration = Duration::from_millis(100);
/// How long this process may take to end after its terminal was closed.
const END_WAIT: Duration = Duration::from_secs(2);

/// The live area of a terminal. Dropping it restores the terminal's modes.
pub(crate) struct LiveArea {
    /// What was drawn last.
    view: View,
    keys: AsyncFd<OwnedFd>,
    resized: Signal,
    continued: Signal,
    settled_at: Instant,
}

impl LiveArea {
    /// Puts the terminal into raw mode, so that keys arrive one by one.
    pub(crate) fn open() -> io::Result<Self> {
        restore_terminal_on_panic();
        end_with_terminal(stdin().as_fd().try_clone_to_owned()?)?;
        let keys = watch(stdin().as_fd().try_clone_to_owned()?)?;
        let resized = signal(SignalKind::window_change())?;
        let continued = signal(SignalKind::from_raw(ProcessSignal::CONT.as_raw()))?;
        enter_raw_mode()?;
        Ok(Self { view: View::default(), keys, resized, continued, settled_at: Instant::now() })
    }

    /// Waits for keys or pasted text. Returns no events after a resize or SIGCONT, so that the caller redraws. SIGCONT
    /// also re-enters raw mode. Cancel-safe.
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
                    // The shell has used the terminal meanwhile. Forget the old view, so that its output is not erased.
                    self.view = View::default();
                    self.settled_at = Instant::now();
                    restore_terminal();
                    enter_raw_mode()?;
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
        // Terminals that support synchronized updates show all changes at once.
        queue!(bytes, BeginSynchronizedUpdate)?;
        self.clear(&mut bytes, columns)?;
        for row in printed.iter().flat_map(|text| painted_rows(text, columns)) {
            write!(bytes, "{row}\r\n")?;
        }
        write!(bytes, "{}", view.rows.join("\r\n"))?;
        let (row, column) = view.cursor;
        move_up(&mut bytes, view.rows.len().saturating_sub(row + 1))?;
        // Position the cursor by rewriting the text before it, because terminals disagree about character widths.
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
        // Stop the whole process group, because the shell waits for every process of the job.
        kill_current_process_group(ProcessSignal::TSTP)?;
        // SIGCONT arrives soon, or never if there is no shell with job control.
        self.settled_at = Instant::now() + CONTINUE_WAIT;
        enter_raw_mode()
    }

    /// Clears the live area and restores the terminal.
    fn leave(&mut self) -> io::Result<()> {
        let mut bytes = Vec::new();
        self.clear(&mut bytes, size().1)?;
        self.view = View::default();
        let printed = print(&bytes);
        restore_terminal();
        printed
    }

    /// Moves the cursor to the start of the live area, and clears everything after it.
    fn clear(&self, bytes: &mut Vec<u8>, columns: usize) -> io::Result<()> {
        move_up(bytes, self.view.rows_above_cursor(columns))?;
        // Clear in two steps, because tmux copies the screen into the scrollback when it is cleared from its first
        // cell.
        queue!(bytes, MoveToColumn(1), Clear(ClearType::FromCursorDown), MoveToColumn(0), Clear(ClearType::CurrentLine))
    }
}

impl Drop for LiveArea {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = self.leave();
    }
}

/// Moves the cursor up. Zero rows are skipped, because terminals treat a count of 0 as 1.
fn move_up(bytes: &mut Vec<u8>, rows: usize) -> io::Result<()> {
    if rows > 0 { queue!(bytes, MoveUp(cells(rows))) } else { Ok(()) }
}

/// Converts a number of rows or columns to the terminal's type, saturating.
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

/// Reads the events that have already arrived, without blocking.
fn waiting_events(keys: &OwnedFd) -> io::Result<Vec<Event>> {
    let mut events = Vec::new();
    loop {
        let has_keys = has_keys(keys)?;
        if !event::poll(Duration::ZERO)? {
            if has_keys {
                // crossterm is notified of input only once. It misses input that arrives with a signal or exceeds one
                // read, which would then wait for the next key. Setting the terminal's modes makes the kernel notify it
                // again.
                tcsetattr(keys, OptionalActions::Now, &tcgetattr(keys)?)?;
            }
            return Ok(events);
        }
        events.push(event::read()?);
    }
}

/// Whether input is ready. Fails if the terminal is closed, because crossterm would then loop forever on end-of-file.
fn has_keys(keys: &OwnedFd) -> io::Result<bool> {
    let mut state = [PollFd::new(keys, PollFlags::IN)];
    // A signal such as SIGWINCH may interrupt the call.
    retry_on_intr(|| rustix::event::poll(&mut state, Some(&Timespec { tv_sec: 0, tv_nsec: 0 })))?;
    if state[0].revents().intersects(PollFlags::HUP | PollFlags::ERR) {
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "closed"));
    }
    Ok(state[0].revents().contains(PollFlags::IN))
}

/// Starts a thread that exits the process [`END_WAIT`] after the terminal closes. If the terminal closes just before
/// crossterm reads, crossterm loops forever and blocks the normal shutdown.
fn end_with_terminal(keys: OwnedFd) -> io::Result<()> {
    let wait = move || {
        while rustix::event::poll(&mut [PollFd::new(&keys, PollFlags::empty())], None).is_err() {}
        std::thread::sleep(END_WAIT);
        std::process::exit(Kind::Interrupted.exit_status().into());
    };
    std::thread::Builder::new().name("terminal".into()).spawn(wait).map(drop)
}

fn enter_raw_mode() -> io::Result<()> {
    terminal::enable_raw_mode()?;
    execute!(stdout(), EnableBracketedPaste).inspect_err(|_| restore_terminal())
}

/// Undoes [`enter_raw_mode`].
fn restore_terminal() {
    let _ = execute!(stdout(), DisableBracketedPaste, Show);
    let _ = terminal::disable_raw_mode();
}

/// Installs a panic hook that restores the terminal. A panic may abort without running destructors, and raw mode would
/// garble its message.
fn restore_terminal_on_panic() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if terminal::is_raw_mode_enabled().unwrap_or_default() {
                let _ = execute!(stdout(), MoveToColumn(0), Clear(ClearType::FromCursorDown));
                restore_terminal();
            }
            print(panic);
        }));
    });
}

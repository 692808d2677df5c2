//! The interactive interface: the `gaggle` prompt, where a line is a command, and CHAT, where a line is a post.
//!
//! Posts and command output go into the terminal's own scrollback. Below them, a live area of a few rows shows the
//! input and a status line. [`Chat`] is a state machine that takes keys, responses and feed events ([`arrivals`]), and
//! returns [`Effect`]s. [`view`] lays out the live area, [`live_area`] draws it, and
//! [`prompt`](crate::commands::interactive::prompt) connects them to the session.
//!
//! The two modes are the variants of [`Place`]. The `chat` command switches from the prompt to CHAT. Quitting returns
//! to the mode in which the program started, or exits if it is already there.
//!
//! A rejected post is never lost: it returns to the input, or is printed with its error. A post whose outcome is
//! unknown keeps its request id, so sending it again cannot duplicate it.

mod arrivals;
mod completion;
mod editor;
mod history;
pub(crate) mod live_area;
pub(crate) mod mistakes;
#[cfg(test)]
mod tests;
mod view;

use std::collections::{BTreeMap, VecDeque};

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

pub(crate) use completion::{CommandHelp, Names};
pub(crate) use history::History;

use crate::display::escape::{escape, escape_lines};
use crate::failure::Failure;
use crate::input::text_within;
use crate::output::{Output, Paint};
use crate::session::notice_text;
use completion::{Completion, Known};
use editor::{Editor, Way};
use gaggle_base::convert;
use gaggle_base::id::{PostText, RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::text::TextLimit;
use gaggle_client::{HostId, Notice, PostId, ProcessId};
use mistakes::{is_private, needs_confirmation, not_a_post, recipient};

/// The last line of the help in CHAT.
const CHAT_HELP_FOOTER: &str = "Any other line is posted. Alt-Enter inserts a line break, // starts a post with a slash, and Tab completes @names, commands and post ids.";

/// The mode, which decides how a line is interpreted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The prompt of `gaggle`: a line is a command.
    Prompt,
    /// CHAT: a line is a post, or a command if it starts with a slash.
    Chat,
}

/// A parsed line of CHAT.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Said<'a> {
    /// A post with this text.
    Post(&'a str),
    /// A command, without its slash.
    Command(&'a str),
}

impl<'a> Said<'a> {
    /// Parses a line. One slash starts a command, and two start a post that begins with a slash.
    pub(crate) fn of(line: &'a str) -> Self {
        match line.trim_start().strip_prefix('/') {
            Some(rest) if rest.starts_with('/') => Self::Post(rest),
            Some(rest) => Self::Command(rest.trim()),
            None => Self::Post(line),
        }
    }
}

/// The question before a post that [`needs_confirmation`].
const MEANT_AS_POST: &str = "commands start with /; press Enter again to post this";

/// How the user quit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Left {
    /// By QUIT, or the end of the input.
    ByCommand,
    /// By Ctrl-C.
    ByInterrupt,
}

/// An action that [`Chat`] asks its caller to perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Print this text above the live area. It is already escaped, and may contain colours.
    Print(String),
    /// Make a post.
    Post(RequestId, PostText),
    /// Run a command.
    Run(RequestId, String),
    /// Add this to the history's file.
    Remember(String),
    /// Ring the terminal's bell.
    Ring,
    /// Suspend the process and return to the shell, as Ctrl-Z does.
    Suspend,
    /// CHAT begins: read the timeline, and follow it.
    Follow,
    /// CHAT has ended, and the prompt is back.
    Unfollow,
    /// Exit the program.
    Leave(Left),
}

/// Whether the bell rings for mentions, replies and direct messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bell {
    On,
    Off,
}

/// The logged-in user.
#[derive(Debug, Clone)]
pub(crate) struct Me {
    /// The name as it is shown.
    pub(crate) name: String,
    /// The account's id.
    pub(crate) user: UserId,
}

/// A post or a command that was sent and has not finished.
#[derive(Debug)]
struct Pending {
    id: RequestId,
    typed: String,
    since: Wall,
    until: Until,
    is_answered: bool,
}

/// The event that finishes a pending request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Until {
    /// A command is finished when its response arrives.
    #[default]
    Answered,
    /// A post is finished when the feed shows it, so that it moves from the live area to the scrollback without a gap.
    Shown,
}

/// The state of the prompt and of CHAT.
pub(crate) struct Chat {
    me: Me,
    output: Output,
    /// The mode in which the program started.
    first: Place,
    place: Place,
    new_id: Box<dyn FnMut() -> RequestId>,
    bell: Bell,
    input: Editor,
    /// The columns of the terminal.
    columns: usize,
    history: History,
    known: Known,
    completion: Option<Completion>,
    /// A multi-line paste, held while the user chooses how to send it.
    pasted: Option<String>,
    /// Why the last line was not sent, or was rejected.
    refusal: Option<String>,
    pending: Vec<Pending>,
    /// The request ids of posts whose outcome is unknown, by their typed text. Sending the same text again reuses the
    /// id, so the post takes effect once.
    retry_ids: BTreeMap<String, RequestId>,
    /// Other users who posted recently, with the time of their latest post, newest first.
    recent_authors: Vec<(String, Wall)>,
    /// The printed posts, newest first, each with the edit time of the revision that was printed.
    printed: VecDeque<(PostId, Option<Hlc>)>,
    /// The day of the last post that was printed.
    day: String,
    /// The host and process that serve the session, or `None` during a failover.
    served_by: Option<(HostId, ProcessId)>,
    limit: TextLimit,
}

impl Chat {
    pub(crate) fn new(
        me: Me,
        served_by: Option<(HostId, ProcessId)>,
        output: Output,
        place: Place,
        history: History,
        new_id: Box<dyn FnMut() -> RequestId>,
    ) -> Self {
        Self {
            me,
            output,
            first: place,
            place,
            new_id,
            bell: Bell::Off,
            input: Editor::default(),
            columns: 80,
            history,
            known: Known::default(),
            completion: None,
            pasted: None,
            refusal: None,
            pending: Vec::new(),
            retry_ids: BTreeMap::new(),
            recent_authors: Vec::new(),
            printed: VecDeque::new(),
            day: String::new(),
            served_by,
            limit: TextLimit::default(),
        }
    }

    pub(crate) fn set_limit(&mut self, limit: TextLimit) {
        self.limit = limit;
    }

    pub(crate) fn set_bell(&mut self, bell: Bell) {
        self.bell = bell;
    }

    /// Sets the commands for help and completion, and adds the built-in ones.
    pub(crate) fn set_commands(&mut self, commands: Vec<CommandHelp>) {
        let own = [
            ("chat", "Read and post live"),
            ("bell", "Ring the bell on mentions and replies"),
            ("help", "List the commands"),
            ("quit", "Exit"),
        ];
        let own = own.map(|(name, about)| CommandHelp::plain(name, about));
        self.known.commands = commands.into_iter().chain(own).collect();
    }

    /// Sets the user names for Tab completion.
    pub(crate) fn set_people(&mut self, people: Vec<String>) {
        self.known.people = people.into_iter().collect();
    }

    /// Handles a notice about the connection. A failover only updates the status line, but missing entries are reported
    /// in the scrollback.
    pub(crate) fn handle_notice(&mut self, notice: &Notice) -> Vec<Effect> {
        match notice {
            Notice::Reconnecting => self.served_by = None,
            Notice::Moved { host, process } => self.served_by = Some((*host, *process)),
            Notice::Missing { .. } | Notice::FeedWaits { .. } => {
                return vec![Effect::Print(escape(&notice_text(notice).1))];
            }
        }
        Vec::new()
    }

    /// The typed lines of the requests that have no response yet.
    pub(crate) fn unanswered(&self) -> BTreeMap<RequestId, String> {
        let left = self.pending.iter().filter(|pending| !pending.is_answered);
        left.map(|pending| (pending.id.clone(), pending.typed.clone())).collect()
    }

    /// The unsent input, such as a rejected post.
    pub(crate) fn typed(&self) -> Option<&str> {
        Some(self.input.text()).filter(|text| !text.is_empty())
    }

    pub(crate) fn set_columns(&mut self, columns: usize) {
        self.columns = columns;
    }

    /// The user's name.
    pub(crate) fn name(&self) -> &str {
        &self.me.name
    }

    pub(crate) fn place(&self) -> Place {
        self.place
    }

    /// The prefix of commands in the current mode.
    pub(crate) fn prefix(&self) -> &'static str {
        match self.place {
            Place::Prompt => "",
            Place::Chat => "/",
        }
    }

    /// Handles a key press.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the editor knows the other keys")]
    pub(crate) fn handle_key(&mut self, key: KeyEvent, now: Wall) -> Vec<Effect> {
        let was_asked = self.refusal.take().is_some_and(|message| message == MEANT_AS_POST);
        if let Some(pasted) = self.pasted.take() {
            return self.handle_choice(key, &pasted, now);
        }
        let is_plain = !key.modifiers.intersects(KeyModifiers::ALT | KeyModifiers::CONTROL | KeyModifiers::SHIFT);
        let is_control = |character| key == KeyEvent::new(KeyCode::Char(character), KeyModifiers::CONTROL);
        if key.code == KeyCode::Tab {
            self.complete();
            return Vec::new();
        }
        self.completion = None;
        match key.code {
            KeyCode::Enter if is_plain && !was_asked && self.would_publish(self.input.text()) => {
                self.refusal = Some(MEANT_AS_POST.to_owned());
            }
            KeyCode::Enter if is_plain => {
                let typed = self.input.take();
                return self.submit(&typed, now);
            }
            KeyCode::Enter => self.input.insert("\n"),
            KeyCode::Up => self.step(Way::Up),
            KeyCode::Down => self.step(Way::Down),
            _ if is_control('c') && self.input.text().is_empty() => return self.leave(Left::ByInterrupt),
            _ if is_control('c') => {
                // The Up key can recall the discarded line. It may be a secret, so it is not written to the file.
                let typed = self.input.take();
                self.remember(&typed);
            }
            _ if is_control('d') && self.input.text().is_empty() => return self.leave(Left::ByCommand),
            _ if is_control('z') => return vec![Effect::Suspend],
            _ => self.input.handle_key(key),
        }
        Vec::new()
    }

    fn would_publish(&self, typed: &str) -> bool {
        let is_doubtful = |text| needs_confirmation(text) && recipient(text).is_none();
        self.place == Place::Chat && matches!(Said::of(typed), Said::Post(text) if is_doubtful(text))
    }

    /// Handles pasted text. Several lines could be one text or one post or command each, so the user is asked, unless
    /// they continue existing input.
    pub(crate) fn handle_paste(&mut self, text: &str) {
        let text = convert::plain(text);
        let text = text.trim_matches('\n');
        self.completion = None;
        self.refusal = None;
        if let Some(earlier) = self.pasted.take() {
            self.input.insert(&format!("{earlier}\n"));
        }
        match text.contains('\n') && self.input.text().is_empty() {
            true => self.pasted = Some(text.to_owned()),
            false => self.input.insert(text),
        }
    }

    /// Handles the key after a multi-line paste. Enter keeps the lines as one text, Tab sends each, and Esc discards
    /// them. A user who misses the question and keeps typing only edits the text, and posts nothing.
    #[expect(clippy::wildcard_enum_match_arm, reason = "other keys are no answer")]
    fn handle_choice(&mut self, key: KeyEvent, pasted: &str, now: Wall) -> Vec<Effect> {
        match key.code {
            KeyCode::Enter => self.input.insert(pasted),
            KeyCode::Tab => {
                let lines = pasted.lines().filter(|line| !line.trim().is_empty());
                let place = self.place;
                let take = |line| match place {
                    Place::Chat => self.post(line, now),
                    Place::Prompt => self.submit(line, now),
                };
                return lines.flat_map(take).collect();
            }
            KeyCode::Esc => {}
            KeyCode::Char('c') if key.modifiers == KeyModifiers::CONTROL => {}
            _ => {
                self.input.insert(pasted);
                return self.handle_key(key, now);
            }
        }
        Vec::new()
    }

    fn complete(&mut self) {
        let prefix = self.prefix();
        let next = match self.completion.take() {
            Some(Completion { candidates, taken, part }) => {
                Some(Completion { taken: (taken + 1) % candidates.len(), candidates, part })
            }
            None => self.known.complete(&self.input.text()[..self.input.cursor()], prefix),
        };
        let Some(mut completion) = next else { return };
        let text = format!("{} ", completion.candidates[completion.taken].text);
        self.input.replace(completion.part.clone(), &text);
        completion.part.end = completion.part.start + text.len();
        self.completion = Some(completion).filter(|completion| completion.candidates.len() > 1);
    }

    /// Moves the cursor by one row, or browses the history if it is already on the first or last row.
    fn step(&mut self, way: Way) {
        if !self.input.move_row(way, self.input_columns())
            && let Some(text) = self.history.step(way, self.input.text())
        {
            self.input.set(text);
        }
    }

    fn remember(&mut self, typed: &str) -> Vec<Effect> {
        let texts = self.history.take_draft().into_iter().chain([typed.to_owned()]);
        texts.filter(|text| self.history.add(text) && !is_private(text)).map(Effect::Remember).collect()
    }

    /// Runs or posts a finished line.
    fn submit(&mut self, typed: &str, now: Wall) -> Vec<Effect> {
        if typed.trim().is_empty() {
            return Vec::new();
        }
        let first_word = typed.split_whitespace().next().unwrap_or_default().trim_start_matches('/');
        let is_command = self.place == Place::Prompt || matches!(Said::of(typed), Said::Command(_));
        if is_command && first_word.eq_ignore_ascii_case("password") {
            return vec![Effect::Print("to set a password, run `gaggle password` in a shell".into())];
        }
        let mut effects = self.remember(typed);
        if self.place == Place::Prompt {
            let echo = self.output.paint(Paint::Dim, &format!("gaggle> {}", escape_lines(typed)));
            effects.push(Effect::Print(echo));
        }
        match (Said::of(typed), self.place) {
            (Said::Command(command), _) | (Said::Post(command), Place::Prompt) => {
                effects.extend(self.command(command.trim(), typed, now));
            }
            (Said::Post(text), Place::Chat) => {
                effects.extend(self.post(text, now));
                if effects.iter().any(|effect| matches!(effect, Effect::Post(..))) {
                    effects.extend(self.missed_slash(typed));
                }
            }
        }
        effects
    }

    /// Returns a hint if a post looks like a command without its slash, such as `join ann` or `delete last`.
    fn missed_slash(&self, typed: &str) -> Option<Effect> {
        let typed = typed.trim();
        let (first_word, rest) = typed.split_once(' ').unwrap_or((typed, ""));
        let command = self.known.commands.iter().find(|known| known.name.eq_ignore_ascii_case(first_word));
        let is_meant = match command.map(|command| (command.names, command.arguments.as_str())) {
            Some((Names::Person, _)) => self.known.people.iter().any(|known| known.eq_ignore_ascii_case(rest)),
            Some((Names::Post, "POST")) => self.known.has_post(rest),
            Some((Names::Post, _)) => self.known.has_post(rest.split(' ').next().unwrap_or_default()),
            Some((Names::Other, _)) | None => false,
        };
        let hint = format!("this line was posted. If you meant the command, type /delete last, then /{typed}");
        is_meant.then_some(Effect::Print(hint))
    }

    fn command(&mut self, command: &str, typed: &str, now: Wall) -> Vec<Effect> {
        let line = command.to_ascii_lowercase();
        let mut words = line.split_whitespace();
        // Built-in commands ignore extra words, because users of other chats are used to adding a message to /quit.
        match (words.next().unwrap_or_default(), self.place) {
            (first_word, _) if matches!(words.clone().collect::<Vec<_>>()[..], ["--help" | "-h"]) => {
                vec![Effect::Print(self.help(Some(first_word)))]
            }
            ("quit" | "exit", _) => self.leave(Left::ByCommand),
            ("help" | "?" | "", _) => vec![Effect::Print(self.help(words.next()))],
            ("bell", _) => {
                self.bell = match (words.next(), self.bell) {
                    (Some("off"), _) | (None, Bell::On) => Bell::Off,
                    (Some(_), _) | (None, Bell::Off) => Bell::On,
                };
                let message = match self.bell {
                    Bell::On => "the bell is on for mentions and replies",
                    Bell::Off => "the bell is off",
                };
                vec![Effect::Print(message.into())]
            }
            ("chat", Place::Prompt) => {
                self.place = Place::Chat;
                vec![Effect::Follow]
            }
            ("chat", Place::Chat) => Vec::new(),
            _ => {
                let id = self.begin(typed, Until::Answered, now);
                vec![Effect::Run(id, command.to_owned())]
            }
        }
    }

    fn post(&mut self, text: &str, now: Wall) -> Vec<Effect> {
        if recipient(text).is_some() {
            return self.restore_input(text, &not_a_post());
        }
        match text_within(text.trim_end(), self.limit) {
            Ok(post) => vec![Effect::Post(self.begin(text, Until::Shown, now), post)],
            Err(failure) => self.restore_input(text, &failure),
        }
    }

    fn begin(&mut self, typed: &str, until: Until, now: Wall) -> RequestId {
        let id = self.retry_ids.get(typed).cloned().unwrap_or_else(&mut self.new_id);
        self.pending.push(Pending { id: id.clone(), typed: typed.to_owned(), since: now, until, is_answered: false });
        id
    }

    /// Puts a rejected post back into the input. Prints it instead if the input is not empty, or if the user is back at
    /// the prompt, where it would run as a command.
    fn restore_input(&mut self, typed: &str, failure: &Failure) -> Vec<Effect> {
        if self.input.text().is_empty() && self.place == Place::Chat {
            let slash = if typed.starts_with('/') { "/" } else { "" };
            self.input.set(format!("{slash}{typed}"));
            self.refusal = Some(failure.explanation());
            return Vec::new();
        }
        vec![self.refused(typed, failure)]
    }

    fn refused(&self, typed: &str, failure: &Failure) -> Effect {
        Effect::Print(format!("{}: {}", escape_lines(typed), self.output.paint(Paint::Bad, &failure.explanation())))
    }

    fn leave(&mut self, left: Left) -> Vec<Effect> {
        if self.place == self.first {
            return vec![Effect::Leave(left)];
        }
        self.place = self.first;
        self.drop_done();
        // The next CHAT must print the latest posts again.
        self.recent_authors.clear();
        self.printed.clear();
        vec![Effect::Unfollow]
    }

    /// The help of the command `about`, or the list of all commands if there is no such command.
    fn help(&self, about: Option<&str>) -> String {
        let line = |command: &CommandHelp| command.line(self.prefix(), self.output);
        let is_meant = |command: &&CommandHelp| about.is_some_and(|name| name.trim_start_matches('/') == command.name);
        if let Some(command) = self.known.commands.iter().find(is_meant) {
            let options = command.options.iter().map(|option| format!("\n  {}", self.output.paint(Paint::Dim, option)));
            return std::iter::once(line(command)).chain(options).collect();
        }
        let (undo, others): (Vec<_>, Vec<_>) =
            self.known.commands.iter().partition(|command| command.name.starts_with("un"));
        let mut lines: Vec<String> = others.into_iter().map(line).collect();
        let undo: Vec<String> = undo.iter().map(|command| format!("{}{}", self.prefix(), command.name)).collect();
        lines.push(format!("To undo: {}.", undo.join(", ")));
        lines.push(match self.place {
            Place::Prompt => "POST is an id from `timeline`, or 'last' for your latest post.".into(),
            Place::Chat => CHAT_HELP_FOOTER.into(),
        });
        lines.join("\n")
    }
}

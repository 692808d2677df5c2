//! The prompt of `gaggle`, where a line is a command, and CHAT, where it is a post.
//!
//! Posts and answers go into the terminal's own scrollback. Below them is a live area of a few rows: what is typed, and a line
//! about the place. [`Chat`] decides: it takes keys, and in [`arrivals`] posts and answers, and returns [`Effect`]s. [`view`] says
//! what the live area shows, and [`live_area`] draws it. [`prompt`](crate::commands::interactive::prompt) connects them with the session.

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

use crate::escape::{escape, escape_lines};
use crate::failure::Failure;
use crate::input::post_text;
use crate::output::{Output, Paint};
use crate::session::notice_text;
use completion::{Completion, Known};
use editor::{Editor, Way};
use gaggle_base::convert;
use gaggle_base::id::{PostText, RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::{HostId, Notice, PostId, ProcessId};
use mistakes::{is_private, needs_confirmation, not_a_post, recipient};

/// What the help of CHAT ends with.
const ELSE_IN_CHAT: &str = "Any other line is posted. Alt-Enter inserts a line break, // starts a post with a slash, and Tab completes @names, commands and post ids.";

/// Where the person is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Place {
    /// The prompt of `gaggle`: a line is a command.
    Prompt,
    /// CHAT: a line is a post, or a command behind a slash.
    Chat,
}

/// What a line of CHAT is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Said<'a> {
    /// A post with this text.
    Post(&'a str),
    /// A command, without its slash.
    Command(&'a str),
}

impl<'a> Said<'a> {
    /// A slash begins a command, and two begin a post with one.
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

/// How the person left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Left {
    /// By QUIT, or the end of the input.
    ByCommand,
    /// By Ctrl-C.
    ByInterrupt,
}

/// What is to be done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Effect {
    /// Print this above the live area. It is escaped, and may be painted.
    Print(String),
    /// Make a post.
    Post(RequestId, PostText),
    /// Run a command.
    Run(RequestId, String),
    /// Add this to the history's file.
    Remember(String),
    /// Ring the terminal's bell.
    Ring,
    /// Give the terminal back to the shell until the person returns.
    Suspend,
    /// CHAT begins: read the timeline, and follow it.
    Follow,
    /// CHAT has ended, and the prompt is back.
    Unfollow,
    /// The end.
    Leave(Left),
}

/// Whether the bell rings for what concerns the person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bell {
    On,
    Off,
}

/// Who the person is.
#[derive(Debug, Clone)]
pub(crate) struct Me {
    /// The name as it is shown.
    pub(crate) name: String,
    /// The id.
    pub(crate) user: UserId,
}

/// A post or a command on its way.
#[derive(Debug)]
struct Pending {
    id: RequestId,
    typed: String,
    since: Wall,
    until: Until,
    is_answered: bool,
}

/// When something is no longer on its way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Until {
    /// A command: when it was answered.
    #[default]
    Answered,
    /// A post: when the feed has shown it, so that it is always in one place.
    Shown,
}

/// The state of the prompt and of CHAT.
pub(crate) struct Chat {
    me: Me,
    output: Output,
    /// Where it began, and where the person is now.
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
    /// Several lines that were pasted: the person is asked what they are.
    pasted: Option<String>,
    /// Why the last line was refused.
    refusal: Option<String>,
    pending: Vec<Pending>,
    /// Posts, as they were typed, that failed and may be stored all the same. Sent again, each has its first id, and so takes effect once.
    unsure: BTreeMap<String, RequestId>,
    /// Who posted, and when; the last one first.
    lately: Vec<(String, Wall)>,
    /// Posts that were printed, the last one first, and when their texts were edited.
    printed: VecDeque<(PostId, Option<Hlc>)>,
    /// The day of the last post that was printed.
    day: String,
    /// Nobody during a failover.
    served_by: Option<(HostId, ProcessId)>,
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
            unsure: BTreeMap::new(),
            lately: Vec::new(),
            printed: VecDeque::new(),
            day: String::new(),
            served_by,
        }
    }

    pub(crate) fn set_bell(&mut self, bell: Bell) {
        self.bell = bell;
    }

    /// The commands that there are besides those of the place itself.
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

    /// Names that Tab completes.
    pub(crate) fn set_people(&mut self, people: Vec<String>) {
        self.known.people = people.into_iter().collect();
    }

    /// Takes what happens to the connection. The live area tells who serves; only a loss needs a line.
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

    /// What was typed and has no answer.
    pub(crate) fn unanswered(&self) -> BTreeMap<RequestId, String> {
        let left = self.pending.iter().filter(|pending| !pending.is_answered);
        left.map(|pending| (pending.id.clone(), pending.typed.clone())).collect()
    }

    /// What stands in the input, such as a post that was refused.
    pub(crate) fn typed(&self) -> Option<&str> {
        Some(self.input.text()).filter(|text| !text.is_empty())
    }

    pub(crate) fn set_columns(&mut self, columns: usize) {
        self.columns = columns;
    }

    /// The person's name.
    pub(crate) fn name(&self) -> &str {
        &self.me.name
    }

    pub(crate) fn place(&self) -> Place {
        self.place
    }

    /// What a command begins with.
    pub(crate) fn prefix(&self) -> &'static str {
        match self.place {
            Place::Prompt => "",
            Place::Chat => "/",
        }
    }

    /// Takes a key.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the editor knows the other keys")]
    pub(crate) fn handle_key(&mut self, key: KeyEvent, now: Wall) -> Vec<Effect> {
        let was_asked = self.refusal.take().is_some_and(|told| told == MEANT_AS_POST);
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
                // The arrow key brings it back. But it may be a secret, so no file keeps it.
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

    /// Takes what was pasted. Several lines may belong together, or each be a post or a command: unless they go on with what was typed,
    /// the person is asked.
    pub(crate) fn handle_paste(&mut self, text: &str) {
        let text = convert::plain(text);
        let text = text.trim_matches('\n');
        (self.completion, self.refusal) = (None, None);
        if let Some(earlier) = self.pasted.take() {
            self.input.insert(&format!("{earlier}\n"));
        }
        match text.contains('\n') && self.input.text().is_empty() {
            true => self.pasted = Some(text.to_owned()),
            false => self.input.insert(text),
        }
    }

    /// Takes the answer to what the pasted lines are. Who has not seen the question and types on, posts nothing.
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

    /// Moves a row, or beyond the first and the last one into the history.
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

    /// Does what was typed.
    fn submit(&mut self, typed: &str, now: Wall) -> Vec<Effect> {
        if typed.trim().is_empty() {
            return Vec::new();
        }
        let verb = typed.split_whitespace().next().unwrap_or_default().trim_start_matches('/');
        let is_command = self.place == Place::Prompt || matches!(Said::of(typed), Said::Command(_));
        if is_command && verb.eq_ignore_ascii_case("password") {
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

    /// What to tell somebody whose post reads like a command, such as `join ann` or `delete last`.
    fn missed_slash(&self, typed: &str) -> Option<Effect> {
        let typed = typed.trim();
        let (verb, rest) = typed.split_once(' ').unwrap_or((typed, ""));
        let command = self.known.commands.iter().find(|known| known.name.eq_ignore_ascii_case(verb));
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
        // Words behind these do no harm: in other chats, people say goodbye behind /quit.
        match (words.next().unwrap_or_default(), self.place) {
            (verb, _) if matches!(words.clone().collect::<Vec<_>>()[..], ["--help" | "-h"]) => {
                vec![Effect::Print(self.help(Some(verb)))]
            }
            ("quit" | "exit", _) => self.leave(Left::ByCommand),
            ("help" | "?" | "", _) => vec![Effect::Print(self.help(words.next()))],
            ("bell", _) => {
                self.bell = match (words.next(), self.bell) {
                    (Some("off"), _) | (None, Bell::On) => Bell::Off,
                    (Some(_), _) | (None, Bell::Off) => Bell::On,
                };
                let told = match self.bell {
                    Bell::On => "the bell is on for mentions and replies",
                    Bell::Off => "the bell is off",
                };
                vec![Effect::Print(told.into())]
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
            return self.give_back(text, &not_a_post());
        }
        match post_text(text.trim_end()) {
            Ok(post) => vec![Effect::Post(self.begin(text, Until::Shown, now), post)],
            Err(failure) => self.give_back(text, &failure),
        }
    }

    fn begin(&mut self, typed: &str, until: Until, now: Wall) -> RequestId {
        let id = self.unsure.get(typed).cloned().unwrap_or_else(&mut self.new_id);
        self.pending.push(Pending { id: id.clone(), typed: typed.to_owned(), since: now, until, is_answered: false });
        id
    }

    /// Puts a post that was refused back into the input, or prints it if the next one is there already, or it would be a command.
    fn give_back(&mut self, typed: &str, failure: &Failure) -> Vec<Effect> {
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
        // CHAT begins anew with the last posts.
        self.lately.clear();
        self.printed.clear();
        vec![Effect::Unfollow]
    }

    /// What the commands do; or only the one of this name, if there is one.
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
            Place::Chat => ELSE_IN_CHAT.into(),
        });
        lines.join("\n")
    }
}

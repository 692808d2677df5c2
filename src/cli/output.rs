//! What is printed: data on standard output, notices and failures on standard error, colours only on a terminal.

use std::cell::RefCell;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use tracing::Level;

use crate::display::attachments;
use crate::display::embeds;
use crate::display::escape::{escape, escape_lines, json_line};
use crate::display::remote_posts;
use crate::display::short_id::short_id;
use crate::display::when::{self, Reading};
use crate::display::wrap::{columns, painted_rows};
use crate::failure::{Failure, Kind};
use crate::journal;
use gaggle_base::convert;
use gaggle_base::time::Wall;
use gaggle_client::v2::admin_model::Sanction;
use gaggle_client::v2::{Audience, Extent};
use gaggle_client::v2::{Notification, NotificationKind, PostDetails, PostView, Visibility};
pub(crate) use gaggle_ops::clock::rfc3339;
use gaggle_ops::clock::timestamp;

/// Whether the last line of the terminal is a progress line, which a notice must clear first.
static SHOWS_PROGRESS: AtomicBool = AtomicBool::new(false);

/// What the build that the tests use says about itself.
pub(crate) const UNOPTIMISED: Option<&str> = if cfg!(debug_assertions) {
    Some("this build is not optimised; for real use and for figures, use `cargo run --release`")
} else {
    None
};

/// Who reads standard output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    /// A program, which asked for `--json`.
    Program,
    /// A person, without colours.
    Plain,
    /// A person at a terminal that shows colours.
    Coloured,
}

/// A colour, by what it is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Paint {
    /// A person's name.
    Name,
    /// Time, and what is less important.
    Dim,
    /// Healthy.
    Good,
    /// Wrong.
    Bad,
    /// What concerns the reader.
    Attention,
    /// Where the reader should look.
    Strong,
}

/// Lines of a post that a terminal shows among others.
const LINES_MAX: usize = 12;

tokio::task_local! {
    /// What a command prints while the terminal belongs to the prompt or to CHAT.
    static PRINTED: RefCell<String>;
    /// The prefix that users type before a command at the prompt or in CHAT.
    static PREFIX: &'static str;
}

/// Runs `work` with this command prefix, and captures what it would print on standard output and standard error.
pub(crate) async fn captured<T>(prefix: &'static str, work: impl Future<Output = T>) -> (T, String) {
    let work = async { (work.await, PRINTED.with(RefCell::take)) };
    PREFIX.scope(prefix, PRINTED.scope(RefCell::default(), work)).await
}

/// Selects the lines of [`Output::notice`] from [`captured`] output.
pub(crate) fn notices(printed: &str) -> String {
    printed.split_inclusive('\n').filter(|line| line.starts_with("gaggle: ")).collect()
}

/// Appends a text to the [`captured`] output. Returns false if output is not being captured.
fn is_captured(text: &str) -> bool {
    PRINTED.try_with(|printed| printed.borrow_mut().push_str(text)).is_ok()
}

/// Runs `make` with this command prefix, so that its messages name commands as the user would type them.
pub(crate) fn at_place<T>(prefix: &'static str, make: impl FnOnce() -> T) -> T {
    PREFIX.sync_scope(prefix, make)
}

/// The prefix that the user types before a command in the current context.
pub(crate) fn prefix() -> &'static str {
    PREFIX.try_with(|prefix| *prefix).unwrap_or("gaggle ")
}

/// Whether the terminal, if there is one, understands more than lines: Emacs and some screen readers do not.
fn knows_screens() -> bool {
    std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Whether a terminal is to be shown colours.
pub(crate) fn wants_colours() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty()) && knows_screens()
}

/// Prints for a program or a person.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Output {
    reader: Reader,
    times: Times,
    warned: Warned,
}

/// How a post with a content warning is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Warned {
    /// The warning.
    Closed,
    /// The warning, and the text after it.
    Open,
}

/// How times are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Times {
    /// In full, for files and for programs that read the text output.
    Full,
    /// For a user at a terminal.
    Short,
}

impl Output {
    fn new(reader: Reader, times: Times) -> Self {
        Self { reader, times, warned: Warned::Closed }
    }

    /// For `--json`.
    pub(crate) fn for_programs() -> Self {
        Self::new(Reader::Program, Times::Full)
    }

    /// For people; with colours if standard output is a terminal that knows them and NO_COLOR is not set.
    pub(crate) fn for_people() -> Self {
        match std::io::stdout().is_terminal() {
            true if wants_colours() => Self::new(Reader::Coloured, Times::Short),
            true => Self::new(Reader::Plain, Times::Short),
            false => Self::new(Reader::Plain, Times::Full),
        }
    }

    /// For people, without colours.
    #[cfg(test)]
    pub(crate) fn plain() -> Self {
        Self::new(Reader::Plain, Times::Full)
    }

    /// Makes this output also show the text that content warnings hide.
    pub(crate) fn opened(self) -> Self {
        Self { warned: Warned::Open, ..self }
    }

    /// Whether `--json` was asked for.
    pub(crate) fn is_json(self) -> bool {
        self.reader == Reader::Program
    }

    /// Whether a person reads at a terminal on which anything can be drawn.
    pub(crate) fn is_screen(self) -> bool {
        !self.is_json() && std::io::stdout().is_terminal() && knows_screens()
    }

    /// Whether a person types and reads at a terminal on which anything can be drawn.
    pub(crate) fn is_interactive(self) -> bool {
        std::io::stdin().is_terminal() && self.is_screen()
    }

    /// Prints a line whose text is escaped already.
    pub(crate) fn line(self, text: &str) -> Result<(), Failure> {
        self.raw(&format!("{text}\n"))
    }

    /// Prints a line that contains a post. On a terminal it is wrapped between words, except in CHAT, which wraps it
    /// itself.
    pub(crate) fn text_line(self, text: &str) -> Result<(), Failure> {
        let is_in_chat = PRINTED.try_with(|_| ()).is_ok();
        match columns().filter(|_| !self.is_json() && !is_in_chat) {
            Some(columns) => self.line(&painted_rows(text, columns).join("\n")),
            None => self.line(text),
        }
    }

    /// Prints this and nothing else.
    pub(crate) fn raw(self, text: &str) -> Result<(), Failure> {
        if is_captured(text) {
            return Ok(());
        }
        let mut stdout = std::io::stdout().lock();
        let written = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush());
        written.map_err(|error| {
            if error.kind() == ErrorKind::BrokenPipe {
                return Failure::status(Kind::OutputClosed);
            }
            Failure::failed(format!("cannot write to standard output: {error}"))
                .hint("free some disk space, or redirect the output")
        })
    }

    /// Prints the object for a program, or the text for a person.
    pub(crate) fn print(self, value: Value, text: &str) -> Result<(), Failure> {
        if self.is_json() { self.line(&versioned(value)) } else { self.line(text) }
    }

    /// Prints a notice on standard error.
    pub(crate) fn notice(self, code: &str, message: &str) {
        self.notice_at(Level::INFO, code, message);
    }

    /// Says that this build is slow, if it is the one that the tests use.
    pub(crate) fn notice_if_unoptimised(self) {
        if let Some(message) = UNOPTIMISED {
            self.notice("unoptimised", message);
        }
    }

    /// Like [`Self::notice`], with a level for the journal.
    pub(crate) fn notice_at(self, level: Level, code: &str, message: &str) {
        if SHOWS_PROGRESS.load(Ordering::Relaxed) {
            self.progress("");
        }
        self.error_line(level, json!({"notice": code, "message": message}), &format!("gaggle: {}", escape(message)));
    }

    /// Prints a notice only for a user at a terminal.
    pub(crate) fn aside(self, text: &str) {
        if !self.is_json() && std::io::stderr().is_terminal() {
            self.error_line(Level::INFO, Value::Null, &self.paint(Paint::Dim, &escape(text)));
        }
    }

    /// Replaces the progress line on a terminal. An empty text clears it.
    pub(crate) fn progress(self, text: &str) {
        if !self.is_json() && std::io::stderr().is_terminal() && knows_screens() {
            SHOWS_PROGRESS.store(!text.is_empty(), Ordering::Relaxed);
            let _ = write!(std::io::stderr().lock(), "\r\u{1b}[K{}", escape(text));
        }
    }

    /// Reports a failure.
    pub(crate) fn failure(self, failure: &Failure) {
        if !failure.message.is_empty() {
            self.error_line(Level::ERROR, failure.to_json(), &failure.to_text());
        }
    }

    fn error_line(self, level: Level, value: Value, text: &str) {
        let line = if self.is_json() { versioned(value) } else { text.to_owned() };
        if !is_captured(&format!("{line}\n")) {
            // If standard error is closed, there is nowhere to report that.
            let _ = writeln!(std::io::stderr().lock(), "{}{line}", journal::priority(level));
        }
    }

    /// Text in a colour, if colours are shown.
    pub(crate) fn paint(self, paint: Paint, text: &str) -> String {
        if self.reader != Reader::Coloured {
            return text.to_owned();
        }
        let code = match paint {
            Paint::Name => "1;36",
            Paint::Dim => "2",
            Paint::Good => "32",
            Paint::Bad => "1;31",
            Paint::Attention => "1;33",
            Paint::Strong => "1",
        };
        format!("\u{1b}[{code}m{text}\u{1b}[0m")
    }

    /// A time, in a column of its own.
    pub(crate) fn time(self, at: Wall, reading: Reading) -> String {
        let reading = if PRINTED.try_with(|_| ()).is_ok() { Reading::InChat } else { reading };
        match self.times {
            Times::Full => seconds_text(at),
            Times::Short => when::short(at, &jiff::Zoned::now(), reading),
        }
    }

    /// Prints posts, a line each.
    pub(crate) fn posts(self, posts: &[PostView], reading: Reading) -> Result<(), Failure> {
        posts.iter().try_for_each(|post| self.text_line(&self.post_line(post, reading)))
    }

    /// A post that has just come, as `timeline --follow` and `chat` print it.
    pub(crate) fn post(self, post: &PostView) -> String {
        self.post_line(post, Reading::Later)
    }

    fn post_line(self, post: &PostView, reading: Reading) -> String {
        if self.is_json() {
            return versioned(post_json(post));
        }
        self.post_at(&self.time(time_of(post), reading), Paint::Name, post)
    }

    /// Formats a post with the given time. Without colours, a post that concerns the reader gets a mark.
    pub(crate) fn post_at(self, time: &str, name: Paint, post: &PostView) -> String {
        let details = &post.details;
        let time = self.paint(Paint::Dim, time);
        let id = self.paint(Paint::Dim, &short_id(post.id.as_str()));
        let is_marked = name == Paint::Attention && self.reader != Reader::Coloured;
        let author = format!("{}{}", if is_marked { "* " } else { "" }, self.paint(name, &escape(&post.author)));
        let to = details.reply_to.as_ref().map(|to| format!(" to {}", short_id(to.request.as_str())));
        let by = details.boosted_by.as_ref().map(|by| format!(" (boosted by {})", escape(by)));
        let [to, by] = [to, by].map(Option::unwrap_or_default);
        let text = self.text(post);
        let counts = self.counts(details);
        let url = remote_posts::url(post).map(|url| format!("  {}", self.paint(Paint::Dim, &escape(url))));
        let url = url.unwrap_or_default();
        format!("{time}  {id}  {author}{to}{by}{}: {text}{counts}{url}", self.restriction(details))
    }

    /// The mark of a post that is not public. It goes before the colon, where the text cannot imitate it.
    fn restriction(self, details: &PostDetails) -> String {
        let recipients = escape(&details.recipient_names.join(", "));
        let Audience { visibility, extent } = details.audience();
        let addressed = match (visibility, recipients.as_str()) {
            (Visibility::Public, _) => None,
            (Visibility::Unlisted, _) => Some("unlisted".to_owned()),
            (Visibility::Private, _) => Some("followers only".to_owned()),
            (Visibility::Direct, "") => Some("direct, no recipients".to_owned()),
            (_, names) => Some(format!("direct to {names}")),
        };
        let is_for_members = extent == Extent::Members;
        let marks = Vec::from_iter(is_for_members.then(|| "members only".to_owned()).into_iter().chain(addressed));
        if marks.is_empty() {
            return String::new();
        }

        let paint = if is_for_members || visibility.is_restricted() { Paint::Attention } else { Paint::Dim };
        format!(" {}", self.paint(paint, &format!("[{}]", marks.join(", "))))
    }

    /// A post's text or content warning. On a terminal, a long text is shortened.
    fn text(self, post: &PostView) -> String {
        let whole = post.written().with_urls();
        let mut text = match (post.warning(), self.warned) {
            (Some(warning), Warned::Open) => escape_lines(&format!("{warning}\n{whole}")),
            (warning, _) => escape_lines(warning.unwrap_or(&whole)),
        };
        if post.warning().is_none() || self.warned == Warned::Open {
            text = embeds::after_text(attachments::after_text(text, post), post);
        }
        if self.warned == Warned::Open {
            return text;
        }
        let end =
            text.match_indices('\n').nth(LINES_MAX - 1).map(|(end, _)| end).filter(|_| self.times == Times::Short);
        text.truncate(end.unwrap_or(text.len()));
        let what = match post.warning() {
            Some(_) => "content warning",
            None if end.is_some() || remote_posts::whole_text(post).is_some() => "long post",
            None => return text,
        };
        let more = format!("[{what}: open with '{}thread {}']", prefix(), short_id(post.id.as_str()));
        format!("{text}  {}", self.paint(Paint::Dim, &more))
    }

    /// Formats a notification with the given time.
    pub(crate) fn notification_at(self, time: &str, notification: &Notification) -> String {
        if let Some((title, text)) = notification.notice.as_ref().map(|notice| notice.summary()) {
            let line = format!("{}  {title}: {}", self.paint(Paint::Dim, time), escape(&text));
            return line.trim_end_matches([':', ' ']).to_owned();
        }
        let is_direct = notification.post.as_ref().is_some_and(|post| post.visibility() == Visibility::Direct);
        let words = match notification.kind {
            NotificationKind::Mention if is_direct => "sent you a message",
            NotificationKind::FollowRequest => {
                &format!("requested to follow you ({}requests accept {})", prefix(), escape(&notification.by))
            }
            NotificationKind::Mention => "mentioned you",
            NotificationKind::Reply => "replied to you",
            NotificationKind::Follow => "followed you",
            NotificationKind::Status => "posted",
            NotificationKind::Like => "liked your post",
            NotificationKind::Boost => "boosted your post",
            NotificationKind::Poll => "has a poll that ended",
            NotificationKind::Update => "edited a post that you boosted",
            NotificationKind::Quote => "quoted your post",
            NotificationKind::Warning => &notification.warning.as_deref().map_or_else(String::new, |warning| {
                let verb = if warning.sanction == Sanction::Silence { "silenced" } else { "warned" };
                format!("was {verb} by the moderators: {}", escape(&warning.text)).trim_end_matches([':', ' ']).into()
            }),
            NotificationKind::Site => "notified you",
        };
        let about = |post: &PostView| {
            let id = self.paint(Paint::Dim, &short_id(post.id.as_str()));
            format!(" {id}{}: {}", self.restriction(&post.details), self.text(post))
        };
        let about = notification.post.as_ref().map(about).unwrap_or_default();
        let by = self.paint(Paint::Name, &escape(&notification.by));
        format!("{}  {by} {words}{about}", self.paint(Paint::Dim, time))
    }

    /// The line for a post that is gone. Authors choose their ids, so an id names a post only together with its author.
    pub(crate) fn deleted(self, id: &str, author: &str) -> String {
        if self.is_json() { versioned(json!({"deleted": id, "author": author})) } else { self.deleted_text(id) }
    }

    /// That line on a terminal. A stream does not say whether the author or a moderator removed the post.
    pub(crate) fn deleted_text(self, id: &str) -> String {
        format!("{} was deleted or hidden", self.paint(Paint::Dim, &short_id(id)))
    }

    /// The annotations that follow a post's text.
    fn counts(self, details: &PostDetails) -> String {
        let count = |count: u32, one: &str, more: &str| match count {
            0 => None,
            1 => Some(format!("1 {one}")),
            _ => Some(format!("{count} {more}")),
        };
        let edited = details.edited.map(|_| "edited".to_owned());
        let counts = [
            edited,
            count(details.likes, "like", "likes"),
            count(details.boosts, "boost", "boosts"),
            count(details.replies, "reply", "replies"),
        ];
        let counts: Vec<String> = counts.into_iter().flatten().collect();
        if counts.is_empty() {
            return String::new();
        }
        format!("  {}", self.paint(Paint::Dim, &format!("[{}]", counts.join(", "))))
    }
}

/// Keeps a closed standard output from ending a command with success while it has work left or a verdict to return.
pub(crate) fn read_or_not(printed: Result<(), Failure>) -> Result<(), Failure> {
    printed.or_else(|failure| if failure.kind == Kind::OutputClosed { Ok(()) } else { Err(failure) })
}

/// The start of the output of `delete`. CHAT recognises it, and does not report the same deletion from its stream.
pub(crate) fn told_deleted(id: &str) -> String {
    format!("deleted {}", short_id(id))
}

/// One line of JSON, with the version of the contract.
fn versioned(mut value: Value) -> String {
    if let Some(fields) = value.as_object_mut() {
        fields.shift_insert(0, "v".to_owned(), json!(1));
    }
    json_line(&value)
}

/// When a post was made, or boosted if that is why it is shown. Its timestamp may say when it was bookmarked.
fn time_of(post: &PostView) -> Wall {
    if post.details.boosted_by.is_some() { post.listed_at() } else { post.created_at() }
}

/// A post in `--json`.
pub(crate) fn post_json(post: &PostView) -> Value {
    let details = &post.details;
    let value = json!({
        "id": post.id.as_str(),
        "author": post.author,
        "at": rfc3339(time_of(post)),
        "text": post.text,
        "cursor": convert::to_text(&post.cursor),
        "reply_to": details.reply_to.as_ref().map(|post| post.request.as_str()),
        "boosted_by": details.boosted_by,
        "likes": details.likes,
        "boosts": details.boosts,
        "replies": details.replies,
        "edited": post.edited_at().map(rfc3339),
    });
    with_audience_and_warning(value, post)
}

/// Adds the visibility of a post, its recipients if it is restricted, and its content warning, attachments and URI if it has any.
pub(crate) fn with_audience_and_warning(mut value: Value, post: &PostView) -> Value {
    value["visibility"] = json!(post.visibility().name());
    if post.visibility().is_restricted() {
        value["recipients"] = json!(post.details.recipient_names);
    }
    if post.details.members_only.is_some() {
        value["members_only"] = true.into();
    }
    if post.is_markdown() {
        value["markdown"] = post.source().into();
    }
    if let Some(warning) = post.warning() {
        value["warning"] = json!(warning);
    }
    attachments::add_json(&mut value, post);
    remote_posts::add_json(&mut value, post);
    embeds::add_json(&mut value, post);
    value
}

/// Formats a size in bytes.
pub(crate) fn bytes_text(bytes: u64) -> String {
    let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
    match units.iter().find(|(size, _)| bytes >= *size) {
        Some((size, unit)) => format!("{}.{} {unit}", bytes / size, bytes % size * 10 / size),
        None => format!("{bytes} B"),
    }
}

/// Formats a time to the second, in the machine's time zone.
pub(crate) fn seconds_text(wall: Wall) -> String {
    zoned(wall).strftime("%Y-%m-%d %H:%M:%S").to_string()
}

/// Formats the time of day, to the minute.
pub(crate) fn minutes_text(wall: Wall) -> String {
    zoned(wall).strftime("%H:%M").to_string()
}

/// Formats only the date.
pub(crate) fn day_text(wall: Wall) -> String {
    zoned(wall).strftime("%A, %-d %B %Y").to_string()
}

fn zoned(wall: Wall) -> jiff::Zoned {
    timestamp(wall).to_zoned(jiff::tz::TimeZone::system())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq, VersionVector};
    use gaggle_base::time::Hlc;
    use gaggle_client::{Presentation, Timestamp};

    fn vector() -> VersionVector {
        [(Origin { host: "lenss3".parse().unwrap(), incarnation: 7 }, Seq(9))].into_iter().collect()
    }

    #[test]
    fn posts_have_the_shape_of_the_contract() {
        let origin = Origin { host: "lenss3".parse().unwrap(), incarnation: 7 };
        let made = Hlc::at(Wall(1_700_000_000_000_001));
        let post = PostView {
            cursor: vector(),
            details: PostDetails { created: made, ..Default::default() },
            ..PostView::from_parts(
                "x/1".parse().unwrap(),
                "ann".into(),
                Timestamp { hlc: Hlc::at(Wall(1_800_000_000_000_000)), origin },
                Seq(9),
                "hi \u{202e}".into(),
            )
        };
        let line = Output::for_programs().post(&post);
        let value: Value = serde_json::from_str(&line).unwrap();
        assert_eq!(
            value,
            json!({"v": 1, "id": "x/1", "author": "ann", "at": "2023-11-14T22:13:20.000001Z", "text": "hi \u{202e}",
                   "cursor": convert::to_text(&vector()), "reply_to": null, "boosted_by": null, "likes": 0, "boosts": 0, "replies": 0,
                   "edited": null, "visibility": "public"})
        );
        let plain = Output::plain();
        let time = seconds_text(made.wall());
        assert_eq!(plain.post(&post), format!("{time}  x/1  ann: hi \\u{{202e}}"));
        let details = PostDetails { created: made, edited: Some(Hlc(1)), likes: 1, replies: 2, ..Default::default() };
        let id = "06h8710l2lpbhar1054tetukp4".parse().unwrap();
        let post = PostView { id, text: "one\ntwo".into(), details, ..post };
        let shown = plain.post(&post);
        assert_eq!(shown, format!("{time}  etukp4  ann: one\n    two  [edited, 1 like, 2 replies]"));
        let presentation =
            Some(Box::new(Presentation { warning: Some("the end".parse().unwrap()), ..Default::default() }));
        let post = PostView { details: PostDetails { created: made, presentation, ..Default::default() }, ..post };
        assert_eq!(
            plain.post(&post),
            format!("{time}  etukp4  ann: the end  [content warning: open with 'gaggle thread etukp4']")
        );
        assert_eq!(post_json(&post)["warning"], "the end");
        assert_eq!(plain.opened().post(&post), format!("{time}  etukp4  ann: the end\n    one\n    two"));
        let terminal = Output::new(Reader::Plain, Times::Short);
        let long = PostView { text: "a\n".repeat(99), details: PostDetails::default(), ..post };
        assert!(terminal.post(&long).ends_with("a\n    a  [long post: open with 'gaggle thread etukp4']"));
        assert_eq!(terminal.post(&long).lines().count(), LINES_MAX);
        assert_eq!(terminal.opened().post(&long).lines().count(), 99);
    }

    #[tokio::test]
    async fn a_command_in_chat_shows_times_and_names_commands_as_chat_does() {
        let output = Output::new(Reader::Plain, Times::Short);
        let now = when::now();
        assert_eq!(output.time(now, Reading::Now), "just now    ");
        assert_eq!(captured("/", async { output.time(now, Reading::Now) }).await.0, minutes_text(now));
        assert_eq!((prefix(), captured("/", async { prefix() }).await.0), ("gaggle ", "/"));
    }

    #[test]
    fn bytes_have_units() {
        assert_eq!((bytes_text(5), bytes_text(2048)), ("5 B".into(), "2.0 KiB".into()));
    }
}

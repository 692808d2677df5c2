//! Settings: everything that a person switches on and off or fills in. Who is joined, what is liked, how one is called.
//!
//! For each person, setting and subject the latest entry counts. [`table`] lists the settings.

mod table;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use unicode_normalization::char::is_combining_mark;

pub use table::Setting;
use table::{Concerns, Holds, Notice};

use crate::convert::is_unseen;
use crate::error::{ErrorCode, Refusal};
use crate::id::{Hashtag, PostText, UserId};
use crate::limits;
use crate::service::digest::Digested;
use crate::service::entry::{Entry, Timestamp};
use crate::service::keys;
use crate::service::kind::{Asker, Kind, WriteOp};
use crate::service::post::{self, PostId};
use crate::service::records::{self, Cause};
use crate::service::register::Source;
use crate::service::rows::{Rows, RowsMut, Table, Walk};
use crate::service::text;
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::service::{device, names, operators};
use crate::time::{Wall, micros};

/// What one use of a setting is about. Clients name people as they are shown, entries by their ids.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject<P = UserId> {
    /// Nothing but the person who sets it.
    Oneself,
    /// Somebody else.
    Person(P),
    /// A post.
    Post(PostId),
    /// A key, by its hash.
    Key(UserId),
    /// A hashtag, in small letters and without `#`.
    Tag(Hashtag),
}

impl Subject {
    fn key(&self) -> Vec<u8> {
        match self {
            Self::Oneself => Vec::new(),
            Self::Person(user) | Self::Key(user) => user.0.to_vec(),
            Self::Post(post) => post.key(),
            // No key begins with another's.
            Self::Tag(tag) => [tag.as_str().as_bytes(), &[0]].concat(),
        }
    }
}

/// What a setting is set to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// On.
    On,
    /// Off or empty, as it is at first.
    Off,
    /// A text.
    Text(PostText),
}

/// One change of a setting. The request of a client has a name where the entry has an id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Set<P = UserId> {
    /// What is set.
    pub setting: Setting,
    /// About what.
    pub subject: Subject<P>,
    /// To what.
    pub value: Value,
}

impl WriteOp {
    /// Sets something about a person, whose name may have the suffix of a contested one (`ann~3f2a`).
    pub fn set_person(setting: Setting, name: impl Into<String>, value: Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Person(name.into()), value })
    }

    /// JOIN: follows somebody.
    pub fn join(name: impl Into<String>) -> Self {
        Self::set_person(Setting::Join, name, Value::On)
    }

    /// LEAVE: follows somebody no longer.
    pub fn leave(name: impl Into<String>) -> Self {
        Self::set_person(Setting::Join, name, Value::Off)
    }

    /// Blocks somebody, whom one follows no longer: the two writes for that.
    pub fn block(name: impl Into<String>) -> [Self; 2] {
        let name = name.into();
        [Self::set_person(Setting::Block, name.clone(), Value::On), Self::leave(name)]
    }

    /// Sets something about a post: likes it, boosts it, keeps it.
    pub fn set_post(setting: Setting, post: PostId, value: Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Post(post), value })
    }

    /// Sets something about oneself.
    pub fn set_own(setting: Setting, value: Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Oneself, value })
    }
}

/// A row of Settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SetRow {
    pub(super) cause: Cause,
    pub(super) set: Set,
}

impl SetRow {
    /// What was filled in; none if it is empty or a switch.
    pub(super) fn text(self) -> Option<PostText> {
        match self.set.value {
            Value::Text(text) => Some(text),
            Value::On | Value::Off => None,
        }
    }

    /// Whether what was offered then, until the time that was filled in, still holds. Whoever offers it might name an end that never comes,
    /// so it holds for `longest` at most.
    pub(super) fn holds_at(self, offered: Timestamp, longest: Duration, wall: Wall) -> bool {
        let until = self.text().and_then(|until| until.as_str().parse().ok());
        until.is_some_and(|until: u64| wall.0 <= until.min(offered.hlc.wall().0.saturating_add(micros(longest))))
    }
}

impl Set {
    /// Whether this ends the account of whoever sets it.
    fn ends_account_of(&self, user: UserId) -> bool {
        self.setting == Setting::Suspend && self.subject == Subject::Person(user) && self.value == Value::On
    }

    /// Whether only operators may set this.
    fn is_only_for_operators(&self, user: UserId) -> bool {
        let is_operator = user == operators::id();
        self.setting.is_for_operators() && !is_operator && !self.ends_account_of(user)
    }

    /// Refuses what the table does not allow.
    fn check_rule(&self, user: UserId) -> Result<(), &'static str> {
        let rule = self.setting.rule();
        if self.is_only_for_operators(user) {
            return Err("only operators may set this");
        }
        let fits = match (&self.subject, rule.about) {
            (Subject::Oneself, Concerns::Oneself) | (Subject::Person(_), Concerns::Person) => true,
            (Subject::Post(_), Concerns::Post)
            | (Subject::Key(_), Concerns::Key)
            | (Subject::Tag(_), Concerns::Tag) => true,
            (Subject::Post(post), Concerns::OwnPost) => post.author == user,
            (_, _) => false,
        };
        let allowed = match (&self.value, rule.holds) {
            (Value::Off, _) | (Value::On, Holds::Switch) => true,
            (Value::Text(text), Holds::Text(max)) => text.as_str().chars().count() <= max,
            (Value::On, Holds::Text(_)) | (Value::Text(_), Holds::Switch) => false,
        };
        match (fits, allowed) {
            (true, true) => Ok(()),
            (false, _) => Err("this cannot be set about that"),
            (true, false) => Err("this cannot be set to that value"),
        }
    }

    /// The subject as a part of messages.
    fn subject_name(&self, rows: &dyn Rows, user: UserId) -> String {
        match &self.subject {
            Subject::Oneself => names::shown_or_id(rows, user),
            Subject::Person(person) => names::shown_or_id(rows, *person),
            Subject::Post(post) => post.request.to_string(),
            Subject::Key(key) => key.to_string(),
            Subject::Tag(tag) => format!("#{tag}"),
        }
    }
}

/// Whether a character is seen without another one.
fn is_seen_alone(char: char) -> bool {
    !(char.is_whitespace() || is_combining_mark(char) || matches!(char, '\u{200c}' | '\u{200d}'))
}

/// Whether a display name shows another name, or pushes the real one beside it out of sight.
fn may_deceive(name: &str) -> bool {
    let name = name.replace(|char: char| !char.is_whitespace() && !is_seen_alone(char), "");
    let is_padded =
        name.chars().zip(name.chars().skip(1)).any(|(one, next)| one.is_whitespace() && next.is_whitespace());
    is_padded || text::parts(&name).iter().any(|part| matches!(part, text::Part::Mention(_)))
}

/// Refuses what the table does not allow, a display name that may look like somebody else's, and changes of invites that come too late.
fn check_value(asker: Asker<'_>, set: &Set) -> Result<(), Refusal> {
    let refuse = |reason: &str| Refusal::new(ErrorCode::BadRequest, reason);
    if let (Setting::DisplayName, Value::Text(name)) = (set.setting, &set.value) {
        let (name, max) = (name.as_str(), limits::DISPLAY_NAME_CHARS_MAX);
        if name.chars().count() > max {
            return Err(refuse(&format!("a display name has up to {max} characters")));
        }
        if asker.rules.source != Source::Import && (name.contains(is_unseen) || !name.contains(is_seen_alone)) {
            return Err(refuse("a display name cannot have characters that nobody sees, or that turn the text around"));
        }
        // Apps send it again with each change of the profile.
        let is_new = || View::new(asker.rows, asker.held).text(asker.user, Setting::DisplayName) != name;
        if asker.rules.source != Source::Import && may_deceive(name) && is_new() {
            return Err(refuse("a display name cannot hold an @name, or several spaces in a row"));
        }
    }
    if let (Setting::Invite, Subject::Key(invite)) = (set.setting, &set.subject) {
        operators::check_invite(asker, *invite, &set.value)?;
    }
    set.check_rule(asker.user).map_err(refuse)
}

/// Refuses a post that nobody is shown, or whose author has blocked whoever asks.
pub(super) fn check_welcome(asker: Asker<'_>, post: &PostId) -> Result<(), Refusal> {
    post::check_shown(asker.rows, post)?;
    let held = View::new(asker.rows, asker.held);
    // What is imported was done before the block.
    let is_asked = asker.rules.source != Source::Import;
    match is_asked && held.is_on(post.author, Setting::Block, &Subject::Person(asker.user)) {
        true => Err(Refusal::new(ErrorCode::Blocked, "the author of this post has blocked you")),
        false => Ok(()),
    }
}

/// Refuses somebody whose posts would not come: there is a block between the two, or the account is suspended.
fn check_joinable(Asker { rows, user, held, rules, .. }: Asker<'_>, person: UserId) -> Result<(), Refusal> {
    let has_blocked = |one, other| View::new(rows, held).is_on(one, Setting::Block, &Subject::Person(other));
    let name = || names::shown_or_id(rows, person);
    let (code, message) = if rules.source == Source::Import {
        // It was done before.
        return Ok(());
    } else if has_blocked(person, user) {
        (ErrorCode::Blocked, format!("{} does not want you to read along", name()))
    } else if has_blocked(user, person) {
        (ErrorCode::Blocked, format!("you have blocked {}: take that back first", name()))
    } else if operators::have_suspended(rows, person) {
        (ErrorCode::UnknownUser, format!("the account {} is deleted or suspended", name()))
    } else {
        return Ok(());
    };
    Err(Refusal::new(code, message))
}

/// Whether a switch is stored though it stands so already.
fn is_stored_anyway(Asker { rules, .. }: Asker<'_>, set: &Set) -> bool {
    // A line that left no trace would be new to the next import, and undo later ones.
    let is_import = rules.source == Source::Import;
    // Apps take "nothing to do" as done, and so does whoever empties a text. But a host that is cut off may lack a change.
    let may_lack = rules.is_cut_off && (rules.source == Source::Door || set.subject == Subject::Oneself);
    match (&set.value, set.setting) {
        // Since when it is on matters.
        (Value::On, Setting::Join | Setting::FollowTag) => false,
        // A boost or a like would be told again. But whoever is kept out now must stay out, whatever the other side did before.
        (Value::On, setting) => {
            let keeps_out = HIDING.contains(&setting) || matches!(setting, Setting::Suspend | Setting::Remove);
            is_import || (rules.is_cut_off && keeps_out)
        }
        (Value::Off | Value::Text(_), _) => is_import || may_lack,
    }
}

impl Kind for Set {
    type Request = Set<String>;

    const SINCE: u16 = 1;
    const TABLE: Table = Table::Settings;

    fn since(&self) -> u16 {
        if operators::shuts_out(self) { operators::SHUT_OUT_SINCE } else { self.setting.rule().since }
    }

    fn needs_name(request: &Set<String>, source: Source) -> bool {
        // Who logs in with a password or a code is told whether they are wrong.
        let is_login = device::concerns(request) && matches!(request.value, Value::Text(_));
        // Apps have no name, and people get theirs after their password. Front doors count what an address registers: anybody else
        // could make keys without end.
        let comes_first = source == Source::Door && matches!(request.setting, Setting::App | Setting::Password);
        !comes_first && !request.setting.is_for_operators() && !is_login
    }

    /// What is said about a post is younger than the post.
    fn is_forgotten(subject: &[u8]) -> bool {
        let about = records::decode_first::<Setting>(subject).map(|setting| setting.rule().about);
        matches!(about, Some(Concerns::Post | Concerns::OwnPost))
    }

    fn author(asker: Asker<'_>, request: &Set<String>) -> UserId {
        if device::concerns(request) { device::author(asker, request) } else { asker.user }
    }

    fn admit(asker: Asker<'_>, request: &Set<String>) -> Result<Self, Refusal> {
        if device::concerns(request) {
            return device::admit(asker, request);
        }
        let Asker { rows, user, .. } = asker;
        let subject = match &request.subject {
            Subject::Oneself => Subject::Oneself,
            Subject::Person(name) => Subject::Person(names::resolve(rows, name)?),
            Subject::Post(post) => Subject::Post(post.clone()),
            Subject::Key(key) => Subject::Key(*key),
            Subject::Tag(tag) => Subject::Tag(tag.clone()),
        };
        let set = Self { setting: request.setting, subject, value: request.value.clone() };
        if set.is_only_for_operators(user) {
            let message =
                "only operators may do this: ask on a machine of the cluster, as the user who runs its processes";
            return Err(Refusal::new(ErrorCode::NotOperator, message));
        }
        let is_of_others = matches!(&set.subject, Subject::Post(post) if post.author != user);
        if is_of_others && set.setting.rule().about == Concerns::OwnPost {
            let message = format!("you can {} only your own posts", set.setting.rule().words.0);
            return Err(Refusal::new(ErrorCode::NotAuthor, message));
        }
        check_value(asker, &set)?;
        if let (Setting::Join, Subject::Person(person), Value::On) = (set.setting, &set.subject, &set.value) {
            check_joinable(asker, *person)?;
        }
        let (verb, done) = set.setting.rule().words;
        let held = View::new(rows, asker.held);
        let last = held.setting(user, set.setting, &set.subject).map(|(_, row)| row.set.value);
        // What was joined before is counted already. To count at each change would take long, while others wait.
        let (is_new, now) = (last.is_none(), last.unwrap_or(Value::Off));
        let refuse = |code, message: String| Err(Refusal::new(code, message));
        let name = || set.subject_name(rows, user);
        match (&set.subject, &set.value, &now) {
            (Subject::Person(person), Value::On, _) if *person == user && !set.ends_account_of(user) => {
                return refuse(ErrorCode::Oneself, format!("you cannot {verb} yourself"));
            }
            (_, Value::On, Value::On) if !is_stored_anyway(asker, &set) => {
                return refuse(ErrorCode::AlreadyJoined, format!("you have {done} {} already: nothing to do", name()));
            }
            (_, Value::Off, Value::Off) if !is_stored_anyway(asker, &set) => {
                return refuse(ErrorCode::NotJoined, format!("you have not {done} {}: nothing to undo", name()));
            }
            (Subject::Person(_) | Subject::Tag(_), Value::On | Value::Off, _)
                if is_new
                    && !set.setting.is_for_operators()
                    && held.count_subjects(user, set.setting, limits::SUBJECTS_MAX) == limits::SUBJECTS_MAX =>
            {
                let message =
                    format!("you have {done} {} by now, which is the most: take one of them", limits::SUBJECTS_MAX);
                return refuse(ErrorCode::BadRequest, message);
            }
            (Subject::Post(post), Value::On, _) if set.setting == Setting::Remove => post::check_exists(rows, post)?,
            (Subject::Post(post), Value::On, _) => check_welcome(asker, post)?,
            (_, Value::On | Value::Off | Value::Text(_), _) => {}
        }
        Ok(set)
    }

    /// The name may mean somebody else by now: whom the earlier request meant, if it still fits, comes first.
    fn earlier(asker: Asker<'_>, request: &Set<String>, subject: &[u8]) -> Vec<Self> {
        if device::concerns(request) && matches!(request.value, Value::Text(_)) {
            return vec![device::added(asker)];
        }
        let subjects = match &request.subject {
            Subject::Oneself => vec![Subject::Oneself],
            Subject::Person(name) => {
                let before = subject.get(1..).and_then(keys::parse_user);
                let before = before.filter(|user| names::may_be_called(asker.rows, *user, name));
                let now = names::resolve_name(asker.rows, name);
                before.into_iter().chain(now).map(Subject::Person).collect()
            }
            Subject::Post(post) => vec![Subject::Post(post.clone())],
            Subject::Key(key) => vec![Subject::Key(*key)],
            Subject::Tag(tag) => vec![Subject::Tag(tag.clone())],
        };
        let set = |subject| Self { setting: request.setting, subject, value: request.value.clone() };
        subjects.into_iter().map(set).collect()
    }

    fn check(&self, entry: &Entry) -> Result<(), &'static str> {
        self.check_rule(entry.user)
    }

    fn subject(&self) -> Vec<u8> {
        subject(self.setting, &self.subject)
    }

    fn concerned(&self, rows: &dyn Rows, user: UserId) -> String {
        self.subject_name(rows, user)
    }

    fn topics(&self, user: UserId) -> Vec<Topic> {
        if self.value != Value::On {
            let is_told = self.setting == Setting::Boost;
            return is_told.then_some(Topic::Revisions).into_iter().collect();
        }
        let mut topics = Vec::new();
        let whom = match &self.subject {
            Subject::Person(person) => Some(*person),
            Subject::Post(post) => {
                let list =
                    if self.setting == Setting::Boost { Topic::By(user) } else { Topic::Marked(user, self.setting) };
                topics.push(list);
                topics.extend((self.setting == Setting::Boost).then_some(Topic::Boosts));
                topics.extend((self.setting == Setting::Remove).then_some(Topic::Revisions));
                Some(post.author)
            }
            Subject::Oneself | Subject::Key(_) | Subject::Tag(_) => None,
        };
        let whom = whom.filter(|whom| *whom != user && self.setting.rule().notice == Notice::Notify);
        topics.extend(whom.map(Topic::Inbox));
        topics
    }

    /// Keeps the inverse index, which tells of whom a setting is on about a subject.
    fn after_change(rows: &mut Digested<'_>, user: UserId, subject: &[u8]) {
        let now = last_of(rows, &[&user.0[..], subject].concat()).map_or(Value::Off, |(_, row)| row.set.value);
        let inverse = [subject, &user.0].concat();
        match (now, rows.get(Table::SettingsBySubject, &inverse)) {
            (Value::On, None) => rows.put_new(Table::SettingsBySubject, &inverse, &[]),
            (Value::Off | Value::Text(_), Some(_)) => rows.delete(Table::SettingsBySubject, &inverse),
            (Value::On, Some(_)) | (Value::Off | Value::Text(_), None) => {}
        }
    }
}

/// Whoever has one of them on about a person is shown nothing of that person.
pub(super) const HIDING: [Setting; 2] = [Setting::Mute, Setting::Block];

/// What a setting is about, as a part of keys.
pub(super) fn subject(setting: Setting, subject: &Subject) -> Vec<u8> {
    [&[setting as u8][..], &subject.key()].concat()
}

/// The last change of a person's setting about a subject, by all that is held.
pub(super) fn last(rows: &dyn Rows, user: UserId, setting: Setting, about: &Subject) -> Option<(Timestamp, SetRow)> {
    last_of(rows, &[&user.0[..], &subject(setting, about)].concat())
}

fn last_of(rows: &dyn Rows, prefix: &[u8]) -> Option<(Timestamp, SetRow)> {
    let mut last = None;
    rows.descend(Table::Settings, prefix, &keys::end(prefix), &mut |key, row| {
        last = parse_timestamp(key).zip(records::decode(row));
        Walk::Stop
    });
    last
}

/// The timestamp at the end of a key of Settings.
pub(super) fn parse_timestamp(key: &[u8]) -> Option<Timestamp> {
    keys::parse_timestamp(key.get(key.len().checked_sub(keys::TIMESTAMP)?..)?)
}

/// Everybody of whom any of these settings is on about a person.
pub(super) fn all_of(rows: &dyn Rows, settings: &[Setting], about: UserId) -> BTreeSet<UserId> {
    let mut found = BTreeSet::new();
    for setting in settings {
        each_of(rows, *setting, &Subject::Person(about), &mut |user| {
            found.insert(user);
            Walk::On
        });
    }
    found
}

/// Whether anybody has a setting on about a subject, by all that is held.
pub(super) fn is_on_of_any(rows: &dyn Rows, setting: Setting, about: &Subject) -> bool {
    let prefix = subject(setting, about);
    rows.has_any(Table::SettingsBySubject, &prefix, &keys::end(&prefix))
}

/// Whether anybody has a setting on about anything, by all that is held.
pub(super) fn is_on_about_any(rows: &dyn Rows, setting: Setting) -> bool {
    let prefix = [setting as u8];
    rows.has_any(Table::SettingsBySubject, &prefix, &keys::end(&prefix))
}

/// Visits everybody of whom a setting is on about a subject.
pub(super) fn each_of(rows: &dyn Rows, setting: Setting, about: &Subject, visit: &mut dyn FnMut(UserId) -> Walk) {
    let prefix = subject(setting, about);
    rows.ascend(Table::SettingsBySubject, &prefix, &keys::end(&prefix), &mut |key, _| {
        key.get(prefix.len()..).and_then(keys::parse_user).map_or(Walk::On, &mut *visit)
    });
}

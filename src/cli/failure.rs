//! Why a command failed: the one table of exit statuses, and the text of every failure.

use std::io::ErrorKind;

use serde_json::json;

use crate::display::escape::escape;
use crate::display::short_id::with_short_ids;
use gaggle_base::error::Reason;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::RequestId;
use gaggle_client::{ClientError, IdentityError, NoRandomness};

/// The kinds of failures that are not a server's refusal, with their names in `--json` and their exit statuses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// This machine refused: a port, a file, the terminal.
    Failed,
    /// A value that is not allowed, a broken file, or a process, host or profile that does not exist.
    Usage,
    /// A key that cannot be read, or is the wrong one.
    Identity,
    /// No process answered in time.
    Unreachable,
    /// A write was sent, and no answer came.
    OutcomeUnknown,
    /// Something is wrong in the cluster.
    Degraded,
    /// Ctrl-C.
    Interrupted,
    /// The reader of standard output closed it. This is no error.
    OutputClosed,
    /// A server refused.
    Refused(ErrorCode),
}

impl Kind {
    /// The name in `--json`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::Usage => "usage",
            Self::Identity => "identity",
            Self::Unreachable => "unreachable",
            Self::OutcomeUnknown => "outcome-unknown",
            Self::Degraded => "degraded",
            Self::Interrupted => "interrupted",
            Self::OutputClosed => "output-closed",
            Self::Refused(code) => code.name(),
        }
    }

    /// The exit status.
    pub(crate) const fn exit_status(self) -> u8 {
        match self {
            Self::OutputClosed => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Identity => 5,
            Self::Unreachable => 6,
            Self::OutcomeUnknown => 7,
            Self::Degraded => 8,
            Self::Interrupted => 130,
            Self::Refused(code) => code.exit_status(),
        }
    }
}

/// Why a command failed, and what to do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The typed reason of a server's error.
    pub(crate) reason: Option<Reason>,
    /// Decides the exit status.
    pub(crate) kind: Kind,
    /// What happened, to what.
    pub(crate) message: String,
    /// What to do next.
    pub(crate) hint: Option<String>,
    /// Whether the hint is about `--id`, which not every command has.
    pub(crate) hints_at_id: bool,
    /// The request's id, when its outcome is unknown.
    pub(crate) id: Option<String>,
    /// The line of standard input that failed.
    pub(crate) line: Option<u64>,
}

impl Failure {
    pub(crate) fn new(kind: Kind, message: impl Into<String>) -> Self {
        Self { reason: None, kind, message: message.into(), hint: None, hints_at_id: false, id: None, line: None }
    }

    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Kind::Usage, message)
    }

    /// Arguments that clap has refused, in one line.
    pub(crate) fn arguments(error: &clap::Error) -> Self {
        let text = error.render().to_string();
        // The first paragraph may list what is missing, or what is possible, in lines of its own.
        let first: Vec<&str> = text.lines().map(str::trim).take_while(|line| !line.is_empty()).collect();
        let text = first.join(" ").replace("the following required arguments were not provided:", "missing:");
        Self::usage(text.trim_start_matches("error: "))
    }

    pub(crate) fn failed(message: impl Into<String>) -> Self {
        Self::new(Kind::Failed, message)
    }

    pub(crate) fn identity(message: impl Into<String>) -> Self {
        Self::new(Kind::Identity, message)
    }

    pub(crate) fn interrupted() -> Self {
        Self::new(Kind::Interrupted, "interrupted")
    }

    /// Only the exit status is left: the command has printed the rest.
    pub(crate) fn status(kind: Kind) -> Self {
        Self::new(kind, "")
    }

    #[must_use]
    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        (self.hint, self.hints_at_id) = (Some(hint.into()), false);
        self
    }

    /// Adds the hint for a write whose outcome is unknown.
    #[must_use]
    pub(crate) fn retry_hint(self, retry: Retry, id: &RequestId) -> Self {
        let hint = match retry {
            Retry::ById => format!("retry with --id {id}; the request takes effect only once"),
            Retry::Anew => "run the command again".to_owned(),
        };
        Self { hints_at_id: retry == Retry::ById, ..self.hint(hint) }
    }

    /// Names the line of standard input that failed.
    #[must_use]
    pub(crate) fn at_line(mut self, line: u64) -> Self {
        self.line = Some(line);
        self
    }

    /// For programs.
    pub(crate) fn to_json(&self) -> serde_json::Value {
        let hint = self.hint.as_deref().unwrap_or_else(|| hint_by_kind(self.kind));
        let message = format!("{}{}", self.line_text(), self.message);
        let mut value = json!({"error": self.kind.name(), "message": message, "hint": hint});
        if let Some(id) = &self.id {
            value["id"] = json!(id);
        }
        if let Some(line) = self.line {
            value["line"] = json!(line);
        }
        value
    }

    fn line_text(&self) -> String {
        self.line.map(|line| format!("line {line}: ")).unwrap_or_default()
    }

    /// One line for users, with the program's name.
    pub(crate) fn to_text(&self) -> String {
        format!("gaggle: {}", self.explanation())
    }

    /// The message and the hint. Most errors of a server already say what to do next, and get no hint.
    pub(crate) fn explanation(&self) -> String {
        let hint = match self.kind {
            Kind::Refused(code) if !matches!(code, ErrorCode::NotRegistered | ErrorCode::NotLoggedIn) => None,
            Kind::Refused(_)
            | Kind::Failed
            | Kind::Usage
            | Kind::Identity
            | Kind::Unreachable
            | Kind::OutcomeUnknown
            | Kind::Degraded
            | Kind::Interrupted
            | Kind::OutputClosed => self.hint.as_ref(),
        };
        let hint = hint.map(|hint| format!("; {}", escape(hint))).unwrap_or_default();
        let is_refused = matches!(self.kind, Kind::Refused(_));
        let message = if is_refused { with_short_ids(&self.message) } else { self.message.clone() };
        format!("{}{}{hint}", self.line_text(), escape(&message))
    }
}

impl From<IdentityError> for Failure {
    fn from(error: IdentityError) -> Self {
        let kind = match &error {
            // The disk is at fault, not the key.
            IdentityError::File { source, .. }
                if matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::ReadOnlyFilesystem) =>
            {
                Kind::Failed
            }
            IdentityError::Missing { .. }
            | IdentityError::File { .. }
            | IdentityError::Open { .. }
            | IdentityError::Content { .. }
            | IdentityError::Crypto(_) => Kind::Identity,
        };
        let words = error.to_string();
        // Some of these errors end with what to do next.
        match words.rsplit_once("; ") {
            Some((message, hint)) => Self::new(kind, message).hint(hint),
            None => Self::new(kind, words).hint("restore the key from a backup, or log in under another name"),
        }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let hint = refusal.reason.and_then(hint_of_reason).unwrap_or(hint_for(refusal.code));
        Self {
            hint: Some(hint.into()),
            hints_at_id: refusal.code == ErrorCode::IdReused,
            reason: refusal.reason,
            ..Self::new(Kind::Refused(refusal.code), refusal.message)
        }
    }
}

impl From<NoRandomness> for Failure {
    fn from(error: NoRandomness) -> Self {
        Self::failed(error.to_string())
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        let message = error.to_string();
        match error {
            ClientError::Refused(refusal) => refusal.into(),
            ClientError::Unreachable { .. } => Self::new(Kind::Unreachable, message)
                .hint("check that the cluster is running and that the topology file is correct (--topology FILE)"),
            ClientError::OutcomeUnknown { id, .. } => Self {
                id: Some(id.as_str().to_owned()),
                ..Self::new(Kind::OutcomeUnknown, message).retry_hint(Retry::ById, &id)
            },
            ClientError::Identity { process, .. } => Self::identity(message)
                .hint(format!("check that the certs directory has the current public key of {process}")),
            ClientError::Protocol(_) => {
                Self::failed(message).hint("check that the client and the cluster run compatible versions")
            }
            ClientError::Invalid(_) => Self::usage(message),
            ClientError::Socket(_) | ClientError::Closed => Self::failed(message),
        }
    }
}

/// How a write is asked for again whose outcome is not known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Retry {
    /// With its id.
    ById,
    /// As it was.
    Anew,
}

/// For failures without a hint of their own: programs always get one.
const fn hint_by_kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Usage => "`gaggle --help` lists the commands",
        Kind::Identity => "`gaggle profiles` lists the profiles on this machine",
        Kind::Unreachable | Kind::Degraded => "`gaggle status` shows which processes are running",
        Kind::OutcomeUnknown => "retry with the same --id",
        Kind::Interrupted => "run the command again to continue",
        Kind::Failed | Kind::OutputClosed => "fix the cause, then retry",
        Kind::Refused(code) => hint_for(code),
    }
}

/// The hint of a reason to which that of its code does not apply.
fn hint_of_reason(reason: Reason) -> Option<&'static str> {
    let hints = [
        (Reason::RepliesLimited, "write a post of your own instead"),
        (Reason::SingleSignOnOnly, "log in to the web UI, and create a login code in its settings"),
        (Reason::AccessPaused, "log in to the web UI with single sign-on"),
    ];
    hints.into_iter().find(|(known, _)| *known == reason).map(|(_, hint)| hint)
}

/// What a person can do about a refusal.
const fn hint_for(code: ErrorCode) -> &'static str {
    match code {
        ErrorCode::NotServing | ErrorCode::Behind => "retry; `gaggle status` shows which hosts are available",
        ErrorCode::Busy => "the cluster is busy: retry in a moment",
        ErrorCode::OverBudget => "rate limits and quotas are set under [people] in the topology file",
        ErrorCode::DiskFull => "free some disk space on the host; `gaggle status` shows disk usage",
        ErrorCode::UnknownUser => "`gaggle list` lists all users",
        ErrorCode::UnknownPost => "`gaggle timeline` shows post ids",
        ErrorCode::NotAuthor => "only the author of the post can do this",
        ErrorCode::WrongCode => "a code is valid for ten minutes and for one device",
        ErrorCode::Blocked => "a block between the two accounts prevents this",
        ErrorCode::AlreadyJoined | ErrorCode::NotJoined => "nothing needs to change",
        ErrorCode::Oneself => "specify another user",
        ErrorCode::NameTaken => "choose another name, or log in on the machine that has its key",
        ErrorCode::OtherName => "`gaggle profiles` lists the profiles on this machine",
        ErrorCode::NotOperator => "run the command on a cluster machine, as the user that runs Gaggle",
        ErrorCode::NotRegistered | ErrorCode::NotLoggedIn => "log in first: gaggle login NAME",
        ErrorCode::IdReused => "use each --id for one request only",
        ErrorCode::TooOld => "request ids expire after 7 days: use a new one",
        ErrorCode::NeedsUpgrade => "`gaggle status` shows the version of each host",
        ErrorCode::BadRequest => "the server may run another version: compare `gaggle --version` on both sides",
        ErrorCode::NotInvited => {
            "register with an invite: gaggle login NAME --invite TEXT. If you have an account, use --password or --code"
        }
        ErrorCode::Suspended => "contact the operators of this cluster",
        ErrorCode::UnknownProcess => "`gaggle status` lists the processes",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_statuses_are_the_contracts() {
        let of = |code: ErrorCode| Failure::from(Refusal::new(code, "x")).kind.exit_status();
        assert_eq!(of(ErrorCode::Oneself), 2);
        assert_eq!(of(ErrorCode::UnknownUser), 3);
        assert_eq!((of(ErrorCode::AlreadyJoined), of(ErrorCode::NotJoined)), (4, 4));
        assert_eq!((of(ErrorCode::NameTaken), of(ErrorCode::OtherName)), (5, 5));
        assert_eq!(of(ErrorCode::DiskFull), 1);
        let own = [Kind::Failed, Kind::Usage, Kind::Identity, Kind::Unreachable, Kind::OutcomeUnknown, Kind::Degraded];
        assert_eq!(own.map(Kind::exit_status), [1, 2, 5, 6, 7, 8]);
        assert_eq!(Kind::Interrupted.exit_status(), 130);
    }

    #[test]
    fn the_clients_errors_have_the_statuses_of_the_contract() {
        let process = "M1".parse().unwrap();
        let errors = [
            (ClientError::Unreachable { why: "x".into() }, 6),
            (ClientError::OutcomeUnknown { id: "i".parse().unwrap(), why: "x".into() }, 7),
            (ClientError::Refused(Refusal::new(ErrorCode::UnknownUser, "x")), 3),
            (ClientError::Identity { process, why: "x".into() }, 5),
            (ClientError::Protocol("x".into()), 1),
            (ClientError::Invalid("x".into()), 2),
            (ClientError::Socket("x".into()), 1),
            (ClientError::Closed, 1),
        ];
        for (error, status) in errors {
            let failure = Failure::from(error);
            assert_eq!(failure.kind.exit_status(), status, "{failure:?}");
            assert_eq!(failure.id.is_some(), failure.kind == Kind::OutcomeUnknown);
        }
    }

    #[test]
    fn a_failure_says_what_to_do_next() {
        let mut failure = Failure::from(Refusal::new(ErrorCode::UnknownUser, "nobody is called bo\u{1b}b: LIST"));
        assert_eq!(failure.clone().at_line(3).to_text(), "gaggle: line 3: nobody is called bo\\u{1b}b: LIST");
        failure.id = Some("x/3".into());
        assert_eq!(
            failure.to_json(),
            json!({"error": "unknown-user", "message": "nobody is called bo\u{1b}b: LIST",
                   "hint": "`gaggle list` lists all users", "id": "x/3"})
        );
        let message = "you have not liked 06h8ar4s0do8pbm86pj7ibvou4: nothing to undo";
        let failure = Failure::from(Refusal::new(ErrorCode::NotJoined, message));
        assert_eq!(failure.to_text(), "gaggle: you have not liked ibvou4: nothing to undo");
        assert_eq!(failure.to_json()["message"], message);
        let failure = Failure::from(Refusal::new(ErrorCode::NotRegistered, "this key has no name here yet"));
        assert_eq!(failure.to_text(), "gaggle: this key has no name here yet; log in first: gaggle login NAME");
        let failure = Failure::usage("there is no profile carl").hint("log in").at_line(2);
        assert_eq!(failure.to_text(), "gaggle: line 2: there is no profile carl; log in");
        assert_eq!(failure.to_json()["message"], "line 2: there is no profile carl");
    }

    #[test]
    fn every_failure_is_one_line_with_a_hint_for_programs() {
        let mut kinds = vec![
            Kind::Failed,
            Kind::Usage,
            Kind::Identity,
            Kind::Unreachable,
            Kind::OutcomeUnknown,
            Kind::Degraded,
            Kind::Interrupted,
        ];
        kinds.extend(ErrorCode::ALL.iter().copied().map(Kind::Refused));
        for kind in kinds {
            let failure = Failure { hint: Some("do\nthat".into()), ..Failure::new(kind, "two\nlines") };
            assert_eq!(failure.to_text().lines().count(), 1, "{kind:?}");
            assert!(Failure::new(kind, "x").to_json()["hint"].is_string(), "{kind:?}");
        }
    }

    #[test]
    fn a_full_disk_is_not_a_refused_identity() {
        let file = |kind: ErrorKind| IdentityError::File { path: "key".into(), source: kind.into() };
        assert_eq!(Failure::from(file(ErrorKind::StorageFull)).kind, Kind::Failed);
        let failure = Failure::from(file(ErrorKind::PermissionDenied));
        assert_eq!(failure.kind, Kind::Identity);
        assert_eq!(failure.hint.as_deref(), Some("check the owner of the file and its folder"));
    }
}

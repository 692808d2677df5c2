//! Recognises lines typed in chat that were probably not meant to be published.

use crate::failure::Failure;
use crate::input::option_in;

/// Whether a line is more likely a command without its slash than a post.
pub(crate) fn needs_confirmation(line: &str) -> bool {
    is_private(line) || ["quit", "exit", "help"].contains(&line.trim().to_ascii_lowercase().as_str())
}

/// Whether a line reads like a command that others must not see, even briefly. The history file omits such lines.
pub(super) fn is_private(line: &str) -> bool {
    let line = line.trim().trim_start_matches(['.', '/']).to_lowercase();
    let words: Vec<&str> = line.split_whitespace().collect();
    let hides_user = |command: &str| ["block", "mute", "unblock", "unmute"].contains(&command);
    match words[..] {
        ["password", ..] | ["gaggle", "password" | "login", ..] => true,
        ["gaggle", command, ..] | [command, _] | [command, _, "--undo"] | [command, "--undo", _]
            if hides_user(command) =>
        {
            true
        }
        ["login", ref rest @ ..] if rest.iter().any(|word| word.starts_with("--")) => true,
        _ => option_in(&line).is_some() || recipient(&line).is_some(),
    }
}

/// The recipient, if any line of the text reads like `/dm NAME TEXT` with a missing, doubled or mistyped slash.
pub(crate) fn recipient(text: &str) -> Option<&str> {
    text.lines().find_map(|line| {
        let is_separator = |character: char| !character.is_alphanumeric() && !"_-~".contains(character);
        let letters = |word: &str| word.replace(|character: char| !character.is_alphabetic(), "").to_lowercase();
        let words = line.split(is_separator).filter(|word| !word.is_empty());
        let mut words = words.skip_while(|word| ["", "gaggle"].contains(&letters(word).as_str()));
        let command = letters(words.next()?);
        words.next().filter(|_| ["dm", "msg"].contains(&command.as_str()))
    })
}

/// The error for a post that has a [`recipient`]. There is no confirmation: Enter is too easily pressed twice.
pub(crate) fn not_a_post() -> Failure {
    Failure::usage("not posted, because it looks like a direct message")
        .hint("send it with /dm NAME TEXT, or publish it with /post TEXT")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_direct_message_is_recognised_however_its_slash_was_mistyped() {
        for start in
            ["dm", "DM", " /dm", "//dm", ".dm", "\\dm", "7dm", "?dm", "-dm", "dm/", "gaggle dm", "msg", "hi\n/dm"]
        {
            assert_eq!(recipient(&format!("{start} ann secret")), Some("ann"), "{start}");
        }
        assert_eq!(recipient("dm@ann~3f2a secret"), Some("ann~3f2a"));
        for post in ["dm", "dmesg says no", "send me a dm later", "admins ann and bob"] {
            assert_eq!(recipient(post), None, "{post}");
        }
    }
}

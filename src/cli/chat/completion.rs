//! Tab completion of user names, commands, and the ids of posts that were shown.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;

use crate::output::{Output, Paint};

/// The most post ids that are kept for completion.
pub(super) const POSTS_MAX: usize = 100;

/// A command, as HELP shows it and Tab completes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CommandHelp {
    /// Its name.
    pub(crate) name: String,
    /// Its arguments, such as `POST TEXT`.
    pub(crate) arguments: String,
    /// What it does.
    pub(crate) about: String,
    /// What its first argument names.
    pub(crate) names: Names,
    /// Each of its options, and what it does.
    pub(crate) options: Vec<String>,
}

impl CommandHelp {
    /// A command without arguments.
    pub(crate) fn plain(name: &str, about: &str) -> Self {
        Self {
            name: name.into(),
            arguments: String::new(),
            about: about.into(),
            names: Names::Other,
            options: Vec::new(),
        }
    }

    /// The command's line in HELP. `prefix` is what users type before a command.
    pub(crate) fn line(&self, prefix: &str, output: Output) -> String {
        let usage = format!("{prefix}{} {}", self.name, self.arguments);
        format!("{usage:<16} {}", output.paint(Paint::Dim, &self.about))
    }
}

/// What an argument names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Names {
    /// A user.
    Person,
    /// A post.
    Post,
    /// Anything else, or nothing.
    Other,
}

/// Everything that can be completed.
#[derive(Debug, Default)]
pub(super) struct Known {
    pub(super) commands: Vec<CommandHelp>,
    pub(super) people: BTreeSet<String>,
    /// The short ids of posts, newest first, each with its author and text as a description.
    posts: VecDeque<Candidate>,
}

/// Something that Tab offers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Candidate {
    pub(super) text: String,
    pub(super) about: String,
}

/// A completion in progress. Each further Tab selects the next candidate.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Completion {
    pub(super) candidates: Vec<Candidate>,
    /// The index of the selected candidate.
    pub(super) taken: usize,
    /// The range of the input that holds the selected candidate and the space after it.
    pub(super) part: Range<usize>,
}

impl Known {
    pub(super) fn add_post(&mut self, id: &str, about: String) {
        self.posts.retain(|post| post.text != id);
        self.posts.push_front(Candidate { text: id.to_owned(), about });
        self.posts.truncate(POSTS_MAX);
    }

    /// Whether `id` is `last` or the short id of a post that was shown.
    pub(super) fn has_post(&self, id: &str) -> bool {
        id == "last" || self.posts.iter().any(|post| post.text == id)
    }

    /// Completes the last word of `text`. Commands begin with `prefix`.
    pub(super) fn complete(&self, text: &str, prefix: &str) -> Option<Completion> {
        let space = text.char_indices().rfind(|(_, char)| char.is_whitespace());
        let start = space.map_or(0, |(at, space)| at + space.len_utf8());
        let word = text[start..].to_lowercase();
        let candidates = if let Some(name) = word.strip_prefix('@') {
            self.people(name, "@")
        } else {
            let mut words = text[..start].strip_prefix(prefix).unwrap_or(&text[..start]).split_whitespace();
            match (words.next(), words.next()) {
                (None, _) if start == 0 && word.starts_with(prefix) => self.commands(&word[prefix.len()..], prefix),
                (Some(command), None) if text.starts_with(prefix) => self.arguments(command, &word),
                _ => Vec::new(),
            }
        };
        (!candidates.is_empty()).then_some(Completion { candidates, taken: 0, part: start..text.len() })
    }

    fn people(&self, beginning: &str, prefix: &str) -> Vec<Candidate> {
        let people = self.people.iter().filter(|name| name.to_lowercase().starts_with(beginning));
        people.map(|name| Candidate { text: format!("{prefix}{name}"), about: String::new() }).collect()
    }

    fn commands(&self, beginning: &str, prefix: &str) -> Vec<Candidate> {
        let commands = self.commands.iter().filter(|command| command.name.starts_with(beginning));
        let candidate = |command: &CommandHelp| Candidate {
            text: format!("{prefix}{}", command.name),
            about: command.about.clone(),
        };
        commands.map(candidate).collect()
    }

    fn arguments(&self, command: &str, beginning: &str) -> Vec<Candidate> {
        let command = self.commands.iter().find(|known| known.name.eq_ignore_ascii_case(command));
        match command.map(|command| command.names) {
            Some(Names::Person) => self.people(beginning, ""),
            Some(Names::Post) => {
                let last = Candidate { text: "last".into(), about: "your latest post".into() };
                let posts = self.posts.iter().chain([&last]).filter(|post| post.text.starts_with(beginning));
                posts.cloned().collect()
            }
            Some(Names::Other) | None => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn candidates_depend_on_the_position_in_the_line() {
        let command = |name: &str, names| CommandHelp {
            options: Vec::new(),
            name: name.into(),
            arguments: String::new(),
            about: String::new(),
            names,
        };
        let mut known = Known {
            commands: vec![command("join", Names::Person), command("like", Names::Post), command("list", Names::Other)],
            people: ["Ann", "anna", "bob"].map(String::from).into(),
            ..Known::default()
        };
        known.add_post("7hd4mc", "ann: hi".into());
        known.add_post("5fv73k", "bob: ho".into());
        let offered = |text: &str, prefix: &str| -> Vec<String> {
            let completion = known.complete(text, prefix);
            completion.into_iter().flat_map(|found| found.candidates).map(|candidate| candidate.text).collect()
        };
        assert_eq!(offered("hello @AN", "/"), ["@Ann", "@anna"]);
        assert_eq!(offered("今日\u{3000}@an", "/"), ["@Ann", "@anna"]);
        assert_eq!(offered("/l", "/"), ["/like", "/list"]);
        assert_eq!(offered("/j", "/"), ["/join"]);
        assert_eq!(offered("j", ""), ["join"]);
        assert_eq!(offered("/join b", "/"), ["bob"]);
        assert_eq!(offered("/like ", "/"), ["5fv73k", "7hd4mc", "last"]);
        assert_eq!(offered("/like 7", "/"), ["7hd4mc"]);
        for nothing in ["hello an", "j", "/like 7hd4mc ", "/list ", "", "say /l"] {
            assert_eq!(offered(nothing, "/"), [""; 0], "{nothing}");
        }
    }
}

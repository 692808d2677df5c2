//! `timeline`: the last posts, those after a cursor, and those that arrive.

use std::collections::BTreeSet;

use clap::Args;
use jiff::Zoned;

use crate::display::when::{self, Reading};
use crate::failure::Failure;
use crate::output::prefix;
use crate::runner::UserCommand;
use crate::session::{Period, Session};
use crate::tasks::print_aside;
use gaggle_base::convert;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_client::ListPart;
use gaggle_client::v2::{Collection, StreamEvent, StreamKind, Timeline};

/// Names that an empty timeline suggests.
const SUGGESTED_MAX: usize = 5;

const HELP: &str = "For scripts: with --follow, a post is printed again when it is edited. `-n 0 --since CURSOR --follow` also reports edits since the cursor, and deletions among the last 1,000 posts shown to this profile. Authors can choose any id, even 'last' or a URL, so pass posts to other commands as AUTHOR/ID.\n\nExamples:\n  gaggle timeline -n 50\n  gaggle timeline --user bob --follow\n  gaggle timeline --all --since yesterday";

/// Show your timeline or other posts, oldest first
///
/// Your timeline has what the users you follow have posted since you followed them, except their replies to users you do not follow.
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct ShowTimeline {
    #[command(flatten)]
    list: List,
    /// Maximum number of posts: the newest, or the first after a cursor; default: 20, or with --since 100,000
    #[arg(short = 'n', value_name = "N",
          value_parser = clap::value_parser!(u32).range(0..=i64::from(limits::TIMELINE_POSTS_MAX)))]
    count: Option<u32>,
    /// Start at a date, a time, 'yesterday', a duration ago such as 2h, or a cursor from --json
    #[arg(long, value_name = "WHEN")]
    since: Option<String>,
    /// Stop before this time; a cursor includes its own post
    #[arg(long, value_name = "WHEN")]
    until: Option<String>,
    /// Keep printing new posts until interrupted
    #[arg(long, conflicts_with = "until")]
    follow: bool,
}

/// Which posts, if not one's own timeline.
#[derive(Debug, Args)]
#[group(multiple = false)]
#[expect(clippy::struct_excessive_bools, reason = "flags of the command line, of which only one may be there")]
struct List {
    /// Show this user's posts, even if you do not follow them
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Show the public timeline
    #[arg(long)]
    all: bool,
    /// Show your bookmarks
    #[arg(long)]
    bookmarks: bool,
    /// Show the direct messages of all your conversations
    #[arg(long)]
    direct: bool,
    /// Show the posts of one of your lists, by its title or id
    #[arg(long = "list", id = "list", value_name = "LIST")]
    title: Option<String>,
}

impl From<List> for StreamKind {
    fn from(list: List) -> Self {
        match list {
            List { all: true, .. } => Self::Public,
            List { bookmarks: true, .. } => Self::Marked(Collection::Bookmark),
            List { direct: true, .. } => Self::Direct,
            List { .. } => Self::Home,
        }
    }
}

impl UserCommand for ShowTimeline {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let list = match (&self.list.title, &self.list.user) {
            (Some(title), _) => StreamKind::List(super::lists::find(session, title).await?),
            (_, Some(name)) => StreamKind::By(session.account_name(name).await?),
            (None, None) => StreamKind::from(self.list),
        };
        let posts = list.posts().unwrap_or(Timeline::Home);
        let period = period(self.since.as_deref(), self.until.as_deref(), &Zoned::now())?;
        let since = period.since.clone();
        let default = if self.since.is_some() { limits::TIMELINE_POSTS_MAX } else { limits::TIMELINE_POSTS };
        let count = self.count.unwrap_or(default);
        // Even without posts to show, the answer has the cursor from which to follow.
        let page = session.timeline_in(posts, count.max(1), period).await?;
        let is_whole = self.since.is_none() && self.until.is_none();
        if page.posts.is_empty() && is_whole && list == StreamKind::Home && !session.output().is_json() {
            session.output().notice("empty", &about_empty(session, prefix()).await?);
        }
        let is_resumed = since.is_some();
        let cursor = if count == 0 { since.unwrap_or(page.cursor) } else { page.cursor };
        if page.posts.is_empty() && count > 0 && !self.follow && !(is_whole && list == StreamKind::Home) {
            session.output().aside("no posts");
        }
        let posts = if count > 0 { page.posts } else { Vec::new() };
        let output = session.output();
        if !self.follow {
            return session.show_list(&posts, Reading::Now);
        }
        session.keep_ids(&posts);
        print_aside(move || output.posts(&posts, Reading::Later)).await?;
        let mut feed = session.client().subscribe(list, cursor).await;
        while let Some(item) = feed.next().await {
            let item = item?;
            // What came before a cursor was shown, though the profile may not remember it.
            if is_resumed && let StreamEvent::Edited(post) = &item {
                session.keep_ids(std::slice::from_ref(post));
            }
            if let Some(line) = session.line_of(&item) {
                print_aside(move || output.text_line(&line)).await?;
            }
        }
        Ok(())
    }
}

fn period(since: Option<&str>, until: Option<&str>, now: &Zoned) -> Result<Period, Failure> {
    let unknown = |text: &str| {
        Failure::usage(format!("invalid time {text:?}"))
            .hint("use a date (2026-12-01), a time (09:30), both, 'yesterday', or a duration such as 2h")
    };
    // A time, or else a cursor.
    let read = |text: Option<&str>, parse: fn(&str, &Zoned) -> Option<Wall>| {
        let time = text.and_then(|text| parse(text, now));
        let cursor = text.filter(|_| time.is_none());
        let cursor = cursor.map(|text| convert::from_text(text).ok_or_else(|| unknown(text))).transpose()?;
        Ok::<_, Failure>((time, cursor))
    };
    let today = read(since, when::parse)?.0;
    let (from, since) = read(since, when::parse_start)?;
    let (until, upto) = match read(until, when::parse_start)? {
        // At 08:00, both 20:00 and 22:00 were yesterday.
        (Some(past), _) if from != today && from.is_some_and(|from| from < past) => (Some(past), None),
        _ => read(until, when::parse)?,
    };
    Ok(Period { since, from, until, upto })
}

/// What to do about an empty timeline; the prefix is what people write before a command.
pub(crate) async fn about_empty(session: &Session, prefix: &str) -> Result<String, Failure> {
    let mut known: BTreeSet<String> = session.client().list(ListPart::Joined).await?.into_iter().collect();
    if let Some(first) = known.first() {
        return Ok(format!("nothing new yet; older posts: {prefix}timeline --user {first}"));
    }
    known.insert(session.who_am_i().await?.name);
    let others = session.client().list(ListPart::Users).await?.into_iter().filter(|name| !known.contains(name));
    let others: Vec<String> = others.take(SUGGESTED_MAX).collect();
    Ok(match others.as_slice() {
        [] => "your timeline is empty: write your first post".to_owned(),
        [first, ..] => {
            format!("your timeline is empty: you could follow {} ({prefix}join {first})", others.join(", "))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_is_of_yesterday_only_if_the_beginning_is() {
        let now: Zoned = "2026-12-17T08:00:00+02:00[+02:00]".parse().unwrap();
        for (since, until, day) in
            [("20:00", "22:00", 16), ("23:00", "22:00", 17), ("07:00", "22:00", 17), ("3d", "22:00", 17)]
        {
            let found = period(Some(since), Some(until), &now).unwrap().until;
            assert_eq!(found, when::parse(&format!("2026-12-{day} {until}"), &now), "since {since}");
        }
    }
}

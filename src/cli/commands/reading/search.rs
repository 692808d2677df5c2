//! `search`.

use clap::Args;

use crate::commands::reading::thread;
use crate::commands::users::profile;
use crate::display::when::Reading;
use crate::failure::{Failure, Kind};
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::convert::to_usize;
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_client::v2::Timeline;
use gaggle_engine::social::search::is_operator;
use gaggle_federation::discovery::Handle;

/// Search for posts or users, newest posts first
///
/// A post matches if it contains all the words, or longer words that start with them. Operators narrow it down:
/// from:NAME, has:media, has:poll, has:link, is:reply, is:sensitive, language:de, in:library, and before:, during: or
/// after: with a date. A hyphen excludes a word or an operator.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle search wild geese\n  gaggle search 'wild geese'   # the exact phrase\n  gaggle search '#geese'       # posts with this hashtag\n  gaggle search @an            # users\n  gaggle search @bob@example.org\n  gaggle search from:bob has:media after:2026-05-31\n  gaggle search -- geese -wild -is:reply"
)]
pub(crate) struct Search {
    /// Words and operators, one '#hashtag', '@' followed by the start of a name, or the @name@domain or post URL of another server
    #[arg(required = true, value_name = "WORD")]
    words: Vec<String>,
    /// Maximum number of results
    #[arg(short = 'n', value_name = "N", default_value_t = limits::TIMELINE_POSTS,
          value_parser = clap::value_parser!(u32).range(1..=i64::from(limits::TIMELINE_POSTS_MAX)))]
    count: u32,
}

impl UserCommand for Search {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        // Words that the shell kept together are looked for together.
        let phrase = |word: &String| {
            let is_phrase = word.contains(' ') && !word.contains('"') && !word.split(' ').any(is_operator);
            if is_phrase { format!("\"{word}\"") } else { word.clone() }
        };
        let words = self.words.iter().map(phrase).collect::<Vec<_>>().join(" ");
        let mut local = Vec::new();
        for word in words.split(' ') {
            local.push(match word.split_once(':').filter(|_| is_operator(word)) {
                Some((operator, value)) => format!("{operator}:{}", session.local_name(value).await),
                None => word.to_owned(),
            });
        }
        let words = local.join(" ");
        if words.trim().is_empty() {
            return Err(Failure::usage("the search is empty").hint("enter a word, a '#hashtag' or an '@name'"));
        }
        let one_word = !words.contains(char::is_whitespace);
        if let Some(name) = words.strip_prefix('@').filter(|_| one_word) {
            let name = session.local_name(name).await;
            return match Handle::parse(&name) {
                Some(_) => remote_user(session, &name, to_usize(self.count)).await,
                None => people(session, &name, to_usize(self.count)).await,
            };
        }
        // A URL that cannot be fetched may still appear in posts.
        let not_fetched = |failure: &Failure| session.output().notice("not-fetched", &failure.message);
        if one_word && let Ok(Some(post)) = session.remote_post(&words).await.inspect_err(not_fetched) {
            return thread::show_whole(session, session.timeline(Timeline::One(post), 1, None).await?.posts);
        }
        let mut posts = session.timeline(Timeline::searched(&words), self.count, None).await?.posts;
        posts.reverse();
        if posts.is_empty() && !session.output().is_json() {
            session.output().notice("nothing-found", "no matching posts");
        }
        session.show_list(&posts, Reading::Now)
    }
}

/// Shows the account with a handle. If there is none, display names may contain the text.
async fn remote_user(session: &Session, handle: &str, count: usize) -> Result<(), Failure> {
    match session.account_name(handle).await {
        Ok(name) => profile::print(session.output(), &session.client().profile(Some(name)).await?),
        Err(failure) if failure.kind == Kind::Refused(ErrorCode::UnknownUser) => people(session, handle, count).await,
        Err(failure) => Err(failure),
    }
}

async fn people(session: &Session, name: &str, mut count: usize) -> Result<(), Failure> {
    let mut after = Some(String::new());
    while let Some(last) = after.filter(|_| count > 0) {
        let (people, next) = session.client().search_accounts(name.to_owned(), last.clone()).await?;
        if people.is_empty() && last.is_empty() && !session.output().is_json() {
            session.output().notice("nothing-found", "no matching users");
        }
        people.iter().take(count).try_for_each(|person| profile::print(session.output(), person))?;
        count = count.saturating_sub(people.len());
        after = next;
    }
    Ok(())
}

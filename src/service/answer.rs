//! Answers queries from one consistent view of the rows, showing only what may be shown.

use std::collections::BTreeSet;

use crate::error::{ErrorCode, Refusal, WHY_MISSING};
use crate::id::{Hashtag, UserId, VersionVector};
use crate::limits;
use crate::service::cache::Cache;
use crate::service::people;
use crate::service::query::{Answer, PostList, Query, QueryResult, Question};
use crate::service::reader::{Filter, Reader};
use crate::service::rows::{Rows, Table};
use crate::service::search::Words;
use crate::service::set::{Setting, Subject};
use crate::service::timeline::{self, Source};
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::service::{device, export, hashtags, history, names, notifications, operators, related, thread};
use crate::topology::Readers;

/// Answers a query by the entries up to the high watermark, if it comes from one of the readers.
pub fn answer(rows: &dyn Rows, high_watermark: &VersionVector, readers: Readers, query: &Query) -> QueryResult {
    answer_in(View::new(rows, high_watermark), readers, query)
}

impl Cache {
    /// The same as [`answer`], with fewer looks at the rows if it is a timeline.
    pub fn answer(&mut self, rows: &dyn Rows, upto: &VersionVector, readers: Readers, query: &Query) -> QueryResult {
        answer_in(View { rows, upto, cache: self.of(rows) }, readers, query)
    }
}

fn answer_in(view: View<'_>, readers: Readers, query: &Query) -> QueryResult {
    let rows = view.rows;
    let user = device::reader(rows, query.user, readers)?;
    match &query.question {
        Question::WhoAmI => people::who_am_i(view, user),
        Question::List { part, after } => Ok(people::list(view, user, *part, after)),
        Question::Timeline { of: PostList::Thread(post), limit, .. } => thread::read(view, user, post, *limit),
        Question::Timeline { of: PostList::Versions(post), limit, .. } => history::read(view, user, post, *limit),
        Question::Timeline { of: PostList::At(hlc), .. } => {
            let found = Some(timeline::at(view, user, *hlc));
            // A refusal, because a host that lags must not say so itself.
            let found = found.filter(|found| !matches!(found, Answer::Posts { posts, .. } if posts.is_empty()));
            found.ok_or_else(|| Refusal::new(ErrorCode::UnknownPost, format!("there is no such post: {WHY_MISSING}")))
        }
        Question::Timeline { of: PostList::Search(words), limit, before, .. } => Ok(timeline::search(
            view,
            &mut Reader::new(view, user, Filter::Hidden),
            &Words::new(words)?,
            *before,
            *limit,
        )),
        Question::Timeline { of, limit, since, before, after } => {
            let (sources, filter) = sources(view, user, of)?;
            let reader = &mut Reader::new(view, user, filter);
            Ok(match (since, after) {
                (Some(since), _) => timeline::after_cursor(view, reader, &sources, since, *before, *limit),
                (None, Some(after)) => timeline::first_after(view, reader, &sources, *after, *limit),
                (None, None) => timeline::newest(view, reader, &sources, *before, *limit),
            })
        }
        Question::Profile(name) => {
            let whom = name.as_ref().map_or(Ok(user), |name| people::person(view, name))?;
            let profile = people::profile(view, whom).ok_or_else(people::not_registered)?;
            Ok(Answer::People { people: vec![profile], next: None })
        }
        Question::Devices => Ok(Answer::Devices(device::listed(rows, user))),
        Question::People { text, after } => Ok(people::search(view, text, after)),
        Question::Notifications { read, before, limit } => Ok(notifications::read(view, user, *read, *before, *limit)),
        Question::Profiles(names) => {
            let mut seen = BTreeSet::new();
            let names = names.iter().take(limits::ANSWER_PEOPLE_MAX);
            let people = names.filter_map(|name| names::resolve_name(rows, name)).filter(|person| seen.insert(*person));
            let people = people.filter_map(|person| people::profile(view, person));
            Ok(Answer::People { people: people.collect(), next: None })
        }
        Question::Related { people, before, limit } => related::read(view, user, people, *before, *limit),
        Question::Relations(names) => Ok(related::relations(view, user, names)),
        Question::Own(Setting::Password) => {
            Ok(Answer::Text(device::password(rows, user).map(String::from).unwrap_or_default()))
        }
        Question::Own(setting) => Ok(Answer::Text(view.text(user, *setting))),
        Question::App(app) => {
            let text = Some(view.text(*app, Setting::App)).filter(|text| !text.is_empty());
            text.map(Answer::Text).ok_or_else(|| Refusal::new(ErrorCode::UnknownUser, "no app has this id"))
        }
        Question::Hashtags(text) => Ok(hashtags::search(view, text)),
        Question::Totals => Ok(Answer::Totals { people: rows.count(Table::Names), posts: rows.count(Table::Posts) }),
        Question::Export(cursor) => export::read(view, user, cursor.clone()),
        Question::FollowedTags => Ok(hashtags::followed(view, user)),
    }
}

/// The lists that hold these posts, and what is left out of them.
pub(super) fn sources(view: View<'_>, user: UserId, of: &PostList) -> Result<(Vec<Source>, Filter), Refusal> {
    Ok(match of {
        PostList::Home => (home(view, user), Filter::Home),
        PostList::By(name) => (vec![Source::all(Topic::By(people::person(view, name)?))], Filter::Boosts),
        PostList::Everybody => (vec![Source { topic: None, after: None }], Filter::Hidden),
        PostList::Hashtag(tag) => (vec![Source::all(Topic::Hashtag(Hashtag::fold(tag)))], Filter::Hidden),
        PostList::Marked(Setting::Remove) => {
            (vec![Source::all(Topic::Marked(operators::id(), Setting::Remove))], Filter::Removed)
        }
        PostList::Marked(setting) => (vec![Source::all(Topic::Marked(user, *setting))], Filter::Nothing),
        PostList::Profile(name) => (vec![Source::all(Topic::By(people::person(view, name)?))], Filter::Hidden),
        PostList::PinnedBy(name) => {
            (vec![Source::all(Topic::Marked(people::person(view, name)?, Setting::Pin))], Filter::Nothing)
        }
        PostList::Thread(_) | PostList::Versions(_) | PostList::Search(_) | PostList::At(_) => {
            (Vec::new(), Filter::Nothing)
        }
    })
}

/// The lists of a person's own timeline.
pub(super) fn home(view: View<'_>, user: UserId) -> Vec<Source> {
    let blocked_by = people::refusing(view, user);
    let joined = view.people_on(user, Setting::Join).into_iter();
    let joined = joined.filter(|(author, _)| *author != user && !blocked_by.contains(author));
    let joined = joined.map(|(author, since)| Source { topic: Some(Topic::By(author)), after: Some(since) });
    let tags = view.subjects_on(user, Setting::FollowTag).into_iter().filter_map(|(subject, since)| {
        let Subject::Tag(tag) = subject else { return None };
        Some(Source { topic: Some(Topic::Hashtag(tag.as_str().to_owned())), after: Some(since) })
    });
    std::iter::once(Source::all(Topic::By(user))).chain(joined).chain(tags).collect()
}

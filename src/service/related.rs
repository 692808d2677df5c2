//! People by what there is between them and somebody or something: who follows whom, who likes a post.

use crate::convert::to_usize;
use crate::error::Refusal;
use crate::id::UserId;
use crate::limits;
use crate::service::query::{Answer, Related, Relation};
use crate::service::reader::Audience;
use crate::service::rows::Walk;
use crate::service::set::{self, Setting, Subject};
use crate::service::view::View;
use crate::service::{names, people, post};

/// One page of profiles, by descending id.
pub(super) fn read(
    view: View<'_>,
    user: UserId,
    people: &Related,
    before: Option<UserId>,
    limit: u32,
) -> Result<Answer, Refusal> {
    let (setting, subject) = match people {
        Related::Of(name, setting) => {
            let whose = name.as_ref().map_or(Ok(user), |name| people::person(view, name))?;
            let found = if whose == user || setting.is_public() { view.people_on(whose, *setting) } else { Vec::new() };
            if *setting == Setting::Suspend {
                // They have no profile that anybody is shown.
                let names = found.into_iter().map(|(whom, _)| names::shown_or_id(view.rows, whom)).collect();
                return Ok(Answer::Names { names, next: None });
            }
            // Who is missing among somebody's followers, and not here, would be known to be blocked.
            let is_shown = |whom| *setting != Setting::Join || people::has_joined(view, whose, whom);
            return Ok(page(view, found.into_iter().map(|(whom, _)| whom).collect(), is_shown, before, limit));
        }
        Related::To(name, setting) => (*setting, Subject::Person(people::person(view, name)?)),
        Related::ToPost(post, setting) => {
            post::check_shown(view.rows, post)?;
            (*setting, Subject::Post(post.clone()))
        }
    };
    let mut found = Vec::new();
    // Only its author can have pinned a post.
    if setting.is_public() && setting != Setting::Pin {
        set::each_of(view.rows, setting, &subject, &mut |other| {
            found.push(other);
            Walk::On
        });
    }
    let audience = Audience::new(view, user);
    let is_shown = |other| {
        if setting == Setting::Join
            && let Subject::Person(whom) = subject
        {
            return people::has_joined(view, other, whom);
        }
        view.is_on(other, setting, &subject) && !audience.hides(other)
    };
    Ok(page(view, found, is_shown, before, limit))
}

/// The part of these people that is asked for. Only of them it is checked whether they are to be shown.
fn page(
    view: View<'_>,
    mut found: Vec<UserId>,
    is_shown: impl Fn(UserId) -> bool,
    before: Option<UserId>,
    limit: u32,
) -> Answer {
    found.retain(|user| before.is_none_or(|before| *user < before));
    found.sort_unstable_by(|one, other| other.cmp(one));
    let limit = to_usize(limit).min(limits::ANSWER_PEOPLE_MAX);
    let found = found.into_iter().filter(|user| is_shown(*user));
    let people = found.filter_map(|user| people::profile(view, user)).take(limit).collect();
    Answer::People { people, next: None }
}

/// What there is between somebody and others.
pub(super) fn relations(view: View<'_>, user: UserId, names: &[String]) -> Answer {
    let relation = |other: UserId| {
        let about = Subject::Person(other);
        let on = |setting| view.is_on(user, setting, &about);
        Relation {
            user: other,
            joined: people::has_joined(view, user, other),
            joined_by: people::has_joined(view, other, user),
            muted: on(Setting::Mute),
            blocked: on(Setting::Block),
        }
    };
    // Also with whom nobody is shown: a mute of somebody who is suspended can be taken back.
    let people = names.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|name| names::resolve_name(view.rows, name));
    Answer::Relations(people.map(relation).collect())
}

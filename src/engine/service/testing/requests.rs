//! Every query and every kind of write, as account 0 would send it about its own post.

use crate::service::testing::scale::{
    OPERATOR, Site, mark, name, newest, private, quote, register, relate, text, user,
};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::posts::post::{ConversationId, NewPost, PostId};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::command::{Action, Command, PostRef, ProfileUpdate};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{
    AdminQuery, DirectoryOrder, ListPart, PostsQuery, Query, Related, Scope, TimeRange, Timeline,
};
use gaggle_protocol::model::requests::trend::TrendKind;
use gaggle_protocol::model::users::admin::{AccountFilter, ReportFilter};
use gaggle_protocol::model::users::personal::{FilterRule, PersonalQuery};

/// The size of a page.
pub(crate) const PAGE: u32 = 4;
/// A key without an account.
pub(crate) const NEW_KEY: u32 = 90_000;

/// A label, the sender and the request.
pub(crate) type Case<T> = (String, u32, T);

fn sent_by<T>(who: u32, cases: impl IntoIterator<Item = (&'static str, T)>) -> impl Iterator<Item = Case<T>> {
    cases.into_iter().map(move |(label, case)| (label.to_owned(), who, case))
}

pub(crate) fn queries(site: &Site, post: &PostId) -> Vec<Case<Query>> {
    let state = site.host.store_state();
    let created = crate::social::tables::posts::find(&site.host.rows, post).map_or(Hlc::ZERO, |(at, _)| at.hlc);
    let now = site.host.wall;
    let cursor = ExportCursor { held: state.vector.clone(), tables: None };
    let of_operators = [
        ("export", Query::Export(cursor, Scope::All)),
        ("cluster records", Query::ClusterRecords(Collection::Job, None)),
        ("media files", Query::MediaFiles(user(0), MediaId(user(0)), now)),
        ("app token", Query::AppToken(user(0))),
        ("jobs", Query::Jobs(state.vector, now)),
        ("account record", Query::AccountRecord(user(0), Collection::PushSubscription, RecordKey::Id(user(0)))),
        ("invites", Query::Invites(now)),
        ("mailboxes", Query::Mailboxes("Ann@example.org".into())),
        ("site pictures", Query::SitePictures),
        ("admin site", Query::Admin(AdminQuery::Site)),
        ("admin account", Query::Admin(AdminQuery::Account(name(0)))),
        ("admin accounts", Query::Admin(AdminQuery::Accounts(AccountFilter::default(), newest(PAGE)))),
        ("admin reports", Query::Admin(AdminQuery::ReportsAt(ReportFilter::default(), newest(PAGE), now))),
        ("admin log", Query::Admin(AdminQuery::Log(newest(PAGE)))),
        ("admin removed", Query::Admin(AdminQuery::Removed(user(0), newest(PAGE)))),
        ("admin post", Query::Admin(AdminQuery::Post(user(0), created))),
    ];
    let own = sent_by(0, timelines(post, created).chain(others(post, now))).chain(account_lists(post));
    let anonymous = sent_by(NEW_KEY, [("anonymous profile", Query::Profile(Some(name(0))))]);
    own.chain(anonymous).chain(sent_by(OPERATOR, of_operators)).collect()
}

fn conversation() -> ConversationId {
    ConversationId::of([user(0), user(1)])
}

fn timelines(post: &PostId, created: Hlc) -> impl Iterator<Item = (&'static str, Query)> {
    let all = [
        ("home", Timeline::Home),
        ("home with history", Timeline::HomeWithHistory),
        ("list", Timeline::List(1)),
        ("by", Timeline::By(name(0))),
        ("profile posts", Timeline::Profile(name(0))),
        ("pinned", Timeline::PinnedBy(name(0))),
        ("public", Timeline::Public),
        ("readable", Timeline::Readable),
        ("hashtag", Timeline::Hashtag("vote".into())),
        ("liked", Timeline::Marked(Collection::Like)),
        ("thread", Timeline::Thread(post.clone())),
        ("search", Timeline::Search("hello".into())),
        ("at", Timeline::At(created)),
        ("one", Timeline::One(post.clone())),
        ("versions", Timeline::Versions(post.clone())),
        ("quotes", Timeline::Quotes(post.clone())),
        ("direct", Timeline::Direct),
        ("messages", Timeline::Conversation(conversation())),
    ];
    all.into_iter().map(|(label, of)| (label, Query::Posts(PostsQuery::newest(of, PAGE))))
}

fn account_lists(post: &PostId) -> impl Iterator<Item = Case<Query>> {
    let all = [
        ("following", Related::Of(None, Collection::Follow)),
        ("blocks", Related::Of(None, Collection::Block)),
        ("mutes", Related::Of(None, Collection::Mute)),
        ("followers", Related::To(name(0), Collection::Follow)),
        ("likers", Related::ToPost(post.clone(), Collection::Like)),
        ("boosters", Related::ToPost(post.clone(), Collection::Boost)),
        ("requests", Related::FollowRequests),
        ("familiar", Related::FamiliarFollowers(name(0))),
    ];
    all.into_iter().flat_map(|(label, list)| {
        let by_time = |range| Query::RelatedByTime(list.clone(), range, None);
        [
            (format!("{label} by id"), 0, Query::related(list.clone(), PAGE)),
            (format!("newest {label}"), 0, by_time(newest(PAGE))),
            (format!("oldest {label}"), 0, by_time(TimeRange { from_oldest: true, ..newest(PAGE) })),
        ]
    })
}

fn others(post: &PostId, now: Wall) -> Vec<(&'static str, Query)> {
    let names = |part| Query::Names { part, after: String::new() };
    let trends = |kind| Query::Trends { kind, now, offset: 0, limit: PAGE };
    let directory = |order| Query::Directory { order, offset: 1, limit: PAGE };
    vec![
        ("who am I", Query::WhoAmI),
        ("all names", names(ListPart::Users)),
        ("names of followees", names(ListPart::Joined)),
        ("names of followers", names(ListPart::JoinedBy)),
        ("profile", Query::Profile(None)),
        ("other profile", Query::Profile(Some(name(1)))),
        ("profiles", Query::Profiles(vec![name(0), name(1)])),
        ("devices", Query::Devices),
        ("account search", Query::SearchAccounts { text: format!("u {}", name(1)), after: String::new() }),
        ("display name search", Query::SearchAccounts { text: "ZOE".into(), after: String::new() }),
        ("notifications", Query::notifications(PAGE)),
        ("relationships", Query::Relationships(vec![name(1), name(2)])),
        ("record", Query::Record(Collection::About, RecordKey::Own)),
        ("records", Query::Records(Collection::Filter, None)),
        ("hashtags", Query::Hashtags("vo".into())),
        ("followed tags", Query::FollowedTags),
        ("followed tags by time", Query::FollowedTagsByTime(newest(PAGE))),
        ("totals", Query::Totals),
        ("conversations", Query::conversations(PAGE)),
        ("conversation", Query::Conversation(conversation())),
        ("media usage", Query::MediaUsage(now)),
        ("list members", Query::Personal(PersonalQuery::ListMembers(1, None))),
        ("lists with", Query::Personal(PersonalQuery::ListsWith(user(1)))),
        ("account options", Query::Personal(PersonalQuery::AccountOptions(vec![user(1)]))),
        ("ancestors", Query::Personal(PersonalQuery::Ancestors(post.clone()))),
        ("featured tags", Query::Personal(PersonalQuery::FeaturedTags(name(0)))),
        ("filtered notifications", Query::Personal(PersonalQuery::FilteredNotifications)),
        ("active accounts", directory(DirectoryOrder::Active)),
        ("new accounts", directory(DirectoryOrder::New)),
        ("trending tags", trends(TrendKind::Tags)),
        ("trending posts", trends(TrendKind::Posts)),
        ("suggestions", Query::Suggestions(PAGE)),
        ("activity", Query::Activity(now)),
        ("security", Query::Security),
    ]
}

pub(crate) fn keyword(number: u32) -> Operation {
    let rule = FilterRule::Keyword(format!("word{number}"), true);
    Operation::set(Collection::FilterRule, numbered::key(1, number.into()), Value::of(&rule))
}

/// Accounts 0 and 1 follow each other, and account 2 has no relation to them.
pub(crate) fn operations(post: &PostId) -> Vec<Case<Operation>> {
    let own = [
        ("post", Operation::post(text("hello #tag @u00001"))),
        ("post privately", private("hello")),
        ("send a message", Operation::direct(vec![name(1)], text("hello"))),
        ("edit", Operation::edit(post.clone(), text("changed"))),
        ("delete", Operation::delete(post.clone())),
        ("pin", mark(Collection::Pin, post)),
        ("follow", Operation::follow(name(2))),
        ("unfollow", Operation::unfollow(name(1))),
        ("remove a follower", Operation::RemoveFollower(name(1))),
        ("mute", relate(Collection::Mute, 1)),
        ("add a keyword", keyword(NEW_KEY)),
        ("rename", Operation::set_own(Collection::DisplayName, Value::Text(text("Ann")))),
        ("log out", Operation::revoke_device(user(0))),
    ];
    let of_others = [
        ("be followed", Operation::follow(name(0))),
        ("reply", Operation::reply(post.clone(), text("hello"))),
        ("quote", quote(post)),
        ("boost", mark(Collection::Boost, post)),
    ];
    let of_new_keys = [("register", register(NEW_KEY)), ("log in", Operation::add_device(name(0), text("code")))];
    let of_operators = [("suspend", relate(Collection::Suspend, 0)), ("remove", mark(Collection::Remove, post))];
    let of_accounts = sent_by(0, own).chain(sent_by(2, of_others));
    of_accounts.chain(sent_by(NEW_KEY, of_new_keys)).chain(sent_by(OPERATOR, of_operators)).collect()
}

pub(crate) fn commands(post: &PostId) -> Vec<Case<Command>> {
    let post = || PostRef::Permanent(post.clone());
    let lock =
        |locked| Action::UpdateProfile(ProfileUpdate { locked: Some(locked), ..ProfileUpdate::default() }).into();
    let own = [
        ("publish", Command::publish(NewPost::new(text("hello")))),
        ("block", Action::Block(name(1)).into()),
        ("mark as read", Action::MarkRead { home: Some(Hlc(1)), notifications: Some(Hlc(1)) }.into()),
        ("lock", lock(true)),
        ("unlock", lock(false)),
        ("delete the account", Action::DeleteAccount.into()),
    ];
    let of_others = [
        ("like", Action::Mark(post(), Scope::All, Collection::Like, Value::On).into()),
        ("vote", Action::Vote(post(), Scope::All, vec![0]).into()),
    ];
    sent_by(0, own).chain(sent_by(2, of_others)).collect()
}

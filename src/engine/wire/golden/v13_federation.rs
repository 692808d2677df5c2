//! Golden bytes of what version 13 adds to federation: consent, counts, relays and the return of accounts.

use super::{Sample, check, sample};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::{Decision, Group, Interaction, InteractionRule, Stamps};
use gaggle_protocol::model::federation::{
    AccountState, Activity, Arrival, FederationQuery, Outgoing, Received, Registration, RemoteDraft,
};
use gaggle_protocol::model::posts::post::{PostId, Presentation, Visibility};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::relay::{Relay, RelayState};
use gaggle_protocol::model::remote::{
    Body, FederatedView, Migration, RemoteContent, RemoteDetails, RemoteMedia, RemotePost, RemoteProfile, RemoteState,
};
use gaggle_protocol::model::requests::command::{Action, FilterUpdate};
use gaggle_protocol::model::requests::response::NotificationKind;
use gaggle_protocol::model::users::account::Profile;
use gaggle_protocol::model::users::personal::FilterSettings;

const USER: UserId = UserId([7; 16]);

fn post() -> PostId {
    PostId { author: USER, request: "p".parse().unwrap() }
}

fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn received() -> Vec<Received> {
    let rule = |interaction| InteractionRule {
        interaction,
        automatic: vec![Group::Followers, Group::Followed, Group::Account(USER)],
        manual: vec![Group::Everybody],
    };
    let rules = [Interaction::Like, Interaction::Reply, Interaction::Boost, Interaction::Quote].map(rule).into();
    let draft = RemoteDraft {
        approver: None,
        post: RemotePost { key: USER, updated: None, body: Body::default(), missing_parent: None, update: None },
        text: "t".parse().unwrap(),
        presentation: Presentation::default(),
        visibility: Visibility::Public,
        mentions: Vec::new(),
        parent: None,
        quote: None,
        poll: None,
        backdated: None,
        state: Some((RemoteState { likes: Some(1), boosts: Some(2), replies: Some(3), rules }, Arrival::Update)),
    };
    vec![
        Received::Post(Box::new(draft)),
        Received::Return(Box::default()),
        Received::PrivateBoost("u".into(), post()),
        Received::Approve(post(), Interaction::Quote, "s".into()),
        Received::RejectQuote(post()),
    ]
}

fn responses() -> Vec<Sample> {
    let media = vec![RemoteMedia { focus: Some((-1, 2)), ..RemoteMedia::default() }];
    let content = RemoteContent {
        media,
        warning: some("w"),
        link: some("l"),
        option_names: Some(vec!["o ".into()]),
        replies_to_other: Some(true),
        asks_consent: Some(false),
        ..RemoteContent::default()
    };
    let links = vec![("l".to_owned(), Wall(4))];
    let details = Some(RemoteDetails {
        hides_follows: None,
        followers: Some(1),
        following: Some(2),
        posts: Some(3),
        verified_links: links.clone(),
    });
    let remote = Some(Box::new(RemoteProfile { username: some("N"), details, ..RemoteProfile::default() }));
    let profile = Profile { remote, moved: Some(Box::default()), verified_links: Some(links), ..Profile::default() };
    let state = AccountState {
        profile,
        registration: Registration(super::entry(3), Hlc(4)),
        actor: None,
        is_suspended: false,
        is_deleted: false,
        is_followed: false,
        migration: Migration::default(),
        version: Some(13),
    };
    vec![
        sample(
            "FederatedView",
            Value::of(&FederatedView { remote: Some(content), pending_quote: some("q"), ..FederatedView::default() }),
        ),
        sample("AccountState", Value::of(&state)),
        sample("NotificationKind.Update", Value::of(&NotificationKind::Update)),
    ]
}

#[test]
fn federation_in_version_13_has_its_golden_bytes() {
    use Collection::{EditNotification, FormerFollower, ScreenedFollow, VerifiedLinks};
    let decision =
        Decision { request: "r".into(), post: "a".into(), target: "b".into(), stamp: some("s"), is_reply: None };
    let activities = [
        Activity::PollCounts(post()),
        Activity::QuoteRequest(post()),
        Activity::Decision(Box::new(decision)),
        Activity::RevokeQuote(post()),
    ];
    let delete = Outgoing {
        visibility: Some(Visibility::Unlisted),
        ..Outgoing::new(USER, Activity::Delete(post()), Vec::new(), Wall(5))
    };
    let queries = [
        FederationQuery::Move(USER, UserId::NOBODY, Some(USER)),
        FederationQuery::Retraction { user: USER, author: UserId([8; 16]), id: UserId([9; 16]) },
        FederationQuery::Stamped(USER, "s".into()),
    ];
    let relay =
        |state| Relay { url: "u".into(), follow: USER, state, actor: some("a"), error: some("e"), publish_to: None };
    let mut samples = vec![
        sample("Received", Value::of(&received())),
        sample("Arrivals", Value::of(&[Arrival::Create, Arrival::Update, Arrival::Fetch])),
        sample("Activities", Value::of(&activities)),
        sample("Outgoing", Value::of(&delete)),
        sample("Queries", Value::of(&queries)),
        sample("Stamps", Value::of(&Stamps { quote: some("q"), reply: some("r") })),
        sample(
            "Relays",
            Value::of(
                &[RelayState::Pending, RelayState::Accepted, RelayState::Rejected, RelayState::Removed].map(relay),
            ),
        ),
        sample(
            "Collections",
            [
                FormerFollower,
                EditNotification,
                Collection::RemoteState,
                Collection::Stamps,
                ScreenedFollow,
                VerifiedLinks,
                Collection::Relay,
            ],
        ),
    ];
    samples.extend(responses());
    let after = FilterSettings { title: "Food".into(), ..Default::default() };
    let update = Action::UpdateFilter(FilterUpdate { id: 7, before: FilterSettings::default(), after }, Vec::new());
    samples.extend([sample("UpdateFilter", Value::of(&update)), sample("DomainBlock", Collection::DomainBlock)]);
    check("wire-13-federation.txt", samples);
}

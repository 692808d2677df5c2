//! Privacy (P12): nothing that an outsider reads changes when restricted posts are written.

use crate::replica::rows::Table;
use crate::service::Write;
use crate::service::testing::club::{ANN, ANONYMOUS, BOB, CAT, DAN, club, mark, new_post, page, reply, text};
use crate::service::testing::host::{Host, user};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{ConversationId, PostId, Visibility};
use gaggle_protocol::model::record::{Value, operator_id};
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Related, Scope, StreamKind, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, StreamEvent};

/// The public part of the site: a post with a hashtag that Dan follows, likes and bookmarks.
fn public_site() -> (Host, PostId) {
    let mut host = club();
    host.run(
        DAN,
        Operation::set(
            Collection::FollowTag,
            gaggle_protocol::model::record::RecordKey::Tag("party".parse().unwrap()),
            Value::On,
        ),
    );
    let public = host.publish(ANN, new_post(Visibility::Public, "open #party"));
    host.run(DAN, mark(Collection::Like, &public));
    host.run(DAN, mark(Collection::Bookmark, &public));
    (host, public)
}

/// Everything that Ann, Bob and Cat can do out of Dan's sight. Returns the posts, each with its timestamp.
fn write_in_private(host: &mut Host, public: &PostId) -> Vec<(PostId, Hlc)> {
    let private = host.publish(ANN, new_post(Visibility::Private, "secret #party #surprise"));
    let direct = host.publish(ANN, new_post(Visibility::Direct, "secret #party for @cat"));
    let answer = host.publish(CAT, reply(&direct, Visibility::Direct, "@ann secret too"));
    let aside = host.publish(CAT, reply(public, Visibility::Direct, "@ann secret aside"));
    let deleted = host.publish(ANN, reply(public, Visibility::Private, "secret #party slip"));
    let posts = [private.clone(), direct.clone(), answer, aside, deleted.clone()];
    let created = |post: PostId| (post.clone(), host.view(ANN, &post).unwrap().details.created);
    let posts = posts.map(created).to_vec();
    for collection in [Collection::Like, Collection::Bookmark] {
        host.run(BOB, mark(collection, &private));
        host.run(CAT, mark(collection, &direct));
    }
    host.run(ANN, mark(Collection::Pin, &private));
    host.run(ANN, mark(Collection::Boost, &private));
    host.run(ANN, Operation::edit(private, text("secret #party #edited")));
    host.run(ANN, Operation::delete(deleted));
    posts
}

fn every_query(public: &PostId, restricted: &[(PostId, Hlc)]) -> Vec<Query> {
    let conversation = ConversationId::of([user(ANN), user(CAT)]);
    let mut timelines = vec![Timeline::Home, Timeline::HomeWithHistory, Timeline::Public, Timeline::Readable];
    timelines.extend([Timeline::Direct, Timeline::Conversation(conversation), Timeline::Thread(public.clone())]);
    timelines.extend(["#party", "#surprise", "secret", "open", "#edited"].map(Timeline::searched));
    timelines.extend([Collection::Like, Collection::Bookmark, Collection::Pin].map(Timeline::Marked));
    let mut queries = vec![Query::Totals, Query::notifications(40), Query::conversations(40)];
    queries.extend([Query::Conversation(conversation), Query::Hashtags("s".into()), Query::Hashtags("p".into())]);
    for name in ["ann", "bob", "cat"].map(str::to_owned) {
        timelines.extend([Timeline::By, Timeline::Profile, Timeline::PinnedBy].map(|of| of(name.clone())));
        queries.extend([Query::Profile(Some(name.clone())), Query::Profiles(vec![name.clone()])]);
        queries.push(Query::SearchAccounts { text: name, after: String::new() });
    }
    for (post, created) in restricted {
        timelines.extend([Timeline::One, Timeline::Thread, Timeline::Versions].map(|of| of(post.clone())));
        timelines.push(Timeline::At(*created));
        let markers = |collection| Query::related(Related::ToPost(post.clone(), collection), 40);
        queries.extend([Collection::Like, Collection::Boost, Collection::Bookmark].map(markers));
    }
    let since_start = |of| Query::Posts(PostsQuery { since: Some(VersionVector::new()), ..PostsQuery::newest(of, 40) });
    queries.extend(timelines.iter().cloned().map(since_start));
    queries.extend(timelines.into_iter().map(page));
    queries
}

/// A response without its cursors, which count all entries of the host.
fn printed(host: &Host, key: UserId, query: &Query) -> String {
    let response = format!("{:?}", host.evaluate(key, query.clone()));
    let origin = format!("{}: #", host.origin);
    response
        .split("cursor: {")
        .map(|part| part.trim_start_matches(&origin).trim_start_matches(char::is_numeric))
        .collect()
}

/// The site before and after the restricted posts, and the queries that might find them.
fn before_and_after() -> (Host, Host, Vec<Query>) {
    let (mut after, public) = public_site();
    let restricted = write_in_private(&mut after, &public);
    let (before, _) = public_site();
    (before, after, every_query(&public, &restricted))
}

#[test]
fn an_outsider_gets_the_same_responses_as_if_restricted_posts_did_not_exist() {
    let (before, after, queries) = before_and_after();
    for query in &queries {
        for who in [DAN, ANONYMOUS].map(user) {
            assert_eq!(printed(&after, who, query), printed(&before, who, query), "{query:?}");
        }
    }
    let found = |who| queries.iter().filter(|query| printed(&after, user(who), query).contains("secret")).count();
    assert!(found(BOB) >= 20 && found(CAT) >= 20, "the queries find the posts for their audience");
}

#[test]
fn a_gateways_own_key_reads_as_an_anonymous_user() {
    let (_, after, queries) = before_and_after();
    let is_moderation = |query: &Query| matches!(query, Query::Posts(PostsQuery { of: Timeline::Readable, .. }));
    for query in &queries {
        let response = printed(&after, operator_id(), query);
        assert_eq!(response.contains("secret #"), is_moderation(query), "{query:?}: {response}");
    }
}

#[test]
fn streams_deliver_posts_edits_and_deletes_only_to_the_audience() {
    let (mut host, public) = public_site();
    let since = host.store_state().vector;
    write_in_private(&mut host, &public);
    let kinds = [
        StreamKind::Home,
        StreamKind::Notifications,
        StreamKind::Public,
        StreamKind::Direct,
        StreamKind::By("ann".into()),
        StreamKind::By("cat".into()),
        StreamKind::Hashtag("party".into()),
        StreamKind::Marked(Collection::Like),
    ];
    for kind in kinds {
        for who in [DAN, ANONYMOUS] {
            assert_eq!(host.events(who, kind.clone(), &since), [], "{kind:?} for {who}");
        }
    }
    let home = host.events(BOB, StreamKind::Home, &since);
    assert!(home.iter().any(|event| matches!(event, StreamEvent::Post(post) if post.text.starts_with("secret"))));
    assert!(home.iter().any(|event| matches!(event, StreamEvent::Deleted { .. })));
    let direct = host.events(CAT, StreamKind::Direct, &since);
    assert_eq!(direct.into_iter().filter_map(StreamEvent::into_post).count(), 3);
}

#[test]
fn a_write_about_a_hidden_post_fails_like_one_about_a_missing_post() {
    let (mut host, public) = public_site();
    let restricted = write_in_private(&mut host, &public);
    let (mut without, _) = public_site();
    for (post, _) in restricted {
        let marks = [Collection::Like, Collection::Boost, Collection::Bookmark, Collection::Pin];
        let mut operations = marks.map(|collection| mark(collection, &post)).to_vec();
        operations.extend(marks.map(|collection| Operation::set_post(collection, post.clone(), Value::Off)));
        operations.extend([Operation::reply(post.clone(), text("hi")), Operation::edit(post.clone(), text("hi"))]);
        operations.push(Operation::delete(post));
        for op in operations {
            let error = host.try_run(DAN, op.clone()).unwrap_err();
            assert_eq!(error, without.try_run(DAN, op.clone()).unwrap_err(), "{op:?}");
        }
    }
}

#[test]
fn a_public_reply_does_not_name_its_restricted_parent_to_outsiders() {
    let mut host = club();
    let parent = host.publish(ANN, new_post(Visibility::Private, "secret"));
    let answer = host.publish(BOB, reply(&parent, Visibility::Public, "in the open"));
    assert_eq!(host.view(BOB, &answer).unwrap().details.reply_to, Some(parent));
    let details = host.view(DAN, &answer).unwrap().details;
    assert_eq!((details.reply_to, details.reply_to_created), (None, None));
    assert_eq!(host.sees(DAN, Timeline::Thread(answer.clone())), ["in the open"]);
    assert_eq!(host.sees(BOB, Timeline::Thread(answer)), ["secret", "in the open"]);
}

#[test]
fn an_unrestricted_export_names_no_restricted_post() {
    for is_log_cut in [false, true] {
        let (mut host, public) = public_site();
        let restricted = write_in_private(&mut host, &public);
        host.publish(BOB, reply(&restricted[0].0, Visibility::Public, "in the open"));
        if is_log_cut {
            host.write(Write::Truncate(host.store_state().vector));
        }
        let export = |scope| {
            let mut printed = String::new();
            let mut from = ExportCursor::default();
            loop {
                let response = host.evaluate(operator_id(), Query::Export(from, scope)).unwrap();
                let QueryResponse::Exported { items, cursor, more, .. } = response else { panic!("{response:?}") };
                printed.extend(items.iter().map(|item| format!("{:?}", (&item.request, &item.payload))));
                if !more {
                    return printed;
                }
                from = cursor;
            }
        };
        let all = export(Scope::All);
        let unrestricted = export(Scope::Public);
        assert!(unrestricted.contains("in the open") && !unrestricted.contains("secret"), "{unrestricted}");
        for (post, _) in &restricted[..4] {
            let id = format!("{:?}", post.request);
            assert!(all.contains(&id) && !unrestricted.contains(&id), "{id} in {unrestricted}");
        }
    }
}

#[test]
fn a_reply_does_not_name_a_restricted_parent_that_retention_has_forgotten() {
    let mut host = club();
    let id = gaggle_base::id::RequestId::from(uuid::Builder::from_unix_timestamp_millis(1, &[0; 10]).into_uuid());
    host.request(ANN, id.as_str(), Operation::Post(new_post(Visibility::Private, "secret"))).unwrap();
    let parent = PostId { author: user(ANN), request: id };
    let id = gaggle_base::id::RequestId::from(uuid::Builder::from_unix_timestamp_millis(2, &[0; 10]).into_uuid());
    host.request(ANN, id.as_str(), Operation::Post(new_post(Visibility::Public, "open"))).unwrap();
    let public = PostId { author: user(ANN), request: id };
    host.wall.0 += 30 * gaggle_base::time::DAY.as_secs() * 1_000_000;
    host.publish(CAT, new_post(Visibility::Public, "trimmed too"));
    let answer = host.publish(BOB, reply(&parent, Visibility::Public, "in the open"));
    let control = host.publish(BOB, reply(&public, Visibility::Public, "also in the open"));
    host.write(Write::Trim(crate::replica::trim::RetentionLimits { since: Hlc::ZERO, posts: Some(2), rows_min: 1 }));
    assert!(crate::social::tables::posts::request(&host.rows, &parent).is_none());
    assert_eq!(host.view(DAN, &answer).unwrap().details.reply_to, None);
    assert_eq!(host.view(DAN, &control).unwrap().details.reply_to, Some(public), "a public parent is still named");
}

#[test]
fn a_restricted_post_does_not_move_an_outsiders_cursor() {
    let (mut host, public) = public_site();
    let restricted = write_in_private(&mut host, &public);
    let before = host.view(ANN, &restricted[0].0).map(|post| post.timestamp);
    let conversation = ConversationId::of([user(ANN), user(CAT)]);
    for of in [Timeline::Conversation(conversation), Timeline::Profile("ann".into()), Timeline::Public] {
        for since in [None, Some(VersionVector::new())] {
            let query = PostsQuery { before, since, ..PostsQuery::newest(of.clone(), 40) };
            let QueryResponse::Posts { posts, cursor, .. } = host.response(DAN, Query::Posts(query)) else { panic!() };
            assert_eq!(cursor, host.store_state().vector, "{of:?}");
            assert!(posts.iter().all(|post| post.cursor == cursor), "{of:?}");
        }
    }
}

#[test]
fn the_boost_of_a_private_post_that_the_host_has_lost_does_not_date_a_profile() {
    let mut host = club();
    let private = host.publish(ANN, new_post(Visibility::Private, "hush"));
    let profile = |host: &Host| host.response(ANONYMOUS, Query::Profiles(vec!["ann".into()]));
    let before = profile(&host);
    host.run(ANN, mark(Collection::Boost, &private));
    let row = crate::replica::keys::request(private.author, &private.request);
    assert!(host.rows.replace(Table::Requests, &row, None).is_some());
    assert_eq!(profile(&host), before);
}

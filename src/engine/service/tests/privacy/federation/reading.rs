//! Search reads remote posts whole, and all that comes with them expires.

use super::*;
use gaggle_protocol::model::consent::Interaction;
use gaggle_protocol::model::federation::Arrival;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::remote::RemoteState;

#[test]
fn search_finds_the_end_of_a_long_post_with_and_without_the_index() {
    let mut host = connected_at_13();
    host.store_with(
        EVE,
        EVE.note("long", "start"),
        &EVE.content("long", &format!("<p>{}</p><p>he<b>ron</b></p>", "reed ".repeat(3_000))),
    );
    (0..40).for_each(|number| _ = host.store(EVE, &format!("n{number}"), |_| {}));
    for _ in 0..5 {
        assert_eq!(host.sees(ANN, Timeline::Search("heron".into())), ["start"]);
        host.write(Write::Index);
    }
}

#[test]
fn counts_stamps_and_previews_expire_with_their_posts() {
    let mut host = connected_at_13();
    let sizes = [0, 1, 2].map(|round| {
        let (name, link) = (format!("guest{round}"), "https://news.example/".to_owned());
        let guest = Remote(&name);
        host.meet(guest);
        let state = Some((RemoteState { likes: Some(3), ..RemoteState::default() }, Arrival::Fetch));
        let post = host.store_with(
            guest,
            RemoteDraft { state, ..guest.note("1", "news") },
            &RemoteContent { link: Some(link.clone()), ..guest.content("1", "news") },
        );
        host.receive(EVE, Received::Approve(post.clone(), Interaction::Quote, EVE.url("stamp")));
        let id = Task::Preview(post.clone(), link.clone(), Hlc(1)).request_id();
        let op = Operation::set_post(
            Collection::LinkPreview,
            post.clone(),
            Value::of(&build!(LinkPreview { url: link, ..LinkPreview::default() })),
        );
        host.write(Write::Operation(OperationRequest::from_parts(
            operator_key(),
            id,
            op,
            host.rules.clone(),
            Scope::All,
        )));
        let details = host.view(ANN, &post).unwrap().details;
        assert_eq!((details.likes, details.preview.is_some()), (3, true));
        (0..5).for_each(|_| super::expiry::expire(&mut host));
        [Table::Requests, Table::Settings, Table::Posts, Table::Users].map(|table| host.rows.table(table).len())
    });
    assert_eq!(sizes[1..], [sizes[0]; 2]);
}

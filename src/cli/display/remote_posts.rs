//! What commands print about a post that other servers know.

use serde_json::{Value, json};

use gaggle_client::v2::PostView;
use gaggle_federation::html;

/// The page of a remote post on its own server.
pub(crate) fn url(post: &PostView) -> Option<&str> {
    post.details.remote().map(|remote| remote.url.as_ref().unwrap_or(&remote.uri).as_str())
}

/// All the text of a remote post whose `text` is only its start.
pub(crate) fn whole_text(post: &PostView) -> Option<String> {
    let whole = html::to_text(&post.details.remote()?.html);
    (whole.chars().count() > post.text.chars().count()).then_some(whole)
}

/// Adds the key `uri` to the JSON of a federated post, and `url` to that of a remote one.
pub(crate) fn add_json(value: &mut Value, post: &PostView) {
    if let Some(federated) = &post.details.federated {
        value["uri"] = json!(federated.uri);
    }
    if let Some(url) = url(post) {
        value["url"] = json!(url);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::{Output, post_json};
    use gaggle_base::id::{Origin, Seq};
    use gaggle_base::time::Hlc;
    use gaggle_client::Timestamp;
    use gaggle_client::v2::remote::{FederatedView, RemoteContent, RemoteMedia};

    fn post(text: &str, remote: RemoteContent) -> PostView {
        let id = "ap-0123456789abcdef0123456789abcdef".parse().unwrap();
        let at = Timestamp { hlc: Hlc(1), origin: Origin { host: "a".parse().unwrap(), incarnation: 1 } };
        let mut post = PostView::from_parts(id, "bob@b.example".into(), at, Seq(1), text.into());
        let view = FederatedView {
            uri: remote.uri.clone(),
            mentions: Vec::new(),
            remote: Some(remote),
            ..FederatedView::default()
        };
        post.details.federated = Some(Box::new(view));
        post
    }

    #[test]
    fn a_post_that_was_cut_says_how_to_read_the_rest() {
        let remote = RemoteContent {
            uri: "https://b.example/1".into(),
            html: "<p>One</p><p>two &amp; three</p>".into(),
            ..RemoteContent::default()
        };
        let cut = post("One", remote.clone());
        assert_eq!(whole_text(&cut).unwrap(), "One\n\ntwo & three");
        let end = "abcdef  bob@b.example: One  [long post: open with 'gaggle thread abcdef']  https://b.example/1";
        assert!(Output::plain().post(&cut).ends_with(end), "{}", Output::plain().post(&cut));
        assert_eq!(whole_text(&post("One\n\ntwo & three", remote)), None);
    }

    #[test]
    fn no_part_of_a_remote_post_controls_the_terminal() {
        let text = || "\u{1b}[2J\u{9b}\u{202e}".to_owned();
        let file = RemoteMedia { url: text(), kind: text(), description: Some(text()), ..RemoteMedia::default() };
        let remote = RemoteContent {
            uri: text(),
            url: Some(text()),
            html: text(),
            media: vec![file],
            ..RemoteContent::default()
        };
        let post = post(&text(), remote);
        for shown in [Output::plain().post(&post), Output::for_programs().post(&post)] {
            assert!(shown.chars().all(|one| one == ' ' || one.is_ascii_graphic()), "{shown:?}");
        }
        let value = post_json(&post);
        assert_eq!([&value["uri"], &value["url"], &value["attachments"][0]["url"]], [&text(); 3]);
    }
}

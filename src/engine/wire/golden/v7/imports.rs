//! The samples of version 7 for posts that keep their original time.

use crate::wire::client::RequestBody;
use crate::wire::golden::{Sample, sample};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{NewPost, Post, PostExtension};
use gaggle_protocol::model::requests::operation::Operation;

pub(super) fn samples() -> Vec<Sample> {
    let new = NewPost { created: Some(Hlc(400)), ..NewPost::new("old".parse().unwrap()) };
    let extension = PostExtension { created: new.created, ..PostExtension::default() };
    let post = Post::from_parts(new.text.clone(), extension);
    let execute = RequestBody::Execute { id: "a".parse().unwrap(), op: Operation::Post(new), ack: None };
    vec![sample("Post.created", Payload::Post(post)), sample("Execute.created", execute)]
}

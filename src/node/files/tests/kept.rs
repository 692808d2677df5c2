//! Files that outlive their post: for a redraft, and as the evidence in a report.

use super::rules::{kept, upload};
use super::world::{ALL, World, owner};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits::DAY;
use gaggle_base::time::Hlc;
use gaggle_engine::service::Write;
use gaggle_engine::social::moderation::evidence;
use gaggle_engine::social::posts::uploads::{self, redraft};
use gaggle_engine::social::tables::view::View;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::{Classification, Report, Triage};

const BOB: PublicKey = PublicKey([2; 32]);

/// A cluster with one post, which has upload 0.
fn with_post(version: u16) -> (World, PostId) {
    let mut world = World::new(None);
    for host in ALL {
        world.write(host, Write::RaiseVersion(version));
    }
    let upload = upload(&mut world);
    let post = world.request(0, world.post(upload)).unwrap();
    world.converge();
    (world, post)
}

fn delete_for_redraft(world: &mut World, post: PostId) -> Result<Option<Attachment>, ErrorCode> {
    world.request(0, Operation::redraft(post, MediaId::new([7; 16]))).map_err(|error| error.code)?;
    let host = &world.hosts[0];
    Ok(redraft::upload(View::new(&host.rows, &host.held()), owner(), world.uploads[0].attachment.files.id).get())
}

#[test]
fn a_redraft_keeps_files_for_a_day_under_a_new_id() {
    let (mut world, post) = with_post(9);
    let renewed = delete_for_redraft(&mut world, post).unwrap().unwrap();
    assert!(!world.serves(0, 0), "although its upload was never ended");
    world.uploads[0].attachment = renewed;
    assert_eq!(kept(&mut world), [0]);
    assert!(world.serves(2, 0));
    world.wait(DAY);
    assert!(world.request(0, world.post(0)).is_err() && kept(&mut world).is_empty());
}

#[test]
fn a_redraft_keeps_nothing_of_a_removed_post() {
    let (mut world, post) = with_post(9);
    world.request(0, world.end(0)).unwrap();
    world.request_as(operator_key(), 0, Operation::set_post(Collection::Remove, post.clone(), Value::On)).unwrap();
    assert_eq!(delete_for_redraft(&mut world, post), Ok(None));
}

#[test]
fn evidence_survives_a_concurrent_delete_and_expires_permanently() {
    let (mut world, post) = with_post(9);
    let id = UserId([3; 16]);
    let classification = Classification::default();
    let report = Report { account: owner(), posts: vec![post.clone()], comment: String::new(), classification };
    world.request(0, Operation::delete(post.clone())).unwrap();
    world.request_as(BOB, 2, Operation::register("bob".parse().unwrap())).unwrap();
    world.request_as(BOB, 2, Operation::set(Collection::Report, RecordKey::Id(id), Value::of(&report))).unwrap();
    world.wait(100 * DAY);
    assert_eq!(kept(&mut world), [0]);

    let report = Triage::key(UserId::of(&BOB), id);
    let find = |world: &World| evidence::find(&world.hosts[0].rows, &evidence::key(report, &post), world.clock(0));
    let media = find(&world).unwrap().extension.attachments.unwrap()[0].files.id;
    let resolved = Some((owner(), Hlc::ZERO));
    for (resolved, days, is_kept) in
        [(resolved, 29, true), (None, 40, true), (resolved, 29, true), (resolved, 1, false), (None, 0, false)]
    {
        let triage = Value::of(&Triage { resolved, ..Triage::default() });
        world
            .request_as(operator_key(), 0, Operation::set(Collection::ReportTriage, RecordKey::Id(report), triage))
            .unwrap();
        world.wait(days * DAY);
        let is_served = uploads::served(&world.hosts[0].rows, operator_id(), media, world.clock(0)).is_some();
        assert_eq!([find(&world).is_some(), is_served, kept(&mut world) == [0]], [is_kept; 3], "{resolved:?} {days}");
    }
}

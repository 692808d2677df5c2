//! Plays the days in `tests/waves`, whose README explains their format.

use std::collections::BTreeMap;

use crate::jobs::WaveDetector;
use crate::service::testing::club::text;
use crate::service::testing::federation::{DAY, Remote};
use crate::service::testing::host::{Host, user};
use crate::service::testing::staff::hosts;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Received, Toggle};
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{Value, key_of, operator_id};
use gaggle_protocol::model::remote::RemoteMedia;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::text::Syntax;
use gaggle_protocol::model::users::wave::Selection;
use gaggle_protocol::reads::{Read, waves};

/// The key of a local account.
fn local(name: &str) -> Option<u8> {
    let (kind, number) = name.split_at_checked(1)?;
    Some(number.parse::<u8>().ok()? + [("m", 10), ("n", 30)].into_iter().find(|(one, _)| *one == kind)?.1)
}

fn read<T>(host: &Host, read: Read<T>) -> T {
    (read.decode)(host.evaluate(operator_id(), read.query).unwrap()).unwrap()
}

/// The lines that a line with a count stands for.
fn expand(line: &str) -> Vec<String> {
    let counted = line.split_once("x ").and_then(|(count, rest)| Some((count.parse().ok()?, rest)));
    let (count, line) = counted.unwrap_or((1, line));
    let copy = |number: usize| {
        let fill = |(index, part): (usize, &str)| match part.strip_prefix("random ") {
            _ if index % 2 == 0 => part.to_owned(),
            Some(length) => key_of(format!("{line}{number} {index}")).to_string()[..length.parse().unwrap()].to_owned(),
            None if part.is_empty() => number.to_string(),
            None => part.split(';').cycle().nth(number).unwrap().to_owned(),
        };
        line.split(['{', '}']).enumerate().map(fill).collect()
    };
    (0..count).map(copy).collect()
}

fn perform(host: &mut Host, labels: &mut BTreeMap<String, PostId>, line: &str) {
    let [sender, options, words] = Vec::from_iter(line.split('|').map(str::trim))[..] else { panic!("{line}") };
    let option = |name: &str| options.split(' ').find_map(|one| one.strip_prefix(name));
    if let Some(domain) = option("meets=") {
        return host.meet(Remote(domain.trim_end_matches(".example")));
    }
    let remote = Remote(sender);
    let path = host.fresh_id();
    let parent = option("reply=").map(|label| labels[label].clone());
    let visibility = if option("direct").is_some() { Visibility::Direct } else { Visibility::Public };
    let post = match (local(sender), option("follows=")) {
        (Some(who), Some(name)) => {
            return host.run(who, Operation::follow(local(name).map_or(Remote(name).handle(), |_| name.to_owned())));
        }
        (None, Some(name)) => {
            return host
                .receive(remote, Received::Toggle(remote.url(&path), Toggle::Follow(user(local(name).unwrap()))));
        }
        (Some(who), None) => {
            host.publish(who, NewPost { reply_to: parent, visibility: Some(visibility), ..NewPost::new(text(words)) })
        }
        (None, None) => {
            let mut draft = remote.note(&path, words);
            let mut content = remote.content(&path, words);
            draft.mentions = Syntax::SecondWithHyphens.mentions(words).filter_map(local).map(user).collect();
            draft.parent = parent;
            draft.visibility = visibility;
            let picture = |name: &str| RemoteMedia {
                url: remote.url(&path),
                blurhash: Some(name.into()),
                ..RemoteMedia::default()
            };
            content.media.extend(option("picture=").map(picture));
            host.store_with(remote, draft, &content)
        }
    };
    labels.extend(option("as=").map(|label| (label.to_owned(), post)));
}

/// Plays a day. Returns the posts of each case, and the number of notifications that are held.
fn play(lines: &[String]) -> (Vec<u64>, usize) {
    let [mut host, _] = hosts();
    let mut labels = BTreeMap::new();
    let mut detector = WaveDetector::default();
    (0..20).for_each(|number| drop(host.register(10 + number, &format!("m{number}"))));
    host.wall.0 += 8 * DAY;
    (0..40).for_each(|number| drop(host.register(30 + number, &format!("n{number}"))));
    (0..40).for_each(|number| host.meet(Remote(&format!("r{number}"))));
    for line in lines {
        perform(&mut host, &mut labels, line);
        let scan = read(&host, waves::scan(detector.cursor(), host.wall));
        detector.handle_scan(scan).into_iter().flatten().for_each(|op| host.run_as_operator(op));
    }
    let delivered = |host: &Host| (10..70).map(|who| host.notifiers(who).len()).sum::<usize>();
    let all = delivered(&host);
    host.run_as_operator(Operation::set_own(Collection::HoldingWaves, Value::On));
    (read(&host, waves::cases(Selection::All)).iter().map(|case| case.posts).collect(), all - delivered(&host))
}

fn check(file: &str) {
    let wrong = Vec::from_iter(file.trim().split("\n\n").filter_map(|day| {
        let (title, lines) = day.split_once('\n').unwrap();
        let (cases, held) = play(&Vec::from_iter(lines.lines().flat_map(expand)));
        let found = match cases[..] {
            [] if held == 0 => "delivered".to_owned(),
            [posts] => format!("{posts} posts, {held} held"),
            _ => format!("cases of {cases:?}, {held} held"),
        };
        let expected = title.split_once(" => ").map_or("delivered", |(_, expected)| expected);
        (found != expected).then(|| format!("{title}: {found}"))
    }));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn the_days_for_which_the_detector_was_designed() {
    check(include_str!("../../../../../tests/waves/designed.txt"));
}

#[test]
fn days_that_were_written_without_sight_of_it() {
    check(include_str!("../../../../../tests/waves/unseen.txt"));
}

//! Membership under any order of records, in partitions, and with invalid enrolments.

use proptest::prelude::*;

use super::enrolment::{check, check_origins};
use super::{Grant, MARKER, Machine, Member, Roster, key_of, render, settings_of};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::topology::Topology;

fn token(number: u8) -> UserId {
    key_of([number])
}

fn founder() -> UserId {
    key_of("founder")
}

/// The machine `number` at 192.0.2.`ip`, enrolled with the token `used`, which names the host.
fn member(number: u8, used: u8, ip: u8) -> Member {
    let address = format!("192.0.2.{ip}");
    Member {
        issued: used.into(),
        keys: [0, 1, 2, 3].map(|process| PublicKey([number * 4 + process; 32])),
        founder: founder(),
        token: (used > 0).then(|| token(used)),
        name: format!("h{used}").parse().unwrap(),
        machine: Machine { address, port: 6101, listen: None, public: None, http: None, metrics: None },
    }
}

fn grant(number: u8) -> Grant {
    let name = format!("h{number}").parse().unwrap();
    Grant { founder: founder(), name, issued: number.into(), expires: 100, configuration: founder() }
}

fn enrol(roster: &Roster, used: u8, member: &Member, now: u64) -> Result<(), String> {
    check(roster, token(used), &grant(used), member, now).map_err(|error| error.to_string())
}

fn fact() -> impl Strategy<Value = Roster> {
    prop_oneof![
        4 => (0..6_u8, 0..5_u8, 1..6_u8).prop_map(|(number, used, ip)| Roster::new([member(number, used, ip)], [])),
        1 => (0..6_u8).prop_map(|number| Roster::new([], [member(number, 0, 1).id()])),
        1 => (1..5_u8).prop_map(|number| Roster::new([], [token(number)])),
    ]
}

fn merged<'a>(rosters: impl IntoIterator<Item = &'a Roster>) -> Roster {
    let mut all = Roster::default();
    rosters.into_iter().for_each(|roster| all.merge(roster));
    all
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn every_order_and_partition_gives_the_same_valid_topology(
        (facts, shuffled) in prop::collection::vec(fact(), 1..10)
            .prop_flat_map(|facts| (Just(facts.clone()), Just(facts).prop_shuffle())),
        cut in 0..10_usize,
    ) {
        let all = merged(&facts);
        let (left, right) = shuffled.split_at(cut.min(shuffled.len()));
        prop_assert_eq!(&merged([&merged(right), &merged(left), &merged(right)]), &all);
        let members = all.membership(founder()).members;
        for member in &members {
            prop_assert!(!all.removed.contains(&member.id()));
            prop_assert!(member.token.is_none_or(|token| !all.removed.contains(&token)));
        }
        prop_assert!(members.is_empty() || render("cluster = \"c\"\n", &members).is_ok());
    }
}

#[test]
fn a_token_that_is_used_on_both_sides_of_a_partition_admits_one_machine() {
    let first = member(0, 0, 1);
    let left = member(1, 1, 2);
    let right = member(2, 1, 3);
    let before = Roster::new([first.clone()], []);
    assert_eq!((enrol(&before, 1, &left, 0), enrol(&before, 1, &right, 0)), (Ok(()), Ok(())));
    let healed = Roster::new([right.clone(), first.clone(), left.clone()], []);
    let membership = healed.membership(founder());
    assert_eq!(membership.members, [first.clone(), left.clone()]);
    let conflicts: Vec<_> = membership.conflicts.into_iter().map(|one| (one.excluded, one.twin)).collect();
    assert_eq!(conflicts, [(right, Some(left.clone()))]);

    // The side that saw only one use removes the host. That also ends the other use.
    let membership = merged([&healed, &Roster::new([], [left.id(), token(1)])]).membership(founder());
    assert_eq!((membership.members, membership.conflicts), (vec![first], vec![]));
}

#[test]
fn no_machine_is_added_once_tokens_have_space_for_only_the_present_hosts() {
    let old = member(0, 0, 1);
    let new = member(1, 1, 2);
    let roster = Roster::new([old.clone()], []);
    let is_admitted = |member, origins| check_origins(&roster, member, origins).is_ok();
    assert_eq!([is_admitted(&new, 967), is_admitted(&new, 968), is_admitted(&old, 968)], [true, false, true]);
}

#[test]
fn a_token_works_once_for_its_host_until_it_expires() {
    let empty = Roster::new([member(0, 0, 1)], []);
    let new = member(1, 1, 2);
    let used = merged([&empty, &Roster::new([new.clone()], [])]);
    let fails = |roster: &Roster, token, member: &Member, now, reason: &str| {
        let error = enrol(roster, token, member, now).unwrap_err();
        assert!(error.contains(reason), "{error}");
    };
    fails(&empty, 1, &new, 101, "has expired");
    fails(&empty, 2, &new, 0, "for another host");
    fails(&used, 1, &member(2, 1, 3), 0, "already used");
    fails(&used, 1, &member(1, 1, 3), 0, "already used");
    fails(&used, 2, &member(1, 2, 3), 0, "enrolled before");
    fails(&used, 2, &member(2, 2, 2), 0, "address 192.0.2.2:6101 is already used");
    fails(&merged([&empty, &Roster::new([], [token(1)])]), 1, &new, 0, "revoked");
    fails(&merged([&used, &Roster::new([], [new.id()])]), 1, &new, 0, "already used");
    assert_eq!(enrol(&used, 1, &new, 101), Ok(()), "an interrupted `init` can be repeated");
    for (address, reason) in [("2001:db8::1", "all IPv4 or all IPv6"), ("a\"\n[web]", "must be an IP address")] {
        let machine = Machine { address: address.to_owned(), ..new.machine.clone() };
        fails(&empty, 1, &Member { machine, ..new.clone() }, 0, reason);
    }
}

#[test]
fn members_from_the_backup_of_an_earlier_cluster_do_not_count() {
    let old = Member { founder: key_of("earlier"), ..member(0, 0, 1) };
    let membership = Roster::new([old, member(1, 0, 1)], []).membership(founder());
    assert_eq!((membership.members, membership.conflicts), (vec![member(1, 0, 1)], vec![]));
}

#[test]
fn the_file_keeps_its_settings_and_places_gateways_by_the_url() {
    let members = [member(0, 0, 1), Member { name: "frankfurt-1".parse().unwrap(), ..member(1, 1, 2) }];
    for (web, http) in [
        ("url = \"https://g.example\"\n[acme]", "0.0.0.0:443"),
        ("url = \"https://g.example\"\nfloating_address = \"2001:db8::1\"\n[acme]", "[::]:443"),
        ("url = \"https://g.example\"\nipv6 = true\n[acme]", "[::]:443"),
        ("url = \"https://g.example:8443\"\n[acme]", "0.0.0.0:8443"),
        ("url = \"https://g.example\"\nbehind_proxy = true", "127.0.0.1:6080"),
        ("url = \"http://localhost:8080\"", "127.0.0.1:8080"),
    ] {
        let settings = format!("# ours\ncluster = \"c\"\n[web]\n{web}\n");
        let text = render(&settings, &members).unwrap();
        assert_eq!((settings_of(&text), text.matches(MARKER).count()), (Some(settings.as_str()), 1));
        let topology = Topology::parse(&text, "").unwrap();
        let gateways = topology.processes().filter_map(|process| Some(format!("{} {}", process.id, process.http?)));
        assert_eq!(gateways.collect::<Vec<_>>(), [format!("h0-master {http}"), format!("frankfurt-1-m {http}")]);
    }
}

#[test]
fn a_rewrite_follows_a_relocation_and_keeps_what_was_typed_below_the_marker() {
    let members = [member(0, 0, 1), member(1, 1, 2)];
    let mut roster = Roster::new(members.clone(), []);
    let mail = "# ours\n[email]\nfrom = 'a@g.example'\n\nsmtp = 'smtp://g.example'\n";
    let text = render("this_host = \"h1\"\ncluster = \"c\"\n", &members).unwrap() + "listen = '0.0.0.0:9'\n" + mail;
    for (stamp, address) in [(2, "192.0.2.77"), (1, "192.0.2.88")] {
        let machine = members[1].machine.moved_to(address);
        roster.relocations.insert(super::Relocation { id: members[1].id(), stamp, machine });
    }
    let members = &roster.membership(founder()).members;
    let overrides = &[].into();
    let rewrite = super::Rewrite { host: members[0].name, members, overrides, roster: &roster, previous: "" };
    let new = rewrite.apply(&text).unwrap();
    let hosts = render("this_host = \"h0\"\ncluster = \"c\"\n", members).unwrap();
    assert_eq!(
        new,
        format!("{hosts}\n# Not applied (use `gaggle host` or `gaggle config`): listen = '0.0.0.0:9'\n{mail}")
    );
    assert!(new.contains("192.0.2.77") && rewrite.apply(&new).unwrap() == new);
    assert!(super::typed_settings(&new).unwrap().ends_with(mail));
    assert!(rewrite.apply(&format!("{new}[emial]\n")).is_err());
    assert_eq!(super::decode::<Roster>(&[0xa2, 0, 0xa0, 1, 0x80]).unwrap(), Roster::default(), "of version 9");
}

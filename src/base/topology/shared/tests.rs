//! Which value counts, what the cluster adopts, and what it rejects.

use std::path::Path;

use super::keys::FILE_ONLY;
use super::{Change, KEYS, Key, Layers, LocalCopy, Origin, SettingError};
use crate::id::UserId;
use crate::time::Wall;
use crate::topology::model::Registration;

const HOST: &str = "[[host]]\nname = 'a'\n[[host.process]]\nid = 'A'\nrole = 'worker'\naddr = '127.0.0.1:1'\n";
const MANAGED: &str = "this_host = 'a'\n";
const MAIL: &str = "[email]\nfrom = 'a@c.test'\nsmtp = 'smtp://c.test'\n";
/// The clock stands still, so that only stamps order the changes.
const NOW: Wall = Wall(5_000);
const ADMIN: UserId = UserId([1; 16]);

fn key(name: &str) -> &'static Key {
    Key::find(name).unwrap()
}

fn layers(settings: &str, copy: LocalCopy) -> Layers {
    let mut layers = Layers::with_text(Path::new("/missing/t.toml"), format!("cluster = 'c'\n{settings}\n{HOST}"));
    layers.copy = copy;
    layers
}

fn fresh(settings: &str) -> Layers {
    layers(settings, LocalCopy::default())
}

fn set(layers: &Layers, name: &str, value: &str) -> Result<Layers, SettingError> {
    Ok(layers.changed(&[Change::set(Key::find(name)?, value)?], NOW)?.0)
}

fn set_as_admin(layers: &Layers, name: &str, value: &str) -> Layers {
    layers.changed(&[Change::set(key(name), value).unwrap().by(ADMIN)], NOW).unwrap().0
}

fn unset(layers: &Layers, name: &str) -> Layers {
    layers.changed(&[Change::unset(key(name))], NOW).unwrap().0
}

fn registration(layers: &Layers) -> (Registration, Origin) {
    (layers.resolve("").unwrap().topology.registration, layers.origin(key("people.registration")))
}

#[test]
fn every_key_of_the_parser_is_classified_and_has_the_default_that_is_shown() {
    let known = |header: &str| -> Vec<String> {
        let error = fresh(&format!("{header}\nprobe = 1")).resolve("").err().unwrap();
        let expected = error.reason().split_once("unknown field `probe`").map_or("", |(_, rest)| rest);
        expected.split('`').skip(1).step_by(2).map(str::to_owned).collect()
    };
    let mut all = Vec::new();
    for name in known("") {
        let inner: Vec<_> = known(&format!("[{name}]")).iter().map(|inner| format!("{name}.{inner}")).collect();
        all.extend(if inner.is_empty() { vec![name] } else { inner });
    }
    let mut classified: Vec<_> = KEYS.iter().map(Key::path).chain(FILE_ONLY).collect();
    all.sort();
    classified.sort_unstable();
    assert_eq!(all, classified);

    let plain = fresh("web.url = 'https://c.test'\nmedia.s3 = 's3://b'\nbackup.to = 'b'\n[acme]\n[dns]");
    let before = plain.resolve("").unwrap();
    for (name, shown) in KEYS.iter().filter_map(|key| Some((key.name, plain.shown(key, &before)?))) {
        let after = set(&plain, name, &shown).unwrap().resolve("").unwrap();
        assert_eq!((&after.topology, &after.settings), (&before.topology, &before.settings), "{name}");
    }
}

#[test]
fn a_hand_written_file_is_overridden_until_unset_and_never_adopted() {
    let file = fresh("[People]\nRegistration = 'invite'");
    assert_eq!(file.adopt(NOW), LocalCopy::default());
    let closed = set(&file, "People.Registration", " Closed ").unwrap();
    assert_eq!(registration(&closed), (Registration::Closed, Origin::Cluster));
    assert_eq!(registration(&unset(&closed, "people.registration")), (Registration::Invite, Origin::File));
}

#[test]
fn in_a_managed_file_the_later_of_an_edit_and_a_command_wins() {
    let with = |value: &str| format!("{MANAGED}people.registration = '{value}'");
    let closed = set(&fresh(&with("open")), "people.registration", "closed").unwrap();
    assert_eq!(closed.adopt(NOW), closed.copy);
    let tidied = layers(MANAGED, closed.copy.clone());
    assert_eq!(registration(&layers(MANAGED, tidied.adopt(NOW))).0, Registration::Closed);

    let edited = layers(&with("invite"), closed.copy.clone());
    assert_eq!(registration(&edited), (Registration::Invite, Origin::File));
    let mut other = closed;
    other.copy.merge(edited.adopt(NOW).settings.into_values());
    assert_eq!(registration(&other), (Registration::Invite, Origin::Cluster));
    other.copy.merge(layers(MANAGED, edited.adopt(NOW)).adopt(NOW).settings.into_values());
    assert_eq!(registration(&other), (Registration::Open, Origin::Default), "the line was deleted");

    let slip = layers(&format!("{MANAGED}posts.max_count = 1"), fresh(MANAGED).adopt(NOW));
    assert!(slip.adopt(NOW).settings.is_empty());
}

#[test]
fn values_from_before_an_upgrade_only_fill_gaps() {
    let found = LocalCopy { adopted: None, ..fresh(&format!("{MANAGED}{MAIL}")).adopt(NOW) };
    let server = |text: &str| layers(text, found.clone()).resolve("").unwrap().settings.email.unwrap().host;
    assert_eq!(server(MANAGED), "c.test");
    assert_eq!(server(&format!("{MANAGED}{}", MAIL.replace("c.test", "own.test"))), "own.test");
}

#[test]
fn an_upgrade_opens_no_other_machine() {
    for line in ["people.registration = 'open'", "people.public = true", "outbound.allow_private = true"] {
        assert!(fresh(&format!("{MANAGED}{line}")).adopt(NOW).settings.is_empty(), "{line}");
    }
}

#[test]
fn keys_that_need_each_other_are_set_one_at_a_time() {
    let email = |layers: &Layers| layers.resolve("").unwrap().settings.email;
    let half = set(&set(&fresh(""), "email.password", "sesame").unwrap(), "email.smtp", "smtp://c.test").unwrap();
    assert_eq!((email(&half), half.missing_for(key("email.smtp"))), (None, vec!["email.from"]));
    let whole = set(&half, "email.from", "a@c.test").unwrap();
    assert_eq!(email(&whole).unwrap().login, None);
    let name = "a\" \\ [web]";
    let login = set(&whole, "email.username", name).unwrap();
    assert_eq!(email(&login).unwrap().login, Some((name.into(), "/missing/certs/private/c.email.password".into())));
    assert_eq!(login.copy.redacted().settings["email.password"].value.as_deref(), Some(""));
    assert_eq!(email(&unset(&login, "email.smtp")), None);
}

#[test]
fn invalid_changes_are_rejected_without_quoting_secrets() {
    for (name, value, reason) in [
        ("people.registraton", "open", "there is no setting"),
        ("data", "/srv", "topology file"),
        ("email.password=sesame", "x", "by a space"),
        ("people.registration", "ajar", "expected one of"),
        ("people.public", "1", "true or false"),
        ("log.kept", "1\n[web]", "whole number"),
        ("log.max", "1", "at least [log] kept"),
        ("email.smtp", "smtp://a:sesame@c.test", "without credentials"),
        ("alerts.webhook", "sesame", "http or https"),
        ("alerts.after", "soon", "a duration"),
        ("backup.encrypt_to", "AGE-SECRET-KEY-sesame", "public key"),
        ("media.s3_credentials", "sesame", "AWS_ACCESS_KEY_ID"),
        ("web.contact", "x".repeat(4_000).as_str(), "longer than"),
    ] {
        let error = set(&fresh(""), name, value).unwrap_err().to_string();
        assert!(error.contains(reason) && !error.contains("sesame"), "{name}: {error}");
    }
}

#[test]
fn concurrent_changes_converge_and_a_conflict_costs_only_its_table() {
    let start = set(&fresh(""), "people.registration", "closed").unwrap();
    let side = |name, value| set(&set(&start, name, value).unwrap(), "web.contact", name).unwrap();
    let mut left = side("log.kept", "500000");
    let mut right = side("log.max", "200000");
    let sent = left.copy.clone();
    left.copy.merge(right.copy.settings.clone().into_values());
    right.copy.merge(sent.settings.into_values());
    assert_eq!(left.copy, right.copy);
    assert_eq!(left.resolve("").unwrap().rejected.into_keys().collect::<Vec<_>>(), ["log"]);
    assert_eq!(registration(&left).0, Registration::Closed);
    assert!(set(&left, "ack", "all").is_ok());
    assert!(unset(&left, "log.max").resolve("").unwrap().rejected.is_empty());
}

#[test]
fn an_alert_url_belongs_to_an_admin_until_an_operator_sets_it() {
    let admins = |layers: &Layers| {
        let alerts = layers.resolve("").unwrap().settings.alerts;
        (alerts.webhook_admin, alerts.ping_admin)
    };
    let url = "https://c.test/hook";
    let both = set_as_admin(&set_as_admin(&fresh(""), "alerts.webhook", url), "alerts.ping", url);
    assert_eq!(admins(&both), (Some(ADMIN), Some(ADMIN)));
    assert_eq!(admins(&set(&both, "alerts.webhook", url).unwrap()), (None, Some(ADMIN)));
}

#[test]
fn the_password_of_a_file_does_not_go_to_a_server_that_an_admin_chose_on_another_machine() {
    let file = format!("{MAIL}username = 'a'\npassword_file = 'p'");
    let login = |other: &Layers| layers(&file, other.copy.clone()).resolve("").unwrap().settings.email.unwrap().login;
    let moved = set_as_admin(&fresh(""), "email.smtp", "smtp://other.test");
    assert_eq!(login(&moved), None);
    assert!(login(&set_as_admin(&moved, "email.password", "new")).is_some());
    assert!(login(&set(&moved, "email.smtp", "smtp://other.test").unwrap()).is_some());
}

/// The layers after they have received changes that were made on a machine whose file has no settings.
fn after_change_elsewhere(file: &Layers, change: impl Fn(&Layers) -> Layers) -> Layers {
    let mut after = file.clone();
    after.copy.merge(change(&layers("", file.copy.clone())).copy.settings.into_values());
    after.copy.keep_fallback(&file.copy);
    after
}

#[test]
fn a_file_stays_valid_when_the_cluster_withdraws_a_value_that_it_needs() {
    for (text, name, value, other) in [
        ("[acme]", "web.url", "https://c.test", "http://c.test"),
        ("[dns]", "web.url", "https://c.test", "https://192.0.2.1"),
        ("log.max = 20", "log.kept", "10", "30"),
    ] {
        let file = layers(text, set(&fresh(""), name, value).unwrap().copy);
        let removed = after_change_elsewhere(&file, |there| unset(there, name));
        let replaced = after_change_elsewhere(&removed, |there| set(there, name, other).unwrap());
        for after in [&removed, &replaced] {
            let before = file.resolve("").unwrap();
            let now = after.resolve("").unwrap();
            assert_eq!((now.topology, now.settings), (before.topology, before.settings), "{text}");
            assert_eq!(now.rejected.into_keys().collect::<Vec<_>>(), [key(name).table()]);
            assert!(after.overrides() == file.overrides() && !after.has_unused_fallback());
        }
        let repaired = after_change_elsewhere(&replaced, |there| set(there, name, value).unwrap());
        assert!(repaired.resolve("").unwrap().rejected.is_empty() && repaired.has_unused_fallback());
        assert!(repaired.changed(&[Change::unset(key(name))], NOW).is_err(), "its own machine knows better");
    }
}

#[test]
fn a_conflict_costs_only_its_table_in_a_file_that_needs_the_cluster() {
    let start = set(&fresh(""), "web.url", "https://c.test").unwrap();
    let mut file = layers("[acme]", set(&start, "log.kept", "500000").unwrap().copy);
    file.copy.merge(set(&start, "log.max", "200000").unwrap().copy.settings.into_values());
    assert_eq!(file.resolve("").unwrap().rejected.into_keys().collect::<Vec<_>>(), ["log"]);
}

#[test]
fn a_typed_key_loses_its_effect_when_the_cluster_unsets_the_one_that_it_needs() {
    for (text, name, value) in
        [("email.from = 'a@c.test'", "email.smtp", "smtp://c.test"), ("media.cache = '1 GB'", "media.s3", "s3://b")]
    {
        assert!(fresh(text).resolve("").is_err());
        let file = layers(text, set(&fresh(""), name, value).unwrap().copy);
        let settings = after_change_elsewhere(&file, |there| unset(there, name)).resolve("").unwrap().settings;
        assert_eq!((settings.email, settings.bucket), (None, None));
    }
}

#[test]
fn a_drill_has_no_mail_alert_urls_or_backups_until_it_ends() {
    let file = fresh(&format!("backup.to = 'b'\nalerts = {{ webhook = 'http://w', ping = 'http://p' }}\n{MAIL}"));
    let outputs = |layers: &Layers| {
        let found = layers.resolve("").unwrap().settings;
        [found.email.is_some(), found.alerts.webhook.is_some(), found.alerts.ping.is_some(), found.backup.is_some()]
    };
    let drill = set(&file, "backup.drill", "true").unwrap();
    assert_eq!([outputs(&drill), outputs(&unset(&drill, "backup.drill"))], [[false; 4], [true; 4]]);
}

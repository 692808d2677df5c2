//! Mastodon's CSV lists, in any encoding. The first byte chooses the kind of list.

#![no_main]
#![expect(dead_code, reason = "the included files have items that only their crate uses")]

extern crate self as gaggle_client;

mod client;
#[path = "../../src/archive/list_file.rs"]
mod list_file;
#[path = "../../src/archive/options.rs"]
mod options;
#[path = "../../src/archive/report.rs"]
mod report;

use clap::ValueEnum;
use client::{ClientError, v2};
use gaggle_base::id::UserName;
use gaggle_base::limits;
use options::{ListKind, Options};

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let Some((kind, bytes)) = bytes.split_first() else { return };
    let list = ListKind::value_variants().get(usize::from(*kind)).copied();
    let options = Options { name: "a.csv".into(), list, visibility: None, scratch: "".into() };
    let Ok(file) = list_file::read(std::io::Cursor::new(bytes), &options) else { return };
    assert!(list.is_none_or(|chosen| chosen == file.kind));
    for row in file.rows.into_iter().filter_map(|(_, row)| row.ok()) {
        assert!(file.kind == ListKind::Bookmarks || UserName::of_shown(&row.target).is_ok());
        assert!(row.title.chars().count() <= limits::TITLE_CHARS_MAX);
    }
});

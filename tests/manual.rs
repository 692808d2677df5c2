//! Checks the manual against the program: configuration keys, the command reference, links, named tests and length.
//!
//! `GAGGLE_MANUAL_WRITE=1 cargo test --test manual` regenerates the command reference.

#![expect(clippy::unwrap_used, reason = "test code: a file that cannot be read is a failure")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use gaggle_base::topology::Topology;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

const README_WORDS_MAX: usize = 1_000;
const SECTIONS: [&str; 4] = ["design", "how-to", "reference", "tutorial"];
const COMMANDS_PAGE: &str = "docs/reference/commands.md";

fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap()
}

/// Every file with this extension in or below `folder`.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|found| found == extension) {
            found.push(path);
        }
    }
    found
}

/// The link targets of a Markdown page, and the anchors of its headings.
#[derive(Default)]
struct Outline {
    links: Vec<String>,
    anchors: BTreeSet<String>,
}

impl Outline {
    fn of(markdown: &str) -> Self {
        let mut outline = Self::default();
        let mut heading: Option<String> = None;
        for event in Parser::new_ext(markdown, Options::ENABLE_TABLES) {
            if let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event {
                outline.links.push(dest_url.into_string());
            } else if let Event::Start(Tag::Heading { .. }) = event {
                heading = Some(String::new());
            } else if let Event::End(TagEnd::Heading(_)) = event {
                outline.anchors.extend(heading.take().as_deref().map(anchor));
            } else if let (Event::Text(text) | Event::Code(text), Some(heading)) = (event, &mut heading) {
                heading.push_str(&text);
            }
        }
        outline
    }
}

/// The anchor that GitHub gives a heading.
fn anchor(heading: &str) -> String {
    heading.to_lowercase().replace(' ', "-").replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), "")
}

/// The relative links in `markdown`, the text of `page`, whose file or anchor does not exist.
fn broken_links(page: &Path, markdown: &str) -> Vec<String> {
    let is_broken = |link: &String| {
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        let target = page.parent().unwrap().join(file);
        if !target.exists() {
            return true;
        }
        let text = || if file.is_empty() { markdown.to_owned() } else { read(&target) };
        !anchor.is_empty() && !Outline::of(&text()).anchors.contains(anchor)
    };
    Outline::of(markdown).links.into_iter().filter(|link| !link.contains("://")).filter(is_broken).collect()
}

#[test]
fn links_and_anchors_resolve() {
    let mut all = files(&path("docs"), "md");
    all.extend(
        ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "FEDERATION.md", "SECURITY.md", "certs/README.md"].map(path),
    );
    let broken = all.iter().map(|page| (page, broken_links(page, &read(page))));
    let broken: Vec<_> = broken.filter(|(_, links)| !links.is_empty()).collect();
    assert!(broken.is_empty(), "{broken:#?}");
}

#[test]
fn broken_links_are_detected() {
    let markdown = "# A `b`: c\n[1](#a-b-c) [2](#d) [3](README.md#gaggle) [4](README.md#gone) ![5](gone.png) `[6](x)`";
    assert_eq!(broken_links(&path("sample.md"), markdown), ["#d", "README.md#gone", "gone.png"]);
}

#[test]
fn every_page_is_in_a_section_and_listed_in_the_readme() {
    let listed: Vec<PathBuf> = Outline::of(&read(&path("README.md"))).links.iter().map(|link| path(link)).collect();
    for page in files(&path("docs"), "md") {
        assert!(SECTIONS.iter().any(|section| page.starts_with(path("docs").join(section))), "{page:?}");
        assert!(listed.contains(&page), "README.md does not link to {page:?}");
    }
}

#[test]
fn the_readme_is_short() {
    let words = |page: &PathBuf| read(page).split_whitespace().count();
    let readme = words(&path("README.md"));
    assert!(readme <= README_WORDS_MAX, "README.md has {readme} words; the limit is {README_WORDS_MAX}");
}

/// Whether `source` has a test of this name that is not ignored.
fn runs_test(source: &str, name: &str) -> bool {
    source.match_indices(&format!("fn {name}(")).any(|(at, signature)| {
        let above = source[..at + signature.len()].lines().rev().skip(1).map(str::trim);
        let attributes: Vec<&str> = above.take_while(|line| line.starts_with(['#', '/'])).collect();
        let has = |start: &str| attributes.iter().any(|line| line.starts_with(start));
        (has("#[test]") || has("#[tokio::test")) && !has("#[ignore")
    })
}

#[test]
fn ignored_tests_and_other_functions_do_not_count() {
    let source = "#[test]\nfn a() {}\nfn b() {}\n#[ignore]\n#[test]\nfn c() {}\n#[tokio::test]\nasync fn d() {}";
    assert_eq!(["a", "b", "c", "d", "e"].map(|name| runs_test(source, name)), [true, false, false, true, false]);
}

#[test]
fn cargo_test_runs_the_tests_that_each_guarantee_names() {
    let sources = ["src", "tests/api", "tests/it", "tests/sim"].map(|folder| files(&path(folder), "rs"));
    let source: String = sources.iter().flatten().map(|file| read(file)).collect();
    let page = read(&path("docs/design/guarantees.md"));
    let guarantees: Vec<&str> = page.split("\n## ").next().unwrap().split("\n- **").skip(1).collect();
    assert!(guarantees.len() >= 14, "{guarantees:?}");
    for guarantee in guarantees {
        assert!(guarantee.contains("(`"), "names no test: {guarantee}");
        let (names, _) = guarantee.rsplit_once("(`").unwrap().1.split_once("`)").unwrap();
        for name in names.split('`').step_by(2) {
            assert!(runs_test(&source, name), "`cargo test` runs no test named {name}");
        }
    }
}

/// The keys that the parser accepts in the table that `headers` opens, or `None` if it is not a table.
///
/// The parser's error for an unknown key lists the known ones, straight from its types.
fn accepted_keys(headers: &str) -> Option<Vec<String>> {
    let error = Topology::parse(&format!("{headers}probe = 1\n"), "probe.toml").unwrap_err().to_string();
    let (_, expected) = error.split_once("unknown field `probe`")?;
    Some(expected.split('`').skip(1).step_by(2).map(str::to_owned).collect())
}

/// Every key in or below a table, with the header of its own table. `headers` opens the table and its parents.
fn parser_keys(headers: &str) -> BTreeSet<(String, String)> {
    let header = headers.lines().last().unwrap_or("");
    let mut keys = BTreeSet::new();
    for key in accepted_keys(headers).unwrap() {
        let dotted = format!("{}.{key}", header.trim_matches(['[', ']']));
        let dotted = dotted.trim_start_matches('.');
        let nested = [format!("{headers}[{dotted}]\n"), format!("{headers}[[{dotted}]]\n")];
        match nested.iter().find(|headers| accepted_keys(headers).is_some()) {
            Some(headers) => keys.extend(parser_keys(headers)),
            None => keys.extend([(header.to_owned(), key)]),
        }
    }
    keys
}

/// The keys in the reference's tables, each with the TOML header that titles its section.
fn documented_keys(markdown: &str) -> BTreeSet<(String, String)> {
    let mut keys = BTreeSet::new();
    for section in markdown.split("\n## ").filter(|section| section.contains("| key |")) {
        let header = section.lines().next().unwrap().split('`').nth(1).unwrap_or("");
        let rows = section.lines().filter_map(|line| line.strip_prefix("| `")?.split_once('`'));
        keys.extend(rows.map(|(key, _)| (header.to_owned(), key.to_owned())));
    }
    keys
}

#[test]
fn the_reference_lists_exactly_the_configuration_keys() {
    let parsed = parser_keys("");
    let documented = documented_keys(&read(&path("docs/reference/configuration.md")));
    assert!(parsed.contains(&("[[host.process]]".to_owned(), "addr".to_owned())), "{parsed:?}");
    let missing: Vec<_> = parsed.difference(&documented).collect();
    assert!(missing.is_empty(), "missing from the reference: {missing:?}");
    let unknown: Vec<_> = documented.difference(&parsed).collect();
    assert!(unknown.is_empty(), "not accepted by the parser: {unknown:?}");
}

/// The standard output of `gaggle`, without line wrapping.
fn gaggle(arguments: &[&str]) -> String {
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_gaggle"));
    let output = command.args(arguments).env_clear().env("GAGGLE_HOME", home.path()).env("COLUMNS", "10000");
    let output = output.output().unwrap();
    assert!(output.status.success(), "gaggle {arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// The subcommands of a command, which its man page lists as `gaggle\-device\-add(1)`.
fn subcommands(command: &[&str]) -> Vec<String> {
    let page = gaggle(&[&["man"], command].concat()).replace("\\-", "-");
    let prefix = [&["gaggle"], command, &[""]].concat().join("-");
    let names = page.lines().filter_map(|line| line.strip_prefix(&prefix)?.strip_suffix("(1)"));
    names.filter(|name| *name != "help").map(str::to_owned).collect()
}

/// Escapes help text for Markdown, leaving its code spans as they are.
fn escape(text: &str) -> String {
    let escape_prose = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('*', "\\*").replace('<', "\\<"),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(escape_prose).collect::<Vec<_>>().join("`")
}

/// A Markdown list of the arguments below one heading of a command's help.
fn arguments(help: &str, heading: &str) -> String {
    let lines = help.lines().skip_while(|line| *line != heading).skip(1).take_while(|line| !line.is_empty());
    let mut list = String::new();
    for line in lines.map(str::trim).filter(|line| !line.starts_with("-h, --help")) {
        let (name, text) = line.split_once("  ").unwrap();
        writeln!(list, "- `{name}`: {}", escape(text.trim())).unwrap();
    }
    list
}

/// Appends the section of a command, or those of its subcommands.
fn describe(page: &mut String, command: &[&str]) {
    let help = gaggle(&[command, &["-h"]].concat());
    let summary = escape(help.lines().next().unwrap().trim_end_matches('.'));
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: gaggle ")).unwrap().replace(" [OPTIONS]", "");
    write!(page, "\n#{} `{usage}`\n\n{summary}.\n", "#".repeat(command.len())).unwrap();
    let list = arguments(&help, "Arguments:") + &arguments(&help, "Options:");
    if !list.is_empty() {
        write!(page, "\n{list}").unwrap();
    }
    for name in subcommands(command) {
        describe(page, &[command, &[&name]].concat());
    }
}

/// Describes once the options that three or more commands have, and leaves only their names in the commands' sections.
fn with_shared_options(sections: &str) -> String {
    let is_shared =
        |line: &&str| line.starts_with("- `--") && sections.lines().filter(|other| other == line).count() >= 3;
    let mut page = "\n## Shared options\n\n".to_owned();
    let mut rest = sections.to_owned();
    for line in sections.lines().filter(is_shared).collect::<BTreeSet<_>>() {
        writeln!(page, "{line}").unwrap();
        let name = line.split('`').nth(1).unwrap();
        rest = rest.replace(&format!("{line}\n"), &format!("- [`{name}`](#shared-options)\n"));
    }
    page + &rest
}

#[test]
fn the_command_reference_matches_the_help() {
    const MARKER: &str = "<!-- The rest is generated: GAGGLE_MANUAL_WRITE=1 cargo test --test manual -->\n";
    let stored = read(&path(COMMANDS_PAGE));
    let global = arguments(&gaggle(&["post", "-h"]), "Global options:");
    let commands = subcommands(&[]);
    assert!(global.contains("--json") && commands.contains(&"post".to_owned()), "{global}\n{commands:?}");
    let mut page = format!("{}{MARKER}\n## Global options\n\n{global}", stored.split_once(MARKER).unwrap().0);
    let mut sections = String::new();
    for name in &commands {
        describe(&mut sections, &[name]);
    }
    page += &with_shared_options(&sections);
    if std::env::var_os("GAGGLE_MANUAL_WRITE").is_some() {
        // Other tests read the page meanwhile, so replace it atomically.
        let temporary = path(COMMANDS_PAGE).with_extension("tmp");
        std::fs::write(&temporary, &page).unwrap();
        std::fs::rename(temporary, path(COMMANDS_PAGE)).unwrap();
    } else {
        let difference = stored.lines().zip(page.lines()).find(|(stored, generated)| stored != generated);
        assert!(stored == page, "{COMMANDS_PAGE} is out of date ({difference:?}); rerun with GAGGLE_MANUAL_WRITE=1");
    }
}

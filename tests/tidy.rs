//! Reads the source and fails on what a compiler and clippy do not see: the layout rules of this repository.
//!
//! Each rule is a function from text to findings, tested below on small samples, so that a rule that has gone blind is
//! noticed. Each finding names its cure. There is no list of exceptions: a rule that is wrong is changed here, with
//! its reason.

#[path = "tidy/cycles.rs"]
mod cycles;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Lines of a file: more cannot be held in mind.
const FILE_LINES_MAX: usize = 800;
/// Lines of a function, its signature and closing brace included: one screen.
const FUNCTION_LINES_MAX: usize = 100;
/// Where `unsafe` is allowed, each block with its reason.
const UNSAFE_ALLOWED: &[&str] = &[
    "src/node/runtime/system/exec.rs",
    "src/node/runtime/system/lifeline.rs",
    "src/node/store/lmdb/env.rs",
    "src/node/store/lmdb/pages.rs",
    "src/node/store/lmdb/trap.rs",
];

/// The modules of the engine, and those that each may import. Between crates, Cargo keeps the direction of imports.
const LAYERS: &[(&str, &[&str])] = &[
    ("replica", &[]),
    ("social", &["replica"]),
    ("hosts", &["social"]),
    ("tasks", &["replica", "social"]),
    ("dispatch", &["replica", "social", "hosts", "tasks"]),
    ("wire", &["replica", "social", "hosts", "dispatch"]),
    ("service", &["replica", "social", "tasks", "dispatch", "wire"]),
    ("jobs", &["replica", "social", "tasks", "dispatch", "service"]),
    ("mesh", &["replica", "social", "tasks", "dispatch", "service", "wire"]),
];

/// Words that pure code must not hold, each with the cure.
const IMPURE: &[(&str, &str)] = &[
    ("async", "emit an output and take its answer as an input"),
    (".await", "emit an output and take its answer as an input"),
    ("std::time::Instant", "take `now: Now` as an argument and use gaggle_base::time::Instant"),
    ("SystemTime", "take `now: Now` as an argument"),
    ("std::net::Udp", "emit Output::Send or Output::Heartbeat"),
    ("std::net::Tcp", "emit Output::Send or Output::Heartbeat"),
    ("std::fs", "emit an output that the shell performs"),
    ("std::thread", "one driver owns the node: emit an output"),
    ("std::sync", "one owner per piece of state: no locks here"),
    ("tokio", "emit an output that the shell performs"),
    ("quinn", "emit an output that the shell performs"),
    ("HashMap", "use BTreeMap: a hash order cannot be replayed"),
    ("HashSet", "use BTreeSet: a hash order cannot be replayed"),
    ("thread_rng", "take a seeded generator at construction"),
    ("OsRng", "take a seeded generator at construction"),
    ("getrandom", "take a seeded generator at construction"),
    ("SystemRandom", "take a seeded generator at construction"),
    ("from_entropy", "take a seeded generator at construction"),
    ("now_v7", "take the id from the caller, who knows the time"),
];

/// The source with comments and literals blanked, line by line, so that rules look at code only.
fn code_of(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let chars: Vec<char> = text.chars().collect();
    let mut at = 0;
    while at < chars.len() {
        let end = literal_or_comment_end(&chars, at);
        if end == at {
            out.push(chars[at]);
            at += 1;
        } else {
            out.extend(chars[at..end].iter().map(|c| if *c == '\n' { '\n' } else { ' ' }));
            at = end;
        }
    }
    out
}

/// Where the comment or literal that begins at `at` ends; `at` itself if none begins there.
fn literal_or_comment_end(chars: &[char], at: usize) -> usize {
    let rest = &chars[at..];
    let before_is_word = at > 0 && (chars[at - 1].is_alphanumeric() || chars[at - 1] == '_');
    let length = match rest {
        ['/', '/', ..] => rest.iter().position(|c| *c == '\n').unwrap_or(rest.len()),
        ['/', '*', ..] => block_comment(rest),
        ['"', ..] => quoted(rest),
        ['r', '"' | '#', ..] if !before_is_word => raw_quoted(&rest[1..]).map_or(0, |length| length + 1),
        ['b', 'r', '"' | '#', ..] if !before_is_word => raw_quoted(&rest[2..]).map_or(0, |length| length + 2),
        ['\'', '\\', ..] => 3 + rest[3.min(rest.len())..].iter().position(|c| *c == '\'').map_or(0, |i| i + 1),
        ['\'', _, '\'', ..] => 3,
        _ => 0,
    };
    at + length.min(rest.len())
}

fn block_comment(rest: &[char]) -> usize {
    let mut depth = 0;
    let mut at = 0;
    while at < rest.len() {
        match &rest[at..] {
            ['/', '*', ..] => (depth, at) = (depth + 1, at + 2),
            ['*', '/', ..] => (depth, at) = (depth - 1, at + 2),
            _ => at += 1,
        }
        if depth == 0 {
            break;
        }
    }
    at
}

fn quoted(rest: &[char]) -> usize {
    let mut at = 1;
    while at < rest.len() && rest[at] != '"' {
        at += if rest[at] == '\\' { 2 } else { 1 };
    }
    at + 1
}

/// The length of `"..."` or `#"..."#` with any number of `#`; none if this is not a raw string (as in `r#type`).
fn raw_quoted(rest: &[char]) -> Option<usize> {
    let hashes = rest.iter().take_while(|c| **c == '#').count();
    if rest.get(hashes) != Some(&'"') {
        return None;
    }
    let mut at = hashes + 1;
    while at < rest.len() {
        if rest[at] == '"' && rest[at + 1..].iter().take(hashes).filter(|c| **c == '#').count() == hashes {
            return Some(at + 1 + hashes);
        }
        at += 1;
    }
    Some(at)
}

/// The first words behind each place where a path begins with this, and their lines.
fn words_after(code: &str, prefix: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (at, _) in code.match_indices(prefix) {
        if code[..at].ends_with(|c: char| c.is_alphanumeric() || "_$:".contains(c)) {
            continue;
        }
        let line = code[..at].matches('\n').count() + 1;
        let rest = &code[at + prefix.len()..];
        match rest.strip_prefix('{') {
            Some(group) => found.extend(top_level_words(group).into_iter().map(|word| (line, word))),
            None => found.push((line, first_word(rest))),
        }
    }
    found
}

fn first_word(text: &str) -> String {
    text.trim_start().chars().take_while(|c| c.is_alphanumeric() || *c == '_').collect()
}

/// The first word of each member of a use group, up to its closing brace.
fn top_level_words(group: &str) -> Vec<String> {
    let mut words = vec![first_word(group)];
    let mut depth = 0;
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => words.push(first_word(&group[at + 1..])),
            _ => {}
        }
    }
    // A group of several lines ends with a comma.
    words.retain(|word| !word.is_empty());
    words
}

fn check_imports(path: &str, code: &str) -> Vec<String> {
    let Some((layer, allowed)) = LAYERS.iter().find(|(name, _)| path.starts_with(&format!("src/engine/{name}/")))
    else {
        return Vec::new();
    };
    // All of the protocol but its order of entries is about the microblog.
    let shared = words_after(code, "gaggle_protocol::").into_iter().filter(|(_, module)| module != "order");
    let imports = words_after(code, "crate::").into_iter().chain(shared.map(|(line, _)| (line, "social".to_owned())));
    imports
        // A feature's tests run it through the layers above.
        .filter(|_| !(*layer == "social" && path.ends_with("/tests.rs")))
        .filter(|(_, other)| other != layer && !allowed.contains(&other.as_str()))
        .map(|(line, other)| {
            format!("{path}:{line}: {layer} may not import {other}: move the type down, or the code up")
        })
        .collect()
}

/// Whether a file is held to the core's bans.
fn is_pure(path: &str) -> bool {
    // The tests of golden bytes read their recorded files.
    (path.starts_with("src/engine/") && !path.contains("/golden/"))
        || path.starts_with("src/protocol/")
        || path.starts_with("src/client/session")
        || path.strip_prefix("src/base/").is_some_and(|file| !file.contains('/'))
}

fn check_purity(path: &str, code: &str) -> Vec<String> {
    if !is_pure(path) {
        return Vec::new();
    }
    let mut findings = Vec::new();
    for (number, line) in code.lines().enumerate() {
        // Readers share the cache, and an atomic only spares them a repeated check. No result depends on it.
        if path == "src/engine/replica/caching/cache.rs" && line.starts_with("use std::sync::atomic::") {
            continue;
        }
        for (word, cure) in IMPURE {
            if holds_word(line, word) {
                findings.push(format!("{path}:{}: `{word}` in pure code: {cure}", number + 1));
            }
        }
    }
    findings
}

/// Whether a line holds this text, not as a part of a longer word.
fn holds_word(line: &str, word: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        let open = word.starts_with('.') || !line[..at].ends_with(is_word);
        // `std::net::Udp` stands for all types that begin so.
        let close = word.ends_with("Udp") || word.ends_with("Tcp") || !line[at + word.len()..].starts_with(is_word);
        open && close
    })
}

/// Responses carry posts only as `PostView`s. If only the renderer builds one, every post passes the viewer (P12).
fn check_viewer(path: &str, code: &str) -> Vec<String> {
    let is_checked =
        ["social", "tasks", "dispatch"].iter().any(|layer| path.starts_with(&format!("src/engine/{layer}/")))
            && path != "src/engine/social/viewer/render.rs";
    let mut is_own_impl = false;
    let mut is_literal = |line: &str| {
        if line.starts_with("impl") {
            is_own_impl = line.ends_with(" PostView {");
            return false;
        }
        let builds = |start: &str| holds_word(line, start) && !line.contains(&format!("-> {start}"));
        let creates = |name: &str| builds(&format!("{name} {{")) || builds(&format!("{name}::from_parts"));
        creates("PostView") || (is_own_impl && creates("Self"))
    };
    let lines = code.lines().enumerate().filter(|(_, line)| is_checked && is_literal(line));
    lines.map(|(number, _)| format!("{path}:{}: builds a PostView: get it from `Viewer::reveal`", number + 1)).collect()
}

/// Finds statements like `let (a, b) = (x, y);`, whose reader must count commas to pair each name with its value, and
/// `let (a, b) = Default::default();`, which shows no value at all.
fn check_packing(path: &str, code: &str) -> Vec<String> {
    let is_packed = |at: &usize| {
        let value = after_tuple(&code[at + "let ".len()..]).and_then(|rest| rest.strip_prefix('='));
        let Some(value) = value.map(str::trim_start) else { return false };
        value.starts_with("Default::default();") || after_tuple(value).is_some_and(|rest| rest.starts_with(';'))
    };
    let packed = code.match_indices("let (").map(|(at, _)| at).filter(is_packed);
    packed.map(|at| format!("{path}:{}: bind one name per `let`", code[..at].matches('\n').count() + 1)).collect()
}

/// What follows the parentheses with which a text starts.
fn after_tuple(text: &str) -> Option<&str> {
    let mut depth = 1;
    let inside = text.strip_prefix('(')?;
    let end = inside.find(|c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0
    })?;
    Some(inside[end + 1..].trim_start())
}

fn check_unsafe(path: &str, code: &str) -> Vec<String> {
    if UNSAFE_ALLOWED.contains(&path) {
        return Vec::new();
    }
    let lines = code.lines().enumerate().filter(|(_, line)| holds_word(line, "unsafe"));
    lines
        .map(|(number, _)| {
            format!("{path}:{}: `unsafe` outside {}: use a safe wrapper", number + 1, UNSAFE_ALLOWED.join(", "))
        })
        .collect()
}

fn check_file_length(path: &str, text: &str) -> Vec<String> {
    let lines = text.lines().count();
    if lines <= FILE_LINES_MAX {
        return Vec::new();
    }
    vec![format!("{path}: {lines} lines, {FILE_LINES_MAX} allowed: split it by state machine, not by size")]
}

fn check_function_length(path: &str, code: &str) -> Vec<String> {
    let mut findings = Vec::new();
    let lines: Vec<&str> = code.lines().collect();
    for (start, line) in lines.iter().enumerate() {
        if !holds_word(line, "fn") || !line.contains('(') && !line.contains('<') || line.contains("fn(") {
            continue;
        }
        let Some(length) = function_length(&lines[start..]) else { continue };
        if length > FUNCTION_LINES_MAX {
            findings.push(format!(
                "{path}:{}: a function of {length} lines, {FUNCTION_LINES_MAX} allowed: keep the branches here and \
                 move straight-line work into helpers",
                start + 1
            ));
        }
    }
    findings
}

/// Lines from the signature to the closing brace; none for a declaration without a body.
fn function_length(lines: &[&str]) -> Option<usize> {
    let mut depth = 0_i32;
    let mut brackets = 0_i32;
    let mut open = false;
    for (number, line) in lines.iter().enumerate() {
        for c in line.chars() {
            match c {
                '(' | '[' => brackets += 1,
                ')' | ']' => brackets -= 1,
                ';' if !open && brackets == 0 => return None,
                '{' => (depth, open) = (depth + 1, true),
                '}' => depth -= 1,
                _ => {}
            }
            if open && depth == 0 {
                return Some(number + 1);
            }
        }
    }
    None
}

fn check_module_docs(path: &str, text: &str) -> Vec<String> {
    if !path.starts_with("src/") || text.starts_with("//!") {
        return Vec::new();
    }
    vec![format!("{path}: begins without `//!`: say what it is for, its invariants, and where its test stands")]
}

/// What in a page reads as a path of this repository: words that begin with one of its folders, and relative links.
fn paths_in(page: &str) -> BTreeSet<String> {
    const TOPS: &[&str] = &["src/", "tests/", "docs/", "topology/", "examples/", "benches/", "fuzz/", ".ci/"];
    let is_path = |c: char| c.is_ascii_alphanumeric() || "_./-".contains(c);
    let mut found = BTreeSet::new();
    for word in page.split(|c: char| !(is_path(c) || "*{}<>".contains(c))) {
        let word = word.trim_end_matches(['.', '/', '-']);
        if TOPS.iter().any(|top| word.starts_with(top)) && word.chars().all(is_path) {
            found.insert(word.to_owned());
        }
    }
    for (at, _) in page.match_indices("](") {
        let link: String = page[at + 2..].chars().take_while(|c| !")# ".contains(*c)).collect();
        if !link.is_empty() && !link.contains(':') {
            found.insert(link);
        }
    }
    found
}

fn check_paths(page: &str, text: &str, exists: impl Fn(&str) -> bool) -> Vec<String> {
    // What a running cluster or its operator makes, and git does not keep.
    const MADE: &[&str] = &["topology/data", "topology/certs", "topology/ours.toml"];
    let folder = page.rfind('/').map_or("", |at| &page[..=at]);
    paths_in(text)
        .into_iter()
        .filter(|path| !MADE.iter().any(|made| path.starts_with(made)))
        .filter(|path| !exists(path) && !exists(&format!("{folder}{path}")))
        .map(|path| format!("{page}: names {path}, which does not exist: correct the page, or bring the file back"))
        .collect()
}

/// What in a page reads as the name of a test: at least four words in backticks, joined by underscores. A metric begins with the
/// name of the program.
fn check_test_names(page: &str, text: &str, exists: impl Fn(&str) -> bool) -> Vec<String> {
    let is_name = |quoted: &&str| {
        quoted.matches('_').count() >= 3
            && !quoted.starts_with("gaggle_")
            && quoted.chars().all(|c| c == '_' || c.is_ascii_lowercase() || c.is_ascii_digit())
    };
    let names = text.split('`').skip(1).step_by(2).filter(is_name);
    names
        .filter(|name| !exists(name))
        .map(|name| format!("{page}: names the test {name}, which does not exist: write its present name"))
        .collect()
}

/// Every file below `folder` with this ending, as paths from the root, in order.
fn files(root: &Path, folder: &str, ending: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut folders = vec![root.join(folder)];
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(&next).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() {
                folders.push(path);
            } else if path.to_string_lossy().ends_with(ending)
                && let Ok(inner) = path.strip_prefix(root)
            {
                found.push(inner.to_string_lossy().replace('\\', "/"));
            }
        }
    }
    found.sort();
    found
}

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Otherwise `cargo test` would compile the program and most of its dependencies a second time.
#[test]
fn cargo_dev_and_cargo_test_give_each_crate_the_same_features() {
    let crates = |arguments: &str| {
        let mut tree = std::process::Command::new(env!("CARGO"));
        tree.args(["tree", "--frozen", "--prefix=none", "--format={p} {f}"]).args(arguments.split(' '));
        let output = tree.current_dir(root()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let text = String::from_utf8(output.stdout).unwrap();
        let lines = text.lines().filter(|line| !line.starts_with("gaggle-testkit"));
        std::collections::BTreeSet::from_iter(lines.map(|line| line.trim_end_matches(" (*)").to_owned()))
    };
    let in_tests = crates("--edges=normal,build,dev");
    let in_dev = crates("--edges=normal,build --features=gaggle-testkit/as-in-tests");
    let different = Vec::from_iter(in_dev.difference(&in_tests));
    assert!(different.is_empty(), "extend `as-in-tests` in tests/kit/Cargo.toml, which differs for {different:#?}");
    let has_test_code = |line: &String| line.contains("test-util") || line.ends_with("testing");
    assert_eq!(crates("--edges=normal,build").into_iter().find(has_test_code), None, "a release gets test code");
}

#[test]
fn the_source_is_tidy() {
    let mut findings = Vec::new();
    for folder in ["src", "tests", "examples", "benches"] {
        for path in files(&root(), folder, ".rs") {
            let text = std::fs::read_to_string(root().join(&path)).unwrap();
            let code = code_of(&text);
            findings.extend(check_file_length(&path, &text));
            findings.extend(check_function_length(&path, &code));
            findings.extend(check_unsafe(&path, &code));
            findings.extend(check_packing(&path, &code));
            findings.extend(check_imports(&path, &code));
            findings.extend(check_purity(&path, &code));
            findings.extend(check_viewer(&path, &code));
            findings.extend(check_module_docs(&path, &text));
        }
    }
    assert!(findings.is_empty(), "\n{}\n", findings.join("\n"));
}

#[test]
fn no_folder_of_rust_has_over_30_entries() {
    let sources = ["src", "tests"].into_iter().flat_map(|folder| files(&root(), folder, ".rs"));
    let folders = std::collections::BTreeSet::from_iter(sources.map(|path| root().join(path).with_file_name("")));
    let large = Vec::from_iter(folders.iter().filter(|folder| std::fs::read_dir(folder).unwrap().count() > 30));
    assert!(large.is_empty(), "group the modules of these folders by subject: {large:?}");
}

#[test]
fn the_pages_name_only_what_exists() {
    let mut pages = files(&root(), "docs", ".md");
    pages.extend(std::fs::read_dir(root()).unwrap().flatten().filter_map(|entry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        name.ends_with(".md").then_some(name)
    }));
    let sources = ["src", "tests"].into_iter().flat_map(|folder| files(&root(), folder, ".rs"));
    let code: String = sources.map(|path| std::fs::read_to_string(root().join(path)).unwrap()).collect();
    let mut findings = Vec::new();
    for page in pages {
        let text = std::fs::read_to_string(root().join(&page)).unwrap();
        findings.extend(check_paths(&page, &text, |path| root().join(path).exists()));
        findings.extend(check_test_names(&page, &text, |name| code.contains(&format!("fn {name}("))));
    }
    assert!(findings.is_empty(), "\n{}\n", findings.join("\n"));
}

#[test]
fn comments_and_literals_are_not_code() {
    let text = "let a = \"HashMap\"; // HashMap\n/* HashMap /* nested */ */ let b = r#\"HashMap\"#; let c = '\"';";
    assert!(!code_of(text).contains("HashMap"));
    assert_eq!(code_of(text).lines().count(), 2);
    assert!(code_of("fn f<'a>(x: &'a str) { unsafe_call(x) }").contains("unsafe_call"));
    assert!(code_of("let quote = '\\''; HashMap").contains("HashMap"));
}

#[test]
fn imports_against_the_direction_are_found() {
    let found = check_imports("src/engine/social/feed.rs", "use crate::wire::frame;\nuse crate::replica::log;\n");
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].starts_with("src/engine/social/feed.rs:1: social may not import wire"));
    assert_eq!(
        check_imports("src/engine/mesh/node.rs", "use crate::{service::log, jobs::Job, wire::{frame, peer}};").len(),
        1
    );
}

#[test]
fn effects_in_pure_code_are_found() {
    for sample in ["use std::time::Instant;", "async fn f() {}", "let m: HashMap<u8, u8>;", "std::net::UdpSocket::bind"]
    {
        assert_eq!(check_purity("src/engine/mesh/node.rs", sample).len(), 1, "{sample}");
        assert_eq!(check_purity("src/client/session.rs", sample).len(), 1, "{sample}");
        assert!(check_purity("src/runtime/mod.rs", sample).is_empty(), "{sample}");
    }
    assert!(check_purity("src/engine/mesh/node.rs", "use std::net::SocketAddr; let asynchronous = 1;").is_empty());
    assert_eq!(check_purity("src/engine/mesh/node.rs", "use std::sync::atomic::AtomicU32;").len(), 1);
    assert_eq!(check_purity("src/engine/replica/caching/cache.rs", "use std::sync::Mutex;").len(), 1);
}

#[test]
fn posts_that_bypass_the_viewer_are_found() {
    assert_eq!(check_viewer("src/engine/social/dates/mod.rs", "impl From<Row> for PostView {\n Self { id }").len(), 1);
    assert_eq!(check_viewer("src/engine/social/search/mod.rs", "let post = PostView { id, text };").len(), 1);
    assert!(check_viewer("src/engine/social/viewer/render.rs", "let post = PostView { id, text };").is_empty());
    assert!(check_viewer("src/engine/social/search/mod.rs", "fn marked(post: PostView) -> PostView {").is_empty());
}

#[test]
fn unsafe_outside_its_list_is_found() {
    assert_eq!(check_unsafe("src/net/mod.rs", "let x = unsafe { y };").len(), 1);
    assert!(check_unsafe("src/node/store/lmdb/env.rs", "let x = unsafe { y };").is_empty());
    assert!(check_unsafe("src/net/mod.rs", "#![deny(unsafe_code)]").is_empty());
}

#[test]
fn long_files_and_functions_are_found() {
    assert!(check_file_length("a.rs", &"x\n".repeat(800)).is_empty());
    assert_eq!(check_file_length("a.rs", &"x\n".repeat(801)).len(), 1);
    let function = |lines: usize| format!("fn f(\n) {{\n{}}}\n", "x;\n".repeat(lines - 3));
    assert!(check_function_length("a.rs", &function(100)).is_empty());
    assert_eq!(check_function_length("a.rs", &function(101)).len(), 1);
    assert!(check_function_length("a.rs", &format!("fn f(x: [u8; 4]);\n{}", function(100))).is_empty());
}

#[test]
fn modules_without_docs_are_found() {
    assert_eq!(check_module_docs("src/engine/mesh/mod.rs", "pub mod io;").len(), 1);
    assert!(check_module_docs("src/engine/mesh/mod.rs", "//! Why.\npub mod io;").is_empty());
}

#[test]
fn pages_that_name_missing_files_are_found() {
    let exists = |path: &str| path == "src/id.rs" || path == "docs/model.md";
    let page = "See `src/id.rs`, `src/gone.rs`, src/*.rs, [m](model.md), [x](https://x.org/y), [n](nowhere.md).";
    let found = check_paths("docs/architecture.md", page, exists);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(
        found.iter().any(|line| line.contains("src/gone.rs")) && found.iter().any(|line| line.contains("nowhere.md"))
    );
}

#[test]
fn pages_that_name_missing_tests_are_found() {
    let page = "```\na_b_c_d\n```\n`a_test_that_exists`, `a_test_that_is_gone`, `p50_ms`, `src/a_b_c_d.rs`";
    let found = check_test_names("README.md", page, |name| name == "a_test_that_exists");
    assert_eq!(found.len(), 1, "{found:?}");
    assert!(found[0].contains("a_test_that_is_gone"));
}

#[test]
fn packed_statements_are_found() {
    let code = "let (a, b) = pair();\nlet (c, d) =\n    (f(a), b);\nlet (e, f) = (0..9).partition(g);\nlet (Some(h), i) = (c, d) else {};";
    assert_eq!(check_packing("a.rs", code), ["a.rs:2: bind one name per `let`"]);
    assert_eq!(check_packing("a.rs", "let (a, b) = Default::default();"), ["a.rs:1: bind one name per `let`"]);
}

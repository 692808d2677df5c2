//! No folder under `src` has an import cycle among its modules. Cargo forbids one among the crates.

use std::collections::{BTreeMap, BTreeSet};

use super::{code_of, files, root, words_after};

/// The name of a folder's own module among its children.
const PARENT: &str = "mod";

/// The module of a folder that a file belongs to. Tests belong to none, because they may import anything.
fn module_in(folder: &str, path: &str) -> Option<String> {
    if path == format!("{folder}.rs") || path == format!("{folder}/lib.rs") {
        return Some(PARENT.to_owned());
    }
    let inner = path.strip_prefix(folder)?.strip_prefix('/')?;
    let is_test = inner.split('/').any(|part| ["tests", "tests.rs", "testing.rs", "suite", "suite.rs"].contains(&part));
    (!is_test).then(|| inner.split('/').next().unwrap_or_default().trim_end_matches(".rs").to_owned())
}

/// The modules of a folder that a file imports, apart from the file's own test module.
fn modules_imported(folder: &str, path: &str, code: &str, modules: &BTreeSet<String>) -> BTreeSet<String> {
    let code = code.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let absolute = folder.split('/').skip(2).fold("crate::".to_owned(), |path, module| path + module + "::");
    let named = |prefix: &str| words_after(code, prefix).into_iter().map(|(_, word)| word);
    if module_in(folder, path).is_some_and(|module| module == PARENT) {
        let is_used = |module: &&String| !words_after(code, &format!("{module}::")).is_empty();
        return modules
            .iter()
            .filter(is_used)
            .cloned()
            .chain(named(&absolute).filter(|word| modules.contains(word)))
            .collect();
    }
    let depth = path[folder.len() + 1..].trim_end_matches("/mod.rs").split('/').count();
    let words = named(&absolute).chain(named(&"super::".repeat(depth))).filter(|word| word != "super");
    // What is not a module is an item of the parent.
    words.map(|word| if modules.contains(&word) { word } else { PARENT.to_owned() }).collect()
}

/// An import cycle among the modules of a folder, if there is one.
fn find_cycle(folder: &str, sources: &[(String, String)]) -> Option<String> {
    let modules: BTreeSet<String> = sources.iter().filter_map(|(path, _)| module_in(folder, path)).collect();
    let mut imports = BTreeMap::<String, BTreeSet<String>>::new();
    for (path, code) in sources {
        let Some(module) = module_in(folder, path) else { continue };
        let imported = modules_imported(folder, path, code, &modules).into_iter();
        let imported: Vec<String> = imported.filter(|other| *other != module && modules.contains(other)).collect();
        imports.entry(module).or_default().extend(imported);
    }
    // Repeatedly remove a module that imports none of the remaining ones. Whatever stays leads to a cycle.
    while let Some(done) = imports.iter().find(|(_, imported)| imported.is_empty()).map(|(module, _)| module.clone()) {
        imports.remove(&done);
        imports.values_mut().for_each(|imported| _ = imported.remove(&done));
    }
    let mut way = vec![imports.keys().next()?.as_str()];
    loop {
        let next = imports[*way.last()?].first()?.as_str();
        let start = way.iter().position(|seen| *seen == next);
        way.push(next);
        if let Some(start) = start {
            return Some(format!(
                "{folder}: {}: move what they share into a module of its own",
                way[start..].join(" -> ")
            ));
        }
    }
}

#[test]
fn no_folder_has_an_import_cycle() {
    let read = |path: String| {
        let code = code_of(&std::fs::read_to_string(root().join(&path)).unwrap());
        (path, code)
    };
    let sources: Vec<(String, String)> = files(&root(), "src", ".rs").into_iter().map(read).collect();
    let folders: BTreeSet<&str> =
        sources.iter().flat_map(|(path, _)| path.match_indices('/').map(|(at, _)| &path[..at])).collect();
    assert!(folders.contains("src") && folders.contains("src/engine/social/viewer"), "{folders:?}");
    let findings: Vec<String> =
        folders.iter().filter(|folder| **folder != "src").filter_map(|folder| find_cycle(folder, &sources)).collect();
    assert!(findings.is_empty(), "\n{}\n", findings.join("\n"));
}

#[test]
fn import_cycles_are_found() {
    let check = |sources: &[(&str, &str)]| {
        let sources = sources.iter().map(|(path, code)| (format!("src/engine/mesh{path}"), (*code).to_owned()));
        find_cycle("src/engine/mesh", &sources.collect::<Vec<_>>()).unwrap_or_default()
    };
    let parent = "mod a;\nmod b;\nuse a::go;";
    assert_eq!(
        check(&[("/mod.rs", parent), ("/a.rs", "use crate::mesh::b::B;"), ("/b.rs", "use crate::id::Seq;")]),
        ""
    );
    assert!(
        check(&[("/a.rs", "use super::b::B;"), ("/b.rs", "use crate::mesh::{a::A, c};")]).contains(": a -> b -> a: ")
    );
    for own in ["/mod.rs", ".rs"] {
        assert!(check(&[(own, parent), ("/a.rs", "use super::Item;")]).contains(": a -> mod -> a: "));
    }
    assert!(
        check(&[("/a.rs", "use super::b;"), ("/b.rs", ""), ("/b/x.rs", "use super::super::a;")])
            .contains("a -> b -> a")
    );
    // A module's inner imports are checked with its own folder, and tests may use anything.
    assert_eq!(check(&[("/a.rs", "use b::B;"), ("/a/b.rs", "use super::A;")]), "");
    assert_eq!(check(&[("/a.rs", "use super::b;"), ("/b.rs", "#[cfg(test)]\nmod tests { use crate::mesh::a; }")]), "");
}

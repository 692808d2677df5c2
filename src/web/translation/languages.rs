//! LibreTranslate's codes of languages, and those that apps use.

use std::collections::{BTreeMap, BTreeSet};

use crate::server::caches::translation_cache::Languages;

/// The source that asks the server to detect the language.
pub(super) const AUTO: &str = "auto";

/// The server's codes that apps spell in another way.
const SPELLINGS: [(&str, &str); 4] = [("zh-Hans", "zh"), ("zh-Hant", "zh-TW"), ("zt", "zh-TW"), ("pb", "pt-BR")];

/// The code by which apps know one of the server's languages.
pub(super) fn code_for_apps(code: &str) -> &str {
    SPELLINGS.iter().find(|(own, _)| *own == code).map_or(code, |(_, usual)| usual)
}

/// The targets of each source, and under `und` all targets.
pub(super) fn for_apps(known: &Languages) -> BTreeMap<String, Vec<String>> {
    let spelt = |code: &String| code_for_apps(code).to_owned();
    let others = |(source, targets): (&String, &Vec<String>)| {
        (spelt(source), targets.iter().filter(|target| *target != source).map(spelt).collect())
    };
    let all = BTreeSet::from_iter(known.values().flatten().map(spelt));
    known.iter().map(others).chain([("und".to_owned(), Vec::from_iter(all))]).collect()
}

/// The server's code for a language tag: the same, or else that of its language without the region.
fn find<'a>(codes: impl Iterator<Item = &'a String> + Clone, tag: &str) -> Option<&'a str> {
    let tag = tag.replace('_', "-").to_ascii_lowercase();
    let tag = if ["zh-hant", "zh-hk", "zh-mo"].iter().any(|start| tag.starts_with(start)) { "zh-tw" } else { &tag };
    let language = |code: &str| code.split('-').next().unwrap_or_default().to_ascii_lowercase();
    let same = |tag: &str| codes.clone().find(|code| code_for_apps(code).eq_ignore_ascii_case(tag));
    let of_another_region = || codes.clone().find(|code| language(code_for_apps(code)) == language(tag));
    same(tag).or_else(|| same(&language(tag))).or_else(of_another_region).map(String::as_str)
}

/// The source and the target to ask for. Posts often state the wrong language, so one that the server lacks, or that is the
/// target, is left to its detection.
pub(super) fn pair<'a>(known: &'a Languages, source: Option<&str>, target: &str) -> Option<(&'a str, &'a str)> {
    let to = find(known.values().flatten(), target)?;
    let leads_there =
        |from: &&str| *from != to && known.get(*from).is_some_and(|targets| targets.iter().any(|one| one == to));
    Some((source.and_then(|source| find(known.keys(), source)).filter(leads_there).unwrap_or(AUTO), to))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tags_of_apps_find_the_codes_of_the_server() {
        let codes = ["en", "pt-BR", "zh-Hans", "zh-Hant"].map(String::from);
        let known = Languages::from_iter(codes.clone().map(|code| (code, codes.to_vec())));
        for (source, target, expected) in [
            (Some("en-GB"), "zh-CN", Some(("en", "zh-Hans"))),
            (Some("zh"), "zh_HK", Some(("zh-Hans", "zh-Hant"))),
            (Some("pt"), "EN", Some(("pt-BR", "en"))),
            (Some("en"), "en", Some((AUTO, "en"))),
            (Some("fi"), "en", Some((AUTO, "en"))),
            (None, "fi", None),
        ] {
            assert_eq!(pair(&known, source, target), expected, "{source:?} to {target}");
        }
        assert_eq!(for_apps(&known)["zh"], ["en", "pt-BR", "zh-TW"]);
    }
}

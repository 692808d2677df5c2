//! Which language codes a reader means by one.

/// A code, and the codes of its written forms or its former code. A post that is marked `no` may be in either form of
/// Norwegian, so each side includes the other. The forms do not include each other.
const FORMS: [(&str, &[&str]); 8] = [
    ("no", &["nb", "nn"]),
    ("zh", &["cmn", "yue"]),
    ("ku", &["ckb", "kmr"]),
    ("ms", &["zsm"]),
    ("tl", &["fil"]),
    ("he", &["iw"]),
    ("id", &["in"]),
    ("yi", &["ji"]),
];

/// Whether a post with the language `code` is for somebody who has chosen `wanted`. `pt` includes `pt-BR`.
pub fn is_in_language(code: &str, wanted: &str) -> bool {
    let is_within = |name: &str| {
        let split = code.split_at_checked(name.len());
        split
            .is_some_and(|(start, rest)| start.eq_ignore_ascii_case(name) && (rest.is_empty() || rest.starts_with('-')))
    };
    let includes = |one: &str, other: &str| wanted.eq_ignore_ascii_case(one) && is_within(other);
    is_within(wanted)
        || FORMS.iter().any(|(whole, forms)| forms.iter().any(|form| includes(whole, form) || includes(form, whole)))
}

//! Resolves the post that a user names: by its id, by the suffix that `timeline` shows, or by its URL.
//!
//! Each profile has a file of the posts that were shown most recently, one per line, oldest first. A suffix therefore
//! refers to a post that the user has seen, and most commands resolve it without querying the cluster.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use crate::display::short_id::{harmless, is_made_up, short_id};
use crate::failure::Failure;
use crate::profile;
use gaggle_base::id::RequestId;
use gaggle_base::time::Hlc;
use gaggle_client::PostId;
use gaggle_client::v2::PostView;

/// The number of lines that remain when a file is trimmed.
const KEPT: usize = 1_000;
/// The size above which a file is trimmed. A line has up to 300 bytes.
const FILE_BYTES_MAX: u64 = 512 << 10;
/// How many characters of a post's text are stored, to describe it in completions.
const TEXT_CHARS: usize = 40;
/// How many posts of each timeline are searched for an id that is not in the profile's file.
pub(crate) const ASKED_MAX: u32 = 2_000;
/// The minimum length of a suffix. A shorter text must match a whole id.
const ENDING_CHARS_MIN: usize = 4;

/// A post that the user may refer to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct KnownPost {
    /// Its id.
    pub(crate) id: PostId,
    /// Its author's name.
    pub(crate) author: String,
    /// The start of its text.
    pub(crate) text: String,
}

impl From<&PostView> for KnownPost {
    fn from(post: &PostView) -> Self {
        let text =
            post.headline().chars().take(TEXT_CHARS).map(|one| if one.is_control() { ' ' } else { one }).collect();
        Self { id: post.post_id(), author: post.author.clone(), text }
    }
}

impl KnownPost {
    /// Formats the post as a line of the file.
    fn line(&self) -> String {
        format!("{} {} {} {}\n", self.id.author, self.id.request, self.author, self.text)
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.splitn(4, ' ');
        let id = parse_id(words.next()?, words.next()?)?;
        let [author, text] = [words.next(), words.next()].map(|word| word.unwrap_or_default().to_owned());
        Some(Self { id, author, text })
    }

    /// The name `AUTHOR/ID`, which is unique even if two authors chose the same id.
    pub(crate) fn full_name(&self) -> String {
        format!("{}/{}", self.author, harmless(self.id.request.as_str()))
    }
}

fn parse_id(author: &str, request: &str) -> Option<PostId> {
    Some(PostId { author: author.parse().ok()?, request: request.parse().ok()? })
}

/// Appends posts to the file. Errors are ignored, because lookups fall back to the cluster.
pub(crate) fn keep(path: &Path, posts: &[PostView]) {
    let posts = &posts[posts.len().saturating_sub(KEPT)..];
    if posts.is_empty() {
        return;
    }
    shorten(path);
    append(path, &posts.iter().map(|post| KnownPost::from(post).line()).collect::<String>());
}

/// Records the user's own post if the user chose its id, so that another author's post with the same id is not mistaken
/// for it.
pub(crate) fn keep_own(path: &Path, id: &PostId, author: &str) {
    if !is_made_up(id.request.as_str()) {
        shorten(path);
        append(path, &KnownPost { id: id.clone(), author: author.to_owned(), text: String::new() }.line());
    }
}

/// Trims an oversized file to its last lines. The file is replaced atomically, because other commands may be reading
/// it.
fn shorten(path: &Path) {
    if fs::metadata(path).is_ok_and(|file| file.len() > FILE_BYTES_MAX)
        && let Ok(text) = fs::read_to_string(path)
    {
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let _ = profile::replace(path, &lines[lines.len().saturating_sub(KEPT)..].concat());
    }
}

/// Appends to a file that only its owner can read. Errors are ignored, so later commands may find fewer entries.
pub(crate) fn append(path: &Path, lines: &str) {
    let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path);
    let _ = file.and_then(|mut file| file.write_all(lines.as_bytes()));
}

/// The posts in the file, the newest last.
pub(crate) fn kept(path: &Path) -> Vec<KnownPost> {
    fs::read_to_string(path).unwrap_or_default().lines().filter_map(KnownPost::parse).collect()
}

/// Finds the post whose id, short id or full name is `text`, or else the one whose generated id ends with `text`.
///
/// Several matches are an error, because an attacker may have chosen an id to be mistaken for another post's. For the
/// same reason, an id that looks like a full name matches only if its author is `me`.
pub(crate) fn find(posts: Vec<KnownPost>, text: &str, me: Option<&str>) -> Result<Option<PostId>, Failure> {
    let mut shown = BTreeMap::new();
    let mut ending = BTreeMap::new();
    for post in posts {
        let request = post.id.request.as_str();
        let is_full = |(name, id): (&str, &str)| {
            name.eq_ignore_ascii_case(&post.author) && (id == request || id == harmless(request))
        };
        let is_id = request == text && (!text.contains('/') || harmless(text) == text || me == Some(&post.author));
        // Only abbreviations ignore case, because ids that users chose may differ in case alone.
        let short = Some(short_id(request)).filter(|short| *short != request);
        if is_id
            || short.is_some_and(|short| short.eq_ignore_ascii_case(text))
            || text.split_once('/').is_some_and(is_full)
        {
            shown.insert(post.id.clone(), post);
        } else if text.len() >= ENDING_CHARS_MIN && is_made_up(request) && request.ends_with(text) {
            ending.insert(post.id.clone(), post);
        }
    }
    let mut found = if shown.is_empty() { ending } else { shown };
    if found.len() > 1 {
        let names: Vec<String> = found.values().map(KnownPost::full_name).collect();
        return Err(Failure::usage(format!("{text} matches several posts: {}", names.join(", ")))
            .hint("use one of these ids, or the post's URL"));
    }
    Ok(found.pop_first().map(|(id, _)| id))
}

/// The post of a permanent link: `https://HOST/@NAME/ID`.
pub(crate) fn id_of_link(text: &str) -> Option<PostId> {
    PostId::from_slug(post_in_link(text)?)
}

/// The timestamp of the post or boost of a numeric link: `https://HOST/@NAME/NUMBER`.
pub(crate) fn clock_of_link(text: &str) -> Option<Hlc> {
    post_in_link(text)?.parse().ok().map(Hlc)
}

fn post_in_link(text: &str) -> Option<&str> {
    let (_, place) = text.split_once("://").filter(|(scheme, _)| matches!(*scheme, "http" | "https"))?;
    let (_, post) = place.split_once("/@")?;
    post.split(['/', '?', '#']).nth(1)
}

/// A key that combines a request's id with the argument by which the request named a post.
pub(crate) fn naming(request: &RequestId, word: &str) -> String {
    format!("{request}:{}", &blake3::hash(word.as_bytes()).to_hex()[..16])
}

/// Records the post that a [`naming`] resolved to, so that a retry acts on the same post. By then, `last` may mean
/// another post, or the post may be deleted.
pub(crate) fn note_meant(path: &Path, request: &str, post: &PostId) {
    shorten(path);
    append(path, &format!("{request} {} {}\n", post.author, post.request));
}

/// Records a post that the user just created, unless a newer one is already recorded.
pub(crate) fn note_newest(path: &Path, at: Hlc, post: &PostId) {
    if newest(path).is_none_or(|(before, _)| before < at) {
        let _ = fs::write(path, format!("{} {} {}", at.0, post.author, post.request));
    }
}

/// The timestamp and id that [`note_newest`] recorded.
pub(crate) fn newest(path: &Path) -> Option<(Hlc, PostId)> {
    let text = fs::read_to_string(path).ok()?;
    let mut words = text.split(' ');
    Some((Hlc(words.next()?.parse().ok()?), parse_id(words.next()?, words.next()?)?))
}

/// The post that a [`naming`] resolved to in an earlier attempt, if there was one.
pub(crate) fn meant(path: &Path, request: &str) -> Option<PostId> {
    let text = fs::read_to_string(path).ok()?;
    let post = |line: &str| {
        let (author, post) = line.strip_prefix(request)?.strip_prefix(' ')?.split_once(' ')?;
        parse_id(author, post)
    };
    text.lines().rev().find_map(post)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::UserId;

    fn post(author: u8, id: &str) -> KnownPost {
        let id = PostId { author: UserId([author; 16]), request: id.parse().unwrap() };
        KnownPost { id, author: format!("user{author}"), text: "hi".into() }
    }

    fn find(posts: Vec<KnownPost>, text: &str) -> Result<Option<PostId>, Failure> {
        super::find(posts, text, None)
    }

    /// Operators paste displayed ids into a shell, as arguments of `gaggle remove`.
    #[test]
    fn an_id_that_is_unsafe_as_an_argument_is_shown_as_a_hash() {
        for id in ["last", "--undo", "http://x/@ann/7", "x$(reboot)", "ann/daily"] {
            let shown = short_id(id);
            assert!(shown.len() == 6 && shown.bytes().all(|byte| byte.is_ascii_hexdigit()), "{shown}");
            assert_eq!(find(vec![post(1, id), post(1, "other")], &shown).unwrap(), Some(post(1, id).id));
            let both = || vec![post(1, id), post(2, &shown)];
            assert!(find(both(), &shown).unwrap_err().message.ends_with(&format!("user1/{shown}, user2/{shown}")));
            assert_eq!(find(both(), &format!("user1/{shown}")), Ok(Some(post(1, id).id)));
        }
    }

    #[test]
    fn a_post_is_found_by_its_id_or_the_end_of_it() {
        let [one, two] = ["06h8710l2lpbhar1054t11aaa4", "06h87413rdqqhf2un9ph22aaa4"];
        let posts = || vec![post(1, one), post(2, two), post(1, "aaa4"), post(1, one), post(1, "rebuild-7")];
        let found = |text: &str| find(posts(), text).map(|post| post.map(|post| post.request.to_string()));
        assert_eq!(found("1aaa4"), Ok(Some(one.into())), "the same post twice is one");
        assert_eq!(found("aaa4"), Ok(Some("aaa4".into())), "a whole id comes first");
        assert_eq!(found("aa4"), Ok(None), "too short");
        assert_eq!(found("build-7"), Ok(None), "a chosen id is not matched by its suffix");
        assert!(
            find(posts()[..2].to_vec(), "aaa4").unwrap_err().message.ends_with(&format!("user1/{one}, user2/{two}"))
        );
    }

    #[test]
    fn case_matters_only_in_ids_that_users_chose() {
        let posts = || vec![post(1, "daily"), post(1, "Daily"), post(1, "06h8710l2lpbhar1054tetukp4")];
        for (text, id) in [("daily", "daily"), ("Daily", "Daily"), ("ETUKP4", "06h8710l2lpbhar1054tetukp4")] {
            assert_eq!(find(posts(), text), Ok(Some(post(1, id).id)));
        }
    }

    /// Otherwise a boost or a removal could hit a post that an attacker made to look like its target.
    #[test]
    fn an_ambiguous_short_id_is_an_error() {
        let ids = ["06h8710l2lpbhar1054tetukp4", "06h87413rdqqhf2un9phetukp4", "etukp4"];
        for other in &ids[1..] {
            let found = |text| find(vec![post(1, ids[0]), post(2, other)], text);
            assert!(found("etukp4").unwrap_err().message.ends_with(&format!("user1/{}, user2/{other}", ids[0])));
            assert_eq!(found(ids[0]), Ok(Some(post(1, ids[0]).id)));
            assert_eq!(found(&format!("user2/{other}")), Ok(Some(post(2, other).id)));
        }
    }

    #[test]
    fn a_web_ui_link_names_a_post() {
        for link in ["https://social.example/@ann/117", "http://127.0.0.1:6080/@ann~3f2a/117?x=1#top"] {
            assert_eq!(clock_of_link(link), Some(Hlc(117)), "{link}");
        }
        let id = post(1, "batch/7").id;
        assert_eq!(id_of_link(&format!("https://social.example/@ann/{}#top", id.slug())), Some(id));
        assert_eq!(id_of_link("https://social.example/@ann/117"), None);
        for other in [
            "etukp4",
            "httpfan/http://x/@ann/117",
            "ann/01a28384",
            "https://social.example/@ann",
            "https://social.example/tags/117",
        ] {
            assert_eq!(clock_of_link(other), None, "{other}");
        }
    }

    #[test]
    fn two_users_may_choose_the_same_id() {
        let posts = || vec![post(1, "hello"), post(2, "hello")];
        assert!(find(posts(), "hello").unwrap_err().message.ends_with("user1/hello, user2/hello"));
        assert_eq!(find(posts(), "User2/hello"), Ok(Some(post(2, "hello").id)));
    }

    #[test]
    fn a_chosen_id_cannot_impersonate_the_full_name_of_another_post() {
        let real = post(1, "daily");
        let other = post(2, "user1/daily");
        assert_eq!(find(vec![other.clone(), real.clone(), post(1, "Daily")], "user1/daily"), Ok(Some(real.id)));
        assert_eq!(find(vec![other.clone()], "user1/daily"), Ok(None));
        assert_eq!(super::find(vec![other.clone()], "user1/daily", Some("user2")), Ok(Some(other.id)), "its author");
        assert!(find(vec![post(1, "7"), post(2, "user1/7")], "user1/7").is_err(), "a line of `post -` is shown so");
    }

    #[test]
    fn a_retry_means_the_same_last_post() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("last");
        let id = |id: &str| naming(&id.parse().unwrap(), "last");
        assert_eq!(meant(&path, &id("a")), None);
        // Commands may run at the same time.
        std::thread::scope(|threads| {
            for number in 0..200 {
                let path = &path;
                threads.spawn(move || note_meant(path, &id(&format!("a{number}")), &post(1, &format!("p{number}")).id));
            }
        });
        for number in 0..200 {
            assert_eq!(meant(&path, &id(&format!("a{number}"))), Some(post(1, &format!("p{number}")).id));
        }
        assert_eq!(meant(&path, &id("a")), None, "a prefix of an id does not match");
    }

    #[test]
    fn the_file_keeps_the_last_posts() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("posts");
        assert_eq!(kept(&path), []);
        let shown = |number: u32| PostView {
            cursor: Default::default(),
            details: Default::default(),
            ..PostView::from_parts(
                format!("a-rather-long-id-that-somebody-chose-{number}").parse().unwrap(),
                "ann".into(),
                gaggle_client::Timestamp {
                    hlc: gaggle_base::time::Hlc(1),
                    origin: gaggle_base::id::Origin { host: "h".parse().unwrap(), incarnation: 1 },
                },
                gaggle_base::id::Seq(1),
                "hi \nthere".into(),
            )
        };
        for page in 0..10 {
            keep(&path, &(page * 1_000..(page + 1) * 1_000).map(shown).collect::<Vec<_>>());
        }
        assert!(fs::metadata(&path).unwrap().len() < FILE_BYTES_MAX + 100_000);
        let kept = kept(&path);
        assert!(kept.len() >= KEPT);
        assert_eq!((kept[0].author.as_str(), kept[0].text.as_str()), ("ann", "hi  there"));
        assert!(kept.last().unwrap().id.request.as_str().ends_with("-9999"));
    }
}

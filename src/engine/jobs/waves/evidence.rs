//! Decides whether matching posts are a wave. What counts is how many were contacted, and not how many wrote.
//!
//! Twelve who answer one post with the same picture are one thread, and so a conversation. One account that sends a link to
//! seven strangers has begun seven. When in doubt, there is no wave.

use std::collections::BTreeSet;

use crate::social::moderation::waves::sketch::agreement;
use gaggle_protocol::model::users::wave::{Contact, Feature, FeatureKind};

/// The threads, contacts or accounts that make a wave.
const MANY: usize = 5;
/// Fewer suffice of one kind if there are twice [`MANY`] of another.
const SEVERAL: usize = 3;
/// The bytes in which public posts with different links must agree. Members who fill in a template stay below that.
const COPY_AGREEMENT_MIN: usize = 48;
/// The posts of one sender to the same recipients that can add to the evidence.
const REPEATS_MAX: usize = 4;

/// One feature of a post.
#[derive(Clone)]
pub(super) struct Sighting {
    /// The post, without its other features.
    pub(super) post: Contact,
    pub(super) feature: Feature,
}

impl Sighting {
    /// Whether it says nothing that these matching ones do not.
    pub(super) fn repeats(&self, earlier: &[Self]) -> bool {
        let to_same = || earlier.iter().map(|one| &one.post).filter(|post| post.recipients == self.post.recipients);
        to_same().any(|post| post.thread == self.post.thread)
            || to_same().filter(|post| post.author == self.post.author).count() >= REPEATS_MAX
    }
}

/// The distinct accounts and threads of some posts.
struct Spread {
    senders: usize,
    recipients: usize,
    /// The pairs of a sender and a recipient.
    contacts: usize,
    threads: usize,
    /// The threads that the senders have begun themselves.
    begun: usize,
}

impl Spread {
    fn of(all: &[Sighting], counts: impl Fn(&Sighting) -> bool) -> Self {
        let posts = || all.iter().filter(|one| counts(one)).map(|one| &one.post);
        let pairs = || posts().flat_map(|post| post.recipients.iter().map(|recipient| (post.author, recipient)));
        Self {
            senders: distinct(posts().map(|post| post.author)),
            recipients: distinct(pairs().map(|(_, recipient)| recipient)),
            contacts: distinct(pairs()),
            threads: distinct(posts().map(|post| post.thread)),
            begun: distinct(posts().filter(|post| !post.is_reply).map(|post| post.thread)),
        }
    }
}

fn distinct<T: Ord>(items: impl Iterator<Item = T>) -> usize {
    BTreeSet::from_iter(items).len()
}

/// Whether a sighting completes a wave. `all` has those that match it, and itself.
pub(super) fn is_wave(Sighting { post, feature }: &Sighting, all: &[Sighting]) -> bool {
    if post.recipients.is_empty() {
        let is_copy = |other: &Feature| {
            other.kind == FeatureKind::Text && agreement(&other.sketch, &feature.sketch) >= COPY_AGREEMENT_MIN
        };
        let public = Spread::of(all, |one| {
            one.post.recipients.is_empty() && (one.feature.payload == feature.payload || is_copy(&one.feature))
        });
        return public.senders >= MANY || (public.senders >= SEVERAL && public.threads >= 2 * MANY);
    }
    let any = Spread::of(all, |one| !one.post.recipients.is_empty());
    let strong = Spread::of(all, |one| !one.post.recipients.is_empty() && one.feature.kind != FeatureKind::Weak);
    let is_repeated = strong.threads >= MANY && strong.contacts >= MANY;
    let is_persistent = strong.senders >= SEVERAL && strong.threads >= 2 * MANY;
    let is_mass_mention = strong.threads >= SEVERAL && strong.recipients >= 2 * MANY;
    // One helpful newcomer may answer several questions with one link, in other words each time.
    let is_widespread = any.threads >= MANY
        && any.recipients >= MANY
        && (any.senders >= SEVERAL || any.begun >= MANY || any.threads >= 2 * MANY);
    is_repeated || is_persistent || is_mass_mention || is_widespread
}

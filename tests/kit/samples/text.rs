//! Texts that are hard to count.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

/// The same texts in every run, made of the pieces on which ways of counting differ.
pub fn seeded_texts(count: usize) -> Vec<String> {
    let words = "https:// HTTP:// https://a.io/ http://a.io example.org www. xn-- 24 [::1] :80 @ann @ann@ #t /b を é \u{301} д ❤️ \
                 👩‍👩‍👧 🇩🇪 हि . - _ * ~ ' | ( ) [ ] { } : , + ? / @ ` — 。 \" x";
    let pieces: Vec<&str> = words.split(' ').chain([" ", " ", "\n"]).collect();
    let mut random = ChaCha8Rng::seed_from_u64(5);
    let mut below = |max: usize| usize::try_from(random.next_u32()).unwrap() % max;
    (0..count).map(|_| (0..below(20)).map(|_| pieces[below(pieces.len())]).collect()).collect()
}

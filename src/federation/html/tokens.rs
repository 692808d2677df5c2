//! The one instance of the HTML tokenizer. It is large, so other crates get it behind a pointer instead of compiling it again.

use html5gum::{DefaultEmitter, Token, Tokenizer};

/// The tokens of a page. The content of a script or a title is text, as in a browser.
pub fn page_tokens(html: &str) -> Box<dyn Iterator<Item = Token> + '_> {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    Box::new(Tokenizer::new_with_emitter(html, emitter).flatten())
}

/// The tokens of a fragment, in which the content of every element is markup.
pub fn fragment_tokens(html: &str) -> Box<dyn Iterator<Item = Token> + '_> {
    Box::new(Tokenizer::new(html).flatten())
}

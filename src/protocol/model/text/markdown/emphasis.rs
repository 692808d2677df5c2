//! Pairs the signs of emphasis and strikethrough.
//!
//! The rules are those of CommonMark, with three differences that its parser has no option for:
//!
//! - No sign inside a name, a hashtag, an emoji or a URL is markup. One that ends a hashtag can close an emphasis.
//! - One star between two letters is text, as in `Lehrer*innen`.
//! - Beside a script without spaces, punctuation does not keep a sign from being markup, as in `**注意：**明天`.

use std::ops::Range;

use super::token::{self, DEPTH_MAX, Element, Token};
use crate::model::text::part::{Part, is_unspaced};
use crate::model::text::syntax::{Syntax, remote_mentions};

/// Consecutive equal signs.
#[expect(clippy::struct_excessive_bools, reason = "all four combinations occur")]
struct Run {
    sign: char,
    length: usize,
    can_open: bool,
    can_close: bool,
    /// How many of its signs are not paired.
    left: usize,
    /// The elements that it closes and opens, the innermost first.
    closes: Vec<Element>,
    opens: Vec<Element>,
}

enum Piece {
    Token(Token),
    Run(Run),
}

/// Turns the signs that pair into elements. The text of a link is verbatim afterwards.
pub(super) fn pair(tokens: Vec<Token>) -> Vec<Token> {
    let mut pieces = divide(&tokens);
    // The runs that may still open an element: outside of any link, and in the present one.
    let mut openers = vec![Vec::new()];
    for index in 0..pieces.len() {
        match &pieces[index] {
            Piece::Token(Token::Open(Element::Link(_))) => openers.push(Vec::new()),
            Piece::Token(Token::Close(Element::Link(_))) => drop(openers.pop()),
            Piece::Token(Token::Open(element) | Token::Close(element)) if *element != Element::Code => {
                openers = vec![Vec::new()];
            }
            Piece::Token(_) => {}
            Piece::Run(_) => openers.last_mut().into_iter().for_each(|waiting| close(&mut pieces, waiting, index)),
        }
    }
    flatten(pieces)
}

/// Pairs a run with the nearest ones that wait for it, and lets what is left of it wait.
fn close(pieces: &mut [Piece], waiting: &mut Vec<usize>, index: usize) {
    let (before, [Piece::Run(closer), ..]) = pieces.split_at_mut(index) else { return };
    while closer.can_close && closer.left > 0 {
        let is_partner = |at: &usize| matches!(&before[*at], Piece::Run(opener) if opener.pairs_with(closer));
        let Some(place) = waiting.iter().rposition(is_partner) else { break };
        let Piece::Run(opener) = &mut before[waiting[place]] else { break };

        let count = opener.left.min(closer.left).min(2);
        let element = match (closer.sign, count) {
            ('~', _) => Element::Strikethrough,
            (_, 2) => Element::Strong,
            (_, _) => Element::Emphasis,
        };
        opener.left -= count;
        closer.left -= count;
        opener.opens.push(element.clone());
        closer.closes.push(element);
        waiting.truncate(place + usize::from(opener.left > 0));
    }

    if closer.can_open && closer.left > 0 {
        if waiting.len() == DEPTH_MAX {
            waiting.remove(0);
        }
        waiting.push(index);
    }
}

impl Run {
    /// The run between two characters.
    fn new(sign: char, length: usize, before: char, after: char) -> Self {
        let is_punctuation = |char: char| !char.is_alphanumeric() && !char.is_whitespace();
        let flanks = |inner: char, outer: char| {
            !inner.is_whitespace()
                && (!is_punctuation(inner) || !outer.is_alphanumeric() || is_cjk(inner) || is_cjk(outer))
        };
        let is_in_word = [before, after].iter().all(|char| char.is_alphanumeric() && (sign == '_' || !is_cjk(*char)));
        let is_markup = match sign {
            '~' => length == 2,
            '*' => length <= 3 && !(length == 1 && is_in_word),
            _ => length <= 3 && !is_in_word,
        };
        let can_open = is_markup && flanks(after, before) && (sign != '_' || !before.is_alphanumeric());
        let can_close = is_markup && flanks(before, after) && (sign != '_' || !after.is_alphanumeric());
        Self { sign, length, can_open, can_close, left: length, closes: Vec::new(), opens: Vec::new() }
    }

    /// In `*a**b**c*`, the first two runs do not pair.
    fn pairs_with(&self, closer: &Self) -> bool {
        let is_ambiguous = (self.can_close || closer.can_open) && self.length + closer.length == 3;
        self.sign == closer.sign && !is_ambiguous
    }
}

/// Whether a character is a letter or a mark of a script that puts no space before a suffix or the next word.
fn is_cjk(char: char) -> bool {
    is_unspaced(char) || matches!(char, '\u{3001}'..='\u{303f}' | '\u{ac00}'..='\u{d7a3}' | '\u{ff01}'..='\u{ff65}')
}

/// Takes the runs out of the words.
fn divide(tokens: &[Token]) -> Vec<Piece> {
    // Code and links begin and end with punctuation.
    let edge = |token: Option<&Token>| match token {
        Some(
            Token::Verbatim(_)
            | Token::Open(Element::Code | Element::Link(_))
            | Token::Close(Element::Code | Element::Link(_)),
        ) => '`',
        Some(_) | None => ' ',
    };
    let mut pieces = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        if let Token::Words(words) = token
            && words.contains(['*', '_', '~'])
        {
            let around = [index.checked_sub(1), Some(index + 1)].map(|at| edge(at.and_then(|at| tokens.get(at))));
            divide_words(words, around, &mut pieces);
        } else {
            pieces.push(Piece::Token(token.clone()));
        }
    }
    pieces
}

fn divide_words(words: &str, [first, last]: [char; 2], pieces: &mut Vec<Piece>) {
    let mut names = names(words).into_iter().peekable();
    let mut done = 0;
    let mut end = 0;
    while let Some(start) = words[end..].find(['*', '_', '~']).map(|length| end + length) {
        let sign = char::from(words.as_bytes()[start]);
        end = words.len() - words[start..].trim_start_matches(sign).len();
        while names.next_if(|name| name.end <= start).is_some() {}
        if let Some(name) = names.peek().filter(|name| name.start <= start) {
            end = name.end;
            continue;
        }

        let before = words[..start].chars().next_back().unwrap_or(first);
        let after = words[end..].chars().next().unwrap_or(last);
        pieces.push(Piece::Token(Token::Words(words[done..start].to_owned())));
        pieces.push(Piece::Run(Run::new(sign, end - start, before, after)));
        done = end;
    }
    pieces.push(Piece::Token(Token::Words(words[done..].to_owned())));
}

/// Where a text has mentions, hashtags, emoji and URLs, ordered by their starts.
fn names(words: &str) -> Vec<Range<usize>> {
    let mut found = remote_mentions(words);
    let mut at = 0;
    for part in Syntax::LongNames.parts(words) {
        let (text, name) = match part {
            Part::Plain(text) => (text, ""),
            // Without its last sign, a name would be somebody else's.
            Part::Mention(text) => (text, text),
            Part::Hashtag(text) | Part::Link(text) => (text, text.trim_end_matches(['*', '_', '~'])),
        };
        found.push(at..at + name.len());
        at += text.len();
    }

    let is_shortcode = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let colons = Vec::from_iter(words.match_indices(':').map(|(at, _)| at));
    found.extend(colons.windows(2).map(|pair| pair[0] + 1..pair[1]).filter(|name| is_shortcode(&words[name.clone()])));
    found.sort_by_key(|name| name.start);
    found
}

fn flatten(pieces: Vec<Piece>) -> Vec<Token> {
    let mut tokens = Vec::new();
    let mut is_in_link = false;
    for piece in pieces {
        let is_code = matches!(tokens.last(), Some(Token::Open(Element::Code | Element::CodeBlock)));
        let kind = if is_in_link { Token::Verbatim } else { Token::Words };
        match piece {
            Piece::Token(Token::Words(words)) => token::push(&mut tokens, kind(words)),
            // An escaped sign belongs to the name or the address that it stands in.
            Piece::Token(Token::Verbatim(text)) if !is_code => {
                let (signs, rest) = text.split_at(text.len() - text.trim_start_matches(['*', '_', '~']).len());
                token::push(&mut tokens, kind(signs.to_owned()));
                token::push(&mut tokens, Token::Verbatim(rest.to_owned()));
            }
            Piece::Token(token) => {
                is_in_link = (is_in_link || matches!(token, Token::Open(Element::Link(_))))
                    && !matches!(token, Token::Close(Element::Link(_)));
                token::push(&mut tokens, token);
            }
            Piece::Run(Run { sign, left, closes, opens, .. }) => {
                tokens.extend(closes.into_iter().map(Token::Close));
                token::push(&mut tokens, kind(sign.to_string().repeat(left)));
                tokens.extend(opens.into_iter().rev().map(Token::Open));
            }
        }
    }
    tokens
}

//! Parses a text in sections, each of which begins outside of any block.
//!
//! CommonMark lets a line without `>` continue a quotation, and any line of tildes begin code. In a post, the first is the reply to
//! what was quoted, and the second is decoration. A new section begins there.

use std::ops::Range;

use pulldown_cmark::{BrokenLink, CodeBlockKind, Event, Options, Parser, RefDefs, Tag, TagEnd};

/// So many times is the text after a decorated line parsed again. That keeps the time linear.
const DECORATIONS_MAX: usize = 8;

/// Events of the parser, each with its range in the whole text.
type Events<'a> = Vec<(Event<'a>, Range<usize>)>;

pub(super) fn events(source: &str) -> Events<'_> {
    let whole = Parser::new(source);
    let mut sections = Sections { source, definitions: whole.reference_definitions(), events: Vec::new() };
    let mut start = 0;
    for count in 0.. {
        let events = sections.parse(start..source.len());
        let decoration = events.iter().position(|(event, range)| is_decoration(source, event, range));
        let Some(index) = decoration.filter(|_| count < DECORATIONS_MAX) else {
            sections.add(start..source.len(), events);
            break;
        };

        let line = events[index].1.start;
        let end = source[line..].find('\n').map_or(source.len(), |length| line + length);
        sections.add(start..line, sections.parse(start..line));
        let text = Event::Text(source[line..end].into());
        let paragraph = [Event::Start(Tag::Paragraph), text, Event::End(TagEnd::Paragraph)];
        sections.events.extend(paragraph.map(|event| (event, line..end)));
        start = end;
    }
    sections.events
}

struct Sections<'a, 'd> {
    source: &'a str,
    /// A link may be defined in another section.
    definitions: &'d RefDefs<'d>,
    events: Events<'a>,
}

impl<'a> Sections<'a, '_> {
    fn parse(&self, section: Range<usize>) -> Events<'a> {
        let defined = |link: BrokenLink<'a>| {
            let definition = self.definitions.get(&link.reference)?;
            Some((definition.dest.to_string().into(), "".into()))
        };
        let parser =
            Parser::new_with_broken_link_callback(&self.source[section.clone()], Options::empty(), Some(defined));
        let in_whole = |range: Range<usize>| section.start + range.start..section.start + range.end;
        parser.into_offset_iter().map(|(event, range)| (event, in_whole(range))).collect()
    }

    /// Adds the events of a section, which is divided further where a line leaves a quotation.
    fn add(&mut self, section: Range<usize>, events: Events<'a>) {
        let replies = unquoted_lines(self.source, &events);
        if replies.is_empty() {
            return self.events.extend(events);
        }

        let mut start = section.start;
        for end in replies.into_iter().chain([section.end]) {
            let events = self.parse(start..end);
            self.events.extend(events);
            start = end;
        }
    }
}

/// The starts of the lines without `>` that follow one with it, and continue its paragraph.
#[expect(clippy::wildcard_enum_match_arm, reason = "the parser's extensions are off")]
fn unquoted_lines(source: &str, events: &Events<'_>) -> Vec<usize> {
    let is_quoted = |line: &str| line.trim_start_matches(' ').starts_with('>');
    let mut starts = Vec::new();
    let mut quotations = 0;
    let mut links = 0;
    let mut is_left = false;
    for (event, range) in events {
        match event {
            Event::Start(Tag::BlockQuote(_)) => {
                quotations += 1;
                is_left = false;
            }
            Event::End(TagEnd::BlockQuote(_)) => quotations -= 1,
            Event::Start(Tag::Link { .. } | Tag::Image { .. }) => links += 1,
            Event::End(TagEnd::Link | TagEnd::Image) => links -= 1,
            Event::SoftBreak | Event::HardBreak if quotations > 0 && links == 0 => {
                let start = source[range.start..].find('\n').map_or(range.end, |length| range.start + length + 1);
                let was_left = std::mem::replace(&mut is_left, !is_quoted(&source[start..]));
                starts.extend((is_left && !was_left).then_some(start));
            }
            _ => {}
        }
    }
    starts
}

/// Whether an event begins code with tildes that close on the same line, or nowhere.
fn is_decoration(source: &str, event: &Event<'_>, range: &Range<usize>) -> bool {
    let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) = event else { return false };
    let block = &source[range.clone()];
    let is_outermost = range.start == 0 || source[..range.start].ends_with('\n');
    let is_closed = block.trim_end().rsplit_once('\n').is_some_and(|(_, last)| last.trim_start().starts_with("~~~"));
    is_outermost && block.starts_with('~') && (info.ends_with('~') || !is_closed)
}

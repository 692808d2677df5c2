//! Detects and decodes the encodings of text files.

use std::borrow::Cow;

use encoding_rs::{UTF_16BE, UTF_16LE, WINDOWS_1252};

const UTF_8_MARK: &[u8] = b"\xef\xbb\xbf";
/// The non-ASCII letters of the languages that Windows-1252 is used for.
const ALPHABETS: [&str; 6] = ["äöüß", "àâçéèêëîïôùûüœ", "áéíóúüñ", "áàâãçéêíóôõú", "åäöæøé", "áðéíóúýþæö"];
/// Its common symbols, which may appear beside any letter.
const SYMBOLS: &str = "„“”‘’«»‹›–—…€£¥•·°§©®™¿¡´½¼¾²³×\u{a0}";
/// From this length on, a run of non-ASCII characters must fit one alphabet.
const RUN_CHECKED: usize = 4;

/// How an input's bytes stand for characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// UTF-8, or Windows-1252 for a line that is not valid UTF-8.
    Bytes,
    /// As [`Self::Bytes`], after a line in Windows-1252: a line that could be both is Windows-1252 too.
    Western,
    Utf16Le,
    Utf16Be,
    /// UTF-32, of which no line is decoded. Its byte order mark starts like that of UTF-16.
    Unsupported,
}

impl Encoding {
    /// Whether these first bytes are too few for [`Self::detect`]. A complete line is always enough.
    pub(super) fn needs_more(head: &[u8]) -> bool {
        head.len() < 64 && !head.contains(&b'\n') && !head.contains(&b'\r')
    }

    /// The encoding of an input that starts with these bytes.
    pub(super) fn detect(head: &[u8]) -> Self {
        match head {
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => Self::Unsupported,
            [0xff, 0xfe, ..] => Self::Utf16Le,
            [0xfe, 0xff, ..] => Self::Utf16Be,
            _ => [Self::Utf16Le, Self::Utf16Be].into_iter().find(|utf16| utf16.fits(head)).unwrap_or(Self::Bytes),
        }
    }

    /// Whether bytes without a byte order mark are UTF-16 in this byte order. A stray control character in UTF-8 must not count.
    fn fits(self, head: &[u8]) -> bool {
        let is_control = |code: u16| code < 0x20 && !matches!(code, 0x09..=0x0d | 0x1b);
        let units: Vec<u16> = head.chunks_exact(2).map(|bytes| self.unit(bytes)).collect();
        // The wrong byte order turns line ends and spaces into these units.
        if units.iter().any(|unit| is_control(*unit) || matches!(unit, 0x0a00 | 0x0d00 | 0x2000)) {
            return false;
        }
        // In most alphabets, the high byte of each unit would be a control character.
        let alphabetic = units.iter().filter(|unit| is_control(**unit >> 8)).count();
        let has_line_end = units.contains(&0x0a) || units.contains(&0x0d);
        // In big-endian order, UTF-8 with a zero before a line end has such a unit too.
        let is_utf8 = std::str::from_utf8(head).is_ok();
        (alphabetic >= 2 && 2 * alphabetic > units.len()) || (has_line_end && (self == Self::Utf16Le || !is_utf8))
    }

    /// The bytes of a code unit.
    pub(super) fn unit_bytes(self) -> usize {
        match self {
            Self::Bytes | Self::Western | Self::Unsupported => 1,
            Self::Utf16Le | Self::Utf16Be => 2,
        }
    }

    /// The code unit at the start of these bytes, which must be complete.
    pub(super) fn unit(self, bytes: &[u8]) -> u16 {
        match self {
            Self::Bytes | Self::Western | Self::Unsupported => bytes[0].into(),
            Self::Utf16Le => u16::from_le_bytes([bytes[0], bytes[1]]),
            Self::Utf16Be => u16::from_be_bytes([bytes[0], bytes[1]]),
        }
    }

    /// Decodes one line, if it is valid. A line in Windows-1252 changes how later ones are read.
    pub(super) fn decode(&mut self, line: &[u8]) -> Option<String> {
        let utf16 = match self {
            Self::Bytes | Self::Western => return self.decode_bytes(line),
            Self::Unsupported => return None,
            Self::Utf16Le => UTF_16LE,
            Self::Utf16Be => UTF_16BE,
        };
        utf16.decode_without_bom_handling_and_without_replacement(line).map(Cow::into_owned)
    }

    fn decode_bytes(&mut self, line: &[u8]) -> Option<String> {
        let utf8 = std::str::from_utf8(line).ok();
        if line.is_ascii() {
            return utf8.map(str::to_owned);
        }
        let western = windows_1252(line, *self);
        *self = if western.is_some() { Self::Western } else { Self::Bytes };
        western.or_else(|| utf8.map(str::to_owned))
    }
}

/// Whether UTF-8 has a N'Ko character after a Latin letter. Those bytes are `ß` and a punctuation mark in Windows-1252.
fn has_stray_nko(utf8: &str) -> bool {
    let mut pairs = utf8.chars().zip(utf8.chars().skip(1));
    pairs.any(|(before, char)| before.is_ascii_alphabetic() && matches!(char, '\u{7c0}'..='\u{7ff}'))
}

/// Decodes a line as Windows-1252, if it looks like it. All bytes are valid there, so damaged UTF-8 and other code pages would
/// otherwise become nonsense without an error.
fn windows_1252(line: &[u8], so_far: Encoding) -> Option<String> {
    let utf8: Vec<char> =
        line.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|c| !c.is_ascii()).collect();
    let errors = line.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count();
    // Western text forms a UTF-8 sequence now and then, as in „Spaß“, but not one of a Latin-1 character.
    let is_accident = so_far == Encoding::Western || line.utf8_chunks().any(|chunk| has_stray_nko(chunk.valid()));
    // An accident is a letter and a punctuation mark, so it has two bytes.
    let is_explained = utf8.len() <= errors || (is_accident && utf8.iter().all(|c| c.len_utf8() == 2));
    if line.starts_with(UTF_8_MARK) || !is_explained || utf8.iter().any(|c| *c <= 'ÿ') {
        return None;
    }
    let text = WINDOWS_1252.decode_without_bom_handling(line).0;
    let fits_an_alphabet = |run: &str| {
        let run = run.to_lowercase();
        run.chars().count() < RUN_CHECKED
            || ALPHABETS.iter().any(|letters| run.chars().all(|c| letters.contains(c) || SYMBOLS.contains(c)))
    };
    // The byte of ƒ starts each katakana in Shift JIS.
    let is_foreign = |c: char| c == 'ƒ' || (c.is_control() && c != '\t');
    let is_western = !text.contains(is_foreign) && text.split(|c: char| c.is_ascii()).all(fits_an_alphabet);
    is_western.then(|| text.into_owned())
}

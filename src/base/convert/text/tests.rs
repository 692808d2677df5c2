//! The same text in UTF-8 and UTF-16, and input that is neither.

use encoding_rs::{EUC_KR, GBK, KOI8_R, SHIFT_JIS, WINDOWS_1251, WINDOWS_1252};

use super::*;

/// Returns at most so many bytes for each read, as a slow pipe does.
struct Trickle<'a>(&'a [u8], usize);

impl Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.1.min(buffer.len());
        self.0.read(&mut buffer[..length])
    }
}

/// Fails the test if it is read.
struct Stalled;

impl Read for Stalled {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        panic!("the reader waited for more input")
    }
}

fn lines(input: impl Read, bytes_max: usize) -> Vec<Result<String, InvalidLine>> {
    let mut lines = Lines::new(input, bytes_max);
    std::iter::from_fn(|| lines.next_line().unwrap()).collect()
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

fn unicode_forms(text: &str) -> Vec<Vec<u8>> {
    let marked = format!("\u{feff}{text}");
    vec![utf16(&marked, u16::to_le_bytes), utf16(&marked, u16::to_be_bytes), marked.into_bytes(), text.into()]
}

#[test]
fn every_encoding_and_line_end_gives_the_same_lines() {
    for clean in
        ["one\n\n\ttwo „Spaß“ €5\n", "«\u{a0}café\u{a0}»\näöüß\n", "привет мир\n", "早上好，世界\n再见\n", "a 🦆\n"]
    {
        for end in ["\n", "\r\n", "\r"] {
            let text = clean.replace('\n', end);
            for bytes in unicode_forms(&text) {
                assert_eq!(read(&bytes[..], 1 << 10).unwrap(), clean, "{bytes:x?}");
            }
        }
    }
}

#[test]
fn it_does_not_matter_how_a_pipe_divides_the_bytes() {
    let expected: Vec<_> = ["first", "", "zwölf 🦆", "last"].map(|line| Ok(line.to_owned())).into();
    for bytes in unicode_forms("first\r\n\r\nzwölf 🦆\r\u{feff}last") {
        for size in 1..8 {
            assert_eq!(lines(Trickle(&bytes, size), 100), expected, "{bytes:x?} by {size}");
        }
    }
}

#[test]
fn a_complete_line_is_returned_without_another_read() {
    for text in ["a\n", "a\r", "hello\r\n"] {
        for bytes in unicode_forms(text) {
            let line = Lines::new(bytes.as_slice().chain(Stalled), 100).next_line().unwrap();
            assert_eq!(line, Some(Ok(text.trim_end().to_owned())), "{bytes:x?}");
        }
    }
}

#[test]
fn limits_apply_before_the_rest_is_read() {
    let endless = || io::repeat(b'x').take(1 << 20).chain(Stalled);
    assert_eq!(Lines::new(endless(), 1_000).next_line().unwrap(), Some(Err(InvalidLine::TooLong(1_000))));
    let error = read(endless(), 4 << 10).unwrap_err();
    assert_eq!((error.kind(), error.to_string().contains("4 KiB")), (ErrorKind::FileTooLarge, true));
    let text = format!("four\r\n{}\r\n12345\nlast", "x".repeat(3 * CHUNK_BYTES));
    let too_long = || Err(InvalidLine::TooLong(4));
    for bytes in unicode_forms(&text) {
        assert_eq!(lines(&bytes[..], 4), [Ok("four".into()), too_long(), too_long(), Ok("last".into())]);
    }
}

#[test]
fn other_encodings_and_damaged_text_are_errors() {
    let pages = [(WINDOWS_1251, "привет"), (KOI8_R, "добрый день"), (SHIFT_JIS, "テスト"), (SHIFT_JIS, "こんにちは")];
    let pages = pages.into_iter().chain([(GBK, "你好世界"), (EUC_KR, "안녕하세요"), (WINDOWS_1252, "Größe")]);
    let damaged =
        [&b"caf\xc3\xa9 cr\xc3"[..], b"\xef\xbb\xbfcaf\xe9", b"\xff\xfe\0\xd8a\0", b"\xff\xfe\0\0a\0\0\0", b"h\0i\0"];
    for bytes in pages.map(|(page, text)| page.encode(text).0.to_vec()).chain(damaged.map(<[u8]>::to_vec)) {
        assert_eq!(lines(&bytes[..], 100), [Err(InvalidLine::Encoding)], "{bytes:x?}");
    }
    assert!(read(&b"ok\n\x81\n"[..], 100).unwrap_err().to_string().starts_with("line 2 is not UTF-8"));
}

#[test]
fn an_argument_is_read_like_the_file_that_it_came_from() {
    for (typed, text) in [
        ("\u{feff}one\r\ntwo\r\n\r", "one\ntwo"),
        ("café\rtwo", "café\ntwo"),
        (" as it is \n", " as it is \n"),
        ("", ""),
    ] {
        assert_eq!(of_argument(typed), text);
    }
}

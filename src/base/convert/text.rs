//! The one reader of text that comes from outside: files and standard input.
//!
//! It reads UTF-8, or UTF-16 with a byte order mark; a line ends with LF, CRLF or CR. Every read has a size limit, which is
//! checked before more is read. Text in any other encoding is an error.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Decoder, DecoderResult, UTF_8};

use crate::limits::CONFIGURATION_BYTES_MAX;

/// The bytes that one read asks for.
const CHUNK_BYTES: usize = 8 << 10;
/// Stands for what cannot be decoded. A line with a zero byte is invalid anyway, as UTF-16 without its mark has them.
const INVALID: u8 = 0;
/// U+FEFF, which Windows programs put at the start of a file.
pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why a line cannot be read. The lines after it still can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidLine {
    /// It exceeds this limit.
    #[error("the line is longer than {0} bytes")]
    TooLong(usize),
    /// It cannot be decoded, or has a zero byte.
    #[error("the line is not UTF-8")]
    Encoding,
}

/// Where in its input a reader is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Position {
    LineStart,
    /// An LF that follows belongs to the previous line.
    AfterCr,
    /// Inside a line that was reported as too long.
    Skipping,
}

/// Reads lines as they arrive: a complete line is returned without waiting for more input.
pub struct Lines<R> {
    input: R,
    line_bytes_max: usize,
    /// `None` after the end of the input, at which a terminal could be read again.
    decoder: Option<Decoder>,
    /// Decoded input, and how much of it was consumed.
    buffer: Vec<u8>,
    consumed: usize,
    position: Position,
}

impl<R: Read> Lines<R> {
    /// A reader of lines with at most so many bytes in UTF-8.
    pub fn new(input: R, line_bytes_max: usize) -> Self {
        let decoder = Some(UTF_8.new_decoder());
        Self { input, line_bytes_max, decoder, buffer: Vec::new(), consumed: 0, position: Position::LineStart }
    }

    /// The next line without its end, or `None` at the end of the input.
    pub fn next_line(&mut self) -> io::Result<Option<Result<String, InvalidLine>>> {
        let mut line = Vec::new();
        loop {
            let rest = &self.buffer[self.consumed..];
            if rest.is_empty() {
                if self.fill()? {
                    continue;
                }
                return Ok((!line.is_empty()).then(|| checked(&line)));
            }
            if self.position == Position::AfterCr {
                self.position = Position::LineStart;
                self.consumed += usize::from(rest[0] == b'\n');
                continue;
            }

            let end = rest.iter().position(|byte| matches!(byte, b'\n' | b'\r'));
            let length = end.unwrap_or(rest.len());
            let is_skipped = self.position == Position::Skipping;
            line.extend_from_slice(if is_skipped { &[] } else { &rest[..length] });
            self.consumed += length;
            if line.len() > self.line_bytes_max {
                self.position = Position::Skipping;
                return Ok(Some(Err(InvalidLine::TooLong(self.line_bytes_max))));
            }

            if end.is_some() {
                self.position = if rest[length] == b'\r' { Position::AfterCr } else { Position::LineStart };
                self.consumed += 1;
                if !is_skipped {
                    return Ok(Some(checked(&line)));
                }
            }
        }
    }

    /// Replaces the buffer with what the next read gives. Returns `false` after the end of the input.
    fn fill(&mut self) -> io::Result<bool> {
        let Some(decoder) = &mut self.decoder else { return Ok(false) };
        let mut chunk = [0; CHUNK_BYTES];
        let length = match self.input.read(&mut chunk) {
            Err(error) if error.kind() == ErrorKind::Interrupted => return Ok(true),
            read => read?,
        };

        self.buffer.clear();
        self.consumed = 0;
        let mut rest = &chunk[..length];
        let mut decoded = [0; CHUNK_BYTES];
        loop {
            let (result, read, written) = decoder.decode_to_utf8_without_replacement(rest, &mut decoded, length == 0);
            self.buffer.extend_from_slice(&decoded[..written]);
            rest = &rest[read..];
            match result {
                DecoderResult::InputEmpty => break,
                DecoderResult::Malformed(..) => self.buffer.push(INVALID),
                DecoderResult::OutputFull => {}
            }
        }
        self.decoder.take_if(|_| length == 0);
        Ok(true)
    }
}

/// Any line may start with a byte order mark, because `cat` joins files.
fn checked(line: &[u8]) -> Result<String, InvalidLine> {
    let text = str::from_utf8(line).ok().filter(|_| !line.contains(&INVALID)).ok_or(InvalidLine::Encoding)?;
    Ok(text.trim_start_matches(BYTE_ORDER_MARK).to_owned())
}

/// The bytes of a whole input, unless it has more than `bytes_max`.
fn read_bytes(input: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        let message = format!("it is larger than the limit of {} KiB", bytes_max >> 10);
        return Err(io::Error::new(ErrorKind::FileTooLarge, message));
    }
    Ok(bytes)
}

/// The text of some bytes, with LF after each line.
fn decode(bytes: &[u8]) -> io::Result<String> {
    let mut lines = Lines::new(bytes, usize::MAX);
    let mut text = String::new();
    let mut number = 0;
    while let Some(line) = lines.next_line()? {
        number += 1;
        let invalid =
            |_| io::Error::new(ErrorKind::InvalidData, format!("line {number} is not UTF-8: save it as UTF-8"));
        text += &line.map_err(invalid)?;
        text.push('\n');
    }
    Ok(text)
}

/// Reads a whole input of at most `bytes_max` bytes. Each line of the result ends with LF.
///
/// The error has the kind `FileTooLarge` or `InvalidData` if the content is at fault.
pub fn read(input: impl Read, bytes_max: usize) -> io::Result<String> {
    decode(&read_bytes(input, bytes_max)?)
}

/// [`read`] for a file.
pub fn read_file(path: &Path, bytes_max: usize) -> io::Result<String> {
    read(File::open(path)?, bytes_max)
}

/// Reads a file whose comments may be in any encoding. What cannot be decoded becomes U+FFFD.
pub fn read_commented(path: &Path) -> io::Result<String> {
    let bytes = read_bytes(File::open(path)?, CONFIGURATION_BYTES_MAX)?;
    decode(UTF_8.decode(&bytes).0.as_bytes())
}

/// Reads a PEM file for a PEM parser, which allows no indentation.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    Ok(read_commented(path)?.lines().flat_map(|line| line.trim().bytes().chain([b'\n'])).collect())
}

/// A command-line argument, which may come from `"$(cat FILE)"`, with LF between its lines.
pub fn of_argument(typed: &str) -> String {
    let text = typed.trim_start_matches(BYTE_ORDER_MARK).replace("\r\n", "\n");
    // The shell removes final LFs, but stops at a CR.
    let text = if text.ends_with('\r') { text.trim_end_matches(['\r', '\n']) } else { &text };
    text.replace('\r', "\n")
}

#[cfg(test)]
mod tests;

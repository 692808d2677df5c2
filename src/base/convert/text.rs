//! The one reader of text that comes from outside: files, standard input and arguments.
//!
//! It yields the same lines whichever editor or shell saved them. It reads UTF-8, UTF-16 with or without a byte order mark,
//! and Windows-1252; a line ends with LF, CRLF or CR. Every read has a size limit, which is checked before more is read.
//! Text in any other encoding is an error, not a guess.

mod encoding;

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use crate::limits::CONFIGURATION_BYTES_MAX;
use encoding::Encoding;

/// The bytes that one read asks for.
const CHUNK_BYTES: usize = 8 << 10;
const LF: u16 = 0x0a;
const CR: u16 = 0x0d;
/// U+FEFF, which Windows programs put at the start of a file.
pub const BYTE_ORDER_MARK: char = '\u{feff}';

/// Why a line cannot be read. The lines after it still can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidLine {
    #[error("the line is longer than {0} bytes")]
    TooLong(usize),
    #[error("the line is not valid UTF-8, UTF-16 or Windows-1252")]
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
    buffer: Vec<u8>,
    /// The bytes of `buffer` that were consumed.
    consumed: usize,
    /// `None` before the first read.
    encoding: Option<Encoding>,
    position: Position,
    /// A terminal can be read again after its end of input, so the end is remembered.
    is_ended: bool,
}

impl<R: Read> Lines<R> {
    /// A reader of lines with at most so many bytes. In UTF-16, a code unit counts as one byte.
    pub fn new(input: R, line_bytes_max: usize) -> Self {
        let position = Position::LineStart;
        Self { input, line_bytes_max, buffer: Vec::new(), consumed: 0, encoding: None, position, is_ended: false }
    }

    /// The undecoded first bytes of the input. Call it before [`Self::next_line`].
    pub fn head(&mut self) -> io::Result<&[u8]> {
        self.encoding()?;
        Ok(&self.buffer)
    }

    /// The next line without its end, or `None` at the end of the input.
    pub fn next_line(&mut self) -> io::Result<Option<Result<String, InvalidLine>>> {
        let encoding = self.encoding()?;
        let width = encoding.unit_bytes();
        let mut line = Vec::new();
        loop {
            let rest = &self.buffer[self.consumed..];
            if rest.len() < width {
                if self.fill()? {
                    continue;
                }
                line.append(&mut self.buffer);
                let is_line = !line.is_empty() && self.position != Position::Skipping;
                return Ok(is_line.then(|| decode(self.encoding.insert(encoding), &line)));
            }
            if self.position == Position::AfterCr {
                self.position = Position::LineStart;
                self.consumed += if encoding.unit(rest) == LF { width } else { 0 };
                continue;
            }
            let end = rest.chunks_exact(width).position(|unit| matches!(encoding.unit(unit), LF | CR));
            let length = end.unwrap_or(rest.len() / width) * width;
            let is_skipped = self.position == Position::Skipping;
            line.extend_from_slice(if is_skipped { &[] } else { &rest[..length] });
            self.consumed += length;
            if line.len() > self.line_bytes_max.saturating_mul(width) {
                self.position = Position::Skipping;
                return Ok(Some(Err(InvalidLine::TooLong(self.line_bytes_max))));
            }
            if end.is_some() {
                self.position =
                    if encoding.unit(&rest[length..]) == CR { Position::AfterCr } else { Position::LineStart };
                self.consumed += width;
                if !is_skipped {
                    return Ok(Some(decode(self.encoding.insert(encoding), &line)));
                }
            }
        }
    }

    /// The encoding, which is detected from what the first reads return.
    fn encoding(&mut self) -> io::Result<Encoding> {
        if let Some(encoding) = self.encoding {
            return Ok(encoding);
        }
        while Encoding::needs_more(&self.buffer) && self.fill()? {}
        Ok(*self.encoding.insert(Encoding::detect(&self.buffer)))
    }

    /// Drops the consumed bytes and reads more. Returns `false` at the end of the input.
    fn fill(&mut self) -> io::Result<bool> {
        self.buffer.drain(..std::mem::take(&mut self.consumed));
        let mut chunk = [0; CHUNK_BYTES];
        while !self.is_ended {
            match self.input.read(&mut chunk) {
                Ok(0) => self.is_ended = true,
                Ok(read) => {
                    self.buffer.extend_from_slice(&chunk[..read]);
                    return Ok(true);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }
}

/// Any line may start with a byte order mark, because `cat` joins files.
fn decode(encoding: &mut Encoding, line: &[u8]) -> Result<String, InvalidLine> {
    let mut text = encoding.decode(line).ok_or(InvalidLine::Encoding)?;
    text.drain(..text.len() - text.trim_start_matches(BYTE_ORDER_MARK).len());
    Ok(text)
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

/// Reads a whole input of at most `bytes_max` bytes. Each line of the result ends with LF.
///
/// The error has the kind `FileTooLarge` or `InvalidData` if the content is at fault.
pub fn read(input: impl Read, bytes_max: usize) -> io::Result<String> {
    let bytes = read_bytes(input, bytes_max)?;
    let mut lines = Lines::new(&bytes[..], bytes_max);
    let mut text = String::new();
    let mut number = 0;
    while let Some(line) = lines.next_line()? {
        number += 1;
        let invalid = |_| format!("line {number} is not valid UTF-8, UTF-16 or Windows-1252: save it as UTF-8");
        text += &line.map_err(invalid).map_err(|message| io::Error::new(ErrorKind::InvalidData, message))?;
        text.push('\n');
    }
    Ok(text)
}

/// [`read`] for a file.
pub fn read_file(path: &Path, bytes_max: usize) -> io::Result<String> {
    read(File::open(path)?, bytes_max)
}

/// Reads a PEM file for a PEM parser: without indentation, and without the lines that cannot be decoded, which are comments.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    let bytes = read_bytes(File::open(path)?, CONFIGURATION_BYTES_MAX)?;
    let mut lines = Lines::new(&bytes[..], CONFIGURATION_BYTES_MAX);
    let mut pem = Vec::new();
    while let Some(line) = lines.next_line()? {
        pem.extend(line.unwrap_or_default().trim().bytes().chain([b'\n']));
    }
    Ok(pem)
}

/// Decodes a command-line argument, which may come from `"$(cat FILE)"`.
pub fn read_argument(bytes: &[u8]) -> Result<String, &'static str> {
    if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
        return Err("the shell removes the zero bytes of UTF-16 text; use \"$(iconv -f UTF-16 -t UTF-8 FILE)\"");
    }
    let mut text = read(bytes, bytes.len()).map_err(|_| "it is not valid UTF-8 or Windows-1252")?;
    match bytes.last() {
        Some(b'\n') => {}
        // The shell removes final LFs, but stops at a CR.
        Some(b'\r') => text.truncate(text.trim_end_matches('\n').len()),
        Some(_) | None => drop(text.pop()),
    }
    Ok(text)
}

#[cfg(test)]
mod tests;

//! Reads records from the lines of standard input, byte for byte.
//!
//! A byte-order mark at the start isn't part of the first record, unless the caller keeps it. That of UTF-16 is refused,
//! because splitting the input at the byte 0x0a would corrupt it. UTF-16 isn't converted either, because records may
//! hold any bytes.

use std::io::BufRead;

use anyhow::{Context as _, Result, ensure};
use encoding_rs::{Encoding, UTF_8};

use crate::output::note;

/// Reads the input line by line.
#[derive(Debug)]
pub struct InputLines<R> {
    input: R,
    number: u64,
    keeps_mark: bool,
}

impl<R: BufRead> InputLines<R> {
    /// A reader at the start of the input.
    pub fn new(input: R) -> Self {
        Self {
            input,
            number: 0,
            keeps_mark: false,
        }
    }

    /// Leaves the byte-order mark of UTF-8 in the first line.
    #[must_use]
    pub fn keeping_mark(self) -> Self {
        Self {
            keeps_mark: true,
            ..self
        }
    }

    /// The next line and its number, counted from 1. The line has no line feed and no carriage return at its end.
    pub fn next_line(&mut self) -> Result<Option<(u64, Vec<u8>)>> {
        let mut line = Vec::new();
        let unreadable = "standard input can't be read";
        if self.input.read_until(b'\n', &mut line).context(unreadable)? == 0 {
            return Ok(None);
        }
        line.pop_if(|last| *last == b'\n');
        if self.number == 0
            && let Some((encoding, mark_length)) = Encoding::for_bom(&line)
        {
            ensure!(
                encoding == UTF_8,
                "standard input begins like UTF-16: convert it, as in `iconv -f UTF-16 -t UTF-8 FILE | ...`"
            );
            if !self.keeps_mark {
                line.drain(..mark_length);
                note("the byte-order mark at the start of standard input is left out of the first record");
            }
        }
        line.pop_if(|last| *last == b'\r');
        self.number += 1;
        Ok(Some((self.number, line)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(input: &[u8]) -> Result<Vec<Vec<u8>>> {
        let mut lines = InputLines::new(input);
        let mut found = Vec::new();
        while let Some((number, line)) = lines.next_line()? {
            found.push(line);
            assert_eq!(number, found.len() as u64);
        }
        Ok(found)
    }

    #[test]
    fn records_keep_their_bytes_but_for_the_mark_of_the_whole_text() {
        for input in [&b"\xef\xbb\xbfa\r\n\r\nb"[..], b"a\n\nb\n"] {
            assert_eq!(lines(input).unwrap(), [&b"a"[..], b"", b"b"]);
        }
        for bytes in [&b"\xff\x00\x01"[..], b"f\xfcr \xef\xbb\xbf", b"\0\xfe"] {
            assert_eq!(lines(&[bytes, b"\nx\n"].concat()).unwrap(), [bytes, b"x"]);
        }
    }

    #[test]
    fn utf16_is_refused_before_a_letter_is_cut() {
        for units in [u16::to_le_bytes as fn(u16) -> [u8; 2], u16::to_be_bytes] {
            let text: Vec<u8> = "\u{feff}a\r\nb\r\n".encode_utf16().flat_map(units).collect();
            assert!(lines(&text).unwrap_err().to_string().contains("iconv"));
        }
    }
}

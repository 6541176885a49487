//! Reads text files in the encodings that editors save: UTF-8, or UTF-16 with a byte-order mark.
//! The files may hold secrets, so every buffer is wiped and no error quotes them.

use std::io::{self, ErrorKind, Read};

use encoding_rs::{DecoderResult, UTF_8};

use crate::Secret;

/// The cause and the remedy of [`NotText`].
pub const NOT_TEXT: &str = "the file is not UTF-8 text; save it as UTF-8";
/// The prefixes and the suffix of PEM boundary lines (RFC 7468 §2).
const MARKERS: [&[u8]; 2] = [b"-----BEGIN ", b"-----END "];
const DASHES: &[u8; 5] = b"-----";
/// The limit on the length of a PEM label.
const LABEL_BYTES_MAX: usize = 64;
/// The size of the read buffer.
const PIECE_BYTES: usize = 8 * 1024;

/// The input is not text in a supported encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotText {
    /// The line of the first invalid character, counted from 1.
    pub line: usize,
}

/// Decodes UTF-8, or the encoding that a byte-order mark names. The mark is not part of the result.
///
/// # Errors
/// [`NotText`] if `bytes` is malformed or contains a NUL character.
pub fn decode(bytes: &[u8]) -> Result<Secret<String>, NotText> {
    // `Encoding::decode` may grow its string for malformed input, which leaves an unwiped copy.
    let mut decoder = UTF_8.new_decoder();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = Secret::new(String::with_capacity(capacity.unwrap_or_default()));
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, text.expose_mut(), true);
    // UTF-16 without a byte-order mark would be valid UTF-8, with a NUL beside each letter.
    let valid = text.expose().split('\0').next().unwrap_or_default();
    if result != DecoderResult::InputEmpty || valid.len() < text.expose().len() {
        let line = valid.split('\n').count();
        return Err(NotText { line });
    }
    Ok(text)
}

/// Reads all of `source`, and [decodes](decode) it.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if it is not text, [`ErrorKind::FileTooLarge`] if the text exceeds
/// `bytes_max` in UTF-8, and any error of `source`.
pub fn read_text(source: impl Read, bytes_max: u64) -> io::Result<Secret<String>> {
    // UTF-16 needs up to twice as many bytes as UTF-8, plus a byte-order mark.
    let bytes = read(source, bytes_max.saturating_mul(2).saturating_add(4))?;
    let text = decode(bytes.expose());
    let text = text.map_err(|_| io::Error::new(ErrorKind::InvalidData, NOT_TEXT))?;
    check_length(text.expose().len(), bytes_max)?;
    Ok(text)
}

/// Reads all of `source` without decoding it.
///
/// # Errors
/// [`ErrorKind::FileTooLarge`] if it exceeds `bytes_max`, and any error of `source`.
pub fn read(source: impl Read, bytes_max: u64) -> io::Result<Secret<Vec<u8>>> {
    let mut source = source.take(bytes_max.saturating_add(1));
    let mut piece = Secret::new([0; PIECE_BYTES]);
    let mut whole = Secret::new(Vec::with_capacity(PIECE_BYTES));
    loop {
        match source.read(piece.expose_mut()) {
            Ok(0) => break,
            Ok(length) => append(&mut whole, piece.expose().get(..length).unwrap_or_default()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    check_length(whole.expose().len(), bytes_max)?;
    Ok(whole)
}

fn check_length(length: usize, bytes_max: u64) -> io::Result<()> {
    match u64::try_from(length) {
        Ok(length) if length <= bytes_max => Ok(()),
        _ => Err(ErrorKind::FileTooLarge.into()),
    }
}

/// Appends `piece`, and wipes the old allocation if the vector has to grow.
fn append(whole: &mut Secret<Vec<u8>>, piece: &[u8]) {
    let known = whole.expose();
    let length = known.len().saturating_add(piece.len());
    if length > known.capacity() {
        let mut larger = Vec::with_capacity(length.saturating_mul(2));
        larger.extend_from_slice(known);
        *whole = Secret::new(larger);
    }
    whole.expose_mut().extend_from_slice(piece);
}

/// Converts PEM (RFC 7468) as [`decode`] does, and puts its markers on their own lines. Line breaks
/// may have been removed, or replaced by spaces or a literal `\n`.
pub fn pem(saved: Secret<Vec<u8>>) -> Secret<Vec<u8>> {
    let Ok(saved) = decode(saved.expose()) else {
        return saved;
    };
    let mut rest = saved.expose().as_bytes();
    // Preallocated for the worst case: each marker is longer than eight bytes, and gains at most
    // two line breaks.
    let room = rest.len().saturating_add(rest.len() / 4);
    let (mut lines, mut is_inside) = (Secret::new(Vec::with_capacity(room)), false);
    while let Some((first, others)) = rest.split_first() {
        if let Some((marker, after)) = marker(rest) {
            break_line(lines.expose_mut());
            lines.expose_mut().extend_from_slice(marker);
            break_line(lines.expose_mut());
            is_inside = marker.starts_with(MARKERS[0]);
            rest = after;
        } else if let Some(after) = strip_break(rest).filter(|_| is_inside || ends_line(&lines)) {
            break_line(lines.expose_mut());
            rest = after;
        } else if matches!(first, b'\r' | b'\n')
            || (first.is_ascii_whitespace() && (is_inside || ends_line(&lines)))
        {
            break_line(lines.expose_mut());
            rest = others;
        } else {
            lines.expose_mut().push(*first);
            rest = others;
        }
    }
    lines
}

/// Splits a leading BEGIN or END marker from the rest of `text`.
fn marker(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let begins = |start: &&&[u8]| text.starts_with(start);
    let start = MARKERS.iter().find(begins)?.len();
    let label = text.get(start..)?.array_windows::<5>();
    let label = label.take(LABEL_BYTES_MAX).position(|one| one == DASHES)?;
    text.split_at_checked(start.checked_add(label)?.checked_add(DASHES.len())?)
}

/// Strips a leading literal `\n` or `\r` from `text`.
fn strip_break(text: &[u8]) -> Option<&[u8]> {
    text.strip_prefix(br"\n")
        .or_else(|| text.strip_prefix(br"\r"))
}

fn ends_line(lines: &Secret<Vec<u8>>) -> bool {
    lines.expose().last() == Some(&b'\n')
}

fn break_line(lines: &mut Vec<u8>) {
    if lines.last().is_some_and(|last| *last != b'\n') {
        lines.push(b'\n');
    }
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;

    use super::{NotText, PIECE_BYTES, decode, pem, read_text};
    use crate::Secret;

    fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        let marked = format!("\u{feff}{text}");
        marked.encode_utf16().flat_map(unit).collect()
    }

    #[test]
    fn marks_are_heeded_and_left_out() {
        let said = "aß€𝄞\r\n";
        for saved in [
            said.as_bytes().to_vec(),
            format!("\u{feff}{said}").into_bytes(),
            utf16(said, u16::to_le_bytes),
            utf16(said, u16::to_be_bytes),
        ] {
            assert_eq!(decode(&saved).unwrap().expose(), said);
        }
        for empty in [&b""[..], b"\xef\xbb\xbf", b"\xff\xfe"] {
            assert_eq!(decode(empty).unwrap().expose(), "");
        }
    }

    #[test]
    fn an_error_has_the_line_of_the_first_invalid_character() {
        for (bytes, line) in [
            (&b"\xff"[..], 1),
            (b"\xff\xfea", 1),
            (b"\xff\xfe\n\x00\x00\xd8", 2),
            (b"a\ncaf\xe9\n", 2),
            (b"a\n\n\x00\n\xe9", 3),
        ] {
            assert_eq!(decode(bytes).err(), Some(NotText { line }), "{bytes:?}");
        }
    }

    #[test]
    fn only_the_length_of_the_text_counts() {
        let long = "ab".repeat(PIECE_BYTES);
        let most = u64::try_from(long.len()).unwrap();
        for saved in [
            long.clone().into_bytes(),
            format!("\u{feff}{long}").into_bytes(),
            utf16(&long, u16::to_le_bytes),
            utf16(&long, u16::to_be_bytes),
        ] {
            assert_eq!(*read_text(&*saved, most).unwrap().expose(), long);
            let refused = read_text(&*saved, most - 1).err().map(|error| error.kind());
            assert_eq!(refused, Some(ErrorKind::FileTooLarge));
            // So long that what follows is not even read.
            let refused = read_text(&*saved, most / 3).err().map(|error| error.kind());
            assert_eq!(refused, Some(ErrorKind::FileTooLarge));
        }
    }

    #[test]
    fn what_is_no_text_in_utf8_is_refused() {
        let unmarked: Vec<u8> = "data".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [&b"caf\xe9"[..], &unmarked, b"\xff\xfea"] {
            let refused = read_text(saved, 100).err().map(|error| error.kind());
            assert_eq!(refused, Some(ErrorKind::InvalidData), "{saved:?}");
        }
    }

    #[test]
    fn blocks_get_their_lines_back() {
        let clean = "-----BEGIN A KEY-----\nQUJD\nREVG\n-----END A KEY-----\n";
        for saved in [
            clean.to_owned(),
            format!("\u{feff}{clean}"),
            clean.replace('\n', "\r\n"),
            clean.replace('\n', "\r"),
            clean.replace('\n', "\\n"),
            clean.replace('\n', "\\r\\n"),
            clean.replace('\n', " "),
            clean.trim_end().replace('\n', "\n\n"),
        ] {
            let read = pem(Secret::new(saved.clone().into_bytes()));
            assert_eq!(read.expose(), clean.as_bytes(), "{saved:?}");
        }
        let joined = "-----BEGIN A KEY-----QUJDREVG-----END A KEY-----";
        let read = pem(Secret::new(joined.as_bytes().to_vec()));
        let expected = "-----BEGIN A KEY-----\nQUJDREVG\n-----END A KEY-----\n";
        assert_eq!(read.expose(), expected.as_bytes());
        let other = "Bag Attributes: a b\\n\n-----BEGIN unended";
        let read = pem(Secret::new(other.as_bytes().to_vec()));
        assert_eq!(read.expose(), other.as_bytes());
    }
}

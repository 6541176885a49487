//! Reads text files as users save them. Editors add a byte-order mark or write UTF-16, and copying
//! loses the line breaks of PEM. This module repairs such files if the intent is unambiguous.

use std::io::{self, ErrorKind, Read};

use crate::Secret;

const UTF8_MARK: &[u8] = b"\xef\xbb\xbf";
/// Decodes a UTF-16 code unit in one byte order.
type Unit = fn([u8; 2]) -> u16;
const UTF16_MARKS: [(&[u8], Unit); 2] = [
    (b"\xff\xfe", u16::from_le_bytes),
    (b"\xfe\xff", u16::from_be_bytes),
];
/// The prefixes and the suffix of PEM boundary lines (RFC 7468 §2).
const MARKERS: [&[u8]; 2] = [b"-----BEGIN ", b"-----END "];
const DASHES: &[u8; 5] = b"-----";
/// The limit on the length of a PEM label.
const LABEL_BYTES_MAX: usize = 64;
/// The size of the read buffer.
const PIECE_BYTES: usize = 8 * 1024;

/// Reads all of `source`, and converts it as [`text`] does.
///
/// # Errors
/// [`ErrorKind::FileTooLarge`] if the result exceeds `bytes_max`, and any error of `source`.
pub fn read(source: impl Read, bytes_max: u64) -> io::Result<Secret<Vec<u8>>> {
    // UTF-16 needs up to twice as many bytes as UTF-8, plus a byte-order mark.
    let longest = bytes_max.saturating_mul(2).saturating_add(4);
    let mut source = source.take(longest);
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
    let whole = text(whole);
    match u64::try_from(whole.expose().len()) {
        Ok(length) if length <= bytes_max => Ok(whole),
        _ => Err(ErrorKind::FileTooLarge.into()),
    }
}

/// Like [`read`], but returns a string.
///
/// # Errors
/// [`ErrorKind::InvalidData`] if the result is not UTF-8 text, and the errors of [`read`].
pub fn read_text(source: impl Read, bytes_max: u64) -> io::Result<Secret<String>> {
    let read = read(source, bytes_max)?;
    let text = std::str::from_utf8(read.expose()).ok();
    // UTF-16 without a byte-order mark would be valid UTF-8, with a NUL beside each letter.
    let text = text.filter(|text| !text.contains('\0'));
    let text = text.ok_or(ErrorKind::InvalidData)?;
    Ok(Secret::new(text.to_owned()))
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

/// Removes a byte-order mark, and converts to UTF-8 if the mark indicates UTF-16. Other input is
/// returned unchanged.
pub fn text(saved: Secret<Vec<u8>>) -> Secret<Vec<u8>> {
    let bytes = saved.expose().as_slice();
    if let Some(text) = bytes.strip_prefix(UTF8_MARK) {
        return Secret::new(text.to_vec());
    }
    let utf16 = UTF16_MARKS
        .iter()
        .find_map(|(mark, unit)| from_utf16(bytes.strip_prefix(*mark)?, *unit));
    utf16.unwrap_or(saved)
}

fn from_utf16(bytes: &[u8], unit: Unit) -> Option<Secret<Vec<u8>>> {
    let (units, []) = bytes.as_chunks::<2>() else {
        return None;
    };
    // Preallocated, because growing would leave unwiped copies. A code unit needs at most three
    // bytes in UTF-8.
    let mut text = Secret::new(Vec::with_capacity(units.len().saturating_mul(3)));
    for character in char::decode_utf16(units.iter().map(|pair| unit(*pair))) {
        let mut encoded = Secret::new([0; 4]);
        let encoded = character.ok()?.encode_utf8(encoded.expose_mut());
        text.expose_mut().extend_from_slice(encoded.as_bytes());
    }
    Some(text)
}

/// Converts PEM (RFC 7468) as [`text`] does, and puts its markers on their own lines. Line breaks
/// may have been removed, or replaced by spaces or a literal `\n`.
pub fn pem(saved: Secret<Vec<u8>>) -> Secret<Vec<u8>> {
    let saved = text(saved);
    let mut rest = saved.expose().as_slice();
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

    use super::{PIECE_BYTES, pem, read, read_text, text};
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
            assert_eq!(text(Secret::new(saved)).expose(), said.as_bytes());
        }
        for odd in [&b"\xff\xfea"[..], b"\xff\xfe\x00\xd8", b"\xff", b""] {
            assert_eq!(text(Secret::new(odd.to_vec())).expose(), odd);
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
            let refused = read(&*saved, most - 1).err().map(|error| error.kind());
            assert_eq!(refused, Some(ErrorKind::FileTooLarge));
            // So long that what follows is not even read.
            let refused = read(&*saved, most / 3).err().map(|error| error.kind());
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

//! A sans-I/O decoder for `aws-chunked` bodies: chunk sizes, optional signatures and trailers (S3
//! User Guide, "Signature calculations: transferring payload in multiple chunks").

use bytes::Bytes;

/// Maximum length of a chunk header or trailer line. A signature takes 85 characters, and the
/// longest checksum about as many.
const LINE_BYTES_MAX: usize = 1024;
/// Maximum number of lines after the last chunk.
const TRAILERS_MAX: usize = 16;

/// An item decoded from the body.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The start of a chunk, with its signature if it has one. The last chunk is empty.
    Chunk(Option<String>),
    /// Data of the current chunk.
    Data(Bytes),
    /// A trailer's name and value.
    Trailer(String, String),
    /// The decoder needs more input.
    NeedMore,
}

/// The input is not valid `aws-chunked` framing.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Malformed;

#[derive(Default)]
pub(crate) struct ChunkDecoder {
    state: State,
    line: Vec<u8>,
    trailers: usize,
}

#[derive(Default)]
enum State {
    /// Expecting a chunk header.
    #[default]
    Size,
    /// Expecting this many bytes of data.
    Data(u64),
    /// Expecting the line break after the data.
    Break,
    /// Expecting trailers, after the last chunk.
    Trailers,
    /// Only empty lines and the trailer signature may still follow.
    Ended,
}

impl ChunkDecoder {
    /// Returns whether the last chunk and its trailers are complete.
    pub(crate) fn has_ended(&self) -> bool {
        matches!(self.state, State::Ended) && self.line.is_empty()
    }

    /// Consumes `input` up to the next event.
    pub(crate) fn next(&mut self, input: &mut Bytes) -> Result<Event, Malformed> {
        loop {
            if let State::Data(remaining) = &mut self.state {
                if *remaining == 0 {
                    self.state = State::Break;
                    continue;
                }
                if input.is_empty() {
                    return Ok(Event::NeedMore);
                }
                let taken = usize::try_from(*remaining).unwrap_or(usize::MAX);
                let data = input.split_to(taken.min(input.len()));
                *remaining = remaining.saturating_sub(data.len() as u64);
                return Ok(Event::Data(data));
            }
            let Some(line) = self.take_line(input)? else {
                return Ok(Event::NeedMore);
            };
            match self.state {
                State::Size => {
                    let (size, signature) = size(&line).ok_or(Malformed)?;
                    self.state = match size {
                        0 => State::Trailers,
                        size => State::Data(size),
                    };
                    return Ok(Event::Chunk(signature));
                }
                State::Break if line.is_empty() => self.state = State::Size,
                State::Trailers | State::Ended => {
                    self.trailers = self.trailers.saturating_add(1);
                    if self.trailers > TRAILERS_MAX {
                        return Err(Malformed);
                    }
                    if line.is_empty() {
                        self.state = State::Ended;
                        continue;
                    }
                    let (name, value) = line.split_once(':').ok_or(Malformed)?;
                    let name = name.trim().to_ascii_lowercase();
                    return Ok(Event::Trailer(name, value.trim().to_owned()));
                }
                State::Break | State::Data(_) => return Err(Malformed),
            }
        }
    }

    /// Returns the next complete line without its line break.
    fn take_line(&mut self, input: &mut Bytes) -> Result<Option<String>, Malformed> {
        let end = input.iter().position(|byte| *byte == b'\n');
        let part = input.split_to(end.map_or(input.len(), |end| end.saturating_add(1)));
        if self.line.len().saturating_add(part.len()) > LINE_BYTES_MAX {
            return Err(Malformed);
        }
        self.line.extend_from_slice(&part);
        if end.is_none() {
            return Ok(None);
        }
        let line = String::from_utf8(std::mem::take(&mut self.line)).map_err(|_| Malformed)?;
        Ok(Some(line.trim_end_matches(['\r', '\n']).to_owned()))
    }
}

/// Parses a chunk header such as `400;chunk-signature=…` into size and signature.
fn size(line: &str) -> Option<(u64, Option<String>)> {
    let mut parts = line.split(';');
    let digits = parts.next()?.trim();
    // `from_str_radix` alone would accept a sign.
    let is_number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let size = u64::from_str_radix(digits, 16).ok().filter(|_| is_number)?;
    let signature = parts.find_map(|part| part.trim().strip_prefix("chunk-signature="));
    Some((size, signature.map(str::to_owned)))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use proptest::prelude::any;
    use proptest::{prop_assert_eq, proptest};

    use super::{ChunkDecoder, Event, Malformed};

    /// Decodes `body` in slices of `piece` bytes, and merges adjacent data events.
    fn events(body: &[u8], piece: usize) -> Result<(Vec<Event>, bool), Malformed> {
        let (mut chunks, mut events) = (ChunkDecoder::default(), Vec::new());
        for part in body.chunks(piece) {
            let mut input = Bytes::copy_from_slice(part);
            loop {
                match chunks.next(&mut input)? {
                    Event::NeedMore => break,
                    Event::Data(data) => match events.last_mut() {
                        Some(Event::Data(before)) => {
                            *before = [before.clone(), data].concat().into()
                        }
                        _ => events.push(Event::Data(data)),
                    },
                    event => events.push(event),
                }
            }
        }
        Ok((events, chunks.has_ended()))
    }

    #[test]
    fn chunks_signatures_and_trailers_are_decoded() {
        let body = b"5;chunk-signature=ab\r\nhello\r\n3\r\n\r\nx\r\n0;chunk-signature=cd\r\n\
            X-Amz-Checksum-Crc32: AAAA\n\r\nx-amz-trailer-signature:ef\r\n\r\n";
        let trailer = |name: &str, value: &str| Event::Trailer(name.to_owned(), value.to_owned());
        for piece in [1, 7, 1000] {
            let expected = vec![
                Event::Chunk(Some("ab".to_owned())),
                Event::Data("hello".into()),
                Event::Chunk(None),
                Event::Data("\r\nx".into()),
                Event::Chunk(Some("cd".to_owned())),
                trailer("x-amz-checksum-crc32", "AAAA"),
                trailer("x-amz-trailer-signature", "ef"),
            ];
            assert_eq!(events(body, piece), Ok((expected, true)), "{piece}");
        }
        assert_eq!(
            events(b"0\r\n\r\n", 1),
            Ok((vec![Event::Chunk(None)], true))
        );
    }

    #[test]
    fn truncated_and_malformed_bodies_are_detected() {
        for truncated in [
            &b"5\r\nhel"[..],
            b"5\r\nhello\r\n",
            b"0\r\n",
            b"0\r\na:b\r\n",
        ] {
            assert!(!events(truncated, 2).unwrap().1, "{truncated:?}");
        }
        let long = [&b"0\r\n"[..], &[b'a'; 2000], b":b\r\n\r\n"].concat();
        let many = [&b"0\r\n"[..], &b"a:b\r\n".repeat(17), b"\r\n"].concat();
        for malformed in [
            &b"\r\n"[..],
            b"+5\r\nhello",
            b"5\r\nhelloo\r\n",
            b"0\r\nab\r\n",
            &long,
            &many,
            &[&b"0\r\n"[..], &b"\r\n".repeat(17)].concat(),
        ] {
            assert_eq!(events(malformed, 64), Err(Malformed), "{malformed:?}");
        }
    }

    proptest! {
        #[test]
        fn decoding_never_panics(body in any::<Vec<u8>>(), piece in 1..20_usize) {
            let _ = events(&body, piece);
        }

        #[test]
        fn data_round_trips(data in any::<Vec<u8>>(), size in 1..50_usize, piece in 1..50_usize) {
            let mut body = Vec::new();
            for part in data.chunks(size) {
                body.extend_from_slice(format!("{:x}\r\n", part.len()).as_bytes());
                body.extend_from_slice(part);
                body.extend_from_slice(b"\r\n");
            }
            body.extend_from_slice(b"0\r\n\r\n");
            let (events, has_ended) = events(&body, piece).unwrap();
            let out: Vec<u8> = events.into_iter().filter_map(|event| match event {
                Event::Data(data) => Some(data.to_vec()),
                _ => None,
            }).flatten().collect();
            prop_assert_eq!((out, has_ended), (data, true));
        }
    }
}

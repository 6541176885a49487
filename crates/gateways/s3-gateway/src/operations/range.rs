//! Byte ranges (RFC 9110 §14, as S3 implements it).

use std::ops::Range;

use strongroom_aws::s3::{Code, Error};

/// Resolves a `Range` header. Returns `None`, meaning the whole object, for multiple ranges, other
/// units and invalid syntax.
pub(crate) fn parse(header: &str, length: u64) -> Result<Option<Range<u64>>, Error> {
    let Some((start, end)) = parse_bounds(header) else {
        return Ok(None);
    };
    let range = match (start, end) {
        (Some(start), end) => {
            let end = end.map_or(length, |end| end.saturating_add(1).min(length));
            start..end
        }
        (None, Some(last)) => length.saturating_sub(last)..length,
        (None, None) => return Ok(None),
    };
    match range.is_empty() {
        false => Ok(Some(range)),
        true => Err(Error::from(Code::InvalidRange)
            .with("RangeRequested", header)
            .with("ActualObjectSize", length.to_string())),
    }
}

/// Returns the first and last byte. Without a first byte, the second value is a suffix length.
fn parse_bounds(header: &str) -> Option<(Option<u64>, Option<u64>)> {
    let (start, end) = header.trim().strip_prefix("bytes=")?.split_once('-')?;
    let number = |text: &str| match text.trim() {
        "" => Some(None),
        // `parse` alone would accept a sign.
        digits if digits.bytes().all(|digit| digit.is_ascii_digit()) => {
            digits.parse().ok().map(Some)
        }
        _ => None,
    };
    let (start, end) = (number(start)?, number(end)?);
    let is_backwards = start.zip(end).is_some_and(|(start, end)| start > end);
    (!is_backwards).then_some((start, end))
}

/// Resolves `x-amz-copy-source-range`, which must lie entirely within the source.
pub(crate) fn parse_copy_range(header: &str, length: u64) -> Result<Range<u64>, Error> {
    let invalid = |message: &str| {
        Error::new(Code::InvalidArgument, message)
            .with("ArgumentName", "x-amz-copy-source-range")
            .with("ArgumentValue", header)
    };
    let Some((Some(start), Some(end))) = parse_bounds(header) else {
        return Err(invalid(
            "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy",
        ));
    };
    match end < length {
        true => Ok(start..end.saturating_add(1)),
        false => Err(invalid(&format!(
            "Range specified is not valid for source object of size: {length}"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use strongroom_aws::s3::Code;

    use super::{parse, parse_copy_range};

    #[test]
    fn ranges_are_resolved() {
        for (header, length, expected) in [
            ("bytes=0-0", 10, Ok(Some(0..1))),
            ("bytes=2-", 10, Ok(Some(2..10))),
            ("bytes=2-99", 10, Ok(Some(2..10))),
            ("bytes=-3", 10, Ok(Some(7..10))),
            ("bytes=-30", 10, Ok(Some(0..10))),
            ("bytes=10-", 10, Err(Code::InvalidRange)),
            ("bytes=-0", 10, Err(Code::InvalidRange)),
            ("bytes=0-", 0, Err(Code::InvalidRange)),
            ("bytes=3-2", 10, Ok(None)),
            ("bytes=0-1,4-5", 10, Ok(None)),
            ("bytes=-", 10, Ok(None)),
            ("bytes=+1-2", 10, Ok(None)),
            ("lines=1-2", 10, Ok(None)),
        ] {
            let found = parse(header, length).map_err(|error| error.code);
            assert_eq!(found, expected, "{header}");
        }
    }

    #[test]
    fn copy_ranges_must_lie_within_the_source() {
        for (header, expected) in [
            ("bytes=0-9", Some(0..10)),
            ("bytes=3-3", Some(3..4)),
            ("bytes=0-10", None),
            ("bytes=3-", None),
            ("bytes=-3", None),
            ("3-4", None),
        ] {
            assert_eq!(parse_copy_range(header, 10).ok(), expected, "{header}");
        }
    }
}

//! Where a reply of HTTP/1.1 ends and what it says. Reads what servers under measurement send, which has no trailers.

#[cfg(test)]
mod tests;

/// Longer heads are no reply of a KMS.
const HEAD_BYTES_MAX: usize = 32 << 10;
/// Longer bodies are no reply of a KMS.
const BODY_BYTES_MAX: usize = 16 << 20;

/// A reply at the start of a buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply<'b> {
    /// The HTTP status.
    pub status: u16,
    /// The body. A chunked one keeps its framing.
    pub body: &'b [u8],
    /// The length of head and body.
    pub length: usize,
    /// Whether the server takes another request on the connection.
    pub stays_open: bool,
}

/// Bytes that are no reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unreadable(pub &'static str);

/// Reads the reply that `buffer` begins with; `None` while some of it is missing.
pub fn read(buffer: &[u8]) -> Result<Option<Reply<'_>>, Unreadable> {
    let Some(end) = find(buffer, b"\r\n\r\n") else {
        if buffer.len() > HEAD_BYTES_MAX {
            return Err(Unreadable("a head without end"));
        }
        return Ok(None);
    };
    let head = buffer.get(..end).unwrap_or_default();
    let head = read_head(head)?;
    let start = end + 4;
    let body_length = match head.body_length {
        Some(length) => Some(length),
        None => chunked_length(buffer.get(start..).unwrap_or_default())?,
    };
    let Some(length) = body_length.map(|length| start + length) else {
        return Ok(None);
    };
    Ok(buffer.get(start..length).map(|body| Reply {
        status: head.status,
        body,
        length,
        stays_open: head.stays_open,
    }))
}

struct Head {
    status: u16,
    /// `None` if the body is chunked.
    body_length: Option<usize>,
    stays_open: bool,
}

fn read_head(head: &[u8]) -> Result<Head, Unreadable> {
    let mut lines = head.split(|byte| *byte == b'\n');
    let first = lines.next().unwrap_or_default();
    let status = first.get(9..12).and_then(number);
    let status = status.and_then(|status| u16::try_from(status).ok());
    let mut read = Head {
        status: status.ok_or(Unreadable("no status line"))?,
        body_length: Some(0),
        stays_open: first.starts_with(b"HTTP/1.1"),
    };
    for line in lines {
        if let Some(value) = value(line, b"content-length:") {
            let length = number(value).filter(|length| *length <= BODY_BYTES_MAX);
            read.body_length = Some(length.ok_or(Unreadable("a Content-Length that is none"))?);
        } else if let Some(value) = value(line, b"connection:") {
            read.stays_open = !value.eq_ignore_ascii_case(b"close");
        } else if let Some(value) = value(line, b"transfer-encoding:") {
            if !value.eq_ignore_ascii_case(b"chunked") {
                return Err(Unreadable("an unknown Transfer-Encoding"));
            }
            read.body_length = None;
        }
    }
    Ok(read)
}

/// Returns the length of the chunked body that `bytes` begins with, once its last size line is there.
fn chunked_length(bytes: &[u8]) -> Result<Option<usize>, Unreadable> {
    let mut length = 0;
    loop {
        let rest = bytes.get(length..).unwrap_or_default();
        let Some(line) = find(rest, b"\r\n").and_then(|end| rest.get(..end)) else {
            return Ok(None);
        };
        let size = std::str::from_utf8(line).ok();
        let size = size.and_then(|digits| usize::from_str_radix(digits, 16).ok());
        let size = size.filter(|size| length.saturating_add(*size) <= BODY_BYTES_MAX);
        let size = size.ok_or(Unreadable("an invalid chunk size"))?;
        // The size line and the data each end with CRLF.
        length += line.len() + size + 4;
        if size == 0 {
            return Ok(Some(length));
        }
    }
}

fn value<'l>(line: &'l [u8], name: &[u8]) -> Option<&'l [u8]> {
    let (start, value) = line.split_at_checked(name.len())?;
    start.eq_ignore_ascii_case(name).then(|| value.trim_ascii())
}

fn number(digits: &[u8]) -> Option<usize> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// Where `wanted` begins in `bytes`; nothing begins everywhere.
pub fn find(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    if wanted.is_empty() {
        return Some(0);
    }
    bytes
        .windows(wanted.len())
        .position(|window| window == wanted)
}

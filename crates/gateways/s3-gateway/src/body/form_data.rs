//! Reads `multipart/form-data` (RFC 7578) in bounded memory: the fields, then the file as a stream.

use bytes::{Bytes, BytesMut};
use memchr::memmem;
use strongroom_aws::s3::{Code, Error};

use super::stream::BodyStream;

/// Maximum number of bytes before the file, and again after it. S3 allows 20 KB.
const FIELDS_BYTES_MAX: usize = 32 << 10;
const PART_HEADERS_MAX: usize = 8;
/// RFC 2046 §5.1.1 allows 70.
const BOUNDARY_BYTES_MAX: usize = 256;
const FILENAME_BYTES_MAX: usize = 1024;

/// The body of PostObject.
pub(crate) struct FormData {
    stream: BodyStream,
    /// CRLF, two hyphens and the boundary.
    delimiter: Vec<u8>,
    buffer: BytesMut,
    /// How many more bytes outside the file are accepted.
    budget: usize,
}

impl FormData {
    /// Fails with RequestIsNotMultiPartContent if the body is not a form, and with
    /// MalformedPOSTRequest if the boundary is invalid.
    pub(crate) fn new(content_type: &str, stream: BodyStream) -> Result<Self, Error> {
        let media_type = content_type.split(';').next().unwrap_or_default();
        if !media_type
            .trim()
            .eq_ignore_ascii_case("multipart/form-data")
        {
            return Err(Code::RequestIsNotMultiPartContent.into());
        }
        let boundary = parameter(content_type, "boundary");
        let boundary = boundary.filter(|it| (1..=BOUNDARY_BYTES_MAX).contains(&it.len()));
        let boundary = boundary.ok_or(Code::MalformedPostRequest)?;
        Ok(Self {
            stream,
            delimiter: format!("\r\n--{boundary}").into_bytes(),
            // The first delimiter need not follow a line break.
            buffer: BytesMut::from("\r\n"),
            budget: FIELDS_BYTES_MAX,
        })
    }

    /// Returns the fields that precede the file, with `${filename}` expanded.
    pub(crate) async fn fields(&mut self) -> Result<Vec<(String, String)>, Error> {
        let delimiter = self.delimiter.clone();
        self.read_until(&delimiter).await?;
        let mut fields = Vec::new();
        while let Some((name, filename)) = self.next_part().await? {
            if name.eq_ignore_ascii_case("file") {
                return expand(fields, &filename);
            }
            let value = String::from_utf8(self.read_until(&delimiter).await?.into());
            fields.push((name, value.map_err(|_| Code::MalformedPostRequest)?));
        }
        Err(not_one_file())
    }

    /// Returns the next data of the file, or `None` at its end.
    pub(crate) async fn next_data(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            // The end of the buffer may be the beginning of a delimiter.
            let certain = self.buffer.len().saturating_sub(self.delimiter.len());
            match memmem::find(&self.buffer, &self.delimiter) {
                Some(0) => return Ok(None),
                None if certain == 0 => self.fill().await?,
                end => return Ok(Some(self.buffer.split_to(end.unwrap_or(certain)).freeze())),
            }
        }
    }

    /// Reads the rest of the form. Like S3, it ignores fields after the file, such as the button.
    pub(crate) async fn finish(mut self) -> Result<(), Error> {
        let delimiter = self.delimiter.clone();
        self.budget = FIELDS_BYTES_MAX;
        loop {
            self.read_until(&delimiter).await?;
            match self.next_part().await? {
                None => return Ok(()),
                Some((name, _)) if name.eq_ignore_ascii_case("file") => return Err(not_one_file()),
                Some(_) => {}
            }
        }
    }

    /// After a delimiter: returns the next part's name and filename, or `None` after the last.
    async fn next_part(&mut self) -> Result<Option<(String, String)>, Error> {
        while self.buffer.len() < 2 {
            self.fill().await?;
        }
        if self.buffer.starts_with(b"--") {
            return Ok(None);
        }
        let padding = self.read_until(b"\r\n").await?;
        let head = self.read_until(b"\r\n\r\n").await?;
        let part = disposition(&head).filter(|_| padding.trim_ascii().is_empty());
        Ok(Some(part.ok_or(Code::MalformedPostRequest)?))
    }

    /// Consumes the input up to and including `end`, and returns the bytes before `end`.
    async fn read_until(&mut self, end: &[u8]) -> Result<Bytes, Error> {
        let mut searched = 0_usize;
        loop {
            let window = self
                .buffer
                .get(searched..self.buffer.len().min(self.budget));
            if let Some(offset) = memmem::find(window.unwrap_or_default(), end) {
                let length = searched.saturating_add(offset);
                let mut read = self.buffer.split_to(length.saturating_add(end.len()));
                self.budget = self.budget.saturating_sub(read.len());
                return Ok(read.split_to(length).freeze());
            }
            if self.buffer.len() >= self.budget {
                return Err(Code::MaxPostPreDataLengthExceededError.into());
            }
            searched = self.buffer.len().saturating_sub(end.len());
            self.fill().await?;
        }
    }

    async fn fill(&mut self) -> Result<(), Error> {
        let data = self.stream.next_data().await?;
        self.buffer
            .extend_from_slice(&data.ok_or(Code::MalformedPostRequest)?);
        Ok(())
    }
}

/// Returns the name and the filename in the headers of a part.
fn disposition(head: &[u8]) -> Option<(String, String)> {
    let head = [head, b"\r\n\r\n"].concat();
    let mut headers = [httparse::EMPTY_HEADER; PART_HEADERS_MAX];
    let httparse::Status::Complete((_, headers)) =
        httparse::parse_headers(&head, &mut headers).ok()?
    else {
        return None;
    };
    let header = headers
        .iter()
        .find(|it| it.name.eq_ignore_ascii_case("content-disposition"))?;
    let value = str::from_utf8(header.value).ok()?;
    let filename = parameter(value, "filename").unwrap_or_default();
    Some((parameter(value, "name")?.to_owned(), filename.to_owned()))
}

/// Returns a header parameter. Browsers escape a quote as `%22` and never use backslashes.
fn parameter<'h>(header: &'h str, expected: &str) -> Option<&'h str> {
    let mut is_quoted = false;
    let parts = header.split(|character| {
        is_quoted ^= character == '"';
        character == ';' && !is_quoted
    });
    let mut pairs = parts.filter_map(|part| part.split_once('='));
    let (_, value) = pairs.find(|(name, _)| name.trim().eq_ignore_ascii_case(expected))?;
    Some(value.trim().trim_matches('"'))
}

/// Replaces `${filename}` with the last component of `path`.
fn expand(mut fields: Vec<(String, String)>, path: &str) -> Result<Vec<(String, String)>, Error> {
    let filename = path.rsplit(['/', '\\']).next().unwrap_or_default();
    if filename.len() > FILENAME_BYTES_MAX {
        return Err(Code::KeyTooLongError.into());
    }
    let mut budget = FIELDS_BYTES_MAX;
    for (_, value) in &mut fields {
        *value = value.replace("${filename}", filename);
        budget = budget
            .checked_sub(value.len())
            .ok_or(Code::MaxPostPreDataLengthExceededError)?;
    }
    Ok(fields)
}

fn not_one_file() -> Error {
    Error::new(
        Code::InvalidArgument,
        "POST requires exactly one file upload per request.",
    )
    .with("ArgumentName", "file")
}

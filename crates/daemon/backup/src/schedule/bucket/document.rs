//! The XML responses of an S3 store: listings and errors.

use std::{fmt, io};

use http::StatusCode;
use strongroom_aws::s3::document::{Event, Malformed, scan};

const DEPTH_MAX: usize = 8;
const CODE_BYTES_MAX: usize = 64;
pub(super) const SKEWED: &str = "RequestTimeTooSkewed";
/// S3 API, "Error responses" and PutObject: the client errors that call for another attempt.
const TRANSIENT_CODES: [&str; 4] = [
    "ConditionalRequestConflict",
    "OperationAborted",
    "RequestTimeout",
    SKEWED,
];

/// An error response.
#[derive(Debug, thiserror::Error)]
pub(super) struct Refused {
    pub(super) status: StatusCode,
    /// S3's error code; empty unless it is a short word, so that a store cannot write to the log.
    pub(super) code: String,
}

/// Returns the texts of the elements called `wanted`, in a document whose root is called `root`.
pub(super) fn texts(document: &[u8], root: &str, wanted: &str) -> io::Result<Vec<String>> {
    let (mut found, mut is_root, mut is_wanted) = (Vec::new(), true, false);
    let scanned = scan(document.trim_ascii_start(), DEPTH_MAX, |event| {
        match event {
            Event::Start(tag) if is_root && tag.name() != root => return Err(Malformed),
            Event::Start(tag) => (is_root, is_wanted) = (false, tag.name() == wanted),
            Event::End(text) => found.extend(std::mem::take(&mut is_wanted).then_some(text)),
        }
        Ok(())
    });
    match scanned {
        Ok(()) => Ok(found),
        Err(Malformed) => Err(io::Error::other(format!("the response is not S3's {root}"))),
    }
}

impl Refused {
    pub(super) fn new(status: StatusCode, document: &[u8]) -> Self {
        let is_word = |code: &String| {
            code.len() <= CODE_BYTES_MAX && code.bytes().all(|byte| byte.is_ascii_alphanumeric())
        };
        let codes = texts(document, "Error", "Code").unwrap_or_default();
        let code = codes.into_iter().find(is_word).unwrap_or_default();
        Self { status, code }
    }

    pub(super) fn is_transient(&self) -> bool {
        strongroom_http_client::is_transient(self.status)
            || TRANSIENT_CODES.contains(&self.code.as_str())
    }

    /// Returns S3's error code if `error` is an error response.
    pub(super) fn code_of(error: &io::Error) -> Option<&str> {
        Some(error.get_ref()?.downcast_ref::<Self>()?.code.as_str())
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            out,
            "the store answered with status {}",
            self.status.as_u16()
        )?;
        if !self.code.is_empty() {
            write!(out, " and {}", self.code)?;
        }
        Ok(())
    }
}

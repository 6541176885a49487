//! Collects the headers and tags that are stored with a new object.

use strongroom_aws::s3::{Code, Error};

use crate::request::Request;
use crate::store::Attributes;

/// S3 User Guide, "User-defined object metadata".
const METADATA_BYTES_MAX: usize = 2048;

const METADATA_PREFIX: &str = "x-amz-meta-";

const STORED_HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
    "x-amz-website-redirect-location",
];

/// Returns the headers and tags to store with a new object.
pub(super) fn for_write(request: &Request) -> Result<Attributes, Error> {
    Ok(Attributes {
        headers: headers(request)?,
        tags: request.input().tagging.resolve(&[]).to_vec(),
        ..Attributes::default()
    })
}

pub(super) fn headers(request: &Request) -> Result<Vec<(String, String)>, Error> {
    let mut headers: Vec<(String, String)> = Vec::new();
    let is_stored =
        |name: &str| STORED_HEADERS.contains(&name) || name.starts_with(METADATA_PREFIX);
    let all = request.headers_matching(is_stored);
    for (name, value) in all {
        let value = match name.as_str() {
            "content-encoding" => without_framing(&value),
            _ => value,
        };
        if value.is_empty() && !name.starts_with(METADATA_PREFIX) {
            continue;
        }
        headers.push((name, value));
    }
    let metadata = headers.iter().filter_map(|(name, value)| {
        let name = name.strip_prefix(METADATA_PREFIX)?;
        // Each character stands for one byte.
        Some(name.len().saturating_add(value.chars().count()))
    });
    let bytes: usize = metadata.sum();
    if bytes > METADATA_BYTES_MAX {
        return Err(Error::from(Code::MetadataTooLarge)
            .with("Size", bytes.to_string())
            .with("MaxSizeAllowed", METADATA_BYTES_MAX.to_string()));
    }
    Ok(headers)
}

/// `aws-chunked` describes the transfer, not the object (S3 User Guide, "Signature calculations").
fn without_framing(encodings: &str) -> String {
    let remaining = encodings
        .split(',')
        .filter(|one| !matches!(one.trim(), "" | "aws-chunked"));
    remaining.collect::<Vec<_>>().join(",").trim().to_owned()
}

//! S3 Control, of which only the tags of buckets are supported. Its requests are signed like those
//! of S3 and reach the same endpoint, under the host name `ACCOUNT.ENDPOINT`.

use std::borrow::Cow;

use super::address::{Address, percent_decode};
use super::{Code, Error};
use crate::patterns;

/// The header that every S3 Control request has, and no S3 request.
pub const ACCOUNT_HEADER: &str = "x-amz-account-id";
/// The XML namespace of results.
pub(super) const NAMESPACE: &str = "http://awss3control.amazonaws.com/doc/2018-08-20/";
/// The beginning of every path.
pub const PATH_PREFIX: &str = "/v20180820/";

const TAGS_PREFIX: &str = "/v20180820/tags/";

/// Returns whether a request with these header names is for S3 Control. The path alone does not
/// decide, because `v20180820` is a valid bucket name.
pub fn is_request<'n>(path: &str, mut header_names: impl Iterator<Item = &'n str>) -> bool {
    path.starts_with(PATH_PREFIX)
        && header_names.any(|name| name.eq_ignore_ascii_case(ACCOUNT_HEADER))
}

/// Returns the name of the bucket whose ARN is `arn`, or `None` for any other text.
pub fn bucket_of(arn: &str) -> Option<&str> {
    let (_partition, resource) = arn.strip_prefix("arn:")?.split_once(':')?;
    let bucket = resource.strip_prefix("s3:::")?;
    (!bucket.is_empty() && !bucket.contains('/')).then_some(bucket)
}

/// Returns whether `text` matches the model's pattern for tag keys and values.
pub fn is_tag_text(text: &str) -> bool {
    patterns::is_tag_value(text)
}

/// Returns the ARN in the path of a tag operation.
pub(super) fn resource_arn(path: &str) -> Option<Cow<'_, str>> {
    percent_decode(path.strip_prefix(TAGS_PREFIX)?).ok()
}

/// Returns the bucket of a tag operation. Fails with MethodNotAllowed for any other operation, and
/// with InvalidRequest for any other resource.
pub(super) fn address(path: &str) -> Result<Address, Error> {
    if !path.starts_with(TAGS_PREFIX) {
        return Err(Code::MethodNotAllowed.into());
    }
    let arn = resource_arn(path).ok_or(Code::InvalidUri)?;
    let bucket = bucket_of(&arn).ok_or_else(|| {
        let message = "Only buckets have tags here. Use an ARN of the form arn:aws:s3:::BUCKET.";
        Error::new(Code::InvalidRequest, message)
    })?;
    Ok(Address {
        bucket: Some(bucket.to_owned()),
        key: None,
    })
}

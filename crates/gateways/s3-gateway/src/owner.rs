//! The owners among whom the gateway shares its requests and its memory.
//!
//! INVARIANT: everything in use has an owner from the start, so no phase of a request can crowd out
//! other owners.

use http::header::{AUTHORIZATION, HOST};
use strongroom_aws::s3::{Code, Error};
use strongroom_workers::budget::{self, Exhausted};

/// The prefixes of the access key ID in a signature of version 4 or 2, in a header or a query.
const ACCESS_KEY_MARKERS: [&str; 3] = ["Credential=", "AWSAccessKeyId=", "AWS "];
/// IAM API, AccessKey.
const ACCESS_KEY_CHARS_MAX: usize = 128;

pub(crate) type Budget = budget::Budget<Owner>;
pub(crate) type Reservation = budget::Reservation<Owner>;

/// Whom a reservation is counted for.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Owner {
    /// The access key that a request names. It is not verified.
    AccessKey(String),
    /// The account of an authorized request.
    Account(String),
    /// The host and first path segment of a request that names no key, such as a form.
    Bucket(String),
    /// All requests that were authorized without an account.
    Anonymous,
}

impl Owner {
    /// Returns the owner of a request that is not yet authorized.
    pub(crate) fn claimed_by<B>(request: &http::Request<B>) -> Self {
        let header = request.headers().get(AUTHORIZATION);
        let signature = header.map_or(request.uri().query(), |value| value.to_str().ok());
        let mut markers = ACCESS_KEY_MARKERS.into_iter();
        match markers.find_map(|marker| signature?.split_once(marker)) {
            Some((_, rest)) => {
                let id = rest.chars().take_while(|char| !"/%&:".contains(*char));
                Self::AccessKey(id.take(ACCESS_KEY_CHARS_MAX).collect())
            }
            None => {
                let host = request.headers().get(HOST);
                let host = host.and_then(|value| value.to_str().ok());
                let segment = request.uri().path().split('/').nth(1);
                Self::Bucket([host, segment].map(Option::unwrap_or_default).join("/"))
            }
        }
    }
}

/// Returns the error for an owner that has used up its share.
pub(crate) fn slow_down(_: Exhausted) -> Error {
    Code::SlowDown.into()
}

#[cfg(test)]
mod tests;

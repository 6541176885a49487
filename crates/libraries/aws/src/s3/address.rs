//! Extracts the bucket and key from path-style and virtual-hosted-style requests.

use std::borrow::Cow;

use strongroom_base::percent;

/// The target of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Address {
    /// The bucket, or `None` for ListBuckets.
    pub bucket: Option<String>,
    /// The key, or `None` for a bucket operation.
    pub key: Option<String>,
}

/// A path or query is malformed, for example because of an invalid percent escape or invalid UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidUri;

impl Address {
    /// Parses a raw request path. `host_bucket` is the bucket of a virtual-hosted-style request.
    /// The key is everything after the bucket's slash; slashes and dots are not normalized.
    pub fn parse(path: &str, host_bucket: Option<&str>) -> Result<Self, InvalidUri> {
        let path = path.strip_prefix('/').unwrap_or(path);
        let (bucket, key) = match (host_bucket, path.split_once('/')) {
            (Some(bucket), _) => (Some(Cow::Borrowed(bucket)), path),
            (None, Some((bucket, key))) => (Some(percent_decode(bucket)?), key),
            (None, None) => (Some(percent_decode(path)?), ""),
        };
        let non_empty =
            |text: Cow<'_, str>| Some(text.into_owned()).filter(|text| !text.is_empty());
        Ok(Self {
            bucket: bucket.and_then(non_empty),
            key: non_empty(percent_decode(key)?),
        })
    }

    /// Returns the ARN of the object or bucket, or `*` if there is no bucket.
    pub fn arn(&self, partition: &str) -> String {
        match (&self.bucket, &self.key) {
            (None, _) => "*".to_owned(),
            (Some(bucket), None) => format!("arn:{partition}:s3:::{bucket}"),
            (Some(bucket), Some(key)) => format!("arn:{partition}:s3:::{bucket}/{key}"),
        }
    }
}

/// Decodes percent escapes. A plus sign is left unchanged, as paths require.
pub fn percent_decode(text: &str) -> Result<Cow<'_, str>, InvalidUri> {
    if !text.contains('%') {
        return Ok(Cow::Borrowed(text));
    }
    let bytes = percent::decode(text.as_bytes()).ok_or(InvalidUri)?;
    String::from_utf8(bytes)
        .map(Cow::Owned)
        .map_err(|_| InvalidUri)
}

#[cfg(test)]
mod tests {
    use super::{Address, InvalidUri};

    #[test]
    fn paths_and_hosts_are_parsed() {
        for (path, host, bucket, key) in [
            ("/", None, None, None),
            ("/orders", None, Some("orders"), None),
            ("/orders/", None, Some("orders"), None),
            (
                "/orders/a/../b%20c%2Bd",
                None,
                Some("orders"),
                Some("a/../b c+d"),
            ),
            ("/orders//a+b", None, Some("orders"), Some("/a+b")),
            ("/a/b", Some("orders"), Some("orders"), Some("a/b")),
            ("/", Some("orders"), Some("orders"), None),
            ("/orders/%C3%A4", None, Some("orders"), Some("ä")),
        ] {
            let expected = Address {
                bucket: bucket.map(str::to_owned),
                key: key.map(str::to_owned),
            };
            assert_eq!(Address::parse(path, host), Ok(expected), "{path}");
        }
        for path in ["/orders/%", "/orders/%4", "/orders/%zz", "/orders/%ff"] {
            assert_eq!(Address::parse(path, None), Err(InvalidUri), "{path}");
        }
    }
}

//! Parses `x-amz-copy-source`.

use super::address::percent_decode;
use super::{Code, Error};

/// Separates the key from the version ID.
const VERSION: &str = "?versionId=";

/// The source object of a copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The bucket.
    pub bucket: String,
    /// The key.
    pub key: String,
    /// The version ID, if one is named.
    pub version: Option<String>,
}

impl Source {
    /// Parses a URL-encoded `bucket/key`, with an optional leading slash and `?versionId=…` suffix.
    /// Fails with InvalidArgument.
    pub fn parse(header: &str) -> Result<Self, Error> {
        let invalid = || {
            let text = "Copy Source must mention the source bucket and key: sourcebucket/sourcekey";
            Error::new(Code::InvalidArgument, text)
                .with("ArgumentName", "x-amz-copy-source")
                .with("ArgumentValue", header)
        };
        let (path, version) = match header.split_once(VERSION) {
            Some((path, version)) => (path, Some(version)),
            None => (header, None),
        };
        // Some clients encode every slash.
        let path = percent_decode(path).map_err(|_| invalid())?;
        let path = path.strip_prefix('/').unwrap_or(&path);
        let (bucket, key) = path.split_once('/').ok_or_else(invalid)?;
        if bucket.is_empty() || key.is_empty() {
            return Err(invalid());
        }
        let version = version
            .map(percent_decode)
            .transpose()
            .map_err(|_| invalid())?;
        let version = version.map(|version| version.into_owned());
        Ok(Self {
            bucket: bucket.to_owned(),
            key: key.to_owned(),
            version: version.filter(|version| !version.is_empty()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Source;

    #[test]
    fn sources_are_parsed() {
        let source = |key: &str, version: Option<&str>| Source {
            bucket: "b".to_owned(),
            key: key.to_owned(),
            version: version.map(str::to_owned),
        };
        for (header, expected) in [
            ("b/k", Some(source("k", None))),
            ("/b/k/%C3%A4+c", Some(source("k/ä+c", None))),
            ("b%2Fk%2F%C3%A4%2Bc", Some(source("k/ä+c", None))),
            ("b/k?versionId=v%31", Some(source("k", Some("v1")))),
            ("b/k%3FversionId=v1", Some(source("k?versionId=v1", None))),
            ("b", None),
            ("/b/", None),
            ("b/%zz", None),
        ] {
            assert_eq!(Source::parse(header).ok(), expected, "{header}");
        }
    }
}

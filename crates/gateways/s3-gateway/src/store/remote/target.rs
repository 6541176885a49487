//! Addresses a bucket or object in a remote store.

use strongroom_base::percent::encode;

/// The bucket, key and query parameters of a request to a remote store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    bucket: String,
    key: String,
    parameters: Vec<(&'static str, String)>,
}

impl Target {
    /// Names an object, or the bucket itself if `key` is empty.
    pub(super) fn new(bucket: &str, key: &str) -> Self {
        Self {
            bucket: bucket.to_owned(),
            key: key.to_owned(),
            parameters: Vec::new(),
        }
    }

    /// Returns a copy with one more query parameter.
    pub(super) fn with(&self, name: &'static str, value: impl ToString) -> Self {
        let mut target = self.clone();
        target.parameters.push((name, value.to_string()));
        target
    }

    /// Returns a copy that names `version`, if one is given.
    pub(super) fn with_version(&self, version: Option<&str>) -> Self {
        match version {
            Some(version) => self.with("versionId", version),
            None => self.clone(),
        }
    }

    /// Returns `BUCKET/KEY?PARAMETERS`, percent-encoded.
    pub(super) fn path(&self) -> String {
        let mut path = String::new();
        encode(self.bucket.as_bytes(), &mut path);
        if !self.key.is_empty() {
            path.push('/');
        }
        for (at, part) in self.key.split('/').enumerate() {
            if at > 0 {
                path.push('/');
            }
            encode(part.as_bytes(), &mut path);
        }
        for (at, (name, value)) in self.parameters.iter().enumerate() {
            path.push(if at == 0 { '?' } else { '&' });
            path.push_str(name);
            path.push('=');
            encode(value.as_bytes(), &mut path);
        }
        path
    }
}

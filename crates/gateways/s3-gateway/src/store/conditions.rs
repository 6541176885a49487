//! The preconditions of writes and deletions, which every store evaluates in the same way.

use strongroom_base::UnixMillis;

use super::{ListedObject, StoreError};

/// The preconditions of a write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Condition {
    /// `If-None-Match: *`: the key must have no current object.
    pub is_absent: bool,
    /// `If-Match`: the current object must have this ETag, given without quotes.
    pub etag: Option<String>,
}

impl Condition {
    /// Evaluates the condition, given the ETag of the current object.
    pub(super) fn check(&self, current: Option<&str>) -> Result<(), StoreError> {
        match (self.etag.as_deref(), current) {
            // S3 API, PutObject, "If-Match": 404 if there is no object.
            (Some(_), None) => Err(StoreError::NoSuchObject),
            (Some(etag), Some(current)) if etag != current => Err(StoreError::PreconditionFailed),
            (_, Some(_)) if self.is_absent => Err(StoreError::PreconditionFailed),
            _ => Ok(()),
        }
    }
}

/// The preconditions of a deletion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeleteCondition {
    /// The ETag without quotes, or `*` for any object.
    pub etag: Option<String>,
    /// The plaintext size.
    pub size: Option<u64>,
    /// The modification time.
    pub modified: Option<UnixMillis>,
}

impl DeleteCondition {
    /// S3 API, DeleteObject: only the condition on the ETag requires the object to exist.
    pub(super) fn check(&self, object: Option<&ListedObject>) -> Result<(), StoreError> {
        let Some(object) = object else {
            return self
                .etag
                .is_none()
                .then_some(())
                .ok_or(StoreError::NoSuchObject);
        };
        let etag = self.etag.as_deref();
        let holds = etag.is_none_or(|etag| etag == "*" || etag == object.etag)
            && self.size.is_none_or(|size| size == object.size)
            && self
                .modified
                .is_none_or(|time| time.seconds() == object.modified.seconds());
        holds.then_some(()).ok_or(StoreError::PreconditionFailed)
    }
}

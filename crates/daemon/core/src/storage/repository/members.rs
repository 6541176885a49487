//! Caches records whose types only their services know.

use std::any::Any;
use std::sync::Arc;

use super::{Repository, cached};
use crate::failure::{Cause, Failure};
use crate::storage::cache::Cache;

type Erased = Arc<dyn Any + Send + Sync>;
pub(super) type MemberCache = Cache<Vec<u8>, Erased>;

impl Repository {
    /// Returns the cached `member` of `group`, or calls `read`. Every commit that changes it must
    /// name it with [`Changes::indexing`](super::Changes::indexing), which reaches all nodes.
    pub fn member<V: Any + Send + Sync>(
        &self,
        group: &str,
        member: &[u8],
        read: impl FnOnce() -> Result<Option<V>, Failure>,
    ) -> Result<Option<Arc<V>>, Failure> {
        let erase = |value| -> Erased { Arc::new(value) };
        let found = cached(&self.members, &cache_key(group, member), || {
            Ok(read()?.map(erase))
        })?;
        found
            .map(|found| Erased::clone(&found).downcast())
            .transpose()
            .map_err(|_| Cause::Invariant("a group has members of two types").into())
    }
}

pub(super) fn cache_key(group: &str, member: &[u8]) -> Vec<u8> {
    [group.as_bytes(), b"\0", member].concat()
}

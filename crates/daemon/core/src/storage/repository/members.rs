//! Caches records whose types only their services know. A service identifies such a record as a
//! *member* of a *group*, and chooses both names.

use std::any::Any;
use std::hash::Hash;
use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_base::memory;

use super::{Changes, Invalidation, Repository};
use crate::failure::{Cause, Failure};
use crate::storage::cache::Cache;
use crate::storage::secrets::SecretName;

/// A cached record of a service.
pub(super) type Erased = dyn Any + Send + Sync;

impl Repository {
    /// Returns the cached `member` of `group`, or calls `read`. Every commit that changes the
    /// member must name it with [`Changes::indexing`], which invalidates it on all nodes.
    pub fn member<V: Any + Send + Sync>(
        &self,
        group: &str,
        member: &[u8],
        read: impl FnOnce() -> Result<Option<V>, Failure>,
    ) -> Result<Option<Arc<V>>, Failure> {
        cached_erased(&self.members, &cache_key(group, member), read)
    }

    /// Returns the cached trails of `account`, or calls `read`. Every commit that changes a trail
    /// must name the account with [`Changes::invalidating_trails`].
    pub fn cached_trails<V: Any + Send + Sync>(
        &self,
        account: &AccountId,
        read: impl FnOnce() -> Result<Option<V>, Failure>,
    ) -> Result<Option<Arc<V>>, Failure> {
        cached_erased(&self.data_trails, account, read)
    }

    /// Returns the cached secret, or calls `read`. Every commit that changes the secret must name
    /// it with [`Changes::invalidating_secret`].
    pub fn cached_secret<V: Any + Send + Sync>(
        &self,
        name: &SecretName,
        read: impl FnOnce() -> Result<Option<V>, Failure>,
    ) -> Result<Option<Arc<V>>, Failure> {
        cached_erased(&self.secrets, name, read)
    }

    /// Tells the cache that a cached secret has grown in place, and takes `bytes` more memory.
    pub fn grow_cached_secret(&self, name: &SecretName, bytes: usize) {
        self.secrets.grow(name, bytes);
    }
}

impl Changes {
    /// Invalidates the cached trails of `account` on every node.
    pub fn invalidating_trails(self, account: AccountId) -> Self {
        self.touching(Invalidation::Trails(account))
    }

    /// Invalidates the cached secret on every node.
    pub fn invalidating_secret(self, name: SecretName) -> Self {
        self.touching(Invalidation::Secret(name))
    }
}

/// As [`cached`](super::cached), for a cache whose records belong to a service.
pub(super) fn cached_erased<K: Clone + Hash + Eq, V: Any + Send + Sync>(
    cache: &Cache<K, Erased>,
    name: &K,
    read: impl FnOnce() -> Result<Option<V>, Failure>,
) -> Result<Option<Arc<V>>, Failure> {
    let fill = match cache.get::<K>(name).map(|found| found.downcast::<V>()) {
        Ok(Ok(found)) => return Ok(Some(found)),
        Ok(Err(_)) => return Err(Cause::Invariant("a cached record has another type").into()),
        Err(fill) => fill,
    };
    let (found, bytes) = memory::measure(read);
    let Some(found) = found? else {
        return Ok(None);
    };
    let found = Arc::new(found);
    let erased: Arc<Erased> = Arc::<V>::clone(&found);
    cache.fill(&fill, name.clone(), &erased, bytes.max(0).cast_unsigned());
    Ok(Some(found))
}

pub(super) fn cache_key(group: &str, member: &[u8]) -> Vec<u8> {
    [group.as_bytes(), b"\0", member].concat()
}

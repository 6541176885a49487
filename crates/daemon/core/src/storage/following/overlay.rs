//! A view of a standby's store with the intents of its last journal file applied. An *intent* is a
//! commit of key material that the main site copies to the journal before making it.
//!
//! The main site acknowledges a new key once its intent is copied, and may be lost before the next
//! file contains the committed rows. The standby must have the key even then.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Page, Pending, SCAN_ENTRIES_MAX, Statement,
    StoreError,
};

use super::Following;

/// A read-only engine that adds the rows of the intents to the store's rows.
///
/// The intents are not written to the store, because the hash of the store's rows must keep
/// matching the root hash in the last journal file that it has applied.
pub struct Overlay {
    /// The standby's store.
    pub store: Arc<dyn Engine>,
    /// The source of the intents.
    pub following: Arc<Following>,
}

impl Engine for Overlay {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        match self.following.intents.load().get(key) {
            Some(entry) => Ok(entry.clone()),
            None => self.store.get(key),
        }
    }

    fn scan(&self, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Result<Page, StoreError> {
        let Page { entries, more } = self.scan_each(prefix, after, limit)?;
        let entries = entries.into_iter().map(|(key, entry)| Some((key, entry?)));
        let entries = entries.collect::<Option<_>>().ok_or(StoreError::Damaged)?;
        Ok(Page { entries, more })
    }

    fn scan_each(
        &self,
        prefix: &[u8],
        after: Option<&[u8]>,
        limit: usize,
    ) -> Result<Page<Option<Entry>>, StoreError> {
        let intents = self.following.intents.load_full();
        let limit = limit.min(SCAN_ENTRIES_MAX);
        let (mut merged, mut start) = (BTreeMap::new(), after.map(<[u8]>::to_vec));
        // An intent that deletes a row shortens the page, and callers treat a short page as the
        // last one. Therefore read on until the page is full.
        loop {
            let page = self
                .store
                .scan_each(prefix, start.as_deref(), limit.max(1))?;
            let end = page.entries.last().filter(|_| page.more);
            let end = end.map(|(key, _)| key.clone());
            merged.extend(page.entries);
            let rows = intents
                .range::<[u8], _>((Included(prefix), Unbounded))
                .take_while(|(key, _)| key.starts_with(prefix))
                .filter(|(key, _)| start.as_ref().is_none_or(|start| *key > start))
                .filter(|(key, _)| end.as_ref().is_none_or(|end| *key <= end));
            for (key, entry) in rows {
                match entry {
                    Some(_) => merged.insert(key.clone(), entry.clone()),
                    None => merged.remove(key),
                };
            }
            if end.is_none() || merged.len() >= limit {
                return Ok(Page {
                    more: end.is_some() || merged.len() > limit,
                    entries: merged.into_iter().take(limit).collect(),
                });
            }
            start = end;
        }
    }

    fn commit(&self, _: Commit) -> Pending {
        Pending::ready(Err(StoreError::Closed))
    }

    fn health(&self) -> Health {
        self.store.health()
    }

    fn is_full(&self) -> bool {
        self.store.is_full()
    }

    fn measure(&self, _: &Secret<[u8; 32]>) -> Result<Measured, StoreError> {
        Err(StoreError::Closed)
    }

    fn attach_anchor(&self, _: Arc<dyn Anchor>, _: Statement) -> Pending {
        Pending::ready(Err(StoreError::Closed))
    }

    fn renew_statement(&self) -> Pending {
        Pending::ready(Err(StoreError::Closed))
    }
}

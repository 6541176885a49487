//! A read-only view of a store in which some rows are replaced.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::ops::Deref;
use std::sync::Arc;

use strongroom_base::Secret;
use strongroom_store::{
    Anchor, Commit, Engine, Entry, Health, Measured, Page, Pending, SCAN_ENTRIES_MAX, Statement,
    StoreError,
};

/// Rows by their stored keys. `None` hides a row.
pub type Rows = BTreeMap<Vec<u8>, Option<Entry>>;

/// The source of the rows that an [`Overlay`] shows in place of those of its store.
pub trait Layer: Send + Sync + 'static {
    /// Returns the rows. The overlay holds the result while it reads the store.
    fn rows(&self) -> impl Deref<Target = Rows>;
}

/// A read-only engine that shows the rows of `layer` on top of those of `store`.
pub struct Overlay<L> {
    pub store: Arc<dyn Engine>,
    pub layer: Arc<L>,
}

impl<L: Layer> Engine for Overlay<L> {
    fn get(&self, key: &[u8]) -> Result<Option<Entry>, StoreError> {
        let replaced = self.layer.rows();
        match replaced.get(key) {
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
        let replaced = self.layer.rows();
        let limit = limit.min(SCAN_ENTRIES_MAX);
        let (mut merged, mut start) = (BTreeMap::new(), after.map(<[u8]>::to_vec));
        // A hidden row shortens the page, and callers treat a short page as the last one. Therefore
        // read on until the page is full.
        loop {
            let page = self
                .store
                .scan_each(prefix, start.as_deref(), limit.max(1))?;
            let end = page.entries.last().filter(|_| page.more);
            let end = end.map(|(key, _)| key.clone());
            merged.extend(page.entries);
            let rows = replaced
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

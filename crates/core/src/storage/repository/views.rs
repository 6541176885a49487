//! In-memory indexes of stored records, for lists that need an order or a filter.
//!
//! A view is built from the store on first use. After that, commits only note which records
//! changed, and the next reader reads those again. Nothing of a view is stored.

pub mod catalog;
pub(crate) mod secret_timers;
pub mod tags;

use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use strongroom_store::Cursor;
use tokio::sync::{OwnedMappedMutexGuard, OwnedMutexGuard};

use super::Repository;
use crate::failure::{Cause, Failure};
use crate::storage::scan::{self, Listed, RECORDS_AT_ONCE};
use crate::threads::aside::aside;
use crate::threads::sharded::locked;

/// The maximum number of views of one type. Beyond it, all are dropped and built again on use.
const VIEWS_MAX: usize = 4_096;
/// The maximum number of unread changes of a view. Beyond it, the view is built again on use.
const CHANGES_MAX: usize = 65_536;

/// A view that is up to date. Other readers wait until it is dropped.
pub(crate) type Current<V> = OwnedMappedMutexGuard<Option<V>, V>;

/// An index of the records in one scope.
pub(crate) trait View: Default + Send + 'static {
    /// Selects the records of one view.
    type Scope: Clone + Eq + Hash + Send + Sync;
    /// Identifies a record in its scope.
    type Id: Clone + Eq + Hash + Send + Sync;
    /// The stored record.
    type Record: Send;

    /// Reads one page of the records in `scope`.
    fn list(
        records: &Repository,
        scope: &Self::Scope,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Self::Record>, Failure>;

    /// Reads one record from the store.
    fn read(
        records: &Repository,
        scope: &Self::Scope,
        id: &Self::Id,
    ) -> Result<Option<Self::Record>, Failure>;

    /// Adds a record that is not in the view.
    fn insert(&mut self, record: Self::Record);

    /// Removes a record, if it is in the view.
    fn remove(&mut self, id: &Self::Id);
}

/// The views of one type, by scope.
pub(crate) struct Views<V: View>(Mutex<HashMap<V::Scope, Arc<Slot<V>>>>);

struct Slot<V: View> {
    /// `None` if too many records changed.
    changed: Mutex<Option<HashSet<V::Id>>>,
    /// `None` before the first use, and after an update that did not finish.
    view: Arc<tokio::sync::Mutex<Option<V>>>,
}

impl<V: View> Default for Views<V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<V: View> Views<V> {
    /// Notes that a change of this record may have been committed.
    pub(crate) fn note_change(&self, scope: &V::Scope, id: &V::Id) {
        let Some(slot) = locked(&self.0).get(scope).cloned() else {
            return;
        };
        let mut changed = locked(&slot.changed);
        match &mut *changed {
            Some(ids) if ids.len() < CHANGES_MAX => drop(ids.insert(id.clone())),
            _ => *changed = None,
        }
    }

    /// Drops all views.
    pub(crate) fn clear(&self) {
        locked(&self.0).clear();
    }

    /// Returns the view of `scope`, with every commit that has returned.
    pub(crate) async fn current(
        &self,
        records: &Repository,
        scope: &V::Scope,
    ) -> Result<Current<V>, Failure> {
        let slot = self.slot(scope);
        let mut guard = Arc::clone(&slot.view).lock_owned().await;
        let changed = locked(&slot.changed).replace(HashSet::new());
        *guard = Some(match (guard.take(), changed) {
            (Some(view), Some(changed)) => update(records, scope, view, changed).await?,
            _ => build(records, scope).await?,
        });
        OwnedMutexGuard::try_map(guard, Option::as_mut)
            .map_err(|_| Cause::Invariant("a view was not built").into())
    }

    fn slot(&self, scope: &V::Scope) -> Arc<Slot<V>> {
        if locked(&self.0).len() > VIEWS_MAX {
            self.clear();
        }
        let mut slots = locked(&self.0);
        let slot = slots.entry(scope.clone()).or_insert_with(|| {
            Arc::new(Slot {
                changed: Mutex::default(),
                view: Arc::default(),
            })
        });
        Arc::clone(slot)
    }
}

async fn build<V: View>(records: &Repository, scope: &V::Scope) -> Result<V, Failure> {
    let mut view = V::default();
    let read = |after: Option<&Cursor>, limit| V::list(records, scope, after, limit);
    let insert = |record| {
        view.insert(record);
        ControlFlow::Continue(())
    };
    scan::each(None, read, insert).await?;
    Ok(view)
}

async fn update<V: View>(
    records: &Repository,
    scope: &V::Scope,
    mut view: V,
    changed: HashSet<V::Id>,
) -> Result<V, Failure> {
    for (count, id) in (1..).zip(changed) {
        if count % RECORDS_AT_ONCE == 0 {
            aside().await;
        }
        view.remove(&id);
        if let Some(record) = V::read(records, scope, &id)? {
            view.insert(record);
        }
    }
    Ok(view)
}

//! *Views*: in-memory indexes of stored records, for lists that need an order or a filter.
//!
//! A view is built from the store on first use. After that, commits only note which records
//! changed, and the next reader reads those again. Nothing of a view is stored. The crate that
//! needs a view defines it, by implementing [`View`].

use std::any::Any;
use std::collections::{HashMap, HashSet};
use std::hash::Hash;
use std::sync::atomic::{AtomicIsize, Ordering};
use std::sync::{Arc, Mutex};

use strongroom_base::id::{AccountId, Region};
use strongroom_base::memory;
use strongroom_store::Cursor;
use tokio::sync::{OwnedMappedMutexGuard, OwnedMutexGuard};

use super::{EntityName, Repository};
use crate::failure::{Cause, Failure};
use crate::storage::key::KeyName;
use crate::storage::scan::{Listed, RECORDS_AT_ONCE};
use crate::storage::secrets::SecretName;
use crate::threads::aside::aside;
use crate::threads::sharded::locked;

/// The maximum number of views of one type. Beyond it, all are dropped and built again on use.
const VIEWS_MAX: usize = 4_096;
/// The maximum number of changed records that a view has yet to read again. Beyond it, the whole
/// view is built again on use.
const CHANGES_MAX: usize = 65_536;
/// Views that are not being read may take the memory limit divided by this number.
const LIMIT_DIVISOR: usize = 8;
/// Each time a view has grown by this much, idle views are evicted if they take too much memory.
const GROWTH_BYTES: isize = 1 << 20;

/// A view that is up to date. Other readers wait until it is dropped.
pub type Current<V> = OwnedMappedMutexGuard<Option<V>, V>;

/// A record that a commit may have changed. Views can index only these types of record.
#[derive(Clone, Copy)]
pub enum Changed<'n> {
    Key(&'n KeyName),
    Secret(&'n SecretName),
    Role(&'n EntityName),
    /// A record that is identified by the names of its group and of itself within the group, as
    /// passed to [`Changes::indexing`](super::Changes::indexing).
    Member(&'n str, &'n [u8]),
}

/// The `kind` for [`Changed::regional_member`] that selects aliases. The members are their names.
pub const ALIASES: &str = "alias ";
/// The `kind` for [`Changed::regional_member`] that selects the stored last uses of keys. The
/// members are key IDs.
pub const KEY_USES: &str = "use ";

impl<'n> Changed<'n> {
    /// Returns the account, Region and member name, if the changed record is a member of a regional
    /// group of this `kind`. A regional group holds the records of one kind in one account and
    /// Region.
    pub fn regional_member(self, kind: &str) -> Option<((AccountId, Region), &'n str)> {
        let Self::Member(group, member) = self else {
            return None;
        };
        let (account, region) = group.strip_prefix(kind)?.split_once(' ')?;
        Some((
            (account.parse().ok()?, region.parse().ok()?),
            str::from_utf8(member).ok()?,
        ))
    }
}

pub(super) fn regional_group(kind: &str, account: &AccountId, region: &Region) -> String {
    format!("{kind}{account} {region}")
}

/// An index of the records in one scope.
pub trait View: Default + Send + 'static {
    /// Selects the records of one view.
    type Scope: Clone + Eq + Hash + Send + Sync;
    /// Identifies a record in its scope.
    type Id: Clone + Eq + Hash + Send + Sync;
    /// The stored record.
    type Record: Send;

    /// Returns the scope and id of `changed`, or `None` if the view indexes another type of record.
    fn locate(changed: Changed<'_>) -> Option<(Self::Scope, Self::Id)>;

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

impl Repository {
    /// Returns the view of `scope`. It includes every commit that has returned to its caller.
    pub async fn view<V: View>(&self, scope: &V::Scope) -> Result<Current<V>, Failure> {
        let views = self.views.of_type::<V>();
        views.current(self, scope).await
    }

    /// Starts the view of `scope` as a copy of that of `original`, unless it exists. Returns whether
    /// it has made a copy, in which case the caller must note the records that differ.
    pub(super) async fn copy_view<V: View + Clone>(
        &self,
        original: &Self,
        scope: &V::Scope,
    ) -> Result<bool, Failure> {
        let slot = self.views.of_type::<V>().slot(scope);
        let mut view = slot.view.lock().await;
        if view.is_some() {
            return Ok(false);
        }
        let current = original.view::<V>(scope).await?;
        *view = Some(slot.measure(|| V::clone(&current)));
        *locked(&slot.changed) = Some(HashSet::new());
        Ok(true)
    }

    /// Calls `trim` to free memory in each view of the selected scopes that is not being read.
    pub fn trim_views<V: View>(
        &self,
        is_selected: impl Fn(&V::Scope) -> bool,
        mut trim: impl FnMut(&mut V),
    ) {
        let views = self.views.of_type::<V>();
        let slots: Vec<_> = locked(&views.0)
            .iter()
            .filter(|(scope, _)| is_selected(scope))
            .map(|(_, slot)| Arc::clone(slot))
            .collect();
        for slot in slots {
            if let Ok(mut guard) = slot.view.try_lock()
                && let Some(view) = guard.as_mut()
            {
                trim(view);
            }
        }
    }

    /// Drops the view of `scope`, so that its next use builds it again.
    pub fn drop_view<V: View>(&self, scope: &V::Scope) {
        let views = self.views.of_type::<V>();
        locked(&views.0).remove(scope);
    }
}

/// The views of every type that has been read.
#[derive(Default)]
pub(super) struct AllViews(Mutex<Vec<Arc<dyn AnyViews + Send + Sync>>>);

impl AllViews {
    /// Notes that a change of this record may have been committed.
    pub(super) fn note_change(&self, changed: Changed<'_>) {
        for views in locked(&self.0).iter() {
            views.note_change(changed);
        }
    }

    /// Drops all views.
    pub(super) fn clear(&self) {
        locked(&self.0).clear();
    }

    /// Evicts the largest idle views until the rest fit their part of the memory limit. This runs
    /// only when a view is built or has grown, not after each read. A view that exceeds the limit
    /// by itself is therefore not built again for each page of a list.
    fn make_room(&self) {
        let slots = locked(&self.0)
            .iter()
            .flat_map(|views| views.slots())
            .collect();
        evict_largest(slots, memory::limit() / LIMIT_DIVISOR);
    }

    fn of_type<V: View>(&self) -> Arc<Views<V>> {
        let mut all = locked(&self.0);
        let existing = all.iter().find_map(|views| {
            let views: Arc<dyn Any + Send + Sync> = views.clone();
            views.downcast().ok()
        });
        existing.unwrap_or_else(|| {
            let views = Arc::new(Views(Mutex::default()));
            all.push(Arc::<Views<V>>::clone(&views));
            views
        })
    }
}

/// [`Views`] of any type.
trait AnyViews: Any {
    fn note_change(&self, changed: Changed<'_>);
    fn slots(&self) -> Vec<Arc<dyn AnySlot>>;
}

/// A [`Slot`] of any type.
trait AnySlot {
    /// Returns the size of the view, unless it is being read.
    fn idle_bytes(&self) -> Option<usize>;
    /// Drops the view, unless it is being read.
    fn evict(&self);
}

/// The views of one type, by scope.
struct Views<V: View>(Mutex<HashMap<V::Scope, Arc<Slot<V>>>>);

struct Slot<V: View> {
    /// The records that have changed since the view was last updated. `None` means that the view
    /// must be built again, for example because too many records changed.
    changed: Mutex<Option<HashSet<V::Id>>>,
    /// `None` before the first use, and after an update that did not finish.
    view: Arc<tokio::sync::Mutex<Option<V>>>,
    /// The memory that `view` takes. It changes only while `view` is locked.
    bytes: AtomicIsize,
}

impl<V: View> Slot<V> {
    /// Runs `work`, and counts the memory that it retains as that of the view.
    fn measure<T>(&self, work: impl FnOnce() -> T) -> T {
        let (result, growth) = memory::measure(work);
        self.bytes.fetch_add(growth, Ordering::Relaxed);
        result
    }
}

impl<V: View> AnySlot for Slot<V> {
    fn idle_bytes(&self) -> Option<usize> {
        self.view.try_lock().ok()?.as_ref()?;
        self.bytes.load(Ordering::Relaxed).try_into().ok()
    }

    fn evict(&self) {
        if let Ok(mut view) = self.view.try_lock() {
            *view = None;
            *locked(&self.changed) = None;
        }
    }
}

impl<V: View> AnyViews for Views<V> {
    fn slots(&self) -> Vec<Arc<dyn AnySlot>> {
        let erase = |slot: &Arc<Slot<V>>| -> Arc<dyn AnySlot> { Arc::<Slot<V>>::clone(slot) };
        locked(&self.0).values().map(erase).collect()
    }

    fn note_change(&self, changed: Changed<'_>) {
        let Some((scope, id)) = V::locate(changed) else {
            return;
        };
        let Some(slot) = locked(&self.0).get(&scope).cloned() else {
            return;
        };
        let mut changed = locked(&slot.changed);
        match &mut *changed {
            Some(ids) if ids.len() < CHANGES_MAX => drop(ids.insert(id)),
            _ => *changed = None,
        }
    }
}

impl<V: View> Views<V> {
    async fn current(&self, records: &Repository, scope: &V::Scope) -> Result<Current<V>, Failure> {
        let slot = self.slot(scope);
        let mut guard = Arc::clone(&slot.view).lock_owned().await;
        let changed = locked(&slot.changed).replace(HashSet::new());
        *guard = Some(match (guard.take(), changed) {
            (Some(view), Some(changed)) => update(records, scope, &slot, view, changed).await?,
            outdated => {
                drop(outdated);
                build(records, scope, &slot).await?
            }
        });
        OwnedMutexGuard::try_map(guard, Option::as_mut)
            .map_err(|_| Cause::Invariant("a view was not built").into())
    }

    fn slot(&self, scope: &V::Scope) -> Arc<Slot<V>> {
        let mut slots = locked(&self.0);
        if slots.len() > VIEWS_MAX {
            slots.clear();
        }
        let slot = slots.entry(scope.clone()).or_insert_with(|| {
            Arc::new(Slot {
                changed: Mutex::default(),
                view: Arc::default(),
                bytes: AtomicIsize::new(0),
            })
        });
        Arc::clone(slot)
    }
}

fn evict_largest(slots: Vec<Arc<dyn AnySlot>>, bytes_max: usize) {
    let idle = slots
        .into_iter()
        .filter_map(|slot| Some((slot.idle_bytes()?, slot)));
    let mut idle: Vec<_> = idle.collect();
    idle.sort_unstable_by_key(|(bytes, _)| *bytes);
    let mut total = 0;
    for (bytes, slot) in idle {
        total += bytes;
        if total > bytes_max {
            slot.evict();
        }
    }
}

async fn build<V: View>(
    records: &Repository,
    scope: &V::Scope,
    slot: &Slot<V>,
) -> Result<V, Failure> {
    aside().await;
    records.views.make_room();
    slot.bytes.store(0, Ordering::Relaxed);
    let (mut view, mut after) = (V::default(), None);
    loop {
        slot.measure(|| {
            let page = V::list(records, scope, after.as_ref(), RECORDS_AT_ONCE)?;
            page.records
                .into_iter()
                .for_each(|record| view.insert(record));
            after = page.next;
            Ok::<_, Failure>(())
        })?;
        if after.is_none() {
            return Ok(view);
        }
        aside().await;
    }
}

async fn update<V: View>(
    records: &Repository,
    scope: &V::Scope,
    slot: &Slot<V>,
    mut view: V,
    changed: HashSet<V::Id>,
) -> Result<V, Failure> {
    let size = || slot.bytes.load(Ordering::Relaxed) / GROWTH_BYTES;
    let before = size();
    for (count, id) in (1..).zip(changed) {
        if count % RECORDS_AT_ONCE == 0 {
            aside().await;
        }
        slot.measure(|| {
            view.remove(&id);
            if let Some(record) = V::read(records, scope, &id)? {
                view.insert(record);
            }
            Ok::<_, Failure>(())
        })?;
    }
    if size() > before {
        records.views.make_room();
    }
    Ok(view)
}

#[cfg(test)]
mod tests;

//! Brings a copy up to date when the shared store's feed of transactions cannot. It compares all
//! rows with the shared store, and writes the differences in one transaction. That transaction
//! commits only if the shared rows have the root that the [`Head`] states.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::sync::mpsc;

use super::head::Head;
use super::terms::{Relation, Terms};
use super::{Fault, Replica, layout, locked};
use crate::anchor::{Identity, KeyedRoot, Root};
use crate::engine::{Engine, Entry, SCAN_ENTRIES_MAX, StoreError};
use crate::shared::Revision;

/// The rows that are requested at a time.
const PAGE_ROWS: usize = 1000;
/// About how many pages a requested range holds.
const RANGE_PAGES: u64 = 3;

type Difference = (Vec<u8>, Option<Entry>);

/// Differences on their way to the copy's writer. `None` marks the end, and lets the writer commit.
type Batch = Option<Vec<Difference>>;

/// The rows of the copy in ascending order, read page by page.
struct CopyRows<'c> {
    copy: &'c dyn Engine,
    page: VecDeque<(Vec<u8>, Entry)>,
    after: Option<Vec<u8>>,
    has_more: bool,
}

impl Replica {
    /// Makes the copy equal to the shared store, and returns the revision of the shared store that
    /// the copy then matches.
    pub(super) async fn reload(&self) -> Result<Revision, Fault> {
        let before = self.progress().position;
        let page = self.shared.confirm(&[layout::HEAD]).await?;
        let row = page.rows.into_iter().next().ok_or(Fault::Empty)?;
        let head = self.open_head(&row.value)?;
        self.check_continues(before, head.position)?;
        if head.position.index <= self.index() {
            return Ok(page.revision);
        }
        let _writing = self.writing.lock().await;
        if head.position.index <= self.index() {
            return Ok(page.revision);
        }
        self.check_descends(&head, page.revision).await?;
        let (batches, received) = mpsc::channel(2);
        let copy = Arc::clone(&self.copy);
        let rows = Box::new(until_complete(received));
        let writing = tokio::task::spawn_blocking(move || copy.overwrite(rows).wait());
        let compared = self.compare(&head, page.revision, &batches).await;
        let _applying = self.applying.lock().await;
        if compared.is_ok() {
            // Sending fails only if the copy's writer has stopped, and `written` then has its
            // error.
            let head_row = layout::head_row(&head, row.value);
            let _sent = batches.send(Some(vec![head_row])).await;
            let _sent = batches.send(None).await;
        }
        drop(batches);
        let written = writing.await.unwrap_or(Err(StoreError::Closed));
        compared?;
        written?;
        std::mem::take(&mut *locked(&self.altered));
        self.announce(head, row.revision, None)?;
        Ok(page.revision)
    }

    /// Fails unless `head` descends from the copy's last commit, according to the shared store's
    /// list of terms. This is only an early check: the list is not known to belong to `head` until
    /// `compare` has verified the root.
    async fn check_descends(&self, head: &Head, revision: Revision) -> Result<(), Fault> {
        let (key, _) = layout::encode(layout::TERMS, None);
        let until = [&key, &[0][..]].concat();
        let page = self.shared.read(&key, &until, revision, 1).await?;
        let row = page.rows.into_iter().next();
        let row = row.and_then(|row| layout::decode(&(row.key, Some(row.value))));
        let entry = row.and_then(|(_, entry)| entry).ok_or(Fault::Altered)?;
        self.check_terms(head, &entry)
    }

    fn check_terms(&self, head: &Head, entry: &Entry) -> Result<(), Fault> {
        let terms = Terms::open(&self.records, entry).map_err(|_| Fault::Altered)?;
        match terms.relate(head.position, self.progress().position) {
            Relation::Contained => Ok(()),
            Relation::Forgotten => Err(Fault::Outdated),
            Relation::Ahead | Relation::Diverged => Err(Fault::Diverged),
        }
    }

    /// Sends the differences between the copy and the shared store at `revision`. Fails unless the
    /// shared rows are authentic and have the root of `head`.
    async fn compare(
        &self,
        head: &Head,
        revision: Revision,
        batches: &mpsc::Sender<Batch>,
    ) -> Result<(), Fault> {
        let mut rooted = KeyedRoot::at(&self.root_key, Root::default());
        let mut own = CopyRows::of(&*self.copy);
        let (mut from, mut until) = (layout::ROWS.to_vec(), layout::ROWS_END.to_vec());
        loop {
            let page = self.shared.read(&from, &until, revision, PAGE_ROWS).await?;
            let bounds = page.rows.first().zip(page.rows.last());
            let next = bounds.filter(|_| page.more);
            let next = next.map(|(first, last)| range_end(&first.key, &last.key));
            let is_last = next.is_none() && until == layout::ROWS_END;
            let mut differences = Vec::new();
            for row in page.rows {
                if !(&from..&until).contains(&&row.key) {
                    return Err(Fault::Altered);
                }
                from = [&row.key, &[0][..]].concat();
                let Some((key, Some(entry))) = layout::decode(&(row.key, Some(row.value))) else {
                    return Err(Fault::Altered);
                };
                let identity = Identity::of(&key, entry.version, &entry.value);
                rooted.root.add(rooted.share(identity.to_bytes()));
                if key == layout::TERMS {
                    self.check_terms(head, &entry)?;
                }
                if own.skip_to(Some(&key), &mut differences)?.as_ref() != Some(&entry) {
                    // The root covers only the first bytes of a value, up to its salt. Decrypting
                    // the value authenticates the rest.
                    let opened = self.records.open(&key, entry.version, &entry.value);
                    opened.map_err(|_| Fault::Altered)?;
                    differences.push((key, Some(entry)));
                }
            }
            match next {
                Some(next) => until = next,
                None => from = std::mem::replace(&mut until, layout::ROWS_END.to_vec()),
            }
            if is_last {
                own.skip_to(None, &mut differences)?;
            }
            if batches.send(Some(differences)).await.is_err() {
                return Ok(());
            }
            if is_last {
                let is_complete = rooted.root.to_bytes() == head.root;
                return is_complete.then_some(()).ok_or(Fault::Altered);
            }
        }
    }
}

impl<'c> CopyRows<'c> {
    fn of(copy: &'c dyn Engine) -> Self {
        Self {
            copy,
            page: VecDeque::new(),
            after: None,
            has_more: true,
        }
    }

    /// Advances to `key` and returns the copy's entry for it, if any. Adds a deletion for each row
    /// that it skips, because the shared store lacks those rows. If `key` is `None`, it skips all
    /// remaining rows.
    fn skip_to(
        &mut self,
        key: Option<&[u8]>,
        deletions: &mut Vec<Difference>,
    ) -> Result<Option<Entry>, StoreError> {
        loop {
            if self.page.is_empty() && self.has_more {
                let page = (self.copy).scan(&[], self.after.as_deref(), SCAN_ENTRIES_MAX)?;
                self.after = page.entries.last().map(|(key, _)| key.clone());
                (self.page, self.has_more) = (page.entries.into(), page.more);
            }
            let is_due = |row: &mut (Vec<u8>, Entry)| key.is_none_or(|key| *row.0 <= *key);
            match self.page.pop_front_if(is_due) {
                None => return Ok(None),
                Some((found, entry)) if Some(&*found) == key => return Ok(Some(entry)),
                Some((found, _)) if found == layout::COPY_HEAD => {}
                Some((found, _)) => deletions.push((found, None)),
            }
        }
    }
}

/// Estimates a key that lies a few pages beyond a page with the keys `first` to `last`, as the end
/// of the next range to request. etcd walks a whole range to return its first rows, so a reload
/// would take quadratic time if every range reached to the last row.
fn range_end(first: &[u8], last: &[u8]) -> Vec<u8> {
    let common = first.iter().zip(last).take_while(|(a, b)| a == b).count();
    // The numbers below include the last byte that both keys share, so that the addition has room
    // for a carry.
    let start = common.saturating_sub(1);
    let number = |key: &[u8]| {
        let bytes = key.iter().skip(start).chain(std::iter::repeat(&0)).take(8);
        bytes.fold(0_u64, |number, byte| number << 8 | u64::from(*byte))
    };
    let width = number(last).saturating_sub(number(first));
    let end = width.checked_mul(RANGE_PAGES);
    let end = end.and_then(|ahead| number(last).checked_add(ahead)?.checked_add(1));
    let end = end.zip(last.get(..start)).filter(|_| first != last);
    let end = end.map(|(end, prefix)| [prefix, &end.to_be_bytes()].concat());
    end.filter(|end| **end < *layout::ROWS_END)
        .unwrap_or_else(|| layout::ROWS_END.to_vec())
}

/// Yields the received differences, and an error if the sender goes away before completing them.
fn until_complete(
    mut batches: mpsc::Receiver<Batch>,
) -> impl Iterator<Item = Result<Difference, StoreError>> {
    let next = move || match batches.blocking_recv() {
        Some(batch) => batch.map(|rows| rows.into_iter().map(Ok).collect()),
        None => Some(vec![Err(StoreError::Closed)]),
    };
    std::iter::from_fn(next).flatten()
}

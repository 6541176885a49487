//! Reads lists from the store in small batches, and yields to other tasks before each batch. Use it
//! to read more than a few records.

use std::ops::ControlFlow;

use strongroom_store::Cursor;

use crate::failure::Failure;
use crate::threads::aside::aside;

/// The number of records in a batch. Some records take ten microseconds each to read.
pub const RECORDS_AT_ONCE: usize = 64;

/// A page of a list.
pub struct Listed<R> {
    /// The records, in store order.
    pub records: Vec<R>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Cursor>,
}

impl<R> Listed<R> {
    /// Filters and maps the records with `keep`, and preserves the cursor.
    pub fn filter_map<T>(self, keep: impl FnMut(R) -> Option<T>) -> Listed<T> {
        Listed {
            records: self.records.into_iter().filter_map(keep).collect(),
            next: self.next,
        }
    }

    /// Maps the records with `convert`, and preserves the cursor.
    pub fn map<T>(self, mut convert: impl FnMut(R) -> T) -> Listed<T> {
        self.filter_map(|record| Some(convert(record)))
    }
}

/// Calls `take` for each record that follows the cursor `after`, until `take` breaks. `read` reads
/// one batch, given a cursor and a limit.
pub async fn each<R>(
    mut after: Option<Cursor>,
    read: impl Fn(Option<&Cursor>, usize) -> Result<Listed<R>, Failure>,
    mut take: impl FnMut(R) -> ControlFlow<()>,
) -> Result<(), Failure> {
    loop {
        aside().await;
        let part = read(after.as_ref(), RECORDS_AT_ONCE)?;
        let seen = part.records.into_iter().try_for_each(&mut take);
        after = part.next;
        if seen.is_break() || after.is_none() {
            return Ok(());
        }
    }
}

/// Returns all records of a list, read in batches as by [`each`].
pub async fn all<R>(
    read: impl Fn(Option<&Cursor>, usize) -> Result<Listed<R>, Failure>,
) -> Result<Vec<R>, Failure> {
    let mut records = Vec::new();
    let keep = |record| {
        records.push(record);
        ControlFlow::Continue(())
    };
    each(None, read, keep).await?;
    Ok(records)
}

/// Returns at most `limit` records that follow the cursor `after`, read in batches as by [`each`].
pub async fn page<R>(
    after: Option<Cursor>,
    limit: usize,
    read: impl Fn(Option<&Cursor>, usize) -> Result<Listed<R>, Failure>,
) -> Result<Listed<R>, Failure> {
    let mut page = Listed {
        records: Vec::new(),
        next: after,
    };
    loop {
        aside().await;
        let left = limit.saturating_sub(page.records.len());
        let part = read(page.next.as_ref(), left.min(RECORDS_AT_ONCE))?;
        page.records.extend(part.records);
        page.next = part.next;
        if page.next.is_none() || page.records.len() >= limit {
            return Ok(page);
        }
    }
}

#[cfg(test)]
mod tests;

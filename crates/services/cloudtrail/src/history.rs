//! The history of events, read backwards from the audit log. An account is shown only events it is the recipient of,
//! and asking costs a bounded amount of reading, whoever asks.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use strongroom_audit::cloudtrail::Filter;
use strongroom_aws::cloudtrail::LookupAttributeKey;
use strongroom_base::id::{AccountId, Region};
use strongroom_base::{Instant, UnixMillis};
use strongroom_core::failure::Cause;
use strongroom_core::threads::queue::{Party, Queue, Resource, Throttled};

mod cursor;
pub mod forward;
pub mod index;
mod known;
mod matching;
mod rate;
mod scan;
mod selection;
mod uses;

pub use cursor::Cursor;
#[cfg(test)]
pub(crate) use cursor::Place;
pub(crate) use cursor::{decode_token, encode_token};
use known::Known;
pub(crate) use matching::{GLOBAL_REGION, GLOBAL_SOURCE};
use rate::Rates;
pub use rate::{CALLS_OF_ACCOUNT_PER_SECOND_MAX, CALLS_PER_SECOND_MAX};
pub use scan::{Found, Page, missing_before, restored_at};
pub use uses::Uses;

/// What is looked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The account that is told.
    pub account: AccountId,
    /// The Region in which the events stand.
    pub region: Region,
    /// What an event must have.
    pub attribute: Option<(LookupAttributeKey, String)>,
    /// The filters of SearchEvents; `None` for other operations.
    pub filter: Option<Filter>,
    /// The earliest time.
    pub start: UnixMillis,
    /// The latest time.
    pub end: UnixMillis,
}

/// Why nothing is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotRead {
    /// The account asks too often, or too many wait.
    TooMany,
    /// The log cannot be read.
    Failed(Cause),
}

/// The look-ups of an open service: one reads at a time.
pub struct Lookups {
    rates: Rates,
    /// Counted apart, so that a caller without permissions cannot use up the account's searches.
    unauthorized_rates: Rates,
    turns: Queue,
    known: Arc<Mutex<Known>>,
}

impl Default for Lookups {
    fn default() -> Self {
        Self {
            rates: Rates::default(),
            unauthorized_rates: Rates::default(),
            turns: Queue::new(Resource::AuditSearches),
            known: Arc::default(),
        }
    }
}

impl Lookups {
    /// Counts a call of `account` in `region`. Errors: [`NotRead::TooMany`].
    pub fn admit(&self, account: &AccountId, region: &Region, now: Instant) -> Result<(), NotRead> {
        match self.rates.admit(account, region, now) {
            true => Ok(()),
            false => Err(NotRead::TooMany),
        }
    }

    /// Counts a search of `account`, which has no quota per Region. Errors: [`NotRead::TooMany`].
    pub(crate) fn admit_search(&self, account: &AccountId, now: Instant) -> Result<(), NotRead> {
        match self.rates.admit_account(account, now) {
            true => Ok(()),
            false => Err(NotRead::TooMany),
        }
    }

    /// Counts a search for a caller of `account` who needs no permission, and returns whether it may go on.
    pub(crate) fn admit_unauthorized(&self, account: &AccountId, now: Instant) -> bool {
        self.unauthorized_rates.admit_account(account, now)
    }

    /// Frees the memory of the segments that were read last, unless a search has run since the last call.
    pub fn release_if_idle(&self) {
        if let Ok(mut known) = self.known.try_lock() {
            known.release_if_idle();
        }
    }

    /// At most `limit` events that `query` asks for, newest first, from the log in `folder`: those of `cursor`,
    /// or the newest. Errors: [`NotRead`].
    pub async fn read(
        &self,
        folder: PathBuf,
        query: Query,
        cursor: Option<Cursor>,
        limit: usize,
    ) -> Result<Page, NotRead> {
        // A search for another node runs outside a call, so the query names the party.
        let party = Party::Account(query.account);
        let known = Arc::clone(&self.known);
        let reading = self.turns.run_blocking(party, move || {
            // Nobody else has it: it is this one's turn.
            let mut known = known.lock().unwrap_or_else(PoisonError::into_inner);
            scan::page(&mut known, &folder, &query, cursor, limit)
        });
        let read = reading
            .await
            .map_err(|Throttled| NotRead::TooMany)?
            .map_err(|_| NotRead::Failed(Cause::Task("searching the audit log")))?;
        read.map_err(|error| NotRead::Failed(Cause::Log(error.kind())))
    }
}

#[cfg(test)]
mod tests;

//! Trails in the store. Only the trails that log data events are cached, because every S3 object
//! request needs them.

use std::sync::Arc;

use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::Stored;
use strongroom_core::storage::repository::{Changes, Repository};
use strongroom_core::storage::scan::Listed;
use strongroom_store::{Cursor, Expect, Name, Table};

use crate::name::TrailName;
use crate::records::TrailRecord;

/// The maximum number of trails per account, because they are listed in a single response.
pub(crate) const TRAILS_PER_ACCOUNT_MAX: usize = 200;

/// Reads trails.
pub(crate) trait TrailQueries {
    /// Returns the trail, if it exists.
    fn trail(&self, name: &TrailName) -> Result<Option<Stored<TrailRecord>>, Failure>;

    /// Returns the trails of `account` that currently log data events.
    fn data_trails(&self, account: &AccountId) -> Result<Arc<Vec<TrailRecord>>, Failure>;

    /// Lists the trails of all accounts.
    fn list_all_trails(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<TrailRecord>>, Failure>;

    /// Lists the trails of an account, in all home Regions.
    fn list_trails(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure>;

    /// Lists the trails of an account with this home Region.
    fn list_trails_of_region(
        &self,
        account: &AccountId,
        home: &Region,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure>;
}

impl TrailQueries for Repository {
    fn trail(&self, name: &TrailName) -> Result<Option<Stored<TrailRecord>>, Failure> {
        self.read(&store_name(name))
    }

    fn data_trails(&self, account: &AccountId) -> Result<Arc<Vec<TrailRecord>>, Failure> {
        let found = self.cached_trails(account, || {
            let mut listed = self.list_trails(account, None, TRAILS_PER_ACCOUNT_MAX)?;
            listed.records.retain(TrailRecord::logs_data_events);
            Ok(Some(listed.records))
        })?;
        Ok(found.unwrap_or_default())
    }

    fn list_all_trails(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<TrailRecord>>, Failure> {
        self.list_stored(Table::Trails, &[], after, limit)
    }

    fn list_trails(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure> {
        self.list(Table::Trails, &[account.as_str().as_bytes()], after, limit)
    }

    fn list_trails_of_region(
        &self,
        account: &AccountId,
        home: &Region,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), home.as_str().as_bytes()];
        self.list(Table::Trails, &leading, None, limit)
    }
}

/// Writes trails.
pub(crate) trait TrailWrites {
    /// Writes a trail.
    fn put_trail(self, expect: Expect, record: &TrailRecord) -> Self;

    /// Deletes a trail.
    fn delete_trail(self, trail: &TrailName, version: u64) -> Self;

    /// Makes the commit conflict if the trail has changed since it was read, so that its delivery
    /// records cannot outlive it.
    fn relying_on_trail(self, trail: &Stored<TrailRecord>) -> Self;
}

impl TrailWrites for Changes {
    fn put_trail(self, expect: Expect, record: &TrailRecord) -> Self {
        self.put(store_name(&TrailName::of(record)), expect, record)
            .invalidating_trails(record.account)
    }

    fn delete_trail(self, trail: &TrailName, version: u64) -> Self {
        self.delete(store_name(trail), version)
            .invalidating_trails(trail.account)
    }

    fn relying_on_trail(self, trail: &Stored<TrailRecord>) -> Self {
        let name = store_name(&TrailName::of(&trail.record));
        self.relying_on(name, trail.version)
    }
}

fn store_name(trail: &TrailName) -> Name {
    Name::new(Table::Trails, &trail.components())
}

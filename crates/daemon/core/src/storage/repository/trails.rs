//! Trails in the store. Only the trails that log data events are cached, because every S3 object
//! request needs them.

use std::sync::Arc;

use strongroom_base::id::{AccountId, Region};
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Invalidation, Listed, Repository, cached};
use crate::failure::Failure;
use crate::storage::records::{Stored, TrailRecord};

/// The maximum number of trails per account, because they are listed in a single response.
pub const TRAILS_PER_ACCOUNT_MAX: usize = 200;

/// The account, home Region and name that identify a trail.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TrailName {
    /// The owning account.
    pub account: AccountId,
    /// The Region it was created in.
    pub home: Region,
    /// Its name.
    pub name: String,
}

impl TrailName {
    /// Returns the name of the trail that `record` describes.
    pub fn of(record: &TrailRecord) -> Self {
        Self {
            account: record.account,
            home: record.home.clone(),
            name: record.name.clone(),
        }
    }

    /// Its ARN (Service Authorization Reference, AWS CloudTrail: trail).
    pub fn arn(&self) -> String {
        let Self {
            account,
            home,
            name,
        } = self;
        let partition = home.partition();
        format!("arn:{partition}:cloudtrail:{home}:{account}:trail/{name}")
    }

    /// Returns the parts of its stored name, which also begin the names of its deliveries.
    pub fn components(&self) -> [&[u8]; 3] {
        [
            self.account.as_str().as_bytes(),
            self.home.as_str().as_bytes(),
            self.name.as_bytes(),
        ]
    }

    fn store_name(&self) -> Name {
        Name::new(Table::Trails, &self.components())
    }
}

impl Repository {
    /// Returns the trail, if it exists.
    pub fn trail(&self, name: &TrailName) -> Result<Option<Stored<TrailRecord>>, Failure> {
        self.read(&name.store_name())
    }

    /// Returns the trails of `account` that currently log data events.
    pub fn data_trails(&self, account: &AccountId) -> Result<Arc<Vec<TrailRecord>>, Failure> {
        let found = cached(&self.data_trails, account, || {
            let mut listed = self.list_trails(account, None, TRAILS_PER_ACCOUNT_MAX)?;
            listed.records.retain(TrailRecord::logs_data_events);
            Ok(Some(listed.records))
        })?;
        Ok(found.unwrap_or_default())
    }

    /// Lists the trails of all accounts.
    pub fn list_all_trails(
        &self,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<Stored<TrailRecord>>, Failure> {
        self.list_stored(Table::Trails, &[], after, limit)
    }

    /// Lists the trails of an account, in all home Regions.
    pub fn list_trails(
        &self,
        account: &AccountId,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure> {
        self.list(Table::Trails, &[account.as_str().as_bytes()], after, limit)
    }

    /// Lists the trails of an account with this home Region.
    pub fn list_trails_of_region(
        &self,
        account: &AccountId,
        home: &Region,
        limit: usize,
    ) -> Result<Listed<TrailRecord>, Failure> {
        let leading = [account.as_str().as_bytes(), home.as_str().as_bytes()];
        self.list(Table::Trails, &leading, None, limit)
    }
}

impl Changes {
    /// Writes a trail.
    pub fn put_trail(self, expect: Expect, record: &TrailRecord) -> Self {
        self.put(TrailName::of(record).store_name(), expect, record)
            .touching(Invalidation::Trails(record.account))
    }

    /// Deletes a trail.
    pub fn delete_trail(self, trail: &TrailName, version: u64) -> Self {
        self.delete(trail.store_name(), version)
            .touching(Invalidation::Trails(trail.account))
    }

    /// Makes the commit conflict if the trail has changed since it was read, so that its delivery
    /// records cannot outlive it.
    pub fn relying_on_trail(mut self, trail: &Stored<TrailRecord>) -> Self {
        let name = TrailName::of(&trail.record).store_name();
        self.transaction = self.transaction.read(name, Expect::At(trail.version));
        self
    }
}

//! Stores grants. Adding or removing a grant updates its indexes and its key's grant count in the
//! same commit.

use std::ops::ControlFlow;

use minicbor::{Decode, Encode};
use strongroom_aws::error::KmsException;
use strongroom_aws::text;
use strongroom_base::id::{AccountId, Region};
use strongroom_store::{Cursor, Expect, Name, Table};

use super::{Changes, Invalidation, Listed, Repository, cached, key_components, key_store_name};
use crate::failure::{Cause, Failure, refuse_with, skip_damage};
use crate::storage::key::KeyName;
use crate::storage::records::{
    GrantCountRecord, GrantId, GrantParty, GrantRecord, GrantReference, GrantTerms,
    NamedGrantRecord, Record, Stored,
};
use crate::threads::aside;

/// The purpose label that the encryption of grant tokens is bound to.
const TOKEN_PURPOSE: &[u8] = b"grant token";

/// The version of a record that is written only once. That is true of a grant's record and its
/// index entries, but not of the record that counts a key's grants.
const ONLY_VERSION: u64 = 1;

/// A grantee's grants on a key are cached only up to this number and this total size.
const KEPT_GRANTS_MAX: usize = 64;
const KEPT_BYTES_MAX: usize = 16 * 1024;
/// The page size for reading the grants of a grantee that has too many to cache.
const READ_AT_ONCE: usize = 256;
/// The number of grants that [`Repository::index_grantees`] reads for each commit.
pub const INDEXED_AT_ONCE: usize = 200;

/// A retiring principal whose grants are listed.
pub struct Retiring<'r> {
    /// The principal's account.
    pub account: &'r AccountId,
    /// The Region of the keys.
    pub region: &'r Region,
    /// The principal's unique id, or its ARN if it has none.
    pub principal: &'r str,
}

impl Retiring<'_> {
    fn components(&self) -> [&[u8]; 3] {
        [
            self.account.as_str().as_bytes(),
            self.region.as_str().as_bytes(),
            self.principal.as_bytes(),
        ]
    }
}

/// Identifies the grants of one grantee on one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Encode, Decode)]
pub struct GranteeName {
    #[n(0)]
    pub(super) key: KeyName,
    #[n(1)]
    grantee: String,
}

impl GranteeName {
    fn new(key: &KeyName, grantee: &GrantParty) -> Self {
        Self {
            key: key.clone(),
            grantee: grantee.index_name().to_owned(),
        }
    }

    fn components(&self) -> [&[u8]; 4] {
        let [account, region, key] = key_components(&self.key);
        [account, region, key, self.grantee.as_bytes()]
    }
}

/// The cache entry for a grantee's grants on a key.
pub(super) enum Granted {
    /// All of the grants.
    All(Vec<(GrantId, GrantTerms)>),
    /// There are too many grants to cache.
    Many,
}

impl GrantReference {
    /// Returns the name of the grant's key.
    pub(crate) fn key_name(&self) -> KeyName {
        KeyName {
            account: self.account,
            region: self.region.clone(),
            id: self.key.clone(),
        }
    }
}

impl GrantRecord {
    /// Returns the name of the grant's key.
    pub fn key_name(&self) -> KeyName {
        self.reference().key_name()
    }

    /// Returns a reference that identifies the grant.
    pub(crate) fn reference(&self) -> GrantReference {
        GrantReference {
            account: self.account,
            region: self.region.clone(),
            key: self.key.clone(),
            id: self.id,
        }
    }
}

impl Repository {
    /// Returns the grant on `key` with this id, if it exists.
    pub fn grant(&self, key: &KeyName, id: &GrantId) -> Result<Option<GrantRecord>, Failure> {
        let found = self.read::<GrantRecord>(&grant_store_name(key, id))?;
        Ok(found.map(|stored| stored.record))
    }

    /// Returns the grant on `key` with this name and these terms, or `None` if there is none or the
    /// terms have no name. The id of a named grant is derived from its terms. Grants from earlier
    /// releases have random ids, so the index of named grants is read first.
    pub fn named_grant(
        &self,
        key: &KeyName,
        terms: &GrantTerms,
    ) -> Result<Option<GrantRecord>, Failure> {
        let Some(name) = named_grant_store_name(key, terms) else {
            return Ok(None);
        };
        let indexed = self.read::<NamedGrantRecord>(&name)?;
        let id = match indexed {
            Some(indexed) => Some(indexed.record.id),
            None => terms.id_on(&key.arn()),
        };
        id.map_or(Ok(None), |id| self.grant(key, &id))
    }

    /// Returns the record that counts the grants on `key`.
    pub fn grant_count(&self, key: &KeyName) -> Result<Option<Stored<GrantCountRecord>>, Failure> {
        self.read(&key_store_name(Table::GrantCounts, key))
    }

    /// Lists the grants on `key`.
    pub fn list_grants(
        &self,
        key: &KeyName,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<GrantRecord>, Failure> {
        self.list(Table::Grants, &key_components(key), after, limit)
    }

    /// Whether `cursor` belongs to the list of grants on `key`.
    pub fn is_cursor_of_grants(&self, key: &KeyName, cursor: &Cursor) -> bool {
        self.is_cursor_under(Table::Grants, &key_components(key), cursor)
    }

    /// Lists the grants on `key` to `grantee`.
    pub fn list_grants_to(
        &self,
        key: &KeyName,
        grantee: &GrantParty,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<GrantRecord>, Failure> {
        let name = GranteeName::new(key, grantee);
        let page =
            self.list::<GrantReference>(Table::GranteeGrants, &name.components(), after, limit)?;
        Ok(Listed {
            records: self.grants(&page.records)?,
            next: page.next,
        })
    }

    /// Whether `cursor` belongs to the list of grants on `key` to `grantee`.
    pub fn is_cursor_of_grants_to(
        &self,
        key: &KeyName,
        grantee: &GrantParty,
        cursor: &Cursor,
    ) -> bool {
        let name = GranteeName::new(key, grantee);
        self.is_cursor_under(Table::GranteeGrants, &name.components(), cursor)
    }

    /// Calls `look` with the id and terms of each grant on `key` to `grantee`, until it breaks.
    ///
    /// The grants are cached, unless the grantee has very many on this key. The grants of other
    /// grantees are not read.
    ///
    /// # Errors
    /// [`Failure::Long`] if there are too many to cache and this thread must not run long reads.
    pub fn for_each_grant_to(
        &self,
        key: &KeyName,
        grantee: &GrantParty,
        mut look: impl FnMut(&GrantId, &GrantTerms) -> ControlFlow<()>,
    ) -> Result<(), Failure> {
        let name = GranteeName::new(key, grantee);
        let granted = cached(&self.grantees, &name, || {
            self.granted(key, grantee).map(Some)
        })?;
        // The look-up always yields an entry, even if it has no grants.
        match &*granted.ok_or(Cause::Invariant("the cache of grants has no entry"))? {
            Granted::All(grants) => {
                let _ = grants.iter().try_for_each(|(id, terms)| look(id, terms));
                Ok(())
            }
            Granted::Many if aside::is_request_thread() => Err(Failure::Long),
            Granted::Many => self.read_grants_to(key, grantee, &mut look),
        }
    }

    /// Builds the cache entry for the grants on `key` to `grantee`.
    fn granted(&self, key: &KeyName, grantee: &GrantParty) -> Result<Granted, Failure> {
        let page = self.list_grants_to(key, grantee, None, KEPT_GRANTS_MAX)?;
        let grants = page.records.into_iter();
        let grants: Vec<_> = grants.map(|grant| (grant.id, grant.terms)).collect();
        let bytes: usize = grants.iter().map(|(_, terms)| terms.to_bytes().len()).sum();
        Ok(match page.next {
            None if bytes <= KEPT_BYTES_MAX => Granted::All(grants),
            _ => Granted::Many,
        })
    }

    fn read_grants_to(
        &self,
        key: &KeyName,
        grantee: &GrantParty,
        look: &mut impl FnMut(&GrantId, &GrantTerms) -> ControlFlow<()>,
    ) -> Result<(), Failure> {
        let mut after = None;
        loop {
            let page = self.list_grants_to(key, grantee, after.as_ref(), READ_AT_ONCE)?;
            let seen = page
                .records
                .iter()
                .try_for_each(|grant| look(&grant.id, &grant.terms));
            after = page.next;
            if seen.is_break() || after.is_none() {
                return Ok(());
            }
        }
    }

    /// Lists the grants that have this retiring principal.
    pub fn list_retirable_grants(
        &self,
        retiring: &Retiring<'_>,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Listed<GrantRecord>, Failure> {
        let leading = retiring.components();
        let page = self.list::<GrantReference>(Table::RetirableGrants, &leading, after, limit)?;
        Ok(Listed {
            records: self.grants(&page.records)?,
            next: page.next,
        })
    }

    /// Reads the grants that an index refers to, skipping those deleted since the index was read.
    fn grants(&self, named: &[GrantReference]) -> Result<Vec<GrantRecord>, Failure> {
        let found = named.iter();
        let found = found.map(|named| self.grant(&named.key_name(), &named.id));
        found.filter_map(Result::transpose).collect()
    }

    /// Whether `cursor` belongs to the list of grants that a principal may retire.
    pub fn is_cursor_of_retirable_grants(&self, retiring: &Retiring<'_>, cursor: &Cursor) -> bool {
        self.is_cursor_under(Table::RetirableGrants, &retiring.components(), cursor)
    }

    /// Encrypts a grant reference into a token that only this store can decrypt. Every token is
    /// unique.
    pub(crate) fn seal_grant_token(&self, grant: &GrantReference) -> Vec<u8> {
        self.store.seal_value(TOKEN_PURPOSE, &grant.to_bytes())
    }

    /// Decrypts a grant token, or returns `None` if it is not a valid one.
    pub(crate) fn open_grant_token(&self, token: &[u8]) -> Option<GrantReference> {
        let bytes = self.store.open_value(TOKEN_PURPOSE, token)?;
        GrantReference::from_bytes(&bytes).ok()
    }

    /// Adds a new grant to `changes`.
    ///
    /// # Errors
    /// LimitExceededException if its key already has `grants_max` grants.
    // The number of grants is kept in a separate record. It is exact because every change to a
    // key's grants rewrites it, and it saves listing the grants. The record is never deleted before
    // its key: a recreated record could repeat a version that a concurrent commit still expects.
    pub fn add_grant(
        &self,
        changes: Changes,
        grant: &GrantRecord,
        grants_max: u32,
    ) -> Result<Changes, Failure> {
        let key = grant.key_name();
        let count = self.grant_count(&key)?;
        let (expect, grants) = count.map_or((Expect::Absent, 0), |count| {
            (Expect::At(count.version), count.record.grants)
        });
        if grants >= grants_max {
            let text = text::too_many_grants(grants_max, grants);
            return Err(refuse_with(KmsException::LimitExceeded, text));
        }
        let count = GrantCountRecord { grants: grants + 1 };
        Ok(changes
            .put_grant(grant)
            .put_grant_count(&key, expect, count))
    }

    /// Adds the removal of `grants`, which must all be on `key`, to `changes`.
    pub fn remove_grants(
        &self,
        changes: Changes,
        key: &KeyName,
        grants: &[GrantRecord],
    ) -> Result<Changes, Failure> {
        let count = self
            .grant_count(key)?
            .ok_or(Cause::Inconsistent("a key's count of grants is missing"))?;
        let gone = u32::try_from(grants.len())
            .map_err(|_| Cause::Invariant("too many grants are removed at once"))?;
        let left = count
            .record
            .grants
            .checked_sub(gone)
            .ok_or(Cause::Inconsistent("a key's count of grants is wrong"))?;
        let expect = Expect::At(count.version);
        let mut changes = changes.put_grant_count(key, expect, GrantCountRecord { grants: left });
        for grant in grants {
            changes = changes.delete_grant(grant);
            // A grant that predates the index by grantee may not be in that index yet, and must
            // still be removable. Delete its entry only if there is one.
            if self
                .read::<GrantReference>(&grantee_store_name(grant))?
                .is_some()
            {
                changes = changes.delete_grantee(grant);
            }
        }
        Ok(changes)
    }

    /// Adds each readable grant to the index of grants by grantee, if it is missing there because
    /// it is older than that index.
    pub async fn index_grantees(&self) -> Result<(), Failure> {
        let mut after = None;
        loop {
            let page = self.list_readable::<GrantRecord>(
                Table::Grants,
                &[],
                after.as_ref(),
                INDEXED_AT_ONCE,
            )?;
            let mut changes = Changes::default();
            for grant in page.records.iter().map(|stored| &stored.record) {
                let name = grantee_store_name(grant);
                if let Some(None) = skip_damage(self.read::<GrantReference>(&name))? {
                    changes = changes.put_grantee(grant);
                }
            }
            after = page.next;
            self.commit(changes).await?;
            if after.is_none() {
                return Ok(());
            }
        }
    }
}

impl Changes {
    fn put_grant(self, grant: &GrantRecord) -> Self {
        let key = grant.key_name();
        let mut changes = self
            .put(grant_store_name(&key, &grant.id), Expect::Absent, grant)
            .put_grantee(grant);
        if let Some(name) = retirable_store_name(grant) {
            changes = changes.put(name, Expect::Absent, &grant.reference());
        }
        if let Some(name) = named_grant_store_name(&key, &grant.terms) {
            let named = NamedGrantRecord { id: grant.id };
            changes = changes.put(name, Expect::Absent, &named);
        }
        changes
    }

    pub fn put_grantee(self, grant: &GrantRecord) -> Self {
        let name = grantee_store_name(grant);
        self.put(name, Expect::Absent, &grant.reference())
            .touching_grantee(grant)
    }

    fn delete_grant(self, grant: &GrantRecord) -> Self {
        let key = grant.key_name();
        let mut changes = self.delete(grant_store_name(&key, &grant.id), ONLY_VERSION);
        if let Some(name) = retirable_store_name(grant) {
            changes = changes.delete(name, ONLY_VERSION);
        }
        if let Some(name) = named_grant_store_name(&key, &grant.terms) {
            changes = changes.delete(name, ONLY_VERSION);
        }
        changes
    }

    fn delete_grantee(self, grant: &GrantRecord) -> Self {
        self.delete(grantee_store_name(grant), ONLY_VERSION)
            .touching_grantee(grant)
    }

    fn touching_grantee(self, grant: &GrantRecord) -> Self {
        let name = GranteeName::new(&grant.key_name(), &grant.terms.grantee);
        self.touching(Invalidation::Grantee(name))
    }

    pub fn put_grant_count(self, key: &KeyName, expect: Expect, count: GrantCountRecord) -> Self {
        self.put(key_store_name(Table::GrantCounts, key), expect, &count)
    }

    /// Deletes the count of a key that has no grants left. Call it when the key is deleted.
    pub(crate) fn delete_grant_count(self, key: &KeyName, version: u64) -> Self {
        self.delete(key_store_name(Table::GrantCounts, key), version)
    }
}

pub fn grant_store_name(key: &KeyName, id: &GrantId) -> Name {
    let [account, region, key] = key_components(key);
    Name::new(Table::Grants, &[account, region, key, id])
}

fn grantee_store_name(grant: &GrantRecord) -> Name {
    let name = GranteeName::new(&grant.key_name(), &grant.terms.grantee);
    let [account, region, key, grantee] = name.components();
    Name::new(
        Table::GranteeGrants,
        &[account, region, key, grantee, &grant.id],
    )
}

fn named_grant_store_name(key: &KeyName, terms: &GrantTerms) -> Option<Name> {
    terms.name.as_ref()?;
    let [account, region, key] = key_components(key);
    let terms = terms.to_bytes();
    Some(Name::new(
        Table::NamedGrants,
        &[account, region, key, &terms],
    ))
}

/// Returns the grant's entry in the index by retiring principal. Returns `None` if the grant has no
/// retiring principal, or if that principal is an AWS service, which has no account.
fn retirable_store_name(grant: &GrantRecord) -> Option<Name> {
    let party = grant.terms.retiring.as_ref()?;
    let retiring = Retiring {
        account: party.account()?,
        region: &grant.region,
        principal: party.index_name(),
    };
    let [account, region, principal] = retiring.components();
    Some(Name::new(
        Table::RetirableGrants,
        &[account, region, principal, &grant.id],
    ))
}

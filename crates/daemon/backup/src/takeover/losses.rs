//! Names the keys and revocations that are lost if one of two stores is kept.
//!
//! The common ancestor is unknown, so a record that one side lacks may be new or deleted. It is listed
//! with the worse of the two meanings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strongroom_base::hex;
use strongroom_core::catalog::{Catalog, Loss};
use strongroom_core::storage::journal::{holds_access, holds_changes};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::{
    AccessKeyRecord, AccountRecord, AliasRecord, BucketRecord, GrantRecord, GroupRecord, KeyRecord,
    KeyState, ManagedPolicyRecord, Record, RoleRecord, UserRecord,
};
use strongroom_store::{Engine, Entry, Name, SCAN_ENTRIES_MAX, SealedStore, StoreError, Table};

/// The most entries that one listing names.
const LISTED_MAX: usize = 10_000;

/// The cost of discarding one side.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// Key material and secret values that only the discarded side has, or does not delete.
    pub keys: Listing,
    /// Access that only the kept side may allow.
    pub revocations: Listing,
    /// The number of other differing records, by table.
    pub other: BTreeMap<String, usize>,
}

/// The first entries of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing {
    /// The number of all entries.
    pub count: usize,
    /// Each begins with an ARN or another name.
    pub items: Vec<String>,
}

impl Listing {
    fn add(&mut self, item: String) {
        self.count += 1;
        if self.items.len() < LISTED_MAX {
            self.items.push(item);
        }
    }
}

/// Returns the losses if the store is kept, and if the journal is. `rows` would turn `own` into the
/// store of `journal`.
pub(super) fn describe(
    catalog: &Catalog,
    journal: &SealedStore,
    own: &dyn Engine,
    rows: BTreeMap<Vec<u8>, Option<Entry>>,
    has_other_seal: bool,
) -> Result<(Losses, Losses), StoreError> {
    let tables = &catalog.store_tables();
    let mut sides = [Losses::default(), Losses::default()];
    let policy_owners = policy_owners(journal, &rows).unwrap_or_default();
    for (key, theirs) in rows {
        let table = tables
            .iter()
            .copied()
            .find(|table| key.first() == Some(&table.number()));
        let Some(table) = table.filter(|table| holds_changes(table.number())) else {
            continue;
        };
        // A damaged record is as good as absent.
        let open = |entry: Option<Entry>| {
            let Entry { version, value } = entry?;
            Some(journal.open(&key, version, &value).ok()?.bytes)
        };
        let ours = match own.get(&key) {
            Err(StoreError::Damaged) => None,
            read => read?,
        };
        let (ours, theirs) = (open(ours), open(theirs));
        if ours == theirs {
            continue;
        }
        let owner = policy_owners.get(&key);
        for (losses, (kept, discarded)) in
            sides.iter_mut().zip([(&ours, &theirs), (&theirs, &ours)])
        {
            losses.add(
                catalog,
                table,
                Row {
                    kept: kept.as_deref(),
                    discarded: discarded.as_deref(),
                },
                owner.map(String::as_str),
            );
        }
    }
    for losses in &mut sides {
        losses.summarize(tables);
        if has_other_seal {
            losses
                .revocations
                .add("hsm.seal: the slots or domain keys differ".to_owned());
        }
    }
    Ok(sides.into())
}

/// Returns the ARN of the key of each differing key policy, whose record does not name it.
fn policy_owners(
    journal: &SealedStore,
    rows: &BTreeMap<Vec<u8>, Option<Entry>>,
) -> Result<BTreeMap<Vec<u8>, String>, StoreError> {
    let (mut owners, mut after) = (BTreeMap::new(), None);
    let mut has_more = rows
        .keys()
        .any(|key| key.first() == Some(&Table::Policies.number()));
    while has_more {
        let page = journal.scan(Table::Keys, &[], after.as_ref(), SCAN_ENTRIES_MAX)?;
        for key in page
            .records
            .iter()
            .flat_map(|record| KeyRecord::from_bytes(&record.bytes))
        {
            let name =
                [key.account.as_str(), key.region.as_str(), key.id.as_str()].map(str::as_bytes);
            let row = journal.store_key(&Name::new(Table::Policies, &name))?;
            if rows.contains_key(&row) {
                owners.insert(row, KeyName::of(&key).arn());
            }
        }
        (has_more, after) = (page.next.is_some(), page.next);
    }
    Ok(owners)
}

/// The two versions of a record.
#[derive(Clone, Copy)]
struct Row<'r> {
    kept: Option<&'r [u8]>,
    discarded: Option<&'r [u8]>,
}

impl Row<'_> {
    fn decode<R: Record>(self) -> (Option<R>, Option<R>) {
        [self.kept, self.discarded]
            .map(|bytes| R::from_bytes(bytes?).ok())
            .into()
    }

    fn name<R: Record>(self, name: impl FnOnce(R) -> String) -> Option<String> {
        self.decode().0.map(name)
    }
}

/// Returns what a difference in `table` can lose, if another crate defines its records.
fn counted_keys(table: Table) -> Option<&'static str> {
    match table {
        Table::HsmRecords => Some("keys, users or settings in HSMs"),
        Table::ManagedCertificates => Some("certificates with private keys"),
        Table::CertificateAuthorities => Some("certificate authorities"),
        Table::ServiceKeys => Some("keys of services, such as that of SSE-S3"),
        Table::Service(declared) => declared.holds,
        _ => None,
    }
}

impl Losses {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns whether the kept side lacks key material or a secret value already.
    pub(super) fn has_absent_keys(&self) -> bool {
        let items = self.keys.items.iter();
        self.keys.count
            > items
                .filter(|it| it.ends_with(Loss::PENDING_DELETION))
                .count()
    }

    fn add(&mut self, catalog: &Catalog, table: Table, row: Row<'_>, policy_owner: Option<&str>) {
        let before = self.keys.count + self.revocations.count;
        let comparisons = catalog
            .definitions()
            .flat_map(|service| service.comparisons);
        let mut is_compared = false;
        for (_, compare) in comparisons.filter(|(own, _)| *own == table) {
            is_compared = true;
            let loss = compare(row.kept, row.discarded);
            loss.value.into_iter().for_each(|item| self.keys.add(item));
            loss.revocation
                .into_iter()
                .for_each(|item| self.revocations.add(item));
        }
        let access = match table {
            Table::Keys => {
                self.add_key(row);
                None
            }
            Table::Policies => policy_owner
                .filter(|_| row.kept.is_some())
                .map(|arn| format!("the policy of {arn}")),
            Table::Grants => row.name(|grant: GrantRecord| {
                format!("grant {} of key {}", hex::encode(&grant.id), grant.key)
            }),
            Table::AccessKeys => row.name(|key: AccessKeyRecord| {
                format!("access key {} of account {}", key.id, key.account)
            }),
            Table::Users => row.name(|UserRecord { entity, .. }| {
                format!("user {} of account {}", entity.name, entity.account)
            }),
            Table::Groups => row.name(|GroupRecord { entity, .. }| {
                format!("group {} of account {}", entity.name, entity.account)
            }),
            Table::Roles => row.name(|RoleRecord { entity, .. }| {
                format!("role {} of account {}", entity.name, entity.account)
            }),
            Table::ManagedPolicies => row.name(|ManagedPolicyRecord { entity, .. }| {
                format!("policy {} of account {}", entity.name, entity.account)
            }),
            Table::Accounts => row.name(|account: AccountRecord| format!("account {}", account.id)),
            Table::Aliases => {
                row.name(|alias: AliasRecord| format!("{} for key {}", alias.name, alias.target))
            }
            Table::Buckets => row.name(|bucket: BucketRecord| format!("bucket {}", bucket.name)),
            // Nothing describes these records, so any difference may undo a revocation.
            _ if holds_access(table.number()) && !is_compared && counted_keys(table).is_none() => {
                return *self.other.entry(undescribed(table)).or_default() += 1;
            }
            _ => None,
        };
        if let Some(name) = access {
            let state = if row.discarded.is_some() {
                "differs"
            } else {
                Loss::ABSENT
            };
            self.revocations.add(format!("{name}: {state}"));
        }
        if row.kept.is_none() && counted_keys(table).is_some() {
            *self.other.entry(absent_from(table)).or_default() += 1;
        } else if self.keys.count + self.revocations.count == before {
            *self.other.entry(format!("{table:?}")).or_default() += 1;
        }
    }

    fn add_key(&mut self, row: Row<'_>) {
        let (kept, Some(discarded)) = row.decode::<KeyRecord>() else {
            if let Some(arn) = row.name(|key| KeyName::of(&key).arn()) {
                self.revocations.add(format!("{arn}: {}", Loss::ABSENT));
            }
            return;
        };
        let arn = KeyName::of(&discarded).arn();
        let Some(kept) = kept else {
            return self.keys.add(arn);
        };
        let mut materials = discarded
            .materials
            .iter()
            .filter(|material| material.token.is_some());
        if materials.any(|material| {
            !kept
                .materials
                .iter()
                .any(|own| own.id == material.id && own.token.is_some())
        }) {
            self.keys.add(format!("{arn}: a rotation or import"));
        }
        if kept.deletion.is_some()
            && discarded
                .deletion
                .is_none_or(|date| Some(date) > kept.deletion)
        {
            self.keys.add(format!("{arn}: {}", Loss::PENDING_DELETION));
        }
        if kept.state != discarded.state && discarded.state != KeyState::Enabled {
            self.revocations.add(format!(
                "{arn}: is {:?} instead of {:?}",
                kept.state, discarded.state
            ));
        }
        if kept.policy != discarded.policy || kept.tags != discarded.tags {
            self.revocations
                .add(format!("{arn}: its policy or tags differ"));
        }
    }

    /// Moves the counts that stand for keys or revocations to those lists, and sorts them.
    fn summarize(&mut self, tables: &[Table]) {
        self.keys.items.sort();
        self.revocations.items.sort();
        for &table in tables {
            if let Some(count) = self.other.remove(&undescribed(table)) {
                self.revocations.add(match table {
                    Table::Revocations => format!("revocations of certificates: {count} differ"),
                    _ => format!("records of {table:?}: {count} differ"),
                });
            }
            let Some(kind) = counted_keys(table) else {
                continue;
            };
            if let Some(count) = self.other.remove(&absent_from(table)) {
                self.keys
                    .add(format!("{kind}: {count} that only the discarded side has"));
            }
            if let Some(count) = self.other.remove(&format!("{table:?}")) {
                self.revocations.add(format!(
                    "{kind}: {count} differ, which can also lose a key if both sides have created \
                     one"
                ));
            }
        }
    }
}

fn absent_from(table: Table) -> String {
    format!("absent from {table:?}")
}

fn undescribed(table: Table) -> String {
    format!("undescribed in {table:?}")
}

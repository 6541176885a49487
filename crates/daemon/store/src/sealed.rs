//! Encrypted, named records on top of any engine. A pseudo-random function turns names into keys,
//! and values are encrypted. The engine must never see a name or a value in plaintext.

use std::fmt;
use std::sync::Arc;

use strongroom_base::{Random, Secret};
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::{aead, kdf};

use crate::engine::{
    COMMIT_WRITES_MAX, Change, Commit, Engine, Entry, Expect, Health, KEY_BYTES_MAX, Outcome,
    Pending, StoreError, VALUE_BYTES_MAX, Write,
};
use crate::version::{Marker, StoreVersion};

/// The most components of a name.
pub const COMPONENTS_MAX: usize = (KEY_BYTES_MAX - 1) / COMPONENT_BYTES;
/// The longest record.
pub const RECORD_BYTES_MAX: usize = VALUE_BYTES_MAX - 1 - SALT_BYTES - TAG_BYTES;

const FORMAT: u8 = 1;
const COMPONENT_BYTES: usize = 16;
const SALT_BYTES: usize = 24;
const TAG_BYTES: usize = 16;
const LABEL: &[u8] = b"strongroom record v1";
const VALUE_LABEL: &[u8] = b"strongroom value v1";
/// Each record has its own key, derived from its salt, so no key uses the nonce twice.
const NONCE: [u8; 12] = [0; 12];

macro_rules! tables {
    ($($(#[$doc:meta])* $name:ident = $number:literal,)*) => {
        /// The kind of a record; the numbers are stored.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Table {
            $($(#[$doc])* $name,)*
            /// A table that a service declares.
            Service(&'static ServiceTable),
        }

        impl Table {
            /// The tables that no service declares. The server's catalog lists all.
            pub const BUILT_IN: &[Self] = &[$(Self::$name),*];

            /// Returns the first byte of the table's stored keys.
            pub const fn number(self) -> u8 {
                match self {
                    $(Self::$name => $number,)*
                    Self::Service(table) => table.number,
                }
            }
        }

        impl fmt::Debug for Table {
            fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
                out.write_str(match self {
                    $(Self::$name => stringify!($name),)*
                    Self::Service(table) => table.name,
                })
            }
        }
    };
}

/// A table that only one service reads and writes.
#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServiceTable {
    /// The first byte of the table's keys. It is stored, so it must never change. A test of the
    /// server checks that it is unique.
    pub number: u8,
    /// Its name in reports of damage.
    pub name: &'static str,
    /// If the table holds keys or secret values, their name in the plural. When an operator must
    /// choose between two histories, the report of losses counts the table's differing rows under
    /// this name. Use `None` if that report already names the service's losses individually.
    pub holds: Option<&'static str>,
}

tables! {
    /// Account, Region, key id -> metadata of a key.
    Keys = 1,
    /// Account, Region, key id -> key policy.
    Policies = 2,
    /// Account, Region, alias -> key id.
    Aliases = 3,
    /// Account, Region, key id, alias -> nothing.
    KeyAliases = 4,
    /// Region, material id -> key.
    Materials = 5,
    /// Account -> creation date and guardrail.
    Accounts = 6,
    /// Access key id -> its owner and secret.
    AccessKeys = 7,
    /// Account, Region, key id -> timer of a key.
    Timers = 8,
    /// Nothing -> domain time.
    Clock = 9,
    /// Event id -> audit record.
    Outbox = 10,
    /// Account, Region, key id, grant id -> grant.
    Grants = 11,
    /// Account, Region, retiring principal, grant id -> key and grant id.
    RetirableGrants = 12,
    /// Account, Region, key id, name and terms of a grant -> grant id.
    NamedGrants = 13,
    /// Account, Region, key id -> number of grants.
    GrantCounts = 14,
    /// Account, Region, key id -> the last use of a key.
    KeyUsage = 15,
    /// Account, user name in lower case -> user.
    Users = 16,
    /// Account, group name in lower case -> group.
    Groups = 17,
    /// Account, role name in lower case -> role.
    Roles = 18,
    /// Account, name of a managed policy in lower case -> managed policy.
    ManagedPolicies = 19,
    /// Unique id -> the user, group, role or managed policy that has it.
    Entities = 20,
    /// Account, Region, key id, grantee, grant id -> key and grant id. A record with the empty name
    /// marks this index as complete.
    GranteeGrants = 21,
    /// Id of a key -> a key that signs the audit log.
    AuditKeys = 22,
    /// Account, home Region, name -> trail.
    Trails = 23,
    /// Account, home Region, name of a trail, source Region -> delivery progress.
    TrailDeliveries = 24,
    /// Account, Region, series, hour or day -> samples of that period.
    Samples = 25,
    /// Account, Region, series -> the times for which the series has samples.
    Series = 26,
    /// Nothing -> progress of the event stream to the syslog receiver.
    Stream = 27,
    /// Account, host and path of an identity provider -> the account's settings for the provider.
    OidcProviders = 40,
    /// Issuer, discovery URL -> the public keys that were last fetched from an identity provider.
    OidcKeySets = 160,
    /// Issuer -> an identity provider that an operator has added for all accounts.
    AddedProviders = 161,
    /// Account, name in lower case -> instance profile.
    InstanceProfiles = 28,
    /// Unique id of a user -> password verifier.
    LoginProfiles = 29,
    /// Unique id of a user, or id of an account for its root; certificate id -> signing certificate.
    SigningCertificates = 30,
    /// Unique id of a user, key id -> SSH public key.
    SshPublicKeys = 31,
    /// Account -> its alias and password policy.
    AccountSettings = 32,
    /// Alias of an account -> the account.
    AccountAliases = 33,
    /// Name -> bucket of S3.
    Buckets = 41,
    /// Account, name of a bucket -> marker that the account owns the bucket.
    OwnedBuckets = 42,
    /// Principal of a service -> the key that it owns.
    ServiceKeys = 43,
    /// Account, path and name -> MFA device.
    MfaDevices = 36,
    /// Unique id of a user, path and name of a device -> marker that the user has the device.
    UserMfaDevices = 37,
    /// Storage id of an HSM cluster, record number -> record.
    HsmRecords = 51,
    /// Storage id of an HSM cluster -> the head (latest state) of its records.
    HsmHeads = 52,
    /// Account, Region, id -> cluster of HSMs.
    HsmClusters = 53,
    /// Account, Region, id -> backup of a cluster of HSMs.
    HsmBackups = 54,
    /// Id of the content of HSM backups, part number -> backed-up records.
    HsmBackupParts = 55,
    /// Nothing -> the object store that the S3 gateways of all nodes use.
    ObjectStore = 56,
    /// Nothing -> the last commit of the shared store that this copy holds.
    Head = 60,
    /// Nothing -> the recent terms of the shared store: the periods in which one node led.
    Terms = 61,
    /// Nothing -> the nodes that share the store.
    Nodes = 62,
/// Nothing -> the bytes that accounts have written to a nearly full shared store.
SpaceShares = 64,
    /// Version and reason, both stored in plaintext -> nothing; see [`Marker`].
    Version = 63,
    /// Account, Region, name -> secret of Secrets Manager, without its values.
    Secrets = 80,
    /// Id of a value -> the encrypted value of one version of a secret.
    SecretValues = 81,
    /// Account, Region, name -> when a secret needs attention.
    SecretTimers = 82,
    /// Id of the first value in the list -> list of values that no secret refers to any more, and
    /// that are still to be deleted.
    DiscardedSecretValues = 83,
    /// Account, Region, id -> custom key store.
    KeyStores = 90,
    /// Account, Region, key store, key or external key -> marker that a KMS key is in the store.
    KeyStoreKeys = 91,
    /// Account, Region, key store, key -> an HSM key that is still to be destroyed.
    DiscardedHsmKeys = 92,
    /// Access key id -> the account of a deleted access key, if the id does not encode that
    /// account.
    DeletedAccessKeys = 100,
    /// Access key id, or unique id of a role -> its last use.
    CredentialUsage = 101,
    /// Unique id of a user, or access key id of a session -> marker that the sessions it started
    /// have ended.
    EndedSessions = 102,
    /// Account, Region, name -> CloudWatch alarm.
    Alarms = 110,
    /// Account, position in a ring buffer -> item of the history of the account's alarms.
    AlarmHistory = 111,
    /// Topic, name of an alarm, message id -> notification that awaits delivery.
    AlarmNotifications = 112,
    /// Nothing -> the last minute for which all alarms were evaluated.
    AlarmProgress = 113,
    /// Account, partition, name -> CloudWatch dashboard, without its body.
    Dashboards = 114,
    /// Account, partition, name -> body of a dashboard.
    DashboardBodies = 115,
    /// Account, Region, metric -> unit and last use of a custom metric.
    CustomMetrics = 116,
    /// Account, kind -> number of alarms, dashboards or custom metrics.
    CloudWatchCounts = 117,
    /// Account, Region, id -> certificate authority.
    CertificateAuthorities = 120,
    /// Id of a certificate authority -> its account and Region.
    CertificateAuthorityIds = 121,
    /// Id of a certificate authority, serial number -> certificate.
    Certificates = 122,
    /// Id of a certificate authority, serial number -> revocation.
    Revocations = 123,
    /// Id of a certificate authority, hash of a request -> the serial number that it was issued.
    CertificateRequests = 124,
    /// Id of a certificate authority -> the permission of Certificate Manager to renew with it.
    CertificatePermissions = 125,
    /// Account, Region, id -> ACME endpoint.
    AcmeEndpoints = 130,
    /// Id of an ACME endpoint, id -> domain validation.
    AcmeDomains = 131,
    /// Id of an ACME endpoint, id -> external account binding.
    AcmeBindings = 132,
    /// Id of an ACME endpoint, id -> ACME account.
    AcmeAccounts = 133,
    /// Id of an ACME endpoint, thumbprint of a key -> the ACME account that has it.
    AcmeAccountKeys = 134,
    /// Id of an ACME endpoint, id -> order.
    AcmeOrders = 135,
    /// Account, Region, id -> certificate of Certificate Manager, with its encrypted key.
    ManagedCertificates = 136,
    /// Nothing -> the last scheduled backup.
    Backups = 140,
    /// Nothing -> the last restore, and whether an operator has resumed the server since.
    Restores = 141,
    /// Nothing -> the writers of the backup journal, and whether a standby has ended it.
    Journal = 142,
    /// Random id -> marker that key material was committed before the backup journal had a copy.
    Uncopied = 143,
    /// Nothing -> the audit logs of present and former nodes.
    AuditLogs = 150,
    /// Nothing -> the standbys that have answered calls.
    Standbys = 151,
    /// Nothing -> the custodians of unseal shares.
    Custodians = 152,
    /// Cluster id -> the token label of a restored HSM cluster.
    HsmLabels = 200,
    /// Storage id of an HSM cluster, handle -> the last use of a key.
    HsmKeyUsage = 201,
    /// Storage id of an HSM cluster -> the periods for which the audit log has the uses of its keys.
    HsmUseCoverage = 202,
    /// Account, ARN of a resource, ARN of a key -> marker that the resource has data under the key.
    UsedKeys = 230,
    /// ARN of a key -> the accounts whose live data needed it when it was pending deletion.
    NeededKeys = 231,
    /// Table, shard, page -> last uses of keys and credentials that are not yet in the main store.
    /// Only a server's local store has these rows.
    DeferredUses = 232,
    /// Account, Region, key id -> when the key's imported material expired. The row stays until the
    /// key has all its material again.
    ExpiredKeys = 240,
}

/// The plaintext name of a record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    table: Table,
    components: Vec<Vec<u8>>,
}

impl Name {
    /// Creates a name in `table`. If it has more than [`COMPONENTS_MAX`] components, every use of
    /// it fails with [`StoreError::TooLarge`].
    pub fn new(table: Table, components: &[&[u8]]) -> Self {
        Self {
            table,
            components: components.iter().map(|part| part.to_vec()).collect(),
        }
    }

    /// Returns its table.
    pub fn table(&self) -> Table {
        self.table
    }

    /// Returns its components.
    pub fn components(&self) -> &[Vec<u8>] {
        &self.components
    }
}

/// The keys of a sealed store.
pub struct StoreKeys {
    /// The key from which the encryption keys of values are derived.
    pub seal: Secret<[u8; 32]>,
    /// The HMAC key that hides names.
    pub name: Secret<[u8; 32]>,
}

/// A decrypted record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// Its version, at least 1.
    pub version: u64,
    /// Its content.
    pub bytes: Vec<u8>,
}

/// Where a scan stopped. Reveals neither names nor values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cursor(Vec<u8>);

impl Cursor {
    /// Restores a cursor from [`Cursor::as_bytes`]. Other bytes are harmless: they start the scan
    /// at an arbitrary position.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.to_vec())
    }

    /// Returns the cursor's serialized form.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

/// One page of a scan. The order of records is arbitrary but stable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordPage {
    /// The records.
    pub records: Vec<Record>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Cursor>,
}

/// One page of a scan that reports damaged records individually.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EachPage {
    /// The stored key of each record, with the record or its error.
    pub records: Vec<(Cursor, Result<Record, StoreError>)>,
    /// The cursor of the next page, if there is one.
    pub next: Option<Cursor>,
}

/// Changes that happen together or not at all.
#[derive(Clone, Debug, Default)]
pub struct Transaction {
    reads: Vec<(Name, Expect)>,
    writes: Vec<(Name, Expect, Option<Vec<u8>>)>,
    scanned_deletes: Vec<(Cursor, Expect)>,
}

impl Transaction {
    /// Creates an empty transaction.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the precondition `expect` on `name`, without writing it.
    pub fn read(mut self, name: Name, expect: Expect) -> Self {
        self.reads.push((name, expect));
        self
    }

    /// Writes `bytes` under `name`, with the precondition `expect`.
    pub fn put(mut self, name: Name, expect: Expect, bytes: Vec<u8>) -> Self {
        self.writes.push((name, expect, Some(bytes)));
        self
    }

    /// Deletes the record under `name`, with the precondition `expect`.
    pub fn delete(mut self, name: Name, expect: Expect) -> Self {
        self.writes.push((name, expect, None));
        self
    }

    /// Adds `marker`, which must be absent.
    pub fn set_marker(self, marker: Marker) -> Self {
        self.put(marker.name(), Expect::Absent, Vec::new())
    }

    /// Returns the table number of each write.
    pub fn tables(&self) -> impl Iterator<Item = u8> {
        let named = self.writes.iter().map(|(name, _, _)| name.table.number());
        let scanned = self.scanned_deletes.iter();
        named.chain(scanned.filter_map(|(place, _)| place.0.first().copied()))
    }

    /// As [`Self::tables`], but omits the writes that expect their record to be absent, such as
    /// creations.
    pub fn replaced_tables(&self) -> impl Iterator<Item = u8> {
        let named = self.writes.iter();
        let replaced = named.filter(|(_, expect, _)| *expect != Expect::Absent);
        let scanned = self.scanned_deletes.iter();
        replaced
            .map(|(name, _, _)| name.table.number())
            .chain(scanned.filter_map(|(place, _)| place.0.first().copied()))
    }

    /// Returns the record size of each write by name, or `None` where the write is a deletion.
    /// Deletions by [`Self::delete_scanned`] are omitted.
    pub fn sizes(&self) -> impl Iterator<Item = Option<usize>> {
        self.writes
            .iter()
            .map(|(_, _, bytes)| bytes.as_ref().map(Vec::len))
    }

    /// Returns the records that it writes to `table`.
    pub fn written(&self, table: Table) -> impl Iterator<Item = &[u8]> {
        let writes = self.writes.iter();
        let of_table = writes.filter(move |(name, _, _)| name.table == table);
        of_table.filter_map(|(_, _, bytes)| bytes.as_deref())
    }

    /// Returns each write by name, with its precondition and its record, or `None` for a deletion.
    pub fn writes(&self) -> impl Iterator<Item = (&Name, Expect, Option<&[u8]>)> {
        let writes = self.writes.iter();
        writes.map(|(name, expect, bytes)| (name, *expect, bytes.as_deref()))
    }

    /// Returns the names that it deletes.
    pub fn deleted_names(&self) -> Vec<Name> {
        let deletes = self.writes.iter().filter(|(_, _, bytes)| bytes.is_none());
        deletes.map(|(name, _, _)| name.clone()).collect()
    }

    /// Removes the record that [`SealedStore::scan_each`] returned at `place`.
    pub fn delete_scanned(mut self, place: Cursor, expect: Expect) -> Self {
        self.scanned_deletes.push((place, expect));
        self
    }
}

/// A store of sealed records.
pub struct SealedStore {
    engine: Arc<dyn Engine>,
    random: Arc<dyn Random>,
    seal: Arc<HmacSha256>,
    name: Arc<HmacSha256>,
}

impl SealedStore {
    /// Creates a store that encrypts records with `keys` and keeps them in `engine`. Salts come
    /// from `random`.
    pub fn new(engine: Arc<dyn Engine>, keys: &StoreKeys, random: Arc<dyn Random>) -> Self {
        Self {
            engine,
            random,
            seal: Arc::new(HmacSha256::new(keys.seal.expose())),
            name: Arc::new(HmacSha256::new(keys.name.expose())),
        }
    }

    /// Returns the engine, whose keys and values are sealed.
    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    /// Returns a store with the same keys on another engine.
    #[must_use]
    pub fn with_engine(&self, engine: Arc<dyn Engine>) -> Self {
        Self {
            engine,
            random: Arc::clone(&self.random),
            seal: Arc::clone(&self.seal),
            name: Arc::clone(&self.name),
        }
    }

    /// Returns the record under `name`, if any.
    pub fn get(&self, name: &Name) -> Result<Option<Record>, StoreError> {
        self.get_stored(&self.store_key(name)?)
    }

    /// Returns the precondition for replacing `name`, even if its record does not decrypt.
    pub fn expect_current(&self, name: &Name) -> Result<Expect, StoreError> {
        let entry = self.engine.get(&self.store_key(name)?)?;
        Ok(entry.map_or(Expect::Absent, |entry| Expect::At(entry.version)))
    }

    /// Returns the record under a key of the engine; see [`SealedStore::store_key`].
    pub fn get_stored(&self, key: &[u8]) -> Result<Option<Record>, StoreError> {
        let entry = self.engine.get(key)?;
        entry
            .map(|entry| self.open(key, entry.version, &entry.value))
            .transpose()
    }

    /// Returns whether the store has `marker`. The row is not decrypted, because the anchor already
    /// authenticates which rows exist.
    pub fn has_marker(&self, marker: Marker) -> Result<bool, StoreError> {
        Ok(self.engine.get(&marker.key())?.is_some())
    }

    /// Returns the newest version to which an upgrade was finalized.
    pub fn version(&self) -> Result<StoreVersion, StoreError> {
        StoreVersion::of_markers(|marker| match marker {
            Marker::Finalized(_) => self.has_marker(marker),
            Marker::Restored => Ok(false),
        })
    }

    /// Returns the commit that gives an empty store the newest version, or `None` if the store is
    /// not empty.
    pub fn initial_commit(&self) -> Result<Option<Commit>, StoreError> {
        if !self.engine.scan(&[], None, 1)?.entries.is_empty() {
            return Ok(None);
        }
        let marker = Marker::Finalized(StoreVersion::NEWEST);
        self.seal_transaction(Transaction::new().set_marker(marker))
            .map(Some)
    }

    /// Returns the records of `table` whose names start with the components `leading`, after the
    /// cursor `after`. One damaged record fails the page with [`StoreError::Damaged`], because a
    /// list must not silently omit it.
    pub fn scan(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<RecordPage, StoreError> {
        let page = self.scan_each(table, leading, after, limit)?;
        let records = page.records.into_iter().map(|(_, record)| record);
        Ok(RecordPage {
            records: records.collect::<Result<_, _>>()?,
            next: page.next,
        })
    }

    /// Like [`SealedStore::scan`], for callers that can skip damaged records. Returns each record
    /// or its error, with its stored key.
    pub fn scan_each(
        &self,
        table: Table,
        leading: &[&[u8]],
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<EachPage, StoreError> {
        let prefix = self.store_key(&Name::new(table, leading))?;
        let after = after.map(Cursor::as_bytes);
        let page = self.engine.scan_each(&prefix, after, limit)?;
        let open = |(key, entry): (Vec<u8>, Option<Entry>)| {
            let entry = entry.ok_or(StoreError::Damaged);
            let record = entry.and_then(|entry| self.open(&key, entry.version, &entry.value));
            (Cursor(key), record)
        };
        let records: Vec<_> = page.entries.into_iter().map(open).collect();
        let last = records.last().map(|(key, _)| key.clone());
        Ok(EachPage {
            records,
            next: last.filter(|_| page.more),
        })
    }

    /// Starts to commit `transaction`, see [`Engine::commit`]. The key in a conflict is the stored
    /// one, see [`SealedStore::store_key`].
    pub fn commit(&self, transaction: Transaction) -> Pending {
        match self.seal_transaction(transaction) {
            Ok(commit) => self.engine.commit(commit),
            Err(error) => Pending::ready(Err(error)),
        }
    }

    /// Starts a commit that [`SealedStore::seal_transaction`] made, see [`Engine::commit_with_note`].
    pub fn commit_with_note(&self, commit: Commit, note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.engine.commit_with_note(commit, note)
    }

    /// As [`SealedStore::commit_with_note`], see [`Engine::commit_with_reserve`].
    pub fn commit_with_reserve(&self, commit: Commit, note: &dyn Fn() -> Vec<u8>) -> Pending {
        self.engine.commit_with_reserve(commit, note)
    }

    /// Deletes all records outside the tables `kept`, in as many commits as necessary, after all
    /// earlier commits have ended. The caller must prevent concurrent commits: they would cause
    /// [`StoreError::Busy`], or their records would survive.
    pub async fn clear(&self, kept: &[Table]) -> Result<(), StoreError> {
        self.engine.commit(Commit::default()).await?;
        let is_kept = |key: &[u8]| {
            kept.iter()
                .any(|table| key.first() == Some(&table.number()))
        };
        let mut after = None;
        loop {
            let page = self.engine.scan(&[], after.as_deref(), COMMIT_WRITES_MAX)?;
            after = page.entries.last().map(|(key, _)| key.clone());
            let gone = page.entries.into_iter().filter(|(key, _)| !is_kept(key));
            let delete = |(key, entry): (Vec<u8>, Entry)| Write {
                key,
                expect: Expect::At(entry.version),
                change: Change::Delete,
            };
            let commit = Commit {
                reads: Vec::new(),
                writes: gone.map(delete).collect(),
            };
            if let Outcome::Conflict { .. } = self.engine.commit(commit).await? {
                return Err(StoreError::Busy);
            }
            if !page.more {
                return Ok(());
            }
        }
    }

    /// Obtains a new anchor statement for the same records; see [`Engine::renew_statement`].
    pub fn renew_statement(&self) -> Pending {
        self.engine.renew_statement()
    }

    /// Returns the guarantees that the engine currently provides.
    pub fn health(&self) -> Health {
        self.engine.health()
    }

    /// Returns whether the disk has too little free space for an ordinary commit.
    pub fn is_full(&self) -> bool {
        self.engine.is_full()
    }

    /// Returns a random number, which in practice no other copy of the store draws.
    pub fn random_id(&self) -> u64 {
        let mut id = [0; 8];
        self.random.fill(&mut id);
        u64::from_be_bytes(id)
    }

    /// Encrypts `value` for keeping outside the store: format (1) ‖ salt (24) ‖
    /// AES-256-GCM(KBKDF(seal key, label of values, salt), zero nonce, value) ‖ tag, with `purpose`
    /// as associated data. Every call returns different bytes.
    pub fn seal_value(&self, purpose: &[u8], value: &[u8]) -> Vec<u8> {
        self.seal_bytes(VALUE_LABEL, purpose, value)
    }

    /// Decrypts a result of [`SealedStore::seal_value`]. Returns `None` unless this store sealed it
    /// for the same `purpose`.
    pub fn open_value(&self, purpose: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        self.open_bytes(VALUE_LABEL, purpose, sealed).ok()
    }

    /// Returns the engine's key for `name`: table (1) ‖ for each component 16 bytes of
    /// HMAC-SHA-256(name key, table ‖ position ‖ component).
    pub fn store_key(&self, name: &Name) -> Result<Vec<u8>, StoreError> {
        if name.components.len() > COMPONENTS_MAX {
            return Err(StoreError::TooLarge);
        }
        let table = name.table.number();
        let mut key = vec![table];
        if name.table == Table::Version {
            key.extend(name.components.concat());
            return Ok(key);
        }
        for (position, component) in (0_u8..).zip(&name.components) {
            let hidden = self.name.sign(&[&[table, position], component]);
            key.extend(hidden.iter().take(COMPONENT_BYTES));
        }
        Ok(key)
    }

    /// Returns `transaction` as the engine sees it.
    pub fn seal_transaction(&self, transaction: Transaction) -> Result<Commit, StoreError> {
        let mut commit = Commit::default();
        for (name, expect) in transaction.reads {
            commit.reads.push((self.store_key(&name)?, expect));
        }
        for (name, expect, bytes) in transaction.writes {
            let key = self.store_key(&name)?;
            let change = match bytes {
                Some(bytes) => Change::Put(self.seal(&key, expect, &bytes)?),
                None => Change::Delete,
            };
            commit.writes.push(Write {
                key,
                expect,
                change,
            });
        }
        for (Cursor(key), expect) in transaction.scanned_deletes {
            let change = Change::Delete;
            commit.writes.push(Write {
                key,
                expect,
                change,
            });
        }
        Ok(commit)
    }

    pub(crate) fn seal(
        &self,
        key: &[u8],
        expect: Expect,
        record: &[u8],
    ) -> Result<Vec<u8>, StoreError> {
        let version = expect.next_version().ok_or(StoreError::TooLarge)?;
        if record.len() > RECORD_BYTES_MAX {
            return Err(StoreError::TooLarge);
        }
        Ok(self.seal_bytes(LABEL, &associated_data(key, version), record))
    }

    /// Decrypts the value of the row `key`.
    pub fn open(&self, key: &[u8], version: u64, value: &[u8]) -> Result<Record, StoreError> {
        let bytes = self.open_bytes(LABEL, &associated_data(key, version), value)?;
        Ok(Record { version, bytes })
    }

    /// Encrypts `bytes`, with `data` as associated data. Returns format (1) ‖ salt (24) ‖
    /// AES-256-GCM(KBKDF(seal key, label, salt), zero nonce, bytes) ‖ tag.
    fn seal_bytes(&self, label: &[u8], data: &[u8], bytes: &[u8]) -> Vec<u8> {
        let mut salt = [0; SALT_BYTES];
        self.random.fill(&mut salt);
        let mut value = Vec::with_capacity(1 + SALT_BYTES + bytes.len() + TAG_BYTES);
        value.push(FORMAT);
        value.extend(salt);
        let key = self.derive(label, &salt);
        aead::seal(key.expose(), &NONCE, data, bytes, &mut value);
        value
    }

    fn open_bytes(&self, label: &[u8], data: &[u8], value: &[u8]) -> Result<Vec<u8>, StoreError> {
        let (format, rest) = value.split_first().ok_or(StoreError::Damaged)?;
        let (salt, sealed) = rest
            .split_at_checked(SALT_BYTES)
            .ok_or(StoreError::Damaged)?;
        if *format != FORMAT {
            return Err(StoreError::Damaged);
        }
        let key = self.derive(label, salt);
        let bytes =
            aead::open(key.expose(), &NONCE, data, sealed).map_err(|_| StoreError::Damaged)?;
        Ok(bytes.expose().clone())
    }

    fn derive(&self, label: &[u8], salt: &[u8]) -> Secret<[u8; 32]> {
        kdf::derive_key(&self.seal, label, &[salt])
    }
}

fn associated_data(key: &[u8], version: u64) -> Vec<u8> {
    [key, &version.to_be_bytes()].concat()
}

//! Proves offline that every key in a backup decrypts. No server starts, so no job runs and no other
//! system is contacted. Plaintext keys stay in key processes.

mod secrets;

use std::path::Path;
use std::sync::Arc;

use strongroom_backup::Summary;
use strongroom_backup::journal::{Replayed, apply_intents};
use strongroom_base::{Env, Secret, hex};
use strongroom_core::domain;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::anchor::{ANCHOR_FILE, AnchorError, StoreAnchor};
use strongroom_core::key_process::{CallError, Client, KeyProcess, Program};
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::key_stores::BackingKey;
use strongroom_core::storage::records::{
    AccessKeyRecord, AuditKeyRecord, KeyRecord, MfaDeviceRecord, Record, ServiceKeyRecord,
};
use strongroom_core::storage::repository::Repository;
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{GetStoreKeys, Rewrap};
use strongroom_service_cloudhsm::hsm_hosting::verification::{self, Verifier};
use strongroom_store::{Folder, Sqlite, SqliteOptions, Table};

use crate::trial::{Trial, read_seal};
pub use secrets::SecretReport;
use strongroom_server::server::StartError;

/// The most faults that a report names.
const FAULTS_MAX: usize = 100;

/// The keys of a backup.
#[derive(Default)]
pub struct KeyReport {
    /// The KMS keys.
    pub keys: u64,
    /// The versions of their key material that decrypt.
    pub materials: u64,
    /// The KMS keys that need a token or an external key store.
    pub keys_elsewhere: u64,
    /// The access keys, MFA seeds, audit keys and keys of services that decrypt.
    pub internal_keys: u64,
    /// The secrets.
    pub secrets: SecretReport,
    /// The parameters.
    pub parameters: SecretReport,
    /// The keys of HSMs.
    pub hsms: verification::Report,
    /// The first keys that do not decrypt.
    pub faults: Vec<String>,
}

/// Checks the backup that was [unpacked](strongroom_backup::unpack) into `data`. `secrets` have opened `trial`.
pub async fn run(
    program: &Program,
    trial: &Trial,
    secrets: &[Secret<Vec<u8>>],
    data: &Path,
    summary: &Summary,
) -> Result<KeyReport, StartError> {
    let records = open_records(trial, data, summary).await?;
    let mut check = Check {
        client: &trial.client,
        records: &records,
        report: KeyReport::default(),
    };
    check.all().await.map_err(StartError::Records)?;
    let seal = read_seal(data).map_err(|error| StartError::Domain(error.into()))?;
    let hsms = Verifier {
        records: &records,
        program,
        seal: &seal,
        secrets,
        folder: data,
    };
    check.report.hsms = hsms.run().await.map_err(StartError::Records)?;
    Ok(check.report)
}

/// Opens the store if the domain has signed exactly these records. A store from a journal also gets
/// the key material of its last file.
pub async fn open_records(
    trial: &Trial,
    data: &Path,
    summary: &Summary,
) -> Result<Repository, StartError> {
    let (client, env) = (&trial.client, Env::system());
    let folder = Folder::open(data, summary.kind).map_err(StartError::Folder)?;
    let engine = Sqlite::open(&folder, SqliteOptions::default()).map_err(StartError::Store)?;
    let anchor = StoreAnchor {
        engine: Arc::new(engine),
        file: data.join(ANCHOR_FILE),
        key_process: KeyProcess::default(),
        clock: Arc::clone(&env.clock),
    };
    anchor.key_process.connect(client.clone());
    // The key process takes a forged statement for one of sequence 0.
    let sequence = summary.position.sequence;
    match anchor.accept(client, sequence).await {
        Ok((found, statement)) if found.is_store_as_stated && sequence > 0 => {
            anchor
                .attach_anchor(statement)
                .await
                .map_err(StartError::Anchor)?;
            anchor.attach(client).await.map_err(StartError::Anchor)?;
        }
        Ok(_) | Err(AnchorError::SequenceDiffers { .. }) => {
            let altered = Cause::Inconsistent(
                "they differ from those that the server signed; use another backup",
            );
            return Err(StartError::Records(altered.into()));
        }
        Err(error) => return Err(StartError::Anchor(error)),
    }
    let keys = client.call(&GetStoreKeys {}).await;
    let keys = keys.map_err(|error| StartError::Domain(error.into()))?;
    let store = domain::sealed_store(keys, Arc::clone(&anchor.engine), &env);
    let replayed = Replayed::read(data).map_err(|error| StartError::Folder(error.into()))?;
    if let Some(file) = replayed {
        let altered =
            Cause::Inconsistent("a journal file was altered; use an earlier point or a backup");
        let intents = file
            .verify(&store, &summary.position.root)
            .ok_or_else(|| StartError::Records(altered.into()))?;
        apply_intents(&*anchor.engine, intents)
            .await
            .map_err(StartError::Records)?;
    }
    Ok(Repository::new(store, &Arc::default()))
}

struct Check<'c> {
    client: &'c Client,
    records: &'c Repository,
    report: KeyReport,
}

impl Check<'_> {
    async fn all(&mut self) -> Result<(), Failure> {
        let (mut keys, mut elsewhere) = (0, 0);
        let materials = |key: KeyRecord| {
            let backing_key = key.key_store.as_ref().map(|link| &link.backing_key);
            keys += 1;
            elsewhere += u64::from(matches!(
                backing_key,
                Some(BackingKey::Token(_) | BackingKey::External(_))
            ));
            let arn = KeyName::of(&key).arn();
            (
                arn,
                key.materials
                    .into_iter()
                    .filter_map(|material| material.token),
            )
        };
        self.report.materials = self.table(Table::Keys, materials).await?;
        (self.report.keys, self.report.keys_elsewhere) = (keys, elsewhere);

        let access_key = |key: AccessKeyRecord| (format!("access key {}", key.id), [key.token]);
        let seed =
            |device: MfaDeviceRecord| (format!("MFA device {}", device.name), [device.token]);
        let audit_key =
            |key: AuditKeyRecord| (format!("audit key {}", hex::encode(&key.id)), key.token);
        let service_key = |key: ServiceKeyRecord| ("the key of a service".to_owned(), [key.token]);
        self.report.internal_keys = self.table(Table::AccessKeys, access_key).await?
            + self.table(Table::MfaDevices, seed).await?
            + self.table(Table::AuditKeys, audit_key).await?
            + self.table(Table::ServiceKeys, service_key).await?;
        self.secrets().await?;
        self.parameters().await
    }

    fn add_fault(&mut self, fault: String) {
        self.report.faults.push(fault);
        self.report.faults.truncate(FAULTS_MAX);
    }

    /// Returns how many keys of `table` decrypt. `split` returns the name and keys of a record.
    async fn table<R: Record, T: IntoIterator<Item = Vec<u8>>>(
        &mut self,
        table: Table,
        mut split: impl FnMut(R) -> (String, T),
    ) -> Result<u64, Failure> {
        let (mut count, mut after) = (0, None);
        while let Some(record) = self.records.read_next(table, &[], &mut after)? {
            let Ok(record) = record else {
                self.add_fault(format!("a record in {table:?} cannot be read"));
                continue;
            };
            let (name, tokens) = split(record);
            for token in tokens {
                // Rewrapping decrypts a key in any state, and returns only ciphertext.
                match self.client.call(&Rewrap { token: &token }).await {
                    Ok(_) => count += 1,
                    Err(CallError::Refused(Code::TokenRefused)) => {
                        self.add_fault(format!("{name} does not decrypt"));
                    }
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(count)
    }
}

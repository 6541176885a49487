//! Proves that the HSM keys in a server backup decrypt. Each cluster and each distinct HSM backup is
//! loaded into an HSM process of its own, whose socket is never published.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::path::Path;

use strongroom_base::Secret;
use strongroom_core::domain::sealed_to_key_process;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::key_process::{KeyProcesses, Program};
use strongroom_core::storage::records::{Millis, Stored};
use strongroom_core::storage::repository::Repository;
use strongroom_key_protocol::control::{
    CheckKeys, GetStatus, LoadRecords, OpenCluster, Serve, Unseal,
};
use strongroom_key_protocol::mode::Mode;
use strongroom_key_protocol::wire::List;

use super::HsmError;
use super::process::Process;
use super::replication::{PAGE_SIZE, batches, to_wire};
use super::sockets::Socket;
use crate::queries::{HsmQueries, ResourceName};
use crate::records::{HsmBackupRecord, HsmClusterRecord, HsmIdentityRecord, HsmRecord};

/// The inputs of a verification.
pub struct Verifier<'v> {
    /// The records of the server backup.
    pub records: &'v Repository,
    /// The program that runs as an HSM.
    pub program: &'v Program,
    /// The content of `hsm.seal`.
    pub seal: &'v [u8],
    /// The passphrase, or exactly as many shares as open the seal.
    pub secrets: &'v [Secret<Vec<u8>>],
    /// A private folder for sockets.
    pub folder: &'v Path,
}

/// The result of a verification.
#[derive(Default)]
pub struct Report {
    /// The secret and private keys of clusters that decrypt.
    pub keys: u64,
    /// The distinct HSM backups whose keys all decrypt.
    pub backups: u64,
    /// The clusters and backups that failed, each with the cause.
    pub faults: Vec<String>,
}

impl Verifier<'_> {
    /// Checks all clusters and HSM backups.
    pub async fn run(&self) -> Result<Report, Failure> {
        let mut report = Report::default();
        let (clusters, backups) = (
            self.records.all_hsm_clusters()?,
            self.records.all_hsm_backups()?,
        );
        if clusters.skipped + backups.skipped > 0 {
            report
                .faults
                .push("the record of an HSM cluster or backup cannot be read".to_owned());
        }
        for Stored { record, .. } in clusters.records {
            let arn = ResourceName::of_cluster(&record).arn();
            match self.check_cluster(&record).await {
                Ok(keys) => report.keys += keys,
                Err(error) => report.faults.push(format!("{arn}: {error}")),
            }
        }
        let mut contents = BTreeSet::new();
        for Stored { record, .. } in backups.records {
            if record.purge_at == Some(Millis::DELETION_BEGUN)
                || !contents.insert(record.content.id)
            {
                continue;
            }
            let arn = ResourceName::of_backup(&record).arn();
            match self.check_backup(&record).await {
                Ok(()) => report.backups += 1,
                Err(error) => report.faults.push(format!("{arn}: {error}")),
            }
        }
        Ok(report)
    }

    async fn check_cluster(&self, cluster: &HsmClusterRecord) -> Result<u64, HsmError> {
        let head = self.records.hsm_head(&cluster.storage_id)?;
        // Otherwise the cluster is new, or its records are being copied or erased.
        let (Some(identity), Some(head)) = (&cluster.identity, head) else {
            return Ok(0);
        };
        let hsm = self.open(identity).await?;
        let (mut keys, mut after) = (0, None);
        loop {
            let page =
                self.records
                    .list_hsm_records(&cluster.storage_id, after.as_ref(), PAGE_SIZE)?;
            keys += load(&hsm, &page.records).await?;
            after = page.next;
            if after.is_none() {
                return check_head(&hsm, &head.record.head).await.map(|()| keys);
            }
        }
    }

    async fn check_backup(&self, backup: &HsmBackupRecord) -> Result<(), HsmError> {
        let hsm = self.open(&backup.identity).await?;
        for number in 0..backup.content.parts {
            let part = self.records.hsm_backup_part(&backup.content.id, number)?;
            let missing = Failure::from(Cause::Inconsistent("a part of an HSM backup is missing"));
            let Stored { version, record } = part.ok_or(missing)?;
            let records = record
                .records
                .into_iter()
                .map(|record| Stored { version, record });
            load(&hsm, &records.collect::<Vec<_>>()).await?;
        }
        check_head(&hsm, &backup.content.head.head).await
    }

    async fn open(&self, identity: &HsmIdentityRecord) -> Result<Process, HsmError> {
        // The folder's own path may be too long for a socket.
        let folder = File::open(self.folder)?;
        let socket =
            Socket::private(format!("/proc/self/fd/{}/hsm.sock", folder.as_raw_fd()).into())?;
        let launched = self.program.launch_hsm(socket.listener.as_fd())?;
        let hsm = Process::attach(launched, self.seal).await?;
        let status = hsm.control.call(&GetStatus {}).await?;
        for secret in self.secrets {
            let secret = sealed_to_key_process(&status, secret.expose());
            let secret = &secret.map_err(|error| io::Error::other(error.to_string()))?;
            hsm.control.call(&Unseal { secret }).await?;
        }
        let command = OpenCluster {
            seal: &identity.seal,
            label: b"",
            token_label: b"",
            created: 0,
            is_for_development: false,
            mode: Mode::Unrestricted,
        };
        hsm.control.call(&command).await?;
        Ok(hsm)
    }
}

/// Loads `records`, and returns the number of keys in them.
async fn load(hsm: &Process, records: &[Stored<HsmRecord>]) -> Result<u64, HsmError> {
    let mut keys = 0;
    for batch in batches(records) {
        let wire = || List(batch.iter().map(|stored| to_wire(&stored.record)).collect());
        hsm.control.call(&LoadRecords { records: wire() }).await?;
        keys += u64::from(hsm.control.call(&CheckKeys { records: wire() }).await?);
    }
    Ok(keys)
}

/// An HSM serves only if `head` covers exactly the records that it has loaded.
async fn check_head(hsm: &Process, head: &[u8]) -> Result<(), HsmError> {
    Ok(hsm
        .control
        .call(&Serve {
            head,
            certificate: &[],
        })
        .await?)
}

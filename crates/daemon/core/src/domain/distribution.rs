//! Distributes a new `hsm.seal` (the *seal*) to all nodes. The seal travels over the direct link
//! between nodes, never through etcd, whose snapshots would keep retired keys. Every node first
//! *stages* the new seal: it stores it beside the present one. The new seal takes effect when a
//! commit names its digest.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};
use strongroom_audit::Record;
use strongroom_base::hex;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::command::{Abandon, AdoptSeal, GetStatus, PendingChange};
use strongroom_store::Folder;

use super::{DomainError, SEAL_BYTES_MAX, SEAL_FILE, append_audit_record, replace_seal};
use crate::key_process::KeyProcess;
use crate::nodes::{MemberState, Message, Nodes, SealVersion};
use crate::unsealed::Core;

/// The pause before a failed installation is tried again.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);
const STAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// The prefix of the file name of a staged seal. The seal's digest follows.
const STAGED: &str = "hsm.seal.staged-";

/// Asks a node to stage a seal durably, once the node has applied the commit `index`.
#[derive(Encode, Decode)]
pub struct Stage {
    #[cbor(n(0), with = "minicbor::bytes")]
    seal: Vec<u8>,
    #[n(1)]
    index: u64,
}

impl Message for Stage {
    const KIND: &'static str = "stage-seal";
    type Reply = Option<Result<(), String>>;
}

impl Stage {
    /// Stores the seal in `folder`, beside the one in use.
    pub async fn store(self, nodes: &Nodes, folder: &Folder) -> Result<(), String> {
        // Catch up first. The node may still have to install an earlier seal, and an installation
        // removes all staged seals.
        if !nodes.catch_up(self.index).await {
            return Err("it has not caught up".to_owned());
        }
        let staged = folder.replace_file(&staged_name(version(&self.seal)), &self.seal);
        staged.map_err(|error| error.to_string())
    }
}

/// Loads the folder's `hsm.seal` into the key process, which may have started with an older one.
pub async fn load(key_process: &KeyProcess, folder: &Folder) -> Result<SealVersion, DomainError> {
    let seal = folder.read_file(SEAL_FILE, SEAL_BYTES_MAX)?;
    let seal = seal.ok_or(DomainError::NoSeal)?;
    key_process.call(&AdoptSeal { seal: &seal }).await?;
    Ok(version(&seal))
}

/// Installs the seal that the cluster requires, unless this node already uses it.
pub async fn install(core: &Core, nodes: &Nodes, folder: &Folder) -> Result<(), DomainError> {
    let Some(required) = nodes.missing_seal() else {
        return Ok(());
    };
    let staged = folder.read_file(&staged_name(required), SEAL_BYTES_MAX)?;
    if let Some(seal) = staged.filter(|seal| version(seal) == required) {
        replace_seal(folder, &seal)?;
    }
    if load(&core.key_process, folder).await? != required {
        let text = format!("this node lacks the current {SEAL_FILE}; copy it from another node");
        return Err(DomainError::Nodes(text));
    }
    // Drop the cached SigV4 signing keys, which may derive from secrets under a retired domain key.
    core.signers.forget_keys();
    // The anchor must record the new seal, so that a rollback to the old one is detected.
    core.records
        .renew_statement()
        .await
        .map_err(DomainError::AnchorNotUpdated)?;
    for staged in staged_seals(folder.path())? {
        std::fs::remove_file(staged)?;
    }
    nodes.set_seal(required);
    Ok(())
}

/// Applies `change` on all nodes, or on none.
pub(super) async fn commit(
    core: &Core,
    nodes: &Arc<Nodes>,
    change: &PendingChange,
    record: &Record,
) -> Result<(), DomainError> {
    // Discard the pending change in the key process. The leader stages and installs the new seal in
    // the same way as the other nodes.
    let abandon = Abandon {
        version: change.version,
    };
    core.key_process.call(&abandon).await?;
    let refuse = |cause: String| {
        DomainError::Nodes(format!(
            "domain keys and slots change only while all nodes are unsealed and no invitation is open, but \
             {cause}; start it, or use `strongroom node remove`"
        ))
    };
    // If an earlier change was not installed here yet, `change` was derived from an outdated seal.
    // To detect that, catch up, and then check that `change` is newer than the installed seal.
    let is_current = nodes.catch_up(nodes.index()).await;
    let installed = core.key_process.call(&GetStatus {}).await?.seal_version;
    if !is_current || installed >= change.version {
        let text = "an earlier change of the domain keys or slots was still in progress; try again";
        return Err(DomainError::Nodes(text.to_owned()));
    }
    if let Some(name) = nodes.open_invitation() {
        return Err(refuse(format!("{name} is open")));
    }
    let stage = Stage {
        seal: change.seal.clone(),
        index: nodes.index(),
    };
    let members = nodes.members();
    if let Some(away) = members.iter().find(|it| it.state != MemberState::Present) {
        return Err(refuse(format!("node {} is absent", away.name)));
    }
    let ids = members.iter().map(|member| member.id).collect();
    for (id, reply) in nodes.ask_each(ids, &stage, STAGE_TIMEOUT).await {
        let cause = match reply {
            Ok(Some(Ok(()))) => continue,
            Ok(Some(Err(cause))) => cause,
            Ok(None) => "it is sealed".to_owned(),
            Err(error) => error.to_string(),
        };
        let name = members
            .iter()
            .find(|it| it.id == id)
            .map_or("", |it| &it.name);
        return Err(refuse(format!(
            "node {name} did not store the seal ({cause})"
        )));
    }
    let required = nodes.require_seal(version(&change.seal)).await;
    required.map_err(|error| DomainError::Nodes(error.to_string()))?;
    let recorded = append_audit_record(core, record).await;
    if !nodes.catch_up(nodes.index()).await {
        return Err(DomainError::NotConfirmed);
    }
    nodes.settle().await;
    recorded
}

fn version(seal: &[u8]) -> SealVersion {
    let digest = sha256(&[seal]);
    SealVersion { digest }
}

fn staged_name(seal: SealVersion) -> String {
    format!("{STAGED}{}", hex::encode(&seal.digest))
}

/// Returns the paths of the staged seals in the data folder. The records may already need a staged
/// seal that is not yet installed as `hsm.seal`.
pub fn staged_seals(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut staged = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(STAGED) {
            staged.push(entry.path());
        }
    }
    Ok(staged)
}

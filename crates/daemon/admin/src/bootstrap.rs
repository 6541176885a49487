//! The first minute of a data folder of production: a domain, and an account with its root's credentials. Both are drafted, so
//! that whoever shows their secrets knows them to be read before anything is stored.

use std::path::Path;
use std::sync::Arc;

use strongroom_base::id::AccountId;
use strongroom_base::{Env, Secret};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::{AuditLog, AuditOptions};
use strongroom_core::domain::{self, DomainError, NewDomain, NewSeal};
use strongroom_core::key_process::anchor::{AnchorFile, StoreAnchor};
use strongroom_core::key_process::{CallError, Client, KeyProcess, KeyProcesses, Program};
use strongroom_core::state::AccountRule;
use strongroom_core::unsealed::{Core, Settings};
use strongroom_key_protocol::Code;
use strongroom_key_protocol::command::{ChangeSlots, GetStoreKeys, NewChallenge};
use strongroom_key_protocol::slot::{Challenge, FIRST_SLOT};
use strongroom_store::{Engine, Folder, Sqlite, SqliteOptions};
use tokio::task::JoinHandle;

use crate::custodians::{self, NewCustodian};
use crate::slots;
use strongroom_server::accounts::{self, NewAccount};
use strongroom_server::server::StartError;
use strongroom_server::services::CATALOG;

/// What a data folder will have; nothing of it is stored yet. The key process that made it ends with this value.
pub struct Draft {
    /// The unseal shares, in the form operators keep; empty unless the seal is of shares.
    pub shares: Vec<Secret<Vec<u8>>>,
    /// The custodians of those shares, in the same order; empty if the shares are printed.
    pub custodians: Vec<NewCustodian>,
    /// The first account.
    pub account: NewAccount,
    domain: NewDomain,
    client: Client,
    serving: JoinHandle<()>,
    _process: Box<dyn Send + Sync>,
}

impl Drop for Draft {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

/// Why a draft was not stored, or not all of it.
pub enum NotStored {
    /// Nothing is stored: all secrets of the draft are void.
    Nothing(StartError),
    /// The domain is stored, and its shares are right. Only the account is void.
    NoAccount(StartError),
}

/// Makes a domain that `seal` seals, and the account `account`. Its anchor will be in the file `anchor`, which must not be that of
/// a store in use.
pub async fn draft(
    env: &Env,
    program: &Program,
    seal: &NewSeal<'_>,
    anchor: &Path,
    account: AccountId,
) -> Result<Draft, StartError> {
    let taken = |error| StartError::Domain(DomainError::Anchor(error));
    AnchorFile::check_free(anchor).map_err(taken)?;
    let started = program.launch(1).map_err(StartError::KeyProcess)?;
    let (client, serve) =
        Client::connect(started.socket, Arc::default()).map_err(StartError::KeyProcess)?;
    client.watch_process(&started.exit);
    let serving = strongroom_workers::spawn(serve);
    let domain = domain::draft(&client, seal).await;
    let domain = domain.map_err(StartError::Domain)?;
    let shares = domain.confirm(&client).await.map_err(StartError::Domain)?;
    let account = NewAccount::draft(env, &connected(&client), account).await;
    Ok(Draft {
        shares,
        custodians: Vec::new(),
        account: account.map_err(StartError::Records)?,
        domain,
        client,
        serving,
        _process: started.process,
    })
}

impl Draft {
    /// Stores only the domain in `folder`, with its anchor in the file `anchor`.
    pub fn store_domain(&self, folder: &Folder, anchor: &Path) -> Result<(), DomainError> {
        self.domain.store(folder, anchor)
    }

    /// Stores the domain in `folder`, with its anchor in the file `anchor`, and then the account.
    pub async fn store(&self, env: &Env, folder: &Folder, anchor: &Path) -> Result<(), NotStored> {
        let stored = self.domain.store(folder, anchor);
        stored.map_err(|error| NotStored::Nothing(StartError::Domain(error)))?;
        let stored = self.store_account(env, folder, anchor).await;
        stored.map(drop).map_err(NotStored::NoAccount)
    }

    /// As [`Draft::store`], and then adds a slot with the command that `prove` makes for a challenge. After an error, discard
    /// the folder.
    pub async fn store_with_slot(
        &self,
        env: &Env,
        folder: &Folder,
        anchor: &Path,
        prove: impl FnOnce(&Challenge) -> Option<ChangeSlots>,
    ) -> Result<(), StartError> {
        let refused = |error| StartError::Domain(DomainError::KeyProcess(error));
        let stored = self.domain.store(folder, anchor);
        stored.map_err(StartError::Domain)?;
        let core = self.store_account(env, folder, anchor).await?;
        let challenge = self.client.call(&NewChallenge {}).await.map_err(refused)?;
        let command = prove(&challenge).ok_or(CallError::Refused(Code::ProofRefused));
        let added = slots::commit(&core, folder, &command.map_err(refused)?, &[]).await;
        added.map(drop).map_err(StartError::Domain)
    }

    async fn store_account(
        &self,
        env: &Env,
        folder: &Folder,
        anchor: &Path,
    ) -> Result<Core, StartError> {
        let keys = self.client.call(&GetStoreKeys {}).await;
        let keys = keys.map_err(|error| StartError::Domain(DomainError::KeyProcess(error)))?;
        let engine = Sqlite::open(folder, SqliteOptions::default()).map_err(StartError::Store)?;
        let log = audit_folder(folder.path());
        let audit =
            AuditLog::open(&log, env, AuditOptions::DEVELOPMENT).map_err(StartError::Audit)?;
        let engine: Arc<dyn Engine> = Arc::new(engine);
        let key_process = connected(&self.client);
        let store_anchor = StoreAnchor {
            engine: Arc::clone(&engine),
            file: anchor.to_owned(),
            key_process: key_process.clone(),
            clock: Arc::clone(&env.clock),
        };
        let attached = store_anchor.attach(&self.client).await;
        attached.map_err(StartError::Anchor)?;
        let store = domain::sealed_store(keys, engine, env);
        let settings = Settings::new(AccountRule::Created);
        let core = Core::open(
            &CATALOG,
            env.clone(),
            settings,
            store,
            key_process,
            Arc::new(audit),
            Arc::default(),
        );
        let initialized = core.records.initialize_version().await;
        initialized.map_err(StartError::Records)?;
        let assigned = custodians::assign(&core, &[], FIRST_SLOT, &self.custodians).await;
        assigned.map_err(StartError::Records)?;
        let stored = accounts::store(&core, &self.account).await;
        stored.map_err(StartError::Records)?;
        Ok(core)
    }
}

fn connected(client: &Client) -> KeyProcess {
    let key_process = KeyProcess::default();
    key_process.connect(client.clone());
    key_process
}

//! The leader's work for stores: it makes connection attempts, notices when `kmsuser` has lost its
//! access, and destroys the HSM keys of deleted KMS keys.
//!
//! Uses of a key do not depend on the monitor's checks: the HSM or the proxy itself decides each
//! use.

mod connect;
mod token;
mod watch;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::repository::{Changes, KeyStoreName};
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::crypto_user::UserError;
use strongroom_store::{Expect, StoreError};
use tokio::time::Instant;

use super::{cluster, proxy};
use crate::queries::{KeyStore, KeyStoreQueries, KeyStoreWrites};
use crate::records::{Backend, ConnectionState, KeyStoreRecord, PasswordState};
use connect::connect_cluster;
use token::{connect_token, destroy_token_keys};
use watch::watch_cluster;

/// The time between rounds while no store is connecting or disconnecting.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Monitor(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    /// `None` if the next tick must begin a round.
    last_round: Option<Instant>,
    /// The stores that have a running task.
    busy: BTreeSet<KeyStoreName>,
}

/// Makes the next tick begin a round over all stores.
pub(super) fn wake(core: &Core) {
    locked(&core.extensions.get::<Monitor>().0).last_round = None;
}

/// Starts a task for each store that needs one, so that a slow store delays nothing else.
pub(crate) fn tick(core: &Arc<Core>) -> Result<(), Failure> {
    cluster::close_unused_logins(core);
    let monitor = core.extensions.get::<Monitor>();
    let mut progress = locked(&monitor.0);
    let is_recent = progress
        .last_round
        .is_some_and(|time| time.elapsed() < ROUND_INTERVAL);
    if is_recent || core.lead().is_none() {
        return Ok(());
    }
    progress.last_round = Some(Instant::now());
    for record in core.records.all_key_stores()? {
        match (record.state, &record.backend) {
            (ConnectionState::Connecting | ConnectionState::Disconnecting, _) => {
                progress.last_round = None
            }
            (ConnectionState::Connected, Backend::Cluster(_) | Backend::Token(_)) => {}
            _ => continue,
        }
        let name = record.full_name();
        if progress.busy.insert(name.clone()) {
            strongroom_workers::spawn(run(Arc::clone(core), name));
        }
    }
    Ok(())
}

async fn run(core: Arc<Core>, name: KeyStoreName) {
    match step(&core, &name).await {
        // After a conflict, the next round tries again.
        Ok(()) | Err(Failure::Conflict) => {}
        Err(failure) => {
            tracing::warn!(store = name.id, %failure, "cannot update a custom key store")
        }
    }
    locked(&core.extensions.get::<Monitor>().0)
        .busy
        .remove(&name);
}

async fn step(core: &Core, name: &KeyStoreName) -> Result<(), Failure> {
    let Some(store) = core.records.key_store(name)? else {
        return Ok(());
    };
    match (store.record.state, &store.record.backend) {
        (ConnectionState::Connecting, Backend::Cluster(settings)) => {
            connect_cluster(core, &store, settings).await
        }
        (ConnectionState::Connecting, Backend::Proxy(settings)) => {
            let request_id = uuid(&*core.env.random);
            let cause = ("ConnectCustomKeyStore", request_id.as_str());
            match proxy::check_health(core, settings, &name.region, cause).await {
                Ok(()) => set_state(core, &store, ConnectionState::Connected).await,
                Err(error) => fail(core, &store, error.connection_error()).await,
            }
        }
        (ConnectionState::Connected, Backend::Cluster(settings)) => {
            watch_cluster(core, &store, settings).await
        }
        (ConnectionState::Connecting, Backend::Token(settings)) => {
            connect_token(core, &store, settings).await
        }
        (ConnectionState::Connected, Backend::Token(settings)) if core.may(Activity::Destroy) => {
            destroy_token_keys(core, &store, settings).await
        }
        (ConnectionState::Disconnecting, _) => {
            set_state(core, &store, ConnectionState::Disconnected).await
        }
        _ => Ok(()),
    }
}

/// Returns the code of an error that only the cluster's owner can repair.
fn lasting_error(error: UserError) -> Option<Code> {
    match error {
        UserError::ClusterNotFound => Some(Code::ClusterNotFound),
        UserError::UserNotFound => Some(Code::UserNotFound),
        UserError::WrongPassword => Some(Code::InvalidCredentials),
        UserError::LockedOut => Some(Code::UserLockedOut),
        UserError::Unavailable | UserError::Refused(_) => None,
    }
}

async fn fail(core: &Core, store: &KeyStore, code: Code) -> Result<(), Failure> {
    let mut record = store.record.clone();
    record.state = ConnectionState::Failed;
    record.error_code = Some(code.as_str().to_owned());
    if let (Backend::Cluster(settings), Code::InvalidCredentials) = (&mut record.backend, code) {
        settings.password_state = PasswordState::Rejected;
    }
    save(core, store.version, &record).await?;
    let code = code.as_str();
    tracing::warn!(
        store = record.id,
        code,
        "the connection of a custom key store failed"
    );
    Ok(())
}

async fn set_state(core: &Core, store: &KeyStore, state: ConnectionState) -> Result<(), Failure> {
    let record = KeyStoreRecord {
        state,
        ..store.record.clone()
    };
    save(core, store.version, &record).await
}

async fn save(core: &Core, version: u64, record: &KeyStoreRecord) -> Result<(), Failure> {
    commit(
        core,
        Changes::default().put_key_store(Expect::At(version), record),
    )
    .await
}

/// Commits `changes` if this node leads. The guard from `lead` is taken only here, because holding
/// it while waiting for an HSM would delay an election. So the records were read without the guard,
/// and only their expected versions protect the change against a concurrent one.
async fn commit(core: &Core, changes: Changes) -> Result<(), Failure> {
    let _lead = core.lead().ok_or(StoreError::NotLeader)?;
    core.records.commit(changes).await
}

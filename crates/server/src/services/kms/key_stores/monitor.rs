//! The leader's work for stores: it makes connection attempts, notices when `kmsuser` has lost its
//! access, and destroys the HSM keys of deleted KMS keys.
//!
//! No use of a key depends on it: the HSM or the proxy decides each one.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_base::id::uuid;
use strongroom_base::{Secret, hex};
use strongroom_hsm_api::error::ErrorCode;
use strongroom_store::{Expect, StoreError};
use tokio::time::Instant;

use super::cluster::{Cluster, cluster_name};
use super::proxy;
use crate::failure::Failure;
use crate::kms::Kms;
use crate::services::cloudhsm::crypto_user::UserError;
use crate::services::cloudhsm::health;
use crate::storage::records::SecretText;
use crate::storage::records::key_stores::{
    Backend, ClusterSettings, ConnectionState, KeyStoreRecord, PasswordState,
};
use crate::storage::repository::{Changes, KeyStore, KeyStoreName};
use crate::threads::sharded::locked;

/// The time between rounds while no store is connecting or disconnecting.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
/// How long a connection attempt waits for an HSM, which may be restarting.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Monitor(Mutex<Progress>);

#[derive(Default)]
struct Progress {
    /// `None` if the next tick must begin a round.
    last_round: Option<Instant>,
    /// The stores that have a running task.
    busy: BTreeSet<KeyStoreName>,
}

/// When this node first tried to connect a version of a store.
struct FirstAttempt(Instant);

/// Has the next tick look at all stores.
pub(super) fn wake(kms: &Kms) {
    locked(&kms.extensions.get::<Monitor>().0).last_round = None;
}

/// Starts a task for each store that needs one, so that a slow store delays nothing else.
pub(crate) fn tick(kms: &Arc<Kms>) -> Result<(), Failure> {
    let monitor = kms.extensions.get::<Monitor>();
    let mut progress = locked(&monitor.0);
    let is_recent = progress
        .last_round
        .is_some_and(|time| time.elapsed() < ROUND_INTERVAL);
    if is_recent || kms.lead().is_none() {
        return Ok(());
    }
    progress.last_round = Some(Instant::now());
    for record in kms.records.all_key_stores()? {
        match (record.state, &record.backend) {
            (ConnectionState::Connecting | ConnectionState::Disconnecting, _) => {
                progress.last_round = None
            }
            (ConnectionState::Connected, Backend::Cluster(_)) => {}
            _ => continue,
        }
        let name = KeyStoreName::of(&record);
        if progress.busy.insert(name.clone()) {
            tokio::spawn(run(Arc::clone(kms), name));
        }
    }
    Ok(())
}

async fn run(kms: Arc<Kms>, name: KeyStoreName) {
    match step(&kms, &name).await {
        // The next round looks again.
        Ok(()) | Err(Failure::Conflict) => {}
        Err(failure) => {
            tracing::warn!(store = name.id, %failure, "cannot update a custom key store")
        }
    }
    locked(&kms.extensions.get::<Monitor>().0)
        .busy
        .remove(&name);
}

async fn step(kms: &Kms, name: &KeyStoreName) -> Result<(), Failure> {
    let Some(store) = kms.records.key_store(name)? else {
        return Ok(());
    };
    match (store.record.state, &store.record.backend) {
        (ConnectionState::Connecting, Backend::Cluster(settings)) => {
            connect_cluster(kms, &store, settings).await
        }
        (ConnectionState::Connecting, Backend::Proxy(settings)) => {
            let request_id = uuid(&*kms.env.random);
            let cause = ("ConnectCustomKeyStore", request_id.as_str());
            match proxy::check_health(kms, settings, &name.region, cause).await {
                Ok(()) => set_state(kms, &store, ConnectionState::Connected).await,
                Err(error) => fail(kms, &store, error.connection_error()).await,
            }
        }
        (ConnectionState::Connected, Backend::Cluster(settings)) => {
            watch_cluster(kms, &store, settings).await
        }
        (ConnectionState::Disconnecting, _) => {
            set_state(kms, &store, ConnectionState::Disconnected).await
        }
        _ => Ok(()),
    }
}

/// Logs in, and replaces a password that anybody else may know.
async fn connect_cluster(
    kms: &Kms,
    store: &KeyStore,
    settings: &ClusterSettings,
) -> Result<(), Failure> {
    if let Some(next) = &settings.next_password {
        // An interrupted attempt may have changed the password.
        match Cluster::with_password(kms, store, settings, next)
            .check_login()
            .await
        {
            Ok(()) => return adopt(kms, store, settings, next).await,
            Err(UserError::WrongPassword) => {}
            Err(error) => return fail_to_connect(kms, store, settings, error).await,
        }
    }
    let cluster = Cluster::of(kms, store, settings);
    match cluster.has_other_logins().await {
        Ok(false) => {}
        Ok(true) => return fail(kms, store, Code::UserLoggedIn).await,
        Err(error) => return fail_to_connect(kms, store, settings, error).await,
    }
    if settings.password_state == PasswordState::Generated {
        return set_state(kms, store, ConnectionState::Connected).await;
    }
    let next = settings
        .next_password
        .clone()
        .unwrap_or_else(|| generate_password(kms));
    let pending = ClusterSettings {
        // The cluster has just accepted the password.
        password_state: PasswordState::Supplied,
        next_password: Some(next.clone()),
        ..settings.clone()
    };
    let record = KeyStoreRecord {
        backend: Backend::Cluster(pending),
        ..store.record.clone()
    };
    save(kms, store.version, &record).await?;
    let saved = kms.records.key_store(&store.name)?;
    let saved = saved.filter(|saved| saved.record.state == ConnectionState::Connecting);
    let saved = saved.ok_or(Failure::Conflict)?;
    match cluster.change_password(&settings.password, &next).await {
        Ok(()) => adopt(kms, &saved, settings, &next).await,
        Err(error) => fail_to_connect(kms, &saved, settings, error).await,
    }
}

/// Connects the store with the password that the cluster now has.
async fn adopt(
    kms: &Kms,
    store: &KeyStore,
    settings: &ClusterSettings,
    password: &SecretText,
) -> Result<(), Failure> {
    let settings = ClusterSettings {
        password: password.clone(),
        password_state: PasswordState::Generated,
        next_password: None,
        ..settings.clone()
    };
    let record = KeyStoreRecord {
        state: ConnectionState::Connected,
        backend: Backend::Cluster(settings),
        ..store.record.clone()
    };
    save(kms, store.version, &record).await
}

async fn fail_to_connect(
    kms: &Kms,
    store: &KeyStore,
    settings: &ClusterSettings,
    error: UserError,
) -> Result<(), Failure> {
    if let Some(code) = lasting_error(error) {
        return fail(kms, store, code).await;
    }
    let Some(cluster) = kms.records.hsm_cluster(&cluster_name(store, settings))? else {
        return fail(kms, store, Code::ClusterNotFound).await;
    };
    let first = store
        .clients
        .get_or_insert_with(|| FirstAttempt(Instant::now()));
    let code = match error {
        UserError::Refused(_) => Code::InternalError,
        _ if !cluster.record.hsms.is_empty() && first.0.elapsed() < CONNECT_TIME_MAX => {
            return Ok(());
        }
        _ if health::serving_zones(kms, &cluster.record).await == 0 => {
            Code::InsufficientCloudHsmHsms
        }
        _ => Code::NetworkErrors,
    };
    fail(kms, store, code).await
}

async fn watch_cluster(
    kms: &Kms,
    store: &KeyStore,
    settings: &ClusterSettings,
) -> Result<(), Failure> {
    let cluster = Cluster::of(kms, store, settings);
    match cluster.check_login().await.map_err(lasting_error) {
        Ok(()) => destroy_discarded_keys(kms, store, &cluster).await,
        Err(Some(code)) => fail(kms, store, code).await,
        Err(None) => Ok(()),
    }
}

async fn destroy_discarded_keys(
    kms: &Kms,
    store: &KeyStore,
    cluster: &Cluster<'_>,
) -> Result<(), Failure> {
    for discarded in kms.records.discarded_hsm_keys(&store.name)? {
        match cluster.destroy_key(discarded.record.handle).await {
            Ok(()) => {}
            Err(error @ UserError::Refused(ErrorCode::ActionProhibited)) => {
                let (store, key) = (&store.name.id, &discarded.record.key);
                tracing::warn!(store, %key, %error, "the material of a deleted key stays in its cluster");
            }
            // The next round tries again.
            Err(_) => return Ok(()),
        }
        commit(
            kms,
            Changes::default().delete_discarded_hsm_key(&store.name, &discarded),
        )
        .await?;
    }
    Ok(())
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

/// Returns 128 random bits, as the 32 characters that an HSM allows.
fn generate_password(kms: &Kms) -> SecretText {
    let bytes = Secret::new(kms.env.random_bytes::<16>());
    Secret::new(hex::encode(bytes.expose())).into()
}

async fn fail(kms: &Kms, store: &KeyStore, code: Code) -> Result<(), Failure> {
    let mut record = store.record.clone();
    record.state = ConnectionState::Failed;
    record.error_code = Some(code.as_str().to_owned());
    if let (Backend::Cluster(settings), Code::InvalidCredentials) = (&mut record.backend, code) {
        settings.password_state = PasswordState::Rejected;
    }
    save(kms, store.version, &record).await?;
    let code = code.as_str();
    tracing::warn!(
        store = record.id,
        code,
        "the connection of a custom key store failed"
    );
    Ok(())
}

async fn set_state(kms: &Kms, store: &KeyStore, state: ConnectionState) -> Result<(), Failure> {
    let record = KeyStoreRecord {
        state,
        ..store.record.clone()
    };
    save(kms, store.version, &record).await
}

async fn save(kms: &Kms, version: u64, record: &KeyStoreRecord) -> Result<(), Failure> {
    commit(
        kms,
        Changes::default().put_key_store(Expect::At(version), record),
    )
    .await
}

/// Only the version protects a change, because a wait for an HSM must not delay an election.
async fn commit(kms: &Kms, changes: Changes) -> Result<(), Failure> {
    let _lead = kms.lead().ok_or(StoreError::NotLeader)?;
    kms.records.commit(changes).await
}

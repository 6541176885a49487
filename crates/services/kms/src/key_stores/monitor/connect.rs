//! Connects a store to its cluster, and takes over the password of `kmsuser`.

use std::time::Duration;

use strongroom_aws::kms::ConnectionErrorCodeType as Code;
use strongroom_base::{Secret, hex};
use strongroom_core::failure::Failure;
use strongroom_core::storage::records::SecretText;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::crypto_user::UserError;
use strongroom_service_cloudhsm::health;
use strongroom_service_cloudhsm::queries::HsmQueries;
use tokio::time::Instant;

use super::{fail, lasting_error, save, set_state};
use crate::key_stores::cluster::{Cluster, cluster_name};
use crate::queries::{KeyStore, KeyStoreQueries};
use crate::records::{Backend, ClusterSettings, ConnectionState, KeyStoreRecord, PasswordState};

/// How long a connection attempt waits for an HSM, which may be restarting.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// When this node first tried to connect a version of a store.
struct FirstAttempt(Instant);

/// Logs in as `kmsuser`, and replaces a password that the user supplied with a generated one.
pub(super) async fn connect_cluster(
    core: &Core,
    store: &KeyStore,
    settings: &ClusterSettings,
) -> Result<(), Failure> {
    if let Some(next) = &settings.next_password {
        // An interrupted attempt may have changed the password.
        match Cluster::with_password(core, store, settings, next)
            .check_login()
            .await
        {
            Ok(()) => return adopt(core, store, settings, next).await,
            Err(UserError::WrongPassword) => {}
            Err(error) => return fail_to_connect(core, store, settings, error).await,
        }
    }
    let cluster = Cluster::of(core, store, settings);
    match cluster.has_other_logins().await {
        Ok(false) => {}
        Ok(true) => return fail(core, store, Code::UserLoggedIn).await,
        Err(error) => return fail_to_connect(core, store, settings, error).await,
    }
    if settings.password_state == PasswordState::Generated {
        return set_state(core, store, ConnectionState::Connected).await;
    }
    let next = settings
        .next_password
        .clone()
        .unwrap_or_else(|| generate_password(core));
    let pending = ClusterSettings {
        // The cluster has just accepted the current password, so it no longer counts as rejected.
        password_state: PasswordState::Supplied,
        next_password: Some(next.clone()),
        ..settings.clone()
    };
    let record = KeyStoreRecord {
        backend: Backend::Cluster(pending),
        ..store.record.clone()
    };
    save(core, store.version, &record).await?;
    let saved = core.records.key_store(&store.name)?;
    let saved = saved.filter(|saved| saved.record.state == ConnectionState::Connecting);
    let saved = saved.ok_or(Failure::Conflict)?;
    match cluster.change_password(&settings.password, &next).await {
        Ok(()) => adopt(core, &saved, settings, &next).await,
        Err(error) => fail_to_connect(core, &saved, settings, error).await,
    }
}

/// Stores `password`, which the cluster now has, and marks the store as connected.
async fn adopt(
    core: &Core,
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
    save(core, store.version, &record).await
}

async fn fail_to_connect(
    core: &Core,
    store: &KeyStore,
    settings: &ClusterSettings,
    error: UserError,
) -> Result<(), Failure> {
    if let Some(code) = lasting_error(error) {
        return fail(core, store, code).await;
    }
    let Some(cluster) = core.records.hsm_cluster(&cluster_name(store, settings))? else {
        return fail(core, store, Code::ClusterNotFound).await;
    };
    let first = store
        .clients
        .get_or_insert_with(|| FirstAttempt(Instant::now()));
    let code = match error {
        UserError::Refused(_) => Code::InternalError,
        _ if !cluster.record.hsms.is_empty() && first.0.elapsed() < CONNECT_TIME_MAX => {
            return Ok(());
        }
        _ if health::serving_zones(core, &cluster.record).await == 0 => {
            Code::InsufficientCloudHsmHsms
        }
        _ => Code::NetworkErrors,
    };
    fail(core, store, code).await
}

/// Returns 128 random bits, as the 32 characters that an HSM allows.
fn generate_password(core: &Core) -> SecretText {
    let bytes = Secret::new(core.env.random_bytes::<16>());
    Secret::new(hex::encode(bytes.expose())).into()
}

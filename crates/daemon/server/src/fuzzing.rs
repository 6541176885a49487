//! Entry points for the fuzz targets only: the request path without a server, identity tokens,
//! stored records and the slots of anchor files. They are compiled only in debug builds, and do not
//! alter the code that they expose.

pub mod secrets;

use std::os::fd::OwnedFd;
use std::path::Path;
use std::sync::{Arc, LazyLock};

use strongroom_base::{Env, Secret};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::log::{AuditLog, AuditOptions};
use strongroom_core::domain::{self, NewSeal};
use strongroom_core::identity::oidc::{Providers, Registration, Unverified};
use strongroom_core::key_process::anchor::{self, ANCHOR_FILE};
use strongroom_core::key_process::{Client, KeyProcess};
use strongroom_core::state::AccountRule;
use strongroom_core::storage::records::{self, Reencode};
use strongroom_core::unsealed::{Core, Settings};
use strongroom_key_protocol::command::GetStoreKeys;
use strongroom_service_certificates::{acm, acm_pca};
use strongroom_service_cloudhsm as cloudhsm;
use strongroom_service_cloudtrail as cloudtrail;
use strongroom_service_cloudwatch as cloudwatch;
use strongroom_service_iam as iam;
use strongroom_service_s3 as s3;
use strongroom_service_secretsmanager as secretsmanager;
use strongroom_store::{Engine, Folder, Kind};

use crate::protocol::{self, Reply, Request};
use crate::services::CATALOG;

/// An unsealed service with a new domain. It has no listeners or timers, and accepts every
/// development account.
pub struct World(Core);

/// An error from [`World::open`].
pub type NoWorld = Box<dyn std::error::Error + Send + Sync>;

impl World {
    /// Opens a service over `engine`, with its audit log below `folder`. `key_process` is the
    /// socket to the key process, and `providers` verify identity tokens. It needs a tokio runtime.
    ///
    /// # Errors
    /// Fails if a file cannot be created, or if the key process already has a domain.
    pub async fn open(
        env: Env,
        folder: &Path,
        engine: Arc<dyn Engine>,
        key_process: OwnedFd,
        providers: Providers,
    ) -> Result<Self, NoWorld> {
        let data = Folder::create(&folder.join("data"), Kind::Dev)?;
        let (client, serve) = Client::connect(key_process, Arc::default())?;
        strongroom_workers::spawn(serve);
        let key_file = Secret::new([7; 32]);
        let seal = NewSeal::KeyFile(&key_file);
        let anchor = data.path().join(ANCHOR_FILE);
        let made = domain::initialize(&client, &data, &seal, &anchor).await;
        made.map_err(|error| error.to_string())?;
        let key_process = KeyProcess::default();
        key_process.connect(client);
        let keys = key_process.call(&GetStoreKeys {}).await;
        let keys = keys.map_err(|error| format!("{error:?}"))?;
        let store = domain::sealed_store(keys, engine, &env);
        let options = AuditOptions {
            reserve_bytes: 1 << 16,
        };
        let audit = Arc::new(AuditLog::open(&audit_folder(data.path()), &env, options)?);
        let settings = Settings {
            identity_providers: Arc::new(Arc::new(providers).into()),
            ..Settings::new(AccountRule::Every)
        };
        let core = Core::open(
            &CATALOG,
            env,
            settings,
            store,
            key_process,
            audit,
            Arc::default(),
        );
        let initialized = core.records.initialize_version().await;
        initialized.map_err(|failure| format!("{failure:?}"))?;
        Ok(Self(core))
    }

    /// Answers a request as a server does.
    pub async fn answer(&self, request: &Request) -> Reply {
        protocol::answer_alone(&self.0, request).await
    }
}

/// Returns the statement in one of an anchor file's two slots, as the service passes it to the key
/// process. A statement is the key process's signed record of the store's latest state. The result
/// is empty if the slot has none.
pub fn statement_in_slot(slot: &[u8]) -> Vec<u8> {
    anchor::cut_to_statement(slot)
}

/// Returns whether the newest `statement` is written to the first of an anchor file's two slots.
pub fn statement_goes_first(first: &[u8], second: &[u8], statement: &[u8]) -> bool {
    anchor::goes_first(first, second, statement)
}

/// Returns whether `providers` accept `token` at `now`, in seconds since the epoch.
pub fn takes_token(providers: &Providers, token: &str, now: i64) -> bool {
    let unverified = Unverified::read(token);
    let verify = |unverified| providers.verify(unverified, &Registration::None, now);
    unverified.and_then(verify).is_ok()
}

/// Every type of stored record, with its name and a function that decodes and re-encodes it.
pub static RECORDS: LazyLock<Vec<(&str, Reencode)>> = LazyLock::new(|| {
    let declared = CATALOG.definitions().map(|definition| definition.records);
    RECORD_LISTS
        .iter()
        .copied()
        .chain(declared)
        .flatten()
        .copied()
        .collect()
});

const RECORD_LISTS: &[&[(&str, Reencode)]] = &[
    records::ALL,
    records::key_stores::ALL,
    secretsmanager::records::secrets::ALL,
    secretsmanager::records::ALL,
    acm::certificates::records::ALL,
    acm::records::ALL,
    acm_pca::records::ALL,
    cloudhsm::records::ALL,
    cloudtrail::records::ALL,
    cloudwatch::records::ALL,
    iam::records::ALL,
    s3::object_store::ALL,
    strongroom_core::identity::access_key_ids::ALL,
    strongroom_core::identity::ended_sessions::ALL,
    strongroom_backup::schedule::RECORDS,
    records::custodians::ALL,
    records::restores::ALL,
    strongroom_core::usage::credentials::ALL,
    strongroom_core::dependents::used_keys::ALL,
    strongroom_core::dependents::succession::ALL,
    strongroom_service_governance::records::ALL,
    strongroom_service_vault::revocation::ALL,
    strongroom_core::harm::pending::ALL,
];

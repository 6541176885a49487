//! The login of each key store as its crypto user. A login exists while the server is unsealed, and
//! is replaced only when its password file is changed or touched. Until then a rejected password is
//! not tried again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use strongroom_base::Secret;
use strongroom_core::threads::log_limit::LogLimit;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_health::Condition;
use strongroom_key_protocol::application::Command;
use strongroom_service_cloudhsm::crypto_user::{CryptoUser, UserError};
use strongroom_service_cloudhsm::queries::HsmQueries;
use strongroom_service_cloudhsm::queries::ResourceName;
use strongroom_workers::BoxFuture;
use strongroom_xks::{ErrorName, ErrorResponse};

use super::errors;
use super::key_store::{KeyStore, KeyStoreOptions};
use super::secret_files::Password;

/// A key store's crypto user, with one version of its password.
pub(super) struct Login {
    pub cluster: ResourceName,
    /// The `key_owners`, separated by commas.
    pub key_owners: String,
    user: Arc<CryptoUser>,
    key_store: Arc<KeyStore>,
    password: Arc<Password>,
    failures: LogLimit,
}

/// The logins by URI path.
#[derive(Default)]
struct Logins(Mutex<BTreeMap<String, Arc<Login>>>);

/// The errors that only an operator can repair, by URI path.
#[derive(Default)]
struct Faults(Mutex<BTreeMap<String, UserError>>);

impl Login {
    /// Returns the current login of `key_store`. This does not contact an HSM.
    pub(super) fn of(core: &Core, key_store: &Arc<KeyStore>) -> Result<Arc<Self>, ErrorResponse> {
        let options = &key_store.options;
        let logins = core.extensions.get::<Logins>();
        let mut logins = locked(&logins.0);
        let password = key_store.password.load_full();
        let known = logins.get(&options.uri_path);
        if let Some(login) = known.filter(|login| Arc::ptr_eq(&login.password, &password)) {
            return Ok(Arc::clone(login));
        }
        let cluster = find_cluster(core, options)?;
        let text = Secret::new(password.text.expose().clone());
        let epoch = u64::from_be_bytes(core.env.random_bytes());
        let user = CryptoUser::new(cluster.clone(), &options.user, text, epoch, "xks-proxy");
        // If the file was only touched, a login that works is kept, because a new login could fail.
        let kept = known.filter(|login| login.user.can_replace(&user));
        let login = Arc::new(Self {
            user: kept.map_or_else(|| Arc::new(user), |login| Arc::clone(&login.user)),
            cluster,
            key_store: Arc::clone(key_store),
            password,
            key_owners: options.key_owners.join(","),
            failures: LogLimit::default(),
        });
        logins.insert(options.uri_path.clone(), Arc::clone(&login));
        Ok(login)
    }

    /// Executes a command as the crypto user, and logs failures that an operator must repair.
    pub(super) fn call<'c, 's, C: Command<'c>>(
        &'s self,
        core: &'s Core,
        command: &C,
    ) -> BoxFuture<'s, Result<C::Reply, ErrorResponse>>
    where
        C::Reply: 'static,
    {
        Box::pin(self.finish(core, self.user.call(core, command)))
    }

    async fn finish<R>(
        &self,
        core: &Core,
        call: BoxFuture<'_, Result<R, UserError>>,
    ) -> Result<R, ErrorResponse> {
        let (result, uri_path) = (call.await, &self.key_store.options.uri_path);
        match &result {
            // No fault is recorded here, because the health condition `hsm_down` already reports
            // unavailable HSMs.
            Err(UserError::Unavailable) => {}
            Ok(_) | Err(UserError::Refused(_)) => record_fault(core, uri_path, None),
            Err(fault) => record_fault(core, uri_path, Some(*fault)),
        }
        result.map_err(|cause| self.report(cause))
    }

    fn report(&self, cause: UserError) -> ErrorResponse {
        let error = errors::of_user(cause);
        let is_caused_by_request =
            matches!(cause, UserError::Refused(_)) && error.name != ErrorName::Internal;
        if !is_caused_by_request && self.failures.allows() {
            let (uri_path, reason) = (&self.key_store.options.uri_path, &error.message);
            tracing::error!(%uri_path, %reason, "the XKS proxy cannot use its keys");
        }
        error
    }
}

/// Reports or withdraws the health condition of one key store.
fn record_fault(core: &Core, uri_path: &str, fault: Option<UserError>) {
    let faults = core.extensions.get::<Faults>();
    let mut faults = locked(&faults.0);
    if let Some(fault) = fault {
        faults.insert(uri_path.to_owned(), fault);
    } else if faults.remove(uri_path).is_none() {
        return;
    }
    let findings = faults.iter().map(|(uri_path, fault)| {
        Condition::KeyStoreFailing.found(
            format!("the XKS proxy cannot log in for the key store at `{uri_path}`"),
            errors::of_user(*fault).message,
        )
    });
    core.health.post("XKS proxy", findings);
}

fn find_cluster(core: &Core, options: &KeyStoreOptions) -> Result<ResourceName, ErrorResponse> {
    let found = core
        .records
        .hsm_cluster_with_id(&options.cluster)
        .map_err(|failure| {
            tracing::error!(%failure, "the XKS proxy cannot read the CloudHSM clusters");
            errors::internal(&failure)
        })?;
    let name = found.as_ref().map(ResourceName::of_cluster);
    name.ok_or_else(|| {
        record_fault(core, &options.uri_path, Some(UserError::ClusterNotFound));
        errors::of_user(UserError::ClusterNotFound)
    })
}

//! KMS as the crypto user `kmsuser` of an HSM cluster. KMS sees key handles, and never key
//! material.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use strongroom_aws::error::KmsException;
use strongroom_aws::text;
use strongroom_base::Secret;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::records::SecretText;
use strongroom_core::storage::repository::KeyStoreName;
use strongroom_core::threads::sharded::locked;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::application::{self as api, KEY_STORE_USER, Role};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet, class, key_type};
use strongroom_key_protocol::key::MaterialId;
use strongroom_service_cloudhsm::crypto_user::{
    ATTEMPTS_MAX, Credentials, CryptoUser, UserError, aes,
};
use strongroom_service_cloudhsm::queries::HsmQueries;
use strongroom_service_cloudhsm::queries::ResourceName;
use strongroom_service_cloudhsm::records::HsmClusterRecord;
use strongroom_service_cloudhsm::{self as cloudhsm, health};

use crate::queries::{KeyStore, KeyStoreQueries};
use crate::records::{ClusterSettings, ConnectionState, PasswordState};

/// The HSM cluster of a store, with a login that is shared by all calls that use this version of
/// the store's record.
pub(super) struct Cluster<'c> {
    core: &'c Core,
    user: Arc<CryptoUser>,
}

/// The logins of connected stores. A renamed store keeps its login, because logging in again could
/// fail.
#[derive(Default)]
struct Logins(Mutex<BTreeMap<KeyStoreName, Arc<CryptoUser>>>);

impl<'c> Cluster<'c> {
    pub(super) fn of(core: &'c Core, store: &KeyStore, settings: &ClusterSettings) -> Self {
        let create = || shared_user(core, store, settings);
        let user = Arc::clone(&*store.clients.get_or_insert_with(create));
        Self { core, user }
    }

    /// Returns a client with its own login, to try a password that an interrupted password change
    /// may have set.
    pub(super) fn with_password(
        core: &'c Core,
        store: &KeyStore,
        settings: &ClusterSettings,
        password: &SecretText,
    ) -> Self {
        let user = Arc::new(user(store, settings, password));
        Self { core, user }
    }

    /// Checks that `kmsuser` can use an HSM now.
    pub(super) async fn check_login(&self) -> Result<(), UserError> {
        self.user
            .call(self.core, &api::CountLogins {})
            .await
            .map(drop)
    }

    pub(super) async fn failed_logins(&self) -> Result<u8, UserError> {
        let query = api::GetTokenState {
            user: KEY_STORE_USER.as_bytes(),
            admin: &[],
        };
        Ok(self.user.call(self.core, &query).await?.user_attempts)
    }

    /// Returns whether anybody else is logged in as `kmsuser` on any HSM.
    pub(super) async fn has_other_logins(&self) -> Result<bool, UserError> {
        let counts = self.user.call_each(self.core, &api::CountLogins {}).await?;
        Ok(counts.iter().any(|count| *count > 0))
    }

    pub(super) async fn change_password(
        &self,
        current: &SecretText,
        next: &SecretText,
    ) -> Result<(), UserError> {
        let command = api::ChangePassword {
            role: Role::CryptoUser,
            name: KEY_STORE_USER.as_bytes(),
            current: current.expose().as_bytes(),
            password: next.expose().as_bytes(),
        };
        self.user.call(self.core, &command).await
    }

    /// Generates a non-extractable AES-256 key, and returns its handle. As with AWS, its label is
    /// the ARN of the KMS key.
    pub(super) async fn generate_key(&self, arn: &str, id: &MaterialId) -> Result<u64, UserError> {
        let mut template = AttributeSet::default();
        template.set_number(cka::CLASS, class::SECRET_KEY);
        template.set_number(cka::KEY_TYPE, key_type::AES);
        template.set_number(cka::VALUE_LEN, aes::KEY_BYTES);
        template.set(cka::LABEL, arn);
        template.set(cka::ID, id.as_slice());
        for flag in [
            cka::TOKEN,
            cka::PRIVATE,
            cka::SENSITIVE,
            cka::ENCRYPT,
            cka::DECRYPT,
        ] {
            template.set_flag(flag, true);
        }
        let uses = [cka::SIGN, cka::VERIFY, cka::WRAP, cka::UNWRAP, cka::DERIVE];
        for flag in uses.into_iter().chain([cka::EXTRACTABLE, cka::COPYABLE]) {
            template.set_flag(flag, false);
        }
        let template = template.encode();
        let command = aes::generate_key(&template);
        Ok(self.user.call(self.core, &command).await?.handle)
    }

    pub(super) async fn destroy_key(&self, object: u64) -> Result<(), UserError> {
        let command = api::DestroyObject { object };
        self.user.call(self.core, &command).await
    }

    pub(super) async fn generate_random(&self, length: u16) -> Result<Secret<Vec<u8>>, UserError> {
        Ok(self
            .user
            .call(self.core, &api::GenerateRandom { length })
            .await?
            .data)
    }

    /// Returns the ciphertext, followed by the tag.
    pub(super) async fn encrypt(
        &self,
        key: u64,
        iv: &[u8],
        associated: &[u8],
        data: &[u8],
    ) -> Result<Secret<Vec<u8>>, UserError> {
        let command = aes::encrypt(key, Some(iv), associated, data);
        Ok(self.user.call(self.core, &command).await?.data)
    }

    pub(super) async fn decrypt(
        &self,
        key: u64,
        iv: &[u8],
        associated: &[u8],
        data: &[u8],
    ) -> Result<Secret<Vec<u8>>, UserError> {
        let command = aes::decrypt(key, iv, associated, data);
        Ok(self.user.call(self.core, &command).await?.data)
    }
}

/// Logs out of the clusters of stores that are no longer connected.
pub(super) fn close_unused_logins(core: &Core) {
    locked(&core.extensions.get::<Logins>().0).retain(|name, _| {
        let store = core.records.key_store(name).ok().flatten();
        store.is_some_and(|store| store.record.state == ConnectionState::Connected)
    });
}

fn shared_user(core: &Core, store: &KeyStore, settings: &ClusterSettings) -> Arc<CryptoUser> {
    let new = Arc::new(user(store, settings, &settings.password));
    if store.record.state != ConnectionState::Connected {
        return new;
    }
    let logins = core.extensions.get::<Logins>();
    let mut logins = locked(&logins.0);
    if let Some(old) = logins.get(&store.name).filter(|old| old.can_replace(&new)) {
        return Arc::clone(old);
    }
    logins.insert(store.name.clone(), Arc::clone(&new));
    new
}

fn user(store: &KeyStore, settings: &ClusterSettings, password: &SecretText) -> CryptoUser {
    CryptoUser::with_credentials(Credentials {
        cluster: cluster_name(store, settings),
        name: KEY_STORE_USER.to_owned(),
        password: password.clone(),
        attempts_max: match settings.password_state {
            // A rejected password can become valid only if an admin resets it, which also clears
            // the user's failed attempts. So it is not tried again while any failed attempt is
            // counted.
            PasswordState::Rejected => 1,
            PasswordState::Supplied | PasswordState::Generated => ATTEMPTS_MAX,
        },
        is_password_generated: settings.password_state == PasswordState::Generated,
        epoch: store.version,
        source: Some(store.name.id.clone()),
    })
}

pub(super) fn cluster_name(store: &KeyStore, settings: &ClusterSettings) -> ResourceName {
    ResourceName {
        account: store.name.account,
        region: store.name.region.clone(),
        id: settings.cluster.clone(),
    }
}

/// Reads the caller's cluster. Errors: CloudHsmClusterNotFoundException,
/// CloudHsmClusterNotActiveException.
pub(super) fn active_cluster(call: &Call<'_>, id: &str) -> Result<HsmClusterRecord, Failure> {
    let name = ResourceName {
        account: call.caller.account,
        region: call.region.clone(),
        id: id.to_owned(),
    };
    let Some(stored) = call.core.records.hsm_cluster(&name)? else {
        let text = text::key_store_cluster_not_found(id);
        return Err(refuse_with(KmsException::CloudHsmClusterNotFound, text));
    };
    if !cloudhsm::is_active(call.core, &stored.record)? {
        let text = text::key_store_cluster_not_active(id);
        return Err(refuse_with(KmsException::CloudHsmClusterNotActive, text));
    }
    Ok(stored.record)
}

/// KMS API, CreateCustomKeyStore: the cluster needs two active HSMs in different Availability Zones.
pub(super) async fn require_redundancy(
    core: &Core,
    cluster: &HsmClusterRecord,
) -> Result<(), Failure> {
    if health::serving_zones(core, cluster).await >= 2 {
        return Ok(());
    }
    let text = text::key_store_cluster_too_small(&cluster.id);
    Err(refuse_with(
        KmsException::CloudHsmClusterInvalidConfiguration,
        text,
    ))
}

/// Returns `exception` with the reason that the cluster cannot be used.
pub(super) fn failure(exception: KmsException, error: UserError) -> Failure {
    refuse_with(
        exception,
        text::key_store_cluster_failed(&error.to_string()),
    )
}

//! The part of CreateKey that concerns a custom key store.

use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{CreateKeyRequest, OriginType};
use strongroom_aws::text;
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse, refuse_with};
use strongroom_core::restriction::Activity;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::records::key_stores::{BackingKey, KeyStoreLink, TokenKey};
use strongroom_core::storage::records::{KeyOrigin, KeyRecord, KeySpec, KeyUsage, MaterialRecord};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_key_protocol::error::ErrorCode;
use strongroom_service_cloudhsm::crypto_user::UserError;
use strongroom_service_cloudhsm::queries::HsmQueries;

use super::cluster::{self, Cluster, cluster_name, require_redundancy};
use super::proxy::{ExternalKey, ProxyError};
use super::rules::{lookup, require_absent, require_state, required};
use super::token::{Token, TokenError};
use super::{adoption, signer};
use crate::queries::KeyStore;
use crate::records::{Backend, ClusterSettings, ConnectionState, TokenSettings};

/// A key that has been prepared in its store, but is not yet committed.
pub(crate) struct NewKey(Arc<KeyStore>);

/// Checks that the members of a request fit its origin.
pub(crate) fn check_create_key(
    input: &CreateKeyRequest,
    spec: KeySpec,
    usage: KeyUsage,
) -> Result<(), Refusal> {
    let origin = input.origin.unwrap_or(OriginType::AwsKms);
    if origin == OriginType::ExternalKeyStore {
        required(input.xks_key_id.as_ref(), "xksKeyId")?;
    } else if origin != OriginType::AwsCloudHsm {
        let kind = format!("Origin {}", origin.as_str());
        require_absent(&[("XksKeyId", input.xks_key_id.is_some())], &kind)?;
    }
    if matches!(origin, OriginType::AwsKms | OriginType::External) {
        return Ok(());
    }
    required(input.custom_key_store_id.as_ref(), "customKeyStoreId")?;
    // A signing key passes here, although only a store in a PKCS#11 token can hold it.
    // `NewKey::prepare` checks the kind of store once it has read the store.
    if origin != OriginType::AwsCloudHsm || !signer::is_supported(spec, usage) {
        require_symmetric(spec, origin)?;
    }
    if input
        .multi_region
        .is_some_and(|multi_region| multi_region.0)
    {
        let text = text::CUSTOM_KEY_STORE_MULTI_REGION;
        return Err(Refusal::new(KmsException::UnsupportedOperation, text));
    }
    Ok(())
}

impl NewKey {
    /// Generates the HSM key or checks the external key, and notes it in `record`. Returns `None`
    /// if the request names no store.
    pub(crate) async fn prepare(
        call: &Call<'_>,
        input: &CreateKeyRequest,
        record: &mut KeyRecord,
    ) -> Result<Option<Self>, Failure> {
        let Some(id) = &input.custom_key_store_id else {
            return Ok(None);
        };
        let store = lookup(call, id)?;
        let backend = store.as_ref().map(|store| &store.record.backend);
        if record.origin == KeyOrigin::CloudHsm && !matches!(backend, Some(Backend::Token(_))) {
            let members = [("XksKeyId", input.xks_key_id.is_some())];
            require_absent(&members, "Origin AWS_CLOUDHSM")?;
            require_symmetric(record.spec, OriginType::AwsCloudHsm)?;
        }
        let store = store.ok_or_else(|| refuse(KmsException::CustomKeyStoreNotFound))?;
        let has_chosen_material = call.chosen_key().is_some_and(|it| !it.materials.is_empty());
        require_absent(
            &[("Chosen key material", has_chosen_material)],
            "a custom key store",
        )?;
        // Check this first, so that the store does not generate a key that must be destroyed again.
        call.core.records.check(Activity::AddMaterial)?;
        let backing_key = match (&store.record.backend, record.origin, &input.xks_key_id) {
            (Backend::Cluster(settings), KeyOrigin::CloudHsm, _) => {
                require_state(&store, &[ConnectionState::Connected])?;
                BackingKey::Handle(generate(call.core, &store, settings, record).await?)
            }
            (Backend::Token(settings), KeyOrigin::CloudHsm, Some(id)) => {
                require_state(&store, &[ConnectionState::Connected])?;
                let object =
                    adoption::adopt(call.core, &store, settings, id.as_str(), record).await?;
                BackingKey::Token(Box::new(object))
            }
            (Backend::Token(settings), KeyOrigin::CloudHsm, None) => {
                require_state(&store, &[ConnectionState::Connected])?;
                let object = generate_in_token(call.core, &store, settings, record).await;
                BackingKey::Token(Box::new(object.map_err(TokenError::in_store)?))
            }
            (Backend::Proxy(settings), KeyOrigin::ExternalKeyStore, Some(id)) => {
                let (store, id) = (&*store, id.as_str());
                check_external_key(&ExternalKey {
                    call,
                    store,
                    settings,
                    id,
                })
                .await?;
                BackingKey::External(id.to_owned())
            }
            (_, origin, _) => {
                let origin = format!("Origin {}", origin.wire().as_str());
                let text = text::member_not_valid_for(&origin, "this custom key store");
                return Err(refuse_with(KmsException::Validation, text));
            }
        };
        let link = record.key_store.insert(KeyStoreLink {
            store: store.name.id.clone(),
            backing_key,
        });
        for (name, value) in recorded::key_store(link) {
            call.note_additional(&name, value);
        }
        Ok(Some(Self(store)))
    }

    /// Adds to `changes` the record that lists the key in its store. The commit conflicts if the
    /// store's record has changed since it was read.
    pub(crate) fn join(&self, changes: Changes, record: &KeyRecord) -> Changes {
        changes.join_key_store(&self.0.name, self.0.version, record)
    }

    /// Destroys the HSM key of a KMS key whose commit has certainly failed.
    pub(crate) async fn abandon(&self, core: &Core, record: &KeyRecord) {
        let backing_key = record.key_store.as_ref().map(|link| &link.backing_key);
        if let Backend::Cluster(settings) = &self.0.record.backend
            && let Some(BackingKey::Handle(handle)) = backing_key
            && let Err(error) = Cluster::of(core, &self.0, settings)
                .destroy_key(*handle)
                .await
        {
            let (cluster, label) = (&settings.cluster, KeyName::of(record).arn());
            tracing::warn!(cluster, label, %error, "cannot destroy an unused HSM key; it stays in its cluster");
        }
        if let Backend::Token(settings) = &self.0.record.backend
            && let Some(BackingKey::Token(object)) = backing_key
            && object.offer.is_none()
            && let Ok(token) = Token::of(core, &self.0, settings)
            && let Err(error) = token.destroy_key(object.name).await
        {
            let (cluster, label) = (&settings.cluster, KeyName::of(record).arn());
            tracing::warn!(cluster, label, %error, "cannot destroy an unused key; it stays in its token");
        }
    }
}

fn require_symmetric(spec: KeySpec, origin: OriginType) -> Result<(), Refusal> {
    if spec == KeySpec::SymmetricDefault {
        return Ok(());
    }
    let text = text::key_spec_without_origin(spec.wire().as_str(), origin.as_str());
    Err(Refusal::new(KmsException::Validation, text))
}

/// Generates the key in the token, and adds its material to `record`.
async fn generate_in_token(
    core: &Core,
    store: &KeyStore,
    settings: &TokenSettings,
    record: &mut KeyRecord,
) -> Result<TokenKey, TokenError> {
    let token = Token::of(core, store, settings)?;
    let (label, name) = (KeyName::of(record).arn(), core.env.random_bytes());
    let generated = token.generate_key(name, record.spec.token(), &label).await;
    if let Err(TokenError::Closed) = generated {
        let cluster = &settings.cluster;
        tracing::warn!(
            cluster,
            label,
            "strongroom-token exited while it generated a key; delete any key with this label from the token"
        );
    }
    record.materials.push(MaterialRecord {
        token: None,
        ..MaterialRecord::new(core.env.random_bytes(), Vec::new())
    });
    Ok(TokenKey {
        name,
        public_key: generated?,
        offer: None,
    })
}

/// Generates the HSM key, adds its material to `record`, and returns its handle.
async fn generate(
    core: &Core,
    store: &KeyStore,
    settings: &ClusterSettings,
    record: &mut KeyRecord,
) -> Result<u64, Failure> {
    let failure = |error| match error {
        UserError::Refused(ErrorCode::DeviceMemory) => {
            cluster::failure(KmsException::LimitExceeded, error)
        }
        _ => cluster::failure(KmsException::CustomKeyStoreInvalidState, error),
    };
    let stored = core.records.hsm_cluster(&cluster_name(store, settings))?;
    let stored = stored.ok_or_else(|| failure(UserError::ClusterNotFound))?;
    require_redundancy(core, &stored.record).await?;
    let (arn, id) = (KeyName::of(record).arn(), core.env.random_bytes());
    let handle = Cluster::of(core, store, settings)
        .generate_key(&arn, &id)
        .await;
    record.materials.push(MaterialRecord {
        token: None,
        ..MaterialRecord::new(id, Vec::new())
    });
    if handle.is_err() {
        // The HSM stores a new key through this server, but does not learn why the server refuses
        // to store it. If the server currently accepts no new key material, report that cause
        // instead of the HSM's error.
        core.records.check(Activity::AddMaterial)?;
    }
    handle.map_err(failure)
}

async fn check_external_key(key: &ExternalKey<'_>) -> Result<(), Failure> {
    if key.store.record.state != ConnectionState::Connected {
        return Err(refuse_with(
            KmsException::CustomKeyStoreInvalidState,
            text::XKS_NOT_CONNECTED,
        ));
    }
    if key
        .call
        .core
        .records
        .is_external_key_in_use(&key.store.name, key.id)?
    {
        return Err(refuse_with(
            KmsException::XksKeyAlreadyInUse,
            text::XKS_KEY_IN_USE,
        ));
    }
    key.check().await.map_err(ProxyError::in_create_key)
}

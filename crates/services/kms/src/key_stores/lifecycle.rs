//! CreateCustomKeyStore, UpdateCustomKeyStore and DeleteCustomKeyStore.

use strongroom_aws::error::KmsException;
use strongroom_aws::kms::{
    CreateCustomKeyStoreRequest, CreateCustomKeyStoreResponse, DeleteCustomKeyStoreRequest,
    DeleteCustomKeyStoreResponse, UpdateCustomKeyStoreRequest, UpdateCustomKeyStoreResponse,
};
use strongroom_aws::text;
use strongroom_base::hex;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::audit::recorded;
use strongroom_core::call::Call;
use strongroom_core::failure::{Failure, refuse_with};
use strongroom_core::storage::repository::Changes;
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas;
use strongroom_key_protocol::uses::KEY_STORE_PREFIX;
use strongroom_store::Expect;

use super::rules::{find, lock_stores, require_state};
use super::settings;
use crate::protection::require_protected_destination;
use crate::queries::{KeyStore, KeyStoreQueries, KeyStoreWrites};
use crate::records::ConnectionState::{Connected, Disconnected};
use crate::records::KeyStoreRecord;

/// The number of hexadecimal digits in an id.
const ID_DIGITS: usize = 17;

/// KMS API, CreateCustomKeyStore.
pub(crate) struct CreateCustomKeyStore;

impl Operation for CreateCustomKeyStore {
    type Input = CreateCustomKeyStoreRequest;
    type Output = CreateCustomKeyStoreResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request) = lock_stores(request).await?;
        let record = new_record(request.call(), request.input()).await?;
        let response = CreateCustomKeyStoreResponse {
            custom_key_store_id: Some(record.id.as_str().into()),
        };
        request.call().note_response(recorded::output(&response));
        let changes = Changes::default().put_key_store(Expect::Absent, &record);
        request.commit(changes).await?;
        Ok(response)
    }
}

async fn new_record(
    call: &Call<'_>,
    input: &CreateCustomKeyStoreRequest,
) -> Result<KeyStoreRecord, Failure> {
    let core = call.core;
    let others = core
        .records
        .key_stores(&call.caller.account, &call.region)?;
    let name = unique_name(&others, input.custom_key_store_name.as_str())?;
    let quota = quotas::key_stores(core.quotas().as_deref());
    if others.len() >= quota {
        let text = text::too_many_custom_key_stores(quota);
        return Err(refuse_with(KmsException::LimitExceeded, text));
    }
    let backend = settings::create(call, input, &others).await?;
    let mut digits = hex::encode(&core.env.random_bytes::<16>());
    digits.truncate(ID_DIGITS);
    Ok(KeyStoreRecord {
        account: call.caller.account,
        region: call.region.clone(),
        id: format!("{KEY_STORE_PREFIX}{digits}"),
        name,
        created: core.env.clock.now().into(),
        state: Disconnected,
        error_code: None,
        backend,
    })
}

/// KMS API, UpdateCustomKeyStore.
pub(crate) struct UpdateCustomKeyStore;

impl Operation for UpdateCustomKeyStore {
    type Input = UpdateCustomKeyStoreRequest;
    type Output = UpdateCustomKeyStoreResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (_guard, request) = lock_stores(request).await?;
        let (call, input) = (request.call(), request.input());
        let store = find(call, &input.custom_key_store_id)?;
        require_state(&store, &[Disconnected, Connected])?;
        let mut others = (call.core.records).key_stores(&call.caller.account, &call.region)?;
        others.retain(|other| other.id != store.name.id);
        let mut record = store.record.clone();
        if let Some(name) = &input.new_custom_key_store_name {
            record.name = unique_name(&others, name.as_str())?;
        }
        record.backend = settings::update(call, input, &store, &others).await?;
        let changes = Changes::default().put_key_store(Expect::At(store.version), &record);
        let records = &call.core.records;
        let changes = require_protected_destination(records, &store.record, &record, changes)?;
        request.commit(changes).await?;
        Ok(UpdateCustomKeyStoreResponse::default())
    }
}

/// KMS API, DeleteCustomKeyStore.
pub(crate) struct DeleteCustomKeyStore;

impl Operation for DeleteCustomKeyStore {
    type Input = DeleteCustomKeyStoreRequest;
    type Output = DeleteCustomKeyStoreResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let core = request.core();
        let store = find(request.call(), &request.input().custom_key_store_id)?;
        // No key can be added between this check and the commit. CreateKey commits only against a
        // version of the store's record that is connected, and this call deletes only a version
        // that is disconnected.
        if core.records.key_store_has_keys(&store.name)? {
            let text = text::custom_key_store_has_keys(&store.name.id);
            return Err(refuse_with(KmsException::CustomKeyStoreHasCmks, text));
        }
        require_state(&store, &[Disconnected])?;
        abandon_discarded_keys(core, &store).await?;
        request
            .commit(Changes::default().delete_key_store(&store))
            .await?;
        Ok(DeleteCustomKeyStoreResponse::default())
    }
}

/// Deletes the records of the HSM keys that the store could not destroy. The keys stay in the
/// cluster.
async fn abandon_discarded_keys(core: &Core, store: &KeyStore) -> Result<(), Failure> {
    loop {
        let page = core.records.discarded_hsm_keys(&store.name)?;
        if page.is_empty() {
            return Ok(());
        }
        let mut changes = Changes::default();
        for discarded in &page {
            let (store_id, key) = (&store.name.id, &discarded.record.key);
            tracing::warn!(store = store_id, %key, "the material of a deleted key stays in its cluster");
            changes = changes.delete_discarded_hsm_key(&store.name, discarded);
        }
        core.records.commit(changes).await?;
    }
}

fn unique_name(others: &[KeyStoreRecord], name: &str) -> Result<String, Failure> {
    if others.iter().any(|other| other.name == name) {
        let text = text::custom_key_store_name_in_use(name);
        return Err(refuse_with(KmsException::CustomKeyStoreNameInUse, text));
    }
    Ok(name.to_owned())
}

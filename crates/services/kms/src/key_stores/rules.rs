//! Finds stores, and checks their connection state.

use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{ConnectionStateType, CustomKeyStoreIdType};
use strongroom_aws::text;
use strongroom_core::access::authorize::{Authorized, Operation};
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::request::lock_and_reauthorize;
use strongroom_core::storage::key::Key;
use strongroom_core::storage::records::KeyState;
use strongroom_core::storage::records::key_stores::KeyStoreLink;
use strongroom_core::storage::repository::KeyStoreName;
use strongroom_core::threads::locks::{LockClass, WriteGuard};
use strongroom_core::unsealed::Core;

use crate::queries::{KeyStore, KeyStoreQueries};
use crate::records::{Backend, ConnectionState};

/// Locks the stores of an account in a Region, whose names, clusters and URIs must differ.
const STORES_LOCK: LockClass = LockClass("kms:key-stores");

/// Locks the caller's stores until the guard is dropped, and authorizes the request again.
pub(super) async fn lock_stores<O: Operation>(
    request: Authorized<'_, O>,
) -> Result<(WriteGuard, Authorized<'_, O>), Failure> {
    let call = request.call();
    lock_and_reauthorize(request, STORES_LOCK, &(call.caller.account, &call.region)).await
}

/// Reads the caller's store. Errors: CustomKeyStoreNotFoundException.
pub(super) fn find(call: &Call<'_>, id: &CustomKeyStoreIdType) -> Result<Arc<KeyStore>, Failure> {
    lookup(call, id)?.ok_or_else(|| not_found(id.as_str()))
}

pub(super) fn lookup(
    call: &Call<'_>,
    id: &CustomKeyStoreIdType,
) -> Result<Option<Arc<KeyStore>>, Failure> {
    call.core.records.key_store(&KeyStoreName {
        account: call.caller.account,
        region: call.region.clone(),
        id: id.as_str().to_owned(),
    })
}

pub(super) fn not_found(store: &str) -> Failure {
    let text = text::custom_key_store_not_found(store);
    refuse_with(KmsException::CustomKeyStoreNotFound, text)
}

/// Reads the store of a key. A store cannot be deleted before its keys.
pub(super) fn store_of(
    core: &Core,
    key: &Key,
    link: &KeyStoreLink,
) -> Result<Arc<KeyStore>, Failure> {
    let name = KeyStoreName::of_key(&key.record, link);
    Ok(core
        .records
        .key_store(&name)?
        .ok_or(Cause::Inconsistent("a key's custom key store is missing"))?)
}

/// Requires the store's connection state to be in `allowed`. Errors:
/// CustomKeyStoreInvalidStateException.
pub(super) fn require_state(store: &KeyStore, allowed: &[ConnectionState]) -> Result<(), Failure> {
    if allowed.contains(&store.record.state) {
        return Ok(());
    }
    let names: Vec<_> = allowed.iter().map(|it| wire_state(*it).as_str()).collect();
    let state = wire_state(store.record.state).as_str();
    let text = text::custom_key_store_state_invalid(&store.name.id, state, &names.join(" or "));
    Err(refuse_with(KmsException::CustomKeyStoreInvalidState, text))
}

/// Returns whether the key state is Unavailable. A key that is pending deletion shows as
/// PendingDeletion even while its store is not connected.
pub(super) fn is_unavailable(key: &Key, store: &KeyStore) -> bool {
    store.record.state != ConnectionState::Connected
        && key.record.state != KeyState::PendingDeletion
}

/// Refuses a key whose state is Unavailable. Errors: KMSInvalidStateException.
pub(crate) fn require_available(core: &Core, key: &Key) -> Result<(), Failure> {
    match &key.record.key_store {
        Some(link) => require_available_in(key, &*store_of(core, key, link)?),
        None => Ok(()),
    }
}

pub(super) fn require_available_in(key: &Key, store: &KeyStore) -> Result<(), Failure> {
    if !is_unavailable(key, store) {
        return Ok(());
    }
    let text = match store.record.backend {
        Backend::Cluster(_) | Backend::Token(_) => text::key_unavailable(&key.arn),
        Backend::Proxy(_) => text::XKS_NOT_CONNECTED.to_owned(),
    };
    Err(refuse_with(KmsException::KmsInvalidState, text))
}

/// Refuses a key in a custom key store. Errors: UnsupportedOperationException.
pub(crate) fn require_none(key: &Key) -> Result<(), Failure> {
    if key.record.key_store.is_none() {
        return Ok(());
    }
    let text = text::origin_not_valid(&key.arn, key.record.origin.wire().as_str());
    Err(refuse_with(KmsException::UnsupportedOperation, text))
}

/// Returns a member that the request must have. `path` names it in the error.
pub(super) fn required<'m, T>(member: Option<&'m T>, path: &str) -> Result<&'m T, Refusal> {
    member.ok_or_else(|| Refusal::new(KmsException::Validation, text::required_member(path)))
}

/// Refuses the first of `members` that is present. `kind` names, for the error message, the thing
/// that these members are not valid for.
pub(super) fn require_absent(members: &[(&str, bool)], kind: &str) -> Result<(), Refusal> {
    match members.iter().find(|(_, is_present)| *is_present) {
        Some((member, _)) => {
            let text = text::member_not_valid_for(member, kind);
            Err(Refusal::new(KmsException::Validation, text))
        }
        None => Ok(()),
    }
}

pub(super) fn wire_state(state: ConnectionState) -> ConnectionStateType {
    match state {
        ConnectionState::Disconnected => ConnectionStateType::Disconnected,
        ConnectionState::Connecting => ConnectionStateType::Connecting,
        ConnectionState::Connected => ConnectionStateType::Connected,
        ConnectionState::Failed => ConnectionStateType::Failed,
        ConnectionState::Disconnecting => ConnectionStateType::Disconnecting,
    }
}

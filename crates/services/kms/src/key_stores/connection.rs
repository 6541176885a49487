//! ConnectCustomKeyStore and DisconnectCustomKeyStore. They only change the connection state; a
//! background job, the [`monitor`], makes the connection attempt.

use strongroom_aws::kms::{
    ConnectCustomKeyStoreRequest, ConnectCustomKeyStoreResponse, DisconnectCustomKeyStoreRequest,
    DisconnectCustomKeyStoreResponse,
};
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::monitor;
use super::rules::{find, require_state};
use crate::queries::{KeyStore, KeyStoreWrites};
use crate::records::ConnectionState::{
    self, Connected, Connecting, Disconnected, Disconnecting, Failed,
};
use crate::records::KeyStoreRecord;

/// KMS API, ConnectCustomKeyStore.
pub(crate) struct ConnectCustomKeyStore;

impl Operation for ConnectCustomKeyStore {
    type Input = ConnectCustomKeyStoreRequest;
    type Output = ConnectCustomKeyStoreResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let store = find(request.call(), &request.input().custom_key_store_id)?;
        if !matches!(store.record.state, Connecting | Connected) {
            require_state(&store, &[Disconnected])?;
            request.commit(change_state(&store, Connecting)).await?;
            monitor::wake(request.core());
        }
        Ok(ConnectCustomKeyStoreResponse::default())
    }
}

/// KMS API, DisconnectCustomKeyStore.
pub(crate) struct DisconnectCustomKeyStore;

impl Operation for DisconnectCustomKeyStore {
    type Input = DisconnectCustomKeyStoreRequest;
    type Output = DisconnectCustomKeyStoreResponse;

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let store = find(request.call(), &request.input().custom_key_store_id)?;
        require_state(&store, &[Connected, Connecting, Failed])?;
        // A running connection attempt may still change the password of `kmsuser`. A connecting
        // store therefore stays `Disconnecting` until the monitor has ended that attempt.
        let next = match store.record.state {
            Connecting => Disconnecting,
            _ => Disconnected,
        };
        request.commit(change_state(&store, next)).await?;
        monitor::wake(request.core());
        Ok(DisconnectCustomKeyStoreResponse::default())
    }
}

fn change_state(store: &KeyStore, state: ConnectionState) -> Changes {
    let record = KeyStoreRecord {
        state,
        error_code: None,
        ..store.record.clone()
    };
    Changes::default().put_key_store(Expect::At(store.version), &record)
}

//! DescribeCustomKeyStores, and the members of DescribeKey that describe a key's store. Neither
//! returns a secret.
//!
//! Clients poll both operations to learn that a store has connected. So both report a connection
//! state only once every node has it, because the client's next call may reach any node.

use std::sync::Arc;

use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    self as wire, BooleanType, ConnectionErrorCodeType, CustomKeyStoreType, CustomKeyStoresList,
    CustomKeyStoresListEntry, DescribeCustomKeyStoresRequest, DescribeCustomKeyStoresResponse,
    KeyMetadata, XksKeyConfigurationType, XksProxyAuthenticationAccessKeyIdType,
    XksProxyConfigurationType, XksProxyConnectivityType,
};
use strongroom_aws::text;
use strongroom_base::Secret;
use strongroom_core::access::authorize::{Authorized, Operation, Target};
use strongroom_core::failure::Failure;
use strongroom_core::storage::key::{Key, wire_date};
use strongroom_core::unsealed::Core;
use strongroom_core::usage::quotas::KEY_STORES_MAX;

use super::rules::{is_unavailable, not_found, store_of, wire_state};
use crate::paging::{self, List};
use crate::queries::{KeyStore, KeyStoreQueries};
use crate::records::{Backend, KeyStoreRecord, ProxySettings};

/// The list ID that ties a paging marker to this list.
const KEY_STORES_LIST: u8 = 12;

/// KMS API, DescribeCustomKeyStores.
pub(crate) struct DescribeCustomKeyStores;

impl Operation for DescribeCustomKeyStores {
    type Input = DescribeCustomKeyStoresRequest;
    type Output = DescribeCustomKeyStoresResponse;

    fn check(input: &Self::Input) -> Result<(), Refusal> {
        match input.custom_key_store_id.is_some() && input.custom_key_store_name.is_some() {
            true => Err(Refusal::new(
                KmsException::Validation,
                text::CUSTOM_KEY_STORE_ID_AND_NAME,
            )),
            false => Ok(()),
        }
    }

    fn targets(_: &Self::Input) -> Vec<Target<'_>> {
        vec![Target::Account]
    }

    async fn run(request: Authorized<'_, Self>) -> Result<Self::Output, Failure> {
        let (call, input) = (request.call(), request.input());
        let id = input.custom_key_store_id.as_ref().map(|id| id.as_str());
        let name = input
            .custom_key_store_name
            .as_ref()
            .map(|name| name.as_str());
        let mut stores = (call.core.records).key_stores(&call.caller.account, &call.region)?;
        stores.retain(|it| {
            id.is_none_or(|id| it.id == id) && name.is_none_or(|name| it.name == name)
        });
        if let Some(wanted) = id.or(name).filter(|_| stores.is_empty()) {
            return Err(not_found(wanted));
        }
        stores.sort_by(|first, second| first.id.cmp(&second.id));
        let list = List {
            kind: KEY_STORES_LIST,
            owner: &format!("{} {}", call.caller.account, call.region),
        };
        let limit = paging::limit(input.limit, KEY_STORES_MAX, KEY_STORES_MAX);
        let (page, next_marker) = list.page(&stores, |it| &it.id, input.marker.as_ref(), limit)?;
        let mut entries = Vec::with_capacity(page.len());
        for listed in &page {
            let store = call.core.records.key_store(&listed.full_name())?;
            let store = store.ok_or(Failure::Conflict)?;
            call.core.records.propagate(&store.propagation).await;
            entries.push(entry(&store.record));
        }
        Ok(DescribeCustomKeyStoresResponse {
            custom_key_stores: Some(CustomKeyStoresList(entries)),
            truncated: Some(BooleanType(next_marker.is_some())),
            next_marker,
        })
    }
}

/// Returns the metadata of any key, including the members that depend on its store.
pub fn key_metadata(core: &Core, key: &Key) -> Result<KeyMetadata, Failure> {
    Ok(metadata_in(key, optional_store(core, key)?.as_deref()))
}

/// As [`key_metadata`], but first waits until every node has the reported state of the key's store.
pub(crate) async fn propagated_key_metadata(
    core: &Core,
    key: &Key,
) -> Result<KeyMetadata, Failure> {
    let store = optional_store(core, key)?;
    if let Some(store) = &store {
        core.records.propagate(&store.propagation).await;
    }
    Ok(metadata_in(key, store.as_deref()))
}

fn optional_store(core: &Core, key: &Key) -> Result<Option<Arc<KeyStore>>, Failure> {
    let link = key.record.key_store.as_ref();
    link.map(|link| store_of(core, key, link)).transpose()
}

fn metadata_in(key: &Key, store: Option<&KeyStore>) -> KeyMetadata {
    let mut metadata = key.metadata();
    let (Some(link), Some(store)) = (&key.record.key_store, store) else {
        return metadata;
    };
    metadata.custom_key_store_id = Some(link.store.as_str().into());
    metadata.cloud_hsm_cluster_id = match &store.record.backend {
        Backend::Cluster(settings) => Some(settings.cluster.as_str().into()),
        Backend::Token(settings) => Some(settings.cluster.as_str().into()),
        Backend::Proxy(_) => None,
    };
    if let Some(id) = link.backing_key.external_id() {
        let id = Some(id.into());
        metadata.xks_key_configuration = Some(XksKeyConfigurationType { id });
    }
    if is_unavailable(key, store) {
        metadata.key_state = Some(wire::KeyState::Unavailable);
        metadata.enabled = Some(BooleanType(false));
    }
    metadata
}

fn entry(store: &KeyStoreRecord) -> CustomKeyStoresListEntry {
    let common = CustomKeyStoresListEntry {
        custom_key_store_id: Some(store.id.as_str().into()),
        custom_key_store_name: Some(store.name.as_str().into()),
        connection_state: Some(wire_state(store.state)),
        connection_error_code: store
            .error_code
            .as_deref()
            .and_then(ConnectionErrorCodeType::named),
        creation_date: Some(wire_date(store.created)),
        ..CustomKeyStoresListEntry::default()
    };
    match &store.backend {
        Backend::Cluster(settings) => CustomKeyStoresListEntry {
            custom_key_store_type: Some(CustomKeyStoreType::AwsCloudHsm),
            cloud_hsm_cluster_id: Some(settings.cluster.as_str().into()),
            trust_anchor_certificate: Some(settings.trust_anchor.as_str().into()),
            ..common
        },
        Backend::Token(settings) => CustomKeyStoresListEntry {
            custom_key_store_type: Some(CustomKeyStoreType::AwsCloudHsm),
            cloud_hsm_cluster_id: Some(settings.cluster.as_str().into()),
            trust_anchor_certificate: settings.trust_anchor.as_deref().map(Into::into),
            ..common
        },
        Backend::Proxy(settings) => CustomKeyStoresListEntry {
            custom_key_store_type: Some(CustomKeyStoreType::ExternalKeyStore),
            xks_proxy_configuration: Some(proxy_configuration(settings)),
            ..common
        },
    }
}

fn proxy_configuration(settings: &ProxySettings) -> XksProxyConfigurationType {
    let service = settings.vpc_service.as_ref();
    let access_key_id = Secret::new(settings.access_key_id.clone());
    XksProxyConfigurationType {
        connectivity: Some(match service {
            Some(_) => XksProxyConnectivityType::VpcEndpointService,
            None => XksProxyConnectivityType::PublicEndpoint,
        }),
        access_key_id: Some(XksProxyAuthenticationAccessKeyIdType(access_key_id)),
        uri_endpoint: Some(settings.endpoint.as_str().into()),
        uri_path: Some(settings.path.as_str().into()),
        vpc_endpoint_service_name: service.map(|it| it.name.as_str().into()),
        vpc_endpoint_service_owner: service.map(|it| it.owner.as_str().into()),
    }
}

//! Validates the cluster, token or proxy settings of CreateCustomKeyStore and UpdateCustomKeyStore.

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use strongroom_aws::error::{KmsException, Refusal};
use strongroom_aws::kms::{
    AccountIdType, CreateCustomKeyStoreRequest, CustomKeyStoreType, UpdateCustomKeyStoreRequest,
    XksProxyConnectivityType, XksProxyVpcEndpointServiceNameType,
};
use strongroom_aws::text;
use strongroom_core::call::Call;
use strongroom_core::failure::{Cause, Failure, refuse_with};
use strongroom_core::storage::records::SecretText;
use strongroom_service_cloudhsm::records::{HsmClusterRecord, HsmIdentityRecord};

use super::cluster::{active_cluster, require_redundancy};
use super::proxy::{self, ProxyError};
use super::rules::{require_absent, require_state, required};
use super::token;
use crate::queries::KeyStore;
use crate::records::{
    Backend, ClusterSettings, ConnectionState, KeyStoreRecord, PasswordState, ProxySettings,
    TokenSettings, VpcService,
};

/// Lists the proxy members of either request, each with whether it is present.
macro_rules! proxy_members {
    ($input:ident) => {
        [
            (
                "XksProxyUriEndpoint",
                $input.xks_proxy_uri_endpoint.is_some(),
            ),
            ("XksProxyUriPath", $input.xks_proxy_uri_path.is_some()),
            (
                "XksProxyConnectivity",
                $input.xks_proxy_connectivity.is_some(),
            ),
            (
                "XksProxyAuthenticationCredential",
                $input.xks_proxy_authentication_credential.is_some(),
            ),
            (
                SERVICE_NAME,
                $input.xks_proxy_vpc_endpoint_service_name.is_some(),
            ),
            (
                SERVICE_OWNER,
                $input.xks_proxy_vpc_endpoint_service_owner.is_some(),
            ),
        ]
    };
}

const SERVICE_NAME: &str = "XksProxyVpcEndpointServiceName";
const SERVICE_OWNER: &str = "XksProxyVpcEndpointServiceOwner";
const CLUSTER_STORE: &str = "an AWS CloudHSM key store";
const PROXY_STORE: &str = "an external key store";

/// Returns the settings of a new store. `others` are the caller's stores in the Region.
pub(super) async fn create(
    call: &Call<'_>,
    input: &CreateCustomKeyStoreRequest,
    others: &[KeyStoreRecord],
) -> Result<Backend, Failure> {
    Ok(match input.custom_key_store_type {
        None | Some(CustomKeyStoreType::AwsCloudHsm) => {
            require_absent(&proxy_members!(input), CLUSTER_STORE)?;
            let id = required(input.cloud_hsm_cluster_id.as_ref(), "cloudHsmClusterId")?.as_str();
            match token::configured(call.core, call.caller.account, id) {
                Some(_) => Backend::Token(create_for_token(id, input, others)?),
                None => Backend::Cluster(create_for_cluster(call, id, input, others).await?),
            }
        }
        Some(CustomKeyStoreType::ExternalKeyStore) => {
            let members = [
                ("CloudHsmClusterId", input.cloud_hsm_cluster_id.is_some()),
                ("KeyStorePassword", input.key_store_password.is_some()),
                (
                    "TrustAnchorCertificate",
                    input.trust_anchor_certificate.is_some(),
                ),
            ];
            require_absent(&members, PROXY_STORE)?;
            let settings = create_for_proxy(call, input)?;
            check_proxy(call, &settings, ConnectionState::Disconnected, others).await?;
            Backend::Proxy(settings)
        }
    })
}

/// Returns the settings of `store` after an update.
pub(super) async fn update(
    call: &Call<'_>,
    input: &UpdateCustomKeyStoreRequest,
    store: &KeyStore,
    others: &[KeyStoreRecord],
) -> Result<Backend, Failure> {
    let proxy_members = proxy_members!(input);
    Ok(match store.record.backend.clone() {
        Backend::Cluster(mut settings) => {
            require_absent(&proxy_members, CLUSTER_STORE)?;
            if input.cloud_hsm_cluster_id.is_some() || input.key_store_password.is_some() {
                require_state(store, &[ConnectionState::Disconnected])?;
            }
            update_for_cluster(call, input, &mut settings).await?;
            Backend::Cluster(settings)
        }
        Backend::Token(settings) => {
            require_absent(&proxy_members, CLUSTER_STORE)?;
            let id = input.cloud_hsm_cluster_id.as_ref().map(|id| id.as_str());
            if let Some(id) = id.filter(|id| *id != settings.cluster) {
                let text = text::key_store_cluster_not_related(id);
                return Err(refuse_with(KmsException::CloudHsmClusterNotRelated, text));
            }
            Backend::Token(settings)
        }
        Backend::Proxy(old) => {
            let members = [
                ("CloudHsmClusterId", input.cloud_hsm_cluster_id.is_some()),
                ("KeyStorePassword", input.key_store_password.is_some()),
            ];
            require_absent(&members, PROXY_STORE)?;
            let new = update_for_proxy(call, input, old.clone())?;
            if new.endpoint != old.endpoint || new.vpc_service != old.vpc_service {
                require_state(store, &[ConnectionState::Disconnected])?;
            }
            if proxy_members.iter().any(|(_, is_present)| *is_present) {
                check_proxy(call, &new, store.record.state, others).await?;
            }
            Backend::Proxy(new)
        }
    })
}

/// Returns the settings of a new store in a token. Clients written for AWS always send a password
/// and a trust anchor. Neither has a meaning for a token, so the password is dropped, and the
/// certificate is kept only for DescribeCustomKeyStores.
fn create_for_token(
    id: &str,
    input: &CreateCustomKeyStoreRequest,
    others: &[KeyStoreRecord],
) -> Result<TokenSettings, Failure> {
    let is_same = |other: &KeyStoreRecord| matches!(&other.backend, Backend::Token(other) if other.cluster == id);
    if others.iter().any(is_same) {
        let text = text::key_store_cluster_in_use(id);
        return Err(refuse_with(KmsException::CloudHsmClusterInUse, text));
    }
    let trust_anchor = input.trust_anchor_certificate.as_ref();
    Ok(TokenSettings {
        cluster: id.to_owned(),
        trust_anchor: trust_anchor.map(|text| text.as_str().to_owned()),
    })
}

async fn create_for_cluster(
    call: &Call<'_>,
    id: &str,
    input: &CreateCustomKeyStoreRequest,
    others: &[KeyStoreRecord],
) -> Result<ClusterSettings, Failure> {
    let trust_anchor = required(
        input.trust_anchor_certificate.as_ref(),
        "trustAnchorCertificate",
    )?;
    let password = required(input.key_store_password.as_ref(), "keyStorePassword")?;
    let cluster = active_cluster(call, id)?;
    let identity = identity(&cluster)?;
    let given = CertificateDer::from_pem_slice(trust_anchor.as_str().as_bytes());
    if !given.is_ok_and(|given| *given == *identity.trust_anchor) {
        let text = text::key_store_trust_anchor_incorrect(id);
        return Err(refuse_with(KmsException::IncorrectTrustAnchor, text));
    }
    let is_related = |other: &KeyStoreRecord| matches!(&other.backend, Backend::Cluster(other) if other.cluster_key == identity.public_key);
    if others.iter().any(is_related) {
        let text = text::key_store_cluster_in_use(id);
        return Err(refuse_with(KmsException::CloudHsmClusterInUse, text));
    }
    require_redundancy(call.core, &cluster).await?;
    Ok(ClusterSettings {
        cluster: id.to_owned(),
        cluster_key: identity.public_key.clone(),
        trust_anchor: trust_anchor.as_str().to_owned(),
        password: SecretText::copy_of(&password.0),
        password_state: PasswordState::Supplied,
        next_password: None,
    })
}

/// Applies an update to a cluster's settings. A new cluster must be *related* to the current one:
/// both descend from the same cluster through backups, and so have the same public key.
///
/// This deliberately does not check whether another store uses the new cluster. That store's
/// cluster would be related to this store's, and `create_for_cluster` refuses a second store for a
/// related cluster.
async fn update_for_cluster(
    call: &Call<'_>,
    input: &UpdateCustomKeyStoreRequest,
    settings: &mut ClusterSettings,
) -> Result<(), Failure> {
    if let Some(id) = &input.cloud_hsm_cluster_id {
        let cluster = active_cluster(call, id.as_str())?;
        if identity(&cluster)?.public_key != settings.cluster_key {
            let text = text::key_store_cluster_not_related(id.as_str());
            return Err(refuse_with(KmsException::CloudHsmClusterNotRelated, text));
        }
        require_redundancy(call.core, &cluster).await?;
        settings.cluster = cluster.id;
    }
    if let Some(password) = &input.key_store_password {
        settings.password = SecretText::copy_of(&password.0);
        settings.password_state = PasswordState::Supplied;
        settings.next_password = None;
    }
    Ok(())
}

fn identity(active: &HsmClusterRecord) -> Result<&HsmIdentityRecord, Cause> {
    active
        .identity
        .as_ref()
        .ok_or(Cause::Inconsistent("an active cluster has no certificate"))
}

fn create_for_proxy(
    call: &Call<'_>,
    input: &CreateCustomKeyStoreRequest,
) -> Result<ProxySettings, Refusal> {
    let endpoint = required(input.xks_proxy_uri_endpoint.as_ref(), "xksProxyUriEndpoint")?;
    let path = required(input.xks_proxy_uri_path.as_ref(), "xksProxyUriPath")?;
    let connectivity = required(
        input.xks_proxy_connectivity.as_ref(),
        "xksProxyConnectivity",
    )?;
    let credential = input.xks_proxy_authentication_credential.as_ref();
    let credential = required(credential, "xksProxyAuthenticationCredential")?;
    let name = input.xks_proxy_vpc_endpoint_service_name.as_ref();
    let owner = input.xks_proxy_vpc_endpoint_service_owner.as_ref();
    Ok(ProxySettings {
        endpoint: endpoint.as_str().to_owned(),
        path: path.as_str().to_owned(),
        access_key_id: credential.access_key_id.0.expose().clone(),
        secret_access_key: SecretText::copy_of(&credential.raw_secret_access_key.0),
        vpc_service: vpc_service(call, *connectivity, (name, owner), None)?,
    })
}

fn update_for_proxy(
    call: &Call<'_>,
    input: &UpdateCustomKeyStoreRequest,
    mut settings: ProxySettings,
) -> Result<ProxySettings, Refusal> {
    if let Some(endpoint) = &input.xks_proxy_uri_endpoint {
        endpoint.as_str().clone_into(&mut settings.endpoint);
    }
    if let Some(path) = &input.xks_proxy_uri_path {
        path.as_str().clone_into(&mut settings.path);
    }
    if let Some(credential) = &input.xks_proxy_authentication_credential {
        settings
            .access_key_id
            .clone_from(credential.access_key_id.0.expose());
        settings.secret_access_key = SecretText::copy_of(&credential.raw_secret_access_key.0);
    }
    let old = settings.vpc_service.take();
    let connectivity = input.xks_proxy_connectivity.unwrap_or(match old {
        Some(_) => XksProxyConnectivityType::VpcEndpointService,
        None => XksProxyConnectivityType::PublicEndpoint,
    });
    let name = input.xks_proxy_vpc_endpoint_service_name.as_ref();
    let owner = input.xks_proxy_vpc_endpoint_service_owner.as_ref();
    settings.vpc_service = vpc_service(call, connectivity, (name, owner), old)?;
    Ok(settings)
}

/// Returns the VPC endpoint service of a request, whose absent members keep their `old` values.
fn vpc_service(
    call: &Call<'_>,
    connectivity: XksProxyConnectivityType,
    (name, owner): (
        Option<&XksProxyVpcEndpointServiceNameType>,
        Option<&AccountIdType>,
    ),
    old: Option<VpcService>,
) -> Result<Option<VpcService>, Refusal> {
    if connectivity == XksProxyConnectivityType::PublicEndpoint {
        let members = [
            (SERVICE_NAME, name.is_some()),
            (SERVICE_OWNER, owner.is_some()),
        ];
        return require_absent(&members, "PUBLIC_ENDPOINT connectivity").map(|()| None);
    }
    let (old_name, old_owner) = old.map(|old| (old.name, old.owner)).unzip();
    let name = name.map(|name| name.as_str().to_owned()).or(old_name);
    let owner = owner.map(|owner| owner.as_str().to_owned()).or(old_owner);
    Ok(Some(VpcService {
        name: required(name.as_ref(), "xksProxyVpcEndpointServiceName")?.clone(),
        owner: owner.unwrap_or_else(|| call.caller.account.to_string()),
    }))
}

/// Checks that the settings are unique and that the proxy accepts them. As with AWS, a proxy behind
/// a VPC endpoint service is not called while its store is disconnected.
async fn check_proxy(
    call: &Call<'_>,
    settings: &ProxySettings,
    state: ConnectionState,
    others: &[KeyStoreRecord],
) -> Result<(), Failure> {
    for other in others {
        if let Backend::Proxy(other) = &other.backend {
            require_distinct(settings, other)?;
        }
    }
    let checked = match settings.vpc_service.is_some() && state == ConnectionState::Disconnected {
        true => proxy::endpoint(call.core, settings).map(drop),
        false => {
            let cause = (call.op.name, call.request_id);
            proxy::check_health(call.core, settings, &call.region, cause).await
        }
    };
    checked.map_err(ProxyError::in_settings)
}

fn require_distinct(settings: &ProxySettings, other: &ProxySettings) -> Result<(), Refusal> {
    let is_same_endpoint = settings.endpoint.eq_ignore_ascii_case(&other.endpoint);
    let (exception, text) = match (&settings.vpc_service, &other.vpc_service) {
        _ if is_same_endpoint && settings.path == other.path => {
            (KmsException::XksProxyUriInUse, text::XKS_URI_IN_USE)
        }
        (Some(own), Some(other)) if own.name == other.name => (
            KmsException::XksProxyVpcEndpointServiceInUse,
            text::XKS_VPC_SERVICE_IN_USE,
        ),
        (Some(_), _) | (_, Some(_)) if is_same_endpoint => (
            KmsException::XksProxyUriEndpointInUse,
            text::XKS_ENDPOINT_IN_USE,
        ),
        _ => return Ok(()),
    };
    Err(Refusal::new(exception, text))
}

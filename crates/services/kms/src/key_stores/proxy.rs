//! KMS as the client of an XKS proxy (XKS Proxy API Specification, version 1). It trusts no
//! response: each is bounded in time and size, and is compared with its request.

mod errors;
mod stalls;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::StatusCode;
use http::header::{CONTENT_TYPE, HOST};
use http_body_util::Full;
use strongroom_aws::sigv4::{Credentials, sign};
use strongroom_base::Secret;
use strongroom_base::id::Region;
use strongroom_core::call::Call;
use strongroom_core::threads::log_limit::LogLimit;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_xks::{
    self as xks, Action, Ciphertext, Decrypted, Encrypted, ErrorName, ErrorResponse, Health,
    HealthStatus, KeyMetadata, Request, RequestMetadata,
};
use tokio::time::timeout;

use stalls::Stalls;

use crate::queries::KeyStore;
use crate::records::ProxySettings;
use crate::xks_endpoints::{XksEndpoint, XksEndpoints};

pub(super) use errors::ProxyError;

/// The time that a proxy has for one request, including any wait for a connection.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(250);
/// KMS Developer Guide, "Monitor external key stores": a request is retried once.
const ATTEMPTS_MAX: u32 = 2;
/// A store logs at most one failure in this time.
const LOG_INTERVAL_SECONDS: u64 = 5;

/// An external key, as one KMS call uses it.
pub(super) struct ExternalKey<'k> {
    pub call: &'k Call<'k>,
    pub store: &'k KeyStore,
    pub settings: &'k ProxySettings,
    /// The XksKeyId.
    pub id: &'k str,
}

/// The state that all calls to one store's proxy share.
#[derive(Default)]
struct ClientState {
    stalls: Stalls,
    failures: LogLimit<LOG_INTERVAL_SECONDS>,
}

impl ExternalKey<'_> {
    /// Checks that KMS can use this key (XKS specification, GetKeyMetadata).
    pub(super) async fn check(&self) -> Result<(), ProxyError> {
        let body = self.send(None, Action::GetKeyMetadata).await?;
        let key = KeyMetadata::decode(&body).map_err(|invalid| self.log(invalid.into()))?;
        let allows = |usage: &str| key.key_usage.iter().any(|allowed| allowed == usage);
        if key.key_spec != xks::AES_256 {
            Err(ProxyError::KeySpec)
        } else if !key.is_enabled {
            Err(ProxyError::refused(ErrorName::InvalidState))
        } else if !allows(xks::USAGE_ENCRYPT) || !allows(xks::USAGE_DECRYPT) {
            Err(ProxyError::refused(ErrorName::InvalidKeyUsage))
        } else {
            Ok(())
        }
    }

    /// Encrypts `data`. The integrity value guards against a ciphertext that was damaged on its way
    /// and could never be decrypted (XKS specification, Appendix C).
    pub(super) async fn encrypt(
        &self,
        key_arn: &str,
        data: &[u8],
        aad: &[u8],
    ) -> Result<Ciphertext, ProxyError> {
        let action = Action::Encrypt {
            plaintext: Secret::new(data.to_vec()),
            aad: aad.to_vec(),
            wants_integrity_value: true,
        };
        let body = self.send(Some(key_arn), action).await?;
        let Encrypted {
            ciphertext,
            integrity_value,
        } = Encrypted::decode(&body).map_err(|invalid| self.log(invalid.into()))?;
        let cause = if ciphertext.data.len() != data.len() {
            "the ciphertext is not as long as the plaintext"
        } else if integrity_value != Some(ciphertext.integrity_value(aad)) {
            "ciphertextDataIntegrityValue is missing or wrong"
        } else {
            return Ok(ciphertext);
        };
        Err(self.log(ProxyError::InvalidResponse(cause.to_owned())))
    }

    pub(super) async fn decrypt(
        &self,
        key_arn: &str,
        ciphertext: Ciphertext,
        aad: Vec<u8>,
    ) -> Result<Secret<Vec<u8>>, ProxyError> {
        let body = self
            .send(Some(key_arn), Action::Decrypt { ciphertext, aad })
            .await?;
        let decrypted = Decrypted::decode(&body).map_err(|invalid| self.log(invalid.into()))?;
        Ok(decrypted.plaintext)
    }

    async fn send(&self, key_arn: Option<&str>, action: Action) -> Result<Bytes, ProxyError> {
        let (core, region) = (self.call.core, &self.store.name.region);
        let endpoint = endpoint(core, self.settings).map_err(|error| self.log(error))?;
        let metadata = self.metadata(key_arn);
        let request = Request { metadata, action };
        let state = self.state();
        let mut attempts = 0;
        loop {
            attempts += 1;
            let exchange = async {
                let _probe = state.stalls.admit(self.id).await;
                exchange(core, &endpoint, self.settings, region, self.id, &request).await
            };
            let (error, is_transient) = match timeout(REQUEST_TIMEOUT, exchange).await {
                Ok(result) => {
                    state.stalls.note_response(self.id);
                    let Err(error) = result else { return result };
                    let is_transient = error.is_transient();
                    (error, is_transient)
                }
                Err(_) if state.stalls.note_timeout(self.id) => {
                    // The network may have silently dropped all idle connections.
                    endpoint.close_idle();
                    (ProxyError::Timeout, true)
                }
                // An earlier request for this external key has already timed out (see `stalls`), so
                // do not retry.
                Err(_) => (ProxyError::Timeout, false),
            };
            if !is_transient || attempts == ATTEMPTS_MAX {
                return Err(self.log(error));
            }
        }
    }

    fn metadata(&self, key_arn: Option<&str>) -> RequestMetadata {
        let Call {
            caller,
            source,
            region,
            ..
        } = self.call;
        RequestMetadata {
            aws_principal_arn: Some(caller.principal_arn().to_owned()),
            kms_key_arn: key_arn.map(str::to_owned),
            kms_operation: self.call.op.name.to_owned(),
            kms_request_id: self.call.request_id.to_owned(),
            kms_via_service: source.via.as_ref().map(|via| via.endpoint(region)),
            ..RequestMetadata::default()
        }
    }

    fn state(&self) -> Arc<ClientState> {
        self.store.clients.get()
    }

    /// Logs the details of `error`, which callers do not get, and returns it.
    pub(super) fn log(&self, error: ProxyError) -> ProxyError {
        if self.state().failures.allows() {
            let (store, request_id) = (&self.store.name.id, self.call.request_id);
            tracing::warn!(store, request_id, %error, "a request to an XKS proxy failed");
        }
        error
    }
}

/// Returns the configured endpoint that `settings` name.
pub(super) fn endpoint(
    core: &Core,
    settings: &ProxySettings,
) -> Result<Arc<XksEndpoint>, ProxyError> {
    let endpoints = core.settings.sections.get::<XksEndpoints>();
    let found = endpoints.find(&settings.endpoint).cloned();
    let Some(service) = &settings.vpc_service else {
        return found.ok_or(ProxyError::NotListed);
    };
    match found.filter(|found| found.vpc_service.as_ref() == Some(&service.name)) {
        Some(found) => Ok(found),
        None if endpoints.has_vpc_service(&service.name) => Err(ProxyError::VpcServiceMismatch),
        None => Err(ProxyError::VpcServiceNotFound),
    }
}

/// Checks that the proxy accepts the settings and has a key manager that can serve. `operation` and
/// `request_id` identify the KMS call that causes the check.
pub(super) async fn check_health(
    core: &Core,
    settings: &ProxySettings,
    region: &Region,
    (operation, request_id): (&str, &str),
) -> Result<(), ProxyError> {
    let request = Request {
        metadata: RequestMetadata {
            kms_operation: operation.to_owned(),
            kms_request_id: request_id.to_owned(),
            ..RequestMetadata::default()
        },
        action: Action::GetHealthStatus,
    };
    let checked = async {
        let endpoint = endpoint(core, settings)?;
        endpoint.connect().await?;
        let exchange = exchange(core, &endpoint, settings, region, "", &request);
        let status = HealthStatus::decode(&timeout(REQUEST_TIMEOUT, exchange).await??)?;
        match status
            .key_managers
            .iter()
            .all(|it| it.health == Health::Unavailable)
        {
            true => Err(ProxyError::KeyManagersUnavailable),
            false => Ok(()),
        }
    };
    checked.await.inspect_err(|error| {
        let endpoint = &settings.endpoint;
        tracing::warn!(endpoint, request_id, %error, "the health check of an XKS proxy failed");
    })
}

/// Sends a signed request, and returns the body of a successful response.
async fn exchange(
    core: &Core,
    endpoint: &Arc<XksEndpoint>,
    settings: &ProxySettings,
    region: &Region,
    key_id: &str,
    request: &Request,
) -> Result<Bytes, ProxyError> {
    // This copy need not be wiped: any "plaintext" in the body is already a ciphertext of the key
    // process.
    let body = Bytes::copy_from_slice(request.encode().expose());
    let digest = sha256(&[&body]);
    let path = request.action.operation().path(&settings.path, key_id);
    let unsigned = http::Request::post(path)
        .header(HOST, endpoint.host())
        .body(Full::new(body));
    let (mut parts, body) = unsigned
        .map_err(|_| ProxyError::invalid_path())?
        .into_parts();
    let credentials = Credentials {
        access_key_id: &settings.access_key_id,
        secret_access_key: settings.secret_access_key.expose().as_bytes(),
        session_token: None,
    };
    let (scope, now) = (
        (region.as_str(), xks::SERVICE),
        core.env.clock.now().seconds(),
    );
    let signed = sign(
        &parts.method,
        &parts.uri,
        &mut parts.headers,
        digest,
        &credentials,
        scope,
        now,
    );
    signed.map_err(|_| ProxyError::invalid_path())?;
    // XKS specification, Appendix A: only Host and X-Amz-Date are signed.
    let content_type = http::HeaderValue::from_static(xks::CONTENT_TYPE);
    parts.headers.insert(CONTENT_TYPE, content_type);
    let response = endpoint
        .send(http::Request::from_parts(parts, body))
        .await?;
    let status = response.status();
    if status == StatusCode::OK {
        return Ok(response.into_body());
    }
    Err(match ErrorResponse::decode(response.body()) {
        Ok(error) => ProxyError::Refused(error),
        Err(_) if status.is_server_error() => {
            ProxyError::Interrupted(format!("HTTP status {status}"))
        }
        Err(_) => ProxyError::InvalidResponse(format!("HTTP status {status} without an XKS error")),
    })
}

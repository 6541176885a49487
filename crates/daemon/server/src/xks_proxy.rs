//! The XKS proxy: AWS KMS encrypts and decrypts with keys in a CloudHSM cluster of this server. The
//! proxy is an ordinary crypto user of that cluster, so the HSM decides every use of a key.
//!
//! Source: AWS KMS External Key Store (XKS) Proxy API Specification.

mod errors;
mod key_store;
mod login;
mod operations;
mod record;
mod secret_files;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::Method;
use http::request::Parts;
use strongroom_audit::Tls;
use strongroom_aws::sigv4::{self, AuthFailure};
use strongroom_base::Secret;
use strongroom_core::metrics::Rejection;
use strongroom_core::restriction::Activity;
use strongroom_core::threads::log_limit::LogLimit;
use strongroom_core::unsealed::Core;
use strongroom_crypto::digest::sha256;
use strongroom_xks::{self as xks, ErrorName, ErrorResponse, Operation, RequestMetadata, Target};

use crate::server::Server;

pub use key_store::{KeyStore, KeyStoreOptions};
use login::Login;

/// How long a request may wait for the HSM. AWS KMS gives up after 250 ms, but the limit is higher:
/// other clients may wait longer, and the first request after a start must also log in.
const HSM_TIMEOUT: Duration = Duration::from_secs(2);

/// The key stores that the proxy serves.
pub struct Proxy {
    key_stores: Vec<Arc<KeyStore>>,
    rejections: LogLimit,
}

/// A request as it was received.
pub(crate) struct Received {
    pub head: Parts,
    pub body: Bytes,
    pub address: IpAddr,
    pub tls: Arc<Tls>,
}

/// A request with a valid signature.
pub(crate) struct Authenticated {
    received: Received,
    key_store: Arc<KeyStore>,
    operation: Operation,
    key_id: String,
    access_key_id: String,
    /// The service principal of KMS in the Region of the signature.
    sender: String,
}

/// The reason that a request is not served.
pub(crate) enum Rejected {
    /// The path names an operation, but the method is not POST.
    Method,
    /// The path or the signature is invalid.
    Error(ErrorResponse),
}

/// The body of a successful response, or the error.
pub(crate) type Outcome = Result<Secret<Vec<u8>>, ErrorResponse>;

impl Proxy {
    /// Creates a proxy for `key_stores`, whose URI paths differ.
    pub fn new(key_stores: Vec<Arc<KeyStore>>) -> Self {
        Self {
            key_stores,
            rejections: LogLimit::default(),
        }
    }

    /// Finds the key store of a request and verifies its signature. A rejected request is counted
    /// and logged but not audited, so that strangers cannot fill the disk.
    pub(crate) fn authenticate(
        &self,
        server: &Server,
        received: Received,
    ) -> Result<Authenticated, Rejected> {
        let head = &received.head;
        let target = Target::parse(head.uri.path()).filter(|_| head.uri.query().is_none());
        let found = target.and_then(|target| Some((target, self.key_store(target.uri_path)?)));
        let Some((target, key_store)) = found else {
            server.metrics().note_rejection(Rejection::UnknownOperation);
            return Err(Rejected::Error(errors::unknown_path()));
        };
        if head.method != Method::POST {
            server.metrics().note_rejection(Rejection::UnknownOperation);
            return Err(Rejected::Method);
        }
        let signed = sigv4::Request {
            method: &head.method,
            uri: &head.uri,
            headers: &head.headers,
            body_sha256: sha256(&[&received.body]),
        };
        let claim = key_store.verify(&signed, server.env.clock.now());
        let claim =
            claim.map_err(|failure| self.reject(server, received.address, key_store, &failure))?;
        Ok(Authenticated {
            key_store: Arc::clone(key_store),
            operation: target.operation,
            key_id: target.key_id.to_owned(),
            access_key_id: claim.access_key_id.to_owned(),
            sender: format!("cks.kms.{}.amazonaws.com", claim.region),
            received,
        })
    }

    fn key_store(&self, uri_path: &str) -> Option<&Arc<KeyStore>> {
        (self.key_stores.iter()).find(|key_store| key_store.options.uri_path == uri_path)
    }

    fn reject(
        &self,
        server: &Server,
        address: IpAddr,
        key_store: &KeyStore,
        failure: &AuthFailure,
    ) -> Rejected {
        server.metrics().note_rejection(Rejection::Unauthenticated);
        let error = errors::of_signature(failure);
        if self.rejections.allows() {
            let (uri_path, reason) = (&key_store.options.uri_path, &error.message);
            tracing::warn!(%address, %uri_path, %reason, "the XKS proxy rejected a signature");
        }
        Rejected::Error(error)
    }
}

impl Authenticated {
    /// Executes the request and writes its audit record.
    pub(crate) async fn answer(&self, server: &Server, request_id: &str) -> Outcome {
        let outcome = match server.core() {
            Some(core) if core.may(Activity::Serve) => self.answer_open(&core, request_id).await,
            Some(_) => Err(errors::no_lease()),
            None => Err(errors::sealed()),
        };
        let error = outcome.as_ref().err();
        server.metrics().note_xks_request(errors::result(error));
        outcome
    }

    async fn answer_open(&self, core: &Core, request_id: &str) -> Outcome {
        let login = Login::of(core, &self.key_store);
        let body = &self.received.body;
        let (metadata, outcome) = match xks::Request::decode(self.operation, body) {
            Ok(request) => {
                let outcome = self.execute(core, &login, &request).await;
                (Some(request.metadata), outcome)
            }
            Err(invalid) => {
                let metadata = RequestMetadata::decode(self.operation, body);
                (metadata.ok(), Err(invalid.into()))
            }
        };
        let event = record::Event {
            request: self,
            request_id,
            cluster: login.as_ref().ok().map(|login| &login.cluster),
            metadata: metadata.as_ref(),
            error: outcome.as_ref().err(),
        };
        // INVARIANT: no result leaves before its audit record is written.
        event.write(core).await?;
        outcome
    }

    async fn execute(
        &self,
        core: &Core,
        login: &Result<Arc<Login>, ErrorResponse>,
        request: &xks::Request,
    ) -> Outcome {
        // XKS specification, GetHealthStatus: this operation is exempt from the check of the AWS
        // principal, which the specification calls secondary authorization.
        if self.operation != Operation::GetHealthStatus && !self.key_store.allows(&request.metadata)
        {
            let message = "The principal is not in allowed_principals of this key store.";
            return Err(ErrorResponse::new(ErrorName::AccessDenied, message));
        }
        let login = login.as_ref().map_err(ErrorResponse::clone)?;
        let executing = operations::execute(core, login, &self.key_id, &request.action);
        let outcome = tokio::time::timeout(HSM_TIMEOUT, executing).await;
        outcome.unwrap_or_else(|_| Err(errors::no_hsm()))
    }
}

//! The audit record of a request. It has the request metadata, and never a plaintext, a ciphertext
//! or additional authenticated data.

use http::header::{HOST, HeaderName, USER_AGENT};
use strongroom_audit::{Identity, IdentityKind, Outcome, Record, Resource, Tls, Value};
use strongroom_core::access::strictness;
use strongroom_core::audit::log::Durability;
use strongroom_core::audit::server_events;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::storage::records::Strictness;
use strongroom_core::unsealed::Core;
use strongroom_service_cloudhsm::queries::ResourceName;
use strongroom_xks::{ErrorResponse, RequestMetadata, SERVICE};

use super::{Authenticated, errors};

/// RFC 1035 §2.3.4 allows 255 bytes for a name; a port adds six.
const HOST_BYTES_MAX: usize = 261;

/// A finished request.
pub(super) struct Event<'e> {
    pub request: &'e Authenticated,
    pub request_id: &'e str,
    /// The cluster of the key store, unless it does not exist.
    pub cluster: Option<&'e ResourceName>,
    /// The request metadata, unless it is invalid.
    pub metadata: Option<&'e RequestMetadata>,
    pub error: Option<&'e ErrorResponse>,
}

impl Event<'_> {
    /// Appends the record to the audit log.
    pub(super) async fn write(&self, core: &Core) -> Result<(), ErrorResponse> {
        self.append(core).await.map_err(|failure| {
            tracing::error!(%failure, "the XKS proxy cannot write an audit record");
            errors::internal(&failure)
        })
    }

    async fn append(&self, core: &Core) -> Result<(), Failure> {
        let record = self.record(core)?;
        let durability = match strictness::of_accounts(core, [record.account]) {
            Strictness::Strict => Durability::Synced,
            Strictness::Usual => Durability::Written,
        };
        let payload = server_events::encoded(&record)?;
        let appended = core.audit.append(payload, durability).await;
        appended.map_err(|_| Failure::Internal(Cause::Audit))
    }

    /// Builds the record, which belongs to the account and Region of the cluster. The AWS KMS key
    /// is not listed as a resource, because an account of this server with the same number as its
    /// AWS account would then get a copy of the event.
    fn record(&self, core: &Core) -> Result<Record, Cause> {
        let (request, env) = (self.request, &core.env);
        let operation = request.operation.name();
        let base = match self.cluster {
            Some(name) => {
                server_events::event(env, SERVICE, operation, &name.account, name.region.clone())
            }
            None => server_events::of_server(env, operation)?,
        };
        let host = Some(self.header(&HOST)).filter(|host| host.len() <= HOST_BYTES_MAX);
        let cluster = self.cluster.map(|name| Resource::new(name.arn()));
        Ok(Record {
            request_id: self.request_id.to_owned(),
            service: SERVICE.to_owned(),
            identity: self.identity(),
            source_address: request.received.address.to_string(),
            user_agent: self.header(&USER_AGENT).to_owned(),
            tls: Some(Tls {
                host: host.unwrap_or_default().to_owned(),
                ..Tls::clone(&request.received.tls)
            }),
            resources: cluster.into_iter().collect(),
            parameters: Some(self.parameters()),
            outcome: self
                .error
                .map_or(Outcome::Success, |error| Outcome::Exception {
                    code: error.name.as_str().to_owned(),
                    message: error.message.clone(),
                }),
            read_only: true,
            ..base
        })
    }

    /// The caller is a service that acts for an AWS principal, never an identity of this server.
    fn identity(&self) -> Identity {
        let principal = self.metadata.and_then(|it| it.aws_principal_arn.as_ref());
        Identity {
            kind: IdentityKind::AwsService,
            principal_id: String::new(),
            arn: principal.unwrap_or(&self.request.sender).clone(),
            access_key_id: self.request.access_key_id.clone(),
            session: None,
        }
    }

    fn parameters(&self) -> Value {
        let request = self.request;
        let target = [
            ("uriPath", request.key_store.options.uri_path.as_str()),
            ("accessKeyId", request.access_key_id.as_str()),
            ("externalKeyId", request.key_id.as_str()),
        ];
        let target = target.into_iter().filter(|(_, text)| !text.is_empty());
        let metadata = self.metadata.into_iter().flat_map(RequestMetadata::fields);
        let members = target.chain(metadata);
        Value::Object(
            members
                .map(|(name, text)| (name.to_owned(), text.into()))
                .collect(),
        )
    }

    fn header(&self, name: &HeaderName) -> &str {
        let value = self.request.received.head.headers.get(name);
        let text = value.and_then(|value| value.to_str().ok());
        text.unwrap_or_default()
    }
}

//! The state that all requests share, and the admission and key access that operations build on.

use std::borrow::Cow;
use std::sync::Arc;

use strongroom_aws::s3::admission::{Admit, Admitted, Details, KmsKey, ObjectState};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::Env;

use crate::keys::{CustomerKey, KeyAccess, Keys, kms_key};
use crate::locks::Locks;
use crate::object::{ContentKey, Envelope, ObjectName, Wrapped};
use crate::owner::{Budget, Owner, slow_down};
use crate::request::Request;
use crate::running_writes::RunningWrites;
use crate::service::Service;
use crate::store::{Attributes, Store};

/// The [`Budget`] of memory for buffered documents.
const COMMON_DOCUMENT_BYTES: usize = 64 << 20;
const RESERVED_DOCUMENT_BYTES: usize = 16 << 20;

/// The dependencies and settings of a [`Gateway`].
pub struct Options {
    /// The clock and the source of randomness.
    pub env: Env,
    /// The client for the service that authorizes requests.
    pub service: Service,
    /// The object store.
    pub store: Arc<dyn Store>,
    /// Lower-case domains whose subdomains name buckets (virtual-hosted-style requests).
    pub domains: Vec<String>,
}

/// The S3 gateway. Pass it to [`serve`](crate::http::serve) to handle requests.
pub struct Gateway {
    pub(crate) env: Env,
    pub(crate) service: Arc<Service>,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) keys: Keys,
    pub(crate) running_writes: RunningWrites,
    /// Serializes bucket changes that involve both the service and the store.
    pub(crate) bucket_changes: Locks,
    /// The memory budget for buffered documents.
    pub(crate) documents: Arc<Budget>,
    pub(crate) domains: Vec<String>,
    pub(crate) allows_loopback_sse: bool,
}

impl Gateway {
    /// Creates a gateway.
    pub fn new(options: Options) -> Self {
        let service = Arc::new(options.service);
        Self {
            keys: Keys::new(Arc::clone(&service), options.env.clone()),
            env: options.env,
            service,
            store: options.store,
            running_writes: RunningWrites::default(),
            bucket_changes: Locks::default(),
            documents: Budget::new(COMMON_DOCUMENT_BYTES, RESERVED_DOCUMENT_BYTES),
            domains: options.domains,
            allows_loopback_sse: false,
        }
    }

    /// Accepts SSE-KMS and SSE-C over plain HTTP from TCP peers with a loopback address.
    pub fn allow_loopback_sse(&mut self) {
        self.allows_loopback_sse = true;
    }

    /// Evicts expired keys from the caches. Call this periodically.
    pub fn evict_expired(&self) {
        self.keys.evict_expired();
    }

    /// Rejects a target or copy source whose key the store reserves for itself.
    pub(crate) fn check_key(&self, request: &Request) -> Result<(), Error> {
        let source = request.input().source.as_ref();
        match self.store.allows_key(&request.key)
            && source.is_none_or(|it| self.store.allows_key(&it.key))
        {
            true => Ok(()),
            false => Err(Error::new(
                Code::AccessDenied,
                "Keys that begin with .strongroom/ are reserved for the gateway. Use another key.",
            )),
        }
    }

    /// Has the service authorize the request. `object` describes the object to be read, if it
    /// exists.
    pub(crate) async fn admit(
        &self,
        request: &Request,
        object: Option<ObjectState>,
    ) -> Result<Admitted, Error> {
        self.admit_with(request, object, Details::None).await
    }

    /// Like [`Gateway::admit`], for operations with inputs in their body or in the store.
    pub(crate) async fn admit_with(
        &self,
        request: &Request,
        object: Option<ObjectState>,
        details: Details,
    ) -> Result<Admitted, Error> {
        let message = Admit {
            head: Cow::Borrowed(&request.head),
            object,
            request_id: Cow::Borrowed(&request.ids.request),
            details,
        };
        let admitted = self.service.admit(&message).await?;
        request.progress.record_admission(&admitted);
        if let Some(permit) = &request.permit {
            let account = admitted.caller.account.clone();
            permit
                .set(account.map_or(Owner::Anonymous, Owner::Account), 1)
                .map_err(slow_down)?;
        }
        self.check_binding(request, &admitted).await?;
        Ok(admitted)
    }

    /// Fails unless the store's buckets are the ones that the service authorized.
    async fn check_binding(&self, request: &Request, admitted: &Admitted) -> Result<(), Error> {
        for bucket in std::iter::once(&admitted.bucket).chain(&admitted.source) {
            let verified = self.store.verify_bucket(bucket).await;
            verified.map_err(|it| request.store_error(it))?;
        }
        Ok(())
    }

    /// Unwraps the content key of the request's object on behalf of the admitted caller.
    pub(crate) async fn open(
        &self,
        request: &Request,
        admitted: &Admitted,
        envelope: &Envelope,
        customer: Option<&CustomerKey>,
    ) -> Result<ContentKey, Error> {
        let access = KeyAccess {
            caller: &admitted.caller.id,
            session: admitted.session.as_deref(),
            has_key_access: admitted.has_key_access,
            bucket: &admitted.bucket,
            customer,
            is_secure: request.head.is_confidential(),
        };
        self.keys.open(&access, request.name(), envelope).await
    }
}

/// Extracts the object state that authorization depends on.
pub(crate) fn object_state(
    name: ObjectName<'_>,
    attributes: &Attributes,
) -> Result<ObjectState, Error> {
    Ok(ObjectState {
        tags: attributes.tags.clone(),
        has_unknown_tags: attributes.has_unknown_tags,
        bucket_key: bucket_key(&envelope(attributes)?.wrapped, name),
    })
}

/// Decodes an object's envelope.
pub(crate) fn envelope(attributes: &Attributes) -> Result<Envelope, Error> {
    decode_envelope(&attributes.envelope)
}

pub(crate) fn decode_envelope(bytes: &[u8]) -> Result<Envelope, Error> {
    Envelope::decode(bytes).map_err(|_| {
        tracing::error!("the envelope of an object is damaged");
        Code::InternalError.into()
    })
}

/// Returns the KMS key of an object that is encrypted under a bucket key.
fn bucket_key(wrapped: &Wrapped, name: ObjectName<'_>) -> Option<KmsKey> {
    match wrapped {
        Wrapped::Kms {
            is_bucket_key: true,
            ..
        } => kms_key(wrapped, name),
        _ => None,
    }
}

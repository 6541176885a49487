//! The state that all requests share, and the admission and key access that operations build on.

use std::borrow::Cow;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strongroom_aws::s3::admission::{
    Admit, Admitted, Details, FindRegion, KmsKey, ObjectState, Outcome,
};
use strongroom_aws::s3::{Address, Code, Error, Executor, header_value};
use strongroom_aws::{sigv4, unsupported};
use strongroom_base::{Env, hex};
use tokio::sync::Semaphore;

use crate::body::Incoming;
use crate::documents::{DOCUMENT_BUDGET_KIBIBYTES, ReclaimableBody};
use crate::keys::{CustomerKey, KeyAccess, Keys, kms_key};
use crate::locks::Locks;
use crate::object::{ContentKey, Envelope, ObjectName, Wrapped};
use crate::operations;
use crate::outcome::OutcomeGuard;
use crate::reply::{self, Reply};
use crate::request::{Ids, Peer, Request, host_bucket};
use crate::service::Service;
use crate::store::{Attributes, Store, StoreError, replaced};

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
    /// Serializes bucket changes that involve both the service and the store.
    pub(crate) bucket_changes: Locks,
    /// The memory budget for buffered documents, in KiB.
    pub(crate) documents: Arc<Semaphore>,
    pub(crate) domains: Vec<String>,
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
            bucket_changes: Locks::default(),
            documents: Arc::new(Semaphore::new(DOCUMENT_BUDGET_KIBIBYTES)),
            domains: options.domains,
        }
    }

    /// Evicts expired keys from the caches. Call this periodically.
    pub fn evict_expired(&self) {
        self.keys.evict_expired();
    }

    /// Handles one request, and turns any error into an S3 error response.
    pub async fn answer(self: &Arc<Self>, request: http::Request<Incoming>, peer: Peer) -> Reply {
        let (parts, body) = request.into_parts();
        let ids = Ids {
            request: hex::encode(&self.env.id::<8>()).to_ascii_uppercase(),
            host: STANDARD.encode(self.env.id::<48>()),
        };
        // A front end sends the body without waiting for 100 Continue, even if its client waits.
        let expects_continue = parts.headers.contains_key(http::header::EXPECT)
            && !parts.headers.contains_key(crate::http::PEER);
        let (body, drainer) = ReclaimableBody::new(body);
        if let Some(rejection) = reject_other_service(&parts, &ids) {
            // Dropping the body hands it to `drainer`.
            drop(body);
            if !expects_continue {
                drainer.drain().await;
            }
            return rejection;
        }
        let reply = match Request::parse(&parts, peer, &self.domains, &ids) {
            Ok(request) => self.execute(&request, body).await,
            Err(error) => {
                drop(body);
                Err(error)
            }
        };
        // A client that does not wait for 100 Continue reads no response until it has sent its
        // body.
        let has_timed_out = matches!(&reply, Err(error) if error.code == Code::RequestTimeout);
        if !expects_continue && !has_timed_out {
            drainer.drain().await;
        }
        let mut reply = match reply {
            Ok(reply) => reply,
            Err(error) => {
                let error = self.with_region(error, &parts).await;
                let resource = strongroom_aws::s3::address::percent_decode(parts.uri.path());
                let resource = resource.unwrap_or_default();
                reply::error(&error, &resource, &ids)
            }
        };
        for (name, id) in [
            ("x-amz-request-id", &ids.request),
            ("x-amz-id-2", &ids.host),
        ] {
            // A bucket operation keeps the IDs under which the service audited it.
            if let Some(id) = header_value(id) {
                reply.headers_mut().entry(name).or_insert(id);
            }
        }
        reply
    }

    /// Adds the bucket's Region to an error that occurred before admission.
    async fn with_region(&self, error: Error, parts: &http::request::Parts) -> Error {
        if error.region.is_some()
            || matches!(
                error.code,
                Code::InvalidBucketName | Code::NoSuchBucket | Code::ServiceUnavailable
            )
        {
            return error;
        }
        let host = parts
            .headers
            .get(http::header::HOST)
            .and_then(|host| host.to_str().ok());
        let in_host = host_bucket(host.unwrap_or_default(), &self.domains);
        let address = Address::parse(parts.uri.path(), in_host.as_deref()).unwrap_or_default();
        let Some(bucket) = address.bucket else {
            return error;
        };
        match self.service.call(&FindRegion { bucket }).await {
            Ok(region) => error.in_region(&region),
            Err(_) => error,
        }
    }

    async fn execute(self: &Arc<Self>, request: &Request, body: Incoming) -> Result<Reply, Error> {
        if request.route.executor == Executor::Service {
            return operations::buckets::forward(self, request, body).await;
        }
        self.check_key(request)?;
        let guard = OutcomeGuard {
            service: &self.service,
            request_id: &request.ids.request,
            progress: &request.progress,
        };
        let result = operations::run(self, request, body).await;
        let error = match &result {
            Ok(reply) => reply.extensions().get::<Error>().cloned(),
            Err(error) => Some(error.clone()),
        };
        let recorded = guard
            .finish(error.map_or(Outcome::Succeeded, Outcome::Failed))
            .await;
        let result = result.and_then(|reply| recorded.map(|()| reply));
        result.map_err(|error| match request.progress.region() {
            Some(region) => error.in_region(&region),
            None => error,
        })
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
            is_secure: request.head.is_secure,
        };
        self.keys.open(&access, request.name(), envelope).await
    }

    /// Converts a store error into the client's error, and logs failures of the store.
    pub(crate) fn refused(&self, request: &Request, error: StoreError) -> Error {
        match error {
            StoreError::NoSuchBucket => {
                Error::from(Code::NoSuchBucket).with("BucketName", &request.bucket)
            }
            StoreError::ForeignBucket => Error::new(
                Code::AccessDenied,
                "The object store holds a different bucket of this name. \
                 An operator can resolve this with `strongroom s3 adopt`.",
            ),
            StoreError::Replaced => replaced(),
            StoreError::NotEmpty => {
                Error::from(Code::BucketNotEmpty).with("BucketName", &request.bucket)
            }
            StoreError::NoSuchUpload => {
                let id = request.parameter("uploadId").unwrap_or_default();
                Error::from(Code::NoSuchUpload).with("UploadId", id)
            }
            StoreError::NoSuchPart => Code::InvalidPart.into(),
            StoreError::NoSuchObject => Error::from(Code::NoSuchKey).with("Key", &request.key),
            StoreError::PreconditionFailed => {
                let headers = [
                    "If-Match",
                    "x-amz-if-match-size",
                    "x-amz-if-match-last-modified-time",
                ];
                let is_sent = |name: &&str| request.header(&name.to_ascii_lowercase()).is_some();
                let header = headers.into_iter().find(is_sent).unwrap_or("If-None-Match");
                Error::from(Code::PreconditionFailed).with("Condition", header)
            }
            StoreError::Full => {
                tracing::error!("the object store is full");
                Error::new(Code::ServiceUnavailable, "The object store is full.")
            }
            StoreError::Client(error) => error,
            StoreError::Corrupt(item) => {
                let (bucket, key) = (&request.bucket, &request.key);
                tracing::error!(item, bucket, key, "stored data is damaged");
                Code::InternalError.into()
            }
            StoreError::Denied => {
                tracing::error!(
                    operation = request.route.operation.name(),
                    "{}",
                    StoreError::Denied
                );
                Error::new(
                    Code::ServiceUnavailable,
                    "The gateway's credentials for the backing store do not allow this request.",
                )
            }
            StoreError::Failed(reason) => {
                tracing::error!(reason, "the store failed");
                Code::ServiceUnavailable.into()
            }
        }
    }
}

/// Returns the error response if the request is signed for a service other than S3.
fn reject_other_service(parts: &http::request::Parts, ids: &Ids) -> Option<Reply> {
    let (uri, headers) = (&parts.uri, &parts.headers);
    let name = unsupported::signing_name(uri, headers).filter(|name| *name != sigv4::S3)?;
    let message = format!(
        "Strongroom does not provide the service '{name}' at this endpoint, which serves only S3. \
         Set AWS_ENDPOINT_URL_S3 to this address instead of AWS_ENDPOINT_URL."
    );
    let (head, body) =
        unsupported::response(uri, headers, name, &message, &ids.request).into_parts();
    let mut reply = reply::full(head.status, body);
    *reply.headers_mut() = head.headers;
    Some(reply)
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
    Envelope::decode(&attributes.envelope).map_err(|_| {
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

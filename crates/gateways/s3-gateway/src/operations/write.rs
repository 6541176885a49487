//! PutObject.

use std::sync::Arc;

use http::{HeaderMap, StatusCode};
use strongroom_aws::s3::Error;
use strongroom_aws::s3::admission::{Admitted, Versioning};
use strongroom_base::hex;

use super::checksums::add_checksum_headers;
use super::{conditions, metadata};
use crate::body::{Content, Declared, Incoming};
use crate::checksum::{Algorithm, ChecksumType};
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::keys::{CustomerKey, OBJECT};
use crate::object::{ContentKey, Envelope, Piece, Wrapped};
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::sealing::Sealing;
use crate::store::{Attributes, Condition, NewObject, WriteResult};

pub(super) async fn put(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let prepared = Prepared::new(gateway, request).await?;
    let declared = prepared.complete(gateway, Declared::parse(request, Algorithm::Crc64Nvme)?);
    let content = Content::from_request(body, declared, &gateway.service)?;
    let (_, headers) = prepared.store(gateway, request, content).await?;
    let mut reply = reply::empty(StatusCode::OK);
    *reply.headers_mut() = headers;
    Ok(reply)
}

/// An admitted upload that has its key and awaits its content.
pub(super) struct Prepared {
    admitted: Admitted,
    attributes: Attributes,
    condition: Condition,
    key: ContentKey,
    envelope: Envelope,
}

impl Prepared {
    pub(super) async fn new(gateway: &Gateway, request: &Request) -> Result<Self, Error> {
        let customer = CustomerKey::from_request(request, OBJECT)?;
        let admitted = gateway.admit(request, None).await?;
        let attributes = metadata::for_write(request)?;
        let condition = conditions::for_write(request)?;
        let key = gateway.keys.generate_content_key();
        let sealed = gateway
            .keys
            .seal(&admitted, request.name(), customer.as_ref(), &key);
        let envelope = sealed.await?;
        Ok(Self {
            admitted,
            attributes,
            condition,
            key,
            envelope,
        })
    }

    /// Adds the fields that depend on the admission to `declared`.
    pub(super) fn complete(&self, gateway: &Gateway, declared: Declared) -> Declared {
        Declared {
            chunks: self.admitted.chunks.clone(),
            needs_md5: needs_md5(gateway, &self.envelope),
            ..declared
        }
    }

    /// Stores the object, and returns it with the headers of the response.
    pub(super) async fn store(
        self,
        gateway: &Gateway,
        request: &Request,
        content: Content,
    ) -> Result<(WriteResult, HeaderMap), Error> {
        let bucket = &self.admitted.bucket;
        let _running = gateway.running_writes.begin(bucket, &self.envelope);
        let new_object = new_object(
            request,
            &self.admitted,
            self.attributes,
            &self.envelope,
            content.length(),
            self.condition,
        );
        let mut stream = Sealing::new(&gateway.env, &self.key, Piece::Whole, content);
        let written = gateway.store.put(new_object, &mut stream).await;
        let written = written.map_err(|it| request.store_error(it))?;
        let mut headers = HeaderMap::new();
        add_write_headers(&mut headers, request, &self.envelope, &written)?;
        add_checksum_headers(
            &mut headers,
            stream.checksum(),
            Some(ChecksumType::FullObject),
        )?;
        Ok((written, headers))
    }
}

/// Returns whether the content's MD5 becomes the ETag: only for SSE-S3, and only if the store keeps
/// the gateway's ETags.
pub(super) fn needs_md5(gateway: &Gateway, envelope: &Envelope) -> bool {
    gateway.store.stores_etags() && matches!(envelope.wrapped, Wrapped::Owned { .. })
}

/// Describes the object that the request writes.
pub(super) fn new_object<'w>(
    request: &'w Request,
    admitted: &'w Admitted,
    attributes: Attributes,
    envelope: &Envelope,
    size: u64,
    condition: Condition,
) -> NewObject<'w> {
    NewObject {
        bucket: &admitted.bucket,
        key: &request.key,
        version: hex::encode(&envelope.id),
        attributes: Attributes {
            envelope: envelope.encode(),
            ..attributes
        },
        size,
        condition,
    }
}

/// Adds the ETag, version and encryption headers of a new object.
pub(super) fn add_write_headers(
    headers: &mut HeaderMap,
    request: &Request,
    envelope: &Envelope,
    written: &WriteResult,
) -> Result<(), Error> {
    reply::etag(headers, &written.etag)?;
    add_object_headers(headers, request, envelope, written.version.as_deref())
}

/// Announces `headers` with the version and encryption of `object`, unless its version is unknown.
pub(super) fn announce_write(
    gateway: &Gateway,
    request: &Request,
    envelope: &Envelope,
    object: &NewObject<'_>,
    mut headers: HeaderMap,
) -> Result<(), Error> {
    let version = match object.bucket.versioning {
        Versioning::Never => None,
        Versioning::Enabled | Versioning::Suspended => match gateway.store.future_version(object) {
            None => return Ok(()),
            known => known,
        },
    };
    add_object_headers(&mut headers, request, envelope, version.as_deref())?;
    request.progress.announce(headers);
    Ok(())
}

fn add_object_headers(
    headers: &mut HeaderMap,
    request: &Request,
    envelope: &Envelope,
    version: Option<&str>,
) -> Result<(), Error> {
    if let Some(version) = version {
        insert_header(headers, "x-amz-version-id", version)?;
    }
    reply::encryption(headers, &envelope.wrapped, request)?;
    let context = "x-amz-server-side-encryption-context";
    match (request.header(context), &envelope.wrapped) {
        (Some(text), Wrapped::Kms { .. }) => insert_header(headers, context, &text),
        _ => Ok(()),
    }
}

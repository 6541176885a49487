//! UpdateObjectEncryption: rewraps an object's content key under another KMS key.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::Details;
use strongroom_aws::s3::{Code, Error};

use super::elements::{boolean, set_once};
use super::lookup::admit_change;
use super::retry;
use crate::body::Incoming;
use crate::documents;
use crate::gateway::{Gateway, envelope};
use crate::keys::{default_context, kms_key};
use crate::object::Wrapped;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::Lookup;
use crate::xml;

const DOCUMENT_BYTES_MAX: usize = 64 << 10;

pub(super) async fn update(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    let (key, is_bucket_key) = parse(&document.bytes)?;
    let key = key.as_str();
    retry::run(|| reseal(gateway, request, (key, is_bucket_key))).await
}

async fn reseal(
    gateway: &Gateway,
    request: &Request,
    (key, is_bucket_key): (&str, bool),
) -> Result<Reply, Error> {
    let details = |found: &Lookup| {
        let from = match found {
            Lookup::Object(stored) => {
                kms_key(&envelope(&stored.attributes)?.wrapped, request.name())
            }
            Lookup::Missing | Lookup::DeleteMarker(_) => None,
        };
        let to = default_context(key, request.name(), is_bucket_key);
        Ok(Details::KeyChange { from, to })
    };
    let (admitted, stored) = admit_change(gateway, request, details)
        .await?
        .into_object(request)?;
    let sealed = envelope(&stored.attributes)?;
    if let Wrapped::Customer { .. } = sealed.wrapped {
        return Err(Error::new(
            Code::InvalidRequest,
            "The encryption of objects with Customer provided keys cannot be updated.",
        ));
    }
    let content = gateway.open(request, &admitted, &sealed, None).await?;
    let name = request.name();
    let resealed = gateway
        .keys
        .reseal(&admitted, name, key, is_bucket_key, &content);
    let resealed = resealed.await?.encode();
    let (bucket, key) = (&admitted.bucket, &request.key);
    let changed = gateway.store.reseal(bucket, key, &stored, resealed).await;
    changed.map_err(|it| request.store_error(it))?;
    Ok(reply::empty(StatusCode::OK))
}

/// Parses the KMS key ARN and the `BucketKeyEnabled` flag. The service validates the ARN.
pub(crate) fn parse(document: &[u8]) -> Result<(String, bool), Error> {
    let (mut key, mut is_bucket_key) = (None, None);
    xml::read(document, |path, text| match path {
        "ObjectEncryption" | "ObjectEncryption/SSE-KMS" => Ok(()),
        "ObjectEncryption/SSE-KMS/KMSKeyArn" => set_once(&mut key, Some(text.trim().to_owned())),
        "ObjectEncryption/SSE-KMS/BucketKeyEnabled" => set_once(&mut is_bucket_key, boolean(&text)),
        _ => Err(Code::MalformedXml.into()),
    })?;
    Ok((
        key.ok_or(Code::MalformedXml)?,
        is_bucket_key.unwrap_or_default(),
    ))
}

//! GetObjectTagging, PutObjectTagging and DeleteObjectTagging.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::Details;
use strongroom_aws::s3::tags::Tags;
use strongroom_aws::s3::{Error, tags};

use super::lookup::{admit_change, admit_read};
use crate::body::Incoming;
use crate::documents;
use crate::gateway::Gateway;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::StoreError;
use crate::xml::Xml;

const DOCUMENT_BYTES_MAX: usize = 64 << 10;

pub(super) async fn get(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let (admitted, stored) = admit_read(gateway, request).await?.into_object(request)?;
    if stored.attributes.has_unknown_tags {
        return Err(request.store_error(StoreError::Denied));
    }
    let mut xml = Xml::result("Tagging");
    xml.open("TagSet");
    for (key, value) in &stored.attributes.tags {
        xml.open("Tag")
            .text("Key", key)
            .text("Value", value)
            .close();
    }
    let mut reply = reply::result(xml);
    reply::version(reply.headers_mut(), &admitted.bucket, &stored.version)?;
    Ok(reply)
}

pub(super) async fn put(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    let tags = tags::from_xml(&document.bytes)?;
    super::retry::run(|| replace(gateway, request, tags.clone(), StatusCode::OK)).await
}

pub(super) async fn delete(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    replace(gateway, request, Tags::new(), StatusCode::NO_CONTENT).await
}

async fn replace(
    gateway: &Gateway,
    request: &Request,
    tags: Tags,
    status: StatusCode,
) -> Result<Reply, Error> {
    let (admitted, stored) = admit_change(gateway, request, |_| Ok(Details::Tags(tags.clone())))
        .await?
        .into_object(request)?;
    let (bucket, version) = (&admitted.bucket, &stored.version);
    let replaced = gateway.store.set_tags(bucket, &request.key, &stored, tags);
    replaced.await.map_err(|it| request.store_error(it))?;
    let mut reply = reply::empty(status);
    reply::version(reply.headers_mut(), bucket, version)?;
    Ok(reply)
}

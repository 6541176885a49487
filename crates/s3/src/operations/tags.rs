//! GetObjectTagging, PutObjectTagging and DeleteObjectTagging.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::Details;
use strongroom_aws::s3::input::Acl;
use strongroom_aws::s3::tags::{self, Tags};
use strongroom_aws::s3::{Code, Error};

use super::listing::write_owner;
use super::{admit_change, admit_read};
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

/// GetObjectAcl. The bucket owner has full control, regardless of who wrote the object.
pub(super) async fn acl(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admission = admit_read(gateway, request).await?;
    let (admitted, stored) = admission.into_object(request)?;
    let account = &admitted.bucket.account;
    let mut xml = Xml::result("AccessControlPolicy");
    write_owner(&mut xml, "Owner", account);
    xml.open("AccessControlList").open("Grant");
    xml.open_with(
        "Grantee",
        "xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\"",
    );
    xml.text("ID", account).close();
    xml.text("Permission", "FULL_CONTROL");
    let mut reply = reply::result(xml);
    reply::version(reply.headers_mut(), &admitted.bucket, &stored.version)?;
    Ok(reply)
}

/// PutObjectAcl under BucketOwnerEnforced accepts only the canned ACL that is already in effect.
pub(super) async fn put_acl(
    gateway: &Gateway,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    admit_read(gateway, request).await?.into_object(request)?;
    match (request.input().acl, request.header("x-amz-acl").as_deref()) {
        (Acl::OwnerOnly, Some("bucket-owner-full-control")) if document.bytes.is_empty() => {
            Ok(reply::empty(StatusCode::OK))
        }
        _ => Err(Code::AccessControlListNotSupported.into()),
    }
}

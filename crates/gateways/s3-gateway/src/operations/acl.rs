//! GetObjectAcl and PutObjectAcl. ACLs are disabled, so the bucket owner always has full control.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::input::Acl;
use strongroom_aws::s3::{Code, Error};

use super::listing::write_owner;
use super::lookup::admit_read;
use crate::body::Incoming;
use crate::documents;
use crate::gateway::Gateway;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::xml::Xml;

const DOCUMENT_BYTES_MAX: usize = 64 << 10;

/// GetObjectAcl. The bucket owner has full control, regardless of who wrote the object.
pub(super) async fn get(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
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
pub(super) async fn put(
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

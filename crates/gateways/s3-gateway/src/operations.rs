//! The S3 operations, one module per family. Each looks up the object that it reads and has the
//! service authorize the request before it changes or reveals anything.

mod acl;
mod attributes;
pub(crate) mod buckets;
mod checksums;
pub(crate) mod completion;
mod conditions;
mod copy;
pub(crate) mod delete;
mod elements;
mod listing;
mod lookup;
mod metadata;
mod parts;
mod post;
pub(crate) mod range;
mod read;
pub(crate) mod reseal;
mod retry;
mod tags;
mod upload_admission;
mod uploads;
mod versions;
mod write;

use std::sync::Arc;

use strongroom_aws::s3::{Code, Error, Operation};

use crate::body::Incoming;
use crate::gateway::Gateway;
use crate::reply::Reply;
use crate::request::Request;

/// Runs an operation that the gateway executes itself.
pub(crate) async fn run(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    match request.route.operation {
        Operation::GetObject | Operation::HeadObject => {
            retry::read(gateway, request, || read::read(gateway, request)).await
        }
        Operation::GetObjectAttributes => {
            retry::read(gateway, request, || attributes::read(gateway, request)).await
        }
        Operation::PutObject => write::put(gateway, request, body).await,
        Operation::PostObject => Box::pin(post::post(gateway, request, body)).await,
        Operation::CopyObject => retry::run(|| copy::copy(gateway, request)).await,
        Operation::DeleteObject => delete::delete_object(gateway, request).await,
        Operation::DeleteObjects => delete::delete_objects(gateway, request, body).await,
        Operation::ListObjects => listing::list(gateway, request).await,
        Operation::ListObjectsV2 => listing::list_v2(gateway, request).await,
        Operation::ListObjectVersions => versions::list(gateway, request).await,
        Operation::UpdateObjectEncryption => reseal::update(gateway, request, body).await,
        Operation::GetObjectTagging => {
            retry::read(gateway, request, || tags::get(gateway, request)).await
        }
        Operation::PutObjectTagging => tags::put(gateway, request, body).await,
        Operation::DeleteObjectTagging => retry::run(|| tags::delete(gateway, request)).await,
        Operation::GetObjectAcl => {
            retry::read(gateway, request, || acl::get(gateway, request)).await
        }
        Operation::PutObjectAcl => acl::put(gateway, request, body).await,
        Operation::CreateMultipartUpload => uploads::create(gateway, request).await,
        Operation::CompleteMultipartUpload => completion::complete(gateway, request, body).await,
        Operation::AbortMultipartUpload => uploads::abort(gateway, request).await,
        Operation::ListMultipartUploads => uploads::list(gateway, request).await,
        Operation::UploadPart => parts::upload(gateway, request, body).await,
        Operation::UploadPartCopy => retry::run(|| parts::copy(gateway, request)).await,
        Operation::ListParts => parts::list(gateway, request).await,
        _ => Err(Code::NotImplemented.into()),
    }
}

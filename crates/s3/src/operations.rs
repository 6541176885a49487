//! The S3 operations, one module per family. Each looks up the object that it reads and has the
//! service authorize the request before it changes or reveals anything.

mod attributes;
pub(crate) mod buckets;
pub(crate) mod completion;
mod conditions;
mod copy;
pub(crate) mod delete;
mod elements;
mod listing;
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

use strongroom_aws::s3::admission::{Admitted, Details};
use strongroom_aws::s3::{Code, Error, Operation};

use crate::body::Incoming;
use crate::gateway::{Gateway, object_state};
use crate::object::ObjectName;
use crate::reply::Reply;
use crate::request::Request;
use crate::store::{Lookup, StoredObject};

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
            retry::read(gateway, request, || tags::acl(gateway, request)).await
        }
        Operation::PutObjectAcl => tags::put_acl(gateway, request, body).await,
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

/// The service's admission of a request, and the lookup result that it was based on.
struct Admission {
    admitted: Admitted,
    found: Lookup,
}

/// Looks up the request's object, and has the service authorize the request.
async fn admit_read(gateway: &Gateway, request: &Request) -> Result<Admission, Error> {
    admit_change(gateway, request, |_| Ok(Details::None)).await
}

/// Like [`admit_reading`]; `details` describes the change to the object that was found.
async fn admit_change(
    gateway: &Gateway,
    request: &Request,
    details: impl FnOnce(&Lookup) -> Result<Details, Error>,
) -> Result<Admission, Error> {
    let found = gateway
        .store
        .find(&request.bucket, &request.key, request.version());
    let found = found.await.map_err(|it| request.store_error(it))?;
    let object = match &found {
        Lookup::Object(stored) => Some(object_state(request.name(), &stored.attributes)?),
        Lookup::Missing | Lookup::DeleteMarker(_) => None,
    };
    let admitted = gateway
        .admit_with(request, object, details(&found)?)
        .await?;
    Ok(Admission { admitted, found })
}

impl Admission {
    /// Returns the object, or the error for a missing one.
    fn into_object(self, request: &Request) -> Result<(Admitted, StoredObject), Error> {
        match self.found {
            Lookup::Object(stored) => Ok((self.admitted, *stored)),
            Lookup::DeleteMarker(_) | Lookup::Missing => {
                Err(missing(&self.admitted, request.name(), request.version()))
            }
        }
    }
}

/// Only callers who may list the bucket learn that an object is missing (S3 API, GetObject,
/// "Permissions").
fn missing(admitted: &Admitted, name: ObjectName<'_>, version: Option<&str>) -> Error {
    match (admitted.may_list, version) {
        (false, _) => Code::AccessDenied.into(),
        (true, None) => Error::from(Code::NoSuchKey).with("Key", name.key),
        (true, Some(version)) => Error::from(Code::NoSuchVersion)
            .with("Key", name.key)
            .with("VersionId", version),
    }
}

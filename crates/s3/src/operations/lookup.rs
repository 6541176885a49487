//! Looks up the object that a request names, and has the service authorize access to it.

use strongroom_aws::s3::admission::{Admitted, Details};
use strongroom_aws::s3::{Code, Error};

use crate::gateway::{Gateway, object_state};
use crate::object::ObjectName;
use crate::request::Request;
use crate::store::{Lookup, StoredObject};

/// The service's admission of a request, and the lookup result that it was based on.
pub(super) struct Admission {
    pub(super) admitted: Admitted,
    pub(super) found: Lookup,
}

/// Looks up the request's object, and has the service authorize the request.
pub(super) async fn admit_read(gateway: &Gateway, request: &Request) -> Result<Admission, Error> {
    admit_change(gateway, request, |_| Ok(Details::None)).await
}

/// Like [`admit_reading`]; `details` describes the change to the object that was found.
pub(super) async fn admit_change(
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
    pub(super) fn into_object(self, request: &Request) -> Result<(Admitted, StoredObject), Error> {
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
pub(super) fn missing(admitted: &Admitted, name: ObjectName<'_>, version: Option<&str>) -> Error {
    match (admitted.may_list, version) {
        (false, _) => Code::AccessDenied.into(),
        (true, None) => Error::from(Code::NoSuchKey).with("Key", name.key),
        (true, Some(version)) => Error::from(Code::NoSuchVersion)
            .with("Key", name.key)
            .with("VersionId", version),
    }
}

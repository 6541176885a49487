//! Looks up the object that a request names, and has the service authorize access to it.

use strongroom_aws::s3::admission::{Admitted, Details};
use strongroom_aws::s3::{Code, Error, Source};

use crate::gateway::{Gateway, envelope, object_state};
use crate::keys::{COPY_SOURCE, CustomerKey, KeyAccess, OBJECT};
use crate::object::{Envelope, ObjectName};
use crate::request::Request;
use crate::store::{Lookup, StoreError, StoredObject};

/// The service's admission of a request, and the lookup result that it was based on.
pub(super) struct Admission {
    pub(super) admitted: Admitted,
    pub(super) found: Lookup,
}

/// Looks up the object that the request reads, and has the service authorize the request.
pub(super) async fn admit_read(gateway: &Gateway, request: &Request) -> Result<Admission, Error> {
    admit_change(gateway, request, |_| Ok(Details::None)).await
}

/// Like [`admit_read`]; `details` describes the change to the object that was found.
pub(super) async fn admit_change(
    gateway: &Gateway,
    request: &Request,
    details: impl Fn(&Lookup) -> Result<Details, Error>,
) -> Result<Admission, Error> {
    let (name, version) = object_to_read(request);
    let admit_missing = async || {
        gateway
            .admit_with(request, None, details(&Lookup::Missing)?)
            .await
    };
    let found = match gateway.store.find(name.bucket, name.key, version).await {
        // These are retried, and must not turn into a denial for lack of the object's tags.
        Err(error @ (StoreError::Failed(_) | StoreError::Replaced)) => {
            return Err(request.store_error(error));
        }
        found => found.and_then(reject_corrupt_envelope),
    };
    let found = match found {
        Ok(found) => found,
        Err(error) => {
            // The error may reveal that the object exists.
            admit_missing().await?;
            return Err(request.store_error(error));
        }
    };
    let state = match &found {
        Lookup::Object(stored) => {
            if stored.may_have_other_key {
                let admitted = admit_missing().await?;
                if !is_sealed_for(gateway, request, &admitted, stored).await {
                    return Ok(Admission {
                        admitted,
                        found: Lookup::Missing,
                    });
                }
            }
            Some(object_state(name, &stored.attributes)?)
        }
        Lookup::Missing | Lookup::DeleteMarker(_) => None,
    };
    let admitted = gateway.admit_with(request, state, details(&found)?).await?;
    Ok(Admission { admitted, found })
}

/// Returns the name and version of the source of a copy, or else of the request's own object.
pub(super) fn object_to_read(request: &Request) -> (ObjectName<'_>, Option<&str>) {
    match &request.input().source {
        Some(Source {
            bucket,
            key,
            version,
        }) => (ObjectName { bucket, key }, version.as_deref()),
        None => (request.name(), request.version()),
    }
}

fn reject_corrupt_envelope(found: Lookup) -> Result<Lookup, StoreError> {
    match &found {
        Lookup::Object(stored) if Envelope::decode(&stored.attributes.envelope).is_err() => {
            Err(StoreError::Corrupt("the envelope of an object"))
        }
        _ => Ok(found),
    }
}

/// Returns whether the caller can open the envelope of `stored` under the requested name, which
/// proves that the object was written under exactly that key.
async fn is_sealed_for(
    gateway: &Gateway,
    request: &Request,
    admitted: &Admitted,
    stored: &StoredObject,
) -> bool {
    let prefix = if request.input().source.is_some() {
        COPY_SOURCE
    } else {
        OBJECT
    };
    let opened = async {
        let customer = CustomerKey::from_request(request, prefix)?;
        let access = KeyAccess {
            // The service has not seen this object's bucket key.
            has_key_access: false,
            ..read_access(request, admitted, customer.as_ref())
        };
        let (name, envelope) = (object_to_read(request).0, envelope(&stored.attributes)?);
        gateway.keys.open(&access, name, &envelope).await
    };
    opened.await.is_ok()
}

/// Returns the credentials for unwrapping the key of [`object_to_read`].
pub(super) fn read_access<'a>(
    request: &Request,
    admitted: &'a Admitted,
    customer: Option<&'a CustomerKey>,
) -> KeyAccess<'a> {
    KeyAccess {
        caller: &admitted.caller.id,
        session: admitted.session.as_deref(),
        has_key_access: admitted.has_key_access,
        bucket: admitted.source.as_ref().unwrap_or(&admitted.bucket),
        customer,
        is_secure: request.head.is_confidential(),
    }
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

//! Lets the later requests of a multipart upload inherit the settings that created it, so that a
//! policy which demands `aws:kms` accepts parts, although they carry no such header.

use strongroom_aws::s3::admission::{Admitted, Details, INHERITED_HEADERS};
use strongroom_aws::s3::{Code, Error};

use crate::gateway::{Gateway, envelope, object_state};
use crate::object::Wrapped;
use crate::request::Request;
use crate::store::{Attributes, Upload};

const ALGORITHM: &str = "x-amz-server-side-encryption";
const CUSTOMER_ALGORITHM: &str = "x-amz-server-side-encryption-customer-algorithm";
const KMS_KEY: &str = "x-amz-server-side-encryption-aws-kms-key-id";

/// Returns the headers of CreateMultipartUpload to store with the upload.
pub(super) fn policy_headers(request: &Request, wrapped: &Wrapped) -> Vec<(String, String)> {
    let sent = request.headers_matching(|name| {
        INHERITED_HEADERS.contains(&name) || matches!(name, "if-match" | "if-none-match")
    });
    let resolve = |(name, value): (String, String)| match wrapped {
        // An alias could name another key later, or for another caller.
        Wrapped::Kms { key, .. } if name == KMS_KEY => (name, key.clone()),
        _ => (name, value),
    };
    sent.map(resolve).collect()
}

/// Describes the upload, if it exists, to the service.
pub(super) fn details(request: &Request, upload: Option<&Upload>) -> Result<Details, Error> {
    let Some(upload) = upload else {
        return Ok(Details::None);
    };
    let mut headers = upload.policy_headers.clone().unwrap_or_default();
    // Policies also see a key that came from the bucket's default.
    if let Wrapped::Kms { key, .. } = envelope(&upload.attributes)?.wrapped {
        headers.retain(|(name, _)| name != KMS_KEY);
        headers.push((KMS_KEY.into(), key));
    }
    Ok(Details::Upload {
        headers,
        state: object_state(request.name(), &upload.attributes)?,
    })
}

/// Admits a retried CompleteMultipartUpload, which changes nothing. The upload is gone, so it is
/// unknown whether its encryption was requested or the bucket's default; either may pass.
pub(super) async fn admit_completed(
    gateway: &Gateway,
    request: &Request,
    object: &Attributes,
) -> Result<Admitted, Error> {
    let requested: Vec<(String, String)> = match envelope(object)?.wrapped {
        Wrapped::Owned { .. } => vec![(ALGORITHM.into(), "AES256".into())],
        Wrapped::Kms { key, .. } => {
            vec![(ALGORITHM.into(), "aws:kms".into()), (KMS_KEY.into(), key)]
        }
        Wrapped::Customer { .. } => vec![(CUSTOMER_ALGORITHM.into(), "AES256".into())],
    };
    let by_default = Vec::from_iter(
        requested
            .iter()
            .filter(|(name, _)| name == KMS_KEY)
            .cloned(),
    );
    let state = object_state(request.name(), object)?;
    let admit = |headers| {
        gateway.admit_with(
            request,
            None,
            Details::Upload {
                headers,
                state: state.clone(),
            },
        )
    };
    match admit(requested).await {
        Err(error) if error.code == Code::AccessDenied => admit(by_default).await,
        admitted => admitted,
    }
}

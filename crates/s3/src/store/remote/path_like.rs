//! Support for stores that treat keys as file paths, as SeaweedFS does.

pub(super) mod key_names;
pub(super) mod versioning;

use http::StatusCode;

use super::errors::from_response;
use super::target::Target;
use super::{BINDING_KEY, Inner};
use crate::store::StoreError;

/// Returns whether the store treats keys as file paths, as SeaweedFS does.
pub(super) async fn is_path_like(inner: &Inner, bucket: &str) -> Result<bool, StoreError> {
    if let Some(known) = inner.is_path_like.get() {
        return Ok(*known);
    }
    // The probe respells the binding's key, so it proves nothing if the binding cannot be read.
    // The result applies to all buckets, and only `true` is safe to assume.
    if !is_readable(inner, bucket, BINDING_KEY).await? {
        return Ok(true);
    }
    let probe = Target::new(bucket, &BINDING_KEY.replace('/', "//"));
    match inner.client.head(&probe).await?.0 {
        // Throttling or a change of credentials says nothing about the key.
        StatusCode::FORBIDDEN | StatusCode::TOO_MANY_REQUESTS => Ok(true),
        status if status.is_server_error() => Err(from_response(status, &[])),
        status => Ok(*inner.is_path_like.get_or_init(|| status.is_success())),
    }
}

async fn is_readable(inner: &Inner, bucket: &str, key: &str) -> Result<bool, StoreError> {
    let (status, _) = inner.client.head(&Target::new(bucket, key)).await?;
    if status.is_server_error() {
        return Err(from_response(status, &[]));
    }
    Ok(status.is_success())
}

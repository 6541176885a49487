//! Reads the versioning state of a bucket in a remote store.

use std::sync::Arc;

use http::{HeaderMap, Method};
use strongroom_aws::s3::admission::Versioning;

use super::body::empty_body;
use super::errors::is_unsupported;
use super::response::{parse, version_id};
use super::target::Target;
use super::{Inner, cleanup};
use crate::store::{NULL_VERSION, StoreError};

pub(super) async fn read(inner: &Inner, name: &str) -> Result<Versioning, StoreError> {
    let target = Target::new(name, "").with("versioning", "");
    let mut versioning = Versioning::Never;
    let document = match inner.client.call(Method::GET, &target).await {
        Err(error) if is_unsupported(&error) => return Ok(versioning),
        document => document?,
    };
    parse(&document, "VersioningConfiguration", |path, text| {
        match (path, text.as_str()) {
            ("Status", "Enabled") => versioning = Versioning::Enabled,
            ("Status", "Suspended") => versioning = Versioning::Suspended,
            _ => {}
        }
    })?;
    Ok(versioning)
}

/// Returns whether writes get version IDs. If GetBucketVersioning is denied, this probes with a
/// temporary object.
pub(super) async fn creates_versions(inner: &Arc<Inner>, name: &str) -> Result<bool, StoreError> {
    match read(inner, name).await {
        Err(StoreError::Denied) => {}
        state => return Ok(state? == Versioning::Enabled),
    }
    let probe = Target::new(name, &format!("{}probe", cleanup::STAGED_PREFIX));
    let response = inner
        .client
        .send(Method::PUT, &probe, HeaderMap::new(), empty_body());
    let (headers, _) = response.await?.document().await?;
    cleanup::Cleanup::for_object(inner, &probe).run().await;
    Ok(version_id(&headers) != NULL_VERSION)
}

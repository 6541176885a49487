//! Stores that treat keys as file paths map `/a`, `./a` and `a` to one object. Such an alias must
//! not overwrite another key, reach the gateway's own objects, or leave its bucket.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};

use super::{is_path_like, is_readable};
use crate::store::remote::cleanup::{Cleanup, STAGED_PREFIX};
use crate::store::remote::errors::{failed, from_response};
use crate::store::remote::query::{Kind, Query};
use crate::store::remote::response::is_directory;
use crate::store::remote::target::Target;
use crate::store::remote::{BINDING_KEY, Inner, OWN_PREFIX};
use crate::store::{NewObject, StoreError};

const ALIASED: &str = "The backing store treats this key as another one. Use a key without \
    backslashes, leading or repeated slashes, and the segments '.' and '..'.";
const NESTED: &str = "The backing store cannot keep this key, because the part before a slash is \
    the key of another object. Use another key.";
const DIRECTORY: &str = "The backing store cannot keep this key, because other keys begin with it \
    and a slash. Use another key.";
const LONG_SEGMENT: &str =
    "The backing store allows at most 255 bytes between the slashes of a key.";
/// SeaweedFS's default limit on a file name.
const SEGMENT_BYTES_MAX: usize = 255;

/// Fails if a write to `key` would change another key in the store.
pub(in crate::store::remote) async fn check_write(
    inner: &Inner,
    bucket: &str,
    key: &str,
) -> Result<(), StoreError> {
    require_binding(inner, bucket, key).await?;
    check_spelling(inner, bucket, key).await?;
    if !key.contains('/') || !is_path_like(inner, bucket).await? {
        return Ok(());
    }
    if is_reserved(key) {
        return Err(invalid(
            "The backing store reserves '.uploads/' and '.versions/' in keys.",
        ));
    }
    if let Some(stem) = key.strip_suffix('/')
        && exists(inner, bucket, stem).await?
    {
        return Err(invalid(NESTED));
    }
    Ok(())
}

/// Fails if the store may resolve `version` as a path. SeaweedFS appends it to a file name, so
/// `/../../a` names another object, even in another bucket. S3's own IDs can contain slashes.
pub(in crate::store::remote) async fn check_version(
    inner: &Inner,
    bucket: &str,
    version: Option<&str>,
) -> Result<(), StoreError> {
    let Some(version) = version.filter(|id| id.contains(['/', '\\'])) else {
        return Ok(());
    };
    if version.split(['/', '\\']).any(|it| it == "..") || is_path_like(inner, bucket).await? {
        let message = "The version ID is invalid. Use one that ListObjectVersions returns.";
        let error = Error::new(Code::InvalidArgument, message);
        return Err(StoreError::Client(error));
    }
    Ok(())
}

/// Fails if the store would later replace an object at `key` with a directory of its own.
pub(in crate::store::remote) async fn check_reserved_name(
    inner: &Inner,
    bucket: &Bucket,
    key: &str,
) -> Result<(), StoreError> {
    let has_versions = bucket.versioning != Versioning::Never;
    let is_taken = key == ".uploads" || (has_versions && key.ends_with(".versions"));
    if is_taken && is_path_like(inner, &bucket.name).await? {
        return Err(invalid(
            "The backing store reserves this name for uploads or versions. Use another key.",
        ));
    }
    Ok(())
}

/// Fails if the store would lose the object `a` by turning it into the directory of `a/b`.
pub(in crate::store::remote) async fn check_ancestors(
    inner: &Arc<Inner>,
    new_object: &NewObject<'_>,
) -> Result<(), StoreError> {
    let (bucket, mut key) = (new_object.bucket.name.as_str(), new_object.key);
    while let Some((ancestor, _)) = key.rsplit_once('/') {
        if is_path_like(inner, bucket).await? && exists(inner, bucket, ancestor).await? {
            return require_nesting(inner, bucket, &new_object.version).await;
        }
        key = ancestor;
    }
    Ok(())
}

/// Turns a failed write into a final error if its key cannot be a file name. SeaweedFS reports
/// that as an internal error, which clients would retry.
pub(in crate::store::remote) async fn explain_failure<T>(
    inner: &Inner,
    bucket: &str,
    key: &str,
    write: impl Future<Output = Result<T, StoreError>>,
) -> Result<T, StoreError> {
    let result = write.await;
    if !matches!(result, Err(StoreError::Failed(_))) || !is_path_like(inner, bucket).await? {
        return result;
    }
    if key
        .split('/')
        .any(|segment| segment.len() > SEGMENT_BYTES_MAX)
    {
        return Err(invalid(LONG_SEGMENT));
    }
    let directory = format!("{key}/");
    match Query::new(Kind::Objects, bucket, &directory)
        .has_client_keys(inner)
        .await
    {
        Ok(true) => Err(invalid(DIRECTORY)),
        _ => result,
    }
}

/// Probes with temporary objects, because the behaviour depends on the store's release and the
/// bucket's versioning.
async fn require_nesting(inner: &Arc<Inner>, bucket: &str, unique: &str) -> Result<(), StoreError> {
    let name = format!("{STAGED_PREFIX}{unique}-{}", inner.clock.now().0);
    let (outer, nested) = (
        Target::new(bucket, &name),
        Target::new(bucket, &format!("{name}/x")),
    );
    let remove_outer = Cleanup::for_object(inner, &outer);
    let remove_nested = Cleanup::for_object(inner, &nested);
    inner.client.put_document(&outer, vec![0]).await?;
    inner.client.put_document(&nested, vec![0]).await?;
    let has_survived = exists(inner, bucket, &name).await?;
    remove_nested.run().await;
    remove_outer.run().await;
    if has_survived {
        return Ok(());
    }
    let directory = Target::new(bucket, &format!("{name}/"));
    Cleanup::for_object(inner, &directory).run().await;
    Err(invalid(NESTED))
}

/// Returns whether an object, rather than a directory, has this key. A directory has no length.
async fn exists(inner: &Inner, bucket: &str, key: &str) -> Result<bool, StoreError> {
    let headers = inner.client.stat(&Target::new(bucket, key)).await?;
    Ok(headers.is_some_and(|headers| !is_directory(&headers)))
}

/// SeaweedFS keeps parts and versions under these names, and hides them from listings.
fn is_reserved(key: &str) -> bool {
    key.starts_with(".uploads/") || key.contains(".versions/")
}

/// Fails if `key` needs [`spelling_probes`], which find nothing without a readable binding.
async fn require_binding(inner: &Inner, bucket: &str, key: &str) -> Result<(), StoreError> {
    if spelling_probes(key).is_empty() || is_readable(inner, bucket, BINDING_KEY).await? {
        return Ok(());
    }
    Err(failed(
        &"a key or prefix cannot be checked without the bucket's binding",
    ))
}

async fn check_spelling(inner: &Inner, bucket: &str, key: &str) -> Result<(), StoreError> {
    match finds_any(inner, bucket, &spelling_probes(key)).await? {
        true => Err(invalid(ALIASED)),
        false => Ok(()),
    }
}

/// Returns whether the store may resolve `key` to the object of another key.
pub(in crate::store::remote) async fn may_be_alias(
    inner: &Inner,
    bucket: &str,
    key: &str,
) -> Result<bool, StoreError> {
    let mut probes = spelling_probes(key);
    if key.ends_with('/') || is_reserved(key) {
        probes.push(BINDING_KEY.replace('/', "//"));
    }
    if probes.is_empty() {
        return Ok(false);
    }
    // Without a binding, as before the first request to an older bucket, the probes prove nothing.
    let binding = inner.client.stat(&Target::new(bucket, BINDING_KEY)).await?;
    Ok(binding.is_none() || finds_any(inner, bucket, &probes).await?)
}

/// Respells [`BINDING_KEY`] in each of the unusual ways that `key` uses. A store that finds the
/// binding under such a key normalizes that spelling.
fn spelling_probes(key: &str) -> Vec<String> {
    let has_segment = |segment| key.split('/').any(|it| it == segment);
    let separators = [
        (key.contains("//"), "//"),
        (key.contains('\\'), "\\"),
        (has_segment("."), "/./"),
        (has_segment(".."), "/x/../"),
    ];
    let used = separators.into_iter().filter(|(is_used, _)| *is_used);
    used.map(|(_, separator)| BINDING_KEY.replace('/', separator))
        .chain(key.starts_with('/').then(|| format!("/{BINDING_KEY}")))
        .collect()
}

async fn finds_any(inner: &Inner, bucket: &str, probes: &[String]) -> Result<bool, StoreError> {
    for probe in probes {
        match inner.client.head(&Target::new(bucket, probe)).await?.0 {
            StatusCode::NOT_FOUND => {}
            status if status.is_server_error() => return Err(from_response(status, &[])),
            _ => return Ok(true),
        }
    }
    Ok(false)
}

/// Returns whether the store may list another directory than the one that `prefix` names.
pub(in crate::store::remote) async fn is_aliased_prefix(
    inner: &Inner,
    bucket: &str,
    prefix: &str,
) -> Result<bool, StoreError> {
    // The last segment of a prefix is incomplete: `a/.` matches `a/.profile`.
    let key = format!("{prefix}x");
    require_binding(inner, bucket, &key).await?;
    finds_any(inner, bucket, &spelling_probes(&key)).await
}

/// Fails if the store would resolve a key or prefix to something other than a client's object in
/// this bucket. Objects that were stored under an alias stay readable.
pub(in crate::store::remote) async fn check_read(
    inner: &Inner,
    bucket: &str,
    key: &str,
) -> Result<(), StoreError> {
    let mut depth = 0_usize;
    for segment in key.split(['/', '\\']) {
        match segment {
            "" | "." => {}
            ".." if depth > 0 => depth -= 1,
            _ if depth == 0
                && (segment == ".." || OWN_PREFIX.strip_suffix('/') == Some(segment)) =>
            {
                return check_spelling(inner, bucket, key).await;
            }
            _ => depth += 1,
        }
    }
    Ok(())
}

fn invalid(message: &str) -> StoreError {
    StoreError::Client(Error::new(Code::InvalidRequest, message))
}

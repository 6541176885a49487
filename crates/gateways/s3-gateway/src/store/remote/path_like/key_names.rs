//! Stores that treat keys as file paths map `/a`, `./a` and `a` to one object. Such an alias must
//! not overwrite another key, reach the gateway's own objects, or leave its bucket.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::{Bucket, Versioning};
use strongroom_aws::s3::{Code, Error};

use super::directory::versions_directory;
use super::versioning::may_have_versions;
use super::{is_path_like, is_readable};
use crate::object::stored_bytes;
use crate::store::remote::cleanup::{Cleanup, STAGED_PREFIX};
use crate::store::remote::errors::{failed, from_response};
use crate::store::remote::response::is_directory;
use crate::store::remote::target::Target;
use crate::store::remote::{BINDING_KEY, Inner, OWN_PREFIX, versioning_state};
use crate::store::{NULL_VERSION, StoreError};

const ALIASED: &str = "The backing store treats this key as another one. Use a key without \
    backslashes, leading or repeated slashes, and the segments '.' and '..'.";
const NESTED: &str = "The backing store cannot keep this key, because the part before a slash is \
    the key of another object. Use another key.";
const DIRECTORY: &str = "The backing store cannot keep this key, because other keys begin with it \
    and a slash, or did so recently. Use another key.";
const LONG_SEGMENT: &str = "The backing store allows at most 255 bytes between the slashes of a \
    key, and with versioning 246 bytes after the last one.";
const LARGE_FOLDER: &str = "The backing store can keep a key that ends with a slash only as a \
    folder object. Use PutObject with an empty body, or another key.";
const UNCHECKED: &str = "a key or prefix cannot be checked without the bucket's binding";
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
    Ok(())
}

/// Fails if the store may resolve `version` as a path. SeaweedFS appends it to a file name, so
/// `/../../a` names another object, even in another bucket. S3's own IDs can contain slashes.
pub(in crate::store::remote) async fn check_version(
    inner: &Inner,
    bucket: &str,
    version: Option<&str>,
) -> Result<(), StoreError> {
    let version = version.unwrap_or_default();
    if version.contains(char::is_control)
        || version.split(['/', '\\']).any(|it| it == "..")
        || version.contains(['/', '\\']) && is_path_like(inner, bucket).await?
    {
        let message = "The version ID is invalid. Use one that ListObjectVersions returns.";
        let error = Error::new(Code::InvalidArgument, message);
        return Err(StoreError::Client(error));
    }
    Ok(())
}

/// Fails if the store would replace an object at `key` with a directory, or could not list it.
pub(in crate::store::remote) async fn check_reserved_name(
    inner: &Inner,
    bucket: &Bucket,
    key: &str,
) -> Result<(), StoreError> {
    const RESERVED: &str =
        "The backing store reserves this name for its own data. Use another key.";
    const CONTROL: &str = "The backing store cannot list the versions of a key with control \
        characters. Use another key.";
    let (message, needs_versioning) =
        if key == ".uploads" || OWN_PREFIX.strip_suffix('/') == Some(key) || is_hidden(key) {
            (RESERVED, false)
        } else if key.ends_with(".versions")
            || key.split('/').any(|name| name.starts_with(".uploads"))
        {
            (RESERVED, true)
        } else if !key.chars().all(is_xml_character) {
            (CONTROL, true)
        } else {
            return Ok(());
        };
    if !is_path_like(inner, &bucket.name).await? {
        return Ok(());
    }
    if needs_versioning && bucket.versioning == Versioning::Never {
        // Versioning can have begun since the request was admitted, or only in the store.
        match versioning_state::read(inner, &bucket.name).await {
            Ok(Versioning::Never) | Err(StoreError::Denied) => return Ok(()),
            state => state?,
        };
    }
    Err(invalid(message))
}

/// Fails if the store may remove an object at `key`, taking it for an emptied directory.
pub(in crate::store::remote) async fn check_pending_removal(
    inner: &Arc<Inner>,
    bucket: &str,
    key: &str,
) -> Result<(), StoreError> {
    // A version is stored under another name.
    if inner.emptied.contains(bucket, key, inner.clock.monotonic())
        && is_path_like(inner, bucket).await?
        && !versioning_state::creates_versions(inner, bucket).await?
    {
        return Err(invalid(DIRECTORY));
    }
    Ok(())
}

/// XML 1.0, "Characters". SeaweedFS replaces all others, and does not URL-encode version listings.
fn is_xml_character(character: char) -> bool {
    matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// Fails for a key that ends with a slash, unless `length` is that of a PUT without content.
/// SeaweedFS cannot return such a key, and stores a copy or large body for `a/` over `a/a`.
pub(in crate::store::remote) async fn check_folder_write(
    inner: &Inner,
    bucket: &str,
    key: &str,
    length: Option<u64>,
) -> Result<(), StoreError> {
    let Some(stem) = key.strip_suffix('/') else {
        return Ok(());
    };
    if !is_path_like(inner, bucket).await? {
        return Ok(());
    }
    if length.is_none_or(|length| length > stored_bytes(0)) {
        return Err(invalid(LARGE_FOLDER));
    }
    check_write(inner, bucket, key).await?;
    if exists(inner, bucket, stem).await? {
        return Err(invalid(NESTED));
    }
    Ok(())
}

/// Fails if the store would lose the object `a` by turning it into the directory of `a/b`. `unique`
/// names the temporary objects of a probe.
pub(in crate::store::remote) async fn check_ancestors(
    inner: &Arc<Inner>,
    bucket: &str,
    mut key: &str,
    unique: &str,
) -> Result<(), StoreError> {
    if !key.contains('/') || !is_path_like(inner, bucket).await? {
        return Ok(());
    }
    while let Some((ancestor, _)) = key.rsplit_once('/') {
        key = ancestor;
        // Only the null version is a file with the key's name, even behind a delete marker.
        let null = Target::new(bucket, ancestor).with_version(Some(NULL_VERSION));
        let headers = inner.client.stat(&null).await?;
        if headers.is_some_and(|headers| !is_directory(&headers)) {
            // With versioning, a probe cannot create a null version.
            return match may_have_versions(inner, bucket).await? {
                true => Err(invalid(NESTED)),
                false => require_nesting(inner, bucket, unique).await,
            };
        }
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
    let is_long = |path: &str| path.split('/').any(|name| name.len() > SEGMENT_BYTES_MAX);
    if is_long(key) || is_long(&versions_directory(key)) && may_have_versions(inner, bucket).await?
    {
        return Err(invalid(LONG_SEGMENT));
    }
    // A directory outlives its last key for a while.
    match inner
        .client
        .stat(&Target::new(bucket, &format!("{key}/")))
        .await
    {
        Ok(Some(_)) if !key.ends_with('/') => Err(invalid(DIRECTORY)),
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

/// Returns whether `key` is below a directory that SeaweedFS hides from listings at any depth.
fn is_hidden(key: &str) -> bool {
    is_reserved(key) || key.contains("/.uploads/")
}

/// Fails if `key` needs [`spelling_probes`], which find nothing without a readable binding.
async fn require_binding(inner: &Inner, bucket: &str, key: &str) -> Result<(), StoreError> {
    if spelling_probes(key).is_empty() || is_readable(inner, bucket, BINDING_KEY).await? {
        return Ok(());
    }
    Err(failed(&UNCHECKED))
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

/// Returns whether a listing of `directory` shows the keys below it, and not those of another
/// directory or the store's own files.
pub(super) async fn is_listable(
    inner: &Inner,
    bucket: &str,
    directory: &str,
) -> Result<bool, StoreError> {
    if !is_hidden(directory) {
        return Ok(!is_aliased_prefix(inner, bucket, directory).await?);
    }
    match inner.is_path_like.get() {
        Some(is_path_like) => Ok(!is_path_like),
        None => Err(failed(&UNCHECKED)),
    }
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

pub(super) fn invalid(message: &str) -> StoreError {
    StoreError::Client(Error::new(Code::InvalidRequest, message))
}

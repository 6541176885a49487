//! DeleteObject and DeleteObjects.

use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::{Admitted, Bucket, Deletion, Details};
use strongroom_aws::s3::{Code, Error};
use strongroom_aws::text::{STORE_DAMAGED, TASK_FAILED};
use strongroom_base::hex;
use tokio::task::JoinSet;

use super::conditions;
use super::elements::{boolean, set_once, unquoted};
use crate::body::Incoming;
use crate::documents::{self, DOCUMENT_BYTES_MAX};
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::reply::{self, Reply};
use crate::request::{Request, check_names};
use crate::store::{DeleteCondition, DeleteRequest, DeleteResult, Store, StoreError};
use crate::xml::{self, Xml};

/// S3 API, DeleteObjects.
const KEYS_MAX: usize = 1000;
/// Maximum number of concurrent deletions per request.
const CONCURRENCY_MAX: usize = 64;
/// Maximum combined length of a version ID (S3 User Guide, "How S3 Versioning works") and an ETag.
const QUALIFIERS_BYTES_MAX: usize = 1024 + 128;
/// The number of objects per admission request. JSON escaping may expand each byte to six, and the
/// service reads at most 1 MiB.
const ADMISSION_BATCH: usize = 50;

/// An entry of the DeleteObjects list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ObjectToDelete {
    key: String,
    version: Option<String>,
    condition: DeleteCondition,
}

pub(super) async fn delete_object(
    gateway: &Arc<Gateway>,
    request: &Request,
) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let deletion = DeleteRequest {
        bucket: &admitted.bucket,
        key: &request.key,
        version: request.version(),
        marker: hex::encode(&gateway.env.id::<16>()),
        condition: conditions::for_delete(request)?,
    };
    let deleted = gateway.store.delete(deletion).await;
    let deleted = deleted.map_err(|it| request.store_error(it))?;
    let mut reply = reply::empty(StatusCode::NO_CONTENT);
    if deleted.is_marker {
        insert_header(reply.headers_mut(), "x-amz-delete-marker", "true")?;
    }
    if let Some(version) = &deleted.version {
        insert_header(reply.headers_mut(), "x-amz-version-id", version)?;
    }
    Ok(reply)
}

pub(super) async fn delete_objects(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    if request.header("content-md5").is_none() && !has_checksum(request) {
        return Err(Error::new(
            Code::InvalidRequest,
            "Missing required header for this request: Content-MD5 OR x-amz-checksum-*",
        ));
    }
    let document = documents::read(gateway, request, body, DOCUMENT_BYTES_MAX).await?;
    let (objects, is_quiet) = parse(&document.bytes)?;
    let (admitted, refused) = admit(gateway, request, &objects).await?;
    let outcomes = delete_all(gateway, &admitted.bucket, &objects, &refused).await;
    request.progress.record_deletions(&outcomes);
    let mut xml = Xml::result("DeleteResult");
    for (object, outcome) in objects.iter().zip(outcomes) {
        match outcome {
            Ok(_) if is_quiet => {}
            Ok(deleted) => write_deleted(&mut xml, object, &deleted),
            Err(error) => {
                xml.open("Error").text("Key", &object.key);
                xml.optional("VersionId", object.version.as_ref());
                xml.text("Code", error.name())
                    .text("Message", &error.message);
                xml.close();
            }
        }
    }
    Ok(reply::result(xml))
}

fn has_checksum(request: &Request) -> bool {
    let mut all = request.headers_with_prefix("x-amz-checksum-");
    all.next().is_some() || request.header("x-amz-trailer").is_some()
}

fn write_deleted(xml: &mut Xml, object: &ObjectToDelete, deleted: &DeleteResult) {
    xml.open("Deleted").text("Key", &object.key);
    xml.optional("VersionId", object.version.as_ref());
    if deleted.is_marker {
        xml.text("DeleteMarker", true);
        xml.optional("DeleteMarkerVersionId", deleted.version.as_ref());
    }
    xml.close();
}

/// Parses the object list and the `Quiet` flag.
pub(crate) fn parse(document: &[u8]) -> Result<(Vec<ObjectToDelete>, bool), Error> {
    let (mut all, mut is_quiet) = (Vec::new(), None);
    let (mut key, mut version, mut condition) = (None, None, DeleteCondition::default());
    xml::read(document, |path, text| match path {
        "Delete" => Ok(()),
        "Delete/Quiet" => set_once(&mut is_quiet, boolean(&text)),
        "Delete/Object/Key" if !text.is_empty() => set_once(&mut key, Some(text)),
        "Delete/Object/VersionId" => set_once(&mut version, Some(text)),
        "Delete/Object/ETag" => set_once(&mut condition.etag, Some(unquoted(&text))),
        "Delete/Object/Size" => set_once(&mut condition.size, text.trim().parse().ok()),
        "Delete/Object/LastModifiedTime" => {
            set_once(&mut condition.modified, conditions::timestamp(text.trim()))
        }
        "Delete/Object" if all.len() < KEYS_MAX => {
            all.push(ObjectToDelete {
                key: key.take().ok_or(Code::MalformedXml)?,
                version: version.take().filter(|id| !id.is_empty()),
                condition: std::mem::take(&mut condition),
            });
            Ok(())
        }
        _ => Err(Code::MalformedXml.into()),
    })?;
    match all.is_empty() {
        true => Err(Code::MalformedXml.into()),
        false => Ok((all, is_quiet.unwrap_or_default())),
    }
}

/// Has the service authorize each object, and returns the indexes of those that it denies.
async fn admit(
    gateway: &Gateway,
    request: &Request,
    objects: &[ObjectToDelete],
) -> Result<(Admitted, Vec<usize>), Error> {
    let objects = objects.iter().map(|object| deletion(request, object));
    let objects = objects.collect::<Result<Vec<_>, _>>()?;
    let (mut last, mut refused) = (None, Vec::new());
    for (batch, offset) in objects
        .chunks(ADMISSION_BATCH)
        .zip((0..).step_by(ADMISSION_BATCH))
    {
        let details = Details::Deletions {
            offset,
            objects: batch.to_vec(),
        };
        let admitted = gateway.admit_with(request, None, details).await?;
        refused.extend(
            admitted
                .refused
                .iter()
                .map(|index| index.saturating_add(offset)),
        );
        last = Some(admitted);
    }
    Ok((last.ok_or(Code::MalformedXml)?, refused))
}

fn deletion(request: &Request, object: &ObjectToDelete) -> Result<Deletion, Error> {
    check_names(&request.bucket, &object.key)?;
    let (version, etag) = (object.version.clone(), object.condition.etag.clone());
    if version.iter().chain(&etag).map(String::len).sum::<usize>() > QUALIFIERS_BYTES_MAX {
        let message = "The version ID or the ETag is too long.";
        return Err(Error::new(Code::InvalidArgument, message).with("Key", &object.key));
    }
    Ok(Deletion {
        key: object.key.clone(),
        version,
        etag,
    })
}

/// Deletes the authorized objects concurrently, so that they can share disk syncs.
async fn delete_all(
    gateway: &Arc<Gateway>,
    bucket: &Bucket,
    objects: &[ObjectToDelete],
    refused: &[usize],
) -> Vec<Result<DeleteResult, Error>> {
    // Each task that ends normally replaces its entry.
    let unfinished = |index| match refused.contains(&index) {
        true => Err(Code::AccessDenied.into()),
        false => Err(Error::new(Code::InternalError, TASK_FAILED)),
    };
    let mut outcomes: Vec<Result<DeleteResult, Error>> =
        (0..objects.len()).map(unfinished).collect();
    let mut running = JoinSet::new();
    let mut record = |done: Option<Result<(usize, Result<DeleteResult, Error>), _>>| {
        if let Some(Ok((index, outcome))) = done
            && let Some(slot) = outcomes.get_mut(index)
        {
            *slot = outcome;
        }
    };
    for (index, object) in objects.iter().enumerate() {
        if refused.contains(&index) {
            continue;
        }
        if running.len() >= CONCURRENCY_MAX {
            record(running.join_next().await);
        }
        let (store, bucket) = (Arc::clone(&gateway.store), bucket.clone());
        let (object, marker) = (object.clone(), hex::encode(&gateway.env.id::<16>()));
        running.spawn(async move { (index, delete(&*store, &bucket, &object, marker).await) });
    }
    while !running.is_empty() {
        record(running.join_next().await);
    }
    outcomes
}

async fn delete(
    store: &dyn Store,
    bucket: &Bucket,
    object: &ObjectToDelete,
    marker: String,
) -> Result<DeleteResult, Error> {
    if !store.allows_key(&object.key) {
        return Err(Code::AccessDenied.into());
    }
    let deletion = DeleteRequest {
        bucket,
        key: &object.key,
        version: object.version.as_deref(),
        marker,
        condition: object.condition.clone(),
    };
    store.delete(deletion).await.map_err(|error| match error {
        StoreError::Client(error) => error,
        StoreError::NoSuchBucket => Code::NoSuchBucket.into(),
        StoreError::ForeignBucket => Code::AccessDenied.into(),
        StoreError::PreconditionFailed | StoreError::Replaced => Code::PreconditionFailed.into(),
        StoreError::NoSuchObject => Code::NoSuchKey.into(),
        error => {
            tracing::error!(%error, "an object could not be deleted");
            match error {
                StoreError::Full => Error::new(Code::InternalError, "The object store is full."),
                StoreError::Corrupt(_) => Error::new(Code::InternalError, STORE_DAMAGED),
                _ => Code::InternalError.into(),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use strongroom_aws::s3::Code;

    use super::{ObjectToDelete, parse};

    #[test]
    fn object_lists_are_parsed() {
        let document =
            b"<Delete xmlns='x'><Quiet>true</Quiet><Object><Key>a &lt;&#1;</Key></Object>
            <Object><Key>b</Key><VersionId>v</VersionId></Object></Delete>";
        let object = |key: &str, version: Option<&str>| ObjectToDelete {
            key: key.to_owned(),
            version: version.map(str::to_owned),
            condition: Default::default(),
        };
        let expected = vec![object("a <\u{1}", None), object("b", Some("v"))];
        assert_eq!(parse(document), Ok((expected, true)));
        let too_many = format!(
            "<Delete>{}</Delete>",
            "<Object><Key>a</Key></Object>".repeat(1001)
        );
        for malformed in [
            "",
            "<Delete/>",
            "<Delete><Object/></Delete>",
            "<Delete><Object><Key>a</Key><Key>b</Key></Object></Delete>",
            "<Delete><Object><Key>a</Key><VersionID>v</VersionID></Object></Delete>",
            "<Delete><Object><Key>a</Key><Size>-1</Size></Object></Delete>",
            "<Delete><Object><Key>a</Key></Object><Quiet>yes</Quiet></Delete>",
            &too_many,
        ] {
            let refused = parse(malformed.as_bytes()).map_err(|error| error.code);
            assert_eq!(refused, Err(Code::MalformedXml));
        }
    }
}

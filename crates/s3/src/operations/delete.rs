//! DeleteObject and DeleteObjects.

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;
use strongroom_aws::s3::admission::{Admit, Admitted, Bucket};
use strongroom_aws::s3::{Code, Error};
use strongroom_base::hex;
use tokio::task::JoinSet;

use super::conditions;
use crate::body::Incoming;
use crate::documents::{self, DOCUMENT_BYTES_MAX};
use crate::gateway::Gateway;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::store::{Condition, Deleted, Deleting, Refusal, Store};
use crate::xml::{self, Xml};

/// S3 API, DeleteObjects.
const KEYS_MAX: usize = 1000;
/// How many are deleted at one time.
const AT_ONCE: usize = 64;
/// How long the keys are that the service is asked about at one time: its requests have a megabyte at most.
const ASKED_BYTES_MAX: usize = 256 << 10;

/// An object in the list of DeleteObjects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Named {
    key: String,
    version: Option<String>,
    etag: Option<String>,
}

pub(super) async fn one(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let deleting = Deleting {
        bucket: &admitted.bucket,
        key: &request.key,
        version: request.version(),
        marker: hex::encode(&gateway.env.id::<16>()),
        condition: conditions::of_write(request)?,
    };
    let deleted = gateway.store.delete(deleting).await;
    let deleted = deleted.map_err(|it| gateway.refused(request, it))?;
    let mut reply = reply::empty(StatusCode::NO_CONTENT);
    if deleted.is_marker {
        reply::insert(reply.headers_mut(), "x-amz-delete-marker", "true")?;
    }
    if let Some(version) = &deleted.version {
        reply::insert(reply.headers_mut(), "x-amz-version-id", version)?;
    }
    Ok(reply)
}

pub(super) async fn many(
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
    let (named, is_quiet) = read(&document.bytes)?;
    let (admitted, refused) = admit(gateway, request, &named).await?;
    let outcomes = delete_all(gateway, &admitted.bucket, &named, &refused).await;
    let mut xml = Xml::result("DeleteResult");
    for (named, outcome) in named.iter().zip(outcomes) {
        match outcome {
            Ok(_) if is_quiet => {}
            Ok(deleted) => tell_deleted(&mut xml, named, &deleted),
            Err(error) => {
                xml.open("Error").text("Key", &named.key);
                xml.maybe("VersionId", named.version.as_ref());
                xml.text("Code", error.name())
                    .text("Message", &error.message);
                xml.close();
            }
        }
    }
    Ok(reply::result(xml))
}

fn has_checksum(request: &Request) -> bool {
    let mut all = request.headers_of("x-amz-checksum-");
    all.next().is_some() || request.header("x-amz-trailer").is_some()
}

fn tell_deleted(xml: &mut Xml, named: &Named, deleted: &Deleted) {
    xml.open("Deleted").text("Key", &named.key);
    xml.maybe("VersionId", named.version.as_ref());
    if deleted.is_marker {
        xml.text("DeleteMarker", true);
        xml.maybe("DeleteMarkerVersionId", deleted.version.as_ref());
    }
    xml.close();
}

/// The list in a document, and whether only errors are to be told.
fn read(document: &[u8]) -> Result<(Vec<Named>, bool), Error> {
    let (mut all, mut next, mut is_quiet) = (Vec::new(), Named::default(), false);
    xml::read(document, |path, text| {
        match path {
            "Delete/Quiet" => is_quiet = text.trim() == "true",
            "Delete/Object/Key" => next.key = text,
            "Delete/Object/VersionId" => next.version = Some(text).filter(|id| !id.is_empty()),
            "Delete/Object/ETag" => next.etag = Some(text.trim().trim_matches('"').to_owned()),
            "Delete/Object" if next.key.is_empty() || all.len() == KEYS_MAX => {
                return Err(Code::MalformedXml.into());
            }
            "Delete/Object" => all.push(std::mem::take(&mut next)),
            _ => {}
        }
        Ok(())
    })?;
    match all.is_empty() {
        true => Err(Code::MalformedXml.into()),
        false => Ok((all, is_quiet)),
    }
}

/// Asks the service, and learns which may not be deleted.
async fn admit(
    gateway: &Gateway,
    request: &Request,
    named: &[Named],
) -> Result<(Admitted, Vec<usize>), Error> {
    let (mut refused, mut asked, mut rest) = (Vec::new(), 0_usize, named);
    loop {
        let mut bytes = 0_usize;
        let fits = |named: &&Named| {
            bytes = bytes.saturating_add(named.key.len());
            bytes <= ASKED_BYTES_MAX
        };
        let count = rest.iter().take_while(fits).count();
        let (now, later) = rest.split_at_checked(count).unwrap_or((rest, &[]));
        let deleted = now.iter().map(|it| (it.key.clone(), it.version.clone()));
        let message = Admit {
            head: Cow::Borrowed(&request.head),
            object: None,
            deleted: deleted.collect(),
        };
        let admitted = gateway.service.admit(&message).await?;
        let places = admitted.refused.iter();
        refused.extend(places.map(|place| place.saturating_add(asked)));
        if later.is_empty() {
            return Ok((admitted, refused));
        }
        asked = asked.saturating_add(count);
        rest = later;
    }
}

/// Deletes what may be deleted, many at one time: each waits for the disk, and they can wait together.
async fn delete_all(
    gateway: &Arc<Gateway>,
    bucket: &Bucket,
    named: &[Named],
    refused: &[usize],
) -> Vec<Result<Deleted, Error>> {
    let mut outcomes: Vec<Result<Deleted, Error>> = Vec::new();
    outcomes.resize_with(named.len(), || Err(Code::AccessDenied.into()));
    let mut under_way = JoinSet::new();
    let mut note = |done: Option<Result<(usize, Result<Deleted, Error>), _>>| {
        if let Some(Ok((place, outcome))) = done
            && let Some(noted) = outcomes.get_mut(place)
        {
            *noted = outcome;
        }
    };
    for (place, named) in named.iter().enumerate() {
        if refused.contains(&place) {
            continue;
        }
        if under_way.len() >= AT_ONCE {
            note(under_way.join_next().await);
        }
        let (store, bucket) = (Arc::clone(&gateway.store), bucket.clone());
        let (named, marker) = (named.clone(), hex::encode(&gateway.env.id::<16>()));
        under_way.spawn(async move { (place, delete(&*store, &bucket, &named, marker).await) });
    }
    while !under_way.is_empty() {
        note(under_way.join_next().await);
    }
    outcomes
}

async fn delete(
    store: &dyn Store,
    bucket: &Bucket,
    named: &Named,
    marker: String,
) -> Result<Deleted, Error> {
    if !store.may_have(&named.key) {
        return Err(Code::AccessDenied.into());
    }
    let deleting = Deleting {
        bucket,
        key: &named.key,
        version: named.version.as_deref(),
        marker,
        condition: Condition {
            is_absent: false,
            etag: named.etag.clone(),
        },
    };
    store
        .delete(deleting)
        .await
        .map_err(|refusal| match refusal {
            Refusal::Condition => Code::PreconditionFailed.into(),
            Refusal::NoSuchObject => Code::NoSuchKey.into(),
            refusal => {
                tracing::error!(%refusal, "an object could not be deleted");
                Code::InternalError.into()
            }
        })
}

#[cfg(test)]
mod tests {
    use strongroom_aws::s3::Code;

    use super::{Named, read};

    #[test]
    fn lists_are_read() {
        let document =
            b"<Delete xmlns='x'><Quiet>true</Quiet><Object><Key>a &lt;&#1;</Key></Object>
            <Object><Key>b</Key><VersionId>v</VersionId></Object></Delete>";
        let named = |key: &str, version: Option<&str>| Named {
            key: key.to_owned(),
            version: version.map(str::to_owned),
            etag: None,
        };
        let wanted = vec![named("a <\u{1}", None), named("b", Some("v"))];
        assert_eq!(read(document), Ok((wanted, true)));
        let many = format!(
            "<Delete>{}</Delete>",
            "<Object><Key>a</Key></Object>".repeat(1001)
        );
        for none in ["", "<Delete/>", "<Delete><Object/></Delete>", &many] {
            let refused = read(none.as_bytes()).map_err(|error| error.code);
            assert_eq!(refused, Err(Code::MalformedXml));
        }
    }
}

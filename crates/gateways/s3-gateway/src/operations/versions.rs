//! ListObjectVersions.

use std::sync::Arc;

use strongroom_aws::s3::Error;

use super::listing::{ListParameters, parse_marker, write_owner, write_prefixes};
use crate::gateway::Gateway;
use crate::reply::{self, Reply};
use crate::request::{Request, invalid_argument};
use crate::store::{Entry, PageMarker};
use crate::time::iso8601;
use crate::xml::Xml;

pub(super) async fn list(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let ListParameters {
        mut options,
        encoding,
    } = ListParameters::parse(request, "max-keys")?;
    let text = |name: &str| request.parameter(name).unwrap_or_default();
    let (marker, version_marker) = (text("key-marker"), text("version-id-marker"));
    if marker.is_empty() && !version_marker.is_empty() {
        let message = "A version-id marker cannot be specified without a key marker.";
        return Err(invalid_argument(
            message,
            "version-id-marker",
            version_marker,
        ));
    }
    options.after = parse_marker(&options, marker);
    let (max, prefix, delimiter) = (
        options.max,
        options.prefix.clone(),
        options.delimiter.clone(),
    );
    let page = gateway
        .store
        .list_versions(options, version_marker.to_owned())
        .await;
    let page = page.map_err(|it| request.store_error(it))?;
    let mut xml = Xml::result("ListVersionsResult");
    xml.text("Name", &request.bucket);
    xml.text("Prefix", encoding.encode(&prefix));
    xml.text("KeyMarker", encoding.encode(marker));
    xml.text("VersionIdMarker", version_marker);
    if let Some(PageMarker::Key(next) | PageMarker::Prefix(next)) = &page.next {
        xml.text("NextKeyMarker", encoding.encode(next));
    }
    xml.optional("NextVersionIdMarker", page.next_id.as_ref());
    xml.text("MaxKeys", max);
    if !delimiter.is_empty() {
        xml.text("Delimiter", encoding.encode(&delimiter));
    }
    xml.text("IsTruncated", page.next.is_some());
    encoding.write(&mut xml);
    for entry in &page.entries {
        let Entry::Item(version) = entry else {
            continue;
        };
        let object = &version.object;
        xml.open(if version.is_marker {
            "DeleteMarker"
        } else {
            "Version"
        });
        xml.text("Key", encoding.encode(&object.key));
        xml.text("VersionId", &version.version);
        xml.text("IsLatest", version.is_latest);
        xml.text("LastModified", iso8601(object.modified));
        if !version.is_marker {
            xml.text("ETag", format!("\"{}\"", object.etag));
            xml.text("Size", object.size);
            xml.text("StorageClass", "STANDARD");
        }
        write_owner(&mut xml, "Owner", &admitted.bucket.account);
        xml.close();
    }
    write_prefixes(&mut xml, &page, encoding);
    Ok(reply::result(xml))
}

//! ListObjects and ListObjectsV2.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use strongroom_aws::s3::admission::Admitted;
use strongroom_aws::s3::{Code, Error};
use strongroom_base::percent::encode;

use super::elements::boolean;
use crate::gateway::Gateway;
use crate::reply::{self, Reply};
use crate::request::{Request, invalid_argument};
use crate::store::{Entry, ListOptions, ListedObject, PAGE_ENTRIES_MAX, Page, PageMarker, Upload};
use crate::time::iso8601;
use crate::xml::Xml;

/// The `encoding-type` of keys and prefixes in a listing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Encoding {
    /// No encoding.
    Text,
    /// Form URL encoding.
    Url,
}

impl Encoding {
    pub(super) fn parse(request: &Request) -> Result<Self, Error> {
        match request.parameter("encoding-type") {
            None | Some("") => Ok(Self::Text),
            Some("url") => Ok(Self::Url),
            Some(other) => Err(invalid_argument(
                "Invalid Encoding Method specified in Request",
                "encoding-type",
                other,
            )),
        }
    }

    /// Encodes a key or prefix. S3 leaves slashes unescaped and turns spaces into plus signs.
    pub(super) fn encode(self, name: &str) -> String {
        if self == Self::Text {
            return name.to_owned();
        }
        let mut out = String::with_capacity(name.len());
        encode(name.as_bytes(), &mut out);
        out.replace("%2F", "/")
            .replace("%20", "+")
            .replace("%2A", "*")
    }

    pub(super) fn write(self, xml: &mut Xml) {
        if self == Self::Url {
            xml.text("EncodingType", "url");
        }
    }
}

/// The parameters that all listing operations share.
pub(super) struct ListParameters {
    pub(super) options: ListOptions,
    pub(super) encoding: Encoding,
}

impl ListParameters {
    pub(super) fn parse(request: &Request, max: &str) -> Result<Self, Error> {
        let text = |name: &str| request.parameter(name).unwrap_or_default().to_owned();
        Ok(Self {
            options: ListOptions {
                bucket: request.bucket.clone(),
                prefix: text("prefix"),
                delimiter: text("delimiter"),
                after: PageMarker::Start,
                max: request.number(max, PAGE_ENTRIES_MAX, PAGE_ENTRIES_MAX)?,
            },
            encoding: Encoding::parse(request)?,
        })
    }
}

pub(super) async fn list(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let ListParameters {
        mut options,
        encoding,
    } = ListParameters::parse(request, "max-keys")?;
    let marker = request.parameter("marker").unwrap_or_default();
    options.after = parse_marker(&options, marker);
    let (max, prefix, delimiter) = (
        options.max,
        options.prefix.clone(),
        options.delimiter.clone(),
    );
    let page = gateway.store.list(options).await;
    let page = page.map_err(|it| request.store_error(it))?;
    let mut xml = Xml::result("ListBucketResult");
    xml.text("Name", &request.bucket);
    xml.text("Prefix", encoding.encode(&prefix));
    xml.text("Marker", encoding.encode(marker));
    if !delimiter.is_empty() {
        xml.text("Delimiter", encoding.encode(&delimiter));
    }
    xml.text("MaxKeys", max)
        .text("IsTruncated", page.next.is_some());
    encoding.write(&mut xml);
    // S3 API, ListObjects: without a delimiter, clients continue from the last key, if there is
    // one.
    let has_next_marker = !delimiter.is_empty() || page.entries.is_empty();
    if let (Some(PageMarker::Key(next) | PageMarker::Prefix(next)), true) =
        (&page.next, has_next_marker)
    {
        xml.text("NextMarker", encoding.encode(next));
    }
    write_entries(&mut xml, &page, encoding, Some(&admitted));
    Ok(reply::result(xml))
}

/// A marker that is a common prefix skips all keys under that prefix.
pub(super) fn parse_marker(options: &ListOptions, marker: &str) -> PageMarker {
    let rest = marker.strip_prefix(options.prefix.as_str());
    let rest = rest.filter(|_| !options.delimiter.is_empty());
    let end = rest.and_then(|rest| rest.split_once(&options.delimiter));
    let is_prefix = end.is_some_and(|(_, rest)| rest.is_empty());
    match marker {
        "" => PageMarker::Start,
        _ if is_prefix => PageMarker::Prefix(marker.to_owned()),
        _ => PageMarker::Key(marker.to_owned()),
    }
}

pub(super) async fn list_v2(gateway: &Arc<Gateway>, request: &Request) -> Result<Reply, Error> {
    let admitted = gateway.admit(request, None).await?;
    let ListParameters {
        mut options,
        encoding,
    } = ListParameters::parse(request, "max-keys")?;
    let token = request.parameter("continuation-token");
    let start_after = request.parameter("start-after").unwrap_or_default();
    options.after = match (token, start_after) {
        (Some(token), _) => decode_token(token)?,
        (None, "") => PageMarker::Start,
        (None, key) => PageMarker::Key(key.to_owned()),
    };
    let (max, prefix, delimiter) = (
        options.max,
        options.prefix.clone(),
        options.delimiter.clone(),
    );
    let page = gateway.store.list(options).await;
    let page = page.map_err(|it| request.store_error(it))?;
    let mut xml = Xml::result("ListBucketResult");
    xml.text("Name", &request.bucket);
    xml.text("Prefix", encoding.encode(&prefix));
    if !delimiter.is_empty() {
        xml.text("Delimiter", encoding.encode(&delimiter));
    }
    xml.text("MaxKeys", max)
        .text("KeyCount", page.entries.len());
    xml.text("IsTruncated", page.next.is_some());
    encoding.write(&mut xml);
    xml.optional("ContinuationToken", token);
    xml.optional(
        "NextContinuationToken",
        page.next.as_ref().map(encode_token),
    );
    if !start_after.is_empty() {
        xml.text("StartAfter", encoding.encode(start_after));
    }
    let owner = request
        .parameter("fetch-owner")
        .filter(|text| !text.is_empty())
        .unwrap_or("false");
    let invalid = || invalid_argument("fetch-owner must be true or false.", "fetch-owner", owner);
    let owner = boolean(owner).ok_or_else(invalid)?;
    write_entries(&mut xml, &page, encoding, owner.then_some(&admitted));
    Ok(reply::result(xml))
}

/// Writes a page's objects and then its common prefixes. `admitted` adds the bucket's owner.
fn write_entries(
    xml: &mut Xml,
    page: &Page<ListedObject>,
    encoding: Encoding,
    admitted: Option<&Admitted>,
) {
    for entry in &page.entries {
        let Entry::Item(object) = entry else { continue };
        xml.open("Contents");
        xml.text("Key", encoding.encode(&object.key));
        xml.text("LastModified", iso8601(object.modified));
        xml.text("ETag", format!("\"{}\"", object.etag));
        xml.text("Size", object.size);
        if let Some(admitted) = admitted {
            write_owner(xml, "Owner", &admitted.bucket.account);
        }
        xml.text("StorageClass", "STANDARD").close();
    }
    write_prefixes(xml, page, encoding);
}

pub(super) fn write_prefixes<T>(xml: &mut Xml, page: &Page<T>, encoding: Encoding) {
    for entry in &page.entries {
        if let Entry::Prefix(prefix) = entry {
            xml.open("CommonPrefixes");
            xml.text("Prefix", encoding.encode(prefix)).close();
        }
    }
}

/// Writes an upload's initiator, owner and storage class.
pub(super) fn write_initiator(xml: &mut Xml, upload: &Upload, admitted: &Admitted) {
    xml.open("Initiator").text("ID", &upload.initiator).close();
    write_owner(xml, "Owner", &admitted.bucket.account);
    xml.text("StorageClass", "STANDARD");
}

pub(super) fn write_owner(xml: &mut Xml, element: &'static str, account: &str) {
    xml.open(element).text("ID", account).close();
}

/// Encodes a marker as an opaque continuation token.
fn encode_token(next: &PageMarker) -> String {
    let text = match next {
        PageMarker::Start => String::new(),
        PageMarker::Key(key) => format!("k{key}"),
        PageMarker::Prefix(prefix) => format!("p{prefix}"),
    };
    URL_SAFE_NO_PAD.encode(text)
}

fn decode_token(token: &str) -> Result<PageMarker, Error> {
    let text = URL_SAFE_NO_PAD.decode(token).ok();
    let text = text.and_then(|text| String::from_utf8(text).ok());
    let text = text.unwrap_or_default();
    match text.split_at_checked(1) {
        Some(("k", key)) => Ok(PageMarker::Key(key.to_owned())),
        Some(("p", prefix)) => Ok(PageMarker::Prefix(prefix.to_owned())),
        _ => Err(Error::new(
            Code::InvalidArgument,
            "The continuation token provided is incorrect",
        )
        .with("ArgumentName", "continuation-token")),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::any;
    use proptest::{prop_assert_eq, proptest};

    use super::{Encoding, PageMarker, decode_token, encode_token};

    #[test]
    fn names_are_encoded_as_in_forms() {
        for (name, encoded) in [
            ("a b/(c)\r+", "a+b/%28c%29%0D%2B"),
            ("ä*~-_.", "%C3%A4*%7E-_."),
        ] {
            assert_eq!(Encoding::Url.encode(name), encoded.replace("%7E", "~"));
            assert_eq!(Encoding::Text.encode(name), name);
        }
    }

    proptest! {
        #[test]
        fn continuation_tokens_round_trip(key in any::<String>()) {
            for next in [PageMarker::Key(key.clone()), PageMarker::Prefix(key.clone())] {
                prop_assert_eq!(decode_token(&encode_token(&next)).unwrap(), next);
            }
        }

        #[test]
        fn decoding_a_token_never_panics(token in any::<String>()) {
            let _ = decode_token(&token);
        }
    }
}

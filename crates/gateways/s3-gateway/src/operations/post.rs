//! PostObject: uploads from HTML forms. The fields are authorized before the file is read.

use std::ops::RangeInclusive;
use std::sync::Arc;

use http::{StatusCode, Uri};
use strongroom_aws::s3::{Code, Error, Form};
use strongroom_base::percent::encode;

use super::write::Prepared;
use crate::body::{BodyStream, Content, Declared, FormData, Incoming, LENGTH_MAX, Sender};
use crate::gateway::Gateway;
use crate::headers::insert_header;
use crate::reply::{self, Reply};
use crate::request::Request;
use crate::spool::Spool;
use crate::xml::Xml;

pub(super) async fn post(
    gateway: &Arc<Gateway>,
    request: &Request,
    body: Incoming,
) -> Result<Reply, Error> {
    let content_type = request.header("content-type").unwrap_or_default();
    let mut data = FormData::new(
        &content_type,
        BodyStream::new(body, Sender::Unauthenticated),
    )?;
    let request = &request.with_form(data.fields().await?)?;
    let form = request.form().ok_or(Code::InternalError)?;
    gateway.check_key(request)?;
    let prepared = Prepared::new(gateway, request).await?;
    let mut declared = prepared.complete(gateway, Declared::from_form(request)?);
    let mut spool = Spool::new(gateway);
    declared.length = receive(data, &mut spool, &form.sizes()).await?;
    let content = Content::new(Box::new(spool), declared);
    let (written, headers) = prepared.store(gateway, request, content).await?;
    let mut reply = success(request, form, &format!("\"{}\"", written.etag))?;
    reply.headers_mut().extend(headers);
    Ok(reply)
}

/// Copies the file to `spool` and returns its length.
async fn receive(
    mut form: FormData,
    spool: &mut Spool,
    sizes: &RangeInclusive<u64>,
) -> Result<u64, Error> {
    let (min, max) = (*sizes.start(), LENGTH_MAX.min(*sizes.end()));
    let mut length = 0_u64;
    while let Some(data) = form.next_data().await? {
        length = length.saturating_add(data.len() as u64);
        if length > max {
            return Err(Error::from(Code::EntityTooLarge)
                .with("ProposedSize", length.to_string())
                .with("MaxSizeAllowed", max.to_string()));
        }
        spool.write(&data).await?;
    }
    form.finish().await?;
    if length < min {
        return Err(Error::from(Code::EntityTooSmall)
            .with("ProposedSize", length.to_string())
            .with("MinSizeAllowed", min.to_string()));
    }
    Ok(length)
}

/// S3 API, POST Object: an unusable redirect or status falls back to 204.
fn success(request: &Request, form: &Form, etag: &str) -> Result<Reply, Error> {
    let redirect = redirect(request, form, etag);
    let location = location(request);
    let mut reply = match (&redirect, form.field("success_action_status")) {
        (Some(_), _) => reply::empty(StatusCode::SEE_OTHER),
        (None, Some("200")) => reply::empty(StatusCode::OK),
        (None, Some("201")) => {
            let mut xml = Xml::without_namespace("PostResponse");
            xml.text("Location", &location)
                .text("Bucket", &request.bucket);
            xml.text("Key", &request.key).text("ETag", etag);
            reply::with_xml(StatusCode::CREATED, xml.finish())
        }
        (None, _) => reply::empty(StatusCode::NO_CONTENT),
    };
    insert_header(
        reply.headers_mut(),
        "location",
        &redirect.unwrap_or(location),
    )?;
    Ok(reply)
}

fn redirect(request: &Request, form: &Form, etag: &str) -> Option<String> {
    let url = form
        .field("success_action_redirect")
        .or(form.field("redirect"))?;
    let uri: Uri = url.parse().ok()?;
    if !matches!(uri.scheme_str(), Some("http" | "https")) || url.contains(char::is_control) {
        return None;
    }
    let (base, fragment) = url.split_at_checked(url.find('#').unwrap_or(url.len()))?;
    let separator = if base.contains('?') { '&' } else { '?' };
    let (bucket, key, etag) = (&request.bucket, encoded(&request.key), encoded(etag));
    Some(format!(
        "{base}{separator}bucket={bucket}&key={key}&etag={etag}{fragment}"
    ))
}

fn location(request: &Request) -> String {
    let origin = request.origin();
    let key = encoded(&request.key);
    match request.head.host_bucket {
        Some(_) => format!("{origin}/{key}"),
        None => format!("{origin}/{}/{key}", request.bucket),
    }
}

fn encoded(text: &str) -> String {
    let mut out = String::new();
    encode(text.as_bytes(), &mut out);
    out
}

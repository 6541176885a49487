//! The errors for a request to an AWS service that the endpoint does not provide, or without TLS,
//! encoded in that service's protocol so that its clients display them. Nothing here authenticates
//! a request.

use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderMap, HeaderValue, Response, StatusCode, Uri};

use crate::error::{self, Origin};
use crate::s3::control;
use crate::sigv4::{S3, TERMINATOR};
use crate::{cbor, query, xml};

const CODE: &str = "UnsupportedService";
const TLS_CODE: &str = "HttpsRequired";
const TLS_MESSAGE: &str = "This port uses TLS. Replace http:// with https:// in the URL.";
const NAME_BYTES_MAX: usize = 64;

/// Returns the service in the credential scope of a signed request or presigned URL.
pub fn signing_name<'r>(uri: &'r Uri, headers: &'r HeaderMap) -> Option<&'r str> {
    if let Some(header) = headers.get(AUTHORIZATION) {
        let header = std::str::from_utf8(header.as_bytes()).ok()?;
        return header.split(',').find_map(name_in_credential);
    }
    let query = uri.query()?;
    let parameter = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name));
    match parameter("X-Amz-Credential=") {
        Some(credential) => name_in_credential(credential),
        // boto3 presigns S3 URLs with Signature Version 2, which has no scope.
        None => (parameter("AWSAccessKeyId=").is_some() && !query::is_form(query)).then_some(S3),
    }
}

/// Returns the service in the target of an unsigned request, such as a sign-in to Cognito.
pub fn unsigned_name(headers: &HeaderMap) -> Option<&str> {
    let target = headers.get("x-amz-target")?.to_str().ok()?;
    let (name, _) = target.rsplit_once('.')?;
    (is_name(name) && !headers.contains_key(AUTHORIZATION)).then_some(name)
}

/// Builds the error response for `service`. Its status is 400, which clients do not retry.
pub fn response(
    uri: &Uri,
    headers: &HeaderMap,
    service: &str,
    message: &str,
    request_id: &str,
) -> Response<Vec<u8>> {
    encode(Format::of(uri, headers, service), CODE, message, request_id)
}

/// Builds the error response for a plain HTTP request to a TLS listener.
pub fn https_required(uri: &Uri, headers: &HeaderMap) -> Response<Vec<u8>> {
    let is_call = headers.contains_key(CONTENT_TYPE);
    match signing_name(uri, headers).or(is_call.then_some("")) {
        Some(service) => encode(Format::of(uri, headers, service), TLS_CODE, TLS_MESSAGE, ""),
        None => plain_text(TLS_MESSAGE),
    }
}

/// Builds an error response for a browser or `curl`.
pub fn plain_text(message: &str) -> Response<Vec<u8>> {
    let mut response = Response::new(format!("{message}\n").into_bytes());
    *response.status_mut() = StatusCode::BAD_REQUEST;
    let text = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, text);
    response
}

fn encode(
    format: Format,
    code: &'static str,
    message: &str,
    request_id: &str,
) -> Response<Vec<u8>> {
    let mut response = Response::new(format.body(code, message, request_id));
    *response.status_mut() = StatusCode::BAD_REQUEST;
    let headers = response.headers_mut();
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static(format.content_type()),
    );
    headers.insert("x-amzn-errortype", HeaderValue::from_static(code));
    if let Ok(id) = HeaderValue::from_str(request_id) {
        headers.insert("x-amzn-requestid", id);
    }
    if let Format::Cbor = format {
        headers.insert(
            cbor::PROTOCOL_HEADER,
            HeaderValue::from_static(cbor::PROTOCOL),
        );
    }
    response
}

/// Reads the scope from its end, because SigV4a omits the Region.
fn name_in_credential(credential: &str) -> Option<&str> {
    let scope = credential.trim_end().strip_suffix(TERMINATOR)?;
    let (_, name) = match scope.strip_suffix('/') {
        Some(scope) => scope.rsplit_once('/')?,
        None => ["%2F", "%2f"]
            .into_iter()
            .find_map(|slash| scope.strip_suffix(slash)?.rsplit_once(slash))?,
    };
    is_name(name).then_some(name)
}

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed)
}

/// The error encodings of the AWS protocols.
#[derive(Clone, Copy)]
enum Format {
    /// AWS JSON or REST-JSON, with its content type.
    Json(&'static str),
    Cbor,
    /// Query and REST-XML.
    Xml,
    Ec2,
    S3,
}

impl Format {
    fn of(uri: &Uri, headers: &HeaderMap, service: &str) -> Self {
        let content_type = headers
            .get(CONTENT_TYPE)
            .and_then(|value| value.to_str().ok());
        let content_type = content_type.unwrap_or_default();
        let is_form = content_type.starts_with("application/x-www-form-urlencoded")
            || uri.query().is_some_and(query::is_form);
        // A REST request without a body does not reveal its protocol, so XML services are listed.
        match service {
            "ec2" => Self::Ec2,
            "s3" | "s3express" | "s3-outposts" if uri.path().starts_with(control::PATH_PREFIX) => {
                Self::Xml
            }
            "s3" | "s3express" | "s3-object-lambda" => Self::S3,
            "cloudfront" | "route53" => Self::Xml,
            _ if headers.contains_key(cbor::PROTOCOL_HEADER) => Self::Cbor,
            _ if content_type.contains("cbor") => Self::Cbor,
            _ if content_type.contains("json-1.0") => Self::Json("application/x-amz-json-1.0"),
            _ if content_type.contains("json-1.1") => Self::Json("application/x-amz-json-1.1"),
            _ if is_form => Self::Xml,
            _ => Self::Json("application/json"),
        }
    }

    fn content_type(self) -> &'static str {
        match self {
            Self::Json(content_type) => content_type,
            Self::Cbor => cbor::CONTENT_TYPE,
            Self::Xml | Self::Ec2 | Self::S3 => xml::CONTENT_TYPE,
        }
    }

    fn body(self, code: &'static str, message: &str, id: &str) -> Vec<u8> {
        let fields = format!(
            "<Code>{code}</Code><Message>{}</Message>",
            xml::escape(message)
        );
        let document = match self {
            Self::Json(_) => return error::body(code, Origin::Modelled, Some(message)),
            Self::Cbor => return cbor::error(code, Some(message)),
            Self::Xml => format!(
                "<ErrorResponse><Error><Type>Sender</Type>{fields}</Error>\
                 <RequestId>{id}</RequestId></ErrorResponse>"
            ),
            Self::Ec2 => format!(
                "<Response><Errors><Error>{fields}</Error></Errors>\
                 <RequestID>{id}</RequestID></Response>"
            ),
            Self::S3 => format!("<Error>{fields}<RequestId>{id}</RequestId></Error>"),
        };
        document.into_bytes()
    }
}

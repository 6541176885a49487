//! S3's REST-XML binding, which maps shape members to the path, query, headers and XML body. The
//! rest of the service sees one tree of values, as with every other protocol.

use std::borrow::Cow;
use std::fmt::Write as _;

use super::document::{Element, Malformed, TYPE};
use super::operation::Level;
use super::{Code, Error, NAMESPACE, Request, control};
use crate::json::{self, Json};
use crate::shape::{Kind, Member, Model, Presence};
use crate::time::iso8601;
use crate::xml::escape;

/// Request members that are bound to headers.
pub const HEADERS: &[(&str, &str)] = &[
    ("ACL", "x-amz-acl"),
    ("AccountId", control::ACCOUNT_HEADER),
    ("BucketNamespace", "x-amz-bucket-namespace"),
    ("ChecksumAlgorithm", "x-amz-sdk-checksum-algorithm"),
    (
        "ConfirmRemoveSelfBucketAccess",
        "x-amz-confirm-remove-self-bucket-access",
    ),
    ("ContentMD5", "content-md5"),
    ("ExpectedBucketOwner", "x-amz-expected-bucket-owner"),
    ("GrantFullControl", "x-amz-grant-full-control"),
    ("GrantRead", "x-amz-grant-read"),
    ("GrantReadACP", "x-amz-grant-read-acp"),
    ("GrantWrite", "x-amz-grant-write"),
    ("GrantWriteACP", "x-amz-grant-write-acp"),
    ("MFA", "x-amz-mfa"),
    (
        "ObjectLockEnabledForBucket",
        "x-amz-bucket-object-lock-enabled",
    ),
    ("ObjectOwnership", "x-amz-object-ownership"),
];
/// Request members that are bound to query parameters.
pub const PARAMETERS: &[(&str, &str)] = &[
    ("BucketRegion", "bucket-region"),
    ("ContinuationToken", "continuation-token"),
    ("MaxBuckets", "max-buckets"),
    ("Prefix", "prefix"),
    ("TagKeys", "tagKeys"),
];
/// Response members that are bound to headers, for responses without a body.
pub const RESPONSE_HEADERS: &[(&str, &str)] = &[
    ("AccessPointAlias", "x-amz-access-point-alias"),
    ("BucketArn", "x-amz-bucket-arn"),
    ("BucketRegion", "x-amz-bucket-region"),
    ("Location", "location"),
];
/// Members with a different name in XML: structure, member and XML name.
pub const RENAMED: &[(&str, &str, &str)] = &[
    ("AccessControlPolicy", "Grants", "AccessControlList"),
    ("CORSConfiguration", "CORSRules", "CORSRule"),
    ("CORSRule", "AllowedHeaders", "AllowedHeader"),
    ("CORSRule", "AllowedMethods", "AllowedMethod"),
    ("CORSRule", "AllowedOrigins", "AllowedOrigin"),
    ("CORSRule", "ExposeHeaders", "ExposeHeader"),
    ("GetBucketAclOutput", "Grants", "AccessControlList"),
    ("GetBucketCorsOutput", "CORSRules", "CORSRule"),
    ("GetBucketVersioningOutput", "MFADelete", "MfaDelete"),
    ("Grantee", "Type", TYPE),
    ("OwnershipControls", "Rules", "Rule"),
    ("ServerSideEncryptionConfiguration", "Rules", "Rule"),
    ("VersioningConfiguration", "MFADelete", "MfaDelete"),
];
/// Wrapped lists and the element names of their items. All other lists are flattened.
pub const LISTS: &[(&str, &str)] = &[
    ("Buckets", "Bucket"),
    ("Grants", "Grant"),
    ("TagList", "Tag"),
    ("TagSet", "Tag"),
];

/// How a response is serialized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Layout {
    /// The members are children of a root element with this name.
    Wrapped(&'static str),
    /// Like `Wrapped`, in the namespace of S3 Control.
    Control(&'static str),
    /// The only member is the root element, or the text of the body.
    Body,
    /// The members are headers.
    Headers,
    /// The body is this empty root element.
    Empty(&'static str),
}

fn layout(operation: &str) -> Option<Layout> {
    Some(match operation {
        "CreateBucket" | "HeadBucket" => Layout::Headers,
        "GetBucketAccelerateConfiguration" => Layout::Empty("AccelerateConfiguration"),
        "GetBucketAcl" => Layout::Wrapped("AccessControlPolicy"),
        "GetBucketCors" => Layout::Wrapped("CORSConfiguration"),
        "GetBucketLocation" => Layout::Wrapped("LocationConstraint"),
        "GetBucketLogging" => Layout::Empty("BucketLoggingStatus"),
        "GetBucketNotificationConfiguration" => Layout::Empty("NotificationConfiguration"),
        "GetBucketRequestPayment" => Layout::Wrapped("RequestPaymentConfiguration"),
        "GetBucketTagging" => Layout::Wrapped("Tagging"),
        "GetBucketVersioning" => Layout::Wrapped("VersioningConfiguration"),
        "ListBuckets" => Layout::Wrapped("ListAllMyBucketsResult"),
        "ListTagsForResource" => Layout::Control("ListTagsForResourceResult"),
        "GetBucketAbac"
        | "GetBucketEncryption"
        | "GetBucketOwnershipControls"
        | "GetBucketPolicy"
        | "GetBucketPolicyStatus"
        | "GetPublicAccessBlock" => Layout::Body,
        _ => return None,
    })
}

/// Deserializes an operation's input of shape `model`. Fails with MalformedXML or
/// MissingRequestBodyError for the body, and with InvalidArgument for a header or parameter.
pub fn input(request: &Request, body: &[u8], model: &Model) -> Result<Json<'static>, Error> {
    let Kind::Structure(members) = &model.kind else {
        return Ok(Json::Object(Vec::new()));
    };
    let wrapper = (request.route.level == Level::Control).then_some(model.name);
    let mut found = Vec::new();
    for member in *members {
        let value = match (
            lookup(HEADERS, member.name),
            lookup(PARAMETERS, member.name),
        ) {
            _ if member.name == "Bucket" => {
                let bucket = request.address.bucket.clone();
                bucket.map(|bucket| Json::String(bucket.into()))
            }
            _ if member.name == "ResourceArn" => {
                let arn = control::resource_arn(request.uri.path());
                arn.map(|arn| Json::String(arn.into_owned().into()))
            }
            (Some(name), _) => scalar_member(member, name, request.header(name))?,
            (None, Some(name)) if matches!(member.model.kind, Kind::List(..)) => {
                let items = request.parameters.all().filter(|(sent, _)| *sent == name);
                let items = items.map(|(_, item)| Json::String(item.to_owned().into()));
                Some(Json::Array(items.collect()))
            }
            (None, Some(name)) => scalar_member(member, name, request.parameters.get(name))?,
            (None, None) => payload(member, wrapper, body)?,
        };
        found.extend(value.map(|value| (Cow::Borrowed(member.name), value)));
    }
    Ok(Json::Object(found))
}

/// Returns the header, parameter or element name of `member` in `structure`.
pub fn name_as_sent<'n>(structure: &str, member: &'n str) -> &'n str {
    let outside = lookup(HEADERS, member).or(lookup(PARAMETERS, member));
    match outside.filter(|_| structure.ends_with("Request")) {
        Some(name) => name,
        None => name_in_xml(structure, member),
    }
}

/// Returns the element name of the items of a wrapped list.
pub fn item_name(list: &str) -> Option<&'static str> {
    lookup(LISTS, list)
}

fn lookup(table: &[(&'static str, &'static str)], member: &str) -> Option<&'static str> {
    let found = table.iter().find(|(known, _)| *known == member);
    found.map(|(_, name)| *name)
}

/// Parses a member from a header or parameter. An empty value counts as absent.
fn scalar_member(
    member: &Member,
    name: &str,
    text: Option<&str>,
) -> Result<Option<Json<'static>>, Error> {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Ok(None);
    };
    let is_known = match &member.model.kind {
        Kind::Enumeration(names) => names.contains(&text),
        Kind::Integer(Some(bounds)) => text
            .parse::<i64>()
            .is_ok_and(|number| (bounds.min..=bounds.max).contains(&number)),
        _ => true,
    };
    let value = scalar(member.model, text).ok().filter(|_| is_known);
    let invalid = || {
        Error::from(Code::InvalidArgument)
            .with("ArgumentName", name)
            .with("ArgumentValue", text)
    };
    value.map(Some).ok_or_else(invalid)
}

/// Parses the member that is bound to the body: plain text, or a document named after the member.
/// In S3 Control, that element is the only child of the root `wrapper`.
fn payload(
    member: &Member,
    wrapper: Option<&str>,
    body: &[u8],
) -> Result<Option<Json<'static>>, Error> {
    if let Kind::Text(..) = member.model.kind {
        let text = str::from_utf8(body).map_err(|_| Malformed)?;
        return Ok(Some(Json::String(text.to_owned().into())));
    }
    if body.is_empty() {
        return match member.presence {
            Presence::Required => Err(Code::MissingRequestBodyError.into()),
            Presence::Optional => Ok(None),
        };
    }
    let root = Element::parse(body)?;
    let element = match (wrapper, root.children.as_slice()) {
        (None, _) => &root,
        (Some(wrapper), [only]) if root.name == wrapper => only,
        (Some(_), _) => return Err(Malformed.into()),
    };
    match element.name == member.name {
        true => Ok(Some(value(member.model, element)?)),
        false => Err(Malformed.into()),
    }
}

fn value(model: &Model, element: &Element) -> Result<Json<'static>, Malformed> {
    match &model.kind {
        Kind::Structure(members) => structure(model.name, members, element),
        Kind::List(item, _) => {
            let name = item_name(model.name).ok_or(Malformed)?;
            match element.children.iter().all(|child| child.name == name) {
                true => items(item, element.all(name)),
                false => Err(Malformed),
            }
        }
        _ if element.children.is_empty() => scalar(model, &element.text),
        _ => Err(Malformed),
    }
}

fn items<'e>(
    item: &Model,
    elements: impl Iterator<Item = &'e Element>,
) -> Result<Json<'static>, Malformed> {
    let items = elements.map(|element| value(item, element));
    Ok(Json::Array(items.collect::<Result<_, _>>()?))
}

fn structure(
    name: &str,
    members: &[Member],
    element: &Element,
) -> Result<Json<'static>, Malformed> {
    let mut found = Vec::new();
    let mut known = 0;
    for member in members {
        let in_xml = name_in_xml(name, member.name);
        known += element.all(in_xml).count();
        let value = match &member.model.kind {
            Kind::List(item, _) if item_name(member.model.name).is_none() => {
                let is_present = element.all(in_xml).next().is_some();
                is_present.then(|| items(item, element.all(in_xml)))
            }
            _ => element
                .only(in_xml)?
                .map(|element| value(member.model, element)),
        };
        if let Some(value) = value {
            found.push((Cow::Borrowed(member.name), value?));
        }
    }
    // Reject unknown elements, because the caller may rely on them.
    match known == element.children.len() && element.text.trim_ascii().is_empty() {
        true => Ok(Json::Object(found)),
        false => Err(Malformed),
    }
}

fn name_in_xml<'n>(structure: &str, member: &'n str) -> &'n str {
    let mut renamed = RENAMED.iter();
    let found = renamed.find(|(of, known, _)| *of == structure && *known == member);
    found.map_or(member, |(_, _, name)| name)
}

fn scalar(model: &Model, text: &str) -> Result<Json<'static>, Malformed> {
    match &model.kind {
        Kind::Integer(_) => {
            let number: i32 = text.parse().map_err(|_| Malformed)?;
            Ok(Json::Number(number.to_string().into()))
        }
        Kind::Boolean => match text.trim_ascii().to_ascii_lowercase().as_str() {
            "true" => Ok(Json::Bool(true)),
            "false" => Ok(Json::Bool(false)),
            _ => Err(Malformed),
        },
        Kind::Text(..) | Kind::Enumeration(_) => Ok(Json::String(text.to_owned().into())),
        // No request has members of other types.
        _ => Err(Malformed),
    }
}

/// A serialized response.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Response {
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
}

/// Serializes the response of `operation`. `output` is JSON of shape `model`.
pub fn response(operation: &str, model: &Model, output: &[u8]) -> Response {
    let output = match output {
        [] => Json::Object(Vec::new()),
        written => json::parse_written(written),
    };
    let xml_response = |body: String| Response {
        headers: vec![("content-type".to_owned(), "application/xml".to_owned())],
        body: format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{body}"),
    };
    let members = match &model.kind {
        Kind::Structure(members) => *members,
        _ => &[],
    };
    match (layout(operation), members) {
        (Some(Layout::Headers), _) => {
            let headers = RESPONSE_HEADERS.iter().filter_map(|(member, name)| {
                let value = text_of(output.get(member)?);
                Some(((*name).to_owned(), value))
            });
            Response {
                headers: headers.collect(),
                body: String::new(),
            }
        }
        (Some(Layout::Empty(name)), _) => xml_response(element(name, NAMESPACE, "")),
        (Some(Layout::Wrapped(name)), [only]) if only.name == name => {
            let text = output.get(name).map(text_of).unwrap_or_default();
            xml_response(element(name, NAMESPACE, &escape(&text)))
        }
        (Some(Layout::Wrapped(name)), _) => {
            let mut content = String::new();
            write(model, &output, &mut content);
            xml_response(element(name, NAMESPACE, &content))
        }
        (Some(Layout::Control(name)), _) => {
            let mut content = String::new();
            write(model, &output, &mut content);
            xml_response(element(name, control::NAMESPACE, &content))
        }
        (Some(Layout::Body), [only]) => match (&only.model.kind, output.get(only.name)) {
            (Kind::Text(..), Some(text)) => Response {
                headers: vec![("content-type".to_owned(), "application/json".to_owned())],
                body: text_of(text),
            },
            (_, value) => {
                let mut content = String::new();
                if let Some(value) = value {
                    write(only.model, value, &mut content);
                }
                xml_response(element(only.name, NAMESPACE, &content))
            }
        },
        (Some(Layout::Body) | None, _) => Response::default(),
    }
}

fn element(name: &str, namespace: &str, content: &str) -> String {
    format!("<{name} xmlns=\"{namespace}\">{content}</{name}>")
}

/// Writes the content of the element for `value`.
fn write(model: &Model, value: &Json<'_>, out: &mut String) {
    match (&model.kind, value) {
        (Kind::Structure(members), Json::Object(_)) => {
            for member in *members {
                if let Some(value) = value.get(member.name) {
                    write_member(model.name, member, value, out);
                }
            }
        }
        (Kind::List(item, _), Json::Array(values)) => {
            let name = item_name(model.name).unwrap_or("member");
            for value in values {
                write_element(name, item, value, out);
            }
        }
        (Kind::Timestamp, Json::Number(literal)) => out.push_str(&time(literal)),
        (_, scalar) => out.push_str(&escape(&text_of(scalar))),
    }
}

fn write_member(structure: &str, member: &Member, value: &Json<'_>, out: &mut String) {
    let name = name_in_xml(structure, member.name);
    match (&member.model.kind, value) {
        // `write_element` has written it as an attribute.
        _ if name == TYPE => {}
        (Kind::List(item, _), Json::Array(values)) if item_name(member.model.name).is_none() => {
            for value in values {
                write_element(name, item, value, out);
            }
        }
        _ => write_element(name, member.model, value, out),
    }
}

fn write_element(name: &str, model: &Model, value: &Json<'_>, out: &mut String) {
    // Writing to a `String` cannot fail.
    let _ = write!(out, "<{name}");
    if let (Kind::Structure(members), Json::Object(_)) = (&model.kind, value) {
        let mut members = members.iter();
        let kind = members.find(|member| name_in_xml(model.name, member.name) == TYPE);
        if let Some(kind) = kind.and_then(|member| value.get(member.name)) {
            let kind = escape(&text_of(kind));
            let _ = write!(
                out,
                " xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" {TYPE}=\"{kind}\""
            );
        }
    }
    out.push('>');
    write(model, value, out);
    let _ = write!(out, "</{name}>");
}

fn text_of(scalar: &Json<'_>) -> String {
    match scalar {
        Json::Bool(value) => value.to_string(),
        Json::Number(text) | Json::String(text) => text.to_string(),
        // A shape never produces these for a scalar member.
        Json::Null | Json::Array(_) | Json::Object(_) => String::new(),
    }
}

/// Formats seconds since the epoch as an S3 timestamp, truncated to whole seconds.
fn time(literal: &str) -> String {
    let whole = literal.split('.').next().unwrap_or_default();
    let seconds: i64 = whole.parse().unwrap_or_default();
    let time = strongroom_base::UnixMillis(seconds.saturating_mul(1000));
    iso8601(time).replace('Z', ".000Z")
}

#[cfg(test)]
mod tests;

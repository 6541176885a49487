//! The only parser of S3 requests. The service authorizes its result and the gateway executes it,
//! so the two cannot disagree. A request is either understood completely or rejected.

use std::borrow::Cow;

use http::{HeaderMap, HeaderName, HeaderValue, Method, Uri};

use super::address::{Address, InvalidUri};
use super::admission::Head;
use super::form::Form;
use super::headers::{Headers, decode, latin1_bytes};
use super::input::Input;
use super::members::{Treatment, check_parameters, treatment};
use super::operation::{Level, Operation, Route};
use super::parameters::Parameters;
use super::{Code, Error, control, unsupported};

/// A request without its body.
pub struct Request {
    /// The matched route.
    pub route: &'static Route,
    /// The bucket and the key.
    pub address: Address,
    /// The typed inputs.
    pub input: Input,
    /// The parameters of the URL.
    pub parameters: Parameters,
    /// The fields of PostObject, once the gateway has received them.
    pub form: Option<Form>,
    /// The headers that apply to the operation.
    effective: Headers,
    // The request as sent, which only signature verification may use.
    pub(crate) method: Method,
    pub(crate) uri: Uri,
    pub(crate) headers: HeaderMap,
    pub(crate) host_bucket: Option<String>,
}

impl Request {
    /// Parses `head`.
    ///
    /// # Errors
    /// MethodNotAllowed for an unsupported operation, NotImplemented for an unsupported header,
    /// and errors with status 400 for invalid or ambiguous input.
    pub fn parse(head: &Head) -> Result<Self, Error> {
        let invalid = |InvalidUri| Error::from(Code::InvalidUri);
        let uri: Uri = head.target.parse().map_err(|_| Code::InvalidUri)?;
        let method =
            Method::from_bytes(head.method.as_bytes()).map_err(|_| Code::MethodNotAllowed)?;
        let parameters = Parameters::parse(uri.query().unwrap_or_default()).map_err(invalid)?;
        let headers = header_map(&head.headers)?;
        let mut effective = Headers::from_http(&headers, &parameters)?;
        let (mut address, route) = route(head, uri.path(), &parameters, &effective)?;
        let form = match (&head.form, &address.bucket) {
            (Some(fields), Some(bucket)) if route.operation == Operation::PostObject => {
                Some(Form::parse(bucket, fields)?)
            }
            _ => None,
        };
        if let Some(form) = &form {
            refuse_headers_beside_form(&effective)?;
            address.key = Some(form.required("key")?.to_owned());
            effective.apply_form(form)?;
        }
        restrict(route, &mut effective)?;
        Ok(Self {
            input: Input::parse(route, &parameters, &effective, form.as_ref())?,
            host_bucket: head.host_bucket.clone(),
            route,
            address,
            parameters,
            form,
            effective,
            method,
            uri,
            headers,
        })
    }

    /// Returns the header with this lower-case name. Each character stands for one byte.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.effective.get(name)
    }

    /// Returns a header as text, decoded from UTF-8 or else from Latin-1.
    pub fn header_text(&self, name: &str) -> Option<Cow<'_, str>> {
        self.header(name).map(decode)
    }

    /// Returns all headers that [`Request::header`] finds.
    pub fn all_headers(&self) -> impl Iterator<Item = (&str, &str)> {
        self.effective.iter()
    }

    /// Returns whether the header `name` is given in the URL, as presigners do.
    pub fn is_in_url(&self, name: &str) -> bool {
        self.parameters.get_ignoring_case(name).is_some()
    }
}

fn route(
    head: &Head,
    path: &str,
    parameters: &Parameters,
    headers: &Headers,
) -> Result<(Address, &'static Route), Error> {
    let method = head.method.as_str();
    let find = |level| find_route(method, level, parameters, headers);
    let explain = |target, error| unsupported::explain(error, method, target, parameters);
    if head.is_for_control() {
        let address = control::address(path).map_err(|error| explain(path, error))?;
        return Ok((address, find(Level::Control)?));
    }
    let address = Address::parse(path, head.host_bucket.as_deref());
    let address = address.map_err(|InvalidUri| Code::InvalidUri)?;
    let route = match (&address.bucket, &address.key) {
        (None, None) => find(Level::Account),
        (None, Some(_)) => Err(Code::InvalidUri.into()),
        (Some(_), None) => find(Level::Bucket).map_err(|error| explain("BUCKET", error)),
        (Some(_), Some(_)) => find(Level::Object).map_err(|error| explain("OBJECT", error)),
    };
    Ok((address, route?))
}

fn find_route(
    method: &str,
    level: Level,
    parameters: &Parameters,
    headers: &Headers,
) -> Result<&'static Route, Error> {
    let has_header = |name: &str| headers.get(name).is_some();
    let route = Operation::find_route(method, level, |name| parameters.has(name), has_header);
    let route = route.ok_or_else(|| Error::from(Code::MethodNotAllowed).with("Method", method))?;
    check_parameters(route, parameters)?;
    Ok(route)
}

/// Removes the headers that the operation does not take, or rejects the request.
fn restrict(route: &Route, headers: &mut Headers) -> Result<(), Error> {
    for (name, _) in headers.iter() {
        if treatment(route, name) == Treatment::Refused {
            let message = format!(
                "{} does not support the header {name}.",
                route.operation.name()
            );
            return Err(Error::new(Code::NotImplemented, message).with("Header", name));
        }
    }
    headers.retain(|name| treatment(route, name) == Treatment::Visible);
    Ok(())
}

/// A form's signature covers its fields only, so headers cannot supply inputs.
fn refuse_headers_beside_form(headers: &Headers) -> Result<(), Error> {
    const INPUT_PREFIXES: &[&str] = &[
        "authorization",
        "if-match",
        "if-none-match",
        "x-amz-acl",
        "x-amz-checksum-",
        "x-amz-expected-",
        "x-amz-grant-",
        "x-amz-meta-",
        "x-amz-server-side-encryption",
        "x-amz-signature",
        "x-amz-storage-class",
        "x-amz-tagging",
        "x-amz-website-",
    ];
    let is_input = |name: &str| INPUT_PREFIXES.iter().any(|it| name.starts_with(it));
    match headers.iter().find(|(name, _)| is_input(name)) {
        None => Ok(()),
        Some((name, _)) => {
            let message = format!("PostObject does not take the header {name}. Use form fields.");
            Err(Error::new(Code::InvalidArgument, message).with("ArgumentName", name))
        }
    }
}

fn header_map(sent: &[(String, String)]) -> Result<HeaderMap, Error> {
    let invalid = || Error::new(Code::InvalidRequest, "A header cannot be read.");
    let mut headers = HeaderMap::try_with_capacity(sent.len()).map_err(|_| invalid())?;
    for (name, value) in sent {
        let name = HeaderName::try_from(name.as_str()).map_err(|_| invalid())?;
        let value = latin1_bytes(value).and_then(|bytes| HeaderValue::from_bytes(&bytes).ok());
        headers.append(name, value.ok_or_else(invalid)?);
    }
    Ok(headers)
}

#[cfg(test)]
mod tests;

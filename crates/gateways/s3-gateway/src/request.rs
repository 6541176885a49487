//! A parsed request: its operation, target, headers and parameters.

mod store_errors;

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;

use http::HeaderMap;
use http::header::HOST;
use http::request::Parts;
use strongroom_aws::s3::admission::{Head, TlsVersion};
use strongroom_aws::s3::input::Input;
use strongroom_aws::s3::operation::Route;
use strongroom_aws::s3::{self, Code, Error, Form, latin1};

use crate::object::ObjectName;
use crate::outcome::Progress;
use crate::owner::Reservation;

/// S3 User Guide, "Naming objects".
pub(crate) const KEY_BYTES_MAX: usize = 1024;
/// The prefix of the headers that a local front end sets. They are never passed to the service.
const FRONT_END_PREFIX: &str = "x-strongroom-";
/// The header in which a front end sends its client's IP address.
pub(crate) const PEER_HEADER: &str = "x-strongroom-peer";

/// The client's address and transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The client's IP address.
    pub address: IpAddr,
    /// Whether the request arrived over a secure transport.
    pub is_secure: bool,
    /// Whether it may use SSE-KMS and SSE-C without one. Policies do not see this.
    pub is_trusted_loopback: bool,
    /// The TLS version, if it is known.
    pub tls_version: Option<TlsVersion>,
}

/// The values of `x-amz-request-id` and `x-amz-id-2`.
#[derive(Clone, Default)]
pub(crate) struct Ids {
    pub(crate) request: String,
    pub(crate) host: String,
}

/// A request without its body.
pub(crate) struct Request {
    pub(crate) ids: Ids,
    pub(crate) progress: Arc<Progress>,
    pub(crate) permit: Option<Arc<Reservation>>,
    /// The raw request, which the service authenticates.
    pub(crate) head: Head,
    pub(crate) route: &'static Route,
    /// Empty if the request names no bucket.
    pub(crate) bucket: String,
    /// Empty if the request names no object.
    pub(crate) key: String,
    /// The service uses the same parser, so the gateway executes exactly the authorized request.
    parsed: s3::Request,
}

impl Request {
    /// Parses a request. `host_bucket` is the result of [`host_bucket`].
    pub(crate) fn parse(
        parts: &Parts,
        peer: Peer,
        host_bucket: Option<String>,
        ids: &Ids,
    ) -> Result<Self, Error> {
        let target = parts.uri.path_and_query();
        let headers = parts
            .headers
            .iter()
            .filter(|(name, _)| !name.as_str().starts_with(FRONT_END_PREFIX))
            .map(|(name, value)| {
                (
                    name.as_str().to_owned(),
                    latin1(value.as_bytes()).into_owned(),
                )
            });
        let head = Head {
            method: parts.method.as_str().to_owned(),
            target: target.map_or("/", |target| target.as_str()).to_owned(),
            headers: headers.collect(),
            peer: peer.address,
            is_secure: peer.is_secure,
            is_trusted_loopback: peer.is_trusted_loopback,
            tls_version: peer.tls_version,
            form: None,
            host_bucket,
        };
        Self::from_head(head, ids, Arc::default(), parts.extensions.get().cloned())
    }

    /// Returns this PostObject request completed with the fields of its form.
    pub(crate) fn with_form(&self, fields: Vec<(String, String)>) -> Result<Self, Error> {
        let head = Head {
            form: Some(fields),
            ..self.head.clone()
        };
        Self::from_head(
            head,
            &self.ids,
            Arc::clone(&self.progress),
            self.permit.clone(),
        )
    }

    fn from_head(
        head: Head,
        ids: &Ids,
        progress: Arc<Progress>,
        permit: Option<Arc<Reservation>>,
    ) -> Result<Self, Error> {
        let parsed = s3::Request::parse(&head)?;
        let bucket = parsed.address.bucket.clone().unwrap_or_default();
        let key = parsed.address.key.clone().unwrap_or_default();
        check_names(&bucket, &key)?;
        if let Some(source) = &parsed.input.source {
            check_names(&source.bucket, &source.key)?;
        }
        Ok(Self {
            ids: ids.clone(),
            progress,
            permit,
            head,
            route: parsed.route,
            bucket,
            key,
            parsed,
        })
    }

    /// Returns the typed inputs, which are those that the service authorizes.
    pub(crate) fn input(&self) -> &Input {
        &self.parsed.input
    }

    pub(crate) fn form(&self) -> Option<&Form> {
        self.parsed.form.as_ref()
    }

    /// Returns whether the head has a signature. Admission fails unless it is valid.
    pub(crate) fn is_signed(&self) -> bool {
        self.parsed.header("authorization").is_some()
            || self
                .parameter("X-Amz-Signature")
                .or(self.parameter("Signature"))
                .is_some()
    }

    /// Returns whether the header `name` is given in the URL, as presigners do.
    pub(crate) fn is_in_url(&self, name: &str) -> bool {
        self.parsed.is_in_url(name)
    }

    /// Returns a header that the operation takes. Each character stands for one byte.
    pub(crate) fn header(&self, name: &str) -> Option<Cow<'_, str>> {
        self.parsed.header(name).map(Cow::Borrowed)
    }

    /// Returns all headers whose lower-case names begin with `prefix`.
    pub(crate) fn headers_with_prefix<'r>(
        &'r self,
        prefix: &'r str,
    ) -> impl Iterator<Item = (String, String)> + 'r {
        self.headers_matching(move |name| name.starts_with(prefix))
    }

    /// Returns all headers whose lower-case names satisfy `predicate`.
    pub(crate) fn headers_matching<'r>(
        &'r self,
        predicate: impl Fn(&str) -> bool + Copy + 'r,
    ) -> impl Iterator<Item = (String, String)> + 'r {
        let headers = self
            .parsed
            .all_headers()
            .filter(move |(name, _)| predicate(name));
        headers.map(|(name, value)| (name.to_owned(), value.to_owned()))
    }

    /// Returns a query parameter. A parameter without a value is the empty string.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        self.parsed.parameters.get(name)
    }

    /// Returns a non-negative integer parameter capped at `max`, or `default` if it is absent.
    pub(crate) fn number(&self, name: &str, default: usize, max: usize) -> Result<usize, Error> {
        match self.parameter(name) {
            None | Some("") => Ok(default),
            Some(text) => match text.parse::<i32>().map(usize::try_from) {
                Ok(Ok(number)) => Ok(number.min(max)),
                _ => Err(invalid_argument(
                    &format!("Provided {name} not an integer or within integer range"),
                    name,
                    text,
                )),
            },
        }
    }

    /// Returns the scheme and the host by which the client reached the gateway.
    pub(crate) fn origin(&self) -> String {
        let head = &self.head;
        // A development server treats plain HTTP from its own machine as secure.
        let is_tls = head.tls_version.is_some() || head.is_secure && !head.peer.is_loopback();
        let scheme = if is_tls { "https" } else { "http" };
        format!("{scheme}://{}", self.header("host").unwrap_or_default())
    }

    /// Returns the requested version ID.
    pub(crate) fn version(&self) -> Option<&str> {
        self.input().version.as_deref()
    }

    pub(crate) fn name(&self) -> ObjectName<'_> {
        ObjectName {
            bucket: &self.bucket,
            key: &self.key,
        }
    }
}

pub(crate) fn invalid_argument(message: &str, name: &str, value: &str) -> Error {
    Error::invalid_argument(message, name, value)
}

/// Extracts the bucket from a Host header of the form `BUCKET.DOMAIN:PORT`.
pub(crate) fn host_bucket(headers: &HeaderMap, domains: &[String]) -> Option<String> {
    let host = headers.get(HOST)?.to_str().ok()?;
    let name = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    };
    let name = name.to_ascii_lowercase();
    let bucket = |domain: &String| name.strip_suffix(domain.as_str())?.strip_suffix('.');
    let bucket = domains.iter().find_map(bucket)?;
    (!bucket.is_empty()).then(|| bucket.to_owned())
}

/// Keeps invalid bucket names (S3 User Guide, "General purpose bucket naming rules") and overlong
/// keys from reaching a store.
pub(crate) fn check_names(bucket: &str, key: &str) -> Result<(), Error> {
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.');
    let is_name = (3..=63).contains(&bucket.len())
        && bucket.bytes().all(is_allowed)
        && !bucket.contains("..");
    if !bucket.is_empty() && !is_name {
        return Err(Error::from(Code::InvalidBucketName).with("BucketName", bucket));
    }
    if key.len() > KEY_BYTES_MAX {
        return Err(Error::from(Code::KeyTooLongError)
            .with("Size", key.len().to_string())
            .with("MaxSizeAllowed", KEY_BYTES_MAX.to_string()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use http::request::Parts;
    use strongroom_aws::s3::{Code, Operation};

    use super::{Ids, Peer, Request, host_bucket};

    const PEER: Peer = Peer {
        address: std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST),
        is_secure: true,
        is_trusted_loopback: false,
        tls_version: None,
    };

    fn parts(method: &str, target: &str, headers: &[(&str, &str)]) -> Parts {
        let mut request = http::Request::builder().method(method).uri(target);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).unwrap().into_parts().0
    }

    fn read(method: &str, target: &str, headers: &[(&str, &str)]) -> Result<Request, Code> {
        let domains = ["s3.example.com".to_owned()];
        let parts = parts(method, target, headers);
        let in_host = host_bucket(&parts.headers, &domains);
        let request = Request::parse(&parts, PEER, in_host, &Ids::default());
        request.map_err(|error| error.code)
    }

    #[test]
    fn keys_are_not_normalized() {
        for (target, host, bucket, key) in [
            ("/orders/a/../b%20c", "localhost", "orders", "a/../b c"),
            ("/orders//dir/", "127.0.0.1:80", "orders", "/dir/"),
            ("/orders/%01%0A", "s3.example.com", "orders", "\u{1}\n"),
            ("/a/b", "orders.S3.example.com:9000", "orders", "a/b"),
        ] {
            let request = read("GET", target, &[("host", host)]).unwrap();
            assert_eq!((&*request.bucket, &*request.key), (bucket, key));
            assert_eq!(request.head.target, target);
        }
    }

    #[test]
    fn invalid_requests_are_rejected() {
        let long = format!("/orders/{}", "a".repeat(1025));
        for (method, target, code) in [
            ("GET", "/Orders/a", Code::InvalidBucketName),
            ("GET", "/a%2F..%2Fb/a", Code::InvalidBucketName),
            ("GET", &long, Code::KeyTooLongError),
            ("GET", "/orders/%ff", Code::InvalidUri),
            (
                "POST",
                "/orders/a?select&select-type=2",
                Code::MethodNotAllowed,
            ),
        ] {
            assert_eq!(read(method, target, &[]).err(), Some(code), "{target}");
        }
    }

    #[test]
    fn presigned_urls_carry_headers_in_the_query() {
        let signed =
            "/orders/a?X-Amz-Signature=00&X-Amz-Copy-Source=%2Forders%2Fb&X-Amz-Meta-A=c+d";
        let request = read("PUT", signed, &[("range", "x")]).unwrap();
        assert_eq!(request.route.operation, Operation::CopyObject);
        assert_eq!(
            request.header("x-amz-copy-source").as_deref(),
            Some("/orders/b")
        );
        let metadata: Vec<_> = request.headers_with_prefix("x-amz-meta-").collect();
        assert_eq!(metadata, [("x-amz-meta-a".to_owned(), "c d".to_owned())]);
        let request = read("GET", "/orders/a?range=bytes%3D0-1", &[]).unwrap();
        assert_eq!(request.header("range"), None);
    }

    #[test]
    fn front_end_headers_are_not_forwarded() {
        let headers = [("x-strongroom-peer", "1.2.3.4"), ("x-amz-meta-a", "b")];
        let request = read("PUT", "/orders/a", &headers).unwrap();
        let names = request.head.headers.iter().map(|(name, _)| name.as_str());
        assert_eq!(names.collect::<Vec<_>>(), ["x-amz-meta-a"]);
    }
}

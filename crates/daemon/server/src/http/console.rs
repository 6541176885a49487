//! The console's listener: its static files, and the signed API for the console's own pages alone.
//!
//! Any document of this origin could use the signed-in session. The listener therefore never serves
//! an S3 object, and a browser cannot render its API responses.

use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{
    ALLOW, AUTHORIZATION, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST,
    InvalidHeaderValue, ORIGIN,
};
use http::uri::Authority;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::Full;
use serde_json::{Value, json};
use strongroom_aws::sigv4::S3;
use strongroom_aws::unsupported::signing_name;

use super::sign_in;
use crate::protocol::sign_in::SignIn;

const INDEX_PATH: &str = "/index.html";
const CONFIG_PATH: &str = "/config.json";
const DEFAULT_REGION: &str = "us-east-1";

const POLICY_OF_FILES: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
    connect-src 'self'; worker-src 'self'; img-src 'self' data:; base-uri 'none'; \
    form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; \
    trusted-types worker";
/// The Content Security Policy of every response that is not a static file. If a browser navigates
/// to such a response, it gets an opaque origin and runs no script.
const POLICY_OF_OTHERS: &str = "default-src 'none'; frame-ancestors 'none'; sandbox";
const SECURITY_HEADERS: [(&str, &str); 4] = [
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "no-referrer"),
    ("x-content-type-options", "nosniff"),
];

const UNKNOWN_HOST: &str =
    "The console of a development server accepts only localhost and IP addresses as the host.\n";
const CROSS_ORIGIN: &str = "Only the console's own pages may call the API at this address.\n";
const NOT_SERVED: &str = "This address serves the console and its API calls. Point other \
                          clients at the server's endpoint.\n";
const NOT_FOUND: &str = "The console has no such file.\n";

/// A static file.
pub struct File {
    /// The value of Content-Type.
    pub content_type: &'static str,
    /// The content.
    pub content: Bytes,
}

/// Returns the file at a URL path such as `/index.html`.
pub type Files = Arc<dyn Fn(&str) -> Option<File> + Send + Sync>;

/// The content of the console's listener.
#[derive(Clone)]
pub struct Console {
    files: Files,
    config: Value,
    /// The Content Security Policy of the files.
    policy: HeaderValue,
    /// Whether `config` holds credentials, which pages of other sites must not be able to read.
    has_credentials: bool,
    sign_in: Option<Arc<SignIn>>,
}

/// The way to answer a request.
pub(super) enum Route {
    /// With this response.
    Static(Response<Full<Bytes>>),
    /// As a JSON or Query call at the server's endpoint.
    Api,
    /// As a read of bucket settings.
    Bucket,
    /// As a step of single sign-on.
    SignIn(Arc<SignIn>),
}

impl Console {
    /// Returns the console of a production server.
    pub fn new(files: Files) -> Self {
        Self::with(files, Value::Null)
    }

    /// Returns a console that offers the public credentials of a development server.
    pub fn for_development(files: Files, access_key_id: &str, secret_access_key: &str) -> Self {
        let key = json!({"accessKeyId": access_key_id, "secretAccessKey": secret_access_key});
        Self::with(files, key)
    }

    /// Offers single sign-on. Pass the identity provider's `origin` if the pages must relay
    /// requests to the provider; they are then allowed to connect to it.
    ///
    /// # Errors
    /// If `origin` cannot be part of a header.
    pub fn with_sign_in(
        mut self,
        sign_in: Arc<SignIn>,
        origin: Option<&str>,
    ) -> Result<Self, InvalidHeaderValue> {
        if let Some(origin) = origin {
            let sources = format!("connect-src 'self' {origin}");
            let policy = POLICY_OF_FILES.replace("connect-src 'self'", &sources);
            self.policy = HeaderValue::from_str(&policy)?;
        }
        if let Some(config) = self.config.as_object_mut() {
            config.insert("signIn".to_owned(), json!(sign_in.settings));
        }
        self.sign_in = Some(sign_in);
        Ok(self)
    }

    /// Publishes the port of the server's endpoint, for the settings of new users.
    #[must_use]
    pub fn with_api_port(mut self, port: u16) -> Self {
        if let Some(config) = self.config.as_object_mut() {
            config.insert("apiPort".to_owned(), port.into());
        }
        self
    }

    fn with(files: Files, development: Value) -> Self {
        let has_credentials = !development.is_null();
        let config = json!({
            "version": env!("CARGO_PKG_VERSION"),
            "region": DEFAULT_REGION,
            "development": development,
        });
        Self {
            files,
            config,
            policy: HeaderValue::from_static(POLICY_OF_FILES),
            has_credentials,
            sign_in: None,
        }
    }

    pub(super) fn route<B>(&self, request: &Request<B>) -> Route {
        let (method, uri, headers) = (request.method(), request.uri(), request.headers());
        let authority = authority(request);
        if self.has_credentials && !authority.as_ref().is_some_and(is_rebinding_proof) {
            return reject(StatusCode::MISDIRECTED_REQUEST, UNKNOWN_HOST);
        }
        // A request is treated as an S3 request only if it has an Authorization header, which a
        // browser's navigation cannot carry. A signature in the URL is not enough, because a
        // navigation to a presigned URL carries one.
        let is_s3 = headers.contains_key(AUTHORIZATION) && signing_name(uri, headers) == Some(S3);
        if !is_s3 && (method == Method::GET || method == Method::HEAD) {
            return self.file(uri.path());
        }
        if is_cross_origin(request, authority.as_ref()) {
            return reject(StatusCode::FORBIDDEN, CROSS_ORIGIN);
        }
        if is_s3 {
            Route::Bucket
        } else if method == Method::POST && uri.path() == "/" && uri.query().is_none() {
            Route::Api
        } else if let Some(flow) = &self.sign_in
            && sign_in::is_requested(request)
        {
            Route::SignIn(Arc::clone(flow))
        } else {
            reject(StatusCode::METHOD_NOT_ALLOWED, NOT_SERVED)
        }
    }

    fn file(&self, path: &str) -> Route {
        let file = match path {
            "/" => (self.files)(INDEX_PATH),
            CONFIG_PATH => Some(File {
                content_type: "application/json",
                content: self.config.to_string().into(),
            }),
            _ => (self.files)(path),
        };
        let Some(file) = file else {
            return reject(StatusCode::NOT_FOUND, NOT_FOUND);
        };
        let mut response = Response::new(Full::new(file.content));
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(file.content_type));
        headers.insert(CONTENT_SECURITY_POLICY, self.policy.clone());
        Route::Static(response)
    }
}

/// Adds the headers that every response of the listener has.
pub(super) fn add_security_headers<B>(response: &mut Response<B>) {
    let headers = response.headers_mut();
    for (name, value) in SECURITY_HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    let policy = HeaderValue::from_static(POLICY_OF_OTHERS);
    headers.entry(CONTENT_SECURITY_POLICY).or_insert(policy);
}

fn reject(status: StatusCode, text: &'static str) -> Route {
    let mut response = Response::new(Full::from(text));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(
        CONTENT_TYPE,
        HeaderValue::from_static("text/plain; charset=utf-8"),
    );
    if status == StatusCode::METHOD_NOT_ALLOWED {
        headers.insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    Route::Static(response)
}

/// Returns the host and port that the client addressed. In HTTP/2 they are in the URI instead of
/// the Host header.
fn authority<B>(request: &Request<B>) -> Option<Authority> {
    let in_header = || request.headers().get(HOST)?.to_str().ok()?.parse().ok();
    request.uri().authority().cloned().or_else(in_header)
}

/// Returns whether the host is safe from DNS rebinding, because no DNS server decides its address
/// (RFC 6761 §6.3).
fn is_rebinding_proof(authority: &Authority) -> bool {
    let host = authority.host().to_ascii_lowercase();
    host == "localhost"
        || host.ends_with(".localhost")
        || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// Returns whether a browser sent `request` for a page of another origin.
fn is_cross_origin<B>(request: &Request<B>, own: Option<&Authority>) -> bool {
    let headers = request.headers();
    // Sec-Fetch-Site takes precedence, because Origin can be `null` for the console's own pages.
    if let Some(site) = headers.get("sec-fetch-site") {
        return site != "same-origin";
    }
    headers.get(ORIGIN).is_some_and(|origin| {
        // The scheme is not compared, because a proxy may terminate TLS.
        let parts = origin.to_str().ok().and_then(|it| it.split_once("://"));
        let is_own = |(_, theirs)| own.is_some_and(|own| own.as_str().eq_ignore_ascii_case(theirs));
        !parts.is_some_and(is_own)
    })
}

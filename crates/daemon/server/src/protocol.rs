//! Decodes a request into a caller and an operation, and encodes the result as a reply. Malformed
//! and ambiguous requests are rejected here.

pub(crate) mod acme;
pub(crate) mod buckets;
mod callers;
mod compression;
pub(crate) mod crl;
pub(crate) mod forwarding;
mod kmip;
mod query_compatible;
mod request_tokens;
mod service_headers;
pub mod sign_in;
pub(crate) mod vault;

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{AsHeaderName, CONTENT_TYPE, HOST, REFERER, USER_AGENT};
use http::{HeaderMap, HeaderName, Method, StatusCode, Uri};
use strongroom_audit::Tls;
use strongroom_aws::cbor;
use strongroom_aws::cloudwatch;
use strongroom_aws::error::{self, Exception, KmsException, Origin, QueryException, Refusal};
use strongroom_aws::json::{self, Json, NotJson};
use strongroom_aws::kms::CONTENT_TYPE as JSON_CONTENT_TYPE;
use strongroom_aws::query::{self, Form, NotForm};
use strongroom_aws::s3;
use strongroom_aws::s3::admission::{Message as _, StoreFault};
use strongroom_aws::sigv4::{AuthFailure, CommonError};
use strongroom_aws::strongroom::UNCOPIED_HEADER;
use strongroom_aws::text;
use strongroom_aws::xml::{self, QueryError};
use strongroom_base::id::uuid;
use strongroom_base::memory;
use strongroom_core::call::{Call, Source};
use strongroom_core::catalog::Row;
use strongroom_core::failure::{Failure, log_failure};
use strongroom_core::metrics::Rejection;
use strongroom_core::operation::{ErrorForm, Input, Service as AwsService};
use strongroom_core::request;
use strongroom_core::restriction::Activity;
use strongroom_core::threads::queue::{Throttled, body};
use strongroom_core::threads::uncopied;
use strongroom_core::unsealed::Core;
use strongroom_service_s3::messages;

use crate::server::Server;
use crate::server::gateway_health::StoreLocation;
use crate::server::notices::LoadedFiles;
use crate::services;

use callers::Sent;
pub(crate) use callers::authenticate;

const FORM_CONTENT_TYPE: &str = "application/x-www-form-urlencoded";
// These are `HeaderName`s because a look-up by string would parse the name each time.
static TARGET_HEADER: HeaderName = HeaderName::from_static("x-amz-target");
static PROTOCOL_HEADER: HeaderName = HeaderName::from_static(cbor::PROTOCOL_HEADER);
/// The header of a denied call that carries the encoded message for STS's
/// DecodeAuthorizationMessage.
const DENIAL_HEADER: &str = "x-strongroom-encoded-authorization-message";
/// An unsupported operation that clients never sign. It is rejected as unknown before
/// authentication, because an error that asks for a signature would mislead.
const UNSIGNED_ACTION: &str = "AssumeRoleWithSAML";

/// A received request.
pub struct Request {
    /// The method.
    pub method: Method,
    /// The request target.
    pub uri: Uri,
    /// The headers.
    pub headers: HeaderMap,
    /// The whole body.
    pub body: Bytes,
    /// The sender.
    pub peer: Peer,
}

/// The sender of a request, as known from the connection.
#[derive(Clone, Debug)]
pub struct Peer {
    /// The client's IP address.
    pub address: IpAddr,
    /// The transport.
    pub channel: Channel,
}

/// The transport over which a request arrived.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Channel {
    /// Plain TCP, without TLS.
    Clear,
    /// TLS with these negotiated parameters. Their `host` is still empty.
    Tls(Arc<Tls>),
    /// The Unix socket of the service with this principal.
    Service(Arc<str>),
}

/// A reply.
pub struct Reply {
    /// The HTTP status.
    pub status: StatusCode,
    /// The Content-Type.
    pub content_type: &'static str,
    /// Further headers.
    pub headers: Vec<(&'static str, String)>,
    /// The x-amzn-RequestId.
    pub request_id: String,
    /// The body.
    pub body: Vec<u8>,
    /// Whether to drop the connection instead of sending the reply, as an injected fault.
    pub is_lost: bool,
}

impl Reply {
    /// If `is_uncopied` is set, adds the header which says that the request has revoked access, and
    /// that the backup journal has no copy of the revocation.
    fn noting_uncopied(mut self, is_uncopied: bool) -> Self {
        if is_uncopied {
            self.headers.push((UNCOPIED_HEADER, "true".to_owned()));
        }
        self
    }
}

/// A parsed request: its protocol, service, operation and input.
enum Parsed<'r> {
    Json {
        service: &'static AwsService,
        /// Empty if the request names no operation.
        operation: &'r str,
        input: Json<'r>,
    },
    Query {
        service: &'static AwsService,
        form: Form,
    },
    Cbor {
        service: &'static AwsService,
        /// Empty if the request names no operation.
        operation: &'r str,
        input: Json<'r>,
    },
}

impl Parsed<'_> {
    fn service(&self) -> &'static AwsService {
        match self {
            Self::Json { service, .. }
            | Self::Query { service, .. }
            | Self::Cbor { service, .. } => service,
        }
    }

    /// Returns the form of a Query request.
    fn form(&self) -> Option<&Form> {
        match self {
            Self::Query { form, .. } => Some(form),
            Self::Json { .. } | Self::Cbor { .. } => None,
        }
    }

    /// Returns the input of a JSON request.
    fn json(&self) -> Option<&Json<'_>> {
        match self {
            Self::Json { input, .. } => Some(input),
            Self::Query { .. } | Self::Cbor { .. } => None,
        }
    }

    /// Returns whether the request's protocol allows this method and path.
    fn allows_route(&self, method: &Method, path: &str) -> bool {
        match self {
            Self::Json { .. } => method == Method::POST && path == "/",
            // Presigned URLs use GET.
            Self::Query { .. } => (method == Method::POST || method == Method::GET) && path == "/",
            // The operation was read from the path.
            Self::Cbor { .. } => method == Method::POST,
        }
    }

    fn row(&self) -> Option<&'static Row> {
        let service = self.service();
        let name = match self {
            Self::Json { operation, .. } | Self::Cbor { operation, .. } => *operation,
            Self::Query { form, .. } => {
                let version = service.query.map(|query| query.version);
                (version == Some(&*form.version)).then_some(form.action.as_str())?
            }
        };
        services::find(service, name)
    }

    /// Returns the operation's catalog row, if the protocol allows the method and path of
    /// `request`.
    fn served_row(&self, request: &Request) -> Option<&'static Row> {
        self.row()
            .filter(|_| self.allows_route(&request.method, request.uri.path()))
    }

    /// Returns the error for a request that is not served. If the operation does not exist, the
    /// error names it.
    fn into_unknown(self) -> Unanswered {
        let (service, is_missing) = (self.service(), self.row().is_none());
        match self {
            Self::Json { operation, .. } | Self::Cbor { operation, .. } => {
                let message = (is_missing && !operation.is_empty()).then(|| {
                    cloudwatch::text::unsupported_operation(operation)
                        .unwrap_or_else(|| text::unknown_operation(service.title, operation))
                });
                Unanswered::Refused(Refusal {
                    exception: KmsException::UnknownOperation.into(),
                    message,
                })
            }
            Self::Query { form, .. } => Unanswered::UnknownAction(form),
        }
    }
}

/// Answers a request.
pub async fn answer(server: &Server, request: Request) -> Reply {
    let request_id = uuid(&*server.env.random);
    let core = server.answering();
    if let Channel::Service(principal) = &request.peer.channel
        && **principal == *s3::PRINCIPAL
        && request.uri.path().starts_with(messages::PREFIX)
    {
        // Boxed, so that it does not enlarge the future of every API call.
        return Box::pin(answer_gateway(
            server,
            core.as_deref(),
            &request,
            request_id,
        ))
        .await;
    }
    if let Some((account, files)) = kmip::heartbeat(&request) {
        server.kmip_gateways.record(account, files);
        kmip::note_region(core.as_deref(), &request, account);
        return reply(server, &ReplyForm::JSON, Ok(Vec::new()), request_id);
    }
    if let Some(following) = core.as_ref().and_then(|core| core.records.following()) {
        // Boxed, so that it does not enlarge the future of every API call.
        Box::pin(following.wait_after_pause()).await;
    }
    if let Some(Err(restriction)) = core
        .as_ref()
        .map(|core| core.records.check(Activity::Serve))
    {
        return forwarding::refuse(server, restriction, &request, request_id);
    }
    if kmip::is_probe(&request) {
        return match server.restriction(Activity::BeReady) {
            Some(restriction) => forwarding::refuse(server, restriction, &request, request_id),
            None => reply(server, &ReplyForm::JSON, Ok(Vec::new()), request_id),
        };
    }
    let ((form, answer), is_uncopied) =
        uncopied::watch(pin!(answer_with(core.as_deref(), &request, &request_id))).await;
    match answer {
        Err(Unanswered::ForLeader) => {
            drop(core);
            Box::pin(forwarding::to_leader(server, &request, &form, request_id)).await
        }
        _ if core.is_none() && server.is_node() => {
            forwarding::closing(reply(server, &form, answer, request_id))
        }
        _ => reply(server, &form, answer, request_id).noting_uncopied(is_uncopied),
    }
}

/// Returns the protocol and service in which to reply to `request`.
fn form_of(request: &Request) -> ReplyForm {
    let protocol = Protocol::of(request);
    if compression::is_compressed(request) {
        return compression::reply_form(protocol);
    }
    let parsed = parse(request, None, protocol);
    let service = parsed.map_or(protocol.default_service(), |parsed| parsed.service());
    ReplyForm { protocol, service }
}

/// Answers a message from the S3 gateway.
async fn answer_gateway(
    server: &Server,
    core: Option<&Core>,
    request: &Request,
    request_id: String,
) -> Reply {
    let refuse =
        |text: &str| messages::refusal(&s3::Error::new(s3::Code::ServiceUnavailable, text));
    let (status, body) = match core {
        _ if request.uri.path() == LoadedFiles::PATH => {
            record_report(&request.body, |it| server.gateway_health.record_files(it))
        }
        _ if request.uri.path() == StoreLocation::PATH => record_report(&request.body, |it| {
            server.gateway_health.record_location(it)
        }),
        _ if request.uri.path() == StoreFault::PATH => record_report(&request.body, |it| {
            server.gateway_health.record_store_fault(it)
        }),
        Some(core) if let Some(following) = core.records.following() => {
            refuse(&text::for_main_site(&following.options.main_site))
        }
        Some(core) if !core.is_current() => refuse(text::NO_LEASE),
        Some(core)
            if let Err(restriction) = core.records.check(Activity::Serve)
                && messages::begins_request(request.uri.path()) =>
        {
            refuse(restriction.client_message())
        }
        Some(core) => {
            let head = (request.uri.path(), &request.headers);
            messages::handle(core, head, &request.body).await
        }
        None => refuse(text::SEALED),
    };
    Reply {
        status,
        content_type: "application/json",
        headers: Vec::new(),
        request_id,
        body,
        is_lost: false,
    }
}

fn record_report<T: serde::de::DeserializeOwned>(
    body: &[u8],
    record: impl FnOnce(T),
) -> (StatusCode, Vec<u8>) {
    let Ok(report) = serde_json::from_slice(body) else {
        return (StatusCode::BAD_REQUEST, Vec::new());
    };
    record(report);
    (StatusCode::OK, b"null".to_vec())
}

/// Builds the reply for `answer`. A request that was rejected before it became a call (an
/// authenticated request for a known operation) is counted and logged.
pub(crate) fn reply(
    server: &Server,
    form: &ReplyForm,
    answer: Result<Vec<u8>, Unanswered>,
    request_id: String,
) -> Reply {
    if let Err(unanswered) = &answer {
        note(server, unanswered, &request_id);
    }
    form.reply(answer, request_id)
}

/// Answers a request as [`answer`] does, but without a server. Rejections are neither counted nor
/// logged.
#[cfg(any(test, debug_assertions))]
pub(crate) async fn answer_alone(core: &Core, request: &Request) -> Reply {
    let request_id = uuid(&*core.env.random);
    let (form, answer) = answer_with(Some(core), request, &request_id).await;
    form.reply(answer, request_id)
}

async fn answer_with(
    core: Option<&Core>,
    request: &Request,
    request_id: &str,
) -> (ReplyForm, Result<Vec<u8>, Unanswered>) {
    let protocol = Protocol::of(request);
    let mut decompressed = None;
    if compression::is_compressed(request) {
        // Boxed, so that it does not enlarge the future of every API call.
        match Box::pin(compression::decompress(core, request)).await {
            Ok(content) => decompressed = content,
            Err(error) => return (compression::reply_form(protocol), Err(error)),
        }
    }
    let (parsed, growth) = memory::measure(|| parse(request, decompressed.as_deref(), protocol));
    let service = parsed
        .as_ref()
        .map_or(protocol.default_service(), Parsed::service);
    let growth = growth.max(0).unsigned_abs();
    body::grow(growth);
    let answer = match (core, parsed) {
        (Some(core), Ok(parsed))
            if growth > body::UNCOUNTED_BYTES_MAX && decompressed.is_none() =>
        {
            // Boxed, so that it does not enlarge the future of every API call.
            Box::pin(answer_large(core, request, parsed, growth, request_id)).await
        }
        (Some(core), Ok(parsed)) => answer_open(core, request, parsed, request_id).await,
        (Some(_), Err(unreadable)) => Err(unreadable),
        (None, _) => Err(sealed()),
    };
    (ReplyForm { protocol, service }, answer)
}

/// Answers a request whose parsed form takes `bytes` of memory.
///
/// Verifying a signature may have to wait for the key process, because a signing key is cached only
/// after one correct signature. To save memory during that wait, the parsed form is dropped, and
/// the body is parsed again afterwards.
async fn answer_large(
    core: &Core,
    request: &Request,
    parsed: Parsed<'_>,
    bytes: usize,
    request_id: &str,
) -> Result<Vec<u8>, Unanswered> {
    let sent = Sent {
        request,
        json: None,
        form: None,
        service: parsed.service(),
        op: parsed.served_row(request).map(|row| &row.op),
    };
    let needs_no_signature = sent.op.is_some_and(callers::is_unsigned);
    if needs_no_signature || matches!(request.peer.channel, Channel::Service(_)) {
        return answer_open(core, request, parsed, request_id).await;
    }
    if !request.headers.contains_key(http::header::AUTHORIZATION) {
        body::hold_unverified(bytes)?;
        return answer_open(core, request, parsed, request_id).await;
    }
    drop(parsed);
    sent.caller(core).await?;
    let parsed = parse(request, None, Protocol::of(request))?;
    answer_open(core, request, parsed, request_id).await
}

/// Returns the error of a sealed server.
pub(crate) fn sealed() -> Unanswered {
    unavailable(text::SEALED)
}

/// Returns ServiceUnavailableException with `message`.
pub(crate) fn unavailable(message: impl Into<String>) -> Unanswered {
    let error = CommonError {
        code: "ServiceUnavailableException",
        status: 503,
    };
    Unanswered::Common(error, message.into())
}

/// The format of a reply: the client's protocol, and the service that it called.
pub(crate) struct ReplyForm {
    protocol: Protocol,
    service: &'static AwsService,
}

impl ReplyForm {
    /// The JSON protocol of KMS.
    pub(crate) const JSON: Self = Self {
        protocol: Protocol::Json,
        service: &strongroom_service_kms::SERVICE,
    };

    fn reply(&self, answer: Result<Vec<u8>, Unanswered>, request_id: String) -> Reply {
        let Self { protocol, service } = self;
        match answer {
            Ok(body) => Reply {
                status: StatusCode::OK,
                content_type: protocol.content_type(service),
                headers: protocol.headers(),
                request_id,
                body,
                is_lost: false,
            },
            Err(unanswered) => protocol.error(service, &unanswered, request_id),
        }
    }
}

/// The reason why a request has no successful answer.
pub(crate) enum Unanswered {
    /// Authentication failed.
    Unauthenticated(AuthFailure),
    /// A Query request is not a valid form.
    NotForm(NotForm),
    /// A form names no known operation.
    UnknownAction(Form),
    /// The request was refused before it became a call.
    Refused(Refusal),
    /// A failure occurred before the request became a call.
    Failed(Failure),
    /// The call was refused. It has already been counted.
    CallRefused(Refusal),
    /// As `CallRefused`, for a call that was denied access, with the encoded authorization message.
    CallDenied(Refusal, String),
    /// The call ran and was counted, but an injected fault drops its reply.
    Lost,
    /// Only the leader can answer, and the request has had no effect on this node.
    ForLeader,
    /// An error that is common to all services, with its message.
    Common(CommonError, String),
}

impl Unanswered {
    /// Returns the reason under which the metrics count the rejection, or `None` for a call.
    fn rejection(&self) -> Option<Rejection> {
        Some(match self {
            Self::Unauthenticated(_) => Rejection::Unauthenticated,
            Self::NotForm(_) => Rejection::Unreadable,
            Self::UnknownAction(_) => Rejection::UnknownOperation,
            Self::Refused(refusal) => match refusal.exception {
                Exception::Kms(KmsException::UnknownOperation) => Rejection::UnknownOperation,
                Exception::Kms(KmsException::Serialization) => Rejection::Unreadable,
                // Before a request becomes a call, a service's own exceptions come only from that
                // service's own authentication.
                Exception::Service(_) => Rejection::Unauthenticated,
                _ => Rejection::ServerError,
            },
            Self::Failed(_) => Rejection::ServerError,
            Self::CallRefused(_) | Self::CallDenied(..) | Self::Lost => return None,
            Self::Common(_, message) => rejection_for(message),
            Self::ForLeader => Rejection::NoLeader,
        })
    }
}

/// Returns the reason under which the metrics count a status 503 with `message`.
fn rejection_for(message: &str) -> Rejection {
    match message {
        text::NO_LEASE | text::STALE => Rejection::NoLease,
        text::NO_LEADER => Rejection::NoLeader,
        _ => Rejection::Sealed,
    }
}

/// Counts and logs a request that was rejected before it became a call.
fn note(server: &Server, unanswered: &Unanswered, request_id: &str) {
    let Some(rejection) = unanswered.rejection() else {
        return;
    };
    server.metrics().note_rejection(rejection);
    tracing::debug!(request_id, reason = rejection.label(), "request rejected");
    if let Unanswered::Failed(failure) = unanswered {
        log_failure(failure, request_id, "");
    }
}

/// Refuses a request for whose body there is no memory. The request is not audited, because it
/// would keep its body in memory while the audit record is written.
impl From<Throttled> for Unanswered {
    fn from(throttled: Throttled) -> Self {
        Self::CallRefused(Failure::from(throttled).refusal())
    }
}

impl From<AuthFailure> for Unanswered {
    fn from(failure: AuthFailure) -> Self {
        Self::Unauthenticated(failure)
    }
}

async fn answer_open(
    core: &Core,
    request: &Request,
    parsed: Parsed<'_>,
    request_id: &str,
) -> Result<Vec<u8>, Unanswered> {
    let row = parsed.served_row(request);
    if row.is_none()
        && parsed
            .form()
            .is_some_and(|form| form.action == UNSIGNED_ACTION)
    {
        return Err(parsed.into_unknown());
    }
    let sent = Sent {
        request,
        json: parsed.json(),
        form: parsed.form(),
        service: parsed.service(),
        op: row.map(|row| &row.op),
    };
    // The lead (a cluster leader's permission to make changes) is taken before the caller's records
    // are read. A failure to take it is reported only after authentication.
    let lead = row.map_or(Ok(None), |row| forwarding::lead_for(core, &row.op));
    let (caller, region) = sent.caller(core).await?;
    let Some(Row { op, run, .. }) = row else {
        return Err(parsed.into_unknown());
    };
    let input = match parsed {
        Parsed::Json { input, .. } => Input::Json(input),
        Parsed::Cbor { input, .. } => Input::Cbor(input),
        Parsed::Query { form, .. } => Input::Form(form),
    };
    let source = source(request)?;
    let call = Call::new(core, op, caller, region, request_id, source, input);
    request::assign_body(&call)?;
    let lead = lead?;
    let run = request_tokens::check(&call, &request.headers).unwrap_or(*run);
    let answered = request::answer(&call, run).await;
    drop(lead);
    if request::is_left_to_leader(&call, &answered) {
        return Err(Unanswered::ForLeader);
    }
    if let Some(nodes) = core.nodes().filter(|_| !op.audit.is_read_only()) {
        Box::pin(forwarding::settle(nodes, op)).await;
    }
    let may_store = answered.is_ok() && core.records.following().is_none();
    if may_store && call.source.via.is_some() {
        strongroom_service_s3::dependents::remember_key_of(&call).await;
    } else if may_store && let Some(used) = strongroom_service_governance::clients::used_key(&call)
    {
        used.remember(core).await;
    }
    if call.is_answer_lost() {
        return Err(Unanswered::Lost);
    }
    answered.map_err(|failure| {
        log_failure(&failure, request_id, op.name);
        match call.encoded_denial() {
            Some(message) => Unanswered::CallDenied(failure.refusal(), message),
            None => Unanswered::CallRefused(failure.refusal()),
        }
    })
}

/// Parses a request strictly. This happens before authentication.
fn parse<'r>(
    request: &'r Request,
    decompressed: Option<&'r [u8]>,
    protocol: Protocol,
) -> Result<Parsed<'r>, Unanswered> {
    let body = decompressed.unwrap_or(&request.body);
    match protocol {
        Protocol::Json => parse_json(request, body),
        Protocol::Query => parse_query(request, body),
        Protocol::Cbor => parse_cbor(request, body),
    }
}

fn parse_json<'r>(request: &'r Request, body: &'r [u8]) -> Result<Parsed<'r>, Unanswered> {
    let headers = &request.headers;
    let content_type = header(headers, CONTENT_TYPE)
        .map(|value| value.split(';').next().unwrap_or_default().trim());
    let is_json = |service: &AwsService| {
        let json = service.json.as_ref();
        json.is_some_and(|json| content_type == Some(json.content_type))
    };
    let input = match services::service(is_json).is_some() {
        true => json::parse(body).map_err(unreadable)?,
        // Any other content type belongs to a protocol that is not supported.
        false => Json::Null,
    };
    let target = header(headers, &TARGET_HEADER).and_then(named_by_target);
    let target = target.filter(|(service, _)| is_json(service));
    let (service, operation) = target.unwrap_or((&strongroom_service_kms::SERVICE, ""));
    Ok(Parsed::Json {
        service,
        operation,
        input,
    })
}

fn unreadable(body: NotJson) -> Unanswered {
    Unanswered::Refused(Refusal {
        exception: KmsException::Serialization.into(),
        message: body.message(),
    })
}

/// Returns whether the X-Amz-Target header names a service that this server provides.
pub(crate) fn has_known_target(headers: &HeaderMap) -> bool {
    header(headers, &TARGET_HEADER)
        .and_then(named_by_target)
        .is_some()
}

/// Returns the service and the operation that an X-Amz-Target header names.
fn named_by_target(target: &str) -> Option<(&'static AwsService, &str)> {
    let (prefix, operation) = target.rsplit_once('.')?;
    let service = services::service(|service| {
        let json = service.json.as_ref();
        // The prefix may lack its namespace: CloudTrail's has one, and SDKs that are generated from
        // Smithy models omit it.
        json.is_some_and(|json| {
            let namespace = json.target_prefix.strip_suffix(prefix);
            namespace.is_some_and(|namespace| namespace.is_empty() || namespace.ends_with('.'))
        })
    })?;
    Some((service, operation))
}

/// Parses a Query request, whose API version identifies the service. The form may be in the URL.
fn parse_query<'r>(request: &'r Request, body: &'r [u8]) -> Result<Parsed<'r>, Unanswered> {
    let in_url = request.uri.query().unwrap_or_default();
    let form = query::parse_with_url(in_url, body).map_err(Unanswered::NotForm)?;
    let service = services::service(|service| {
        let query = service.query.as_ref();
        query.is_some_and(|query| query.version == form.version)
    });
    let service = service.unwrap_or(Protocol::Query.default_service());
    Ok(Parsed::Query { service, form })
}

/// Parses a Smithy RPC v2 CBOR request, whose path names the operation.
fn parse_cbor<'r>(request: &'r Request, body: &'r [u8]) -> Result<Parsed<'r>, Unanswered> {
    let is_cbor = header(&request.headers, CONTENT_TYPE) == Some(cbor::CONTENT_TYPE);
    let input = match is_cbor || body.is_empty() {
        true => cbor::parse(body),
        false => Err(NotJson::Malformed),
    };
    let input = input.map_err(unreadable)?;
    let named = cbor::operation(request.uri.path()).and_then(|(name, operation)| {
        let service = services::service(|service| service.cbor == Some(name))?;
        Some((service, operation))
    });
    let (service, operation) = named.unwrap_or((Protocol::Cbor.default_service(), ""));
    Ok(Parsed::Cbor {
        service,
        operation,
        input,
    })
}

fn source(request: &Request) -> Result<Source, AuthFailure> {
    let kmip_client = kmip::client(request);
    let (is_secure, via) = match &request.peer.channel {
        Channel::Clear => (false, None),
        Channel::Tls(_) => (true, None),
        Channel::Service(_) if kmip_client.is_some() => (true, None),
        Channel::Service(principal) => (
            true,
            Some(service_headers::via(principal, &request.headers)?),
        ),
    };
    // Invalid UTF-8 is converted lossily. Treating such a header as absent would bypass a Deny on
    // its condition key.
    let text = |name| {
        let bytes = request.headers.get(name)?.as_bytes();
        // Try `from_utf8` first, because it has a fast path for ASCII, which lossy conversion
        // lacks.
        let valid = str::from_utf8(bytes).map(str::to_owned);
        Some(valid.unwrap_or_else(|_| String::from_utf8_lossy(bytes).into_owned()))
    };
    let referer = text(REFERER).map(|referer| ("aws:referer", referer));
    Ok(Source {
        address: kmip_client.map_or(request.peer.address, |client| client.address),
        user_agent: text(USER_AGENT).unwrap_or_default(),
        is_secure,
        tls: tls(request),
        condition_keys: referer.into_iter().collect(),
        via,
    })
}

/// Returns the negotiated TLS parameters with the host that the client addressed. HTTP/2 sends the
/// host in the request target.
fn tls(request: &Request) -> Option<Tls> {
    let Channel::Tls(spoken) = &request.peer.channel else {
        return None;
    };
    let authority = request.uri.authority().map(http::uri::Authority::as_str);
    let host = authority.or_else(|| header(&request.headers, HOST));
    Some(Tls {
        host: host.unwrap_or_default().to_owned(),
        ..Tls::clone(spoken)
    })
}

fn header(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    headers.get(name).and_then(|value| value.to_str().ok())
}

/// The wire protocol of a request and its reply.
#[derive(Clone, Copy)]
enum Protocol {
    Json,
    Query,
    Cbor,
}

impl Protocol {
    /// Detects the protocol. CBOR has its own header, and a form without X-Amz-Target is Query.
    /// Everything else is parsed as JSON, and rejected with a JSON error if it is invalid.
    fn of(request: &Request) -> Self {
        let headers = &request.headers;
        if header(headers, &PROTOCOL_HEADER) == Some(cbor::PROTOCOL) {
            return Self::Cbor;
        }
        let content_type = header(headers, CONTENT_TYPE).unwrap_or_default();
        let is_form = content_type.starts_with(FORM_CONTENT_TYPE)
            || request.uri.query().is_some_and(query::is_form);
        if is_form && !headers.contains_key(&TARGET_HEADER) {
            Self::Query
        } else {
            Self::Json
        }
    }

    fn content_type(self, service: &AwsService) -> &'static str {
        match self {
            Self::Json => {
                let json = service.json.as_ref();
                json.map_or(JSON_CONTENT_TYPE, |json| json.content_type)
            }
            Self::Query => xml::CONTENT_TYPE,
            Self::Cbor => cbor::CONTENT_TYPE,
        }
    }

    fn headers(self) -> Vec<(&'static str, String)> {
        match self {
            Self::Json | Self::Query => Vec::new(),
            Self::Cbor => vec![(cbor::PROTOCOL_HEADER, cbor::PROTOCOL.to_owned())],
        }
    }

    /// Returns the service to assume for a request that cannot be parsed.
    fn default_service(self) -> &'static AwsService {
        let speaks_cbor = |service: &AwsService| service.cbor.is_some();
        match self {
            Self::Json | Self::Query => &strongroom_service_iam::sts::SERVICE,
            Self::Cbor => {
                services::service(speaks_cbor).unwrap_or(&strongroom_service_iam::sts::SERVICE)
            }
        }
    }

    fn error(self, service: &AwsService, unanswered: &Unanswered, request_id: String) -> Reply {
        let mut headers = self.headers();
        let (status, body) = match (self, service.errors) {
            (Self::Query, _) => query_error(service, unanswered, &request_id),
            (Self::Json | Self::Cbor, ErrorForm::QueryCompatible(name_of)) => {
                let error = query_compatible::Error::of(service, unanswered, name_of);
                headers.push(error.header());
                (error.status(), error.body(self))
            }
            (Self::Json | Self::Cbor, ErrorForm::Plain | ErrorForm::PlainWith(_)) => {
                let mut error = PlainError::of(unanswered);
                if let (ErrorForm::PlainWith(name), 500) = (service.errors, error.status) {
                    (error.name, error.origin) = (name, Origin::Common);
                }
                (error.status, error.body(self))
            }
        };
        if let Unanswered::CallDenied(_, message) = unanswered {
            headers.push((DENIAL_HEADER, message.clone()));
        }
        Reply {
            status: StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
            content_type: self.content_type(service),
            headers,
            request_id,
            body,
            is_lost: matches!(unanswered, Unanswered::Lost),
        }
    }
}

/// An error in the plain format, which identifies it by the exception's name.
struct PlainError {
    status: u16,
    name: &'static str,
    origin: Origin,
    message: Option<String>,
}

impl PlainError {
    fn of(unanswered: &Unanswered) -> Self {
        let common = |error: CommonError, message: &str| Self {
            status: error.status,
            name: error.code,
            origin: Origin::Common,
            message: Some(message.to_owned()),
        };
        match unanswered {
            Unanswered::Unauthenticated(failure) => common(failure.json(), &failure.message()),
            Unanswered::Refused(refusal)
            | Unanswered::CallRefused(refusal)
            | Unanswered::CallDenied(refusal, _) => Self::refused(refusal.clone()),
            Unanswered::Failed(failure) => Self::refused(failure.refusal()),
            Unanswered::Common(error, message) => common(*error, message),
            // These variants never reach a client in this format: forms get Query errors, lost
            // replies are never sent, and requests for the leader are forwarded.
            Unanswered::NotForm(_)
            | Unanswered::UnknownAction(_)
            | Unanswered::Lost
            | Unanswered::ForLeader => Self::refused(Refusal::bare(KmsException::UnknownOperation)),
        }
    }

    fn refused(refusal: Refusal) -> Self {
        let exception = refusal.exception;
        Self {
            status: exception.status(),
            name: exception.name(),
            origin: exception.origin(),
            message: refusal.message,
        }
    }

    fn body(&self, protocol: Protocol) -> Vec<u8> {
        let message = self.message.as_deref();
        match protocol {
            Protocol::Cbor => cbor::error(self.name, message),
            Protocol::Json | Protocol::Query => error::body(self.name, self.origin, message),
        }
    }
}

fn query_error(service: &AwsService, unanswered: &Unanswered, request_id: &str) -> (u16, Vec<u8>) {
    let error = in_query(service, unanswered);
    (
        error.code().status,
        error
            .body(service.query.unwrap_or(xml::STS), request_id)
            .into_bytes(),
    )
}

fn in_query(service: &AwsService, unanswered: &Unanswered) -> QueryError {
    let refused = |mut refusal: Refusal| {
        if refusal.exception == KmsException::KmsInternal.into() {
            let own = QueryException::named(service.errors.name(refusal.exception));
            refusal.exception = own.unwrap_or(QueryException::InternalFailure).into();
        }
        // A standby refuses a change with UnsupportedOperationException and a message that names
        // the main site. Query has no code for that exception and would send an internal error
        // without the message, so it is sent as a validation error.
        let message = refusal.message.as_deref().unwrap_or_default();
        if message.starts_with(text::READ_ONLY) {
            refusal.exception = QueryException::Validation.into();
        }
        QueryError::Refused(refusal)
    };
    match unanswered {
        Unanswered::Unauthenticated(failure) => QueryError::Auth(failure.clone()),
        Unanswered::NotForm(error) => QueryError::NotForm(*error),
        Unanswered::UnknownAction(form) => QueryError::InvalidAction {
            action: form.action.clone(),
            version: form.version.clone(),
        },
        Unanswered::Refused(refusal)
        | Unanswered::CallRefused(refusal)
        | Unanswered::CallDenied(refusal, _) => refused(refusal.clone()),
        Unanswered::Failed(failure) => refused(failure.refusal()),
        Unanswered::Common(_, message) => QueryError::Unavailable(message.clone()),
        Unanswered::Lost | Unanswered::ForLeader => {
            QueryError::Unavailable(text::NO_LEADER.to_owned())
        }
    }
}

#[cfg(test)]
mod tests;

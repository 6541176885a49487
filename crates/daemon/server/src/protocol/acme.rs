//! The ACME listener: HTTP methods and headers, and forwarding to the leader of a cluster.

use http::header::CONTENT_TYPE;
use http::{Method, StatusCode};
use minicbor::{Decode, Encode};
use strongroom_aws::text;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::nodes::{LinkError, Message};
use strongroom_core::restriction::Activity;
use strongroom_core::unsealed::Core;
use strongroom_pki::acme::{Problem, ProblemType};
use strongroom_service_certificates::acm::acme::{self, Error, Response, Route};
use strongroom_service_certificates::acm_pca::queries::CertificateQueries;
use strongroom_store::StoreError;

use super::forwarding::Forward;
use super::{Reply, Request, header, log_failure, source};
use crate::server::Server;

/// RFC 8555 §6.2.
const JOSE_CONTENT_TYPE: &str = "application/jose+json";

/// A request as it arrived, with the base URL of the node that received it.
#[derive(Encode, Decode)]
struct Forwarded(#[n(0)] Forward, #[n(1)] String);

impl Message for Forwarded {
    const KIND: &'static str = "acme";
    type Reply = Option<Response>;
}

/// Registers the handler for requests that other nodes forward.
pub(crate) fn register(server: &Server) {
    server.handle(
        |server, _, Forwarded(forward, base_url): Forwarded| async move {
            let core = server.core()?;
            let _lead = core.lead_forwarded_call()?;
            let request_id = uuid(&*server.env.random);
            answer_as_leader(&core, &forward.into_request()?, &base_url, &request_id).await
        },
    );
}

/// Answers a request to the ACME listener.
pub(crate) async fn answer(server: &Server, request: &Request) -> Reply {
    let request_id = uuid(&*server.env.random);
    let response = match server.core() {
        Some(core) if let Err(restriction) = core.records.check(Activity::Serve) => {
            unavailable(restriction.client_message())
        }
        Some(core) => answer_open(&core, request, &request_id).await,
        None => unavailable(text::SEALED),
    };
    let content_type = response.content_type();
    let headers = [
        ("location", response.location),
        ("replay-nonce", response.nonce),
        ("retry-after", response.retry_after.map(|it| it.to_string())),
        ("allow", (response.status == 405).then(|| "POST".to_owned())),
        (
            "link",
            response.index.map(|url| format!("<{url}>;rel=\"index\"")),
        ),
    ];
    Reply {
        status: StatusCode::from_u16(response.status).unwrap_or(StatusCode::BAD_GATEWAY),
        content_type,
        headers: headers
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?)))
            .collect(),
        request_id,
        body: response.body.into_bytes(),
        is_lost: false,
    }
}

async fn answer_open(core: &Core, request: &Request, request_id: &str) -> Response {
    let base_url = core.settings.acme_url.as_deref().unwrap_or_default();
    if let Some(_lead) = core.lead()
        && let Some(response) = answer_as_leader(core, request, base_url, request_id).await
    {
        return response;
    }
    let Some(nodes) = core.nodes() else {
        return unavailable(text::NO_LEADER);
    };
    match nodes
        .ask_leader(&Forwarded(Forward::of(request), base_url.to_owned()))
        .await
    {
        Ok(response) => response,
        Err(LinkError::Lost) => Error::from(Failure::from(StoreError::Uncertain)).into(),
        Err(LinkError::NotSent(_)) => unavailable(text::NO_LEADER),
    }
}

/// Answers a request while the caller holds the lead, which is the leader's permission to make
/// changes. Returns `None` if the request had no effect because the lead was lost.
async fn answer_as_leader(
    core: &Core,
    request: &Request,
    base_url: &str,
    request_id: &str,
) -> Option<Response> {
    let result = dispatch(core, request, base_url, request_id).await;
    if let Err(Error::Failure(failure)) = &result {
        if failure.is_not_leader() {
            return None;
        }
        log_failure(failure, request_id, "ACME");
    }
    // Wait until all nodes have this node's commits, even if the request changed nothing. It may be
    // the retry of a request whose change has not yet reached all nodes.
    if let Some(nodes) = core.nodes().filter(|_| request.method == Method::POST) {
        Box::pin(nodes.settle()).await;
    }
    let mut response = result.unwrap_or_else(Response::from);
    response.nonce = Some(acme::new_nonce(core));
    response.index = acme::index_url(core, base_url, request.uri.path());
    Some(response)
}

async fn dispatch(
    core: &Core,
    request: &Request,
    base_url: &str,
    request_id: &str,
) -> Result<Response, Error> {
    let path = request.uri.path();
    let not_found =
        || Problem::malformed("There is no such ACME endpoint or resource.").with_status(404);
    let (name, route) = Route::parse(path).ok_or_else(not_found)?;
    let to_endpoint = acme::Request {
        core,
        endpoint: core.records.keyed(&name.parts())?.ok_or_else(not_found)?,
        base_url,
        request_id,
        source: source(request).map_err(|_| not_found())?,
    };
    let media_type = header(&request.headers, CONTENT_TYPE).and_then(|it| it.split(';').next());
    let is_jose = media_type.is_some_and(|it| it.trim().eq_ignore_ascii_case(JOSE_CONTENT_TYPE));
    match (&request.method, route) {
        (&Method::GET | &Method::HEAD, Route::Directory) => Ok(to_endpoint.directory()),
        (&Method::HEAD, Route::NewNonce) => Ok(Response::empty(200)),
        (&Method::GET, Route::NewNonce) => Ok(Response::empty(204)),
        (&Method::GET | &Method::HEAD, Route::RenewalInfo(id)) => {
            to_endpoint.renewal_info(id).await
        }
        (&Method::POST, _) if is_jose => {
            let target = request.uri.path_and_query().map_or(path, |it| it.as_str());
            to_endpoint.post(route, target, &request.body).await
        }
        (&Method::POST, _) => {
            let detail = format!("The Content-Type must be {JOSE_CONTENT_TYPE}.");
            Err(Problem::malformed(detail).with_status(415).into())
        }
        _ => Err(Problem::malformed("Use POST.").with_status(405).into()),
    }
}

fn unavailable(detail: &str) -> Response {
    Error::from(Problem::new(ProblemType::ServerInternal, detail).with_status(503)).into()
}

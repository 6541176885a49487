//! The requests that a server keeps for its protected keys and clusters, which people name by ID.

use strongroom_approval::{Request, Signature};
use strongroom_aws::strongroom::{
    ApprovalRequest, ApprovalRequestResponse, ApprovalSignature, ApproveRequestRequest,
    GetApprovalRequestResponse, ListApprovalRequestsRequest, ListApprovalRequestsResponse,
    NamedApprovalRequest,
};
use strongroom_aws::time::iso8601;

use super::Pending;
use crate::api_client::{Api, ApiClient};
use crate::approver_key::ApproverKey;
use crate::commands::access_control::{call, texts};
use crate::commands::audit::source;
use crate::table::{printable, table};
use crate::{BoxError, output};

const ID_DIGITS: usize = 12;

pub(super) struct StoredRequest {
    api_client: ApiClient,
    id: String,
    request: Request,
}

/// Returns whether `text` has the form of a request's ID.
pub(super) fn is_id(text: &str) -> bool {
    text.len() == ID_DIGITS && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Fetches a request. The server decides whether it has expired, by its own clock.
pub(super) fn open(api: &Api, id: &str) -> Result<StoredRequest, BoxError> {
    let mut api_client = source::open(api, None)?;
    let named = NamedApprovalRequest { id: id.into() };
    let found: GetApprovalRequestResponse = call(&mut api_client, "GetApprovalRequest", &named)?;
    Ok(StoredRequest {
        api_client,
        id: id.to_owned(),
        request: Request::parse(found.text.as_str())?,
    })
}

pub(super) fn list(api: &Api) -> Result<(), BoxError> {
    let request = ListApprovalRequestsRequest {};
    let ListApprovalRequestsResponse { requests } = call(
        &mut source::open(api, None)?,
        "ListApprovalRequests",
        &request,
    )?;
    if requests.0.is_empty() {
        output::note("No request is pending.");
        return Ok(());
    }
    let row = |request: &ApprovalRequest| {
        [
            request.id.as_str(),
            request.operation.as_str(),
            request.resource.as_str(),
            request.caller.as_str(),
            &signatures(request),
            &iso8601(request.expires.0),
        ]
        .map(printable)
    };
    let titles = ["ID", "OPERATION", "RESOURCE", "CALLER", "SIGNED", "EXPIRES"];
    let rows = Vec::from_iter(requests.0.iter().map(row));
    Ok(output::print(&table(titles, &rows))?)
}

pub(super) fn withdraw(api: &Api, id: &str) -> Result<(), BoxError> {
    let named = NamedApprovalRequest { id: id.into() };
    let _: ApprovalRequestResponse = call(
        &mut source::open(api, None)?,
        "DeleteApprovalRequest",
        &named,
    )?;
    output::note(&printable(&format!(
        "The request {id} is withdrawn, with its signatures."
    )));
    Ok(())
}

impl Pending for StoredRequest {
    fn text(&self) -> String {
        self.request.text().to_owned()
    }

    fn sign(&mut self, key: &ApproverKey) -> Result<String, BoxError> {
        let signature = Signature::new(&key.private, &self.request);
        let signed = ApproveRequestRequest {
            id: self.id.as_str().into(),
            signature: ApprovalSignature(signature.map_err(|_| "the key cannot sign")?.value),
        };
        let ApprovalRequestResponse { request } =
            call(&mut self.api_client, "ApproveRequest", &signed)?;
        let is_complete = i32::try_from(request.signers.0.len())? >= request.threshold.0;
        let next = match is_complete {
            true => format!(
                "The caller can now repeat the call, once, until {}.",
                iso8601(request.expires.0)
            ),
            false => format!(
                "Ask another approver to run `strongroom approve {}`.",
                self.id
            ),
        };
        Ok(printable(&format!(
            "Signed: {}. {next}",
            signatures(&request)
        )))
    }
}

/// Returns a text such as `1 of 2 (alice)`.
fn signatures(request: &ApprovalRequest) -> String {
    let count = format!("{} of {}", request.signers.0.len(), request.threshold.0);
    match Vec::from_iter(texts(&request.signers)).as_slice() {
        [] => count,
        names => format!("{count} ({})", names.join(", ")),
    }
}

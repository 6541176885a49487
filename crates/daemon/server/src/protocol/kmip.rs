//! The socket of a KMIP gateway. Unlike other services, the gateway has no permissions of its own:
//! it can only pass on KMIP calls for the clients of the account that the socket's name contains.

use http::header::AUTHORIZATION;
use strongroom_aws::error::Refusal;
use strongroom_aws::kmip::KmipException;
use strongroom_aws::kmip::{Client, READY_PATH, socket_account};
use strongroom_base::id::{AccountId, Region};
use strongroom_core::failure::Failure;
use strongroom_core::identity::Caller;
use strongroom_core::operation::Op;
use strongroom_core::unsealed::Core;
use strongroom_service_kmip as service;

use super::{Channel, Request, Unanswered, header};
use crate::server::kmip_gateways::HEARTBEAT_PATH;
use crate::server::notices::LoadedFiles;

/// Returns the account of the KMIP gateway that sent `request`, or `None` for any other sender.
pub(super) fn account(request: &Request) -> Option<AccountId> {
    match &request.peer.channel {
        Channel::Service(principal) => socket_account(principal),
        Channel::Clear | Channel::Tls(_) => None,
    }
}

/// Returns whether a gateway asks if the server is ready.
pub(super) fn is_probe(request: &Request) -> bool {
    account(request).is_some() && request.uri.path() == READY_PATH
}

/// Returns the account of a gateway and the state of its files, if `request` is its heartbeat.
pub(super) fn heartbeat(request: &Request) -> Option<(AccountId, LoadedFiles)> {
    let account = account(request).filter(|_| request.uri.path() == HEARTBEAT_PATH)?;
    Some((account, serde_json::from_slice(&request.body).ok()?))
}

/// Records the Region that a gateway's heartbeat names in its query.
pub(super) fn note_region(core: Option<&Core>, request: &Request, account: AccountId) {
    if let (Some(core), Some(Ok(region))) = (core, request.uri.query().map(str::parse)) {
        service::regions::note(core, account, region);
    }
}

/// Returns the client for which a gateway sent `request`.
pub(super) fn client(request: &Request) -> Option<Client> {
    account(request)?;
    Client::parse(header(&request.headers, AUTHORIZATION)?)
}

pub(super) async fn authenticate(
    core: &Core,
    request: &Request,
    account: AccountId,
    op: Option<&Op>,
) -> Result<(Caller, Region), Unanswered> {
    let Some(client) = client(request).filter(|_| op.is_some_and(service::is_for_clients)) else {
        return Err(Unanswered::Refused(Refusal::new(
            KmipException::AuthenticationNotSuccessful,
            "This socket serves only the calls of KMIP clients.",
        )));
    };
    match service::authenticate(core, account, &client).await {
        Ok(caller) => Ok((caller, client.region)),
        Err(Failure::Refused(refusal)) => Err(Unanswered::Refused(refusal)),
        Err(failure) => Err(Unanswered::Failed(failure)),
    }
}

//! The Vault listener. It reports the server's state itself, and passes every other request to
//! `strongroom_service_vault`, on this node or on the leader.

mod leader;
mod status;

use std::pin::pin;

use http::{Method, Uri};
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::metrics::Rejection;
use strongroom_core::request::standby;
use strongroom_core::restriction::Activity;
use strongroom_core::storage::following::Following;
use strongroom_core::threads::uncopied;
use strongroom_core::unsealed::Core;
use strongroom_service_vault::{self as vault, Error, Logins, Response};

use super::{Reply, Request, source};
use crate::server::Server;
pub(crate) use leader::register;

/// Answers a request to the Vault listener.
pub(crate) async fn answer(server: &Server, logins: &Logins, request: &Request) -> Reply {
    let request_id = uuid(&*server.env.random);
    let (result, is_uncopied) = match status::answer(server, &request.method, &request.uri).await {
        Some(result) => (
            result.map(|(status, body)| Response { status, body }),
            false,
        ),
        None => uncopied::watch(pin!(answer_anywhere(server, logins, request, &request_id))).await,
    };
    let response = respond(server, request, result, &request_id);
    reply(&request.method, response, request_id).noting_uncopied(is_uncopied)
}

/// Answers a request whose body is too long to be received.
pub(crate) fn refuse_size(server: &Server, method: &Method, uri: &Uri) -> Reply {
    let request_id = uuid(&*server.env.random);
    server.metrics().note_rejection(Rejection::Unreadable);
    let response = vault::refuse(&Error::TooLarge, method, uri, &request_id);
    reply(method, response, request_id)
}

fn reply(method: &Method, response: Response, request_id: String) -> Reply {
    let Response { status, mut body } = response;
    // RFC 9110 §9.3.2, which hyper enforces only for HTTP/1.
    if *method == Method::HEAD {
        body.clear();
    }
    Reply {
        status,
        content_type: "application/json",
        headers: Vec::new(),
        request_id,
        body,
        is_lost: false,
    }
}

async fn answer_anywhere(
    server: &Server,
    logins: &Logins,
    request: &Request,
    request_id: &str,
) -> Result<Response, Error> {
    let core = server.answering();
    if let Some(following) = core.as_ref().and_then(|core| core.records.following()) {
        Box::pin(following.wait_after_pause()).await;
    }
    let result = match core {
        Some(core) if let Err(restriction) = core.records.check(Activity::Serve) => {
            Err(Error::Unavailable(restriction.client_message()))
        }
        Some(ref core) if let Some(following) = core.records.following() => {
            Box::pin(answer_on_standby(
                core, following, logins, request, request_id,
            ))
            .await
        }
        Some(core) => answer_open(&core, logins, request, request_id).await,
        None => Err(Error::Unavailable("Vault is sealed")),
    };
    match result {
        Err(error) if error.is_for_leader() => Box::pin(leader::forward(server, request)).await,
        result => result,
    }
}

/// Answers on a standby, whose store may be outdated. If the request fails for a missing token, key
/// or version, the standby catches up with the journal and tries once more.
///
/// An API call that the request made and that was refused is not retried here, because that call
/// has already checked the journal.
async fn answer_on_standby(
    core: &Core,
    following: &Following,
    logins: &Logins,
    request: &Request,
    request_id: &str,
) -> Result<Response, Error> {
    let seen = following.generation();
    let mut result = answer_open(core, logins, request, request_id).await;
    let may_be_outdated = result.as_ref().is_err_and(|error| match error {
        Error::Call(Failure::Refused(_)) => false,
        Error::InvalidToken | Error::NotFound | Error::Invalid(_) | Error::Call(_) => true,
        Error::Unavailable(_) | Error::Unsupported | Error::UnsupportedHeader | Error::TooLarge => {
            false
        }
    });
    if may_be_outdated && following.catch_up(seen).await && core.may(Activity::Serve) {
        result = answer_open(core, logins, request, request_id).await;
    }
    match result {
        Err(error) if error.is_for_leader() => Err(standby::refusal(following).into()),
        result => result,
    }
}

async fn answer_open(
    core: &Core,
    logins: &Logins,
    request: &Request,
    request_id: &str,
) -> Result<Response, Error> {
    let request = vault::Request {
        id: request_id,
        logins,
        method: &request.method,
        uri: &request.uri,
        headers: &request.headers,
        body: &request.body,
        source: source(request).map_err(|_| Error::InvalidToken)?,
    };
    vault::answer(core, request).await
}

/// Returns the response for `result`, and counts a request that was rejected before it became a
/// call.
fn respond(
    server: &Server,
    request: &Request,
    result: Result<Response, Error>,
    request_id: &str,
) -> Response {
    result.unwrap_or_else(|error| {
        if let Some(rejection) = rejection(&error) {
            server.metrics().note_rejection(rejection);
        }
        vault::refuse(&error, &request.method, &request.uri, request_id)
    })
}

/// Returns the reason under which the metrics count a rejection, or `None` for a call.
fn rejection(error: &Error) -> Option<Rejection> {
    match error {
        Error::Unavailable(message) => Some(super::rejection_for(message)),
        Error::InvalidToken => Some(Rejection::Unauthenticated),
        Error::Unsupported => Some(Rejection::UnknownOperation),
        Error::UnsupportedHeader | Error::TooLarge | Error::Invalid(_) => {
            Some(Rejection::Unreadable)
        }
        Error::NotFound | Error::Call(_) => None,
    }
}

#[cfg(test)]
mod tests;

//! The API of Vault and OpenBao. Each request becomes calls of other services, which authorize,
//! schedule and audit them. Only the revocation of a session has an operation and a record here.

mod client;
mod error;
mod kv;
mod logins;
mod mounts;
mod parameters;
mod response;
pub mod revocation;
pub mod route;
mod tokens;
mod transit;

use http::{HeaderMap, Method, StatusCode, Uri};
use strongroom_aws::error::SecretsException;
use strongroom_core::call::Source;
use strongroom_core::failure::{Cause, Failure};
use strongroom_core::unsealed::Core;
use strongroom_store::StoreError;

pub use error::Error;
use logins::Login;
pub use logins::Logins;
pub use response::Response;
use route::{KvRoute, Route};

/// Headers that would change the meaning of a request.
const UNSUPPORTED_HEADERS: [&str; 2] = ["x-vault-namespace", "x-vault-wrap-ttl"];

/// A request to the Vault listener.
pub struct Request<'r> {
    /// The ID of the response, and of each call's audit record.
    pub id: &'r str,
    /// The method.
    pub method: &'r Method,
    /// The target.
    pub uri: &'r Uri,
    /// The headers.
    pub headers: &'r HeaderMap,
    /// The whole body.
    pub body: &'r [u8],
    /// The origin that policies and audit records see.
    pub source: Source,
    /// The listener's settings for logins.
    pub logins: &'r Logins,
}

/// Answers a request. If [`Error::is_for_leader`], the leader of the cluster must answer instead.
pub async fn answer(core: &Core, request: Request<'_>) -> Result<Response, Error> {
    let route =
        check_headers(request.headers).and_then(|()| Route::parse(request.method, request.uri));
    if matches!(route, Ok(Route::LogIn)) {
        let login = Login {
            id: request.id,
            body: request.body,
            source: request.source,
            logins: request.logins,
        };
        return Box::pin(logins::log_in(core, login)).await;
    }
    let is_change = route.as_ref().is_ok_and(Route::is_change);
    // Before the caller is read, so that a change is decided within one term.
    let lead = is_change.then(|| core.lead());
    let token = tokens::presented(request.headers).ok_or(Error::InvalidToken)?;
    let service = route.as_ref().map_or(client::SECRETS, Route::service);
    let client = tokens::authenticate(core, token, service, request.source, request.id).await?;
    let route = route?;
    client.assign_body()?;
    if let Some(None) = lead {
        return Err(Failure::from(StoreError::NotLeader).into());
    }
    if !matches!(request.method.as_str(), "PATCH" | "POST" | "PUT")
        && let Some(warning) = parameters::ignored(route.unknown_in_query(request.uri))
    {
        client.warn(warning);
    }
    let result = match route {
        Route::LogIn => {
            Err(Cause::Invariant("a login was taken for a request with a token").into())
        }
        Route::LookUpToken => Ok(tokens::describe(&client, token)),
        Route::RenewToken => tokens::renew(&client, token, request.body),
        Route::RevokeToken => Box::pin(revocation::revoke(&client)).await,
        Route::Mounts(route) => Box::pin(mounts::answer(&client, route)).await,
        Route::Transit(route) => transit::answer(&client, &route, request.body).await,
        Route::Kv(route) => Box::pin(kv::answer(&client, route, request.body)).await,
    };
    drop(lead);
    if let Some(nodes) = core.nodes().filter(|_| is_change) {
        Box::pin(nodes.settle()).await;
    }
    Ok(result?.with_warnings(&client.into_warnings()))
}

/// Returns the response to a request that failed, and logs an internal cause.
pub fn refuse(error: &Error, method: &Method, uri: &Uri, request_id: &str) -> Response {
    let mut response = error.response(request_id);
    if matches!(method.as_str(), "POST" | "PUT" | "DELETE") && may_be_ignored(error, method, uri) {
        response.status = match response.status.as_u16() {
            400 | 404 | 405 | 413 => StatusCode::PRECONDITION_FAILED,
            429 => StatusCode::SERVICE_UNAVAILABLE,
            _ => response.status,
        };
    }
    response
}

/// Returns whether a failed change could be one of castellan, the client of OpenStack Barbican,
/// which takes 400, 404, 405, 413 and 429 for success. It sends no `cas`, and no malformed body.
fn may_be_ignored(error: &Error, method: &Method, uri: &Uri) -> bool {
    use KvRoute::{Configure, DeleteVersions, Destroy, Undelete};
    match (Route::parse(method, uri), error) {
        (Ok(Route::Kv(Configure(_) | DeleteVersions(_) | Destroy(_) | Undelete(_))), _) => false,
        (Ok(Route::Kv(_)), Error::Call(failure)) => {
            !error::is(failure, SecretsException::PreconditionNotMet)
        }
        (Ok(Route::Kv(_)), Error::Invalid(_)) => false,
        (Ok(Route::Kv(_)), _) => true,
        (Err(Error::Unsupported), _) => {
            let others = ["/v1/auth/", "/v1/sys/", "/v1/transit/keys/"];
            !others.iter().any(|prefix| uri.path().starts_with(prefix))
        }
        (Ok(_), _) => false,
        (Err(_), _) => *method == Method::DELETE || uri.path().contains("/data/"),
    }
}

fn check_headers(headers: &HeaderMap) -> Result<(), Error> {
    let is_set = |name: &&str| headers.get(*name).is_some_and(|value| !value.is_empty());
    match UNSUPPORTED_HEADERS.iter().any(is_set) {
        true => Err(Error::UnsupportedHeader),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests;

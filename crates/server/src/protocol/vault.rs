//! The subset of Vault's KV version 2 API that databases use to fetch their encryption keys.
//!
//! Each request becomes Secrets Manager calls of the IAM user whose token it carries, so it is
//! authorized and audited like them. `/v1/MOUNT/data/PATH` is the secret `MOUNT/PATH`.

mod client;
mod error;
mod leader;
mod reading;
pub(crate) mod route;
mod status;
mod writing;

use http::header::AUTHORIZATION;
use http::{HeaderMap, Method, StatusCode};
use serde_json::json;
use strongroom_aws::sigv4::BearerToken;
use strongroom_base::id::uuid;
use strongroom_core::failure::Failure;
use strongroom_core::kms::Kms;
use strongroom_core::metrics::Rejection;
use strongroom_core::restriction::Activity;
use strongroom_core::threads::queue::{Party, body};
use strongroom_store::StoreError;

use super::{Reply, Request, header, source};
use crate::server::Server;
use client::Client;
use error::Error;
pub(crate) use leader::register;
use route::Route;

/// Headers that would change the meaning of a request.
const UNSUPPORTED_HEADERS: [&str; 2] = ["x-vault-namespace", "x-vault-wrap-ttl"];

/// Answers a request to the Vault listener.
pub(crate) async fn answer(server: &Server, request: &Request) -> Reply {
    let request_id = uuid(&*server.env.random);
    let (status, mut body) = match status::answer(server, &request.method, &request.uri).await {
        Some(result) => result.unwrap_or_else(|error| respond(server, Err(error), &request_id)),
        None => answer_with_token(server, request, &request_id).await,
    };
    // RFC 9110 §9.3.2, which hyper enforces only for HTTP/1.
    if request.method == Method::HEAD {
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

async fn answer_with_token(
    server: &Server,
    request: &Request,
    request_id: &str,
) -> (StatusCode, Vec<u8>) {
    let result = match server.kms() {
        Some(kms) if let Err(restriction) = kms.records.check(Activity::Serve) => {
            Err(Error::Unavailable(restriction.client_message()))
        }
        Some(kms) => answer_open(&kms, request, request_id).await,
        None => Err(Error::Unavailable("Vault is sealed")),
    };
    match result {
        Err(Error::Call(failure)) if failure.is_not_leader() => {
            let forwarded = leader::forward(server, request).await;
            forwarded.unwrap_or_else(|error| respond(server, Err(error), request_id))
        }
        result => respond(server, result, request_id),
    }
}

/// Returns the status and the body for `result`, and counts a request that became no call.
fn respond(
    server: &Server,
    result: Result<Vec<u8>, Error>,
    request_id: &str,
) -> (StatusCode, Vec<u8>) {
    if let Some(rejection) = result.as_ref().err().and_then(rejection) {
        server.metrics().note_rejection(rejection);
    }
    match result {
        Ok(body) => (StatusCode::OK, body),
        Err(error) => error.response(request_id),
    }
}

async fn answer_open(kms: &Kms, request: &Request, request_id: &str) -> Result<Vec<u8>, Error> {
    // Before the caller is read, so that a write is decided within one term.
    let lead =
        (request.method == Method::POST || request.method == Method::PUT).then(|| kms.lead());
    let presented = token(&request.headers).ok_or(Error::InvalidToken)?;
    let token = BearerToken::parse(presented).ok_or(Error::InvalidToken)?;
    let caller = kms.signers.verify_bearer(kms, &token).await?;
    let client = Client {
        kms,
        caller: caller.ok_or(Error::InvalidToken)?,
        region: token.region.clone(),
        source: source(request).map_err(|_| Error::InvalidToken)?,
        request_id,
    };
    let is_set = |name: &&str| {
        request
            .headers
            .get(*name)
            .is_some_and(|value| !value.is_empty())
    };
    if UNSUPPORTED_HEADERS.iter().any(is_set) {
        return Err(Error::Invalid(
            "namespaces and response wrapping are not supported",
        ));
    }
    match Route::parse(&request.method, &request.uri)? {
        Route::Token => Ok(describe_token(&client, presented)?),
        Route::Mount(name) => Ok(mount(&name)),
        Route::Read { name, version } => reading::read(&client, &name, version).await,
        Route::List { prefix } => reading::list(&client, &prefix).await,
        Route::Write { name } => {
            body::assign(Party::Account(client.caller.account)).map_err(Failure::from)?;
            let _lead = lead.flatten().ok_or(Failure::from(StoreError::NotLeader))?;
            writing::write(&client, &name, &request.body).await
        }
    }
}

fn token(headers: &HeaderMap) -> Option<&str> {
    header(headers, "x-vault-token")
        .or_else(|| header(headers, AUTHORIZATION)?.strip_prefix("Bearer "))
}

/// Describes the caller's token, which never expires and has IAM's policies instead of Vault's.
fn describe_token(client: &Client<'_>, token: &str) -> Result<Vec<u8>, Failure> {
    client.respond(|out| {
        out.object(|out| {
            for (name, value) in [
                // `vault login` stores this member, not the token that it was given.
                ("id", token),
                ("accessor", client.caller.access_key_id.as_str()),
                ("display_name", client.caller.arn.as_str()),
                ("type", "service"),
            ] {
                out.name(name);
                out.string(value);
            }
            // `vault login` crashes without this list.
            out.name("policies");
            out.array(|_| {});
            for (name, value) in [
                ("meta", "null"),
                ("expire_time", "null"),
                ("ttl", "0"),
                ("num_uses", "0"),
                ("orphan", "true"),
                ("renewable", "false"),
            ] {
                out.name(name);
                out.literal(value);
            }
        });
        Ok(())
    })
}

/// Every name is a mount. As in Vault, the description is both at the top and in `data`.
fn mount(name: &str) -> Vec<u8> {
    let data = json!({"type": "kv", "path": format!("{name}/"), "options": {"version": "2"}});
    let body = json!({"type": "kv", "options": {"version": "2"}, "data": data});
    body.to_string().into_bytes()
}

/// Returns what a request counts as if it did not become a call.
fn rejection(error: &Error) -> Option<Rejection> {
    match error {
        Error::Unavailable(message) => Some(super::rejection_for(message)),
        Error::InvalidToken => Some(Rejection::Unauthenticated),
        Error::Unsupported => Some(Rejection::UnknownOperation),
        Error::Invalid(_) => Some(Rejection::Unreadable),
        Error::NotFound | Error::Call(_) => None,
    }
}

#[cfg(test)]
mod tests;

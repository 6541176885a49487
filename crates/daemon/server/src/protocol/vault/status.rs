//! The endpoints that need no token and also answer while the server is sealed. They reveal only
//! the version, the time, and whether the server is sealed or serving.

use http::{Method, StatusCode, Uri};
use serde_json::{Value, json};
use strongroom_core::restriction::Restriction;
use strongroom_service_vault::Error;

use crate::server::Server;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Parameters of `sys/health` for states that never occur: a server is initialized before it
/// listens, and every node of a cluster takes every request.
const PARAMETERS_OF_OTHER_STATES: [&str; 9] = [
    "drsecondarycode",
    "haunhealthycode",
    // The spelling of Vault's Go client.
    "haunhealhty",
    "performancestandbycode",
    "perfstandbyok",
    "removedcode",
    "standbycode",
    "standbyok",
    "uninitcode",
];

/// Returns the status and the body, or `None` if the request is for another endpoint.
pub(super) async fn answer(
    server: &Server,
    method: &Method,
    uri: &Uri,
) -> Option<Result<(StatusCode, Vec<u8>), Error>> {
    let query = uri.query().unwrap_or_default();
    let result = match (method.as_str(), uri.path(), query) {
        ("GET" | "HEAD", "/v1/sys/health", _) => health(server, query).await,
        ("GET", "/v1/sys/seal-status", "") => Ok((StatusCode::OK, seal_status(server))),
        ("GET", "/v1/sys/init", "") => Ok((StatusCode::OK, json!({"initialized": true}))),
        // `vault status` calls this endpoint. If `ha_enabled` were true, clients would look for an
        // active node.
        ("GET", "/v1/sys/leader", "") => Ok((
            StatusCode::OK,
            json!({"ha_enabled": false, "is_self": false, "leader_address": ""}),
        )),
        _ => return None,
    };
    Some(result.map(|(status, body)| (status, body.to_string().into_bytes())))
}

/// Returns the body of `sys/seal-status`. It omits Vault's counts of shares, because nobody can
/// unseal the server through this listener.
fn seal_status(server: &Server) -> Value {
    json!({
        "type": "strongroom",
        "initialized": true,
        "sealed": server.has_restriction(Restriction::Sealed),
        "version": VERSION,
    })
}

async fn health(server: &Server, query: &str) -> Result<(StatusCode, Value), Error> {
    let codes = HealthCodes::parse(query)?;
    let obstacles = server.obstacles().await;
    let body = json!({
        "initialized": true,
        "sealed": obstacles.contains(&Restriction::Sealed),
        "standby": obstacles.contains(&Restriction::Standby),
        "server_time_utc": server.env.clock.now().seconds(),
        "version": VERSION,
    });
    Ok((codes.select(&obstacles), body))
}

/// The status codes that a client of `sys/health` wants.
pub(super) struct HealthCodes {
    active: StatusCode,
    sealed: StatusCode,
}

impl HealthCodes {
    pub(super) fn parse(query: &str) -> Result<Self, Error> {
        let mut codes = Self {
            active: StatusCode::OK,
            sealed: StatusCode::SERVICE_UNAVAILABLE,
        };
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            match parameter.split_once('=').unwrap_or((parameter, "")) {
                ("activecode", code) => codes.active = status_code(code)?,
                ("sealedcode", code) => codes.sealed = status_code(code)?,
                (name, _) if PARAMETERS_OF_OTHER_STATES.contains(&name) => {}
                _ => {
                    return Err(Error::invalid(
                        "unknown query parameter; use activecode or sealedcode",
                    ));
                }
            }
        }
        Ok(codes)
    }

    /// Returns the status code for a server with these `obstacles`. A server that is unsealed but
    /// cannot serve, such as a node without a lease, always gets 503: no query parameter can hide
    /// that.
    pub(super) fn select(&self, obstacles: &[Restriction]) -> StatusCode {
        match obstacles {
            [] => self.active,
            _ if obstacles.contains(&Restriction::Sealed) => self.sealed,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        }
    }
}

fn status_code(text: &str) -> Result<StatusCode, Error> {
    let code = text.parse::<StatusCode>().ok();
    code.filter(|code| (200..600).contains(&code.as_u16()))
        .ok_or_else(|| Error::invalid("a status code must be from 200 to 599"))
}

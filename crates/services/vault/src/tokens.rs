//! Authenticates, describes and renews tokens. A token has IAM's policies instead of Vault's.

use std::sync::Mutex;

use http::HeaderMap;
use http::header::AUTHORIZATION;
use strongroom_aws::sigv4::BearerToken;
use strongroom_aws::time::iso8601;
use strongroom_base::UnixMillis;
use strongroom_core::call::Source;
use strongroom_core::unsealed::Core;

use crate::client::Client;
use crate::error::Error;
use crate::response::{Response, literal, string};
use crate::{parameters, revocation};

/// Returns the token of a request.
pub(crate) fn presented(headers: &HeaderMap) -> Option<&str> {
    match headers.get("x-vault-token") {
        Some(token) => token.to_str().ok(),
        None => headers
            .get(AUTHORIZATION)?
            .to_str()
            .ok()?
            .strip_prefix("Bearer "),
    }
}

/// Returns the client whose token this is, and notes that its credentials were used for `service`.
pub(crate) async fn authenticate<'c>(
    core: &'c Core,
    token: &str,
    service: &str,
    source: Source,
    request_id: &'c str,
) -> Result<Client<'c>, Error> {
    let token = BearerToken::parse(token).ok_or(Error::InvalidToken)?;
    let caller = core.signers.verify_bearer(core, &token, service).await?;
    let caller = caller.ok_or(Error::InvalidToken)?;
    if revocation::is_revoked(&core.records, &caller)? {
        return Err(Error::InvalidToken);
    }
    Ok(Client {
        core,
        caller,
        scope: token.scope,
        region: token.region,
        source,
        request_id,
        warnings: Mutex::default(),
    })
}

/// Answers `auth/token/lookup-self`.
pub(crate) fn describe(client: &Client<'_>, token: &str) -> Response {
    Response::data(client.request_id, |out| {
        // `vault login` stores this member, not the token that it was given.
        string(out, "id", token);
        string(out, "accessor", &client.caller.access_key_id);
        string(out, "display_name", &client.caller.arn);
        string(out, "type", "service");
        // `vault login` crashes without this list.
        literal(out, "policies", "[]");
        literal(out, "meta", "null");
        literal(out, "num_uses", 0);
        literal(out, "orphan", true);
        match &client.caller.session {
            Some(session) => {
                let record = &session.record;
                let (issued, expires) = (
                    UnixMillis::from(record.issued),
                    UnixMillis::from(record.expires),
                );
                string(out, "issue_time", &iso8601(issued));
                string(out, "expire_time", &iso8601(expires));
                literal(out, "creation_ttl", expires.seconds() - issued.seconds());
            }
            None => literal(out, "expire_time", "null"),
        }
        literal(out, "ttl", seconds_left(client));
        literal(out, "renewable", client.caller.session.is_some());
    })
}

/// Answers `auth/token/renew-self`. As in Vault, `increment` is only a wish, and the response has
/// the real lifetime. A session is never prolonged, so its client logs in again.
pub(crate) fn renew(client: &Client<'_>, token: &str, body: &[u8]) -> Result<Response, Error> {
    client.parameters(&parameters::parse(body)?, &["increment", "token"], &[])?;
    Ok(grant(client, token))
}

/// Returns the response that gives `token` to its client.
pub(crate) fn grant(client: &Client<'_>, token: &str) -> Response {
    Response::auth(client.request_id, |out| {
        string(out, "client_token", token);
        string(out, "accessor", &client.caller.access_key_id);
        literal(out, "policies", "[]");
        literal(out, "token_policies", "[]");
        out.name("metadata");
        out.object(|out| string(out, "arn", &client.caller.arn));
        literal(out, "lease_duration", seconds_left(client));
        literal(out, "renewable", client.caller.session.is_some());
        string(out, "entity_id", &client.caller.user_id);
        string(out, "token_type", "service");
        literal(out, "orphan", true);
        literal(out, "mfa_requirement", "null");
        literal(out, "num_uses", 0);
    })
}

/// Returns 0, which means forever, only for the token of an access key.
fn seconds_left(client: &Client<'_>) -> u64 {
    client.caller.session.as_ref().map_or(0, |session| {
        let expires = UnixMillis::from(session.record.expires);
        expires.since(client.core.env.clock.now()).as_secs().max(1)
    })
}

//! A role to assume, as the environment or a profile describes it. Nothing here calls a server.

use strongroom_http_client::Credentials;

use super::token::TokenSource;
use super::variables::{ROLE_ARN, ROLE_SESSION_NAME, TOKEN_FILE};
use crate::BoxError;

/// The principal that makes the calls.
pub(super) enum Identity {
    Key(Credentials),
    Role(Box<Role>),
}

pub(super) struct Role {
    pub(super) request: RoleRequest,
    pub(super) proof: Proof<Identity>,
}

/// The parameters of a session. The server validates them.
pub(super) struct RoleRequest {
    pub(super) arn: String,
    pub(super) session_name: Option<String>,
    pub(super) duration_seconds: Option<String>,
    pub(super) external_id: Option<String>,
}

/// The evidence that the role's trust policy examines.
pub(super) enum Proof<Principal> {
    Token(TokenSource),
    Signature(Principal),
}

impl Identity {
    /// Returns the role of a pod or pipeline.
    pub(super) fn of_workload(
        token: TokenSource,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, BoxError> {
        let arn = variable(ROLE_ARN).ok_or_else(|| {
            format!("{TOKEN_FILE} is set, but {ROLE_ARN} is not; set it to the ARN of the role")
        })?;
        let request = RoleRequest {
            arn: role_arn(arn).map_err(|reason| format!("{ROLE_ARN} {reason}"))?,
            session_name: variable(ROLE_SESSION_NAME),
            duration_seconds: None,
            external_id: None,
        };
        let proof = Proof::Token(token);
        Ok(Self::Role(Box::new(Role { request, proof })))
    }

    /// Returns whether it depends on a session that this process cannot renew.
    pub(super) fn expires(&self) -> bool {
        match self {
            Self::Key(key) => key.session_token.is_some(),
            Self::Role(role) => matches!(&role.proof, Proof::Signature(source) if source.expires()),
        }
    }
}

/// Checks a value before any message shows it, because it may be a misplaced secret.
pub(super) fn role_arn(text: String) -> Result<String, &'static str> {
    match text.starts_with("arn:") && text.contains(":role/") && !text.contains(char::is_whitespace)
    {
        true => Ok(text),
        false => Err("is not the ARN of a role; expected arn:aws:iam::ACCOUNT:role/NAME"),
    }
}

//! The options of commands that may need a quorum. This file submits the signatures of token files,
//! and explains why the HSM rejects one; `requests.rs` does the same for requests.

use std::path::{Path, PathBuf};

use strongroom_hsm_client::ClientError;
use strongroom_key_protocol::application::{self as api, Command};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::List;

use super::connection::Connection;
use super::credentials::Role;
use super::response::CommandError;
use super::tokens::{self, SignedToken};
use super::{files, requests};
use crate::output;

/// The length of an RSA-2048 signature.
const SIGNATURE_BYTES: usize = 256;

/// The options of a command that may need a quorum.
#[derive(Default, clap::Args)]
pub(super) struct Approval {
    /// Change nothing, and write the request for this command's approvers to a new file
    #[arg(long, value_name = "FILE", conflicts_with = "approval")]
    request: Option<PathBuf>,
    /// A signed request or token file; repeat the option for copies that were signed separately
    #[arg(long, value_name = "FILE")]
    approval: Vec<PathBuf>,
}

impl Approval {
    /// Runs `command` with the approvals. With `--request`, it writes the request instead, and
    /// [stops](CommandError::stop_with) the caller.
    pub(super) fn call<'a, C: Command<'a>>(
        &self,
        connection: &Connection,
        command: &C,
    ) -> Result<C::Reply, CommandError> {
        self.run(connection, command, None)
    }

    /// Like [`Self::call`], for a command that only the owner of `key` may run.
    pub(super) fn call_as_owner<'a, C: Command<'a>>(
        &self,
        connection: &Connection,
        key: u64,
        command: &C,
    ) -> Result<C::Reply, CommandError> {
        self.run(connection, command, Some(key))
    }

    /// Returns these options with further files of approvals.
    pub(super) fn with_files<'p>(&self, more: impl Iterator<Item = &'p PathBuf>) -> Self {
        Self {
            request: self.request.clone(),
            approval: self.approval.iter().cloned().chain(more.cloned()).collect(),
        }
    }

    pub(super) fn is_given(&self) -> bool {
        self.is_requested() || !self.approval.is_empty()
    }

    pub(super) fn is_requested(&self) -> bool {
        self.request.is_some()
    }

    fn run<'a, C: Command<'a>>(
        &self,
        connection: &Connection,
        command: &C,
        owned_key: Option<u64>,
    ) -> Result<C::Reply, CommandError> {
        let explain = |error| connection.explain_for_owner::<C>(owned_key, error);
        if let Some(path) = &self.request {
            requests::write(connection, (command, explain), path)?;
        }
        let mut copies = Vec::new();
        for path in &self.approval {
            let content = files::read(path)?;
            match requests::parse(path, &content)? {
                Some(copy) => copies.push(copy),
                None => submit_token(connection, path, &content)?,
            }
        }
        requests::submit(connection, (command, explain), &copies)?;
        let reply = connection.send(command);
        if matches!(reply, Err(ClientError::Refused(ErrorCode::QuorumRequired))) {
            // The request may have been used or have expired meanwhile, which a new verdict says.
            requests::submit(connection, (command, explain), &copies)?;
        }
        reply.map_err(explain)
    }
}

/// Submits the signatures in a token file. The next command that needs them consumes them.
fn submit_token(connection: &Connection, path: &Path, content: &[u8]) -> Result<(), CommandError> {
    let SignedToken { data, approvals } = tokens::parse_token(path, content, key_role(connection))?;
    // One at a time, because the HSM does not say which signature of a list is invalid.
    for approval in &approvals {
        let command = api::ApproveToken {
            data: &data,
            approvals: List(vec![api::Approval {
                role: approval.role.into(),
                name: approval.name.as_bytes(),
                signature: &approval.signature,
            }]),
        };
        match connection.hsm.call(&command) {
            Ok(()) => {}
            Err(ClientError::Refused(ErrorCode::ApprovalInvalid)) => {
                let key = check_token(connection, &data)?;
                return Err(invalid(&diagnose_signer(connection, key, approval)?));
            }
            Err(error) => return Err(connection.explain_general(error)),
        }
    }
    Ok(())
}

/// Returns the role of those who approve this login's commands on keys.
fn key_role(connection: &Connection) -> Role {
    match connection.is_admin() {
        true => Role::Admin,
        false => Role::CryptoUser,
    }
}

fn invalid(cause: &str) -> CommandError {
    CommandError::new(format!(
        "{}: {cause}",
        CommandError::from(ErrorCode::ApprovalInvalid)
    ))
}

/// Checks that the HSM still has the token, and returns the handle of its key, or 0.
fn check_token(connection: &Connection, data: &[u8]) -> Result<u64, CommandError> {
    let user = connection.user.as_ref().ok_or(ErrorCode::UserNotLoggedIn)?;
    let mut generated = user.tokens.iter();
    let token = generated.find(|token| token.data == data).ok_or_else(|| {
        invalid(
            "the token belongs to another login; generate and use it in one interactive session",
        )
    })?;
    if token.key == 0 && generated.any(|newer| newer.service == token.service) {
        return Err(invalid("a newer token for this service has replaced it"));
    }
    let pending = connection.call(&api::ListTokens {})?.tokens.0;
    if !pending.iter().any(|other| {
        other.user == user.name && (other.service, other.key) == (token.service, token.key)
    }) {
        // Scripts compare the response with AWS's text, so this cause goes to standard error.
        output::note("The token was already used, or has expired: generate a new one");
        return Err(ErrorCode::ApprovalInvalid.into());
    }
    Ok(token.key)
}

fn diagnose_signer(
    connection: &Connection,
    key: u64,
    approval: &tokens::Approval,
) -> Result<String, CommandError> {
    let tokens::Approval {
        role,
        name,
        signature,
    } = approval;
    let expected = if key == 0 {
        Role::Admin
    } else {
        key_role(connection)
    };
    if *role != expected {
        return Ok(format!(
            "{name} must have the role {} to approve this",
            expected.name()
        ));
    }
    let mut users = connection.list_users()?.into_iter();
    let Some(signer) =
        users.find(|user| Role::from(user.role) == *role && user.name.eq_ignore_ascii_case(name))
    else {
        return Ok(format!("there is no {} {name}", role.name()));
    };
    if !signer.can_approve {
        return Ok(format!(
            "{name} has not registered a key; see user register-key"
        ));
    }
    if expected == Role::CryptoUser {
        let access = connection.call(&api::GetAccess { key })?;
        if access.owner != signer.name && !access.shared_with.0.contains(&signer.name) {
            return Ok(format!("the key is not shared with {name}"));
        }
    }
    Ok(match signature.len() {
        SIGNATURE_BYTES => format!(
            "the signature of {name} does not match; sign the decoded value of an unused `token` \
             with the registered key, using openssl pkeyutl -sign -pkeyopt digest:sha256"
        ),
        length => {
            format!("the signature of {name} has {length} bytes instead of {SIGNATURE_BYTES}")
        }
    })
}

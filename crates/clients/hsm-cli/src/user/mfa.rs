//! `user register-key`, `user change-mfa` and `user change-quorum`. A user has one RSA key for both MFA and quorum
//! approval. The HSM stores only its public half.

use std::path::{Path, PathBuf};

use serde::Serialize;
use strongroom_approval::sign_digest;
use strongroom_commands::approver_key::NewKeyFile;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::error::ErrorCode;

use crate::approvals::Approval;
use crate::arguments::UserArguments;
use crate::connection::Connection;
use crate::credentials::{self, Password, Role};
use crate::public_keys;
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;
use crate::tokens;

#[derive(clap::Args)]
pub(crate) struct RegisterKey {
    #[command(flatten)]
    key: NewKeyFile,
    #[command(flatten)]
    approval: Approval,
}

#[derive(Serialize)]
struct Registered<'r> {
    username: &'r str,
    role: &'static str,
    fingerprint: String,
    /// The file that `account set-approvers` takes.
    #[serde(rename = "public-key-file", skip_serializing_if = "Option::is_none")]
    public_key_file: Option<String>,
}

#[derive(clap::Subcommand)]
pub(crate) enum ChangeMfa {
    /// Use the token-sign strategy
    TokenSign {
        #[command(flatten)]
        target: UserArguments,
        /// Also set a new password. Other users of this machine can see it in the process list
        #[arg(long, allow_hyphen_values = true, value_parser = Password::read)]
        change_password: Option<Password>,
        #[command(flatten)]
        key: MfaAction,
        /// Also use the key for quorum approval; this is always the case, as a user has one key for
        /// both
        #[arg(long)]
        change_quorum: bool,
        #[command(flatten)]
        approval: Approval,
    },
}

#[derive(clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct MfaAction {
    /// Enable MFA: the token file to write, for the user to sign
    #[arg(long, value_name = "FILE")]
    token: Option<PathBuf>,
    /// Disable MFA
    #[arg(long)]
    deregister: bool,
}

#[derive(clap::Subcommand)]
pub(crate) enum ChangeQuorum {
    /// Use the token-sign strategy
    #[command(subcommand)]
    TokenSign(Register),
}

#[derive(clap::Subcommand)]
pub(crate) enum Register {
    /// Register your public key for quorum approval
    Register {
        /// The public key, a PEM file
        #[arg(long, value_name = "FILE")]
        public_key: PathBuf,
        /// The signed token file from quorum token-sign generate --service registration
        #[arg(long, value_name = "FILE")]
        signed_token: PathBuf,
        #[command(flatten)]
        approval: Approval,
    },
}

impl RegisterKey {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let connection = session.logged_in()?;
        let key = self.key.load_or_create();
        let key = key.map_err(|error| CommandError::new(error.to_string()))?;
        let public = key.public.spki();
        let token = connection.call(&api::NewToken {
            service: api::Service::Registration,
            key: 0,
        })?;
        // Anything else is no token, and must not be signed unseen.
        if token.data.len() != api::TOKEN_LENGTH {
            return Err(ErrorCode::GeneralError.into());
        }
        let signature = sign_digest(&key.private, &sha256(&[&token.data]));
        let signature = signature.map_err(|_| ErrorCode::PublicKeyInvalid)?;
        let user = set_own_key(connection, public, &signature, &self.approval)?;
        let public_file = self.key.file.public_file_of(&key);
        Response::success(&Registered {
            username: &user.username,
            role: user.role.name(),
            fingerprint: key.public.fingerprint().to_string(),
            public_key_file: public_file.map(|path| path.display().to_string()),
        })
    }
}

impl ChangeMfa {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let Self::TokenSign {
            target,
            change_password,
            key,
            approval,
            ..
        } = self;
        let connection = session.logged_in()?;
        if let Some(password) = change_password {
            super::check_password(connection, &credentials::new_password(Some(password))?)?;
            check_single_approval_suffices(connection, target, approval)?;
        }
        match &key.token {
            Some(token) => {
                let digest = connection.call(&api::NewChallenge {})?.digest;
                let signature = tokens::request_signature(token, &digest)?;
                let public = tokens::prompt_path("Enter public key PEM file path")?;
                let public =
                    public.ok_or_else(|| CommandError::new("No public key file was entered"))?;
                let public = public_key(&public)?;
                set_key(connection, target, (&public, &signature), true, approval)?;
            }
            None => deregister(connection, target, approval)?,
        }
        if let Some(password) = change_password {
            let password = credentials::new_password(Some(password))?;
            super::change_password(connection, target, &password, &Approval::default())?;
        }
        target.response()
    }
}

/// Refuses to change both the key and the password of another user under a quorum. They are
/// separate HSM commands, and each consumes an approval.
pub(super) fn check_single_approval_suffices(
    connection: &Connection,
    target: &UserArguments,
    approval: &Approval,
) -> Result<(), CommandError> {
    let is_self = connection.is(target.role, &target.username);
    let policies = connection.call(&api::GetPolicies {})?;
    let needed = match target.role {
        Role::Admin => policies.user.max(policies.quorum).max(policies.cluster),
        Role::CryptoUser => policies.user,
    };
    // The quorum of a key also calls for approvals, and the policies do not show it.
    match is_self || needed == 0 && !approval.is_given() {
        true => Ok(()),
        false => Err(CommandError::new(
            "Each approval covers one change: change this user's password and key with separate commands",
        )),
    }
}

/// Removes a user's key, which disables both MFA and quorum approval.
pub(super) fn deregister(
    connection: &Connection,
    target: &UserArguments,
    approval: &Approval,
) -> Result<(), CommandError> {
    set_key(connection, target, (&[], &[]), false, approval)
}

impl ChangeQuorum {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        let Self::TokenSign(Register::Register {
            public_key: path,
            signed_token,
            approval,
        }) = self;
        let connection = session.logged_in()?;
        let signature = tokens::read_proof(signed_token)?;
        set_own_key(connection, &public_key(path)?, &signature, approval)?.response()
    }
}

/// Registers the key of the logged-in user, and returns that user.
fn set_own_key(
    connection: &Connection,
    public: &[u8],
    signature: &[u8],
    approval: &Approval,
) -> Result<UserArguments, CommandError> {
    let current = connection.user.as_ref().ok_or(ErrorCode::UserNotLoggedIn)?;
    let target = UserArguments {
        username: current.name.clone(),
        role: current.role,
    };
    let users = connection.list_users()?;
    let is_self =
        |user: &&api::User| user.name == target.username && Role::from(user.role) == target.role;
    // The key serves both purposes, so a user with MFA keeps it.
    let is_for_login = users.iter().find(is_self).is_some_and(|user| user.has_mfa);
    set_key(
        connection,
        &target,
        (public, signature),
        is_for_login,
        approval,
    )?;
    Ok(target)
}

fn set_key(
    connection: &Connection,
    target: &UserArguments,
    (public, signature): (&[u8], &[u8]),
    is_for_login: bool,
    approval: &Approval,
) -> Result<(), CommandError> {
    approval.call(
        connection,
        &api::SetMfaKey {
            role: target.role.into(),
            name: target.username.as_bytes(),
            public,
            is_for_login,
            signature,
        },
    )
}

/// Reads the public key in a PEM file as a DER SubjectPublicKeyInfo.
fn public_key(path: &Path) -> Result<Vec<u8>, CommandError> {
    let keys = public_keys::in_file(path).map_err(|error| {
        CommandError::new(format!(
            "{error}; `openssl pkey -in PRIVATE_KEY -pubout` writes the expected file"
        ))
    })?;
    let [key] = keys.as_slice() else {
        return Err(CommandError::new(format!(
            "{}: the file contains more than one key",
            path.display()
        )));
    };
    Ok(key.clone())
}

//! `user change-mfa` and `user change-quorum`. A user has one RSA key for both MFA and quorum
//! approval. The HSM stores only its public half.

use std::path::{Path, PathBuf};

use strongroom_hsm_api::application as api;

use super::answer::{Outcome, Refused};
use super::credentials::{self, Password, Role};
use super::session::{Connected, Session};
use super::tokens;
use super::user::{self, Who};
use crate::commands::audit::keys;

#[derive(clap::Subcommand)]
pub(super) enum ChangeMfa {
    /// Use the token-sign strategy
    TokenSign {
        #[command(flatten)]
        who: Who,
        /// Also set a new password. Other users of this machine can see it in the process list
        #[arg(long, allow_hyphen_values = true, value_parser = Password::read)]
        change_password: Option<Password>,
        #[command(flatten)]
        key: Key,
        /// Also use the key for quorum approval; this is always the case, as a user has one key for
        /// both
        #[arg(long)]
        change_quorum: bool,
        #[command(flatten)]
        approval: super::quorum::Approval,
    },
}

#[derive(clap::Args)]
#[group(required = true, multiple = false)]
pub(super) struct Key {
    /// Enable MFA: the token file to write, for the user to sign
    #[arg(long, value_name = "FILE")]
    token: Option<PathBuf>,
    /// Disable MFA
    #[arg(long)]
    deregister: bool,
}

#[derive(clap::Subcommand)]
pub(super) enum ChangeQuorum {
    /// Use the token-sign strategy
    #[command(subcommand)]
    TokenSign(Register),
}

#[derive(clap::Subcommand)]
pub(super) enum Register {
    /// Register your public key for quorum approval
    Register {
        /// The public key, a PEM file
        #[arg(long, value_name = "FILE")]
        public_key: PathBuf,
        /// The signed token file from quorum token-sign generate --service registration
        #[arg(long, value_name = "FILE")]
        signed_token: PathBuf,
    },
}

impl ChangeMfa {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        let Self::TokenSign {
            who,
            change_password,
            key,
            approval,
            ..
        } = self;
        let connected = session.logged_in()?;
        if let Some(password) = change_password {
            user::check_password(connected, &credentials::chosen(Some(password))?)?;
            require_one_approval_is_enough(connected, who)?;
        }
        match &key.token {
            Some(token) => {
                let digest = connected.call(&api::NewChallenge {})?.digest;
                let signature = tokens::have_signed(token, &digest)?;
                let public = tokens::file("Enter public key PEM file path")?;
                let public = public.ok_or_else(|| Refused::new("No public key file was entered"))?;
                let public = public_key(&public)?;
                approval.hand_over(connected)?;
                set(connected, who, &public, true, &signature)?;
            }
            None => {
                approval.hand_over(connected)?;
                deregister(connected, who)?;
            }
        }
        if let Some(password) = change_password {
            let password = credentials::chosen(Some(password))?;
            user::change_password(connected, who, &password)?;
        }
        who.answer()
    }
}

/// Refuses to change both the key and the password of another user under a quorum. They are
/// separate HSM commands, and each consumes an approval.
pub(super) fn require_one_approval_is_enough(
    connected: &Connected,
    who: &Who,
) -> Result<(), Refused> {
    let is_own = connected.is(who.role, &who.username);
    let policies = connected.call(&api::GetPolicies {})?;
    let needed = match who.role {
        Role::Admin => policies.user.max(policies.quorum).max(policies.cluster),
        Role::CryptoUser => policies.user,
    };
    match is_own || needed == 0 {
        true => Ok(()),
        false => Err(Refused::new(
            "Each approval covers one change: change this user's password and key with separate commands",
        )),
    }
}

/// Removes a user's key, which disables both MFA and quorum approval.
pub(super) fn deregister(connected: &Connected, who: &Who) -> Result<(), Refused> {
    set(connected, who, &[], false, &[])
}

impl ChangeQuorum {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        let Self::TokenSign(Register::Register {
            public_key: path,
            signed_token,
        }) = self;
        let connected = session.logged_in()?;
        let own = connected.user.as_ref();
        let own = own.ok_or(strongroom_hsm_api::error::ErrorCode::UserNotLoggedIn)?;
        let who = Who {
            username: own.name.clone(),
            role: own.role,
        };
        let users = user::all(&connected.hsm)?;
        let is_own =
            |user: &&api::User| user.name == who.username && Role::from(user.role) == who.role;
        // The key serves both purposes, so a user with MFA keeps it.
        let is_for_login = users.iter().find(is_own).is_some_and(|user| user.has_mfa);
        let signature = tokens::read_proof(signed_token)?;
        set(
            connected,
            &who,
            &public_key(path)?,
            is_for_login,
            &signature,
        )?;
        who.answer()
    }
}

fn set(
    connected: &Connected,
    who: &Who,
    public: &[u8],
    is_for_login: bool,
    signature: &[u8],
) -> Result<(), Refused> {
    connected.call(&api::SetMfaKey {
        role: who.role.into(),
        name: who.username.as_bytes(),
        public,
        is_for_login,
        signature,
    })
}

/// Reads the public key in a PEM file as a DER SubjectPublicKeyInfo.
fn public_key(path: &Path) -> Result<Vec<u8>, Refused> {
    let keys = keys::in_file(path).map_err(|error| {
        Refused::new(format!(
            "{error}; `openssl pkey -in PRIVATE_KEY -pubout` writes the expected file"
        ))
    })?;
    let [key] = keys.as_slice() else {
        return Err(Refused::new(format!(
            "{}: the file contains more than one key",
            path.display()
        )));
    };
    Ok(key.clone())
}

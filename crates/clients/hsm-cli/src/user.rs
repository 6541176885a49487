//! `user` and its subcommands.

mod mfa;

use serde::Serialize;
use strongroom_base::Secret;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::error::ErrorCode;

use super::approvals::Approval;
use super::arguments::UserArguments;
use super::connection::{Connection, mfa_required};
use super::credentials::{self, Credentials, Password, Role};
use super::replicate;
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use super::user_info::{APPLIANCE_USER, UNACTIVATED_ADMIN, UserInfo};

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// List the users of the cluster
    List,
    /// Create a user
    Create {
        #[command(flatten)]
        target: UserArguments,
        #[command(flatten)]
        password: NewPassword,
        #[command(flatten)]
        approval: Approval,
    },
    /// Delete a user
    Delete {
        #[command(flatten)]
        target: UserArguments,
        #[command(flatten)]
        approval: Approval,
    },
    /// Change the password of a user, which also unlocks the user
    ChangePassword {
        #[command(flatten)]
        target: UserArguments,
        #[command(flatten)]
        password: NewPassword,
        /// Also disable MFA for the user
        #[arg(long)]
        deregister_mfa: bool,
        /// Also remove the user's quorum key, which is the same key as for MFA
        #[arg(long)]
        deregister_quorum: bool,
        #[command(flatten)]
        approval: Approval,
    },
    /// Unlock a user after failed logins; its password stays, and its applications stay logged in
    Unlock {
        #[command(flatten)]
        target: UserArguments,
        #[command(flatten)]
        approval: Approval,
    },
    /// Copy a user, including the password, to a cloned cluster
    Replicate(replicate::ReplicateUser),
    /// Enable or disable multi-factor authentication (MFA) for a user
    #[command(subcommand)]
    ChangeMfa(mfa::ChangeMfa),
    /// Register your key for approvals, and create it if you have none
    RegisterKey(mfa::RegisterKey),
    /// Register a public key for approvals with a signed token, as AWS's CLI does
    #[command(subcommand)]
    ChangeQuorum(mfa::ChangeQuorum),
}

#[derive(clap::Args)]
pub(super) struct NewPassword {
    /// The new password; prompted for if omitted. Other users of this machine can see it in the
    /// process list
    #[arg(long, allow_hyphen_values = true, value_parser = Password::read)]
    password: Option<Password>,
}

#[derive(Serialize)]
struct Users<'u> {
    users: Vec<UserInfo<'u>>,
}

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        match self {
            Self::List => list(session),
            Self::Create {
                target,
                password,
                approval,
            } => {
                let connection = session.logged_in()?;
                let password = credentials::new_password(password.password.as_ref())?;
                approval.call(
                    connection,
                    &api::CreateUser {
                        role: target.role.into(),
                        name: target.username.as_bytes(),
                        password: password.expose().as_bytes(),
                    },
                )?;
                target.response()
            }
            Self::Delete { target, approval } => {
                let connection = session.logged_in()?;
                check_is_other(connection, target.role, &target.username)?;
                approval.call(
                    connection,
                    &api::DeleteUser {
                        role: target.role.into(),
                        name: target.username.as_bytes(),
                    },
                )?;
                target.response()
            }
            Self::ChangePassword {
                target,
                password,
                deregister_mfa,
                deregister_quorum,
                approval,
            } => {
                let connection = session.logged_in()?;
                let removes_key = *deregister_mfa || *deregister_quorum;
                if removes_key {
                    mfa::check_single_approval_suffices(connection, target, approval)?;
                }
                let password = credentials::new_password(password.password.as_ref())?;
                if removes_key {
                    check_password(connection, &password)?;
                    mfa::deregister(connection, target, approval)?;
                    change_password(connection, target, &password, &Approval::default())?;
                } else {
                    change_password(connection, target, &password, approval)?;
                }
                target.response()
            }
            Self::Unlock { target, approval } => {
                let connection = session.logged_in()?;
                approval.call(
                    connection,
                    &api::UnlockUser {
                        role: target.role.into(),
                        name: target.username.as_bytes(),
                    },
                )?;
                target.response()
            }
            Self::Replicate(arguments) => arguments.run(session),
            Self::RegisterKey(arguments) => arguments.run(session),
            Self::ChangeMfa(command) => command.run(session),
            Self::ChangeQuorum(command) => command.run(session),
        }
    }
}

/// Refuses the deletion of the logged-in admin, for which the HSM has no error code of its own.
pub(super) fn check_is_other(
    connection: &Connection,
    role: Role,
    name: &str,
) -> Result<(), CommandError> {
    if connection.is_admin() && connection.is(role, name) {
        return Err(CommandError::new(
            "You cannot delete yourself: log in as another admin",
        ));
    }
    Ok(())
}

/// Applies the HSM's password rules in advance, so that a two-step command does not fail halfway.
fn check_password(connection: &Connection, password: &Secret<String>) -> Result<(), ErrorCode> {
    let length_min = match connection.greeting.is_for_development {
        true => api::PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
        false => api::PASSWORD_LENGTH_MIN,
    };
    let lengths = length_min..=api::PASSWORD_LENGTH_MAX;
    match password.expose() {
        text if !lengths.contains(&text.len()) => Err(ErrorCode::PinLengthRange),
        text if text.contains(char::is_control) => Err(ErrorCode::PinInvalid),
        _ => Ok(()),
    }
}

/// Changes a user's password. Users who change their own stay logged in, unless they need MFA.
pub(super) fn change_password(
    connection: &mut Connection,
    target: &UserArguments,
    password: &Secret<String>,
    approval: &Approval,
) -> Result<(), CommandError> {
    approval.call(
        connection,
        &api::ChangePassword {
            role: target.role.into(),
            name: target.username.as_bytes(),
            current: connection.current_password(target.role, &target.username),
            password: password.expose().as_bytes(),
        },
    )?;
    if connection.is(target.role, &target.username) {
        // The HSM has ended all logins that used the old password.
        let _logged_out = connection.log_out();
        let credentials = Credentials {
            role: target.role,
            name: target.username.clone(),
            password: Secret::new(password.expose().clone()),
        };
        let _logged_in = connection.log_in(&credentials, mfa_required);
    }
    Ok(())
}

fn list(session: &mut Session) -> CommandResult {
    let connection = session.cluster()?;
    let users = connection.list_users()?;
    let mut listed: Vec<_> = users.iter().map(UserInfo::from).collect();
    if !connection.greeting.is_activated {
        listed.push(UNACTIVATED_ADMIN);
    }
    listed.push(APPLIANCE_USER);
    Response::success(&Users { users: listed })
}

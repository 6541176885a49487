//! `login` and `logout`.

use std::path::PathBuf;

use super::connection::mfa_required;
use super::credentials::{self, Credentials, Password, Role};
use super::response::{CommandError, CommandResult, Response};
use super::session::Session;
use super::tokens;
use super::user_info::UserName;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The name of the user
    #[arg(long)]
    username: String,
    /// The role of the user; required if an admin and a crypto user share the name
    #[arg(long, value_enum)]
    role: Option<Role>,
    /// The password; prompted for if omitted. Other users of this machine can see it in the process
    /// list
    #[arg(long, allow_hyphen_values = true, value_parser = Password::read)]
    password: Option<Password>,
    #[command(subcommand)]
    mfa: Option<Mfa>,
}

/// The MFA strategy of a login.
#[derive(clap::Subcommand)]
enum Mfa {
    /// Log in with MFA, by signing a token with the key that user change-mfa registered
    MfaTokenSign {
        /// The token file to write, for you to sign
        #[arg(long, value_name = "FILE")]
        token: PathBuf,
    },
}

impl Arguments {
    pub(super) fn run(&self, session: &mut Session) -> CommandResult {
        session.discard_credentials();
        let connection = session.cluster()?;
        let role = match self.role {
            Some(role) => role,
            None => role_of(&self.username, &connection.list_users()?)?,
        };
        let credentials = Credentials {
            role,
            name: self.username.clone(),
            password: credentials::password(self.password.as_ref())?,
        };
        let user = connection.log_in(&credentials, |digest| match &self.mfa {
            Some(Mfa::MfaTokenSign { token }) => tokens::request_signature(token, digest),
            None => mfa_required(digest),
        })?;
        Response::success(&UserName::from(user))
    }
}

/// Returns the role of the only user with this name.
fn role_of(
    name: &str,
    users: &[strongroom_key_protocol::application::User],
) -> Result<Role, CommandError> {
    let mut matching = users
        .iter()
        .filter(|user| user.name.eq_ignore_ascii_case(name));
    match (matching.next(), matching.next()) {
        (Some(user), None) => Ok(user.role.into()),
        (None, _) => Err(CommandError::new(format!("There is no user {name}"))),
        (Some(_), Some(_)) => Err(CommandError::new(format!(
            "Both an admin and a crypto user are named {name}: add --role"
        ))),
    }
}

pub(super) fn log_out(session: &mut Session) -> CommandResult {
    session.discard_credentials();
    session.cluster()?.log_out()?;
    Response::success(&"Logout successful")
}

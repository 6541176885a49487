//! `login` and `logout`.

use std::path::PathBuf;

use serde::Serialize;

use super::answer::{Answer, Outcome, Refused};
use super::credentials::{self, Credentials, Password, Role};
use super::session::{self, Session, User};
use super::{tokens, user};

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
    factor: Option<Factor>,
}

/// The MFA strategy of a login.
#[derive(clap::Subcommand)]
enum Factor {
    /// Log in with MFA, by signing a token with the key that user change-mfa registered
    MfaTokenSign {
        /// The token file to write, for you to sign
        #[arg(long, value_name = "FILE")]
        token: PathBuf,
    },
}

/// A user's name and role in a response.
#[derive(Serialize)]
pub(super) struct Named<'u> {
    username: &'u str,
    role: &'static str,
}

impl<'u> Named<'u> {
    pub(super) fn new(username: &'u str, role: Role) -> Self {
        Self {
            username,
            role: role.name(),
        }
    }
}

impl<'u> From<&'u User> for Named<'u> {
    fn from(user: &'u User) -> Self {
        Self::new(&user.name, user.role)
    }
}

impl Arguments {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        session.forget_credentials();
        let connected = session.cluster()?;
        let role = match self.role {
            Some(role) => role,
            None => role_of(&self.username, &user::all(&connected.hsm)?)?,
        };
        let credentials = Credentials {
            role,
            name: self.username.clone(),
            password: credentials::present(self.password.as_ref())?,
        };
        let user = connected.log_in(&credentials, |digest| match &self.factor {
            Some(Factor::MfaTokenSign { token }) => tokens::have_signed(token, digest),
            None => session::must_sign(digest),
        })?;
        Answer::of(&Named::from(user))
    }
}

/// Returns the role of the only user with this name.
fn role_of(name: &str, users: &[strongroom_hsm_api::application::User]) -> Result<Role, Refused> {
    let mut named = users
        .iter()
        .filter(|user| user.name.eq_ignore_ascii_case(name));
    match (named.next(), named.next()) {
        (Some(user), None) => Ok(user.role.into()),
        (None, _) => Err(Refused::new(format!("There is no user {name}"))),
        (Some(_), Some(_)) => Err(Refused::new(format!(
            "Both an admin and a crypto user are named {name}: add --role"
        ))),
    }
}

pub(super) fn log_out(session: &mut Session) -> Outcome {
    session.forget_credentials();
    session.cluster()?.log_out()?;
    Answer::of(&"Logout successful")
}

//! `user` and its subcommands.

use serde::Serialize;
use strongroom_base::Secret;
use strongroom_hsm_api::application as api;
use strongroom_hsm_api::error::ErrorCode;
use strongroom_hsm_client::Hsm;

use super::answer::{Answer, Outcome, Refused};
use super::credentials::{self, Credentials, Password, Role};
use super::factor;
use super::login::Named;
use super::quorum::Approval;
use super::replicate;
use super::session::{self, Connected, Session};

/// The user with which AWS synchronizes the HSMs of a cluster. Strongroom does not need it, but
/// programs expect it in the list.
const APPLIANCE_USER: Listed<'static> = Listed {
    username: "app_user",
    role: "internal(APPLIANCE_USER)",
    locked: "false",
    mfa: &[],
    quorum: &[],
    cluster_coverage: "full",
};

#[derive(clap::Subcommand)]
pub(super) enum Command {
    /// List the users of the cluster
    List,
    /// Create a user
    Create {
        #[command(flatten)]
        who: Who,
        #[command(flatten)]
        password: NewPassword,
        #[command(flatten)]
        approval: Approval,
    },
    /// Delete a user
    Delete {
        #[command(flatten)]
        who: Who,
        #[command(flatten)]
        approval: Approval,
    },
    /// Change the password of a user, which also unlocks the user
    ChangePassword {
        #[command(flatten)]
        who: Who,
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
    /// Copy a user, including the password, to a cloned cluster
    Replicate(replicate::OfUser),
    /// Enable or disable multi-factor authentication (MFA) for a user
    #[command(subcommand)]
    ChangeMfa(factor::ChangeMfa),
    /// Register your public key for quorum approval
    #[command(subcommand)]
    ChangeQuorum(factor::ChangeQuorum),
}

#[derive(clap::Args)]
pub(super) struct Who {
    /// The name of the user: letters, digits, underscores and hyphens; not case-sensitive
    #[arg(long)]
    pub(super) username: String,
    /// The role of the user
    #[arg(long, value_enum)]
    pub(super) role: Role,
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
    users: Vec<Listed<'u>>,
}

#[derive(Clone, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) struct Listed<'u> {
    username: &'u str,
    role: &'static str,
    locked: &'static str,
    mfa: &'static [Strategy],
    quorum: &'static [Strategy],
    cluster_coverage: &'static str,
}

#[derive(Serialize)]
struct Strategy {
    strategy: &'static str,
    status: &'static str,
}

/// The only strategy for MFA and quorum approval.
const TOKEN_SIGN: &[Strategy] = &[Strategy {
    strategy: "token-sign",
    status: "enabled",
}];

impl Command {
    pub(super) fn run(&self, session: &mut Session) -> Outcome {
        match self {
            Self::List => list(session),
            Self::Create {
                who,
                password,
                approval,
            } => {
                let connected = session.logged_in()?;
                let password = credentials::chosen(password.password.as_ref())?;
                approval.hand_over(connected)?;
                connected.call(&api::CreateUser {
                    role: who.role.into(),
                    name: who.username.as_bytes(),
                    password: password.expose().as_bytes(),
                })?;
                who.answer()
            }
            Self::Delete { who, approval } => {
                let connected = session.logged_in()?;
                if connected.is_admin() && connected.is(who.role, &who.username) {
                    return Err(Refused::new(
                        "You cannot delete yourself: log in as another admin",
                    ));
                }
                approval.hand_over(connected)?;
                connected.call(&api::DeleteUser {
                    role: who.role.into(),
                    name: who.username.as_bytes(),
                })?;
                who.answer()
            }
            Self::ChangePassword {
                who,
                password,
                deregister_mfa,
                deregister_quorum,
                approval,
            } => {
                let connected = session.logged_in()?;
                let ends_factor = *deregister_mfa || *deregister_quorum;
                if ends_factor {
                    factor::require_one_approval_is_enough(connected, who)?;
                }
                let password = credentials::chosen(password.password.as_ref())?;
                approval.hand_over(connected)?;
                if ends_factor {
                    check_password(connected, &password)?;
                    factor::deregister(connected, who)?;
                }
                change_password(connected, who, &password)?;
                who.answer()
            }
            Self::Replicate(arguments) => arguments.run(session),
            Self::ChangeMfa(command) => command.run(session),
            Self::ChangeQuorum(command) => command.run(session),
        }
    }
}

impl Who {
    /// Returns the response of a command that has changed this user.
    pub(super) fn answer(&self) -> Outcome {
        Answer::of(&Named::new(&self.username.to_ascii_lowercase(), self.role))
    }
}

/// Applies the HSM's password rules in advance, so that a two-step command does not fail halfway.
pub(super) fn check_password(
    connected: &Connected,
    password: &Secret<String>,
) -> Result<(), ErrorCode> {
    let shortest = match connected.greeting.is_for_development {
        true => api::PASSWORD_LENGTH_MIN_IN_DEVELOPMENT,
        false => api::PASSWORD_LENGTH_MIN,
    };
    let lengths = shortest..=api::PASSWORD_LENGTH_MAX;
    match password.expose() {
        text if !lengths.contains(&text.len()) => Err(ErrorCode::PinLengthRange),
        text if text.contains(char::is_control) => Err(ErrorCode::PinInvalid),
        _ => Ok(()),
    }
}

/// Changes a user's password. Users who change their own stay logged in, unless they need MFA.
pub(super) fn change_password(
    connected: &mut Connected,
    who: &Who,
    password: &Secret<String>,
) -> Result<(), Refused> {
    connected.call(&api::ChangePassword {
        role: who.role.into(),
        name: who.username.as_bytes(),
        current: connected.present_password(who.role, &who.username),
        password: password.expose().as_bytes(),
    })?;
    if connected.is(who.role, &who.username) {
        // The HSM has ended all logins that used the old password.
        let _ended = connected.log_out();
        let credentials = Credentials {
            role: who.role,
            name: who.username.clone(),
            password: Secret::new(password.expose().clone()),
        };
        let _again = connected.log_in(&credentials, session::must_sign);
    }
    Ok(())
}

/// Lists all users of the cluster.
pub(super) fn all(hsm: &Hsm) -> Result<Vec<api::User>, Refused> {
    let mut users: Vec<api::User> = Vec::new();
    loop {
        let after = users.last().map_or(0, |user| user.id);
        let answer = hsm.call(&api::ListUsers { after })?;
        let (more, is_last) = (answer.users.0, !answer.has_more);
        let is_last = is_last || more.is_empty();
        users.extend(more);
        if is_last {
            return Ok(users);
        }
    }
}

fn list(session: &mut Session) -> Outcome {
    let connected = session.cluster()?;
    let users = all(&connected.hsm)?;
    let mut listed: Vec<_> = users.iter().map(Listed::from).collect();
    if !connected.greeting.is_activated {
        listed.push(Listed {
            username: "admin",
            role: "unactivated-admin",
            ..APPLIANCE_USER
        });
    }
    listed.push(APPLIANCE_USER);
    Answer::of(&Users { users: listed })
}

impl<'u> From<&'u api::User> for Listed<'u> {
    fn from(user: &'u api::User) -> Self {
        Self {
            username: &user.name,
            role: Role::from(user.role).name(),
            // AWS also reports this as a string.
            locked: match user.is_locked {
                true => "true",
                false => "false",
            },
            mfa: if user.has_mfa { TOKEN_SIGN } else { &[] },
            quorum: if user.can_approve { TOKEN_SIGN } else { &[] },
            ..APPLIANCE_USER
        }
    }
}

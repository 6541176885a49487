//! Roles and passwords, from arguments, the environment or a prompt. Passwords are never saved,
//! printed or included in an error.

use std::sync::Arc;

use clap::ValueEnum;
use strongroom_base::{Secret, input};
use strongroom_key_protocol::application;

use super::response::CommandError;
use crate::terminal;

/// The environment variables that single commands log in with.
const VARIABLES: [&str; 2] = ["CLOUDHSM_ROLE", "CLOUDHSM_PIN"];
/// Their counterparts for the destination cluster of a replication.
const DESTINATION_VARIABLES: [&str; 2] = ["DESTINATION_CLOUDHSM_ROLE", "DESTINATION_CLOUDHSM_PIN"];

/// The role of a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Role {
    /// Creates and uses keys
    CryptoUser,
    /// Manages users
    Admin,
}

impl Role {
    /// Returns the name used in arguments and responses.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::CryptoUser => "crypto-user",
            Self::Admin => "admin",
        }
    }
}

impl From<Role> for application::Role {
    fn from(role: Role) -> Self {
        match role {
            Role::CryptoUser => Self::CryptoUser,
            Role::Admin => Self::Admin,
        }
    }
}

impl From<application::Role> for Role {
    fn from(role: application::Role) -> Self {
        match role {
            application::Role::CryptoUser => Self::CryptoUser,
            application::Role::Admin => Self::Admin,
        }
    }
}

/// A password from the command line.
#[derive(Clone)]
pub(super) struct Password(Arc<Secret<String>>);

impl Password {
    /// Accepts any argument.
    #[allow(
        clippy::unnecessary_wraps,
        reason = "clap's value parsers return a Result"
    )]
    pub(super) fn read(argument: &str) -> Result<Self, std::convert::Infallible> {
        Ok(Self(Arc::new(Secret::new(argument.to_owned()))))
    }

    fn copy(&self) -> Secret<String> {
        Secret::new(self.0.expose().clone())
    }
}

/// Returns the password argument, or prompts for a password.
pub(super) fn password(argument: Option<&Password>) -> Result<Secret<String>, CommandError> {
    match argument {
        Some(password) => Ok(password.copy()),
        None => prompt_for("Enter password"),
    }
}

/// Returns the password argument, or prompts twice for a new password.
pub(super) fn new_password(argument: Option<&Password>) -> Result<Secret<String>, CommandError> {
    if let Some(password) = argument {
        return Ok(password.copy());
    }
    let password = prompt_for("Enter password")?;
    let confirmation = prompt_for("Confirm password")?;
    match password.matches(confirmation.expose().as_bytes()) {
        true => Ok(password),
        false => Err(CommandError::new("The passwords do not match")),
    }
}

fn prompt_for(prompt: &str) -> Result<Secret<String>, CommandError> {
    terminal::secret(prompt, None).map_err(|error| CommandError::new(error.to_string()))
}

/// The credentials of a login.
pub(super) struct Credentials {
    pub(super) role: Role,
    pub(super) name: String,
    pub(super) password: Secret<String>,
}

impl Credentials {
    /// Reads the credentials from the environment, if they are set.
    pub(super) fn from_environment() -> Result<Option<Self>, CommandError> {
        Self::from_variables(VARIABLES)
    }

    /// Reads the credentials for the destination of a replication from the environment.
    pub(super) fn for_destination() -> Result<Option<Self>, CommandError> {
        Self::from_variables(DESTINATION_VARIABLES)
    }

    fn from_variables(names: [&'static str; 2]) -> Result<Option<Self>, CommandError> {
        let [role_variable, pin_variable] = names;
        let variable = |name| {
            let value = std::env::var_os(name).and_then(|value| value.into_string().ok());
            value.filter(|value| !value.is_empty())
        };
        let (role, pin) = (
            variable(role_variable),
            variable(pin_variable).map(Secret::new),
        );
        match (role, pin) {
            (None, None) => Ok(None),
            (Some(role), Some(pin)) => Self::read(names, &role, &pin).map(Some),
            _ => Err(CommandError::new(format!(
                "{role_variable} and {pin_variable} must be set together"
            ))),
        }
    }

    fn read(
        [role_variable, pin_variable]: [&'static str; 2],
        role: &str,
        pin: &Secret<String>,
    ) -> Result<Self, CommandError> {
        let role = Role::from_str(input::trim(role), true).map_err(|_| {
            CommandError::new(format!("{role_variable} must be admin or crypto-user"))
        })?;
        let parts = pin.expose().trim_end_matches(['\r', '\n']).split_once(':');
        let (name, password) = parts.ok_or_else(|| {
            CommandError::new(format!("{pin_variable} must be username:password"))
        })?;
        Ok(Self {
            role,
            name: name.to_owned(),
            password: Secret::new(password.to_owned()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{Credentials, Role, Secret, VARIABLES};

    #[test]
    fn a_pin_is_split_at_its_first_colon() {
        let read =
            |role, pin: &str| Credentials::read(VARIABLES, role, &Secret::new(pin.to_owned()));
        let credentials = read("Crypto-User\r", "alice:a:b\r").ok().unwrap();
        assert_eq!(credentials.role, Role::CryptoUser);
        assert_eq!(credentials.name, "alice");
        assert_eq!(credentials.password.expose(), "a:b");
        for (role, pin) in [("CU", "alice:secret"), ("admin", "secret")] {
            let error = read(role, pin).err().unwrap().to_string();
            assert!(!error.contains("secret"), "{error}");
        }
    }
}

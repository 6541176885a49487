//! Arguments that several commands share.

use std::path::PathBuf;

use super::connection::Connection;
use super::credentials::Role;
use super::files;
use super::filter::{self, Condition};
use super::response::{CommandError, CommandResult, Response};
use super::user_info::UserName;

/// Selects a key.
#[derive(clap::Args)]
pub(super) struct Filter {
    /// Select the key by key-reference=0x…, or by one or more attr.NAME=VALUE
    #[arg(long, num_args = 1.., required = true, value_name = "FILTER")]
    pub(super) filter: Vec<Condition>,
}

impl Filter {
    /// See [`find_handle`].
    pub(super) fn find_handle(&self, connection: &Connection) -> Result<u64, CommandError> {
        find_handle(connection, &self.filter)
    }
}

/// Returns the handle of the only matching key. Admins can select keys only by reference.
pub(super) fn find_handle(
    connection: &Connection,
    conditions: &[Condition],
) -> Result<u64, CommandError> {
    match conditions {
        [Condition::Reference(key)] if connection.is_admin() => Ok(*key),
        _ if connection.is_admin() => Err(CommandError::new(
            "Admins can select keys only by key-reference=0x…: use that, or log in as a crypto user",
        )),
        _ => Ok(filter::find_one(&connection.hsm, conditions)?.handle),
    }
}

/// Selects a user.
#[derive(clap::Args)]
pub(super) struct UserArguments {
    /// The name of the user: letters, digits, underscores and hyphens; not case-sensitive
    #[arg(long)]
    pub(super) username: String,
    /// The role of the user
    #[arg(long, value_enum)]
    pub(super) role: Role,
}

impl UserArguments {
    /// Returns the response of a command that has changed this user.
    pub(super) fn response(&self) -> CommandResult {
        Response::success(&UserName::new(
            &self.username.to_ascii_lowercase(),
            self.role,
        ))
    }
}

/// Input data, given as an argument or a file.
#[derive(clap::Args)]
#[group(required = true, multiple = false)]
pub(super) struct Data {
    /// The data, in base64
    #[arg(long)]
    data: Option<String>,
    /// A file that contains the data
    #[arg(long, value_name = "FILE")]
    data_path: Option<PathBuf>,
}

impl Data {
    pub(super) fn read(&self) -> Result<Vec<u8>, CommandError> {
        files::read_argument(self.data.as_deref(), self.data_path.as_deref())
    }
}

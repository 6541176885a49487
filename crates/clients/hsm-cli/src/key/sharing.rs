//! Key sharing and key quorum values: `key share`, `key unshare` and the options of new keys.

use strongroom_key_protocol::application::{self as api, QUORUM_MAX};
use strongroom_key_protocol::attribute::{self as cka, AttributeSet};

use crate::approvals::Approval;
use crate::arguments::{Filter, UserArguments};
use crate::connection::Connection;
use crate::credentials::Role;
use crate::filter;
use crate::response::{CommandError, CommandResult, Response};
use crate::session::Session;

/// The sharing options of a new secret or unwrapped key.
#[derive(Default, clap::Args)]
pub(crate) struct Sharing {
    /// Crypto users to share the key with
    #[arg(long, num_args = 1.., value_name = "USERNAME")]
    share_crypto_users: Vec<String>,
    /// The number of the key's users who must approve changing, exporting or deleting it: 2 to 8
    #[arg(long)]
    manage_key_quorum_value: Option<u8>,
    /// The number of the key's users who must also approve each use: 2 to 8; omit it for a
    /// key that applications use
    #[arg(long)]
    use_key_quorum_value: Option<u8>,
}

/// The sharing options of a new private key.
#[derive(clap::Args)]
pub(crate) struct PrivateKeySharing {
    /// Crypto users to share the private key with
    #[arg(long, num_args = 1.., value_name = "USERNAME")]
    share_crypto_users: Vec<String>,
    /// The number of the private key's users who must approve changing, exporting or deleting it: 2 to 8
    #[arg(long)]
    manage_private_key_quorum_value: Option<u8>,
    /// The number of the private key's users who must also approve each use: 2 to 8; omit it for a
    /// key that applications use
    #[arg(long)]
    use_private_key_quorum_value: Option<u8>,
}

impl Sharing {
    /// Adds these options to a key's template.
    pub(super) fn add_to(&self, template: &mut AttributeSet) -> Result<(), CommandError> {
        let values = [self.manage_key_quorum_value, self.use_key_quorum_value];
        add_to(template, &self.share_crypto_users, values)
    }
}

impl PrivateKeySharing {
    /// Adds these options to a private key's template.
    pub(super) fn add_to(&self, template: &mut AttributeSet) -> Result<(), CommandError> {
        let values = [
            self.manage_private_key_quorum_value,
            self.use_private_key_quorum_value,
        ];
        add_to(template, &self.share_crypto_users, values)
    }
}

fn add_to(
    template: &mut AttributeSet,
    users: &[String],
    values: [Option<u8>; 2],
) -> Result<(), CommandError> {
    if !users.is_empty() {
        template.set(cka::SHARE_WITH, users.join(","));
    }
    match values.map(Option::unwrap_or_default) {
        [0, 0] => Ok(()),
        [manage @ 2..=QUORUM_MAX, usage @ (0 | 2..=QUORUM_MAX)] => {
            template.set_number(cka::MANAGE_QUORUM, manage.into());
            if usage > 0 {
                template.set_number(cka::USE_QUORUM, usage.into());
            }
            Ok(())
        }
        [2..=u8::MAX, 0 | 2..=u8::MAX] => Err(CommandError::new(format!(
            "A quorum value is at most {QUORUM_MAX}"
        ))),
        _ => Err(CommandError::new(
            "The manage key and use key quorum values must be set to a value greater than 1",
        )),
    }
}

/// Checks the users and quorum values of a new key, for which the HSM has only one error code.
pub(super) fn check(connection: &Connection, template: &AttributeSet) -> Result<(), CommandError> {
    let names = String::from_utf8_lossy(template.get(cka::SHARE_WITH).unwrap_or_default());
    let names: Vec<_> = names.split(',').filter(|name| !name.is_empty()).collect();
    let quorum = template
        .number(cka::MANAGE_QUORUM)
        .max(template.number(cka::USE_QUORUM));
    if quorum > u64::try_from(names.len() + 1).ok() {
        return Err(CommandError::new(
            "A quorum value exceeds the number of the key's users: add more with --share-crypto-users",
        ));
    }
    if names.is_empty() {
        return Ok(());
    }
    if !template.flag(cka::TOKEN) {
        return Err(CommandError::new("Session keys cannot be shared"));
    }
    if names
        .iter()
        .any(|name| connection.is(Role::CryptoUser, name))
    {
        return Err(CommandError::new(
            "You own the key: leave yourself out of --share-crypto-users",
        ));
    }
    check_users(&connection.list_users()?, &names)
}

fn check_users(users: &[api::User], names: &[&str]) -> Result<(), CommandError> {
    let exists = |name: &str| {
        users
            .iter()
            .any(|user| user.role == api::Role::CryptoUser && user.name.eq_ignore_ascii_case(name))
    };
    match names.iter().find(|name| !exists(name)) {
        Some(name) => Err(CommandError::new(format!(
            "There is no such user: {name} is not a crypto user"
        ))),
        None => Ok(()),
    }
}

/// The arguments of `key share` and `key unshare`.
#[derive(clap::Args)]
pub(crate) struct Share {
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    target: UserArguments,
    #[command(flatten)]
    approval: Approval,
}

impl Share {
    pub(super) fn share(&self, session: &mut Session) -> CommandResult {
        let connection = session.crypto_user()?;
        let key = self.prepare(connection)?;
        self.approval.call_as_owner(
            connection,
            key,
            &api::ShareKey {
                key,
                name: self.target.username.as_bytes(),
            },
        )?;
        Response::message("Key shared successfully")
    }

    pub(super) fn unshare(&self, session: &mut Session) -> CommandResult {
        let connection = session.crypto_user()?;
        let key = self.prepare(connection)?;
        self.approval.call_as_owner(
            connection,
            key,
            &api::UnshareKey {
                key,
                name: self.target.username.as_bytes(),
            },
        )?;
        Response::message("Key unshared successfully")
    }

    /// Checks the user, and returns the key's handle.
    fn prepare(&self, connection: &Connection) -> Result<u64, CommandError> {
        if self.target.role != Role::CryptoUser {
            return Err(CommandError::new(
                "Keys can be shared only with crypto users",
            ));
        }
        check_users(&connection.list_users()?, &[self.target.username.as_str()])?;
        Ok(filter::find_one(&connection.hsm, &self.filter.filter)?.handle)
    }
}

//! Logins and users. AWS calls an admin CO or PCO, a crypto user CU, and the admin of a cluster that
//! is not activated PRECO.

use strongroom_base::Secret;
use strongroom_key_protocol::application as api;
use strongroom_key_protocol::error::ErrorCode;

use super::context::{Context, confirm, per_server};
use super::options::Options;
use super::status::{Failure, Outcome};
use crate::approvals::Approval;
use crate::arguments::UserArguments;
use crate::connection::{Connection, mfa_required};
use crate::credentials::{Credentials, Role};
use crate::response::CommandError;
use crate::{terminal, user};

/// Stands for a password that is entered at a prompt.
const HIDDEN: &str = "-hpswd";
const PRECO: &str = "PRECO";
const FIRST_ADMIN: &str = "admin";
/// The password of PRECO, which AWS publishes. It authorizes nothing, as activation needs no login.
const PRECO_PASSWORD: &str = "password";
/// The ID of AWS's `app_user`. Later IDs skip it, so that they match those in tutorials.
const APPLIANCE_USER_ID: u64 = 2;
/// AWS's words for failures, which scripts wait for.
const USER_EXISTS: &str = "HSM Error: This user is already created";
const NO_SUCH_USER: &str = "HSM Error: user doesn't exist";
const INVALID_ROLE: &str = "HSM Error: invalid user type";
const INVALID_INPUT: &str = "HSM Error: Invalid input data/params";

/// The users of a cluster, to translate between their names and IDs.
pub(super) struct Directory(Vec<api::User>);

impl Directory {
    pub(super) fn read(connection: &Connection) -> Result<Self, Failure> {
        Ok(Self(connection.list_users()?))
    }

    /// Returns the name of the crypto user with this ID.
    pub(super) fn name(&self, id: u64) -> Result<&str, Failure> {
        let found = self.crypto_users().find(|user| id_of(user) == id);
        found
            .map(|user| user.name.as_str())
            .ok_or_else(|| Failure::new(format!("No crypto user has the ID {id}: see listUsers")))
    }

    /// Returns the ID of the crypto user with this name, or 0.
    pub(super) fn id(&self, name: &str) -> u64 {
        let found = self.crypto_users().find(|user| user.name == name);
        found.map_or(0, id_of)
    }

    fn crypto_users(&self) -> impl Iterator<Item = &api::User> {
        self.0
            .iter()
            .filter(|user| user.role == api::Role::CryptoUser)
    }
}

/// `loginHSM` of `cloudhsm_mgmt_util`.
pub(super) fn log_in_by_position(context: &mut Context, options: &Options<'_>) -> Outcome {
    let password = password(options.text("PASSWORD")?, "Enter password")?;
    log_in(
        context,
        options.text("ROLE")?,
        options.text("NAME")?,
        password,
    )?;
    succeeded(context, "loginHSM")
}

/// `loginHSM` of `key_mgmt_util`.
pub(super) fn log_in_by_option(context: &mut Context, options: &Options<'_>) -> Outcome {
    let password = match (options.get("-p"), options.has(HIDDEN)) {
        (Some(given), false) => Secret::new(given.to_owned()),
        (None, true) => password(HIDDEN, "Enter password")?,
        _ => return Err(Failure::new("Give either -p PASSWORD or -hpswd")),
    };
    log_in(context, options.text("-u")?, options.text("-s")?, password)?;
    Ok(String::new())
}

/// Ends the login, if there is one.
pub(super) fn log_out(context: &mut Context) -> Result<(), Failure> {
    let connection = context.session.cluster()?;
    if connection.user.is_some() {
        connection.log_out()?;
    }
    Ok(())
}

pub(super) fn create(context: &mut Context, options: &Options<'_>) -> Outcome {
    let password = confirmed_password(options.text("PASSWORD")?, "password")?;
    confirm()?;
    let (role_name, name) = (options.text("ROLE")?, options.text("NAME")?);
    let nodes = context.servers()?.len();
    let created = context.session.logged_in()?.call(&api::CreateUser {
        role: role(role_name)?.into(),
        name: name.as_bytes(),
        password: password.expose().as_bytes(),
    });
    created.map_err(|error| {
        let summary = match error.code {
            Some(ErrorCode::ActionProhibited) => Some(USER_EXISTS),
            Some(ErrorCode::ArgumentsBad | ErrorCode::PinInvalid | ErrorCode::PinLengthRange) => {
                Some(INVALID_INPUT)
            }
            _ => None,
        };
        Failure::from(error).with_summary(summary)
    })?;
    let result = succeeded(context, "createUser")?;
    Ok(format!(
        "Creating User {name}({role_name}) on {nodes} nodes\n{result}"
    ))
}

pub(super) fn delete(context: &mut Context, options: &Options<'_>) -> Outcome {
    let (role_name, name) = (options.text("ROLE")?, options.text("NAME")?);
    let nodes = context.servers()?.len();
    let (role, connection) = (role(role_name)?, context.session.logged_in()?);
    user::check_is_other(connection, role, name)?;
    connection
        .call(&api::DeleteUser {
            role: role.into(),
            name: name.as_bytes(),
        })
        .map_err(change_failure)?;
    let result = succeeded(context, "deleteUser")?;
    Ok(format!(
        "Deleting user {name}({role_name}) on {nodes} nodes\n{result}"
    ))
}

pub(super) fn change_password(context: &mut Context, options: &Options<'_>) -> Outcome {
    let password = confirmed_password(options.text("PASSWORD")?, "new password")?;
    confirm()?;
    let (role_name, name) = (options.text("ROLE")?, options.text("NAME")?);
    let nodes = context.servers()?.len();
    if role_name.eq_ignore_ascii_case(PRECO) {
        activate(context.session.cluster()?, name, password)?;
    } else {
        let target = UserArguments {
            username: name.to_owned(),
            role: role(role_name)?,
        };
        user::change_password(
            context.session.logged_in()?,
            &target,
            &password,
            &Approval::default(),
        )
        .map_err(change_failure)?;
    }
    let result = succeeded(context, "changePswd")?;
    Ok(format!(
        "Changing password for {name}({role_name}) on {nodes} nodes\n{result}"
    ))
}

/// Returns the table of `listUsers`.
pub(super) fn table(context: &mut Context) -> Outcome {
    let connection = context.session.cluster()?;
    let answer = |is_true| if is_true { "YES" } else { "NO" };
    let row = |id: u64, role: &str, name: &str, [key, mfa]: [bool; 2], failures: u8| {
        let (key, mfa) = (answer(key), answer(mfa));
        let text = format!(
            "{id:>10}{:14}{role:<16}{name:<40} {key:<17}{failures:<16}{mfa}\n",
            ""
        );
        (id, text)
    };
    let mut rows = vec![row(APPLIANCE_USER_ID, "AU", "app_user", [false; 2], 0)];
    let users = connection.list_users()?;
    if users.is_empty() {
        rows.push(row(1, PRECO, FIRST_ADMIN, [false; 2], 0));
    }
    for user in &users {
        let name = user.name.as_bytes();
        let state = connection.call(&api::GetTokenState {
            user: name,
            admin: name,
        })?;
        let (role, failures) = match user.role {
            api::Role::Admin => ("CO", state.admin_attempts),
            api::Role::CryptoUser => ("CU", state.user_attempts),
        };
        let keys = [user.can_approve, user.has_mfa];
        rows.push(row(id_of(user), role, &user.name, keys, failures));
    }
    rows.sort_unstable();
    let count = rows.len();
    let rows: String = rows.into_iter().map(|(_, text)| text).collect();
    Ok(format!(
        "Number of users found:{count}\n\n    User Id             User Type       {:<35}MofnPubKey    LoginFailureCnt         2FA\n{rows}",
        "User Name"
    ))
}

/// Returns the lines with which `cloudhsm_mgmt_util` reports success.
pub(super) fn succeeded(context: &mut Context, command: &str) -> Outcome {
    Ok(per_server(context.servers()?, |server| {
        format!("{command} success on {server}\n")
    }))
}

fn log_in(
    context: &mut Context,
    role_name: &str,
    name: &str,
    password: Secret<String>,
) -> Result<(), Failure> {
    let connection = context.session.cluster()?;
    if role_name.eq_ignore_ascii_case(PRECO) {
        let is_preco = name.eq_ignore_ascii_case(FIRST_ADMIN)
            && password.matches(PRECO_PASSWORD.as_bytes())
            && connection.list_users()?.is_empty();
        return is_preco
            .then_some(())
            .ok_or_else(|| ErrorCode::PinIncorrect.into());
    }
    let credentials = Credentials {
        role: role(role_name)?,
        name: name.to_owned(),
        password,
    };
    connection.log_in(&credentials, mfa_required)?;
    Ok(())
}

/// Activates the cluster and logs in, because scripts go on to create users.
fn activate(
    connection: &mut Connection,
    name: &str,
    password: Secret<String>,
) -> Result<(), Failure> {
    if !name.eq_ignore_ascii_case(FIRST_ADMIN) {
        return Err(Failure::new("The only PRECO user is admin"));
    }
    connection.call(&api::Activate {
        password: password.expose().as_bytes(),
    })?;
    connection.greeting.is_activated = true;
    let credentials = Credentials {
        role: Role::Admin,
        name: FIRST_ADMIN.to_owned(),
        password,
    };
    match connection.log_in(&credentials, mfa_required) {
        Ok(_) => Ok(()),
        Err(error) => Err(Failure::new(format!(
            "The cluster is activated, but the login failed: {error}"
        ))),
    }
}

/// Returns the failure of a command that changes an existing user.
fn change_failure(error: CommandError) -> Failure {
    let summary = (error.code == Some(ErrorCode::ArgumentsBad)).then_some(NO_SUCH_USER);
    Failure::from(error).with_summary(summary)
}

fn id_of(user: &api::User) -> u64 {
    let position = u64::from(user.id);
    position + u64::from(position >= APPLIANCE_USER_ID)
}

fn role(name: &str) -> Result<Role, Failure> {
    match name.to_ascii_uppercase().as_str() {
        "CU" => Ok(Role::CryptoUser),
        "CO" | "PCO" => Ok(Role::Admin),
        _ => Err(Failure::new("The role must be CO or CU").with_summary(Some(INVALID_ROLE))),
    }
}

fn password(argument: &str, prompt: &str) -> Result<Secret<String>, Failure> {
    match argument {
        HIDDEN => {
            terminal::secret(prompt, None).map_err(|error| Failure::unanswered(error.to_string()))
        }
        given => Ok(Secret::new(given.to_owned())),
    }
}

fn confirmed_password(argument: &str, noun: &str) -> Result<Secret<String>, Failure> {
    let first = password(argument, &format!("Enter {noun}"))?;
    let second = password(argument, &format!("Re-enter {noun}"))?;
    match first.matches(second.expose().as_bytes()) {
        true => Ok(first),
        false => Err(Failure::unanswered("The passwords do not match")),
    }
}

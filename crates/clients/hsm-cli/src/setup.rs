//! `setup`: a cluster that is ready for use, made with the calls of the tutorial. Each step first
//! looks at what exists, so the same command continues after a failure. Whatever can be checked is
//! checked before the cluster is created.
//!
//! INVARIANT: nobody else can become the cluster's admin. Its HSMs serve only once they have the
//! cluster certificate, which reserves activation for a random password that only this user has.

mod certificates;
mod cluster;
mod pending;
mod route;

use std::io::Write;
use std::path::{Path, PathBuf};

use serde::Serialize;
use strongroom_base::Secret;
use strongroom_base::durable::{Draft, PRIVATE_MODE};
use strongroom_commands::api_client::Api;
use strongroom_hsm_client::{ClientError, Configuration, Endpoint};
use strongroom_key_protocol::application::{
    self as api, PASSWORD_LENGTH_MAX, PASSWORD_LENGTH_MIN, USER_NAME_LENGTH_MAX,
};
use strongroom_key_protocol::error::ErrorCode;

use self::cluster::{ABSENT_CLUSTER, Mode, Server};
use self::pending::Pending;
use self::route::{Route, is_folder};
use super::backup::BackupServer;
use super::configure::{self, NewCluster};
use super::connection::Connection;
use super::response::{CommandError, CommandResult, Response};
use crate::{files, input, terminal};

const ADMIN: &str = "admin";

#[derive(clap::Args)]
pub(super) struct Arguments<S: BackupServer> {
    /// The cluster's name in the client's file, and its PKCS#11 token label
    #[arg(long, default_value = "hsm", value_parser = label)]
    name: String,
    /// The name of the crypto user, whose PIN is NAME:PASSWORD
    #[arg(long, default_value = "user", value_name = "NAME", value_parser = name)]
    username: String,
    /// The cluster's permanent mode. With FIPS, it cannot unlock the disks that systemd-cryptenroll
    /// enrolls, and lacks Ed25519 and GnuPG's decryption
    #[arg(long, value_enum, default_value = "NON_FIPS")]
    mode: Mode,
    /// The number of HSMs, one in each zone from a on
    #[arg(long, default_value_t = 2, value_name = "NUMBER", value_parser = clap::value_parser!(u8).range(1..=3))]
    hsms: u8,
    /// Read the password of admin from this file instead of a prompt
    #[arg(long, value_name = "FILE")]
    admin_password_file: Option<PathBuf>,
    /// Read the password of the crypto user from this file instead of a prompt
    #[arg(long, value_name = "FILE")]
    user_password_file: Option<PathBuf>,
    /// The client's file to add the cluster to; defaults to $STRONGROOM_PKCS11, or else
    /// /etc/strongroom/pkcs11.toml
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// The server's [hsm] listener as HOST or HOST:PORT, or its folder of sockets. May be repeated.
    /// Defaults to the sockets of the local server, or else the host of the endpoint
    #[arg(long, short = 'a', value_name = "ADDRESS", value_parser = address)]
    address: Vec<String>,
    #[command(flatten)]
    api: Api,
    #[command(flatten)]
    local: S,
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Ready<'r> {
    cluster_id: &'r str,
    token_label: &'r str,
    slot: u32,
    admin: &'r str,
    crypto_user: &'r str,
    configuration: String,
    ca_certificate: String,
}

struct Passwords {
    admin: Secret<String>,
    user: Secret<String>,
}

impl<S: BackupServer> Arguments<S> {
    pub(super) fn run(&self) -> CommandResult {
        let path = self.output.clone();
        let path = path.unwrap_or_else(Configuration::default_path);
        let holder = configure::holder_of(&path, &self.name)?;
        if holder.is_some() && !Pending::exists(&path, &self.name) {
            return Err(self.name_taken(&path));
        }
        let mut server = Server::open(&self.api)?;
        let route = match self.address.is_empty() {
            true => Route::find(self.local.hsm_sockets(), server.host()?)?,
            false => Route::given(&self.address, &server.socket_addresses()?)?,
        };
        let passwords = Passwords {
            admin: password(ADMIN, self.admin_password_file.as_deref())?,
            user: password(&self.username, self.user_password_file.as_deref())?,
        };
        let pending = Pending::open(&path, &self.name)?;
        let found = server.find(&pending, self.mode)?;
        // Another run may have ended while this one was at its prompts.
        let holder = configure::holder_of(&path, &self.name)?;
        if holder.is_some() && holder != found {
            return Err(self.name_taken(&path));
        }
        let id = match found {
            Some(id) => id,
            None => {
                self.check_files(&path, &route)?;
                server.check_permissions()?;
                server.create(&pending, self.mode, self.hsms)?
            }
        };
        let response = self.complete(&mut server, &pending, &id, &path, &route, &passwords);
        let response = response.map_err(|error| {
            CommandError::new(format!(
                "{error}. The cluster {id} is not ready: run this command again to continue"
            ))
        })?;
        pending.remove()?;
        Ok(response)
    }

    fn complete(
        &self,
        server: &mut Server,
        pending: &Pending,
        id: &str,
        path: &Path,
        route: &Route,
        passwords: &Passwords,
    ) -> CommandResult {
        let ca = ca_path(path, id);
        server.add_hsms(id, self.hsms)?;
        server.initialize(id, pending, &ca)?;
        let new = NewCluster {
            id,
            name: &self.name,
            addresses: &route.addresses(id),
            ca: &ca,
        };
        let configuration = Configuration::parse(path, &new.added_to(path)?);
        let configuration = configuration.map_err(|error| CommandError::new(error.to_string()))?;
        let mut clusters = configuration.clusters.iter();
        let cluster = clusters.find(|cluster| cluster.id.as_deref() == Some(id));
        let cluster = cluster.ok_or_else(|| self.name_taken(path))?;
        let connection = Connection::open(cluster).map_err(|error| {
            CommandError::new(format!(
                "{error}. Name the local server with --config or --data, or its [hsm] listener with --address"
            ))
        })?;
        let current = log_in(&connection, pending, &passwords.admin)?;
        set_user(&connection, &self.username, &passwords.user)?;
        new.save_in(path)?;
        // Last, because a repetition tries the random password first, and a wrong one counts
        // toward the lockout.
        connection.call(&api::ChangePassword {
            role: api::Role::Admin,
            name: ADMIN.as_bytes(),
            current,
            password: passwords.admin.expose().as_bytes(),
        })?;
        Response::success(&Ready {
            cluster_id: id,
            token_label: &self.name,
            slot: cluster.slot,
            admin: ADMIN,
            crypto_user: &self.username,
            configuration: path.display().to_string(),
            ca_certificate: ca.display().to_string(),
        })
    }

    /// Fails unless the client's file and the CA's certificate beside it could be saved.
    fn check_files(&self, path: &Path, route: &Route) -> Result<(), CommandError> {
        // The client's file is valid only with the certificate of a CA.
        let ca =
            certificates::placeholder().map_err(|error| CommandError::new(error.to_string()))?;
        let fault = |error| files::io_error(path, &error);
        let mut draft =
            Draft::beside(&ca_path(path, ABSENT_CLUSTER), PRIVATE_MODE).map_err(fault)?;
        draft.file().write_all(ca.as_bytes()).map_err(fault)?;
        let new = NewCluster {
            id: ABSENT_CLUSTER,
            name: &self.name,
            addresses: &route.addresses(ABSENT_CLUSTER),
            ca: draft.path(),
        };
        new.check_fits(path)
    }

    fn name_taken(&self, path: &Path) -> CommandError {
        CommandError::new(format!(
            "{} already has a cluster named {}: for another one, choose another --name",
            path.display(),
            self.name
        ))
    }
}

/// Returns the path of the CA's certificate for the cluster `id`, beside the client's file.
fn ca_path(configuration: &Path, id: &str) -> PathBuf {
    configuration.with_file_name(format!("{id}.crt"))
}

/// Logs in as the admin, after activating the cluster if necessary. Returns the password that worked.
fn log_in<'p>(
    connection: &Connection,
    pending: &'p Pending,
    chosen: &'p Secret<String>,
) -> Result<&'p [u8], CommandError> {
    let password = pending.password();
    if !connection.greeting.is_activated {
        connection.call(&api::Activate { password })?;
    }
    for password in [password, chosen.expose().as_bytes()] {
        match connection.hsm.log_in(api::Role::Admin, ADMIN, password) {
            Ok(()) => return Ok(password),
            Err(ClientError::Refused(ErrorCode::PinIncorrect)) => {}
            Err(error) => return Err(connection.explain_general(error)),
        }
    }
    Err(CommandError::new(
        "The admin has another password: give the one of the earlier attempt. If that set none, somebody else has activated \
         the cluster on a server older than this command: delete its HSMs and the cluster, and upgrade the server",
    ))
}

/// Creates the crypto user, or sets the password of the one from an earlier attempt.
fn set_user(
    connection: &Connection,
    name: &str,
    password: &Secret<String>,
) -> Result<(), CommandError> {
    let (role, password) = (api::Role::CryptoUser, password.expose().as_bytes());
    let is_it = |user: &api::User| user.role == role && user.name.eq_ignore_ascii_case(name);
    let exists = connection.list_users()?.iter().any(is_it);
    let name = name.as_bytes();
    match exists {
        true => connection.call(&api::ChangePassword {
            role,
            name,
            current: &[],
            password,
        }),
        false => connection.call(&api::CreateUser {
            role,
            name,
            password,
        }),
    }
}

/// Reads a new password, and checks it before anything is created.
fn password(user: &str, file: Option<&Path>) -> Result<Secret<String>, CommandError> {
    let read = |verb: &str| {
        terminal::secret(&format!("{verb} the password for {user}"), file)
            .map_err(|error| CommandError::new(error.to_string()))
    };
    let password = read("Enter")?;
    let text = password.expose();
    if !(PASSWORD_LENGTH_MIN..=PASSWORD_LENGTH_MAX).contains(&text.len())
        || text.contains(char::is_control)
    {
        return Err(CommandError::new(format!(
            "The password for {user} must have {PASSWORD_LENGTH_MIN} to {PASSWORD_LENGTH_MAX} bytes, without control characters"
        )));
    }
    if file.is_none() && !password.matches(read("Confirm")?.expose().as_bytes()) {
        return Err(CommandError::new("The passwords do not match"));
    }
    Ok(password)
}

/// Parses the name of a user, which also suits a token label and a file.
fn name(text: &str) -> Result<String, String> {
    let name = input::identifier(text)?;
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    match name.len() <= USER_NAME_LENGTH_MAX && name.bytes().all(is_allowed) {
        true => Ok(name),
        false => Err(format!(
            "expected 1 to {USER_NAME_LENGTH_MAX} letters, digits, underscores or hyphens"
        )),
    }
}

fn label(text: &str) -> Result<String, String> {
    match name(text)? {
        name if name == "kms" => Err("that is the label of the KMS slot".to_owned()),
        name => Ok(name),
    }
}

fn address(text: &str) -> Result<String, String> {
    match is_folder(text) {
        true => Ok(text.to_owned()),
        false => Endpoint::parse_address(text).map_err(|expected| format!("expected {expected}")),
    }
}

//! The state that the commands of a tool share, and their questions and output files.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use strongroom_base::Secret;
use strongroom_hsm_client::Endpoint;
use strongroom_key_protocol::application::{self as api, Command};
use strongroom_key_protocol::attribute::{self as cka, Attributes, class};
use strongroom_key_protocol::error::ErrorCode;

use super::status::{Failure, Status};
use crate::connection::Connection;
use crate::credentials::Role;
use crate::session::Session;
use crate::{files, output, terminal};

/// The session of a tool.
pub(super) struct Context {
    pub(super) session: Session,
    servers: Vec<String>,
}

impl Context {
    pub(super) fn new(session: Session) -> Self {
        Self {
            session,
            servers: Vec::new(),
        }
    }

    /// Returns a name such as `server 0(10.0.0.1)` for each HSM that answered at the first call.
    pub(super) fn servers(&mut self) -> Result<&[String], Failure> {
        if self.servers.is_empty() {
            let greetings = self.session.cluster()?.hsm.greet_all();
            let names = greetings.iter().enumerate();
            self.servers = names
                .map(|(index, (endpoint, _))| format!("server {index}({})", host(endpoint)))
                .collect();
        }
        match self.servers.as_slice() {
            [] => Err(Failure::new("The HSM cannot be reached")),
            servers => Ok(servers),
        }
    }
}

/// Returns the text of each server. All HSMs of a cluster have the same users and token keys.
pub(super) fn per_server(servers: &[String], text: impl Fn(&str) -> String) -> String {
    servers.iter().map(|server| text(server)).collect()
}

/// Returns a key that the user can see.
pub(super) fn key(connection: &Connection, handle: u64) -> Result<api::Object, Failure> {
    let object = connection.call(&api::GetObject { object: handle })?;
    match is_key(&object) {
        true => Ok(object),
        false => Err(ErrorCode::KeyHandleInvalid.into()),
    }
}

pub(super) fn is_key(object: &api::Object) -> bool {
    matches!(
        Attributes::from_encoded(&object.attributes).number(cka::CLASS),
        Some(class::PUBLIC_KEY | class::PRIVATE_KEY | class::SECRET_KEY)
    )
}

/// Sends a command that only the owner of `key` may run.
pub(super) fn call_as_owner<'a, C: Command<'a>>(
    connection: &Connection,
    key: u64,
    command: &C,
) -> Result<C::Reply, Failure> {
    connection.call_as_owner(key, command).map_err(|error| {
        let access = connection.hsm.call(&api::GetAccess { key });
        match access.is_ok_and(|access| !connection.is(Role::CryptoUser, &access.owner)) {
            true => Failure {
                status: Status::AccessDenied,
                ..error.into()
            },
            false => error.into(),
        }
    })
}

/// Prints `prompt` and reads one line. Nothing keeps a history, because lines contain passwords.
pub(super) fn ask(prompt: &str) -> Result<Secret<String>, Failure> {
    let unanswered = |error: &dyn std::fmt::Display| Failure::unanswered(error.to_string());
    // A pipe does not echo the line break.
    let end = if io::stdin().is_terminal() { "" } else { "\n" };
    output::print(&format!("{prompt}{end}")).map_err(|error| unanswered(&error))?;
    terminal::read_line().map_err(|error| unanswered(&error))
}

/// Asks for the confirmation of a change.
pub(super) fn confirm() -> Result<(), Failure> {
    let answer = ask("Do you want to continue(y/n)?")?;
    let is = |word: &str| answer.expose().trim().eq_ignore_ascii_case(word);
    if is("y") || is("yes") {
        Ok(())
    } else if is("n") || is("no") {
        Err(Failure::new("The command was cancelled"))
    } else {
        Err(Failure::unanswered(
            "The answer must be y or n: in a script, put it on the line after the command",
        ))
    }
}

/// Writes an output file that holds no secret.
pub(super) fn write_file(path: &Path, content: &[u8]) -> Result<(), Failure> {
    print_instead(path, content).unwrap_or_else(|| Ok(files::write(path, content)?))
}

/// Writes an output file that only its owner can read.
pub(super) fn write_secret_file(path: &Path, content: &[u8]) -> Result<(), Failure> {
    print_instead(path, content).unwrap_or_else(|| Ok(files::write_private(path, content)?))
}

/// Scripts pass `/dev/stdout`, which must not be replaced if it is redirected to a file.
fn print_instead(path: &Path, content: &[u8]) -> Option<Result<(), Failure>> {
    (path == Path::new("/dev/stdout")).then(|| {
        let printed = output::Standard.write_all(content);
        printed.map_err(|error| Failure::new(error.to_string()))
    })
}

fn host(endpoint: &Endpoint) -> &str {
    match endpoint {
        Endpoint::Socket(_) => "127.0.0.1",
        Endpoint::Address { address, .. } => {
            address.rsplit_once(':').map_or(address, |(host, _)| host)
        }
    }
}

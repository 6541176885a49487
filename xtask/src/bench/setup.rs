//! A server as `strongroom setup` configures it: with TLS, the journal and the audit log.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::deployment::wait_for;
use super::lab::{Other, Subject, free_address};
use crate::Outcome;
use crate::run::output;
use crate::server::empty;

/// Sets the server up in the working directory, and prints the administrator's access key. `$0` is
/// the program, and the arguments are the addresses of the API, console, metrics and Vault port.
const SET_UP: &str = r#"set -e
echo 'only for measuring a server' | "$0" setup --folder . --name 127.0.0.1 --auto-unseal \
    --secret-file - --listen "$1" --console "$2" --metrics "$3" >&2
printf '\n[vault]\nlisten = "%s"\n' "$4" >> strongroom.toml
. ./admin.env; echo "--access-key=$AWS_ACCESS_KEY_ID" "--secret-key=$AWS_SECRET_ACCESS_KEY""#;

/// The port that a load is sent to.
#[derive(Clone, Copy)]
pub(super) enum Port {
    Api,
    Vault,
}

/// Starts a new server, whose `admin.env` and `ca.pem` are in `folder`.
pub(super) fn serve(program: &Path, folder: &Path, port: Port) -> Outcome<Subject> {
    empty(folder)?;
    let folder =
        fs::canonicalize(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let (api, vault) = (free_address()?, free_address()?);
    let (console, metrics) = (free_address()?, free_address()?);
    let mut shell = Command::new("sh");
    shell.args(["-c", SET_UP]).arg(program);
    shell.args([&api, &console, &metrics, &vault]);
    let credentials = output(shell.current_dir(&folder))?;

    let mut command = Command::new(program);
    command.args(["serve", "--config", "strongroom.toml"]);
    let server = Other::start(command.current_dir(&folder), &folder.join("log"))?;
    wait_for(&metrics, "/ready")?;

    let ca = format!("--ca={}", folder.join("ca.pem").display());
    let arguments: Vec<&str> = credentials.split_whitespace().chain([&*ca]).collect();
    let address = match port {
        Port::Api => api,
        Port::Vault => vault,
    };
    Ok(Subject::other(
        server,
        format!("https://{address}"),
        &arguments,
    ))
}

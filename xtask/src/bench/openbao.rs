//! Provides the KV engine of OpenBao to the rows that read values.

use std::fs;
use std::path::Path;
use std::process::Command;

use super::lab::{Lab, Other, Subject, free_address};
use super::load::Load;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::output;
use crate::server::empty;

/// The root token of the development server, which listens on loopback and keeps no data.
pub(super) const TOKEN: &str = "bench";
/// A development server mounts KV version 2 at `secret/`.
const KV_PATH: &str = "/v1/secret/data/load";

/// Starts a server that stores `data`, a JSON object, and returns it with the load that reads it.
pub(super) fn start_kv(
    lab: &Lab,
    has_audit: bool,
    data: &str,
    load: Load,
) -> Outcome<(Subject, Load)> {
    let name = if has_audit { "kv-audited" } else { "kv" };
    let subject = start(lab, name, has_audit)?;
    let load = store_in_kv(lab, &subject, data, load)?;
    Ok((subject, load))
}

/// Stores `data`, a JSON object, on a development server, and returns the load that reads it.
pub(super) fn store_in_kv(lab: &Lab, server: &Subject, data: &str, load: Load) -> Outcome<Load> {
    let write = format!(r#"{{"data":{data}}}"#);
    posting(load.clone(), KV_PATH, &write, "version")
        .with("--calls", 1)
        .prepare(&lab.program("strongroom-load"), server)?;
    Ok(getting(load, KV_PATH, data))
}

/// Makes `load` post `body` to `path` with the root token, and expect `member` in each response.
fn posting(load: Load, path: &str, body: &str, member: &str) -> Load {
    getting(load, path, member).with("--body", body)
}

fn getting(load: Load, path: &str, member: &str) -> Load {
    load.with("--path", path)
        .with("--header", format!("x-vault-token: {TOKEN}"))
        .with("--expect", member)
}

/// Starts a development server.
fn start(lab: &Lab, name: &str, has_audit: bool) -> Outcome<Subject> {
    let (folder, bao) = (lab.folder().join(name), python_programs()?.join("bao"));
    empty(&folder)?;
    let address = free_address()?;
    let mut command = Command::new(&bao);
    command.args(["server", "-dev", "-dev-no-store-token"]);
    command.args(["-dev-root-token-id", TOKEN, "-dev-listen-address", &address]);
    if has_audit {
        write_audit_config(&folder)?;
        command.args(["-config", "audit.hcl"]);
    }
    let server = Other::start(command.current_dir(&folder), &folder.join("log"))?;
    let subject = Subject::other(server, format!("http://{address}"), &[]);
    let ready = Load::new("Encrypt", 1);
    let ready = posting(ready, "/v1/sys/tools/random", "{}", "random_bytes");
    let load_generator = lab.program("strongroom-load");
    output(ready.command(&load_generator, &subject).arg("--await"))?;
    Ok(subject)
}

/// Configures an audit device that writes to `audit.log` in the server's working directory.
pub(super) fn write_audit_config(folder: &Path) -> Outcome<()> {
    let path = folder.join("audit.hcl");
    let config = "audit \"file\" \"bench\" {\n  options {\n    file_path = \"audit.log\"\n  }\n}\n";
    fs::write(&path, config).map_err(|error| format!("{}: {error}", path.display()))
}

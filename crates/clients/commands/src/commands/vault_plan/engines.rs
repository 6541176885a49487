//! Reads the mounts of the source, and plans their imports.

use serde_json::Value;

use super::{Plan, Step, is_plain};
use crate::BoxError;
use crate::commands::key::transit::source::{Mount, SourceKey};
use crate::commands::secret::import::survey;
use crate::json::text;
use crate::shell::quoted;
use crate::table::printable;
use crate::vault::Client;

/// A mount whose contents move.
pub(super) struct Engine {
    /// Ends with a slash.
    pub path: String,
    pub contents: Contents,
}

pub(super) enum Contents {
    Kv {
        has_versions: bool,
        /// Its secrets and folders, without the mount.
        names: Vec<String>,
    },
    Transit(Vec<SourceKey>),
}

pub(super) fn read(client: &mut Client, plan: &mut Plan) -> Result<Vec<Engine>, BoxError> {
    let mut engines = Vec::new();
    for (path, mount) in mounts(client, "sys/mounts")? {
        let name = path.trim_end_matches('/');
        let contents = match text(&mount, "type").trim_start_matches("ns_") {
            "system" | "identity" | "cubbyhole" => continue,
            // The Vault port takes the first segment of a path for its mount.
            "kv" | "generic" if is_plain(name, "_+=.@-") => read_kv(name, plan)?,
            "kv" | "generic" => {
                let remark = "no KV mount can have this name here; choose another with `strongroom \
                              secret import --prefix`, and allow its readers yourself";
                plan.leave(&path, remark);
                continue;
            }
            "transit" => read_transit(name, plan)?,
            other => {
                plan.leave(&path, format!("the engine {other} is not served"));
                continue;
            }
        };
        engines.push(Engine { path, contents });
    }
    Ok(engines)
}

/// Returns the mounts that `path` lists, each with its own path.
pub(super) fn mounts(client: &mut Client, path: &str) -> Result<Vec<(String, Value)>, BoxError> {
    match client.get_json(path, "")? {
        Value::Object(mounts) => Ok(mounts.into_iter().collect()),
        _ => Err(format!("{path}: the source lists no mounts; check BAO_ADDR").into()),
    }
}

fn read_kv(mount: &str, plan: &mut Plan) -> Result<Contents, BoxError> {
    let survey = survey::of_mount(&format!("{mount}/"))?;
    for (path, reason) in &survey.losses {
        plan.leave(path, reason);
    }
    // The name needs no quotes.
    plan.require(
        &format!(
            "Permissions on {mount}/* also cover the secrets that are here already. To accept that, delete this check."
        ),
        &format!("[ \"$(strongroom secret list {mount}/ --json)\" = '[]' ]"),
        &format!("Secrets below {mount}/ may exist already; see this script."),
    );
    if survey.is_importable {
        plan.steps.push(Step {
            about: format!("{mount}/"),
            commands: vec![import("secret import --from-vault", mount, &survey.refused)],
        });
    }
    Ok(Contents::Kv {
        has_versions: survey.has_versions,
        names: survey.names,
    })
}

fn read_transit(path: &str, plan: &mut Plan) -> Result<Contents, BoxError> {
    let mut mount = Mount::open(path)?;
    let (mut keys, mut refused) = (Vec::new(), Vec::new());
    for name in mount.list()? {
        let subject = format!("{path}/keys/{name}");
        match mount.survey(&name) {
            Ok(key) => {
                for note in key.losses() {
                    plan.leave(&subject, note);
                }
                plan.new.keys += u64::from(key.kms_keys());
                keys.push(key);
            }
            Err(error) => {
                plan.leave(&subject, error);
                refused.push(name);
            }
        }
    }
    if keys.is_empty() {
        return Ok(Contents::Transit(keys));
    }
    let mut command = import("key import-transit", path, &refused);
    plan.checks.push(Step {
        about: format!("The names of the keys of {path}/ must be free here."),
        commands: vec![format!("{command} --dry-run > /dev/null")],
    });
    if keys.iter().any(|key| !key.is_exportable) {
        let consequence = format!(
            "The import makes the keys of {path}/ exportable in the source, which cannot be undone."
        );
        plan.require_consent("EXPORTABLE_KEYS", &consequence);
        command.push_str(" --yes");
    }
    plan.steps.push(Step {
        about: format!("{path}/"),
        commands: vec![command],
    });
    Ok(Contents::Transit(keys))
}

fn import(command: &str, mount: &str, refused: &[String]) -> String {
    let mut words = vec![format!("strongroom {command} {}", quoted(mount))];
    let options = refused.iter().map(|name| quoted(&printable(name)));
    words.extend(options.map(|name| format!("--exclude {name}")));
    words.join(" ")
}

//! Reads the mounts of the source, and plans their imports.

use std::collections::BTreeSet;

use serde_json::Value;
use strongroom_aws::transit::alias_prefix;

use super::{Plan, Step, is_plain};
use crate::BoxError;
use crate::commands::key::transit::source::{Mount, SourceKey};
use crate::json::{member, text};
use crate::shell::quoted;
use crate::table::printable;
use crate::vault::Client;

/// The maximum number of secrets and folders in one mount.
const NAMES_MAX: usize = 500_000;
const NAME_BYTES_MAX: usize = 512;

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
        names: BTreeSet<String>,
    },
    Transit(Vec<SourceKey>),
}

pub(super) fn read(client: &mut Client, plan: &mut Plan) -> Result<Vec<Engine>, BoxError> {
    let mut engines = Vec::new();
    for (path, mount) in mounts(client, "sys/mounts")? {
        let name = path.trim_end_matches('/');
        let contents = match text(&mount, "type").trim_start_matches("ns_") {
            "system" | "identity" | "cubbyhole" => continue,
            "kv" | "generic" if is_valid_name(name) && !name.contains('/') => {
                let has_versions = text(member(&mount, "options"), "version") == "2";
                read_kv(client, name, has_versions, plan)?
            }
            "kv" | "generic" => {
                let remark = "no KV mount can have this name here; choose another with `strongroom \
                              secret import --prefix`, and allow its readers yourself";
                plan.leave(&path, remark);
                continue;
            }
            "transit" if alias_prefix(name).is_some() => read_transit(name, plan)?,
            "transit" => {
                plan.leave(&path, "no alias can begin with this name");
                continue;
            }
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

/// Returns whether Secrets Manager takes `name`.
pub(super) fn is_valid_name(name: &str) -> bool {
    is_plain(name, "/_+=.@-") && name.len() <= NAME_BYTES_MAX
}

fn read_kv(
    client: &mut Client,
    mount: &str,
    has_versions: bool,
    plan: &mut Plan,
) -> Result<Contents, BoxError> {
    let root = format!("{mount}/{}", if has_versions { "metadata/" } else { "" });
    let (mut names, mut excluded) = (BTreeSet::new(), Vec::new());
    let mut folders = vec![String::new()];
    while let Some(folder) = folders.pop() {
        for child in client.list(&format!("{root}{folder}"))? {
            let name = format!("{folder}{child}");
            let whole = format!("{mount}/{name}");
            if child.ends_with('/') {
                folders.push(name.clone());
            }
            if is_valid_name(&whole) {
                names.insert(name);
            } else if !child.ends_with('/') {
                plan.leave(&whole, "a name has up to 512 letters, digits and /_+=.@-");
                excluded.push(whole);
            }
        }
        if names.len() + excluded.len() + folders.len() > NAMES_MAX {
            return Err(format!("{mount} has more than {NAMES_MAX} secrets and folders").into());
        }
    }
    if !has_versions {
        let remark = "KV version 1; its secrets move, but its clients must change to version 2";
        plan.leave(&format!("{mount}/"), remark);
    }
    // The name needs no quotes. The script must stop before it changes anything.
    let check = Step {
        about: format!(
            "Permissions on {mount}/* also cover the secrets that are here already. To accept that, delete this check."
        ),
        commands: vec![format!(
            "[ \"$(strongroom secret list {mount}/ --json)\" = '[]' ] || {{ echo 'Secrets below {mount}/ may exist already; see this script.' >&2; exit 1; }}"
        )],
    };
    plan.steps.insert(0, check);
    if names.iter().any(|name| !name.ends_with('/')) {
        add_import(plan, "secret import --from-vault", mount, &excluded);
    }
    Ok(Contents::Kv {
        has_versions,
        names,
    })
}

fn read_transit(path: &str, plan: &mut Plan) -> Result<Contents, BoxError> {
    let mut mount = Mount::open(path)?;
    let (mut keys, mut excluded) = (Vec::new(), Vec::new());
    for name in mount.list()? {
        let subject = format!("{path}/keys/{name}");
        match mount.describe(&name) {
            Ok(key) => {
                for note in key.losses() {
                    plan.leave(&subject, note);
                }
                keys.push(key);
            }
            Err(error) => {
                plan.leave(&subject, error);
                excluded.push(name);
            }
        }
    }
    if !keys.is_empty() {
        add_import(plan, "key import-transit", path, &excluded);
    }
    Ok(Contents::Transit(keys))
}

fn add_import(plan: &mut Plan, command: &str, mount: &str, excluded: &[String]) {
    let mut words = vec![format!("strongroom {command} {}", quoted(mount))];
    // The import refuses a name with a control character, and says so.
    let options = excluded.iter().map(|name| quoted(&printable(name)));
    words.extend(options.map(|name| format!("--exclude {name}")));
    plan.steps.push(Step {
        about: format!("{mount}/"),
        commands: vec![words.join(" ")],
    });
}

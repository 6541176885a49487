//! `strongroom audit key`: the public keys of checkpoints. Those beside the log prove nothing against whoever can
//! write there; to be kept elsewhere, and given to `verify`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use strongroom_audit::CheckpointKeyId;
use strongroom_audit::log::checkpoint_key_id;
use strongroom_cli_common::public_keys::{not_a_key, parse, read};
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;

use crate::operator::Server;
use crate::{Failed, json, output};

const SUFFIX: &str = "pem";

/// Public keys by their ids, as DER SubjectPublicKeyInfo.
pub(crate) type Keys = BTreeMap<CheckpointKeyId, Vec<u8>>;

pub(super) fn run(server: &Server, as_json: bool) -> Result<(), Failed> {
    let data = server.data()?;
    let files = beside(&data)?;
    if files.is_empty() {
        let folder = audit_folder(&data).join(PUBLIC_KEYS_FOLDER);
        return Err(format!("{}: there is no public key yet", folder.display()).into());
    }
    let keys: Vec<String> = files
        .iter()
        .map(|path| read(path))
        .collect::<Result<_, _>>()?;
    match as_json {
        true => json::print(&keys.into())?,
        false => output::print(&keys.concat())?,
    }
    Ok(())
}

/// The files of public keys beside the log of a data folder.
pub(super) fn beside(data: &Path) -> Result<Vec<PathBuf>, Failed> {
    let folder = audit_folder(data).join(PUBLIC_KEYS_FOLDER);
    let entries = match std::fs::read_dir(&folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(format!("{}: {error}", folder.display()).into()),
    };
    let mut files = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path
            .extension()
            .is_some_and(|extension| extension == SUFFIX)
        {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

/// The keys in these files; each may hold several.
pub(super) fn load(files: &[PathBuf]) -> Result<Keys, Failed> {
    let mut keys = Keys::new();
    for path in files {
        let found = in_text(&read(path)?);
        keys.extend(found.ok_or_else(|| not_a_key(path))?);
    }
    Ok(keys)
}

/// The keys in `text`, of which there is one at least.
pub(crate) fn in_text(text: &str) -> Option<Keys> {
    let found = parse(text)?.into_iter();
    Some(found.map(|spki| (checkpoint_key_id(&spki), spki)).collect())
}

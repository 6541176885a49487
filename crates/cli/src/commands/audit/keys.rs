//! `strongroom audit key`: the public keys of checkpoints. Those beside the log prove nothing against whoever can
//! write there; to be kept elsewhere, and given to `verify`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use strongroom_audit::CheckpointKeyId;
use strongroom_audit::log::checkpoint_key_id;
use strongroom_base::pem;
use strongroom_cli_common::public_keys;
use strongroom_core::audit::audit_folder;
use strongroom_core::audit::keys::PUBLIC_KEYS_FOLDER;
use strongroom_http_client::read_pem;

use crate::operator::Server;
use crate::{BoxError, json, output};

const SUFFIX: &str = "pem";

/// Public keys by their ids, as DER SubjectPublicKeyInfo.
pub(crate) type Keys = BTreeMap<CheckpointKeyId, Vec<u8>>;

pub(super) fn run(server: &Server, as_json: bool) -> Result<(), BoxError> {
    let data = server.data()?;
    let files = beside(&data)?;
    if files.is_empty() {
        let folder = audit_folder(&data).join(PUBLIC_KEYS_FOLDER);
        return Err(format!("{}: there is no public key yet", folder.display()).into());
    }
    let keys: Vec<String> = files
        .iter()
        .map(|path| read_pem(path).map(|text| text.expose().clone()))
        .collect::<Result<_, _>>()?;
    match as_json {
        true => json::print(&keys.into())?,
        false => output::print(&keys.concat())?,
    }
    Ok(())
}

/// The files of public keys beside the log of a data folder.
pub(super) fn beside(data: &Path) -> Result<Vec<PathBuf>, BoxError> {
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
pub(super) fn load(files: &[PathBuf]) -> Result<Keys, BoxError> {
    let mut keys = Keys::new();
    for path in files {
        keys.extend(by_id(public_keys::in_file(path)?));
    }
    Ok(keys)
}

/// Returns the keys in `text`, or `None` if it is malformed.
pub(crate) fn in_text(text: &str) -> Option<Keys> {
    pem::contents(text, pem::Kind::PublicKey).ok().map(by_id)
}

fn by_id(keys: Vec<Vec<u8>>) -> Keys {
    keys.into_iter()
        .map(|spki| (checkpoint_key_id(&spki), spki))
        .collect()
}

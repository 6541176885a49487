//! `strongroom reencrypt`: replaces encrypted files with copies under a new data key. The plaintext
//! passes only through a pipe, and a file is replaced only after all of it was authenticated.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::thread;

use serde_json::Value;
use strongroom_base::{Env, durable};
use strongroom_envelope::{Draft, Message};
use strongroom_http_client::Service;

use super::decrypt::check_context;
use crate::api_client::{Api, ApiClient};
use crate::envelope::{Done, Pair, context, key_arns, of_people, pair};
use crate::progress::Progress;
use crate::table::printable;
use crate::{BoxError, files, input, json, output, platform};

#[derive(clap::Args)]
pub struct Arguments {
    /// The encrypted files
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
    /// The ID, ARN or alias of the new key; repeat it so that any one of the keys opens the files
    #[arg(short, long, required = true, value_parser = input::key)]
    key: Vec<String>,
    /// Require this encryption context pair, such as tenant=7; may be repeated
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = pair)]
    context: Vec<Pair>,
    /// Decrypt with this profile, such as one for AWS KMS
    #[arg(long, value_name = "NAME", value_parser = input::identifier)]
    from_profile: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: Api,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    platform::forbid_dumps()?;
    let mut target = arguments
        .api
        .open_for(arguments.key.first().map_or("", String::as_str))?;
    let mut source = arguments
        .from_profile
        .as_deref()
        .map(|profile| Api::open_other(profile, Service::KMS))
        .transpose()?;
    let mut replaced = Vec::new();
    for file in &arguments.files {
        match replace(arguments, source.as_mut(), &mut target, file) {
            Ok(result) => replaced.push(result),
            Err(error) => output::note(&format!(
                "strongroom: {}: {error}",
                printable(&file.to_string_lossy())
            )),
        }
    }
    let (total, done) = (arguments.files.len(), replaced.len());
    if arguments.json {
        json::print(&replaced.into())?;
    }
    match total - done {
        0 => Ok(()),
        failed => {
            Err(format!("{failed} of {total} files were not re-encrypted; keep their keys").into())
        }
    }
}

fn replace(
    arguments: &Arguments,
    source: Option<&mut ApiClient>,
    target: &mut ApiClient,
    file: &Path,
) -> Result<Value, BoxError> {
    let env = Env::system();
    // Replacing a symbolic link would leave its file under the old key.
    let path = file.canonicalize()?;
    let before = fs::metadata(&path)?;
    if !before.is_file() {
        return Err("it is not a regular file".into());
    }
    if platform::link_count(&path)? > 1 {
        return Err(
            "it has other hard links, which would stay under the old key; re-encrypt a copy".into(),
        );
    }
    let message = Message::read(Progress::of(files::open(&path)?, &env))?;
    check_context(&context(&arguments.context)?, message.context())?;
    let old =
        source
            .unwrap_or(target)
            .decrypt_data_key(message.data_keys(), &[], message.context())?;
    let (suite, old_count) = (message.suite(), message.data_keys().len());
    let draft = Draft::new(suite, of_people(message.context()))?;
    let bound_to = draft.context().clone();
    let (data_key, encrypted) = target.generate_data_keys(&arguments.key, &bound_to)?;
    target
        .decrypt_data_key(&encrypted, &[], &bound_to)
        .map_err(|error| format!("you could not decrypt the new file: {error}"))?;
    let key_arns = key_arns(&encrypted);

    let mut copy = durable::Draft::beside(&path, durable::PRIVATE_MODE)
        .map_err(|error| files::not_created(&path, &error))?;
    files::remove_when_ended(target.runtime(), copy.path())?;
    platform::copy_access(&path, &mut copy).map_err(|error| {
        format!("cannot keep its owner and permissions: {error}; run this as its owner")
    })?;
    let (mut reader, mut writer) = io::pipe()?;
    let bytes = thread::scope(|scope| -> Result<u64, BoxError> {
        let opening = thread::Builder::new()
            .spawn_scoped(scope, move || message.open(&old.data_key, &mut writer))?;
        let sealed = draft.seal(&*env.random, &data_key, encrypted, &mut reader, &mut copy);
        drop(reader);
        sealed?;
        // INVARIANT: a failure also closes the pipe, so only this result shows that the copy is whole.
        Ok(opening.join().map_err(|_| "decryption stopped")??)
    })?;
    copy.file().sync_all()?;
    if platform::revision(&fs::metadata(&path)?) != platform::revision(&before) {
        return Err("another program changed it meanwhile; try again".into());
    }
    copy.replace()?;

    let done = Done {
        target: Some(file),
        bytes,
        key_arns: &key_arns,
        context: &bound_to,
        suite,
    };
    if !arguments.json {
        output::note(&done.text());
    }
    if key_arns.len() < old_count {
        output::note(&printable(&format!(
            "strongroom: warning: {} had {old_count} keys, and now has {}; to keep a key, repeat --key",
            file.display(),
            key_arns.len()
        )));
    }
    Ok(done.json())
}

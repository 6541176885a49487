//! `strongroom encrypt`: a file of any size, encrypted under a key of KMS. The file stays on this machine: KMS makes the data
//! key, and the result is a message of the AWS Encryption SDK.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use strongroom_base::Env;
use strongroom_envelope::{Draft, Suite};

use crate::BoxError;
use crate::api_client::Api;
use crate::envelope::{Done, Pair, context, key_arns, pair};
use crate::files::{self, Files, Output, Readers};
use crate::input;
use crate::output::note;
use crate::platform;
use crate::progress::Progress;

/// What the names of encrypted files end in, unless others are asked for.
pub(crate) const ENDING: &str = ".encrypted";

#[derive(clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    files: Files,
    /// The key ID, ARN or alias, such as files; repeat it so that any one of the keys opens the file
    #[arg(short, long, value_parser = input::key)]
    key: Vec<String>,
    /// Bind the file to this encryption context pair, such as tenant=7, which is not secret; may be
    /// repeated
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = pair)]
    context: Vec<Pair>,
    /// Omit the signature: faster, and decrypts as a stream, but anyone who can decrypt the file
    /// can also modify it
    #[arg(long)]
    unsigned: bool,
    /// Do not keep the file that a stream replaces, although the stream may break off unnoticed
    #[arg(long, requires = "force")]
    no_backup: bool,
    #[command(flatten)]
    api: Api,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    platform::forbid_dumps()?;
    let key = arguments.key.first().ok_or(
        "no key was given; pass --key\n  \
         list the keys: strongroom key list\n  \
         create one: strongroom key create --alias files",
    )?;
    // Signed as the SDKs do: a right to decrypt is none to write what others take for genuine.
    let suite = match arguments.unsigned {
        true => Suite::Committed,
        false => Suite::Signed,
    };
    let draft = Draft::new(suite, context(&arguments.context)?)?;
    let bound_to = draft.context().clone();
    let (files, env) = (&arguments.files, Env::system());
    let input = files.open()?;
    let is_stream = !input.content.metadata().is_ok_and(|found| found.is_file());
    let target = files.target(|file| files::with_ending(file, ENDING))?;
    if target.is_none() && files::is_output_seen() {
        return Err(
            "cannot write encrypted data to a terminal\n  name a file: --output FILE".into(),
        );
    }
    let mut api_client = arguments.api.open_for(key)?;
    let mut output = files.make(target.as_deref(), Readers::Usual, api_client.runtime())?;
    let (data_key, encrypted) = api_client.generate_data_keys(&arguments.key, &bound_to)?;
    let key_arns = key_arns(&encrypted);
    let mut input = Progress::of(input, &env);
    let bytes = draft.seal(&*env.random, &data_key, encrypted, &mut input, &mut output)?;
    drop(input);
    files.check_not_emptied(bytes, target.as_deref())?;
    match target.as_deref() {
        Some(target) if is_stream && !arguments.no_backup && target.exists() => {
            finish_with_backup(output, target)?
        }
        _ => output.finish()?,
    }
    files.tell(&Done {
        target: target.as_deref(),
        bytes,
        key_arns: &key_arns,
        context: &bound_to,
        suite,
    })?;
    Ok(())
}

/// A stream that breaks off looks like one that ends, so the file that it replaces is kept.
fn finish_with_backup(output: Output, target: &Path) -> Result<(), BoxError> {
    if platform::is_terminating() {
        return output.finish();
    }
    let backup = back_up(target)?;
    let finished = output.finish();
    note(&format!(
        "strongroom: warning: a stream can break off unnoticed, so the earlier file is kept as {}\n  \
         delete it after you have checked the new one, or pass --no-backup\n  \
         to change the key of a file, use `strongroom reencrypt`",
        backup.display()
    ));
    finished
}

/// Replaces no earlier backup, because a second attempt may break off too.
fn back_up(target: &Path) -> Result<PathBuf, BoxError> {
    let mut number = 1_u64;
    loop {
        let backup = files::with_ending(target, &format!(".~{number}~"));
        let kept = match fs::hard_link(target, &backup) {
            // FAT has no links.
            Err(_) if backup.symlink_metadata().is_err() => fs::rename(target, &backup),
            linked => linked,
        };
        match kept {
            Ok(()) => return Ok(backup),
            Err(error) if error.kind() == ErrorKind::AlreadyExists || backup.exists() => {
                number += 1
            }
            Err(error) => {
                return Err(format!(
                    "cannot keep the earlier {}: {error}; name another --output",
                    target.display()
                )
                .into());
            }
        }
    }
}

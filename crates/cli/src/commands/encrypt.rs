//! `strongroom encrypt`: a file of any size, encrypted under a key of KMS. The file stays on this machine: KMS makes the data
//! key, and the result is a message of the AWS Encryption SDK.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use strongroom_base::Env;
use strongroom_envelope::{Draft, Suite};

use crate::Failed;
use crate::customer::Api;
use crate::envelope::{Done, Pair, context, pair};
use crate::files::{self, Files, Readers};
use crate::input::identifier;
use crate::progress::Progress;
use crate::server;

/// What the names of encrypted files end in, unless others are asked for.
pub(crate) const ENDING: &str = ".encrypted";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    #[command(flatten)]
    files: Files,
    /// The key ID, ARN or alias, such as alias/files
    #[arg(short, long, value_parser = identifier)]
    key: Option<String>,
    /// Bind the file to this encryption context pair, such as tenant=7, which is not secret; may be
    /// repeated
    #[arg(short, long, value_name = "KEY=VALUE", value_parser = pair)]
    context: Vec<Pair>,
    /// Omit the signature: faster, and decrypts as a stream, but anyone who can decrypt the file
    /// can also modify it
    #[arg(long)]
    unsigned: bool,
    #[command(flatten)]
    api: Api,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), Failed> {
    server::forbid_dumps()?;
    let key = arguments.key.as_deref().ok_or(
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
    let target = files.target(with_ending)?;
    if target.is_none() && files::is_output_seen() {
        return Err(
            "cannot write encrypted data to a terminal\n  name a file: --output FILE".into(),
        );
    }
    let mut customer = arguments.api.open()?;
    let mut output = files.make(target.as_deref(), Readers::Usual, customer.runtime())?;
    let (data_key, encrypted) = customer.generate_data_key(key, &bound_to)?;
    let key_arn = String::from_utf8_lossy(&encrypted.provider_info).into_owned();
    let mut input = Progress::of(input, &env);
    let bytes = draft.seal(
        &*env.random,
        &data_key,
        vec![encrypted],
        &mut input,
        &mut output,
    )?;
    drop(input);
    output.finish()?;
    files.tell(&Done {
        target: target.as_deref(),
        bytes,
        key_arn: &key_arn,
        context: &bound_to,
        suite,
    })?;
    Ok(())
}

fn with_ending(file: &Path) -> PathBuf {
    let mut name = OsString::from(file);
    name.push(ENDING);
    name.into()
}

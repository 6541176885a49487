//! `strongroom sign` and `verify`: detached signatures of files, in the format of OpenSSL.

mod message;

use std::io::{Read, Write};
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_base::{Env, FileFault};
use strongroom_client::NotDone;

use crate::customer::{Api, Asked, Customer};
use crate::files::{self, Files, Input, Readers};
use crate::json::{self, blob, member, text};
use crate::progress::Progress;
use crate::table::{printable, size};
use crate::{Failed, input, output};
use message::Message;

const ENDING: &str = ".sig";
/// KMS API, Verify: the longest Signature, with room for base64.
const SIGNATURE_BYTES_MAX: usize = 2 * 6144;

#[derive(clap::Args)]
pub struct Sign {
    #[command(flatten)]
    files: Files,
    #[command(flatten)]
    signer: Signer,
}

#[derive(clap::Args)]
pub struct Verify {
    /// The signed file, or - for standard input
    file: PathBuf,
    /// The file with the signature; defaults to FILE.sig
    #[arg(short, long, value_name = "FILE")]
    signature: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    signer: Signer,
}

#[derive(clap::Args)]
struct Signer {
    /// The ID, ARN or alias of a key for SIGN_VERIFY
    #[arg(short, long, value_parser = input::key)]
    key: String,
    /// The signing algorithm, such as RSASSA_PSS_SHA_256
    ///
    /// An RSA key defaults to RSASSA_PKCS1_V1_5_SHA_256. An Ed25519 key defaults to ED25519_SHA_512
    /// for 1 to 4096 bytes, and otherwise to ED25519_PH_SHA_512. Other keys have one algorithm.
    #[arg(long)]
    algorithm: Option<String>,
    #[command(flatten)]
    api: Api,
}

/// A file that was read for a key.
struct Prepared {
    key_arn: String,
    message: Message,
    bytes: u64,
}

pub(crate) fn sign(Sign { files, signer }: &Sign) -> Result<(), Failed> {
    let input = files.open()?;
    let target = files.target(|file| files::with_ending(file, ENDING))?;
    match &target {
        None if files::is_output_seen() => {
            return Err(
                "cannot write a signature to a terminal\n  name a file: --output FILE".into(),
            );
        }
        Some(target) if input.is_file(target) => {
            return Err(
                "the signature would replace the signed file; name another --output".into(),
            );
        }
        _ => {}
    }
    let mut customer = signer.api.open_for(&signer.key)?;
    let mut out = files.make(target.as_deref(), Readers::Usual, customer.runtime())?;
    let prepared = signer.prepare(&mut customer, input)?;
    files.check_not_emptied(prepared.bytes, target.as_deref())?;
    let signed = customer.call(&Asked::about("Sign", &signer.key), &prepared.request(None))?;
    out.write_all(&blob(&signed, "Signature")?)?;
    out.finish()?;
    let name = target
        .as_deref()
        .map_or("standard output".into(), |file| file.to_string_lossy());
    match files.json {
        true => json::print(&prepared.json("output", name.into()))?,
        false => output::note(&printable(&format!("{name}: {}", prepared.text()))),
    }
    Ok(())
}

pub(crate) fn verify(arguments: &Verify) -> Result<(), Failed> {
    let (signer, input) = (&arguments.signer, files::open(&arguments.file)?);
    let signature = read_signature(arguments)?;
    let mut customer = signer.api.open_for(&signer.key)?;
    let prepared = signer.prepare(&mut customer, input)?;
    let is_valid = match customer.try_call("Verify", &prepared.request(Some(&signature))) {
        Ok(response) => member(&response, "SignatureValid") == true,
        Err(NotDone::Refused { code, .. }) if code == "KMSInvalidSignatureException" => false,
        Err(error) => return Err(customer.explained(&error, &Asked::about("Verify", &signer.key))),
    };
    if arguments.json {
        json::print(&prepared.json("valid", is_valid.into()))?;
    } else if is_valid {
        output::print(&format!("Verified: {}\n", prepared.text()))?;
    }
    match is_valid {
        true => Ok(()),
        false if signer.algorithm.is_none() && prepared.message.algorithm == message::ED25519_PH => Err(format!(
            "this is not a valid {}\n  KMS verifies plain Ed25519 only for 1 to 4096 bytes; for such a \
             signature, use OpenSSL with `strongroom key public`",
            prepared.text()
        ).into()),
        false => Err(format!(
            "this is not a valid {}\n  the file or the signature has changed, or it \
             needs another --key or --algorithm",
            prepared.text()
        )
        .into()),
    }
}

fn read_signature(
    Verify {
        file, signature, ..
    }: &Verify,
) -> Result<Vec<u8>, Failed> {
    if files::is_standard(file) && signature.as_deref().is_none_or(files::is_standard) {
        return Err("name the file with the signature: --signature FILE".into());
    }
    let path = signature
        .clone()
        .unwrap_or_else(|| files::with_ending(file, ENDING));
    let mut bytes = Vec::new();
    files::open(&path)?
        .content
        .take(SIGNATURE_BYTES_MAX as u64 + 1)
        .read_to_end(&mut bytes)
        .map_err(|error| FileFault::unreadable(&path, &error))?;
    if !(1..=SIGNATURE_BYTES_MAX).contains(&bytes.len()) {
        return Err(FileFault::new(&path, "it is empty, or too long for a signature").into());
    }
    // The AWS CLI prints signatures in base64.
    Ok(str::from_utf8(&bytes)
        .ok()
        .and_then(input::standard_base64)
        .unwrap_or(bytes))
}

impl Signer {
    fn prepare(&self, customer: &mut Customer, input: Input) -> Result<Prepared, Failed> {
        let key = customer.call(
            &Asked::about("GetPublicKey", &self.key),
            &json!({ "KeyId": self.key }),
        )?;
        let algorithm = self.algorithm.as_deref().map(input::constant);
        let mut input = Progress::of(input, &Env::system());
        Ok(Prepared {
            // An alias may move to another key while the file is read.
            key_arn: text(&key, "KeyId").to_owned(),
            message: Message::read(&key, algorithm.as_deref(), &mut input)?,
            bytes: Progress::bytes(&input),
        })
    }
}

impl Prepared {
    fn request(&self, signature: Option<&[u8]>) -> Value {
        json!({
            "KeyId": self.key_arn,
            "SigningAlgorithm": self.message.algorithm,
            "MessageType": self.message.kind,
            "Message": STANDARD.encode(&self.message.bytes),
            "Signature": signature.map(|bytes| STANDARD.encode(bytes)),
        })
    }

    fn text(&self) -> String {
        printable(&format!(
            "{} signature of {} by {}",
            self.message.algorithm,
            size(self.bytes),
            self.key_arn
        ))
    }

    fn json(&self, name: &str, result: Value) -> Value {
        json!({
            name: result,
            "bytes": self.bytes,
            "keyArn": self.key_arn,
            "signingAlgorithm": self.message.algorithm,
        })
    }
}

//! `strongroom sign` and `verify`: detached signatures of files, in the format of OpenSSL.

mod message;
mod public_key;

use std::io::{Read, Write};
use std::iter;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_aws::transit::versions::{VERSION_IGNORED, Version};
use strongroom_base::{Env, FileFault};
use strongroom_http_client::RequestError;

use crate::api_client::{Api, ApiClient, Asked};
use crate::files::{self, Files, Input, Readers};
use crate::json::{self, blob, items, member, text};
use crate::progress::Progress;
use crate::table::{printable, size};
use crate::{BoxError, input, output};
use message::Message;
use public_key::PublicKey;

const ENDING: &str = ".sig";
/// KMS API, Verify: the longest Signature, with room for base64.
const SIGNATURE_BYTES_MAX: usize = 2 * 6144;

#[derive(clap::Args)]
pub struct Sign {
    #[command(flatten)]
    files: Files,
    /// The ID, ARN or alias of a key for SIGN_VERIFY
    #[arg(short, long, value_parser = input::key)]
    key: String,
    #[command(flatten)]
    signer: Signer,
}

#[derive(clap::Args)]
pub struct Verify {
    /// The signed file, or - for standard input
    file: PathBuf,
    /// The ID, ARN or alias of the key
    #[arg(short, long, value_parser = input::key, required_unless_present = "public_key")]
    key: Option<String>,
    /// Verify without a server, with this output of `strongroom key public`
    #[arg(long, value_name = "FILE", conflicts_with = "key")]
    public_key: Option<PathBuf>,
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
    /// The ARN of the key, or its file.
    key: String,
    /// The member of the JSON output that has `key`.
    key_member: &'static str,
    /// The version to use, if the key has several.
    version: Option<u64>,
    /// The other versions that are not retired.
    other_versions: Vec<u64>,
    message: Message,
    bytes: u64,
}

pub(crate) fn sign(Sign { files, key, signer }: &Sign) -> Result<(), BoxError> {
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
    let mut api_client = signer.api.open_for(key)?;
    let mut out = files.make(target.as_deref(), Readers::Usual, api_client.runtime())?;
    let prepared = signer.prepare(&mut api_client, key, input)?;
    files.check_not_emptied(prepared.bytes, target.as_deref())?;
    let signed = api_client.call(&Asked::about("Sign", key), &prepared.request(None))?;
    prepared.confirm_version(&signed)?;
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

pub(crate) fn verify(arguments: &Verify) -> Result<(), BoxError> {
    let (signer, input) = (&arguments.signer, files::open(&arguments.file)?);
    let signature = read_signature(arguments)?;
    let (prepared, is_valid) = match (&arguments.key, &arguments.public_key) {
        (Some(key), _) => signer.verify_at_server(key, input, &signature)?,
        (None, Some(file)) if files::is_standard(file) && files::is_standard(&arguments.file) => {
            return Err("the file and the key cannot both come from standard input".into());
        }
        (None, Some(file)) => signer.verify_locally(file, input, &signature)?,
        (None, None) => return Err("pass --key or --public-key".into()),
    };
    if arguments.json {
        json::print(&prepared.json("valid", is_valid.into()))?;
    } else if is_valid {
        output::print(&format!("Verified: {}\n", prepared.text()))?;
    }
    match is_valid {
        true => Ok(()),
        false if signer.algorithm.is_none() && prepared.message.algorithm == message::ED25519_PH => Err(format!(
            "this is not a valid {}\n  this command verifies plain Ed25519 only for 1 to 4096 bytes; for such a \
             signature, use OpenSSL with `strongroom key public`",
            prepared.text()
        ).into()),
        false => Err(format!(
            "this is not a valid {}\n  the file or the signature has changed, or it \
             needs another key or --algorithm{}",
            prepared.text(),
            if prepared.version.is_some() { ", or a version below min_decryption_version" } else { "" }
        )
        .into()),
    }
}

fn read_signature(
    Verify {
        file, signature, ..
    }: &Verify,
) -> Result<Vec<u8>, BoxError> {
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
    fn verify_at_server(
        &self,
        key: &str,
        input: Input,
        signature: &[u8],
    ) -> Result<(Prepared, bool), BoxError> {
        let mut api_client = self.api.open_for(key)?;
        let mut prepared = self.prepare(&mut api_client, key, input)?;
        // A signature does not name its version.
        let current = prepared.version;
        let others = std::mem::take(&mut prepared.other_versions).into_iter();
        for version in iter::once(current).chain(others.map(Some)) {
            prepared.version = version;
            match api_client.try_call("Verify", &prepared.request(Some(signature))) {
                Ok(response) => {
                    prepared.confirm_version(&response)?;
                    return Ok((prepared, member(&response, "SignatureValid") == true));
                }
                Err(RequestError::Refused { code, .. })
                    if code == "KMSInvalidSignatureException" => {}
                Err(error) => {
                    return Err(api_client.explained(&error, &Asked::about("Verify", key)));
                }
            }
        }
        prepared.version = current;
        Ok((prepared, false))
    }

    fn verify_locally(
        &self,
        file: &Path,
        input: Input,
        signature: &[u8],
    ) -> Result<(Prepared, bool), BoxError> {
        let key = PublicKey::read(file)?;
        let algorithm = self.algorithm.as_deref().map(input::constant);
        let mut input = Progress::of(input, &Env::system());
        let prepared = Prepared {
            key: file.display().to_string(),
            key_member: "publicKey",
            version: None,
            other_versions: Vec::new(),
            message: key.message(algorithm.as_deref(), &mut input)?,
            bytes: Progress::bytes(&input),
        };
        let is_valid = key.accepts(&prepared.message, signature);
        Ok((prepared, is_valid))
    }

    fn prepare(
        &self,
        api_client: &mut ApiClient,
        key: &str,
        input: Input,
    ) -> Result<Prepared, BoxError> {
        let request = json!({ "KeyId": key, "KeyVersion": Version::CURRENT.0 });
        let key = api_client.call(&Asked::about("GetPublicKey", key), &request)?;
        let others = items(&key, "OtherKeyVersions").iter();
        let offered: Vec<_> = items(&key, "SigningAlgorithms")
            .iter()
            .filter_map(Value::as_str)
            .collect();
        let algorithm = self.algorithm.as_deref().map(input::constant);
        let mut input = Progress::of(input, &Env::system());
        Ok(Prepared {
            // While the file is read, an alias may move to another key, and a key may rotate.
            key: text(&key, "KeyId").to_owned(),
            key_member: "keyArn",
            version: member(&key, "KeyVersion").as_u64(),
            other_versions: others.filter_map(Value::as_u64).collect(),
            message: Message::read(
                &blob(&key, "PublicKey")?,
                &offered,
                algorithm.as_deref(),
                &mut input,
            )?,
            bytes: Progress::bytes(&input),
        })
    }
}

impl Prepared {
    fn request(&self, signature: Option<&[u8]>) -> Value {
        json!({
            "KeyId": self.key,
            "KeyVersion": self.version,
            "SigningAlgorithm": self.message.algorithm,
            "MessageType": self.message.kind,
            "Message": STANDARD.encode(&self.message.bytes),
            "Signature": signature.map(|bytes| STANDARD.encode(bytes)),
        })
    }

    /// Fails unless the server has used the version of the request.
    fn confirm_version(&self, response: &Value) -> Result<(), BoxError> {
        match member(response, "KeyVersion").as_u64() == self.version {
            true => Ok(()),
            false => Err(VERSION_IGNORED.into()),
        }
    }

    fn text(&self) -> String {
        let version = self.version.map(|number| format!("version {number} of "));
        printable(&format!(
            "{} signature of {} by {}{}",
            self.message.algorithm,
            size(self.bytes),
            version.unwrap_or_default(),
            self.key
        ))
    }

    fn json(&self, name: &str, result: Value) -> Value {
        let mut report = json!({
            name: result,
            "bytes": self.bytes,
            self.key_member: self.key,
            "signingAlgorithm": self.message.algorithm,
        });
        if let Some((members, version)) = report.as_object_mut().zip(self.version) {
            members.insert("keyVersion".to_owned(), version.into());
        }
        report
    }
}

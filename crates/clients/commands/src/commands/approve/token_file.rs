//! A quorum token file of AWS's CloudHSM CLI. Its token names a group of commands and a key, but
//! binds no arguments. What is shown comes from the signed data, never from the file's other fields.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Value, json};
use strongroom_approval::sign_digest;
use strongroom_base::id::key_reference;
use strongroom_base::{Env, FileFault};
use strongroom_crypto::digest::sha256;

use super::lock::Lock;
use super::{Pending, changed_meanwhile, read, replace};
use crate::approver_key::ApproverKey;
use crate::{BoxError, input};

/// A token lasts at most an hour until its first approval, and another hour from then.
const TOKEN_SECONDS_MAX: i64 = 2 * 3600;
const NOT_A_TOKEN: &str = "this is neither a request for approval nor a quorum token file";

pub(super) struct TokenFile {
    path: PathBuf,
    username: String,
    digest: [u8; 32],
    description: String,
}

pub(super) fn open(path: &Path, text: &str, username: Option<&str>) -> Result<TokenFile, BoxError> {
    let (_, data) = parse(path, text)?;
    let (description, created) =
        describe(&data).ok_or_else(|| FileFault::new(path, NOT_A_TOKEN))?;
    if Env::system().clock.now().seconds() > created.as_second() + TOKEN_SECONDS_MAX {
        return Err(FileFault::new(path, "the token has expired; ask for a new one").into());
    }
    let username = username
        .ok_or("a token file names its signers; pass your name in the HSM with --username")?;
    Ok(TokenFile {
        path: path.to_owned(),
        username: username.to_owned(),
        digest: sha256(&[&data]),
        description,
    })
}

impl Pending for TokenFile {
    fn text(&self) -> String {
        format!(
            "Quorum token of AWS's CloudHSM CLI\n{}\n\
             This token binds no arguments: the requester can use it for any such command.\n\
             To approve one exact change, ask for a file that was written with --request.\n",
            self.description
        )
    }

    fn sign(&mut self, key: &ApproverKey) -> Result<String, BoxError> {
        let _lock = Lock::acquire(&self.path)?;
        // Somebody else may have signed the file while this approver was reading.
        let (mut file, data) = parse(&self.path, &read(&self.path)?)?;
        if sha256(&[&data]) != self.digest {
            return Err(changed_meanwhile(&self.path));
        }
        let signature =
            sign_digest(&key.private, &self.digest).map_err(|_| "the key cannot sign")?;
        let signatures = file.get_mut("signatures").and_then(Value::as_array_mut);
        let signatures = signatures.ok_or_else(|| FileFault::new(&self.path, NOT_A_TOKEN))?;
        signatures.retain(|entry| {
            let name = entry.get("username").and_then(Value::as_str);
            name.is_none_or(|name| !name.eq_ignore_ascii_case(&self.username))
        });
        signatures
            .push(json!({"username": self.username, "signature": STANDARD.encode(signature)}));
        replace(&self.path, &format!("{file:#}\n"))?;
        Ok(format!(
            "Added your signature to {}. Pass the file to the next approver, or to the requester.",
            self.path.display()
        ))
    }
}

/// Returns the file and its token's data, after checking that the digest in it is that of the data.
fn parse(path: &Path, text: &str) -> Result<(Value, Vec<u8>), FileFault> {
    let file: Value = serde_json::from_str(text).map_err(|_| FileFault::new(path, NOT_A_TOKEN))?;
    let field = |name| {
        let text = file.get(name).and_then(Value::as_str);
        let bytes = text.and_then(input::base64);
        bytes.ok_or_else(|| FileFault::new(path, NOT_A_TOKEN))
    };
    let data = field("approval_data")?;
    if field("token")? != sha256(&[&data]) {
        let reason = "its `token` is not the digest of its `approval_data`; do not sign it";
        return Err(FileFault::new(path, reason));
    }
    Ok((file, data))
}

/// Returns the content of a token in words, and its time of creation. The layout is documented at
/// `TOKEN_LENGTH` in the HSM's application protocol.
fn describe(data: &[u8]) -> Option<(String, Timestamp)> {
    let ([0, 1 | 2, 0, service, _, _, _, _], rest) = data.split_first_chunk::<8>()? else {
        return None;
    };
    let (key, rest) = rest.split_first_chunk::<8>()?;
    let (_nonce, rest) = rest.split_first_chunk::<16>()?;
    let (user, rest) = rest.split_first_chunk::<32>()?;
    let (created, [0, 0, 0, 0, 0, 0, 0, 0]) = rest.split_first_chunk::<8>()? else {
        return None;
    };
    let key = key_reference(u64::from_be_bytes(*key));
    let permitted = match *service {
        2 => "any one change of mutual TLS, or the zeroization of an HSM".to_owned(),
        3 => "any one change of a user, such as a new password".to_owned(),
        4 => "any one change of the quorum values or policies".to_owned(),
        5 => format!("any one use of the key {key}"),
        6 => format!("any one change, export or deletion of the key {key}"),
        _ => return None,
    };
    let user = user.split(|byte| *byte == 0).next()?.escape_ascii();
    let created = Timestamp::from_second(i64::from_be_bytes(*created)).ok()?;
    let description = format!("Requester: {user}\nOperation: {permitted}\nCreated: {created}\n");
    Some((description, created))
}

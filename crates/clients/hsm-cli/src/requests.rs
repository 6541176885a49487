//! `--request` and `--approval` with a request for approval, whose text the HSM composes from one
//! exact command.

use std::path::Path;

use serde::Serialize;
use strongroom_approval::{Error, Request, RequestFile, SIGNATURES_MAX};
use strongroom_base::{Secret, saved};
use strongroom_cli_common::shell::quoted;
use strongroom_hsm_client::ClientError;
use strongroom_key_protocol::application::{self as api, Command, Objection, Refusal};
use strongroom_key_protocol::error::ErrorCode;
use strongroom_key_protocol::wire::{BYTES_MAX, List, encode};

use super::connection::Connection;
use super::files;
use super::response::CommandError;

const NEW_REQUEST: &str = "write a new one with --request";

/// The response of a command with `--request`.
#[derive(Serialize)]
struct Written<'w> {
    path: &'w str,
    request: Vec<&'w str>,
    message: String,
}

/// Writes the request for `command`, and stops the caller. `explain` translates the errors that
/// the command itself would have.
pub(super) fn write<'a, C: Command<'a>>(
    connection: &Connection,
    (command, explain): (&C, impl Fn(ClientError) -> CommandError),
    path: &Path,
) -> Result<(), CommandError> {
    let body = body_of(command)?;
    let composed = connection.hsm.call(&api::NewRequest {
        command: C::NUMBER,
        body: body.expose(),
    });
    let text = composed.map_err(explain)?.text;
    if text.is_empty() {
        return Err(CommandError::new(
            "This command needs no approval, and nothing was changed: run it without --request",
        ));
    }
    let request = Request::parse(&text).map_err(|error| CommandError::new(error.to_string()))?;
    files::write_new(path, RequestFile::from(request).to_string().as_bytes())?;
    let path = path.display().to_string();
    let file = quoted(&path);
    Err(CommandError::stop_with(&Written {
        path: &path,
        request: text.lines().collect(),
        message: format!(
            "Nothing was changed. Have each approver run `strongroom approve {file}`, and then run \
             this command with `--approval {file}` in place of --request"
        ),
    }))
}

/// Reads the `content` of a file. Returns `None` if it is no request, and so may be a token file.
pub(super) fn parse(path: &Path, content: &[u8]) -> Result<Option<RequestFile>, CommandError> {
    let Ok(text) = saved::decode(content) else {
        return Ok(None);
    };
    match RequestFile::parse(text.expose()) {
        Ok(file) => Ok(Some(file)),
        Err(Error::NotARequest) => Ok(None),
        Err(error) => Err(CommandError::new(format!("{}: {error}", path.display()))),
    }
}

/// Submits the signatures in the `copies` of a request, if there are any, for `command`.
pub(super) fn submit<'a, C: Command<'a>>(
    connection: &Connection,
    (command, explain): (&C, impl Fn(ClientError) -> CommandError),
    copies: &[RequestFile],
) -> Result<(), CommandError> {
    let Some(request) = copies.first().map(|copy| copy.request.clone()) else {
        return Ok(());
    };
    if copies.iter().any(|copy| copy.request != request) {
        return Err(CommandError::new(
            "The files have different requests, and nothing was changed: all approvers must sign copies of one",
        ));
    }
    let mut signatures: Vec<_> = copies.iter().flat_map(|copy| &copy.signatures).collect();
    let given = signatures.len();
    signatures.sort_by_key(|signature| (signature.key, signature.value.clone()));
    signatures.dedup();
    if signatures.len() > SIGNATURES_MAX || request.text().len() > api::REQUEST_LENGTH_MAX {
        return Err(CommandError::new(format!(
            "The request is too long for an HSM, or has more than {SIGNATURES_MAX} signatures"
        )));
    }
    let has_repetition = signatures.len() < given;
    let signatures = signatures.iter().map(|signature| api::RequestSignature {
        key: signature.key.0,
        value: &signature.value,
    });
    let body = body_of(command)?;
    let verdict = connection.hsm.call(&api::SubmitRequest {
        command: C::NUMBER,
        body: body.expose(),
        text: request.text().to_owned(),
        signatures: List(signatures.collect()),
    });
    let Some(refusal) = verdict.map_err(explain)?.refusal.0.pop() else {
        return Ok(());
    };
    let repetition = match refusal.objection {
        Objection::TooFew if has_repetition => " A person who has signed twice counts once.",
        _ => "",
    };
    Err(CommandError::new(format!(
        "{}.{repetition} Nothing was changed",
        describe(&refusal)
    )))
}

fn body_of<'a, C: Command<'a>>(command: &C) -> Result<Secret<Vec<u8>>, CommandError> {
    let body = Secret::new(encode(command));
    match body.expose().len() <= BYTES_MAX {
        true => Ok(body),
        false => Err(ErrorCode::DataLengthRange.into()),
    }
}

fn describe(refusal: &Refusal) -> String {
    let Refusal {
        objection,
        subject,
        needed,
    } = refusal;
    match objection {
        Objection::OtherChange => {
            let difference = match subject.as_str() {
                "Binding" => "an argument that it does not show, such as a password or data, differs".to_owned(),
                line => format!("its line `{line}` does not match this command"),
            };
            format!("The approval is for another change: {difference}. Run the command as it was requested, or {NEW_REQUEST}")
        }
        Objection::Used => format!("The request was already used: {NEW_REQUEST}"),
        Objection::Expired => format!("The request has expired: {NEW_REQUEST}"),
        Objection::Postdated => format!(
            "The request expires more than a day from now: check the server's clock, and {NEW_REQUEST}"
        ),
        Objection::UnknownKey => format!(
            "The request was signed with the key {subject}, which no user has registered: remove that Signature line, and have an approver sign"
        ),
        Objection::NotAnApprover => format!(
            "The signer is no approver of this change: {subject}. Remove that Signature line, and have an approver sign"
        ),
        Objection::WrongSignature => format!(
            "The signature of {subject} does not match the request: have them run `strongroom approve` again"
        ),
        Objection::TooFew if subject.is_empty() => format!(
            "Too few approvals: {needed} are required, and no approver has signed. Have them run `strongroom approve` with the file"
        ),
        Objection::TooFew => format!(
            "Too few approvals: {needed} are required, and the file has only those of {subject}. Have another approver run `strongroom approve` with it"
        ),
        Objection::SharedKey => format!(
            "Too few approvals: {needed} are required, and these users have the same key, which counts once: {subject}. Have another approver sign"
        ),
        Objection::TooManyUsed => "The cluster has used too many requests within a day: try again when earlier ones have expired, or use a token of quorum token-sign generate".to_owned(),
    }
}

//! Asks for passphrases and shares.

use std::io::{BufRead, IsTerminal, Read, Write};
use std::path::Path;

use strongroom_base::Secret;
use strongroom_cli_common::terminal::{SECRET_BYTES_MAX, ask, decode, is_input_waiting, read_line};
pub(crate) use strongroom_cli_common::terminal::{
    check_secret_file, is_standard_input, secret, unless_terminal,
};
use strongroom_key_process::keys::seal::{PASSPHRASE_LENGTH_MAX, PASSPHRASE_LENGTH_MIN};

use crate::unseal_secret::{self, Kind, shares};
use crate::{BoxError, output};

/// Reads a passphrase or shares from `file`, or asks for them.
pub(crate) fn unseal_secret(kind: Kind, file: Option<&Path>) -> Result<Secret<String>, BoxError> {
    match (kind, unless_terminal(file)) {
        (Kind::Shares, None) => ask(kind.prompt(), read_shares),
        (Kind::Either, None) => ask(kind.prompt(), read_line_or_shares),
        _ => secret(kind.prompt(), file),
    }
}

/// Reads a new passphrase from `file`, or asks for it twice.
pub(crate) fn new_passphrase(
    prompt: &str,
    file: Option<&Path>,
) -> Result<Secret<String>, BoxError> {
    let file = unless_terminal(file);
    loop {
        let first = secret(prompt, file)?;
        let fault = match check_passphrase(first.expose()) {
            Err(fault) => fault,
            Ok(())
                if file.is_some() || first.matches(secret("Again", None)?.expose().as_bytes()) =>
            {
                return Ok(first);
            }
            Ok(()) => "the two passphrases differ; nothing was created".into(),
        };
        ask_again(fault, file)?;
    }
}

/// Prints `fault` if a person can correct the secret at the next prompt, and otherwise returns it.
pub(crate) fn ask_again(fault: BoxError, file: Option<&Path>) -> Result<(), BoxError> {
    if unless_terminal(file).is_some() || !std::io::stdin().is_terminal() {
        return Err(fault);
    }
    output::note(&format!("strongroom: {fault}"));
    Ok(())
}

fn check_passphrase(passphrase: &str) -> Result<(), BoxError> {
    if unseal_secret::is_fragile(passphrase) {
        return Err(
            "a passphrase must be one line with no white space except plain spaces between words, \
             because other white space is easily lost when it is typed or saved"
                .into(),
        );
    }
    if passphrase.len() < PASSPHRASE_LENGTH_MIN {
        return Err(format!("a passphrase needs at least {PASSPHRASE_LENGTH_MIN} bytes").into());
    }
    if passphrase.len() > PASSPHRASE_LENGTH_MAX {
        return Err(format!("a passphrase can have at most {PASSPHRASE_LENGTH_MAX} bytes").into());
    }
    Ok(())
}

fn read_line_or_shares() -> Result<Secret<String>, BoxError> {
    let has_share = shares::has_prefix(std::io::stdin().lock().fill_buf()?);
    match has_share {
        true => read_shares(),
        false => read_line(),
    }
}

/// Reads until the shares are complete and no further input is waiting.
fn read_shares() -> Result<Secret<String>, BoxError> {
    let stdin = std::io::stdin();
    // UTF-16 needs two bytes per character.
    let mut input = stdin.lock().take(2 * SECRET_BYTES_MAX + 4);
    let mut bytes = Secret::new(Vec::new());
    let mut was_prompted = false;
    loop {
        let chunk = input.fill_buf()?;
        // A pasted CR LF also arrives as an empty line, so only an answer to the prompt counts.
        let is_cancelled = std::mem::take(&mut was_prompted) && chunk == b"\n";
        let length = chunk.len();
        bytes.expose_mut().extend_from_slice(chunk);
        input.consume(length);
        if length > 0 && (!bytes.expose().contains(&b'\n') || is_input_waiting()?) {
            continue;
        }
        // A share is ASCII, so the encoding of the text around it does not matter.
        let ascii: Vec<u8> = bytes
            .expose()
            .iter()
            .copied()
            .filter(u8::is_ascii)
            .collect();
        let ascii = Secret::new(ascii);
        let text =
            decode(bytes.expose()).or_else(|error| decode(ascii.expose()).map_err(|_| error))?;
        if length == 0 || is_cancelled || !needs_more(text.expose()) {
            if length > 0 && !stdin.is_terminal() {
                output::note(
                    "Standard input is still open. To wait for more shares, use --secret-file -.",
                );
            }
            return Ok(text);
        }
        if stdin.is_terminal() {
            was_prompted = true;
            write!(
                std::io::stderr(),
                "\nRest of the share (an empty line ends it): "
            )?;
        } else {
            output::note("Standard input has no complete share yet. Waiting for more input.");
        }
    }
}

/// Returns whether `text` ends before or inside a share.
fn needs_more(text: &str) -> bool {
    match shares::parse(text) {
        Err(shares::Error::Incomplete(_) | shares::Error::Missing) => true,
        Ok(_) | Err(shares::Error::Damaged(_)) => false,
    }
}

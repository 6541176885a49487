//! Parsers for option values and settings, built on `strongroom_base::input`.

pub mod fields;
mod grammar;

use std::any::TypeId;
use std::ffi::{OsStr, OsString};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use clap::builder::{PathBufValueParser, PossibleValuesParser, StyledStr, TypedValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, Parser};
use http::Uri;
use strongroom_base::id::KeyId;
use strongroom_base::input::{self, address, path};

/// The commands that prompt for an unseal secret.
pub const SECRET_COMMANDS: [&str; 3] = ["init", "unseal", "encrypt-secret"];

/// Parses a command line. All paths may start with `~`, and all keywords are case-insensitive.
pub fn parse_arguments<P: Parser>(
    words: impl IntoIterator<Item = impl Into<OsString> + Clone>,
) -> Result<P, clap::Error> {
    crate::advice::note_grammar(P::command);
    let mut words: Vec<OsString> = words.into_iter().map(Into::into).collect();
    grammar::move_profile_to_end(&mut words);
    let subcommand = words.get(1).cloned().unwrap_or_default();
    let mut command = relax_command(P::command()).mut_subcommands(grammar::add_synonyms);
    let matches = command.try_get_matches_from_mut(words);
    let mut matches = matches.map_err(|error| redact(redact_stray_secret(error, &subcommand)))?;
    P::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut command))
}

/// Parses an address to listen on.
pub fn listen(text: &str) -> Result<SocketAddr, String> {
    address::listen(text).map_err(|expected| format!("expected {expected}"))
}

/// Parses a name, id or ARN.
pub fn identifier(text: &str) -> Result<String, &'static str> {
    match input::trim(text) {
        "" => Err("the value is blank; if it comes from a shell variable, check that it is set"),
        text => Ok(text.to_owned()),
    }
}

/// Parses the ID, ARN or alias of a KMS key. An alias may lack its prefix.
pub fn key(text: &str) -> Result<String, &'static str> {
    let key = identifier(text)?;
    let is_id = key.to_ascii_lowercase().parse::<KeyId>().is_ok();
    match is_id || key.contains(':') || key.starts_with("alias/") {
        true => Ok(key),
        false => Ok(format!("alias/{key}")),
    }
}

/// Spells a constant as the KMS API does: `rsa-2048` becomes `RSA_2048`.
pub fn constant(text: &str) -> String {
    input::trim(text).to_ascii_uppercase().replace('-', "_")
}

/// Parses the URL of an endpoint. The scheme is never guessed, because it decides on encryption.
pub fn url(text: &str) -> Result<Uri, &'static str> {
    let uri = input::trim(text).parse::<Uri>().ok();
    uri.filter(|uri| uri.scheme().is_some())
        .ok_or("expected a URL that starts with http:// or https://, such as https://host:4599")
}

/// Parses a DNS domain, which may be written as `*.example.com` or `.example.com`.
pub fn domain(text: &str) -> Result<String, &'static str> {
    let name = input::trim(text).trim_start_matches(['*', '.']);
    if name.is_empty() || name.contains(['/', ':', ',', ' ']) {
        return Err("expected one domain such as s3.example.com, without a scheme or port");
    }
    Ok(name.to_ascii_lowercase())
}

/// Decodes base64 that may be wrapped, unpadded or URL-safe.
pub fn base64(text: &str) -> Option<Vec<u8>> {
    let text = input::compact(text).replace('-', "+").replace('_', "/");
    STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

/// Decodes standard base64 that may be wrapped. Unlike [`base64`], it refuses most plain text.
pub fn standard_base64(text: &str) -> Option<Vec<u8>> {
    STANDARD
        .decode(text.lines().map(str::trim).collect::<String>())
        .ok()
}

/// Withholds a refused URL or file name: it may contain credentials, or be a misplaced secret.
fn redact(mut error: clap::Error) -> clap::Error {
    let option = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let is_sensitive = |option: String| option.ends_with("<URL>") || option.ends_with("<FILE>");
    if error.kind() == ErrorKind::ValueValidation && option.is_some_and(is_sensitive) {
        error.insert(
            ContextKind::InvalidValue,
            ContextValue::String("...".to_owned()),
        );
    }
    error
}

/// Withholds an unexpected argument that may be a passphrase or share.
fn redact_stray_secret(mut error: clap::Error, subcommand: &OsStr) -> clap::Error {
    let argument = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    if error.kind() == ErrorKind::UnknownArgument
        && (subcommand == "secret"
            || subcommand == "parameter"
            || SECRET_COMMANDS.iter().any(|name| subcommand == *name))
        && argument.is_some_and(|argument| !is_option_name(&argument))
    {
        let tip = "secrets are never arguments; enter them at the prompt, or pass a file";
        error.insert(
            ContextKind::InvalidArg,
            ContextValue::String("...".to_owned()),
        );
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![StyledStr::from(tip)]),
        );
    }
    error
}

/// A value can begin with a hyphen too, as PEM does.
fn is_option_name(argument: &str) -> bool {
    match argument.as_bytes() {
        [b'-', _] => true,
        [b'-', b'-', b'a'..=b'z', rest @ ..] => {
            rest.iter().all(|byte| matches!(byte, b'a'..=b'z' | b'-'))
        }
        _ => false,
    }
}

pub fn relax_command(command: Command) -> Command {
    command
        .mut_args(relax_argument)
        .mut_subcommands(relax_command)
}

fn relax_argument(argument: Arg) -> Arg {
    if argument.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
        let expand = |given: PathBuf| path::expand(Path::new(""), &given);
        return argument.value_parser(PathBufValueParser::new().try_map(expand));
    }
    let takes_values = argument.get_action().takes_values();
    let argument = argument.ignore_case(takes_values);
    // The default parser of booleans disregards `ignore_case`.
    if takes_values && argument.get_value_parser().type_id() == TypeId::of::<bool>() {
        let words = PossibleValuesParser::new(["true", "false"]);
        return argument.value_parser(words.map(|word| word.eq_ignore_ascii_case("true")));
    }
    argument
}

#[cfg(test)]
mod tests;

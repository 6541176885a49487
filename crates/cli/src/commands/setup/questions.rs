//! Asks on the terminal for what the options leave open.

use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use strongroom_service_notifications::mail::MailUrl;

use super::arguments::Arguments;
use super::plan::{LISTEN, Layout, TPM_DEVICE, absolute};
use crate::config::webhooks::parse_url;
use crate::local_ca::parse_name;
use crate::{BoxError, input, output};

const ANSWER_BYTES_MAX: u64 = 4096;
/// The PCR that holds the Secure Boot state.
const SECURE_BOOT: &str = "7";

/// A command that names its secret comes from a script, even if it runs on a terminal.
pub(super) fn are_wanted(arguments: &Arguments) -> bool {
    io::stdin().is_terminal() && arguments.secret_file.is_none() && arguments.threshold.is_none()
}

pub(super) fn folder() -> Result<PathBuf, BoxError> {
    answer("Folder for the configuration and data", "strongroom", path)
}

pub(super) fn ask(arguments: &mut Arguments, layout: &Layout) -> Result<(), BoxError> {
    if arguments.names.is_empty() {
        let system = rustix::system::uname();
        let host = system.nodename().to_string_lossy();
        let parse = |text: &str| -> Result<String, BoxError> { Ok(parse_name(text)?) };
        arguments.names = vec![answer("Host name that clients use", &host, parse)?];
    }
    if arguments.listen.is_none() {
        let parse = |text: &str| input::listen(text).map_err(BoxError::from);
        arguments.listen = Some(answer("Address to listen on", &LISTEN.to_string(), parse)?);
    }
    if arguments.certificate.is_none() {
        let question = "File with your TLS certificate, or none to create one";
        arguments.certificate = answer(question, "none", optional_file)?;
        if arguments.certificate.is_some() {
            arguments.key = Some(answer("File with its private key", "server.key", file)?);
            let question = "File with its root certificate, or none for a public CA";
            arguments.ca = answer(question, "none", optional_file)?;
        }
    }
    if arguments.backup_folder.is_none() {
        arguments.backup_folder = Some(backup_folder(layout)?);
    }
    if arguments.webhook.is_none() {
        let question = "URL of a webhook for problems and security events, or none";
        let parse = |text: &str| match text {
            "none" => Ok(None),
            url if MailUrl::is_meant(url) => {
                Ok(url.parse::<MailUrl>().map(|_| Some(url.to_owned()))?)
            }
            url => parse_url(url, None).map(|_| Some(url.to_owned())),
        };
        arguments.webhook = answer(question, "none", parse)?;
    }
    match arguments.auto_unseal {
        true => Ok(()),
        false => ask_about_unsealing(arguments),
    }
}

/// Asks until the folder is on another disk than the data, or the operator has no such folder.
fn backup_folder(layout: &Layout) -> Result<PathBuf, BoxError> {
    let default = layout.default_backups().display().to_string();
    let question = "Folder for daily backups and the journal, on another disk";
    let mut folder = answer(question, &default, path)?;
    while layout.shares_disk(&folder) {
        output::note(&format!(
            "{} is on the same disk as the data. If that disk fails, all keys are lost.",
            folder.display()
        ));
        let question = "Folder on another disk, or none if you have no other";
        let parse = |text: &str| (text != "none").then(|| path(text)).transpose();
        match answer(question, "none", parse)? {
            Some(other) => folder = other,
            None => break,
        }
    }
    Ok(folder)
}

fn ask_about_unsealing(arguments: &mut Arguments) -> Result<(), BoxError> {
    let question = "Shares to split the unseal secret into, or 1 for a passphrase";
    let count = answer(question, "1", |text| number(text, 1, 16))?;
    if count > 1 {
        let majority = (count / 2 + 1).to_string();
        let parse = |text: &str| number(text, 2, count);
        arguments.threshold = Some(answer("Shares required to unseal", &majority, parse)?);
        arguments.shares = Some(count);
    }
    if !arguments.tpm && Path::new(TPM_DEVICE).exists() {
        let question = "Unseal at each start with the TPM, if Secure Boot is unchanged?";
        arguments.tpm = answer(question, "no", yes_or_no)?;
        arguments.pcrs = Some(SECURE_BOOT.parse()?);
    }
    if !arguments.tpm && count == 1 {
        let question = "Unseal at each start with a copy of the passphrase? Whoever reads this \
                        disk can then use every key";
        arguments.auto_unseal = answer(question, "no", yes_or_no)?;
    }
    Ok(())
}

/// Asks until `parse` accepts the answer. An empty answer means `default`.
fn answer<T>(
    question: &str,
    default: &str,
    parse: impl Fn(&str) -> Result<T, BoxError>,
) -> Result<T, BoxError> {
    loop {
        write!(io::stderr(), "{question} [{default}]: ")?;
        let mut line = String::new();
        let mut input = io::stdin().lock().take(ANSWER_BYTES_MAX);
        if input.read_line(&mut line)? == 0 {
            return Err("standard input ended; nothing was set up".into());
        }
        let text = Some(line.trim()).filter(|text| !text.is_empty());
        match parse(text.unwrap_or(default)) {
            Ok(value) => return Ok(value),
            Err(error) => output::note(&format!("strongroom: {error}")),
        }
    }
}

fn path(text: &str) -> Result<PathBuf, BoxError> {
    absolute(Path::new(text))
}

fn file(text: &str) -> Result<PathBuf, BoxError> {
    let file = path(text)?;
    match file.is_file() {
        true => Ok(file),
        false => Err("there is no such file".into()),
    }
}

fn optional_file(text: &str) -> Result<Option<PathBuf>, BoxError> {
    (text != "none").then(|| file(text)).transpose()
}

fn number(text: &str, least: u8, most: u8) -> Result<u8, BoxError> {
    match text.parse::<u8>() {
        Ok(number) if (least..=most).contains(&number) => Ok(number),
        _ => Err(format!("enter a number from {least} to {most}").into()),
    }
}

fn yes_or_no(text: &str) -> Result<bool, BoxError> {
    match text.to_ascii_lowercase().as_str() {
        "y" | "yes" => Ok(true),
        "n" | "no" => Ok(false),
        _ => Err("enter yes or no".into()),
    }
}

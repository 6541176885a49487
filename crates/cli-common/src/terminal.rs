//! Asking people for secrets: without echo on a terminal, from standard input otherwise.

use std::fs::File;
use std::io::{BufRead, IsTerminal, Read, Write};
use std::path::Path;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use strongroom_base::{FileFault, Secret, saved};
use strongroom_hsm::keys::seal::{PASSPHRASE_LENGTH_MAX, PASSPHRASE_LENGTH_MIN};

use crate::unseal_secret::{self, Kind, SECRET_BYTES_MAX, shares, without_last_break};
use crate::{Failed, output};

/// How long to wait for the next line of a paste.
const PASTE_PAUSE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};
/// How long to wait for further shares on a pipe that stays open.
const PIPE_PAUSE: Timespec = Timespec {
    tv_sec: 3,
    tv_nsec: 0,
};
/// termios(3): a terminal discards the rest of a longer line.
const LINE_BYTES_MAX: usize = 4095;
const STANDARD_INPUT: &str = "standard input";
const SECRET_FILE: &str = "the secret file";

/// Reads a passphrase or shares from `file`, or asks for them.
pub fn unseal_secret(kind: Kind, file: Option<&Path>) -> Result<Secret<String>, Failed> {
    match (kind, unless_terminal(file)) {
        (Kind::Shares, None) => ask(kind.prompt(), read_shares),
        (Kind::Either, None) => ask(kind.prompt(), read_line_or_shares),
        _ => secret(kind.prompt(), file),
    }
}

/// Reads a new passphrase from `file`, or asks for it twice.
pub fn new_passphrase(prompt: &str, file: Option<&Path>) -> Result<Secret<String>, Failed> {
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
pub fn ask_again(fault: Failed, file: Option<&Path>) -> Result<(), Failed> {
    if unless_terminal(file).is_some() || !std::io::stdin().is_terminal() {
        return Err(fault);
    }
    output::note(&format!("strongroom: {fault}"));
    Ok(())
}

fn check_passphrase(passphrase: &str) -> Result<(), Failed> {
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

/// Asks for one line on the terminal, and refuses a paste that the line does not hold completely.
pub fn whole_line(prompt: &str) -> Result<Secret<String>, Failed> {
    ask(prompt, || {
        let line = read_line()?;
        // In canonical mode, a last line without a line break would not count as input.
        let mut modes = tcgetattr(std::io::stdin())?;
        modes.local_modes.remove(LocalModes::ICANON);
        tcsetattr(std::io::stdin(), OptionalActions::Now, &modes)?;
        if is_input_waiting()? || line.expose().len() >= LINE_BYTES_MAX {
            return Err("the prompt takes one short line; pass a longer value in a file".into());
        }
        Ok(line)
    })
}

/// The secret in `file`, or one that is typed after `prompt`. Final line breaks are not part of it.
pub fn secret(prompt: &str, file: Option<&Path>) -> Result<Secret<String>, Failed> {
    let Some(path) = unless_terminal(file) else {
        return ask(prompt, read_line);
    };
    if is_standard_input(path) {
        return Ok(unseal_secret::read(
            std::io::stdin(),
            Path::new(STANDARD_INPUT),
        )?);
    }
    let file = File::open(path).map_err(|error| FileFault::unopened(SECRET_FILE, path, &error))?;
    Ok(unseal_secret::read(file, path)?)
}

/// Fails if `file` cannot be opened, for a command that reads it only after a prompt.
pub fn check_secret_file(file: Option<&Path>) -> Result<(), FileFault> {
    // Opening a pipe would wait for its writer, and closing it would end the writer.
    let is_skipped = |path: &Path| is_standard_input(path) || (path.exists() && !path.is_file());
    match file {
        Some(path) if !is_skipped(path) => File::open(path)
            .map(drop)
            .map_err(|error| FileFault::unopened(SECRET_FILE, path, &error)),
        _ => Ok(()),
    }
}

/// Returns `file`, unless it names standard input and that is a terminal, which needs a prompt.
pub fn unless_terminal(file: Option<&Path>) -> Option<&Path> {
    file.filter(|path| !(is_standard_input(path) && std::io::stdin().is_terminal()))
}

/// Returns whether `path` is `-`, and no file has that name.
pub fn is_standard_input(path: &Path) -> bool {
    path == Path::new("-") && !path.exists()
}

fn ask(
    prompt: &str,
    read: fn() -> Result<Secret<String>, Failed>,
) -> Result<Secret<String>, Failed> {
    let stdin = std::io::stdin();
    if !stdin.is_terminal() {
        return read();
    }
    let shown = tcgetattr(&stdin)?;
    let mut hidden = shown.clone();
    hidden.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&stdin, OptionalActions::Flush, &hidden)?;
    // Prompt only now: the flush above would discard an immediate paste.
    let prompted = write!(std::io::stderr(), "{prompt}: ");
    let line = prompted.map_err(Failed::from).and_then(|()| read());
    tcsetattr(&stdin, OptionalActions::Flush, &shown)?;
    output::note("");
    line
}

fn read_line() -> Result<Secret<String>, Failed> {
    let mut line = Secret::new(Vec::new());
    let mut input = std::io::stdin()
        .lock()
        .take(SECRET_BYTES_MAX.saturating_add(1));
    input.read_until(b'\n', line.expose_mut())?;
    // In little-endian UTF-16, a line feed has a second byte.
    if line.expose().starts_with(b"\xff\xfe") {
        input.take(1).read_to_end(line.expose_mut())?;
    }
    decode(line.expose())
}

fn read_line_or_shares() -> Result<Secret<String>, Failed> {
    let has_share = shares::has_prefix(std::io::stdin().lock().fill_buf()?);
    match has_share {
        true => read_shares(),
        false => read_line(),
    }
}

/// Reads until the shares are complete and no further input is waiting.
fn read_shares() -> Result<Secret<String>, Failed> {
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

fn is_input_waiting() -> std::io::Result<bool> {
    let stdin = std::io::stdin();
    let pause = if stdin.is_terminal() {
        PASTE_PAUSE
    } else {
        PIPE_PAUSE
    };
    Ok(poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&pause))? > 0)
}

/// Returns whether `text` ends before or inside a share.
fn needs_more(text: &str) -> bool {
    match shares::parse(text) {
        Err(shares::Error::Incomplete(_) | shares::Error::Missing) => true,
        Ok(_) | Err(shares::Error::Damaged(_)) => false,
    }
}

fn decode(bytes: &[u8]) -> Result<Secret<String>, Failed> {
    if bytes.is_empty() {
        return Err("standard input ended early; supply one line for each prompt, including a confirmation, or use a terminal".into());
    }
    let text = saved::read_text(bytes, SECRET_BYTES_MAX);
    let text = text.map_err(|error| FileFault::unreadable(Path::new(STANDARD_INPUT), &error))?;
    Ok(without_last_break(text))
}

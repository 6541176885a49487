//! Combines an AES-256 key from components that its custodians type in turn.
//!
//! INVARIANT: a typed line, a component and the key are stored only in [`locked`] buffers. Lines
//! bypass the buffer of standard input, which is never wiped, and no error quotes them.

use std::io::{self, IsTerminal, Read};

use strongroom_base::{Secret, input};
use strongroom_cli_common::terminal;

use super::check_value::CheckValues;
use crate::{BoxError, output, platform};

/// The most components of a key. A new one is compared with every subset of the earlier ones.
pub(super) const COMPONENTS_MAX: u8 = 9;
const KEY_BYTES: usize = 32;
const DIGITS: usize = 2 * KEY_BYTES;
/// This many bytes `00`, or as many `FF`, are padding. Fewer than one random component in 2^39 has them.
const PADDING_BYTES: usize = 8;
/// Room for a component with a separator of several bytes after each digit.
const LINE_BYTES_MAX: usize = 512;
/// How often a custodian is asked for a component, or for its confirmation.
const ATTEMPTS_MAX: usize = 5;

/// The accepted components of a key, and room for the others.
struct Components {
    bytes: Secret<Vec<u8>>,
    accepted: usize,
}

/// The reason why a typed component is refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Fault {
    #[error("it has a character that is no hexadecimal digit")]
    NotHexadecimal,
    #[error("it has {0} digits, but a component of an AES-256 key has {DIGITS}, on one line")]
    Length(usize),
    #[error("it is all zeros, so it adds nothing to the key")]
    Zero,
    #[error(
        "it is padded with 0 or F, so it hides only a part of the key; ask the sender for random \
         components of full length"
    )]
    Padded,
    #[error("it repeats an earlier component")]
    Repeated,
    #[error("it cancels earlier components, so fewer custodians would know the key")]
    Cancels,
    #[error("it cancels all earlier components, so the key would be all zeros")]
    ZeroKey,
}

/// Fails unless people can type components here.
pub(super) fn require_terminal() -> Result<(), BoxError> {
    match io::stdin().is_terminal() {
        true => Ok(()),
        false => Err(
            "--components needs a terminal, because a file or pipe with all components would \
             reveal the key; with ssh or docker, pass -t"
                .into(),
        ),
    }
}

/// Asks for `count` components, and returns their XOR.
pub(super) fn ask(count: u8) -> Result<Secret<Vec<u8>>, BoxError> {
    let mut components = Components::new(count.into())?;
    let (mut line, mut key) = (locked(LINE_BYTES_MAX)?, locked(KEY_BYTES)?);
    terminal::hidden(|| {
        output::note("Nothing that you type is shown.");
        (1..=count).try_for_each(|number| ask_custodian(&mut components, &mut line, number))
    })?;
    components.combine_into(key.expose_mut());
    Ok(key)
}

impl Components {
    fn new(count: usize) -> Result<Self, BoxError> {
        Ok(Self {
            bytes: locked(count * KEY_BYTES)?,
            accepted: 0,
        })
    }

    fn count(&self) -> usize {
        self.bytes.expose().len() / KEY_BYTES
    }

    /// Decodes and checks the next component. Until [`Components::accept`], another call replaces it.
    fn propose(&mut self, typed: &str) -> Result<&[u8], Fault> {
        let is_last = self.accepted + 1 == self.count();
        let (all, _) = self.bytes.expose_mut().as_chunks_mut::<KEY_BYTES>();
        let (earlier, rest) = all.split_at_mut(self.accepted);
        let next = rest.first_mut().map(|next| next.as_mut_slice());
        let next = next.unwrap_or_default();
        match input::hex_into(typed, next) {
            Some(DIGITS) => {}
            Some(count) => return Err(Fault::Length(count)),
            None => return Err(Fault::NotHexadecimal),
        }
        // The key needs every custodian only if no component is the XOR of a subset of the others.
        let mut subsets = 0..1_u32 << earlier.len();
        let cancelled = subsets.find(|subset| is_xor_of(next, earlier, *subset));
        match cancelled.map(|subset| subset.count_ones() as usize) {
            None if is_padded(next) => Err(Fault::Padded),
            None => Ok(next),
            Some(0) => Err(Fault::Zero),
            Some(1) => Err(Fault::Repeated),
            Some(size) if is_last && size == earlier.len() => Err(Fault::ZeroKey),
            Some(_) => Err(Fault::Cancels),
        }
    }

    fn accept(&mut self) {
        self.accepted += 1;
    }

    /// Adds all components to `key`, which must be zeros.
    fn combine_into(&self, key: &mut [u8]) {
        for component in self.bytes.expose().chunks(KEY_BYTES) {
            for (byte, part) in key.iter_mut().zip(component) {
                *byte ^= part;
            }
        }
    }
}

fn ask_custodian(
    components: &mut Components,
    line: &mut Secret<Vec<u8>>,
    number: u8,
) -> Result<(), BoxError> {
    let prompt = format!("Component {number} of {}", components.count());
    for _ in 0..ATTEMPTS_MAX {
        match components.propose(read_line(&prompt, line)?) {
            Ok(component) => {
                let values = CheckValues::of(component)?;
                output::note(&format!("Check value of component {number}: {values}"));
                if is_confirmed(line)? {
                    components.accept();
                    return Ok(());
                }
            }
            Err(fault) => output::note(&format!("Component {number} is refused: {fault}.")),
        }
    }
    Err(format!(
        "component {number} was not accepted in {ATTEMPTS_MAX} attempts; nothing was imported"
    )
    .into())
}

fn is_confirmed(line: &mut Secret<Vec<u8>>) -> Result<bool, BoxError> {
    for _ in 0..ATTEMPTS_MAX {
        let prompt = "Is one of these on your form? Type yes, or no to retype the component";
        let answer = input::trim(read_line(prompt, line)?);
        let is = |word: &str| answer.eq_ignore_ascii_case(word);
        if is("yes") || is("y") {
            return Ok(true);
        }
        if is("no") || is("n") {
            break;
        }
    }
    Ok(false)
}

/// Reads one line from the terminal into `line`.
fn read_line<'l>(prompt: &str, line: &'l mut Secret<Vec<u8>>) -> Result<&'l str, BoxError> {
    // A terminal returns one line for each read.
    let length = terminal::ask(prompt, || {
        Ok(terminal::duplicate(io::stdin())?.read(line.expose_mut())?)
    })?;
    match line.expose().get(..length).unwrap_or_default() {
        [] => Err("the input ended early; nothing was imported".into()),
        _ if length == LINE_BYTES_MAX => Err("the line is too long; nothing was imported".into()),
        typed => Ok(str::from_utf8(typed).unwrap_or("\u{fffd}")),
    }
}

/// Returns whether `component` is the XOR of those `others` whose bit is set in `subset`. It works
/// byte by byte, so that no combination of components is ever stored.
fn is_xor_of(component: &[u8], others: &[[u8; KEY_BYTES]], subset: u32) -> bool {
    let differences = component.iter().enumerate().map(|(position, byte)| {
        let chosen = (0..)
            .zip(others)
            .filter(|(bit, _)| subset & (1_u32 << bit) != 0);
        let parts = chosen.filter_map(|(_, other): (u32, _)| other.get(position));
        parts.fold(*byte, |sum, part| sum ^ part)
    });
    differences.fold(0, |any, difference| any | difference) == 0
}

/// Returns whether `component` is a piece of a key that was filled up to the full length.
fn is_padded(component: &[u8]) -> bool {
    let count = |filler: u8| -> usize {
        let matches = component.iter().map(|byte| usize::from(*byte == filler));
        matches.sum()
    };
    count(0x00).max(count(0xff)) >= PADDING_BYTES
}

/// Returns zeros that stay out of swap, and are wiped on drop. They must never grow.
fn locked(length: usize) -> Result<Secret<Vec<u8>>, BoxError> {
    let mut bytes = Secret::new(vec![0; length]);
    platform::lock_memory(bytes.expose_mut()).map_err(|error| {
        format!(
            "cannot keep the components out of swap: {error}; raise the limit of locked memory \
             (`ulimit -l`)"
        )
    })?;
    Ok(bytes)
}

#[cfg(test)]
mod tests;

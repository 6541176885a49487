//! `encrypt` and `decrypt`: file encryption with an AES key in the HSM. Older tutorials use these
//! commands; AWS's current CLI does not have them.

use std::fs::File;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;
use strongroom_base::{Env, Secret};
use strongroom_hsm_api::application::{self as api, DATA_LENGTH_MAX, Purpose};
use strongroom_hsm_api::mechanism::{self as ckm, Parameter};

use super::answer::{Answer, Outcome, Refused};
use super::attributes::read_number;
use super::files;
use super::key::reference;
use super::session::{Connected, Session};

/// An encrypted file is IV, ciphertext and tag, like a message of AWS's `CKM_CLOUDHSM_AES_GCM`.
const IV_BYTES: usize = 12;
const TAG_BYTES: usize = 16;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The reference of the AES key, as printed by key generate
    #[arg(long, value_parser = key_reference)]
    key_reference: u64,
    /// The file to read
    #[arg(long, value_name = "FILE")]
    input_file: PathBuf,
    /// The file to write
    #[arg(long, value_name = "FILE")]
    output_file: PathBuf,
}

fn key_reference(text: &str) -> Result<u64, &'static str> {
    read_number(text).ok_or("a key reference is a number, such as 0x1c0686")
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Made {
    key_reference: String,
    output_file: String,
}

/// A multi-part AES-GCM operation in the HSM.
struct Message<'m> {
    connected: &'m Connected,
    operation: u32,
}

impl Arguments {
    pub(super) fn encrypt(&self, session: &mut Session) -> Outcome {
        let connected = session.logged_in()?;
        let iv: [u8; IV_BYTES] = Env::system().random_bytes();
        let message = Message::begin(connected, Purpose::Encrypt, self.key_reference, &iv)?;
        let mut input = open(&self.input_file)?;
        self.make(|output| {
            write(output, &self.output_file, &iv)?;
            let mut piece = Secret::from(vec![0; DATA_LENGTH_MAX]);
            loop {
                let length = fill(&mut input, &self.input_file, piece.expose_mut())?;
                let read = piece.expose().get(..length).unwrap_or_default();
                write(output, &self.output_file, message.go_on(read)?.expose())?;
                if length < DATA_LENGTH_MAX {
                    break;
                }
            }
            write(output, &self.output_file, message.finish(&[])?.expose())
        })
    }

    pub(super) fn decrypt(&self, session: &mut Session) -> Outcome {
        let connected = session.logged_in()?;
        let mut input = open(&self.input_file)?;
        let mut iv = [0; IV_BYTES];
        if fill(&mut input, &self.input_file, &mut iv)? < IV_BYTES {
            return Err(self.too_short());
        }
        let message = Message::begin(connected, Purpose::Decrypt, self.key_reference, &iv)?;
        // The output file is put in place only after the tag has been verified.
        self.make(|output| {
            let mut known = Vec::with_capacity(DATA_LENGTH_MAX + TAG_BYTES);
            let mut piece = vec![0; DATA_LENGTH_MAX];
            loop {
                let length = fill(&mut input, &self.input_file, &mut piece)?;
                known.extend_from_slice(piece.get(..length).unwrap_or_default());
                // Hold back the last bytes, which may be the tag.
                let end = known.len().checked_sub(TAG_BYTES);
                let end = end.ok_or_else(|| self.too_short())?;
                let rest = known.split_off(end);
                for ciphertext in known.chunks(DATA_LENGTH_MAX) {
                    write(
                        output,
                        &self.output_file,
                        message.go_on(ciphertext)?.expose(),
                    )?;
                }
                known = rest;
                if length < DATA_LENGTH_MAX {
                    break;
                }
            }
            message.finish(&known).map(drop)
        })
    }

    fn make(&self, fill: impl FnOnce(&mut File) -> Result<(), Refused>) -> Outcome {
        files::make(&self.output_file, fill)?;
        Answer::of(&Made {
            key_reference: reference(self.key_reference),
            output_file: self.output_file.display().to_string(),
        })
    }

    fn too_short(&self) -> Refused {
        Refused::new(format!(
            "{}: the file is too short to be an encrypted file",
            self.input_file.display()
        ))
    }
}

impl<'m> Message<'m> {
    fn begin(
        connected: &'m Connected,
        purpose: Purpose,
        key: u64,
        iv: &[u8],
    ) -> Result<Self, Refused> {
        let begun = connected.call(&api::InitOperation {
            purpose,
            mechanism: ckm::AES_GCM,
            parameter: Parameter::Gcm {
                iv,
                associated: &[],
                tag_bits: 128,
            },
            key,
        })?;
        Ok(Self {
            connected,
            operation: begun.operation,
        })
    }

    fn go_on(&self, data: &[u8]) -> Result<Secret<Vec<u8>>, Refused> {
        let operation = self.operation;
        let done = self
            .connected
            .call(&api::UpdateOperation { operation, data })?;
        Ok(done.data)
    }

    fn finish(&self, tag: &[u8]) -> Result<Secret<Vec<u8>>, Refused> {
        let done = self.connected.call(&api::FinishOperation {
            operation: self.operation,
            signature: tag,
        })?;
        Ok(done.data)
    }
}

fn open(path: &Path) -> Result<File, Refused> {
    File::open(path).map_err(|error| files::fault(path, &error))
}

/// Reads until `chunk` is full or the file ends, and returns the number of bytes read.
fn fill(file: &mut File, path: &Path, piece: &mut [u8]) -> Result<usize, Refused> {
    let mut length = 0;
    while let Some(room) = piece.get_mut(length..).filter(|room| !room.is_empty()) {
        match file.read(room) {
            Ok(0) => break,
            Ok(read) => length += read,
            Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
            Err(error) => return Err(files::fault(path, &error)),
        }
    }
    Ok(length)
}

fn write(file: &mut File, path: &Path, bytes: &[u8]) -> Result<(), Refused> {
    file.write_all(bytes)
        .map_err(|error| files::fault(path, &error))
}

//! Stands between the crate and swtpm, to record, alter or withhold messages.

use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::thread;

use tempfile::TempDir;

use super::swtpm::Swtpm;
use crate::wire::{Command, HEADER_BYTES};

/// One command on its way to the TPM.
pub(super) struct Request<'a> {
    pub(super) bytes: Vec<u8>,
    pub(super) tpm: &'a mut UnixStream,
}

impl Request<'_> {
    pub(super) fn is(&self, command: Command) -> bool {
        self.bytes[6..HEADER_BYTES] == command.code()
    }

    /// Sends the command to the TPM, and returns its response.
    pub(super) fn forward(&mut self) -> Vec<u8> {
        exchange(self.tpm, &self.bytes)
    }
}

/// Runs `client`, which must connect once. `answer` supplies each response, or `None` to hang up.
pub(super) fn intercept<T>(
    tpm: &Swtpm,
    answer: impl FnMut(Request<'_>) -> Option<Vec<u8>> + Send,
    client: impl FnOnce(&Path) -> T,
) -> T {
    let folder = TempDir::new().unwrap();
    let path = folder.path().join("proxy");
    let listener = UnixListener::bind(&path).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| relay(listener.accept().unwrap().0, &tpm.socket, answer));
        client(&path)
    })
}

pub(super) fn relay(
    mut client: impl Read + Write,
    tpm: &Path,
    mut answer: impl FnMut(Request<'_>) -> Option<Vec<u8>>,
) {
    let tpm = &mut UnixStream::connect(tpm).unwrap();
    while let Some(bytes) = read_message(&mut client)
        && let Some(response) = answer(Request { bytes, tpm })
        && client.write_all(&response).is_ok()
    {}
}

pub(super) fn exchange(tpm: &mut UnixStream, command: &[u8]) -> Vec<u8> {
    tpm.write_all(command).unwrap();
    read_message(tpm).unwrap()
}

/// Encodes a response that reports an error.
pub(super) fn refusal(code: u32) -> Vec<u8> {
    [&[0x80, 1, 0, 0, 0, 10][..], &code.to_be_bytes()].concat()
}

/// Returns `None` at the end of the stream, and for a size that is less than a header.
fn read_message(stream: &mut impl Read) -> Option<Vec<u8>> {
    let mut message = vec![0; HEADER_BYTES];
    stream.read_exact(&mut message).ok()?;
    let size = u32::from_be_bytes(message[2..6].try_into().unwrap());
    message.resize(size.try_into().unwrap(), 0);
    stream.read_exact(message.get_mut(HEADER_BYTES..)?).ok()?;
    Some(message)
}

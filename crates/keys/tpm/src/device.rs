//! Carries commands to a character device or a Unix socket, and bounds the wait for each response.
//!
//! A thread does the I/O, because Linux's driver blocks in `poll` and `close` while a command runs,
//! even with `O_NONBLOCK`. That thread sees only what crosses the bus.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::thread;
use std::time::Duration;

use crate::Error;
use crate::wire::{HEADER_BYTES, Reader};

/// The size of the driver's buffer.
const RESPONSE_BYTES_MAX: usize = 4096;
/// When the thread abandons a silent socket, after its caller has stopped waiting.
const SOCKET_SILENCE_MAX: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Character,
    Socket,
}

pub(crate) struct Device {
    pub(crate) kind: Kind,
    /// `None` after a failed exchange, when responses may no longer match their commands.
    commands: Option<SyncSender<Vec<u8>>>,
    responses: Receiver<Result<Vec<u8>, Error>>,
}

impl Device {
    /// Starts the thread. If it cannot open `path`, the first exchange returns the reason.
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        let io_error = |error| Error::of_io(path, error);
        let kind = match fs::metadata(path).map_err(io_error)?.file_type() {
            found if found.is_char_device() => Kind::Character,
            found if found.is_socket() => Kind::Socket,
            _ => return Err(Error::NotADevice(path.to_owned())),
        };
        let (commands, inbox) = mpsc::sync_channel(1);
        let (outbox, responses) = mpsc::sync_channel(1);
        let owned = PathBuf::from(path);
        let relay = move || {
            if let Err(error) = relay(&owned, kind, &inbox, &outbox) {
                // The caller may have stopped waiting.
                let _ = outbox.send(Err(error));
            }
        };
        let thread = thread::Builder::new().name("tpm".to_owned());
        thread.spawn(relay).map_err(io_error)?;
        Ok(Self {
            kind,
            commands: Some(commands),
            responses,
        })
    }

    /// Sends a command, and returns a response that is as long as its header says.
    pub(crate) fn exchange(&mut self, command: &[u8], wait: Duration) -> Result<Vec<u8>, Error> {
        let commands = self.commands.take().ok_or(Error::Closed)?;
        // If the thread has ended, its error is waiting in `responses`.
        let _ = commands.send(command.to_vec());
        let response = self.responses.recv_timeout(wait);
        let response = response.map_err(|_| Error::TimedOut)??;
        self.commands = Some(commands);
        Ok(response)
    }

    /// Waits until the file is closed, because `/dev/tpm0` admits only one user at a time.
    pub(crate) fn close(&mut self, wait: Duration) {
        if self.commands.take().is_some() {
            let _ = self.responses.recv_timeout(wait);
        }
    }
}

fn relay(
    path: &Path,
    kind: Kind,
    commands: &Receiver<Vec<u8>>,
    responses: &SyncSender<Result<Vec<u8>, Error>>,
) -> Result<(), Error> {
    let io_error = |error| Error::of_io(path, error);
    let mut file = open(path, kind).map_err(io_error)?;
    // The path may have been replaced since it was examined.
    let found = file.metadata().map_err(io_error)?.file_type();
    if !found.is_char_device() && !found.is_socket() {
        return Err(Error::NotADevice(path.to_owned()));
    }
    for command in commands {
        file.write_all(&command).map_err(io_error)?;
        if responses.send(Ok(receive(path, &mut file)?)).is_err() {
            break;
        }
    }
    Ok(())
}

fn open(path: &Path, kind: Kind) -> io::Result<File> {
    match kind {
        Kind::Character => File::options().read(true).write(true).open(path),
        Kind::Socket => {
            let socket = UnixStream::connect(path)?;
            socket.set_read_timeout(Some(SOCKET_SILENCE_MAX))?;
            socket.set_write_timeout(Some(SOCKET_SILENCE_MAX))?;
            Ok(OwnedFd::from(socket).into())
        }
    }
}

fn receive(path: &Path, file: &mut File) -> Result<Vec<u8>, Error> {
    let mut response = Vec::new();
    // Older drivers discard whatever the first read leaves behind.
    let mut buffer = [0; RESPONSE_BYTES_MAX];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Err(Error::Closed),
            Ok(count) => response.extend(buffer.iter().take(count)),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(Error::of_io(path, error)),
        }
        let mut header = Reader(&response);
        let Ok(size) = header.u16().and_then(|_tag| header.length()) else {
            continue;
        };
        if !(HEADER_BYTES..=RESPONSE_BYTES_MAX).contains(&size) || response.len() > size {
            return Err(Error::InvalidResponse);
        }
        if response.len() == size {
            return Ok(response);
        }
    }
}

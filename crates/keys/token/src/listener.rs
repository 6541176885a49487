//! The Unix socket, with one thread for each connection.

use std::fs::{self, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use rustix::net::sockopt::socket_peercred;
use strongroom_base::env::SystemClock;
use strongroom_base::{Clock as _, Secret};
use strongroom_token_api::protocol::{
    BATCH_BYTES_MAX, FRAME_BYTES_MAX, Inbox, VERSION, append_reply,
};
use strongroom_token_api::refusal::{Code, Refusal};
use zeroize::Zeroize;

use crate::token::Token;
use crate::{BoxError, commands};

const CONNECTIONS_MAX: usize = 512;
/// How long a client may leave its replies unread.
const WRITE_TIME_MAX: Duration = Duration::from_secs(5);
/// Replies to requests that arrived together are sent together, unless that takes longer.
const COALESCING_TIME_MAX: Duration = Duration::from_millis(1);
/// The pause after a failure to accept, which usually means that descriptors have run out.
const ACCEPT_DELAY: Duration = Duration::from_millis(100);
const ROOT: u32 = 0;

/// Listens at `path`, and serves `user` and root from now on.
pub(crate) fn start(path: &Path, user: u32, token: Arc<Token>) -> Result<(), BoxError> {
    let listener = bind(path).map_err(|error| {
        format!(
            "cannot listen on {path:?}: {error}; pass an unused path in a writable folder to --socket"
        )
    })?;
    thread::Builder::new().spawn(move || accept(&listener, user, &token))?;
    Ok(())
}

fn bind(path: &Path) -> io::Result<UnixListener> {
    let is_socket = fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket());
    let is_refused = |error: io::Error| error.kind() == ErrorKind::ConnectionRefused;
    if is_socket && UnixStream::connect(path).is_err_and(is_refused) {
        fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;
    // File permissions cannot admit exactly one other user; the peer's credentials decide.
    fs::set_permissions(path, Permissions::from_mode(0o666))?;
    Ok(listener)
}

fn accept(listener: &UnixListener, user: u32, token: &Arc<Token>) {
    // Each connection holds one reference.
    let connections = Arc::new(());
    for stream in listener.incoming() {
        let started = stream.and_then(|stream| {
            let peer = socket_peercred(&stream)?.uid.as_raw();
            let greeting = if peer != user && peer != ROOT {
                Err(Code::NotAdmitted.because(format_args!("user ID {peer}")))
            } else if Arc::strong_count(&connections) > CONNECTIONS_MAX {
                Err(Code::Busy.because("too many connections"))
            } else {
                Ok(VERSION)
            };
            if greet(&stream, &greeting).is_ok() && greeting.is_ok() {
                let (token, counted) = (Arc::clone(token), Arc::clone(&connections));
                thread::Builder::new().spawn(move || {
                    // The client notices whatever ends its connection.
                    let _ended = serve(stream, &token);
                    drop(counted);
                })?;
            }
            Ok(())
        });
        if let Err(error) = started {
            tracing::warn!(%error, "cannot accept a connection");
            thread::park_timeout(ACCEPT_DELAY);
        }
    }
}

/// This does not block, because the buffer of a new socket is empty.
fn greet(mut stream: &UnixStream, greeting: &Result<u8, Refusal>) -> io::Result<()> {
    let mut frame = Vec::new();
    append_reply(&mut frame, greeting);
    stream.write_all(&frame)
}

fn serve(mut stream: UnixStream, token: &Token) -> io::Result<()> {
    stream.set_write_timeout(Some(WRITE_TIME_MAX))?;
    let mut inbox = Inbox::default();
    // It never grows, which would leave copies of plaintexts behind.
    let mut replies = Secret::new(Vec::with_capacity(BATCH_BYTES_MAX + FRAME_BYTES_MAX));
    loop {
        match stream.read(inbox.space()) {
            Ok(0) => return Ok(()),
            Ok(count) => inbox.advance(count),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
        let mut last_flush = SystemClock.monotonic();
        while let Some(request) = inbox.next_frame().map_err(|_| ErrorKind::InvalidData)? {
            let generated = commands::execute(token, request, replies.expose_mut());
            let now = SystemClock.monotonic();
            if let Some(key) = generated {
                flush(&stream, &mut replies).inspect_err(|_| commands::discard(token, &key))?;
            } else if now.since(last_flush) > COALESCING_TIME_MAX
                || replies.expose().len() > BATCH_BYTES_MAX
            {
                flush(&stream, &mut replies)?;
                last_flush = now;
            }
        }
        flush(&stream, &mut replies)?;
    }
}

fn flush(mut stream: &UnixStream, replies: &mut Secret<Vec<u8>>) -> io::Result<()> {
    let replies = replies.expose_mut();
    let written = stream.write_all(replies);
    replies.as_mut_slice().zeroize();
    replies.clear();
    written
}

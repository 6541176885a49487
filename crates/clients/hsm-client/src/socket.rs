//! The socket of a connection, with one implementation per operating system. In both, an expired
//! send or receive timeout is [`ErrorKind::WouldBlock`] and leaves the socket usable.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

use std::io::{self, ErrorKind, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

#[cfg(unix)]
pub(crate) use self::unix::Socket;
#[cfg(windows)]
pub(crate) use self::windows::Socket;

/// Connects over TCP, and sends the cluster id on a line of its own if there is one.
fn connect_tcp(address: &str, cluster: Option<&str>, timeout: Duration) -> io::Result<TcpStream> {
    let mut failure = ErrorKind::NotFound.into();
    for address in address.to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, timeout) {
            Ok(mut stream) => {
                // Each request is a single write, so Nagle's algorithm would only delay it.
                stream.set_nodelay(true)?;
                stream.set_write_timeout(Some(timeout))?;
                if let Some(cluster) = cluster {
                    stream.write_all(format!("{cluster}\n").as_bytes())?;
                }
                return Ok(stream);
            }
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

//! Predicts whether the listeners can be bound, without taking a port from a starting server.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::net::UnixStream;

use rustix::process::geteuid;
use strongroom_admin::socket::socket_path;
use strongroom_base::hex;

use crate::commands::serve::listeners::{addresses, overlap};
use crate::config::Config;
use crate::{BoxError, ports};

/// The kernel's TCP sockets. Unlike /proc/net, these paths exist under `ProcSubset=pid`.
const SOCKET_TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];
const STATE_LISTEN: &str = "0A";

/// Returns an error for each address that is foreign to this machine, or taken.
pub(super) fn errors(config: &Config, will_join: bool) -> Vec<BoxError> {
    // A node that waits to join has no admin socket yet.
    let may_run = will_join
        || socket_path(&config.data)
            .and_then(UnixStream::connect)
            .is_ok();
    let tables = SOCKET_TABLES.map(|table| fs::read_to_string(table).unwrap_or_default());
    let listeners = tables
        .iter()
        .flat_map(|table| table.lines())
        .filter_map(parse_listener);
    // The server hides its descriptors, so any listener of its user may be its own.
    let others = listeners.filter(|(_, user)| !may_run || *user != geteuid().as_raw());
    let taken: Vec<_> = others.map(|(address, _)| address).collect();
    let errors = addresses(config).filter_map(|(setting, address)| {
        let error = check(address, &taken).err()?;
        Some(format!("{setting}: {}", ports::explain(address, &error)).into())
    });
    errors.collect()
}

fn check(mut address: SocketAddr, taken: &[SocketAddr]) -> io::Result<()> {
    if taken.iter().any(|other| overlap(*other, address)) {
        return Err(ErrorKind::AddrInUse.into());
    }
    address.set_port(0);
    UdpSocket::bind(address).map(drop)
}

/// Returns the address and the user of a listening socket (proc_net(5)).
fn parse_listener(line: &str) -> Option<(SocketAddr, u32)> {
    let fields: Vec<_> = line.split_whitespace().collect();
    let [_, local, _, STATE_LISTEN, _, _, _, user, ..] = *fields else {
        return None;
    };
    let (host, port) = local.split_once(':')?;
    // The address is printed as 32-bit words in the machine's byte order.
    let printed = hex::decode(&host.to_ascii_lowercase())?;
    let words = printed.as_chunks::<4>().0.iter();
    let octets: Vec<_> = words
        .flat_map(|word| u32::from_be_bytes(*word).to_ne_bytes())
        .collect();
    let ip = <[u8; 4]>::try_from(&*octets).map(IpAddr::from);
    let ip = ip.or_else(|_| <[u8; 16]>::try_from(&*octets).map(IpAddr::from));
    let port = u16::from_str_radix(port, 16).ok()?;
    Some((SocketAddr::new(ip.ok()?, port), user.parse().ok()?))
}

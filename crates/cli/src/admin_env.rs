//! Keeps the `admin.env` of a restored or promoted server from sending commands to the original.

use std::fs::{File, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::Path;

use http::Uri;
use rustix::fs::OFlags;
use strongroom_base::saved;
use strongroom_http_client::certificates;
use strongroom_server::server::x509::Parsed;

use crate::config::{self, Config};
use crate::operator::Server;
use crate::output;
use crate::settings_file::export_endpoint;

/// The configuration that `setup` writes.
pub(crate) const CONFIG_FILE: &str = "strongroom.toml";
/// The endpoint and the administrator's credentials, beside that configuration.
pub(crate) const ADMIN_FILE: &str = "admin.env";

const ASSIGNMENT: &str = "export AWS_ENDPOINT_URL=";
const BYTES_MAX: u64 = 64 * 1024;

/// Makes the `admin.env` beside the configuration name `server`, or warns that it may not.
pub(crate) fn point_at(server: &Server) {
    let Some((config_file, Ok(config))) = server.config().map(|it| (it, config::read(it))) else {
        return remind();
    };
    let file = config_file.with_file_name(ADMIN_FILE);
    let current = match read_endpoint(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return,
        read => read,
    };
    let (scheme, default_port) = match config.tls {
        Some(_) => ("https", 443),
        None => ("http", 80),
    };
    let Some(host) = new_host(current.as_ref().ok(), default_port, config.listen) else {
        return;
    };
    let (name, port) = (file.display(), config.listen.port());
    let warning = format!("strongroom: warning: {name} may send commands to another server");
    if !is_certified(&host, &config) {
        return output::note(&format!(
            "{warning}\n  before you use it, make sure that its AWS_ENDPOINT_URL leads to port \
             {port} of this machine, for example through /etc/hosts"
        ));
    }
    let endpoint = format!("{scheme}://{host}:{port}");
    let lines = export_endpoint(&endpoint);
    let changed = current.and_then(|_| match config_file.ends_with(CONFIG_FILE) {
        true => append(&file, &lines),
        false => Err(io::Error::other(format!("it belongs to {CONFIG_FILE}"))),
    });
    output::note(&match changed {
        Ok(()) => format!("strongroom: {name} now names this server, {endpoint}; load it again"),
        Err(error) => {
            let line = lines.trim_end().replace('\n', "` and `");
            format!("{warning}, and was not changed: {error}\n  after you load it, run `{line}`")
        }
    });
}

/// For a server whose settings are unknown, or that may be the original itself.
pub(crate) fn remind() {
    output::note(&format!(
        "strongroom: if this server is a copy, its {ADMIN_FILE} still sends commands to the original; \
         change AWS_ENDPOINT_URL and AWS_ENDPOINT_URL_STS"
    ));
}

fn read_endpoint(file: &Path) -> io::Result<Uri> {
    let text = saved::read_text(File::open(file)?, BYTES_MAX)?;
    let mut lines = text.expose().lines().rev();
    let value = lines.find_map(|line| line.trim().strip_prefix(ASSIGNMENT));
    let endpoint = value.and_then(|value| value.trim_matches(['"', '\'']).parse().ok());
    endpoint.ok_or_else(|| io::Error::other("it exports no plain AWS_ENDPOINT_URL"))
}

/// Returns the host of a URL that leads to `listen`, unless `current` is such a URL.
fn new_host(current: Option<&Uri>, default_port: u16, listen: SocketAddr) -> Option<String> {
    let port = current.and_then(Uri::port_u16).unwrap_or(default_port);
    match (current.and_then(Uri::host), listen.ip()) {
        (Some(host), _) if leads_to(host, listen) => {
            (port != listen.port()).then(|| host.to_owned())
        }
        (_, address) if address.is_unspecified() => Some("localhost".to_owned()),
        (_, IpAddr::V4(address)) => Some(address.to_string()),
        (_, IpAddr::V6(address)) => Some(format!("[{address}]")),
    }
}

/// Returns whether clients accept the server under the name `host`.
fn is_certified(host: &str, config: &Config) -> bool {
    config.tls.as_ref().is_none_or(|tls| {
        let chain = certificates(&tls.certificate).unwrap_or_default();
        let own = chain.first().and_then(Parsed::new);
        own.is_some_and(|own| own.covers(host.trim_matches(['[', ']'])))
    })
}

/// Returns whether `host` has the address of `listen`, and none of another machine.
fn leads_to(host: &str, listen: SocketAddr) -> bool {
    let resolved = format!("{host}:{}", listen.port()).to_socket_addrs();
    let addresses: Vec<_> = resolved.into_iter().flatten().collect();
    let is_served = |address: &SocketAddr| listen.ip().is_unspecified() || *address == listen;
    addresses.iter().any(is_served) && addresses.iter().all(is_local)
}

/// Asks for the route, which sends nothing. With `ip_nonlocal_bind`, any address could be bound.
fn is_local(address: &SocketAddr) -> bool {
    let any: IpAddr = match address {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let source = UdpSocket::bind((any, 0))
        .and_then(|socket| socket.connect(address).and_then(|()| socket.local_addr()));
    address.ip().is_loopback() || source.is_ok_and(|source| source.ip() == address.ip())
}

/// Appending keeps the owner, the mode and the credentials. A link may lead to the original's file.
fn append(file: &Path, lines: &str) -> io::Result<()> {
    let found = file.symlink_metadata()?;
    if !found.is_file() || found.nlink() > 1 {
        return Err(io::Error::other("it is a link"));
    }
    let mut options = OpenOptions::new();
    options
        .append(true)
        .custom_flags(OFlags::NOFOLLOW.bits().cast_signed());
    let mut file = options.open(file)?;
    let text = format!(
        "\n# Added after a restore or promotion, because the endpoint above may be another server.\n{lines}"
    );
    let written = file
        .write_all(text.as_bytes())
        .and_then(|()| file.sync_all());
    // No shell could load a file that ends inside the quotes.
    written.or_else(|error| file.set_len(found.len()).and(Err(error)))
}
